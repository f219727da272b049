"""The examples, and results that agree, on a real BOINC server: PYMW_BOINC_PROJECT=DIR make soak."""

from __future__ import annotations

import subprocess
import sys
from collections.abc import Iterator

import pymw
import pytest
from pymw.interfaces.boinc import BOINCInterface

from tests.stock.real_conformance import SOON, needs_server, served
from tests.stock.real_server import ROOT, RealServer

pytestmark = needs_server


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[RealServer]:
    with served(tmp_path_factory) as (made, _):
        yield made


@pytest.mark.parametrize(
    ("example", "options", "words"),
    [
        ("monte_pi.py", ("--num_tests", "400000"), "pi is about 3.14"),
        ("prime_finder.py", ("--max_val", "2000"), "primes"),
    ],
)
def test_an_example_runs(server: RealServer, example: str, options: tuple[str, ...], words: str) -> None:
    command = [sys.executable, f"examples/{example}", "-i", "boinc", "-p", str(server.home.folder), *options]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=4 * SOON, check=False)
    assert done.returncode == 0 and words in done.stdout, done.stdout + done.stderr + server.tell()


def nearly(value: float) -> float:
    """A value that differs a little on each computer."""
    import os

    return value + int.from_bytes(os.urandom(1), "big") * 1e-13


def test_results_agree_within_a_tolerance(server: RealServer) -> None:
    server.setup("-p", server.task_dir, "--quorum", 2, "--agreement")
    with pymw.Master(BOINCInterface(server.home.folder), agreement=pymw.Close(1e-9)) as master:
        assert master.submit(nearly, 0.5).result(2 * SOON) == pytest.approx(0.5), server.tell()


@pytest.mark.timeout(3600)  # with an empty cache, it compiles the runtime for each platform
def test_tasks_run_in_pymw_s_own_python(server: RealServer) -> None:
    """Last, since all tasks of the project do so then."""
    server.setup("--upgrade", "--runtime", "wasi", "--quorum", 2)
    try:
        with pymw.Master(BOINCInterface(server.home.folder), runtime="wasi") as master:
            assert master.submit(sys_platform).result(4 * SOON) == "wasi", server.tell()
    finally:
        server.setup("--upgrade", "--runtime", "python", *server.options)


def sys_platform() -> str:
    import sys

    return sys.platform
