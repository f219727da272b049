"""Conformance of every interface: a task returns the same as a direct call in the program."""

from __future__ import annotations

import dataclasses
import decimal
import functools
import logging
import sys
import warnings
from collections.abc import Callable, Iterator
from typing import Any

import numpy as np
import pandas as pd
import pymw
import pytest

from tests.master.interfaces.tasks import SOON

PROGRAM = """
import ctypes, typing

Metres = typing.NewType("Metres", float)
P = typing.ParamSpec("P")


def in_metres():
    return Metres(2.0), Metres.__name__, Metres.__supertype__ is float


def takes_parameters(call: typing.Callable[P, int] = len):
    return P.__name__, call("ab")


class Absent:
    def __reduce__(self):
        return "ABSENT"


ABSENT = Absent()


def has_a_mark(value=ABSENT):
    return value is ABSENT


library = ctypes.CDLL(None)
library.atof.restype = ctypes.c_double
library.atof.argtypes = [ctypes.c_char_p]
absolute = library.abs


def calls_a_library():
    return library.atof(b"2.5"), absolute(-3)


class Link(ctypes.Structure):
    def total(self):
        return self.value + (self.next.contents.total() if self.next else 0)


Link._fields_ = [("value", ctypes.c_int), ("next", ctypes.POINTER(Link)), ("many", ctypes.c_int * 3)]
Called = ctypes.CFUNCTYPE(ctypes.c_int, ctypes.c_int)


def fills_a_structure():
    last = Link(1)
    return Link(2, ctypes.pointer(last), (4, 5, 6)).total(), Called(lambda x: x + 1)(4)


class Refuses:
    def __init__(self):
        self.x = 1

    def __setstate__(self, state):
        raise ValueError("not like this")
"""
GROUPS = """
class Several(ExceptionGroup):
    def derive(self, errors):
        return Several(self.message, errors)


def raises_several():
    raise Several("two", [ValueError(1), KeyError(2)])
"""
NEWER = """
type Numbers = list[int | Numbers]
type Pair[T] = tuple[T, T]


def generic[**P, *Ts, T](value: T = 3) -> T:
    return value, len(generic.__type_params__)


def names_a_type():
    return repr(Numbers.__value__), repr(Pair[int]), len(Pair.__value__.__args__)
"""
NEWEST = """
import dataclasses
if typing.TYPE_CHECKING:
    from collections.abc import Sequence

unused = (cannot for cannot in "be pickled")


def total(numbers: Sequence[float] = (1, 2)):
    return sum(numbers)


@dataclasses.dataclass
class Node:
    value: int
    next: Node | None = None


def follows():
    return repr(Node(1, Node(2))), repr(typing.get_type_hints(Node)), Node(1) == Node(2)
"""
SOURCES = [(PROGRAM, (3, 11)), (GROUPS, (3, 11)), (NEWER, (3, 12)), (NEWEST, (3, 14))]
CALLS = ["in_metres", "takes_parameters", "has_a_mark", "calls_a_library", "fills_a_structure"]
CALLS += ["generic", "names_a_type"] if sys.version_info >= (3, 12) else []
CALLS += ["total", "follows"] if sys.version_info >= (3, 14) else []


def settings() -> list[Any]:
    """Return values that show the settings below."""
    seen: list[Any] = [decimal.Decimal(1) / 3, sys.getrecursionlimit(), repr(np.array([1 / 3]))]
    seen += [pd.options.display.width, pd.get_option("display.precision"), logging.getLogger("pymw.x").level]
    for act in (lambda: np.array([1.0]) / 0, lambda: warnings.warn("now", stacklevel=1)):
        try:
            seen.append(repr(act()))
        except (FloatingPointError, UserWarning) as error:
            seen.append(repr(error))
    return seen


