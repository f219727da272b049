"""Says once when a safeguard takes most of a function's time. A volunteer can write any of its reports."""

from __future__ import annotations

import re
from typing import NamedTuple

from pymw_packager.warn_once import WarnOnce
from pymw_worker.task_api import saving_cost
from pymw_worker.task_process import task_changes

from pymw.tasks.findings import shown_name

# Checkpoints, and bundles of PyMW 1.10.0 and earlier, report without a share, and only what deserves a note.
_REPORT = re.compile(
    r"(?P<name>.*) (?P<milliseconds>[0-9]{1,9}\.[0-9]{1,2})"
    r"( (?P<calls>[0-9]{1,12}) (?P<total>[0-9]{1,12}) (?P<process>[0-9-]{1,40}))?"
)
_MAX_PROCESSES = 100  # of one topic; far fewer reach both limits
_MAX_TOPICS = 1000
# These are about time, not values. They are logged, so that a program which makes warnings errors cannot fail
# by timing.
NOTES = {
    task_changes.COSTLY_VARIABLE: (
        "{function} spends most of its time on keeping {name} the same for each call, which takes "
        "{milliseconds} ms per call. If {name} is a model or comes from a file, let the task load it in a "
        "cached function (@functools.cache). If it only reads {name}, you can also move that to a module, "
        "write `import module` and `module.{name}`, and use map; otherwise give each call a list of "
        "inputs. If it imports a module of yours, import that at the top of the script, too"
    ),
    task_changes.COSTLY_TASKS: (
        "{function} spends most of its time on checking {name} for changes at the end of each task, which "
        "takes {milliseconds} ms per call. Put more calls into a task: use map or imap with a large chunksize"
    ),
    task_changes.COSTLY_FUNCTION: (
        "{function} spends most of its time on copying the data in its partial, closure or `self` for each "
        "call, which takes {milliseconds} ms per call. If they are a model or come from a file, let the task "
        "load them in a cached function (@functools.cache). If it only reads them, you can also move them to "
        "a module, and map a plain function that reads `module.DATA`; otherwise give each call a list of "
        "inputs"
    ),
    task_changes.COSTLY_REFILL: (
        "{function} fills {name} again in each call, because PyMW restores that variable for the next one. "
        "If it spends most of its time on that, up to {milliseconds} ms per call, let it load the value in a "
        "cached function (@functools.cache)"
    ),
    saving_cost.FINDING: (
        "{function} spends most of its time on saving checkpoints, which takes {milliseconds} ms each time, "
        "and longer the more files the task has: save only `if checkpoint.every(60)`"
    ),
}


class _Share(NamedTuple):
    """The calls of one process so far, and the milliseconds that it has spent on their variables."""

    calls: int
    milliseconds: int


class CostNotes:
    """Adds up the reports of one master's processes, of which each may make only a few calls."""

    def __init__(self) -> None:
        self._notes = WarnOnce()
        self._shares: dict[tuple[str, str], dict[str, _Share]] = {}  # by topic and process

    def take(self, finding: str, function_name: str, text: str) -> None:
        """Take a report of one of the findings in NOTES, and log the note if the cost has become high."""
        report = _REPORT.fullmatch(text)
        topic = finding, function_name
        if report is None or self._notes.has_warned(topic):
            return
        if report["process"]:
            share = _Share(int(report["calls"]), int(report["total"]))
            if not _is_high(self._add(topic, report["process"], share)):
                return
        self._shares.pop(topic, None)
        message = NOTES[finding].format(
            function=function_name, name=shown_name(report["name"]), milliseconds=report["milliseconds"]
        )
        self._notes.warn(message, topic=topic)

    def _add(self, topic: tuple[str, str], process: str, share: _Share) -> list[_Share]:
        """Return the shares of all processes. A report includes the earlier ones of its process."""
        if len(self._shares) >= _MAX_TOPICS:
            self._shares.clear()
        shares = self._shares.setdefault(topic, {})
        if len(shares) >= _MAX_PROCESSES:
            shares.clear()
        shares[process] = max(share, shares.get(process, share))
        return list(shares.values())


def _is_high(shares: list[_Share]) -> bool:
    calls = sum(share.calls for share in shares)
    seconds = sum(share.milliseconds for share in shares) / 1000
    return bool(calls >= task_changes.MANY_CALLS and seconds >= task_changes.NOTICEABLE_SECONDS)
