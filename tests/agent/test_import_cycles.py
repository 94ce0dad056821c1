"""The agent's modules form a hierarchy: no part knows whoever has put it together, not even for type hints."""

from __future__ import annotations

from graphlib import TopologicalSorter

import grimp


def test_agent_has_no_import_cycles() -> None:
    graph = grimp.build_graph("gossipswarm_agent", cache_dir=None)
    imports = {module: graph.find_modules_directly_imported_by(module) for module in graph.modules}
    TopologicalSorter(imports).prepare()  # raises CycleError, which names the modules
