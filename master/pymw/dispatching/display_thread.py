"""The thread in which a display draws, so that the program never waits for it."""

from __future__ import annotations

import threading
from collections.abc import Callable
from contextlib import suppress

from pymw.dispatching.screen import screen

_PATIENCE = 5.0  # seconds; it may be inside a notebook's `display`


class DisplayThread:
    """Runs a function that draws until `stopping` is set.

    Attributes:
        stopping: The function waits for this event between its steps, and then returns.
    """

    def __init__(self, follow: Callable[[], None], name: str) -> None:
        self.stopping = threading.Event()
        self._thread = threading.Thread(target=follow, name=name, daemon=True)

    def start(self) -> None:
        """Start the function, unless no thread can be started any more."""
        with suppress(RuntimeError):  # the program is ending: its tasks matter more than the display
            self._thread.start()

    def stop(self) -> None:
        """Ask the function to return, and wait a little until it has, and its last output is written."""
        self.stopping.set()
        if self._thread.is_alive():
            self._thread.join(_PATIENCE)
            screen.catch_up()
