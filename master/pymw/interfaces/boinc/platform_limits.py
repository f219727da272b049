"""Decides to which platforms a task may go: by its option `platforms`, and by the memory that it states.

    master.options(memory=4e9).submit(sieve, 3_000_000_000)  # a 32-bit computer with 8 GB still cannot do it

The program decides this, and not the server, because a stock scheduler compares only the installed memory.
"""

from __future__ import annotations

from pymw_packager.warn_once import WarnOnce
from pymw_platforms import BROWSER

from pymw.boinc.protocol.backend import Backend
from pymw.boinc.protocol.waiting_reasons import size
from pymw.errors import InterfaceError
from pymw.tasks import platform_names
from pymw.tasks.options import Options
from pymw.tasks.platform_names import NARROW, WIDE, in_words

# Bytes for a 32-bit process. Linux may allow more, but not in one object, and Windows allows no more.
_ADDRESSABLE = 1 << 31
_ADDRESSABLE_IN_RUNTIME = 896 << 20  # platforms/wasi/host/README.md


class PlatformLimits:
    """Checks the platforms of tasks against those of one project. Any thread may use it."""

    def __init__(self, backend: Backend) -> None:
        self._backend = backend
        self._warnings = WarnOnce()

    def of(self, options: Options, memory: int) -> tuple[str, ...]:
        """Return the only platforms that may run a task; none if all may.

        Raises:
            InterfaceError: The project cannot run the task on any of them, or cannot keep it from the others.
        """
        needs_width = memory > (_ADDRESSABLE_IN_RUNTIME if options.runtime else _ADDRESSABLE)
        if not (options.platforms or needs_width):
            return ()
        allowed = set(options.platforms or platform_names.known())
        if not options.runtime:
            allowed.discard(BROWSER)
            if not allowed:
                raise InterfaceError(
                    'browsers run only tasks with runtime="wasi": set it, or change platforms='
                )
        if needs_width:  # browsers address all memory of the runtime
            allowed -= platform_names.named(NARROW) - {BROWSER}
            if not allowed:
                raise InterfaceError(f"{_too_much(memory)}, and platforms= allows no {WIDE} one")
        offer = self._backend.platform_offer(bool(options.gpu))
        if not options.platforms and allowed.issuperset(offer.served):
            return ()
        if chosen := allowed.intersection(offer.selectable):
            return tuple(sorted(chosen))
        if offer.served and allowed.issuperset(offer.served):
            return ()
        if offer.served and allowed.isdisjoint(offer.served):
            need = f"platforms= allows only {in_words(allowed)}" if options.platforms else _too_much(memory)
            remedy = f"`{self._backend.packaging_command()} --platform NAME` on its server adds one"
            raise InterfaceError(f"{need}, and the project has no app version for that: {remedy}")
        if options.platforms:
            raise InterfaceError(f"the project cannot keep tasks to platforms=: {self._remedy()}")
        # Earlier releases have run such tasks there, and a computer that is too narrow fails them loudly.
        self._warnings.warn(f"{_too_much(memory)}, but the project may send it to one: {self._remedy()}")
        return ()

    def _remedy(self) -> str:
        if self._backend.is_embedded:
            return "serve it with a newer PyMW"
        return f"run `{self._backend.packaging_command()} --restart` on its server"


def _too_much(memory: int) -> str:
    return f"the task needs {size(memory)} of memory, which a {NARROW} computer cannot address"
