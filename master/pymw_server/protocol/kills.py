"""Decides what follows when a worker gives a job back after a kill (pymw_worker/supervisor/kills.py).

Both servers collect the `Facts`, and carry out the `Verdict` of `judge`.

A kill may be due to the call, to its computer, or to the volunteer's own programs. It is *suspicious* if the
computer had room, or if its shortage has lasted for an hour in which other calls had room. Suspicious kills
count against the call on a computer that finishes other calls of the function. On other computers they count
only when there is no further computer to wait for, because a small container kills every call.

A further computer is waited for if it was active when the program began, or has asked since. One that had
left before is only waited for while the call's single killer may be faulty.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass
from typing import NamedTuple

MOST = 3  # kills that count, after which a call fails
MOST_COMPUTERS = 10  # that kill a call, after which no further one is waited for
SEVERAL = 3  # calls that a computer kills without a success, after which it is slowed down
SHORTEST_PAUSE, LONGEST_PAUSE = 60.0, 3600.0  # seconds after a kill in a shortage
PATIENCE = 86_400.0  # seconds after its last request in which a further computer is waited for


class Kill(NamedTuple):
    """An earlier kill of a job, at a unix time, with the `is_suspicious` of its verdict."""

    computer: int
    time: float
    is_suspicious: bool


@dataclass(frozen=True, slots=True, kw_only=True)
class Facts:
    """What a project knows about the latest kill of a job.

    Attributes:
        computer, time: Where it happened, and the unix time of its report.
        earlier: The job's earlier kills.
        is_in_shortage: Whether the computer lacked room.
        has_finished_since: Whether it has finished any call since it last killed this job.
        is_on_streak: Whether it has killed SEVERAL calls of the function since it last finished one.
        proven: Those of the job's computers that have finished other calls of the function.
        has_further_computer: Whether one that could take the job, and has not had it, asked within PATIENCE.
        has_left_before: Whether all of these had stopped asking when the program submitted its first job.
        may_succeed_elsewhere: Whether another computer runs the job, or has returned a result.
        quorum: The number of computers whose results must agree.
        calls: The number of calls in the job.
        is_program_present: Whether its program could send these out again at once.
    """

    computer: int
    time: float
    earlier: Sequence[Kill] = ()
    is_in_shortage: bool = False
    has_finished_since: bool = False
    is_on_streak: bool = False
    proven: Collection[int] = ()
    has_further_computer: bool = False
    has_left_before: bool = False
    may_succeed_elsewhere: bool = False
    quorum: int = 1
    calls: int = 1
    is_program_present: bool = False


class Verdict(NamedTuple):
    """What follows a kill.

    Attributes:
        is_suspicious: Whether it may count against the call, now or later.
        counts: Whether it does now.
        is_last_try: Whether this computer does not get the job again.
        fails: Whether the job fails. Its program then sends several calls out again in smaller jobs.
        pause: The seconds until this computer may try again.
    """

    is_suspicious: bool
    counts: bool
    is_last_try: bool
    fails: bool
    pause: float


def judge(facts: Facts) -> Verdict:
    """Return what follows the latest kill of a job."""
    times_here = [kill.time for kill in facts.earlier if kill.computer == facts.computer]
    seconds_here = facts.time - min(times_here, default=facts.time)
    has_lasted = facts.has_finished_since and seconds_here >= LONGEST_PAUSE
    is_suspicious = has_lasted or not facts.is_in_shortage
    killers = [kill.computer for kill in facts.earlier if kill.is_suspicious]
    if is_suspicious:
        killers.append(facts.computer)
    witnesses = _witnesses(facts, set(killers))
    counts = is_suspicious and facts.computer in witnesses
    is_last_try = counts and sum(killer in witnesses for killer in killers) >= MOST
    if facts.calls > 1:
        fails = counts or _may_divide_early(facts)  # the other calls must not wait with the killed one
    else:
        is_confirmed = is_last_try and len(witnesses) >= facts.quorum  # a single computer may lie
        fails = is_confirmed and not facts.may_succeed_elsewhere
    return Verdict(is_suspicious, counts, is_last_try, fails, _pause(facts, counts, seconds_here))


def _witnesses(facts: Facts, killers: set[int]) -> set[int]:
    """Return the computers whose suspicious kills count, given all that have had one."""
    is_awaited = facts.has_further_computer and (not facts.has_left_before or _may_be_faulty(facts))
    has_hope = is_awaited or facts.may_succeed_elsewhere
    if not has_hope or len(killers) >= MOST_COMPUTERS:
        return killers
    if facts.is_on_streak and killers == {facts.computer}:  # it may have broken since its last success
        return set()
    return killers.intersection(facts.proven)


def _may_be_faulty(facts: Facts) -> bool:
    """Return whether the job's only killer has killed several calls in a row, or may be about to.

    Its first kills of a job then don't count, so that it has pauses in which it tries other calls.
    """
    is_on_trial = facts.computer not in facts.proven and len(facts.earlier) < MOST - 1
    return _is_only_killer(facts) and (facts.is_on_streak or is_on_trial)


def _is_only_killer(facts: Facts) -> bool:
    return all(kill.computer == facts.computer for kill in facts.earlier if kill.is_suspicious)


def _may_divide_early(facts: Facts) -> bool:
    """Return whether a job of several calls goes back to its program after a kill that does not count.

    The program of a run may be away for days, and a shortage may be over in a minute.
    """
    return facts.is_program_present and not facts.may_succeed_elsewhere


def _pause(facts: Facts, counts: bool, seconds_here: float) -> float:
    if facts.is_in_shortage:  # kills that count are thus an hour apart, and an hour's shortage fails no call
        return min(doubling_pause(seconds_here), LONGEST_PAUSE)
    # Before its last try, an unproven computer gets the time to kill other calls, too (_may_be_faulty).
    is_on_trial = facts.has_further_computer and facts.computer not in facts.proven
    return 0.0 if counts and not (is_on_trial and _is_only_killer(facts)) else doubling_pause(seconds_here)


def doubling_pause(seconds: float) -> float:
    """Return the seconds until the next try, given for how long a computer has been failing at a job."""
    return min(max(SHORTEST_PAUSE, seconds), PATIENCE)
