"""Keeps tasks with numpy from computers whose default integer is narrower than the program's.

An overflow raises no error there. A project with too few other computers for a quorum still uses them all.
Once it has enough, the jobs that still wait are out of date (terms.py).
"""

from __future__ import annotations

import logging
import time
from collections.abc import Mapping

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


class WideComputers:
    """Chooses the platforms of one project's tasks that have no option `platforms`. Any thread may use it."""

    def __init__(self, backend: Backend, releases: ReleaseCheck) -> None:
        self._backend, self._releases = backend, releases
        self._integers = NumpyIntegers()
        self._attended: Mapping[str, int] = {}
        self._next_look: float | None = None  # until a task uses numpy
        # The options of an unrestricted task, by whether it needs a GPU and by its wide platforms.
        self._unrestricted: dict[tuple[bool, frozenset[str]], Options] = {}
        self._next_review = 0.0
        self._warnings = WarnOnce()

    def look_again(self) -> None:
        """Count the project's computers anew. Until the next call, `restricted` gives the same answers."""
        if self._next_look is not None and time.monotonic() >= self._next_look:
            self._look()

    def restricted(self, bundle: CodeBundle, options: Options, quorum: int) -> Options:
        """Return a task's options, with the platforms whose integers are wide enough if it needs these."""
        # The runtime's numpy has 64 bits on every computer.
        if options.platforms or options.runtime or not self._integers.are_used(bundle, options):
            return options
        wide = self._wide_for(options)
        if not self._can_restrict(options, wide, quorum):
            self._unrestricted[bool(options.gpu), wide] = options
            return options
        if left_out := sorted(self._attended.keys() - wide):
            self._warnings.warn(_notice(bundle.shown_name, left_out), topic=tuple(left_out))
        return options.changed(platforms=wide)

    def are_new(self, quorum: int) -> bool:
        """Return once that tasks which `restricted` has left to all computers can now keep to wide ones."""
        if not self._unrestricted or time.monotonic() < self._next_review:
            return False
        self._next_review = time.monotonic() + _LOOK_SECONDS
        self.look_again()
        unrestricted = dict(self._unrestricted)
        kinds = [
            kind for kind, options in unrestricted.items() if self._can_restrict(options, kind[1], quorum)
        ]
        for kind in kinds:
            self._unrestricted.pop(kind, None)
        return bool(kinds)

    def _wide_for(self, options: Options) -> frozenset[str]:
        major = self._integers.major_for(options)
        names = (each.name for each in all_platforms() if not self._integers.are_narrower(each, major))
        return frozenset(names)

    def _can_restrict(self, options: Options, wide: frozenset[str], quorum: int) -> bool:
        """Return whether the project serves narrow computers, and has enough others for the quorum."""
        offer = self._backend.platform_offer(bool(options.gpu))
        if offer.served and wide.issuperset(offer.served):
            return False
        if self._next_look is None:
            self._look()
        usable = wide.intersection(offer.selectable) - self._releases.excluded_platforms(options)
        return sum(self._attended.get(platform, 0) for platform in usable) >= quorum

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
