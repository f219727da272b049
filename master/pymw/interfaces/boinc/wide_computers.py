"""Keeps tasks with numpy from computers whose default integer is narrower than the program's.

An overflow raises no error there. A project with too few other computers for a quorum still uses them all.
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
        self._warnings = WarnOnce()

    def look_again(self) -> None:
        """Count the project's computers anew. Until the next call, `restricted` gives the same answers."""
        if self._next_look is not None and time.monotonic() >= self._next_look:
            self._look()

    def restricted(self, bundle: CodeBundle, options: Options, quorum: int) -> Options:
        """Return a task's options, with the platforms whose integers are wide enough if it needs these."""
        # The runtime's numpy has 64 bits on every computer.
        if options.platforms or options.runtime or not self._integers.are_used(bundle, options.packages):
            return options
        major = self._integers.usual_major
        wide = {each.name for each in all_platforms() if not self._integers.are_narrower(each, major)}
        offer = self._backend.platform_offer(bool(options.gpu))
        if offer.served and wide.issuperset(offer.served):
            return options
        if self._next_look is None:
            self._look()
        attended = self._attended
        usable = wide.intersection(offer.selectable) - self._releases.excluded_platforms(options)
        if sum(attended.get(platform, 0) for platform in usable) < quorum:
            return options
        if left_out := sorted(attended.keys() - wide):
            self._warnings.warn(_notice(bundle.shown_name, left_out), topic=tuple(left_out))
        return options.changed(platforms=wide)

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
