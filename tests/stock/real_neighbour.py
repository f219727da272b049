"""A real project as its owner has it: BOINC's example application at work, and clients of two platforms."""

from __future__ import annotations

import secrets
import subprocess
import sys
import threading
from collections.abc import Iterator, Mapping
from contextlib import closing, contextmanager
from pathlib import Path

import pytest
from pymw.boinc.remote.account_key import VARIABLE
from pymw_packager.client_process import dies_with_us
from pymw_server.stock import tools

from tests.stock import real_server
from tests.stock.real_server import RealServer

LONG = 900.0  # seconds for a program that first makes its layers, on a busy machine
_PERIOD = 30.0  # seconds between two jobs of the example application
# Only one of the clients can run it, and with PyMW's quorum no computer gets two results of a job.
_OPTIONS = ("--appname", "example_app", "--min_quorum", "1", "--target_nresults", "1")
_UNFINISHED = "SELECT name FROM workunit WHERE name IN %s AND canonical_resultid = 0"


@contextmanager
def opened(factory: pytest.TempPathFactory) -> Iterator[RealServer]:
    """The project that the environment names, not yet set up. Programs can reach it by its URL."""
    folder, project = factory.mktemp("real"), real_server.wanted()
    assert project is not None
    with pytest.MonkeyPatch.context() as patch, closing(RealServer(project, folder)) as server:
        patch.setenv("XDG_CONFIG_HOME", str(folder / "config"))
        patch.setenv(VARIABLE, server.account)
        yield server


@contextmanager
def example_application(server: RealServer) -> Iterator[None]:
    """Submit jobs of example_app during the block, and then check that all of them get a result."""
    names, done = list[str](), threading.Event()

    def submit() -> None:
        while not done.wait(_PERIOD if names else 0):
            name = f"example_{secrets.token_hex(6)}"
            server.home.in_download(name).write_text("some words\n")
            tools.run(server.home.folder, "create_work", *_OPTIONS, "--wu_name", name, name)
            names.append(name)

    thread = threading.Thread(target=submit)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()
    assert len(server.database.rows("SELECT id FROM workunit WHERE name IN %s", (names,))) == len(names)
    server.wait_for(lambda: not server.database.rows(_UNFINISHED, (names,)), LONG, "the example application")


@contextmanager
def started(
    program: Path, *arguments: object, environment: Mapping[str, str] | None = None
) -> Iterator[subprocess.Popen[str]]:
    """Run a program during the block."""
    command = [*dies_with_us(), sys.executable, str(program), *map(str, arguments)]
    with subprocess.Popen(
        command, env=environment, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True
    ) as process:
        try:
            yield process
        finally:
            process.kill()


def output_of(process: subprocess.Popen[str]) -> str:
    """Wait for a program's success, and return what it printed."""
    output, messages = process.communicate(timeout=LONG)
    sys.stderr.write(messages)
    assert process.returncode == 0, output
    return output.strip()
