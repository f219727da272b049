"""Tells the user of a run when the project has all calls, or else why the program must keep running."""

from __future__ import annotations

import json
import logging
import sys
import time
from contextlib import suppress
from dataclasses import asdict, replace
from pathlib import Path

from pymw_packager.warn_once import WarnOnce

from pymw.errors import RunError
from pymw.runs.store import NEEDS_PROGRAM, Store
from pymw.tasks.dependence import Dependence, only_for
from pymw.terminal import is_terminal, notebook_display, typed, visible

log = logging.getLogger("pymw")

_STEADY = 1.0  # seconds without a new call: the program may be in a loop that submits them
_PERIOD = 0.5  # seconds between two looks, at least


class Promise:
    """Follows one program's dependence. Only the thread that starts tasks uses it."""

    def __init__(self, store: Store) -> None:
        self._store = store
        self._said = WarnOnce()
        self._saved: Dependence | None = None
        self._state: tuple[str, ...] | int | None = None
        self._since = self._next_look = 0.0
        self._is_given = False
        self._has_handed_over = False

    def note_hand_over(self) -> None:
        """Record that this start gives the project tasks that it did not have."""
        self._has_handed_over = True

    def is_due(self) -> bool:
        """Return whether it is time for `look`."""
        return time.monotonic() >= self._next_look

    def look(self, of_maps: Dependence, of_tasks: Dependence, submitted: int, unfinished: int) -> None:
        """Speak if the state has lasted. The numbers are those of the program's tasks."""
        now = time.monotonic()
        self._next_look = now + _PERIOD
        self.save(of_maps, of_tasks)
        dependence = of_maps + of_tasks
        is_complete = bool(unfinished) and not dependence.calls
        state = dependence.reasons or (submitted if is_complete else None)
        if state != self._state:
            self._state, self._since = state, now
        elif state is not None and now - self._since >= _STEADY:
            self._speak(dependence, unfinished)

    def save(self, of_maps: Dependence, of_tasks: Dependence) -> None:
        """Keep for `pymw status` what the run's tasks don't show."""
        dependence = replace(of_maps + of_tasks, calls=of_maps.calls)
        if dependence == self._saved:
            return
        with suppress(RunError):  # saving a task reports it
            self._store.set(NEEDS_PROGRAM, json.dumps(asdict(dependence)))
            self._saved = dependence

    def take_back(self, cancelled: int) -> None:
        """At the program's end, correct the promise if tasks were cancelled: the user may rely on it."""
        if self._is_given and cancelled:
            tasks = "1 task" if cancelled == 1 else f"{cancelled:,} tasks"
            message = (
                f"the program has withdrawn {tasks} of the run {self._store.folder} from the project, by "
                "leaving a map early or by cancelling: if you still need their values, start it again"
            )
            log.warning("%s", visible(message))

    def _speak(self, dependence: Dependence, unfinished: int) -> None:
        folder = self._store.folder
        for reason in dependence.reasons:
            message = f"the run {folder} finishes only while this program is running: {reason}"
            self._said.warn(visible(message), topic=reason)
        # A start that only collects has no news for a log, but a person may be waiting for the promise.
        is_wanted = self._has_handed_over or is_terminal(sys.stderr) or notebook_display() is not None
        if not dependence.reasons and is_wanted:
            self._is_given = True
            self._said.warn(_promise(folder, unfinished, dependence), topic="promise")


def _promise(folder: Path, unfinished: int, dependence: Dependence) -> str:
    calls = "the unfinished call" if unfinished == 1 else f"all {unfinished:,} unfinished calls"
    message = (
        f"the project has {calls} of the run {folder}, so you may now stop this program: "
        f"`pymw status {typed(folder)}` shows the progress, and the next start collects the values"
    )
    if dependence.platforms:
        message += f". {only_for(dependence.platforms)}"
    return visible(message)


def farewell(folder: Path, left: int, dependence: Dependence) -> str:
    """Return the last message of a program that leaves `left` tasks in the project; it may be empty."""
    waiting = "1 call waits" if dependence.calls == 1 else f"{dependence.calls:,} calls wait"
    if not left:
        return f"{waiting} for the next start of the run {folder}" if dependence.calls else ""
    message = (
        f"{left} tasks of the run {folder} continue without this program: start it again for their values, "
        f"or withdraw them with `pymw cancel {typed(folder)}`"
    )
    if dependence.calls:
        message += f". The project does not have the rest: {waiting} for the next start"
    if dependence.reasons:
        message += f". The run still needs this program: {'; '.join(dependence.reasons)}"
    return message


def outdated(folder: Path, function: str, calls: int) -> str:
    """Return the warning that the project has calls of an earlier version of a function."""
    return visible(
        f"the project still has {calls:,} calls of an earlier version of {function}: if you no longer need "
        f"them, stop this program, and withdraw them with `pymw cancel {typed(folder)}`"
    )
