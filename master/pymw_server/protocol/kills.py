"""The rules for jobs that workers give back after a kill (pymw_worker/supervisor/kills.py).

A kill on a computer with room counts against the call. A kill in a shortage may be due to the volunteer's own
programs. It counts only if the shortage has lasted, and the computer still finishes other calls. Such kills
are an hour apart, so an hour's shortage fails no call.
"""

from __future__ import annotations

from collections.abc import Sequence

MOST = 3  # kills that count, after which a call fails
SHORTEST_PAUSE, LONGEST_PAUSE = 60.0, 3600.0  # seconds after a kill in a shortage


def counts_in_shortage(earlier: Sequence[float], has_finished_others: bool, now: float) -> bool:
    """Return whether a kill in a shortage counts against its call.

    Args:
        earlier: The unix times of the call's earlier kills on this computer.
        has_finished_others: Whether the computer has finished other calls since the last of them.
    """
    return has_finished_others and now - min(earlier, default=now) >= LONGEST_PAUSE


def pause(kills: Sequence[float]) -> float:
    """Return the seconds until a computer may try a call again, given the unix times of its kills there.

    The call waits for as long as the shortage has lasted, so the pauses double.
    """
    return min(max(SHORTEST_PAUSE, max(kills) - min(kills)), LONGEST_PAUSE)
