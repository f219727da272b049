"""Provides the shared fixtures, the marks of faults and the limits of tests to every test."""

import gc
import signal
from collections.abc import Iterator

import hypothesis
import pytest

pytest_plugins = [
    "tests.bench.fixtures",
    "tests.bench.limits",
    "tests.bench.prepare",
    "tests.bench.selection",
    "tests.faults.plugin",
    "tests.reach.plugin",
    "pytester",
]

# An example takes as long as the machine lets it; limits.py ends a test that hangs.
hypothesis.settings.register_profile("pymw", deadline=None)
hypothesis.settings.load_profile("pymw")

# Cron, nohup and a script's `make test &` start pytest with signals ignored, and what tests start would
# ignore them, too.
signal.signal(signal.SIGINT, signal.default_int_handler)
for name in ("SIGCHLD", "SIGHUP"):
    if hasattr(signal, name):
        signal.signal(getattr(signal, name), signal.SIG_DFL)


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Files with slow tests go first, so that no process has a long one left when the others have ended.

    Those that need the wasi runtime go later, as it may still be being built; MPI goes last: it leaves a
    daemon and threads in this process, where others count children and fork.
    """
    from tests.bench.selection import is_slow  # pytest must import it first

    slow = {item.path for item in items if is_slow(item)}
    wasi = {item.path for item in items if "wasi_runtime" in getattr(item, "fixturenames", ())}
    items.sort(key=lambda item: (item.path.name == "test_mpi.py", item.path in wasi, item.path not in slow))


@pytest.fixture(scope="module", autouse=True)
def _each_file_is_a_program(request: pytest.FixtureRequest) -> Iterator[None]:
    """Hide the other files of tests from PyMW, which reads all of a program's modules for settings.

    Otherwise a task and its key would depend on which tests have run in this process before.
    """
    from pymw.programs.own_modules import imported
    from pymw.programs.settings import in_text, values

    everything = imported.own_modules

    def of_this_file():
        for name, module in everything():
            if module is request.module or not (name.startswith("tests.") and ".test_" in name):
                yield name, module

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(imported, "own_modules", of_this_file)
        in_text._places.clear()
        values._last[0] = values._last[0]._replace(program=())
        yield


def pytest_collection_finish() -> None:
    """Hide pytest's tests and their libraries from the garbage collector: each full pass took 0.2 s."""
    gc.collect()
    gc.freeze()
