"""Linux: lets our processes go first when memory runs out, but only while they are a cause of the shortage.

The kernel kills the largest process, which may have the volunteer's unsaved work. A fixed high score would be
no better: our idle process would die for another program's leak, and systemd would then stop all of BOINC, or
the scientist's terminal. So the scores follow the memory that our processes hold.

The kernel acts only after the computer has stalled, often for minutes. The watch says earlier when a task
must give way, as earlyoom does. Like earlyoom, it looks more often the less memory is left. What is left
is the least of the computer's memory, and of that of each control group around this process.
"""

import os

from pymw_worker.posix import census, control_groups, memory
from pymw_worker.system.clock import Clock

_HIGHEST_SCORE = "1000"  # proc_pid_oom_score_adj(5)
_SCORE = "/proc/%d/oom_score_adj"

_IDLE = 16 << 20  # bytes that an idle Python holds; forks share most of them
_CAUSE = 0.1  # of the memory, which our processes must hold together
_RESERVE, _MOST_RESERVE = 1.0 / 16, 256 << 20  # of the memory, and in bytes: with less, it is nearly gone
_EARLYOOM = 0.1  # of the memory; with less, daemons such as earlyoom end processes
SCARCE = 0.125  # of the computer's memory; with less, there is a shortage
_SHORTAGE_LASTS = 5.0  # seconds after the last look that saw it: a large process takes a while to end

_FILL_RATE = 4e9  # bytes a second that programs are expected to take at most
SHORTEST_PAUSE, _LONGEST_PAUSE = 0.02, 1.0  # seconds between two looks
# A ranking reads files of all our processes. Usually it may take a thousandth of the time, and a fiftieth
# while the memory that is left changes by this part of the whole.
_USUAL_COST, _URGENT_COST, _CHANGE = 1000, 50, _CAUSE / 4
_LONGEST_RANKING_PAUSE = 30.0  # seconds


class MemoryWatch(object):
    """Keeps the scores of some processes up to date. It does nothing on other systems.

    Args:
        own: a function that returns the ids of these processes.
        neighbours: a function that returns such a list for each other worker of the computer.

    Attributes:
        is_ranked: whether the last look has set the scores.
    """

    def __init__(self, own, neighbours=list):
        self.is_ranked = False
        self._own = own
        self._neighbours = neighbours
        self._clock = Clock()
        self._next_look = self._earliest_ranking = 0.0
        self._latest_ranking = _LONGEST_PAUSE  # short tasks need none
        self._left_at_ranking = None
        self._was_gone = False
        self._shortage_ends = 0.0
        self._usual_score = None  # while some of the processes have the highest

    def pause(self):
        """Return the seconds until the next look is due."""
        return max(0.0, self._next_look - self._clock.now())

    def look(self):
        """Look at the memory if that is due; return whether the processes must give way now."""
        now = self._clock.now()
        self.is_ranked = False
        if now < self._next_look:
            return False
        supplies = memory.supplies()
        if not supplies:
            self._next_look, self.is_ranked = now + _LONGEST_RANKING_PAUSE, True
            return False
        supply = min(supplies, key=_left_of)
        left = until_next_look = _left_of(supply)
        if is_short(supplies):
            self._shortage_ends = now + _SHORTAGE_LASTS
        else:  # a look must see the shortage before earlyoom ends it
            until_next_look = min(left, supplies[0].available - _EARLYOOM * supplies[0].total)
        self._next_look = now + min(max(SHORTEST_PAUSE, until_next_look / _FILL_RATE), _LONGEST_PAUSE)
        is_due = self._is_ranking_due(left, supply.total, now)
        self._was_gone = left < 0
        if not is_due:
            return False
        is_main_cause = self._rank(supply.total)
        cost = self._clock.now() - now
        self._earliest_ranking = now + min(_URGENT_COST * cost, _LONGEST_PAUSE)
        self._latest_ranking = now + min(max(_LONGEST_PAUSE, _USUAL_COST * cost), _LONGEST_RANKING_PAUSE)
        self._left_at_ranking, self.is_ranked = left, True
        return is_main_cause and left < 0

    def has_seen_shortage(self):
        """Return whether memory was short a moment ago. A process that was killed since has freed its own."""
        return self._clock.now() < self._shortage_ends

    def look_again(self):
        """Let the next look judge anew, because some of the processes have ended."""
        self._was_gone = False

    def _is_ranking_due(self, left, total, now):
        if self._left_at_ranking is None:
            self._left_at_ranking = left
        if now >= self._latest_ranking or (left < 0 and not self._was_gone):
            return True
        is_urgent = left < 0 or abs(left - self._left_at_ranking) > _CHANGE * total
        return is_urgent and now >= self._earliest_ranking

    def _rank(self, total):
        """Set the scores; return whether the processes are a cause, and no other worker's hold more."""
        own = self._own()
        sizes = _sizes(own)
        neighbours = self._neighbours() if any(sizes) else []
        others = [_sizes(pids) for pids in neighbours]
        all_sizes = sum(others, sizes)
        least = least_cause(all_sizes, total)
        if least is not None and not _hold_enough(sum(neighbours, own), all_sizes, total):
            least = None
        causes = [pid for pid, size in zip(own, sizes) if least is not None and size >= least]
        self._set_scores(own, causes)
        # Only one task ends at a time, because that may be enough.
        return least is not None and sum(sizes) >= max([0] + [sum(other) for other in others])

    def _set_scores(self, own, causes):
        if causes and self._usual_score is None:
            self._usual_score = control_groups.read(_SCORE % os.getpid()).strip()
        if self._usual_score is not None:  # for all of them, because new processes inherit a high score
            for pid in own:
                _set_score(pid, _HIGHEST_SCORE if pid in causes else self._usual_score)
        if not causes:
            self._usual_score = None


def of_worker(neighbours):
    """Return the watch of a worker: for its task's, kept and warm processes. See MemoryWatch."""
    return MemoryWatch(lambda: census.descendants(()) or [], neighbours)


def is_short(supplies):
    """Return whether processes may be killed for their memory, given what memory.supplies returns.

    earlyoom acts early, but looks only at the computer. A group is often well filled, since its limit is
    chosen to fit, and the kernel kills there only when nothing is left.
    """
    if not supplies:
        return False
    computer = supplies[0]
    return computer.available < SCARCE * computer.total or min(map(_left_of, supplies)) < 0


def _left_of(supply):
    """Return the bytes that programs can take from a Supply before a task must give way."""
    return supply.available + supply.swap - min(_RESERVE * supply.total, _MOST_RESERVE)


def least_cause(sizes, total):
    """Return the least size of a process that is a cause of a shortage; None if none of them is.

    Args:
        sizes: the bytes that each of our processes holds beyond those of an idle one.
        total: the bytes of the memory that is closest to running out.
    """
    sizes = [size for size in sizes if size]
    if sum(sizes) < _CAUSE * total:
        return None
    return sum(sizes) / len(sizes) / 2


def _hold_enough(pids, sizes, total):
    """Return whether these processes are a cause even if the pages that forks share count only once."""
    if max(sizes) >= _CAUSE * total:
        return True
    shares = [memory.share_of(pid) for pid, size in zip(pids, sizes) if size]
    return sum(shares) >= _CAUSE * total


def _sizes(pids):
    return [max(0, memory.held_by(pid) - _IDLE) for pid in pids]


def _set_score(pid, score):
    try:
        descriptor = os.open(_SCORE % pid, os.O_WRONLY)
        try:
            os.write(descriptor, score.encode("ascii"))
        finally:
            os.close(descriptor)
    except OSError:
        pass  # it has ended
