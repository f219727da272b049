"""Tasks that use `fitter`, a package that knows the word size of its wheel. conftest.py publishes it."""

import importlib
import os
import struct
import time


def word_sizes() -> tuple[int, int]:
    """Return the bits of the wheel, and of the Python."""
    return importlib.import_module("fitter").BITS, 8 * struct.calcsize("P")


def has_the_right_wheel(seconds: float = 0) -> bool:
    """Return whether the wheel fits the Python, after some seconds."""
    time.sleep(seconds)
    wheel, python = word_sizes()
    return wheel == python


def nearly_one() -> float:
    """Return a value that differs a little between the platforms."""
    return has_the_right_wheel() + word_sizes()[0] * 1e-13


def report_and_wait() -> None:
    """Report whether the wheel is right, and wait to be cancelled."""
    from pymw_worker import progress, report

    report(has_the_right_wheel())
    progress(0.5)
    time.sleep(600)


def with_variable(name: str) -> tuple[bool, str]:
    """Return whether the wheel is right, and the value of an environment variable."""
    return has_the_right_wheel(), os.environ[name]
