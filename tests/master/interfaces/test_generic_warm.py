"""On generic, a function that uses numpy runs in forks of a warm process, which are as good as new ones."""

import warnings

import pymw
import pytest

from tests.master.interfaces.tasks import SOON

pytestmark = pytest.mark.slow

SOURCE = """
import os, sys
calls = []
def probe(threads=None, status=None):
    was_loaded = "numpy" in sys.modules
    if threads:
        os.environ["OPENBLAS_NUM_THREADS"] = threads
    import numpy
    if status is not None:
        os._exit(status)
    calls.append(None)
    found = os.listdir(), len(calls), hasattr(numpy, "mark"), os.environ.get("MARK")
    open("left", "w").close()
    numpy.mark = os.environ["MARK"] = "left"
    square = numpy.ones((300, 300))  # large enough for several threads
    return was_loaded, ("left" in found[0], *found[1:], (square @ square).sum()), numpy.random.random()
"""


@pytest.fixture
def probe():
    namespace = {"__name__": "__main__"}
    exec(SOURCE, namespace)
    with warnings.catch_warnings():
        warnings.resetwarnings()  # if a program turns warnings into errors, each task imports numpy itself
        yield namespace["probe"]


def test_numpy_is_imported_once_and_no_task_finds_anything_of_another(probe, monkeypatch):
    monkeypatch.setenv("OPENBLAS_NUM_THREADS", "2")  # its import starts a thread
    with pymw.Master("generic", doubts="warn") as master:
        loaded, found, drawn = zip(*[master.submit(probe).result(SOON) for _ in range(6)], strict=True)
    assert loaded == (False, False, True, True, True, True)
    assert set(found) == {(False, 1, False, None, 300**3)}
    assert len(set(drawn)) == 6


def test_a_fork_may_crash_or_prepare_the_import_too_late(probe):
    with pymw.Master("generic", doubts="warn") as master:
        assert [master.submit(probe).result(SOON)[0] for _ in range(3)] == [False, False, True]
        with pytest.raises(pymw.WorkerDied, match="exit status 3"):
            master.submit(probe, status=3).result(SOON)
        assert master.submit(probe).result(SOON)[0]
        assert not master.submit(probe, threads="3").result(SOON)[0]
        with pytest.raises(pymw.WorkerDied, match="exit status 75"):
            master.submit(probe, status=75).result(SOON)


def test_a_call_with_effects_is_no_fork_because_that_may_run_twice(probe):
    with pymw.Master("generic", network=True, doubts="warn") as master:
        assert not any(master.submit(probe).result(SOON)[0] for _ in range(3))
