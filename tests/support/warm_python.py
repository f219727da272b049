"""Runs programs in forks of a Python that has imported PyMW: imports are half of a small program's time.

`warm_python.run` takes the place of `subprocess.run`, which it calls if a fork cannot do all that is asked
for. The forks have the modules that a master needs, and their output goes to files. So a test about the
start, imports, signals or streams must not use them.
"""

import json
import os
import signal
import socket
import subprocess
import sys
import tempfile
from collections import deque
from collections.abc import Generator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

import pytest

_SERVER = Path(__file__).with_name("warm_server.py")
_SUPPORTED_OPTIONS = {"capture_output", "check", "cwd", "env", "text", "timeout"}
_SET_IN_FORK = ("PYTHONPATH", "PYTEST_CURRENT_TEST")  # Python or PyMW may read other variables at their start
_CAN_FORK = sys.platform == "linux"  # elsewhere forks are missing or unsafe


class _Start(NamedTuple):
    """What a fork cannot change: the options of its Python, and the environment in which that started."""

    options: list[str]
    environment: dict[str, str]


class _Server:
    """A process of warm_server.py."""

    def __init__(self, start: _Start) -> None:
        self.start = start
        self._socket, theirs = socket.socketpair()
        self._answers = self._socket.makefile("rb")
        with theirs:
            self._process = subprocess.Popen(
                [sys.executable, *start.options, _SERVER, str(theirs.fileno())],
                env=start.environment,
                stdin=subprocess.DEVNULL,
                stdout=subprocess.DEVNULL,
                pass_fds=[theirs.fileno()],
            )

    def run(self, request: Mapping[str, object], timeout: float | None) -> int:
        """Return the exit status of a program. After an exception, as TimeoutError, close the server."""
        self._socket.settimeout(timeout)
        self._socket.sendall(json.dumps(request, default=os.fspath).encode() + b"\n")
        process_id = int(self._answers.readline())
        try:
            return int(self._answers.readline())
        except BaseException:
            with suppress(ProcessLookupError):
                os.kill(process_id, signal.SIGKILL)
            raise

    def close(self) -> None:
        self._answers.close()
        self._socket.close()
        self._process.kill()
        self._process.wait()


class WarmPython:
    """Has two servers take turns, so that a program that runs again has another hash seed, as usual."""

    def __init__(self) -> None:
        self._servers: deque[_Server] = deque()
        self.may_fork = _CAN_FORK

    def run(self, command: Sequence[Any], **options: Any) -> "subprocess.CompletedProcess[Any]":
        """Do what `subprocess.run` does."""
        options = {name: value for name, value in options.items() if value is not None}
        environment = dict(options.get("env", os.environ))
        words = [os.fspath(word) for word in command[1:]]
        count = _count_options(words)
        is_supported = (
            options.get("capture_output")
            and _SUPPORTED_OPTIONS.issuperset(options)
            and command[0] == sys.executable
            and (words[count] in ("-c", "-m") or not words[count].startswith("-"))
        )
        if not (self.may_fork and is_supported) or "PYTHONHASHSEED" in environment:
            return subprocess.run(command, **options)  # noqa: PLW1510  `check` is among the options
        at_start = {name: value for name, value in environment.items() if name not in _SET_IN_FORK}
        server = self._server_for(_Start(words[:count], at_start))
        with tempfile.TemporaryDirectory() as work:
            outputs = [Path(work, "stdout"), Path(work, "stderr")]
            request = {
                "command": command,
                "words": words[count:],
                "folder": Path(options.get("cwd") or "").absolute(),
                "environment": environment,
                "outputs": outputs,
            }
            try:
                status = server.run(request, options.get("timeout"))
            except BaseException:
                self.close()
                raise
            read = Path.read_text if options.get("text") else Path.read_bytes
            done = subprocess.CompletedProcess(command, status, *map(read, outputs))
        if options.get("check"):
            done.check_returncode()
        return done

    def _server_for(self, start: _Start) -> _Server:
        if self._servers and self._servers[0].start != start:
            self.close()
        if len(self._servers) < 2:
            self._servers.appendleft(_Server(start))
        self._servers.rotate(-1)
        return self._servers[-1]

    def close(self) -> None:
        while self._servers:
            self._servers.pop().close()


def _count_options(words: list[str]) -> int:
    """Return how many of the first words are options with which the server can start."""
    count = 0
    while words[count] in ("-B", "-W"):
        count += 2 if words[count] == "-W" else 1
    return count


_python = WarmPython()
run = _python.run


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "real_start: `warm_python.run` starts this test's programs as usual")


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(
    item: pytest.Item, nextitem: pytest.Item | None
) -> Generator[None, object, object]:
    _python.may_fork = _CAN_FORK and not item.get_closest_marker("real_start")
    try:
        return (yield)
    finally:
        if nextitem is None or nextitem.path != item.path:
            _python.close()  # other files count this process's children
