"""Clients of the API server, for every test in this folder."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from gossipswarm_operator.client import KubeClient, load_configuration
from support.kube.cluster import Cluster
from support.kube.reconciler import make_account


@pytest.fixture
async def admin(cluster: Cluster) -> AsyncIterator[KubeClient]:
    """A client with every right."""
    async with KubeClient(await load_configuration(str(cluster.kubeconfig))) as client:
        yield client


@pytest.fixture
def account(cluster: Cluster, namespace: str) -> Path:
    """A kubeconfig of the operator's ServiceAccount, with exactly the rights in rbac.yaml."""
    return make_account(cluster, namespace)
