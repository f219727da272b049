"""Keeps a stay's paused and warm processes within the memory and disk space that the project allows it.

The project has the accounts of the whole computer (pymw_server/embedded/scheduling/volunteer_memory.py).
"""

from pymw_worker.boinc import init_data
from pymw_worker.stay import messages
from pymw_worker.stay.client_fields import Forbidden, number
from pymw_worker.supervisor import kills
from pymw_worker.supervisor.keeper import Keeper


def keeper_of(slot, invitation, client):
    """Return the Keeper for the job's own task and its guests.

    It has a share of the job's limits until the project names allowances.
    """
    text = init_data.decode(invitation.init_data)
    job = init_data.InitData(text)
    memory = max(job.number("rsc_memory_bound"), _lent_to_processor(text) * (client.processors or 1))
    return Keeper(slot, memory, job.number("rsc_disk_bound"))


class KeptMemory(object):
    """The memory that one stay holds.

    Args:
        keeper: its Keeper.
        starter: of the guests whose processes are not kept.
    """

    def __init__(self, keeper, starter, client):
        self._keeper = keeper
        self._starter = starter
        self._client = client

    def describe(self, ask):
        """Put the figures for the project's account into an Ask."""
        ask.lent = self._client.lent_memory
        ask.memory = self._keeper.job_memory if ask.job else 0.0
        ask.kept = self._keeper.kept_memory()
        has_guest = bool(ask.job) and ask.state in (messages.RUNNING, messages.SUSPENDED)
        if self._is_starter_idle(has_guest):
            ask.kept += self._starter.memory()

    def of_large_job(self):
        """Return the most bytes that the job has had if that is much of what the computer lends; else 0."""
        memory = self._keeper.job_memory
        return memory if 0 < self._client.lent_memory < 2 * memory else 0.0

    def obey(self, answer, has_guest):
        """Take the allowances in an Answer, if it has any."""
        if answer.disk is not None:
            self._keeper.room = answer.disk
        if answer.allowance is None:
            return
        self._keeper.memory = answer.allowance
        if answer.next == messages.JOB:  # the Keeper makes room when it knows which process that job needs
            self._keeper.needed = answer.needed
            return
        if not has_guest:
            self._keeper.needed = 0
        running = self._keeper.job_memory if has_guest else 0
        held = max(running, self._keeper.needed) + self._keeper.kept_memory()
        if self._is_starter_idle(has_guest) and held + self._starter.memory() > answer.allowance:
            self._starter.close()
        self._keeper.make_room(running)

    def release(self):
        """End all processes that the present guest does not use."""
        self._keeper.release()
        if self._is_starter_idle(has_guest=True):
            self._starter.close()

    def watch_while_idle(self):
        """Between two guests: end all processes if the computer needs their memory. Call it often."""
        if self._keeper.watch.look() and not kills.is_in_batch_job():
            self._keeper.release()
            self._starter.close()

    def _is_starter_idle(self, has_guest):
        """Return whether no guest can be a fork of the starter's warm process, and share its pages."""
        return not has_guest or self._keeper.has_job()  # a KeptFolder has its own starter


def _lent_to_processor(text):
    """Return one processor's share of the memory that BOINC may use even while the computer is in use."""
    try:
        lent = number(text, "m_nbytes") * number(text, "ram_max_used_busy_pct") / 100.0
        return lent / max(1.0, number(text, "p_ncpus"))
    except Forbidden:
        return 0.0
