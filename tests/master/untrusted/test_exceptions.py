"""Exceptions from volunteers: the program's own come back, without their constructors being called."""

import json
import pickle
import subprocess

import pytest
from pymw import errors, results
from pymw.tasks.ending import Ending
from pymw_worker.pickling import values


class Coded(Exception):
    def __init__(self, code, *, where):
        super().__init__(f"{code} at {where}")
        self.code, self.where = code, where


ran = []


class Noisy(Exception):
    def __new__(cls, *args):
        ran.append("new")
        return super().__new__(cls, *args)

    def __init__(self, *args):
        ran.append("init")

    def __setstate__(self, state):
        ran.append("setstate")

    def __setattr__(self, name, value):
        ran.append("setattr")


def came_back(error, traceback="", read=None):
    end = Ending("exception", values.dumps(error), type="Type", message="text", traceback=traceback)
    value, found = results.value_of(end, read or results.untrusted_reader())
    assert value is None
    return found


def test_an_exception_with_its_own_constructor_comes_back():
    found = came_back(Coded(7, where="home"), "the worker's traceback")
    assert (type(found), str(found), found.code, found.where) == (Coded, "7 at home", 7, "home")
    assert "the worker's traceback" in str(found.__cause__)


def test_no_method_of_an_exception_runs():
    made = Noisy(1, "x")
    ran.clear()
    for read in (None, results.read_trusted):
        found = came_back(made, "traceback", read)
        assert (type(found), found.args, ran) == (Noisy, (1, "x"), [])


def test_causes_contexts_and_notes_come_back():
    try:
        try:
            {}["k"]
        except KeyError as cause:
            raise Coded(1, where="x") from cause
    except Coded as error:
        error.__notes__ = ["a note"]
        found = came_back(error, "the worker's traceback")
    assert found.__notes__ == ["a note"]
    assert repr(found.__cause__) == repr(found.__context__) == "KeyError('k')"
    assert isinstance(found.__cause__.__cause__, errors.RemoteTraceback)


def test_exception_groups_come_back():
    found = came_back(ExceptionGroup("two", [ValueError(1), Coded(2, where="x")]))
    assert (found.message, [type(each) for each in found.exceptions]) == ("two", [ValueError, Coded])


def test_exceptions_of_python_s_library_and_of_numpy():
    np = pytest.importorskip("numpy")
    for error in (
        json.JSONDecodeError("bad", "text", 1),
        subprocess.CalledProcessError(3, ["ls"]),
        np.linalg.LinAlgError("singular"),
        TimeoutError("of the task"),
    ):
        found = came_back(error)
        assert (type(found), str(found)) == (type(error), str(error))


@pytest.mark.parametrize("error", [SystemExit(3), KeyboardInterrupt(), StopIteration(), GeneratorExit()])
def test_exceptions_that_end_a_program_become_task_errors(error):
    assert type(came_back(error)) is errors.TaskError
    assert type(results.untrusted_reader()(values.dumps([error]))[0]) is errors.TaskError


def test_an_unknown_exception_class_keeps_its_name_and_text():
    gone = type("Gone", (ValueError,), {"__module__": "no_such_module"})
    found = came_back(gone("the reason"), "traceback")
    assert (type(found), str(found)) == (errors.TaskError, "no_such_module.Gone: the reason")
    assert found.__cause__ is not None


def test_an_exception_that_an_earlier_worker_wrote():
    found = results.untrusted_reader()(pickle.dumps(Coded(7, where="home"), 3))
    assert (type(found), str(found), found.code) == (Coded, "7 at home", 7)
