"""A value from a stranger that the program did not allow is read later, not computed again."""

import concurrent.futures
import subprocess
import sys
import textwrap

import pymw
import pytest
from pymw.results import untrusted_reader
from pymw.runs import run_status

from tests.master.runs.threads import Strangers
from tests.master.runs.work import Fickle, calls, fickle
from tests.support.soak import more

pytestmark = pytest.mark.slow


class Point:
    def __del__(self):
        """Would run although the program does not call it."""


def make_point(log):
    with log.open("a", encoding="utf-8") as file:
        file.write("ran,")
    return Point()


def test_a_refused_value_is_read_again_when_its_class_is_allowed(tmp_path, monkeypatch):
    monkeypatch.delattr(Fickle, "__setstate__")
    monkeypatch.setattr(Fickle, "__del__", Point.__del__, raising=False)
    calls.clear()
    states = []
    for allow in ((), (), (Fickle,), (Fickle,), ()):
        with pymw.Master(Strangers(), run=tmp_path / "run", allow=allow) as master:
            future = master.submit(fickle, 7)
            if allow:
                assert future.result(60).x == 7
            else:
                error = future.exception(60)
                assert isinstance(error, pymw.UntrustedResult)
                assert "allow=[Fickle]" in str(error)
                assert untrusted_reader([Fickle])(error.data).x == 7
        states.append(run_status.summary(tmp_path / "run")["failed"])
    assert calls == [7]
    assert states == [1, 1, 0, 0, 0]


@pytest.mark.parametrize("interface", ["'multicore'", *more("concurrent.futures.ThreadPoolExecutor(2)")])
def test_a_kept_value_is_of_the_program_s_own_class(tmp_path, interface):
    program = tmp_path / "program.py"
    program.write_text(
        textwrap.dedent(f"""
        import concurrent.futures, enum, pymw
        class Point:
            def __init__(self, x): self.x = x
        class Colour(enum.Enum):
            RED = 1
        def make(x, log):
            with open(log, "a") as file: file.write("ran,")
            return Point(x), Colour.RED, Point
        with pymw.Master({interface}, run="kept") as master:
            point, colour, cls = master.submit(make, 3, {str(tmp_path / "log")!r}).result()
            print(isinstance(point, Point), colour is Colour.RED, cls is Point, point.x)
        """),
        encoding="utf-8",
    )
    for _ in range(2):
        done = subprocess.run(
            [sys.executable, str(program)],
            cwd=tmp_path,
            capture_output=True,
            text=True,
            timeout=120,
            check=True,
        )
        assert done.stdout == "True True True 3\n", done.stderr
    assert (tmp_path / "log").read_text(encoding="utf-8") == "ran,"


def test_a_function_stays_the_same_when_an_instance_of_its_class_was_pickled(tmp_path):
    for _ in range(2):
        with (
            concurrent.futures.ThreadPoolExecutor(1) as threads,
            pymw.Master(threads, run=tmp_path / "run") as master,
        ):
            assert master.submit(make_point, tmp_path / "log").result(60) is not None
    assert (tmp_path / "log").read_text(encoding="utf-8") == "ran,"


def test_a_refused_value_holds_back_the_function_s_other_tasks(tmp_path):
    """The first refused value decides about the others; with another allow= they are computed."""
    log = tmp_path / "log"
    for allow in ((), (Point,)):
        with pymw.Master(Strangers(1, 1), run=tmp_path / "run", allow=allow) as master:
            futures = [master.submit(make_point, log) for _ in range(10)]
            errors = [future.exception(60) for future in futures]
        if allow:
            assert errors == [None] * 10
        else:
            assert {type(error) for error in errors} == {pymw.UntrustedResult}
            assert log.read_text(encoding="utf-8").count("ran") <= 2
    assert log.read_text(encoding="utf-8").count("ran") <= 11
