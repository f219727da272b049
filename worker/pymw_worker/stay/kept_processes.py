"""Makes the Keeper of a job that may stay, within the limits that the client has given that job."""

from pymw_worker.boinc import init_data
from pymw_worker.stay.client_fields import Forbidden, number
from pymw_worker.supervisor.keeper import Keeper


def keeper_of(slot, invitation, client):
    """Return the Keeper for the job's own task and its guests."""
    text = init_data.decode(invitation.init_data)
    job = init_data.InitData(text)
    memory = max(job.number("rsc_memory_bound"), _lent_to_processor(text) * (client.processors or 1))
    return Keeper(slot, memory, job.number("rsc_disk_bound"))


def _lent_to_processor(text):
    """Return one processor's share of the memory that BOINC may use even while the computer is in use."""
    try:
        lent = number(text, "m_nbytes") * number(text, "ram_max_used_busy_pct") / 100.0
        return lent / max(1.0, number(text, "p_ncpus"))
    except Forbidden:
        return 0.0
