"""The note on an exception that tells which call of a map has raised it."""

from __future__ import annotations

from contextlib import suppress
from typing import Any

from pymw_worker.wrappers.calls import load

from pymw.programs.user_function import PackedCall
from pymw.tasks.call_text import call_text

_MAX_PICKLE = 1 << 16  # bytes that are unpickled for a note: thousands of calls may fail with the same table


def describe(function_name: str, position: int, call: Any) -> str:
    """Return the note for a call: a tuple of arguments, or what Tasks.pack has made of one."""
    source = call_text(function_name, _arguments_of(call))
    return f"In the map's call at index {position}: {source}"


def add(error: BaseException, note: str) -> None:
    """Add the note to the exception, so that its traceback shows it."""
    with suppress(Exception, SystemExit):  # an exception's own methods may raise anything
        BaseException.add_note(error, note)


def _arguments_of(call: Any) -> tuple[Any, ...]:
    """Return a call's arguments, with Ellipsis in the place of those that cannot be had cheaply."""
    if not isinstance(call, PackedCall):
        return call if isinstance(call, tuple) else (...,)
    atoms_and_gaps, pickled = call.item
    if len(pickled) <= _MAX_PICKLE:
        with suppress(Exception, SystemExit):
            return tuple(load(call.item)[0])
    return tuple(atoms_and_gaps)
