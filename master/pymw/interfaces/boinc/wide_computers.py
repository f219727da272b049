"""Keeps tasks with numpy from computers whose default integer is narrower than the program's.

An overflow raises no error there. A project with too few other computers for a quorum still uses them all.
When that changes, in either direction, the jobs that still wait are out of date (terms.py).
"""

from __future__ import annotations

import logging
import time
from collections.abc import Mapping
from enum import Enum, auto

from pymw_packager.warn_once import WarnOnce
from pymw_platforms import all_platforms

from pymw.boinc.protocol.backend import Backend
from pymw.errors import PyMWError
from pymw.interfaces.boinc.release_check import ReleaseCheck
from pymw.interfaces.numpy_integers import NumpyIntegers
from pymw.programs.code_bundle import CodeBundle
from pymw.tasks.options import Options

log = logging.getLogger("pymw")

_LOOK_SECONDS = 5.0  # the least time between two questions to the project


class Width(Enum):
    """The computers that a job is made for."""

    ANY = auto()  # the task has no numpy, or no computer of the project is to be left out or needed
    WIDE = auto()  # it leaves out the narrow ones
    NARROW = auto()  # it needs them, because too few others attend


class WideComputers:
    """Chooses the platforms of one project's tasks that have no option `platforms`. Any thread may use it."""

    def __init__(self, backend: Backend, releases: ReleaseCheck) -> None:
        self._backend, self._releases = backend, releases
        self._integers = NumpyIntegers()
        self._attended: Mapping[str, int] = {}
        self._next_look: float | None = None  # until a task uses numpy
        # The options of a task with numpy, by its need of a GPU, its wide platforms, and the width it got.
        self._given: dict[tuple[bool, frozenset[str], Width], Options] = {}
        self._next_review = 0.0
        self._warnings = WarnOnce()

    def look_again(self) -> None:
        """Count the project's computers anew. Until the next call, `restricted` gives the same answers."""
        if self._next_look is not None and time.monotonic() >= self._next_look:
            self._look()

    def restricted(self, bundle: CodeBundle, options: Options, quorum: int) -> Options:
        """Return a task's options, with the platforms whose integers are wide enough if it needs these."""
        if self.width(bundle, options, quorum) is not Width.WIDE:
            return options
        wide = self._wide_for(options)
        if left_out := sorted(self._attended.keys() - wide):
            self._warnings.warn(_notice(bundle.shown_name, left_out), topic=tuple(left_out))
        return options.changed(platforms=wide)

    def width(self, bundle: CodeBundle, options: Options, quorum: int) -> Width:
        """Return the computers that a task's job is made for now."""
        # The runtime's numpy has 64 bits on every computer.
        if options.platforms or options.runtime or not self._integers.are_used(bundle, options):
            return Width.ANY
        wide = self._wide_for(options)
        width = self._width_now(options, wide, quorum)
        self._given[bool(options.gpu), wide, width] = options
        return width

    def have_changed(self, quorum: int) -> bool:
        """Return once that tasks need other computers than `width` has given them."""
        if not self._given or time.monotonic() < self._next_review:
            return False
        self._next_review = time.monotonic() + _LOOK_SECONDS
        self.look_again()
        has_changed = False
        for (needs_gpu, wide, given), options in dict(self._given).items():
            width = self._width_now(options, wide, quorum)
            if width not in (given, Width.ANY):
                del self._given[needs_gpu, wide, given]
                self._given[needs_gpu, wide, width] = options
                has_changed = True
        return has_changed

    def _wide_for(self, options: Options) -> frozenset[str]:
        major = self._integers.major_for(options)
        names = (each.name for each in all_platforms() if not self._integers.are_narrower(each, major))
        return frozenset(names)

    def _width_now(self, options: Options, wide: frozenset[str], quorum: int) -> Width:
        offer = self._backend.platform_offer(bool(options.gpu))
        if offer.served and wide.issuperset(offer.served):
            return Width.ANY
        if self._next_look is None:
            self._look()
        usable = wide.intersection(offer.selectable) - self._releases.excluded_platforms(options)
        if sum(self._attended.get(platform, 0) for platform in usable) >= quorum:
            return Width.WIDE
        # While all computers are away, jobs gain nothing by admitting the narrow ones.
        return Width.NARROW if self._attended.keys() - wide else Width.ANY

    def _look(self) -> None:
        try:
            self._attended = self._backend.attended_platforms()
        except PyMWError as error:  # the last answer is better than none
            log.info("the project does not tell its platforms: %s", error)
        self._next_look = time.monotonic() + _LOOK_SECONDS


def _notice(function: str, platforms: list[str]) -> str:
    return (
        f"{function} uses numpy, so its tasks leave out the computers with {', '.join(platforms)}, where "
        "numpy's default integer has 32 bits and overflows without an error. If its integers are small or "
        'have dtype=numpy.int64, let all computers help with platforms=["32-bit", "64-bit"]'
    )
