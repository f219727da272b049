"""What the client hears of a job that may stay: processor time, progress and checkpoints of all its tasks."""

from pymw_worker.boinc import init_data
from pymw_worker.stay.client_fields import Forbidden, number
from pymw_worker.supervisor.supervise import CLOCK_TICK

# Seconds that a task must have run before the client hears of its checkpoints. Once a client has heard of
# one, it ends the job at any suspension (client/app.cpp), so no guest may follow. A task continues from a
# checkpoint that was not reported, too.
LONG = 120.0

_LEAST_REST = 1.0  # seconds; at 100 %, a client takes the job for finished
_LEAST_PART = 0.1  # of a task's seconds so far, that it is still expected to take: lengths vary
UNKNOWN_FPOPS = 1e12  # the operations that a project states for a job of unknown length
# Most tasks end within these seconds, and the progress should not jump for each of them.
_BRIEF = 20.0
# The least seconds that a longer task of unknown length is expected to take yet. It is less than a client's
# usual buffer of work, so the client keeps asking for more.
_UNKNOWN_REST = 7200.0
# The progress falls only if the rest is this many times what the client shows, and these seconds more.
_MISLEADING_FACTOR, _MISLEADING_SECONDS = 1.25, 300.0


class Status(object):
    """The reports of one job.

    Attributes:
        checkpoint_cpu: the job's processor seconds at the last checkpoint that the client knows of.
    """

    def __init__(self, client):
        self._client = client
        self._fraction = 0.0
        self.checkpoint_cpu = client.previous_cpu

    def note_checkpoint(self, cpu, task_seconds):
        """Record that a task has saved a checkpoint, when the job had these processor seconds."""
        if self.checkpoint_cpu or task_seconds >= LONG:
            # The client detects a checkpoint by an increase; a waiting task may have used no processor time.
            self.checkpoint_cpu = max(cpu, self.checkpoint_cpu + CLOCK_TICK)

    def report(self, cpu, seconds, rest, task_seconds):
        """Tell the client the job's processor seconds and its progress.

        The client derives the remaining time from the progress. If the job turns out to take longer, the
        progress waits. It falls only if it would promise far too early an end.

        Args:
            seconds: for which the job has run.
            rest: the seconds that it is still expected to take.
            task_seconds: for which its present task has run.
        """
        fraction = seconds / (seconds + max(rest, _LEAST_REST))
        if fraction >= self._fraction or (task_seconds >= _BRIEF and self._misleads(seconds, rest)):
            self._fraction = fraction
        self._client.report(max(cpu, self.checkpoint_cpu), self.checkpoint_cpu, self._fraction)

    def _misleads(self, seconds, rest):
        shown = seconds * (1.0 - self._fraction) / self._fraction
        return rest > _MISLEADING_FACTOR * shown + _MISLEADING_SECONDS


def stated_length(data):
    """Return the seconds that a job should take, given its init_data.xml as bytes; None if unknown."""
    text = init_data.decode(data)
    operations = init_data.InitData(text).number("rsc_fpops_est")
    try:
        speed = number(text, "p_fpops")
    except Forbidden:
        return None
    if operations == UNKNOWN_FPOPS or operations <= 0 or speed <= 0:
        return None
    return operations / speed


def rest_of_task(seconds, progress, length):
    """Return the seconds that a task still takes.

    The figure changes with every second, or the project would take the task for one that waits.

    Args:
        seconds: for which it has run.
        progress: that it has reported; 0 for none.
        length: the seconds that the project expects it to take in all, or None.
    """
    if progress > 0.0:
        return seconds * (1.0 - progress) / progress
    if length is not None and seconds < 2 * length:  # after that, it is not like its function's other tasks
        return max(abs(length - seconds), _LEAST_PART * seconds)
    return seconds if seconds < _BRIEF else _UNKNOWN_REST + seconds
