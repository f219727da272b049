"""What the client hears of a job that may stay: processor time, progress and checkpoints of all its tasks."""

from pymw_worker.supervisor.supervise import CLOCK_TICK

# Seconds that a task must have run before the client hears of its checkpoints. Once a client has heard of
# one, it ends the job at any suspension (client/app.cpp), so no guest may follow. A task continues from a
# checkpoint that was not reported, too.
LONG = 120.0

_LEAST_REST = 1.0  # seconds; at 100 %, a client takes the job for finished
# A task that reports no progress is expected to take this many times as long again. With 1, the client's
# estimate of the remaining time would be constant, and the project would take the task for one that waits.
_UNKNOWN_REST = 2.0


class Status(object):
    """The reports of one job.

    Attributes:
        checkpoint_cpu: the job's processor seconds at the last checkpoint that the client knows of.
    """

    def __init__(self, client):
        self._client = client
        self._seconds = self._fraction = 0.0
        self.checkpoint_cpu = client.previous_cpu

    def note_checkpoint(self, cpu, task_seconds):
        """Record that a task has saved a checkpoint, when the job had these processor seconds."""
        if self.checkpoint_cpu or task_seconds >= LONG:
            # The client detects a checkpoint by an increase; a waiting task may have used no processor time.
            self.checkpoint_cpu = max(cpu, self.checkpoint_cpu + CLOCK_TICK)

    def report(self, cpu, seconds, rest):
        """Tell the client the job's processor seconds and its progress.

        The progress never falls: if the job turns out to take longer, it only advances more slowly.

        Args:
            seconds: for which the job has run.
            rest: the seconds that it is still expected to take.
        """
        step, self._seconds = max(0.0, seconds - self._seconds), seconds
        self._fraction += (1.0 - self._fraction) * step / (step + max(rest, _LEAST_REST))
        self._client.report(max(cpu, self.checkpoint_cpu), self.checkpoint_cpu, self._fraction)


def rest_of_task(seconds, progress):
    """Return the seconds that a task still takes, given those for which it has run and its progress."""
    if progress <= 0.0:
        return _UNKNOWN_REST * seconds
    return seconds * (1.0 - progress) / progress
