"""Keeps the late ends of a failed call of joblib's Parallel away from the next call of the same object.

joblib's own backends end their threads when it gives a call up. Ours go on, and joblib would count what they
report towards its next call, which would then end early.
"""

from __future__ import annotations

import threading
from collections.abc import Callable
from typing import Any
from weakref import WeakSet

_LONGEST_WAIT = 10.0  # seconds; the callback may be taking further calls from the program's slow generator


class Callbacks:
    """The callbacks of one backend's batches. Any thread may use it."""

    def __init__(self) -> None:
        self._lock = threading.RLock()
        self._callbacks: WeakSet[_Callback] = WeakSet()  # their futures hold them

    def wrapped(self, callback: Callable[[Any], object]) -> Callable[[Any], None]:
        """Return what a batch's future must call in the place of joblib's callback."""
        ours = _Callback(callback)
        with self._lock:
            self._callbacks.add(ours)
        return ours

    def drop_aborted(self) -> None:
        """Let no batch of a call that joblib is giving up report from now on."""
        for _ in range(2):  # a report that is under way may submit one more batch
            with self._lock:
                callbacks = list(self._callbacks)
            for callback in callbacks:
                callback.drop_if_aborting()


class _Callback:
    """Tells joblib that a batch has ended, unless joblib has given up the batch's call."""

    def __init__(self, callback: Callable[[Any], object]) -> None:
        self._callback = callback
        self._lock = threading.RLock()
        self._is_dropped = False

    def __call__(self, future: Any) -> None:
        with self._lock:
            if not self._is_dropped:
                self._callback(future)

    def drop_if_aborting(self) -> None:
        """If joblib is giving up the batch's call, wait for a report that is under way, and make no other."""
        parallel = getattr(self._callback, "parallel", None)
        if self._is_dropped or not getattr(parallel, "_aborting", False):
            return
        self._is_dropped = True
        if self._lock.acquire(timeout=_LONGEST_WAIT):
            self._lock.release()
