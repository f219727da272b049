"""Decides to which platforms a task may go: by its option `platforms`, and by the memory that it states.

    master.options(memory=4e9).submit(sieve, 3_000_000_000)  # a 32-bit computer with 8 GB still cannot do it

The program decides this, and not the server, because a stock scheduler compares only the installed memory.
"""

from __future__ import annotations

from collections.abc import Collection

from pymw_packager.sizes import size
from pymw_packager.warn_once import WarnOnce
from pymw_platforms import BROWSER

from pymw.boinc.protocol.backend import Backend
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
        if not (options.platforms or _needs_width(options, memory)):
            return ()
        allowed = _allowed(options, memory)
        offer = self._backend.platform_offer(bool(options.gpu))
        # Without need, a stock server's jobs should not pass through the assimilator's choice.
        if not options.platforms and allowed.issuperset(offer.served):
            return ()
        if chosen := allowed.intersection(offer.selectable):
            return tuple(sorted(chosen))
        if not (offer.served and allowed.issuperset(offer.served)):
            self._complain(options, memory, allowed, offer.served)
        return ()

    def _complain(self, options: Options, memory: int, allowed: set[str], served: Collection[str]) -> None:
        """Refuse a task that the project cannot restrict, or warn if only its memory asks for that."""
        if served and allowed.isdisjoint(served):
            need = f"platforms= allows only {in_words(allowed)}" if options.platforms else _too_much(memory)
            remedy = f"`{self._backend.packaging_command()} --platform NAME` on its server adds one"
            raise InterfaceError(f"{need}, and the project has no app version for that: {remedy}")
        if options.platforms:
            raise InterfaceError(f"the project cannot keep tasks to platforms=: {self._remedy()}")
        # The task may still run: a computer that is too narrow fails it loudly.
        self._warnings.warn(f"{_too_much(memory)}, but the project may send it to one: {self._remedy()}")

    def _remedy(self) -> str:
        return f"run `{self._backend.packaging_command()} --restart` on its server"


def _needs_width(options: Options, memory: int) -> bool:
    return memory > (_ADDRESSABLE_IN_RUNTIME if options.runtime else _ADDRESSABLE)


def _allowed(options: Options, memory: int) -> set[str]:
    """Return the platforms that could run a task. Raises InterfaceError if its options leave none."""
    allowed = set(options.platforms or platform_names.known())
    if not options.runtime:
        allowed.discard(BROWSER)
        if not allowed:
            raise InterfaceError('browsers run only tasks with runtime="wasi": set it, or change platforms=')
    if _needs_width(options, memory):
        allowed -= platform_names.named(NARROW) - {BROWSER}  # browsers address all memory of the runtime
        if not allowed:
            raise InterfaceError(f"{_too_much(memory)}, and platforms= allows no {WIDE} one")
    return allowed


def _too_much(memory: int) -> str:
    return f"the task needs {size(memory)} of memory, which a {NARROW} computer cannot address"
