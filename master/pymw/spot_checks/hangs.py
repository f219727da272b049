"""Linux: notices a fork that waits for a thread or a lock of the program, neither of which it has.

Nothing outside can wake a check's processes. So they hang if all their threads wait without a time limit. A
call that sleeps has such a limit.
"""

from __future__ import annotations

import os
import time
from pathlib import Path
from typing import NamedTuple

_PAUSE = 1.0  # seconds between two looks


class _Wait(NamedTuple):
    """A system call that waits: its numbers, and the position of its pointer to a time limit."""

    x86_64: int
    aarch64: int
    limit: int | None = None


# A parent waits for its hanging child in the last three.
_WAITS = {
    "futex": _Wait(202, 98, limit=3),
    "read": _Wait(0, 63),
    "wait4": _Wait(61, 260),
    "waitid": _Wait(247, 95),
}


class Watch:
    """Looks at some processes now and then."""

    def __init__(self) -> None:
        self._next_look = 0.0
        self._last_waits: list[str] | None = None

    def is_due(self) -> bool:
        """Return whether it is time for `look`."""
        return time.monotonic() >= self._next_look

    def look(self, processes: list[int]) -> bool:
        """Return whether these processes wait without end, and have not run since the last look."""
        self._next_look = time.monotonic() + _PAUSE
        earlier, self._last_waits = self._last_waits, _endless_waits(processes)
        return earlier is not None and earlier == self._last_waits


def _endless_waits(processes: list[int]) -> list[str] | None:
    """Return what shows whether each thread has run; None if one of them can continue, or in doubt."""
    waits = []
    try:
        for thread in (each for pid in processes for each in Path(f"/proc/{pid}/task").iterdir()):
            status = (thread / "status").read_text("latin-1")
            if "State:\tZ" in status:  # it has ended
                continue
            if "State:\tS" not in status or not _is_endless((thread / "syscall").read_text("ascii")):
                return None
            waits.append(f"{thread} {status.partition('voluntary_ctxt_switches')[2]}")
    except OSError:  # it has ended just now
        return None
    return waits or None


def _is_endless(system_call: str) -> bool:
    """Look at a line of proc_pid_syscall(5)."""
    number, *arguments = system_call.split()
    for wait in _WAITS.values():
        if number == str(getattr(wait, os.uname().machine, "")):
            return wait.limit is None or int(arguments[wait.limit], 16) == 0
    return False
