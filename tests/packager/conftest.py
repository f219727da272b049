"""Embedded Pythons; tests that change one use a copy."""

import socket
from collections.abc import Iterator

import pymw_platforms
import pytest
from pymw_packager.interpreters import Runtime

from tests.support.fixtures import runtime
from tests.support.require import require


@pytest.fixture(scope="session")
def i686_runtime(tmp_path_factory: pytest.TempPathFactory) -> Runtime:
    """A Python for i686-pc-linux-gnu."""
    return runtime(tmp_path_factory, "i686-pc-linux-gnu", "auto")


@pytest.fixture(scope="session")
def x86_64_runtime(tmp_path_factory: pytest.TempPathFactory) -> Runtime:
    """A Python for x86_64-pc-linux-gnu."""
    return runtime(tmp_path_factory, "x86_64-pc-linux-gnu", "auto")


@pytest.fixture(scope="session")
def frozen_runtime(tmp_path_factory: pytest.TempPathFactory) -> Runtime:
    """The Python that runs the tests, frozen."""
    host = pymw_platforms.this_host()
    require(host is not None, "a host that BOINC has a name for")
    assert host is not None
    return runtime(tmp_path_factory, host.name, "freeze")


@pytest.fixture
def closed_url() -> Iterator[str]:
    """The address of a port that refuses connections, and that no other program can take meanwhile."""
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        yield f"http://127.0.0.1:{closed.getsockname()[1]}"
