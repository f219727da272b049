"""A file in a run's folder in which the working program says where its tasks are, for `pymw status`.

The run's database only knows which tasks the interface was given, not which of them are running.
"""

from __future__ import annotations

import json
import os
import threading
from contextlib import suppress
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import TYPE_CHECKING

from pymw.dispatching.time_left import TimeLeft
from pymw.errors import PyMWError
from pymw.system import files

if TYPE_CHECKING:
    from pymw.dispatching.dispatcher import Dispatcher

_FILE = "account.json"
_PERIOD = 3.0  # seconds
_END_TIMEOUT = 5.0  # seconds: the thread may be waiting for a project's answer


@dataclass(frozen=True, slots=True)
class LiveAccount:
    """The number of running tasks, and a line for each reason why the others wait.

    `seconds_left` is the program's estimate of its computing time; None if it has none.
    """

    running: int
    waits: list[str]
    seconds_left: int | None = None


class AccountWriter:
    """A thread that keeps the file up to date until `close`."""

    def __init__(self, folder: Path, dispatcher: Dispatcher) -> None:
        self._path = folder / _FILE
        self._dispatcher = dispatcher
        self._time_left = TimeLeft()
        self._process = os.getpid()
        self._closing = threading.Event()
        self._thread = threading.Thread(target=self._follow, name="pymw account", daemon=True)
        with suppress(RuntimeError):  # the program is ending: its tasks matter more
            self._thread.start()

    def close(self) -> None:
        """End the thread and remove the file, unless this process is a fork. May be called twice."""
        if os.getpid() != self._process or self._closing.is_set():
            return
        self._closing.set()
        if self._thread.is_alive():
            self._thread.join(_END_TIMEOUT)
        with suppress(OSError):
            self._path.unlink()

    def _follow(self) -> None:
        written = None
        while not self._closing.wait(_PERIOD):
            with suppress(OSError, PyMWError):  # a full disk: the next round tries again
                account = self._account()
                if account != written:
                    text = json.dumps({"pid": self._process, **asdict(account)})
                    files.write(self._path, [text.encode()], 0o644, sync=False)
                    written = account

    def _account(self) -> LiveAccount:
        shares = self._dispatcher.shares()
        running = sum(share.count for share in shares if share.reason.is_running)
        waits = [share.line for share in shares if not share.reason.is_running]
        to_come = self._dispatcher.sources.tasks_to_come()
        seconds = self._time_left.seconds(self._dispatcher.state(), to_come, shares)
        return LiveAccount(running, waits, None if seconds is None else round(seconds))


def read(folder: Path, pid: object) -> LiveAccount | None:
    """Return what the program with this process id has written; None if it has not yet."""
    try:
        content = json.loads((folder / _FILE).read_bytes())
        if content["pid"] != pid:  # a program that was killed has left it
            return None
        waits, seconds = [str(line) for line in content["waits"]], content.get("seconds_left")
        return LiveAccount(int(content["running"]), waits, None if seconds is None else int(seconds))
    except (OSError, ValueError, LookupError, TypeError, OverflowError):
        return None
