"""Notices when the width of a volunteer's computer may have changed what a task returns.

    master.submit(bytes, 3_000_000_000)                              # OverflowError on 32 bits
    master.submit(lambda: int((numpy.arange(10_000) ** 2).sum()))    # -1724114088 there, without any error

The first is repeated on 64 bits. The second cannot be detected, so such a task goes to 32 bits only if the
project has too few other computers (interfaces/boinc/wide_computers.py). The program then gets a warning.
"""

from __future__ import annotations

import logging
import math
import re
import time
from collections.abc import Collection
from typing import Any

from pymw_worker.boinc.exit_codes import stated_kill

from pymw import results
from pymw.errors import PyMWError
from pymw.interfaces.base import Interface, Task
from pymw.interfaces.numpy_integers import NumpyIntegers
from pymw.programs.bundles.several_calls import SeveralCalls
from pymw.system import doubts
from pymw.tasks import ending, log_facts, platform_names
from pymw.tasks.ending import Ending
from pymw.tasks.options import Options
from pymw.tasks.platform_names import NARROW, WIDE

log = logging.getLogger("pymw")

_NUMPY = re.compile(r"(?:^| )numpy==(\d{1,3})\.")  # in the fact `packages`
# An exception's line in a traceback. numpy and itertools report some limits of 32 bits as a ValueError.
_LIMIT = re.compile(
    r"^(?:OverflowError|[\w.]*MemoryError)\b"
    r"|^ValueError: .*(?:array is too big|Maximum allowed \w+ exceeded|out of bounds for int32|sys\.maxsize)",
    re.MULTILINE,
)
_SEARCHED = 20_000  # characters at the end of a traceback, which a volunteer has written
_LOOK_SECONDS = 10.0  # between two questions to the project: all calls of a map may overflow
_TOPIC = "default integer"  # one warning for all functions and platforms


class Repetitions:
    """Decides which attempts of one master are repeated on 64 bits. Any thread may use it."""

    def __init__(self, interface: Interface) -> None:
        self._interface = interface
        self._attended: dict[str, tuple[float, Collection[str]]] = {}  # with their expiry, by the option gpu

    def widen(self, task: Task, end: Ending) -> bool:
        """Restrict a task to 64 bits if it has hit the limits of 32; return whether it must run again."""
        options, platform = task.options, end.facts.get(log_facts.PLATFORM)
        # The runtime has the limits of 32 bits on every computer.
        if task.done() or platform is None or options.runtime or platform not in platform_names.named(NARROW):
            return False
        if not self._has_hit_limit(task, end):
            return False
        wide = platform_names.named(WIDE).intersection(options.platforms or platform_names.known())
        is_repetition = wide == set(options.platforms)
        if options.has_effects or is_repetition or wide.isdisjoint(self._attended_platforms(options)):
            end.advice = end.advice or (
                f"The task has run on a {NARROW} computer ({platform}), whose limits may be the cause: "
                f'platforms="{WIDE}" keeps tasks from such computers.'
            )
            return False
        task.options = options.changed(platforms=wide)
        end.is_repaired = True
        return True

    def _has_hit_limit(self, task: Task, end: Ending) -> bool:
        if end.status == ending.MEMORY:
            # A full address space kills no process, and the project has tried a killed call often enough.
            return not stated_kill(end.stderr)
        has_several_calls = isinstance(getattr(task.work, "function", None), SeveralCalls)
        if end.status != ending.EXCEPTION and not (has_several_calls and end.traceback):
            return False
        if _LIMIT.search(end.traceback[-_SEARCHED:]):  # it also has the causes of a library's own exception
            return True
        if _is_limit((end.type, end.message)):  # a log may have had no room for the traceback
            return True
        value, error = results.value_of(end, self._interface.read)
        return isinstance(error, OverflowError | MemoryError) or _has_overflowed_in_a_call(value)

    def _attended_platforms(self, options: Options) -> Collection[str]:
        expires, platforms = self._attended.get(options.gpu, (-math.inf, ()))
        if time.monotonic() >= expires:
            try:
                platforms = self._interface.attended_platforms(options)
            except PyMWError as error:  # the last answer is better than none
                log.info("the project does not tell its platforms: %s", error)
            self._attended[options.gpu] = time.monotonic() + _LOOK_SECONDS, platforms
        return platforms


def _has_overflowed_in_a_call(value: Any) -> bool:
    """Examine the untrusted value of pymw_worker.wrappers.calls.Calls. A MemoryError ends its whole task."""
    match value:
        case (_, dict(failures), *_):
            return any(map(_is_limit, failures.values()))
    return False


def _is_limit(failure: Any) -> bool:
    match failure:
        case (str(kind), str(message), *_):
            return bool(_LIMIT.match(f"{kind}: {message}"[:_SEARCHED]))
    return False


class ExcludedPlatforms:
    """Warns once if a task has run where its option `platforms` does not allow it.

    The jobs of a run's earlier start stay as they are if a computer has taken them, or until the project has
    a computer for new ones.
    """

    def __init__(self) -> None:
        self._warnings = doubts.Doubts()

    def check(self, task: Task, end: Ending) -> None:
        """Look at an attempt that has ended, before a repetition changes the task's options."""
        allowed, platform = task.options.platforms, end.facts.get(log_facts.PLATFORM)
        if allowed and platform in platform_names.known() and platform not in allowed:
            self._warnings.warn(
                f"{task.work.name} has run on {platform}, which platforms= excludes, because the project "
                "had the call from an earlier start with other options. The run keeps such values: start a "
                "new run if you doubt them",
                topic="excluded platform",
            )


class NarrowIntegers:
    """Warns once if numpy's default integer was narrower in a task than it is in the program."""

    def __init__(self) -> None:
        self._warnings = doubts.Doubts()
        self._integers = NumpyIntegers()

    def check(self, task: Task, end: Ending) -> None:
        """Look at an attempt that has ended."""
        if end.status not in (ending.VALUE, ending.EXCEPTION):
            return
        name = end.facts.get(log_facts.PLATFORM)
        platform = platform_names.known().get(name) if name else None
        if platform is None or task.options.runtime:  # the runtime's numpy has 64 bits on every computer
            return
        if platform.bits == 64 and platform.system != "windows":
            return
        if task.bundle is None or not self._integers.are_used(task.bundle, task.options):
            return
        # A task without layers does not name its packages. They are usually the program's.
        named = _NUMPY.search(end.facts.get("packages", ""))
        major = int(named[1]) if named else self._integers.major_for(task.options)
        if self._integers.are_narrower(platform, major):
            self._warnings.warn(_warning(task.work.name, platform.name, major), _TOPIC)


def _warning(function: str, platform: str, numpy_major: int) -> str:
    wide = f'"{WIDE}"' if numpy_major >= 2 else f'["{WIDE} linux", "{WIDE} macos"]'
    return (
        f"{function} uses numpy, and has run on {platform}, where numpy's default integer has 32 bits and "
        "not 64 as here, so integers beyond 2**31 overflow without an error: give integer arrays "
        f"dtype=numpy.int64, or keep tasks from such computers with platforms={wide}. That option changes no "
        "saved value: start a new run for those"
    )
