"""Explains the errors about names that the program has, and that no option gives to a task.

The messages may come from a stranger. Their names are only looked up, and the answers stay here.
"""

from __future__ import annotations

import re
import sys
from contextlib import suppress

_SEARCHED = 5000  # characters at the end of a text
_NO_MODULE = re.compile(r"No module named '?(?P<name>\w{1,100})")
# Python's words, which libraries for formulas quote, and those of pandas for "@name".
_UNDEFINED = re.compile(r"(NameError: (global )?name|local variable) '(?P<name>\w{1,100})' is not defined")


def remedy_for_standard_module(message: str) -> str:
    """Return what to do if a worker lacks a part of the standard library; "" for any other module."""
    missing = _NO_MODULE.search(message[-_SEARCHED:])
    if missing is None or missing["name"] not in sys.stdlib_module_names:
        return ""
    return (
        "this is a part of Python itself, so it cannot be sent. If tasks don't use it, move its import into "
        "the functions that do; otherwise the workers need a Python that has it"
    )


def explain_global(error: BaseException, trace: str) -> None:
    """Add a note to a task's exception if it is about one of the program's global variables."""
    last_error = trace[-_SEARCHED:].rpartition('\n  File "')[2]
    undefined = _UNDEFINED.search(last_error)
    if undefined is None or not _is_sent_only_if_named(undefined["name"]):
        return
    note = (
        f"The program's global variable {undefined['name']} was not sent, because a task gets only those "
        "that its code names. If a string refers to it, pass it to the function as an argument of that name"
    )
    with suppress(Exception):  # the exception's own methods may raise anything
        if note not in getattr(error, "__notes__", ()):
            BaseException.add_note(error, note)


def _is_sent_only_if_named(name: str) -> bool:
    """Return whether the script has this global, or another module that workers do not import."""
    from pymw.programs.own_modules import by_value, imported  # noqa: PLC0415  a pool's processes need neither

    modules = [module for its_name, module in imported.own_modules() if by_value.is_by_value(its_name)]
    modules.append(sys.modules["__main__"])
    return any(name in vars(module) for module in modules)
