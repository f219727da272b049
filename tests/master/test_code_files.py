"""Tracebacks of tasks name the program's files, and show their lines."""

import linecache

import pytest
from pymw.programs.own_modules import code_files


def sample() -> float:
    return 1 / 0  # this line


def test_lines_that_a_worker_does_not_have_are_shown() -> None:
    first = sample.__code__.co_firstlineno + 1
    linecache.cache["<cell 1>"] = (5, None, ["x = f()\n"], "<cell 1>")
    given = (
        "Traceback (most recent call last):\n"
        f'  File "{__file__}", line {first}, in sample\n'
        '  File "<cell 1>", line 1, in <module>\n'
        '  File "/there/alone.py", line 3, in g\n'
        "    its own line\n"
        "ZeroDivisionError: division by zero\n"
    )
    expected = given.replace("in sample\n", "in sample\n    return 1 / 0  # this line\n")
    expected = expected.replace("in <module>\n", "in <module>\n    x = f()\n")
    assert code_files.with_lines(given) == expected
    assert code_files.with_lines(expected) == expected
    del linecache.cache["<cell 1>"]


@pytest.mark.parametrize("name", ["/etc/hostname", "/dev/stdin", "setup.cfg"])
def test_a_stranger_s_traceback_shows_nothing_but_the_program(name: str) -> None:
    given = f'  File "{name}", line 1, in f\nValueError\n'
    assert code_files.with_lines(given) == given