class SameAsHere:
    """Tests for the conformance suite."""

    @pytest.fixture
    def program(self, monkeypatch: pytest.MonkeyPatch) -> dict[str, Any]:
        """The names of a program, which are in __main__."""
        names: dict[str, Any] = {"__name__": "__main__"}
        for source, oldest in SOURCES:
            if sys.version_info >= oldest:
                exec(compile(source, "<program>", "exec", dont_inherit=True), names)
        for name, value in names.items():
            if not name.startswith("__"):
                monkeypatch.setattr(sys.modules["__main__"], name, value, raising=False)
        return names

    @pytest.fixture
    def made_settings(self) -> Iterator[Callable[[int], None]]:
        """Makes settings that depend on a number, as a program does at its top."""
        limit, level = sys.getrecursionlimit(), logging.getLogger("pymw.x").level

        def make(number: int) -> None:
            decimal.getcontext().prec = 20 + number
            np.seterr(all="raise" if number % 2 else "ignore")
            np.set_printoptions(precision=number)
            warnings.simplefilter("error")
            pd.options.display.width = 60 + number
            pd.set_option("display.precision", number)
            sys.setrecursionlimit(limit + number)
            logging.getLogger("pymw.x").setLevel(10 + number)

        with (
            decimal.localcontext(),
            np.errstate(),
            np.printoptions(),
            warnings.catch_warnings(),
            pd.option_context("display.width", 80, "display.precision", 6),
        ):
            yield make
        sys.setrecursionlimit(limit)
        logging.getLogger("pymw.x").setLevel(level)

    @pytest.mark.needs("own_processes")
    def test_the_program_s_settings_hold_in_its_tasks(
        self, master: pymw.Master, made_settings: Callable[[int], None]
    ) -> None:
        for number in (3, 4, 3):
            made_settings(number)
            future = master.submit(settings)
            assert future.result(SOON) == settings()
            assert list(master.map(lambda _: settings(), range(2))) == [settings()] * 2

    def test_what_code_compares_by_identity_is_the_same(self, master: pymw.Master) -> None:
        missing = dataclasses.MISSING

        class Kept:
            def __init__(self) -> None:
                self.value, self.calls = missing, 0

            def look(self) -> bool:
                self.calls += 1
                return self.value is dataclasses.MISSING

        def look(value: object, calls: list[int] = []) -> bool:  # noqa: B006
            calls.append(1)
            return value is dataclasses.MISSING is missing

        for function in (Kept().look, functools.partial(look, missing), lambda: look(missing)):
            assert master.submit(function).result(SOON)
        assert all(master.map(look, [missing] * 3))

    @pytest.mark.parametrize("name", CALLS)
    def test_what_a_program_defines_works_in_its_tasks(
        self, master: pymw.Master, program: dict[str, Any], name: str
    ) -> None:
        assert master.submit(program[name]).result(SOON) == program[name]()

    def test_a_group_of_exceptions_comes_back_as_itself(
        self, master: pymw.Master, program: dict[str, Any]
    ) -> None:
        error = master.submit(program["raises_several"]).exception(SOON)
        assert type(error) is program["Several"]
        assert [*map(repr, error.exceptions)] == ["ValueError(1)", "KeyError(2)"]

    @pytest.mark.needs("own_processes")
    def test_what_an_argument_raises_when_it_is_loaded_is_the_cause(
        self, master: pymw.Master, program: dict[str, Any]
    ) -> None:
        error = master.submit(str, program["Refuses"]()).exception(SOON)
        assert type(error) is pymw.LoadError and "not like this" in str(error)
        assert type(error.__cause__) is ValueError and error.__cause__.args == ("not like this",)

    @pytest.mark.needs("own_processes")
    def test_functions_whose_value_can_never_travel_are_refused_at_once(self, master: pymw.Master) -> None:

        def numbers() -> Iterator[int]:
            yield 1

        async def later() -> int:
            return 1

        for function in (numbers, later):
            with pytest.raises(pymw.FunctionError, match=function.__name__):
                master.submit(function)
