"""Describes what a task has found out about itself: pymw_worker/task_process/call_checks.py reports it."""

from __future__ import annotations

import re
from collections.abc import Hashable
from functools import partial
from types import FunctionType
from typing import Any

from pymw_worker.task_api import saving_cost
from pymw_worker.task_process import call_checks, findings

from pymw.dispatching import cost_notes
from pymw.dispatching.pool_findings import PoolFindings
from pymw.programs.bundles import partials
from pymw.system import doubts
from pymw.tasks.findings import shown_name
from pymw.tasks.reasons import Cause, Reason

_MAX_WARNINGS = 100  # of one master: a volunteer can write any number of reports
_REPORT = re.compile(rf"{re.escape(call_checks.REPORT)}(?P<finding>[a-z-]{{1,30}}) (?P<name>.*)\n")
_SETTING = re.compile(r"[\w.]{1,100}")
_OLD_PYTHON = re.compile(r"(2\.[0-7]|3\.[0-5])(?![0-9])")
_WITHOUT_EFFECT = ("logging", "matplotlib.use", "socket", "sys.")  # a task without them is right, or fails
_OF_GENERATOR = (
    "{function} uses a random generator that the program created, through {name}. Tasks start with the "
    "same copy and draw the same numbers: pass each task a seed, or one of rng.spawn(number_of_tasks)"
)
_OF_PROVEN = {
    call_checks.COPIED_GENERATOR: _OF_GENERATOR,
    call_checks.USED_GENERATOR: _OF_GENERATOR,
    call_checks.SHARED_ARRAY: (
        "{function} has written to an array in shared memory or in a mapped file, through {name}. The task "
        "has only a copy of it, so the program does not see the change: return the values instead"
    ),
    call_checks.SPOILED_CALL: (
        "{function} may have seen an earlier call's change of {name}, and was not repeated because its "
        "compiled code had already written or run for a second: change a copy of {name}, or set fresh=True"
    ),
    findings.MISSING_VARIABLE: (
        "{function} has read the environment variable {name}, which volunteers do not get: read it in the "
        "program, and pass on its value"
    ),
    findings.MISSING_ARGV: (
        "{function} has read sys.argv, which volunteers do not get: read it in the program, and pass on its "
        "values"
    ),
    findings.WITHHELD_VARIABLE: (
        "{function} has read {name}, which was not sent because the task's code does not name it, and has "
        "caught the error: name it there, or send all variables of its module with modules="
    ),
}
_CAUSES = {
    call_checks.COPIED_GENERATOR: Cause.GENERATOR,
    call_checks.USED_GENERATOR: Cause.GENERATOR,
    call_checks.SHARED_ARRAY: Cause.SHARED_ARRAY,
    call_checks.SPOILED_CALL: Cause.EARLIER_CHANGE,
}
_MESSAGES = {
    call_checks.SEEDED_GENERATOR: (
        "{function} draws from {name}, which the program has seeded. Tasks do not get that seed, so their "
        "numbers differ from the program's and from run to run: pass each task a seed, and use it there"
    ),
    call_checks.CACHED_VALUE: (
        "{function} has computed another value than the program has cached of {name}, whose inputs or "
        "values have changed since: call its cache_clear() before you submit"
    ),
    call_checks.OVERWRITTEN_VALUE: (
        "{function} uses {name}, which an earlier task in the same process has changed, so its value may "
        "depend on which tasks ran before it: pass the value as an argument, or set fresh=True"
    ),
    call_checks.LEFT_SETTING: (
        "{function} runs with a setting that an earlier task in the same process has made ({name}), so its "
        "value may depend on which tasks ran before it: make the setting in the function's first lines, undo "
        "it before the function returns, or set fresh=True"
    ),
    call_checks.FOREIGN_LOCALE: (
        "{function} has run with the program's locale on another system ({name}), which may sort texts and "
        "format dates and numbers differently: do that in the program, and set the locale only for that time"
    ),
    call_checks.UNSENT_MODULE: (
        "{function} seems to import {name} by a name that it computes, and so does not get what the program "
        "has changed in that module: add '{name}' to the option modules"
    ),
    findings.LOST_ATTRIBUTE: (
        "the value of {function} arrives without the attribute {name}, which its library does not pickle: "
        "return the attribute separately if you need it, and delete it from the object"
    ),
    findings.LOST_CLASS: (
        "each {name} in the value of {function} arrives as an instance of its base class, whose library does "
        "not pickle subclasses: give {name} a method __reduce__, or return plain values"
    ),
}


def reason_for(function_name: str, finding: str, name: str) -> Reason:
    """Return the reason for one of the findings that may fail a call."""
    message = _OF_PROVEN[finding].format(function=function_name, name=shown_name(name))
    return Reason(_CAUSES.get(finding, Cause.LOOKUP), message)


class TaskFindings:
    """Turns the reports of one master's tasks into warnings, each once.

    Attributes:
        of_pool: Compares the reports of different processes, if the master replaces a pool.
    """

    def __init__(self) -> None:
        self._warnings = doubts.Doubts()
        self._count = 0
        self._costs = cost_notes.CostNotes()
        self.of_pool = PoolFindings()

    def take(self, function_name: str, function: Any, lines: str) -> None:
        """Warn of the findings of a task that has ended, except the proven ones."""
        reports = [(each["finding"], each["name"].rstrip("\r")) for each in _REPORT.finditer(lines)]
        for finding, name in reports:
            if finding in _MESSAGES:
                self._warn(_MESSAGES[finding], function_name, name, function)
            elif finding == saving_cost.FINDING:
                self._costs.take(function_name, name)
            elif finding == call_checks.REFUSED_SETTING and (setting := _SETTING.match(name)):
                self._warn_of_setting(setting[0])
        for difference in self.of_pool.take(function_name, reports):
            self._warn(difference.template, difference.function, difference.name, function, difference.topic)

    def warn(self, message: str, function: Any, topic: Hashable = None) -> None:
        """Warn of a finding about a function."""
        if self._count < _MAX_WARNINGS:
            self._warnings.warn(message, topic, show=partial(self._show, function))

    def check_python(self, version: str) -> None:
        """Warn if a task has run under an old Python, given the version in its log."""
        if old := _OLD_PYTHON.match(version):
            self._warnings.warn(
                f"a volunteer has run a task under Python {old[0]}, so values may differ, such as seeded "
                'random numbers and the order of a dict: give PyMW_Master the option python="3.6-", or '
                "portable=True to accept any Python"
            )

    def _warn_of_setting(self, name: str) -> None:
        if self._count >= _MAX_WARNINGS or name.startswith(_WITHOUT_EFFECT):
            return
        self._count += not self._warnings.has_warned(name)
        self._warnings.warn(
            f"a worker's computer has refused the program's setting {name}, so values may differ. "
            "future.stderr has the reason: do what depends on that setting in the program",
            topic=name,
        )

    def _warn(
        self, template: str, function_name: str, name: str, function: Any, topic: Hashable = None
    ) -> None:
        self.warn(template.format(function=function_name, name=shown_name(name)), function, topic)

    def _show(self, function: Any, message: str) -> None:
        """Warn at the function's definition: this thread has no line of the program."""
        self._count += 1
        called = getattr(function, "function", function)  # of SeveralCalls
        if type(called) is FunctionType:
            called = partials.wrapped.get(called, called)  # without a pool's initializer
        code = getattr(called, "__code__", None)
        file, line = (code.co_filename, code.co_firstlineno) if code else ("pymw", 0)
        doubts.warn_at(message, file, line)
