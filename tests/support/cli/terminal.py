"""gossipctl in a terminal, as a person sees it."""

from __future__ import annotations

import fcntl
import os
import pty
import re
import select
import signal
import struct
import subprocess
import termios
from collections.abc import Mapping

from support.cli.gossipctl_process import GOSSIPCTL
from support.waiting import wait_until

_ROWS, _COLUMNS = 40, 100
_ESCAPES = re.compile(r"\x1b(?:\[[0-9;?]*[A-Za-z]|[()][A-Z0-9]|[=>])")


class Terminal:
    """gossipctl in a pseudo-terminal."""

    def __init__(self, environment: Mapping[str, str], *arguments: str) -> None:
        self._ours, theirs = pty.openpty()
        fcntl.ioctl(theirs, termios.TIOCSWINSZ, struct.pack("HHHH", _ROWS, _COLUMNS, 0, 0))
        self._process = subprocess.Popen(
            [GOSSIPCTL, *arguments],
            env={**environment, "TERM": "xterm-256color"},
            stdin=theirs,
            stdout=theirs,
            stderr=theirs,
            start_new_session=True,
        )
        os.close(theirs)
        self.raw = ""

    @property
    def text(self) -> str:
        """Everything shown so far, without escape sequences."""
        return _ESCAPES.sub("", self.raw).replace("\r\n", "\n")

    def until(self, text: str) -> None:
        """Read on until this was shown."""
        wait_until(lambda: text in self.text or not self._read())
        assert text in self.text

    def type(self, keys: str) -> None:
        """Press keys."""
        os.write(self._ours, keys.encode())

    def interrupt(self) -> None:
        """What Ctrl-C does in a shell."""
        os.killpg(self._process.pid, signal.SIGINT)

    def end(self) -> int:
        """Read to the end; the exit code."""
        wait_until(lambda: not self._read())
        os.close(self._ours)
        return self._process.wait()

    def _read(self) -> bool:
        """Take what is shown within half a second; False once nothing more can come."""
        if select.select([self._ours], [], [], 0.5)[0]:
            try:
                self.raw += os.read(self._ours, 1 << 16).decode(errors="replace")
            except OSError:
                return False
        return True
