"""Keeps Ctrl-C from interrupting the master's bookkeeping halfway: other threads could then wait forever.

Python can raise KeyboardInterrupt between any two steps of the main thread, even between taking a lock and
the `try` that releases it.
"""

from __future__ import annotations

import _signal  # type: ignore[import-not-found]  # signal.signal takes 8 µs, this 1 µs; submit calls it twice
import _thread
import importlib
import os
import sys
import threading
import time
from operator import attrgetter
from types import FrameType, ModuleType
from typing import Any

_SIGNAL = _signal.SIGINT


class _Delay:
    """A block that Ctrl-C does not interrupt: the program's handler runs at its end.

    A second Ctrl-C interrupts at once, because the block may be waiting for another computer. Blocks may be
    nested. In other threads they do nothing, because Python interrupts only the main one.
    """

    def __init__(self) -> None:
        self._depth = 0
        self._handler: Any = None  # the program's
        self._is_pressed = False
        self._finalizer: FrameType | None = None
        self._note = self._noted  # a single object, so that it can be recognized
        self.find_main_thread()

    def find_main_thread(self) -> None:
        """Find out which thread is the main one; it may be another one in a fork."""
        self._main = threading.main_thread().ident

    def __enter__(self) -> None:
        if _thread.get_ident() != self._main:
            return
        if not self._depth:
            handler = _signal.getsignal(_SIGNAL)
            if handler is None:  # set by another language, and Python could not restore it
                return
            if handler is not self._note:
                self._handler = handler
            self._is_pressed, self._finalizer = False, None
            _signal.signal(_SIGNAL, self._note)  # from here on nothing interrupts this thread
        self._depth += 1

    def __exit__(self, *_: object) -> None:
        if not self._depth or _thread.get_ident() != self._main:
            return
        self._depth -= 1
        if not self._depth:
            _signal.signal(_SIGNAL, self._handler)  # calls `_noted` first if Ctrl-C has just been pressed
            finalizer, self._finalizer = self._finalizer, None
            if self._is_pressed and finalizer is not None:
                _thread.start_new_thread(_interrupt_after, (finalizer, self._main))
            elif self._is_pressed:
                _signal.raise_signal(_SIGNAL)

    def finalizer(self) -> None:
        """Declare that the caller may be a finalizer, where Python drops every KeyboardInterrupt."""
        if _thread.get_ident() == self._main:
            self._finalizer = sys._getframe(1)

    def _noted(self, number: int, frame: FrameType | None) -> None:
        if self._is_pressed and callable(self._handler):
            self._is_pressed = False
            self._handler(number, frame)
        self._is_pressed = True


def _interrupt_after(finalizer: FrameType, thread: int) -> None:
    """Interrupt the main thread when it has left a finalizer."""
    while _is_in(finalizer, thread):
        time.sleep(0.001)
    if hasattr(_signal, "pthread_kill"):
        _signal.pthread_kill(thread, _SIGNAL)  # this also wakes the thread if it is waiting
    else:
        _thread.interrupt_main()


def _is_in(wanted: FrameType, thread: int) -> bool:
    frame = sys._current_frames().get(thread)
    while frame is not None and frame is not wanted:
        frame = frame.f_back
    return frame is not None


delayed = _Delay()
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=delayed.find_main_thread)


class Condition(threading.Condition):
    """A condition whose lock is always released after Ctrl-C.

    `with` calls the lock's own methods, which are written in C and therefore cannot be interrupted.
    """

    __enter__ = property(attrgetter("_lock.__enter__"))
    __exit__ = property(attrgetter("_lock.__exit__"))

    def notify(self, n: int = 1) -> None:
        """Wake all waiters, whatever `n` is.

        Ctrl-C may come after a waiter was woken and before it is taken off the list. The next call would
        then wake that entry again, and not the thread that waits by now.
        """
        if self._waiters:  # type: ignore[attr-defined]  # each task notifies five times, mostly nobody
            super().notify(sys.maxsize)

    notify_all = notify


def import_module(name: str) -> ModuleType:
    """Import a module and return it, without Ctrl-C: Python drops one that arrives when an import ends."""
    with delayed:
        return importlib.import_module(name)
