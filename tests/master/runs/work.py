"""Functions for tasks, which run in this process, and record data that is not a part of the functions."""

from __future__ import annotations

import threading


class Stays:
    """Cannot be sent, and so is not a part of a function."""

    def __reduce__(self) -> str:
        raise TypeError("it stays here")


class Calls(Stays, list[int]):
    """Which calls were made."""


class Fails(Stays, set[int]):
    """The calls that must fail."""


calls = Calls()
fails = Fails()
holding = threading.Event()
_counter = threading.Lock()


def square(x: int) -> int:
    """Note the call, and fail if that is wanted."""
    calls.append(x)
    if x in fails:
        raise ValueError(f"no square of {x}")
    return x * x


def draw() -> int:
    """Return a different number each time."""
    with _counter:
        calls.append(0)
        return len(calls)


def hold() -> None:
    """Wait until the test says so."""
    holding.wait(60)


class Fickle:
    """A value that cannot be read at times."""

    def __init__(self, x: int) -> None:
        self.x = x

    def __setstate__(self, state: dict[str, int]) -> None:
        if state["x"] in fails:
            raise TypeError("it was another class")
        self.__dict__.update(state)


def fickle(x: int) -> Fickle:
    """Note the call."""
    calls.append(x)
    return Fickle(x)
