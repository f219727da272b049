"""Closes masters when the program ends, and drops their tasks in a fork of it.

When a program ends, Python first calls `_wait_for_all`, then `_close_all`. Programs need not close their
masters, but no process or file of a master may outlive the program.
"""

from __future__ import annotations

import atexit
import os
import threading
import weakref
from collections.abc import Callable
from contextlib import ExitStack, suppress
from typing import Protocol

from pymw.system import interrupts, unread


class Closable(Protocol):
    """Something that has tasks: a Dispatcher."""

    def wait(self, timeout: float | None = None) -> bool:
        """Wait until all tasks are settled."""

    def finish(self) -> None:
        """Accept no more tasks, and close when the submitted ones have ended."""

    def close(self) -> None:
        """Stop all tasks; may be called twice."""

    def forget(self) -> None:
        """Drop all tasks without stopping them."""


class Reference:
    """Held by a master and its copies with other options: when all are gone, the dispatcher finishes."""

    def __init__(self, dispatcher: Closable) -> None:
        weakref.finalize(self, _finish, dispatcher).atexit = False


def _finish(dispatcher: Closable) -> None:
    # In a thread: the garbage collector may have interrupted this one while it held the dispatcher's lock.
    with interrupts.delayed, suppress(RuntimeError):  # the program is ending, and closes it
        interrupts.delayed.finalizer()
        threading.Thread(target=dispatcher.finish, name="pymw finishes", daemon=True).start()


_dispatchers: weakref.WeakSet[Closable] = weakref.WeakSet()
_awaited: dict[Closable, Callable[[], object]] = {}
_cleanups: set[Callable[[], object]] = set()
_is_hooked = False


def register(dispatcher: Closable) -> None:
    """Close a dispatcher at the program's end. In forks, drop its tasks, which the parent keeps."""
    _dispatchers.add(dispatcher)


def add_cleanup(cleanup: Callable[[], object]) -> None:
    """Call a function at the program's end, before dispatchers are closed; not in forks."""
    _cleanups.add(cleanup)


def remove_cleanup(cleanup: Callable[[], object]) -> None:
    """Remove a function that `add_cleanup` registered."""
    _cleanups.discard(cleanup)


def wait_for(dispatcher: Closable, wait: Callable[[], object] | None = None) -> None:
    """Make the program's end call `wait`, by default the dispatcher's, until `stop_waiting_for`."""
    global _is_hooked  # noqa: PLW0603
    _awaited[dispatcher] = wait or dispatcher.wait
    if not _is_hooked:
        _is_hooked = True
        # Runs before the handlers that other libraries' executors registered, which end their processes.
        with suppress(RuntimeError):  # the program is ending already
            threading._register_atexit(_wait_for_all)  # type: ignore[attr-defined]


def stop_waiting_for(dispatcher: Closable) -> None:
    """Undo `wait_for`."""
    _awaited.pop(dispatcher, None)


def _wait_for_all() -> None:
    for wait in list(_awaited.values()):
        wait()


@atexit.register
def _close_all() -> None:
    with ExitStack() as stack:  # calls all of them, the last one first, even if one raises
        stack.callback(unread.report_all)
        for dispatcher in list(_dispatchers):
            stack.callback(dispatcher.close)
        for cleanup in list(_cleanups):
            stack.callback(cleanup)


def _forget_all() -> None:
    _awaited.clear()
    _cleanups.clear()
    for dispatcher in list(_dispatchers):
        dispatcher.forget()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_forget_all)
