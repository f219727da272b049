"""Shows a long step, such as packing or an upload, in programs that have no progress bar."""

from __future__ import annotations

import sys
import threading
from collections.abc import Callable
from contextlib import suppress

from pymw.boinc.protocol.waiting_reasons import Reason
from pymw.terminal import in_a_line, show

_QUIET_SECONDS = 1.0  # shorter steps show nothing
_LINE_PERIOD = 5.0


class StageDisplay:
    """A context that shows the current stage on stderr once it has lasted for a second."""

    def __init__(self, stage: Callable[[], Reason | None]) -> None:
        self._stage = stage
        self._ended = threading.Event()
        self._thread = threading.Thread(target=self._follow, name="pymw stage", daemon=True)

    def __enter__(self) -> None:
        with suppress(RuntimeError):  # the program is ending: its tasks matter more than the display
            self._thread.start()

    def __exit__(self, *exception: object) -> None:
        self._ended.set()
        if self._thread.is_alive():
            self._thread.join()

    def _follow(self) -> None:
        pause, last = _QUIET_SECONDS, ""
        while not self._ended.wait(pause):
            stage = self._stage()
            if stage is not None and stage.text != last:
                show(sys.stderr, f"pymw: {in_a_line(stage.text)}\n")
                last = stage.text
            pause = _LINE_PERIOD
