"""Tells the user of a run when the project has all calls, or else why the program must keep running.

The calls that the promise covers are *promised*, and so are those that an earlier start has left. They stay
with the project until the user cancels them: no failure, signal or end of the program withdraws them.
"""

from __future__ import annotations

import json
import logging
import sys
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import asdict, replace
from pathlib import Path
from typing import NamedTuple

from pymw_packager.plurals import counted, noun
from pymw_packager.warn_once import WarnOnce

from pymw.errors import RunError
from pymw.runs.store import NEEDS_PROGRAM, Store
from pymw.tasks.dependence import Dependence, only_for
from pymw.terminal import as_path, is_terminal, notebook_display, typed, visible

log = logging.getLogger("pymw")

_STEADY = 1.0  # seconds without a new call: the program may be in a loop that submits them
_LONGEST_STEADY = 20.0
_PERIOD = 0.5  # seconds between two looks, at least


class Counts(NamedTuple):
    """The numbers of a program's tasks."""

    submitted: int
    cancelled: int
    unfinished: int


class Promise:
    """Follows one program's dependence. Only the thread that starts tasks calls `look`.

    Args:
        bind: Makes the unfinished tasks promised; returns False if the counts have changed since.

    Attributes:
        may_get_more: Whether a call since the last promise has come by itself, and not from a map. Then
            nothing shows whether it was the last.
    """

    def __init__(self, store: Store, bind: Callable[[Counts], bool]) -> None:
        self.may_get_more = False
        self._store = store
        self._bind = bind
        self._said = WarnOnce()
        self._saved: Dependence | None = None
        self._state: tuple[str, ...] | tuple[int, int] | None = None
        self._since = self._next_look = 0.0
        self._steady = _STEADY
        self._submitted, self._last_submission = 0, 0.0
        self._promised = 0  # the number of submitted tasks at the last promise
        self._has_handed_over = False

    def note_hand_over(self) -> None:
        """Record that this start gives the project tasks that it did not have."""
        self._has_handed_over = True

    def is_due(self) -> bool:
        """Return whether it is time for `look`."""
        return time.monotonic() >= self._next_look

    def look(self, of_maps: Dependence, of_tasks: Dependence, counts: Counts) -> None:
        """Speak if the state has lasted. The counts must be older than the dependence."""
        now = time.monotonic()
        self._next_look = now + _PERIOD
        self.save(of_maps, of_tasks)
        self._follow_submissions(counts.submitted, now)
        dependence = of_maps + of_tasks
        is_complete = bool(counts.unfinished) and not dependence.calls
        state = dependence.reasons or ((counts.submitted, counts.cancelled) if is_complete else None)
        if state != self._state:
            self._state, self._since = state, now
        elif dependence.reasons and now - self._since >= _STEADY:
            self._say_reasons(dependence)
        elif is_complete and now - self._since >= self._steady and counts.submitted > self._promised:
            self._give(dependence, counts)

    def _follow_submissions(self, submitted: int, now: float) -> None:
        """Wait longer before the next promise if calls keep coming, or each slow round would repeat it."""
        if submitted == self._submitted:
            return
        if self._promised:
            self._steady = max(_STEADY, min(2 * (now - self._last_submission), _LONGEST_STEADY))
        self._submitted, self._last_submission = submitted, now

    def save(self, of_maps: Dependence, of_tasks: Dependence) -> None:
        """Keep for `pymw status` what the run's tasks don't show."""
        dependence = replace(of_maps + of_tasks, calls=of_maps.calls)
        if dependence == self._saved:
            return
        with suppress(RunError):  # saving a task reports it
            self._store.set(NEEDS_PROGRAM, json.dumps(asdict(dependence)))
            self._saved = dependence

    def _say_reasons(self, dependence: Dependence) -> None:
        for reason in dependence.reasons:
            folder = self._store.shown_folder
            message = f"the run {folder} finishes only while this program is running: {reason}"
            self._said.warn(visible(message), topic=reason)

    def _give(self, dependence: Dependence, counts: Counts) -> None:
        # A start that only collects has no news for a log, but a person may be waiting for the promise.
        is_wanted = self._has_handed_over or is_terminal(sys.stderr) or notebook_display() is not None
        if dependence.reasons or not is_wanted or not self._bind(counts):
            return
        self._promised = counts.submitted
        message = _promise(self._store.shown_folder, counts.unfinished, dependence, self.may_get_more)
        self.may_get_more = False
        self._said.warn(message, topic=counts.submitted)


def _typed(folder: Path) -> str:
    return typed(as_path(folder))


def _promise(folder: Path, unfinished: int, dependence: Dependence, may_get_more: bool) -> str:
    calls = "the unfinished call" if unfinished == 1 else f"all {unfinished:,} unfinished calls"
    message = f"the project has {calls} of the run {folder}"
    if may_get_more:
        message += " so far. If the program has no more calls to submit, you may now stop this program"
    else:
        message += ", so you may now stop this program"
    message += f": `pymw status {_typed(folder)}` shows the progress, and the next start collects the values"
    if dependence.platforms:
        message += f". {only_for(dependence.platforms)}"
    return visible(message)


def taken_back(folder: Path, cancelled: int) -> str:
    """Return the correction for a program that has cancelled promised tasks: its user may rely on them."""
    tasks = counted(cancelled, "task")
    return visible(
        f"the program has withdrawn {tasks} of the run {folder} from the project, by leaving a map early or "
        "by cancelling: if you still need their values, start it again"
    )


def not_awaited(folder: Path, left: int) -> str:
    """Return the last message about the tasks of earlier versions that stay in the project."""
    return visible(
        f"no start waits for the {counted(left, 'task')} of earlier versions that the project still has: "
        f"cancel only these with `pymw cancel {_typed(folder)} --earlier-versions`"
    )


def farewell(folder: Path, left: int, dependence: Dependence) -> str:
    """Return the last message of a program that leaves `left` tasks in the project; it may be empty."""
    waiting = counted(dependence.calls, "call waits", "calls wait")
    if not left:
        return f"{waiting} for the next start of the run {folder}" if dependence.calls else ""
    verb = noun(left, "continues", "continue")
    choice = noun(left, "its value, or withdraw it", "their values, or withdraw them")
    message = (
        f"{left} {noun(left, 'task')} of the run {folder} {verb} without this program: start it again for "
        f"{choice} with `pymw cancel {_typed(folder)}`"
    )
    if dependence.calls:
        message += f". The project does not have the rest: {waiting} for the next start"
    if dependence.reasons:
        message += f". The run still needs this program: {'; '.join(dependence.reasons)}"
    return message
