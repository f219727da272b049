"""Conformance of every interface: values and exceptions are returned unchanged."""

import dataclasses
import enum
import threading
from collections import defaultdict
from types import MethodType, SimpleNamespace

import pymw
import pytest
from pymw import errors

from tests.master.interfaces.tasks import SOON, same


class Coded(Exception):
    """An exception with its own constructor."""

    def __init__(self, code, *, where):
        super().__init__(f"{code} at {where}")
        self.code, self.where = code, where


@dataclasses.dataclass(frozen=True)
class Frozen(Exception):
    """An exception whose attributes cannot be set."""

    code: int


class Colour(enum.Enum):
    RED = 1


class Exits:
    """A value that ends the program when it is read."""

    def __init__(self, kind):
        self.kind = kind

    def __reduce__(self):
        return _leave, (self.kind,)


def _leave(kind):
    if kind is RecursionError:
        return _leave(kind)
    raise kind


def fail_coded(code):
    try:
        raise KeyError("why")
    except KeyError as cause:
        error = Coded(code, where="there")
        error.lock = threading.Lock()
        raise error from cause


def fail_if_3(number):
    if number == 3:
        raise Coded(number, where="map")
    return number


def fail_frozen():
    raise Frozen(5)


def fail_in_a_group():
    raise ExceptionGroup("two", [ValueError(1), Coded(2, where="group")])


def time_out():
    raise TimeoutError("the task's own")


def exits_if_7(number, kind):
    return Exits(kind) if number == 7 else number


class Unwritable:
    """A value that ends the program when it is written."""

    def __reduce__(self):
        raise SystemExit(3)


class Stubborn(Exception):
    """An exception whose attributes cannot be read."""

    def __getattribute__(self, name):
        raise SystemExit(3)


def odd_if_7(number):
    if number == 7:
        return Unwritable()
    if number == 8:
        raise Stubborn
    return number


def shared():
    part = [1]
    return part, [part], Frozen(1), Colour.RED


class Result:
    def copy(self):
        return "the class's"


def copy(self):
    return "its own"


def with_own_method(_):
    result = Result()
    result.copy = MethodType(copy, result)
    return result


def with_lambda(_):
    return {"atoms": [SimpleNamespace(calc=defaultdict(lambda: 3))]}


def alone_and_grouped(master, function):
    """Return the values or exceptions of one task, and of a map's chunk."""
    single = master.submit(function, 0)
    grouped = list(master.map(function, range(2), chunksize=2, errors="return", timeout=SOON))
    return [single.exception(SOON) or single.result(), *grouped]


class Returned:
    """A part of Conformance."""

    def test_exceptions_with_custom_constructors_come_back(self, master):
        future = master.submit(fail_coded, 7)
        with pytest.raises(Coded, match="7 at there") as caught:
            future.result(SOON)
        assert (caught.value.code, caught.value.where) == (7, "there")
        assert isinstance(caught.value.__cause__, KeyError)
        if self.own_processes:
            assert isinstance(caught.value.__cause__.__cause__, errors.RemoteTraceback)
            assert "in fail_coded" in future.traceback
        assert isinstance(master.submit(fail_frozen).exception(SOON), Frozen)

    @pytest.mark.parametrize("chunksize", [None, 2])
    def test_map_raises_such_exceptions_at_their_position(self, master, chunksize):
        values = master.map(fail_if_3, range(6), timeout=SOON, chunksize=chunksize)
        assert [next(values) for _ in range(3)] == [0, 1, 2]
        with pytest.raises(Coded, match="3 at map") as caught:
            next(values)
        if self.own_processes:
            assert "in fail_if_3" in str(caught.value.__cause__)

    def test_exception_groups_come_back(self, master):
        error = master.submit(fail_in_a_group).exception(SOON)
        assert [type(each) for each in error.exceptions] == [ValueError, Coded]

    def test_a_task_s_timeout_error_differs_from_that_of_waiting_for_it(self, master):
        with pytest.raises(TimeoutError, match="the task's own") as caught:
            master.submit(time_out).result(SOON)
        assert not isinstance(caught.value, pymw.NotFinished)

    def test_records_are_the_program_s_and_what_is_shared_stays_shared(self, master):
        part, parts, frozen, colour = master.submit(shared).result(SOON)
        assert parts[0] is part
        assert (type(frozen), frozen.code, colour) == (Frozen, 1, Colour.RED)

    def test_an_object_s_own_method_comes_back_the_same_however_calls_are_grouped(self, master):
        assert [value.copy() for value in alone_and_grouped(master, with_own_method)] == ["its own"] * 3

    def test_a_lambda_comes_back_the_same_however_calls_are_grouped(self, master):
        for value in alone_and_grouped(master, with_lambda):
            if self.returns_code:
                assert value["atoms"][0].calc.default_factory() == 3
            else:
                assert isinstance(value, errors.ValueLost)
                assert "value['atoms'][0].calc.default_factory is code" in str(value)

    def test_the_log_tells_how_long_it_took(self, master):
        future = master.submit(same, 1)
        future.result(SOON)
        assert 0 <= float(future.log["elapsed"]) < SOON

    @pytest.mark.needs("own_processes")
    def test_a_value_that_cannot_be_written_fails_no_other_task(self, master):
        futures = [master.submit(odd_if_7, number) for number in range(20)]
        assert isinstance(futures[7].exception(SOON), errors.ValueLost)
        assert type(futures[8].exception(SOON)) in (Stubborn, errors.TaskError)
        assert [future.result(SOON) for future in futures[9:]] == list(range(9, 20))

    @pytest.mark.parametrize("kind", [SystemExit, KeyboardInterrupt, RecursionError])
    @pytest.mark.needs("own_processes")
    def test_a_value_that_cannot_be_read_fails_no_other_task(self, master, kind):
        futures = [master.submit(exits_if_7, number, kind) for number in range(20)]
        error = futures[7].exception(SOON)
        assert isinstance(error, errors.ResultLost | errors.UntrustedResult)
        del futures[7]
        assert [future.result(SOON) for future in futures] == [n for n in range(20) if n != 7]
        assert master.wait(SOON)
