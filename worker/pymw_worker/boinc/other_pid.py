"""Names one process to the client, which then counts that process and its descendants as the job's.

The client also kills that id, without any check, whenever the job's first process has ended. It remembers the
id for the job's later starts, and no message makes it forget one (client/app_control.cpp). So before the
named process ends, its id is replaced by one that no process can have.

Each report has both ids, and the client reads only the first. To withdraw that one takes a single byte, so a
client that reads at the same moment cannot see a mixture of the two.
"""

import os
import re

from pymw_worker.boinc import channels, init_data, shared_memory
from pymw_worker.system import durable

NOBODY = 2**31 - 1  # not 0 or -1, with which the client would kill whole groups of processes

_LINE = "<other_pid>%d</other_pid>\n"
_NAMED = re.compile("<other_pid>([0-9]{1,10})</other_pid>")
_SPOILED = " "  # replaces the first character of the tag


def lines(pid):
    """Return the beginning of a report that names this process."""
    return _LINE % pid + _LINE % NOBODY


def named(status):
    """Return the id that the last report in the Channel `status` has named; None if it is withdrawn."""
    match = _NAMED.match(status.last_text())
    return int(match.group(1)) if match else None


def withdraw(status):
    """Send the last report of the Channel `status` again, without the id that it has named."""
    status.send_again(_SPOILED)


def withdraw_own(status):
    """Withdraw this process's id if it is named in `status`, a Channel or None; return whether it was."""
    is_named = status is not None and named(status) == os.getpid()
    if is_named:
        withdraw(status)
    return is_named


def status_channel(folder):
    """Return the Channel of the reports of the job in a slot folder; None if there is no shared memory."""
    try:
        return channels.Channel(shared_memory.attach(folder, init_data.known(folder)), channels.STATUS)
    except shared_memory.NoSharedMemory:
        return None


def named_in(folder):
    """Unix: return the id that the job in a slot folder has named, or None."""
    try:
        memory = durable.read_plain(os.path.join(folder, channels.MEMORY_FILE), channels.TOTAL)
    except EnvironmentError:
        return None
    return named(channels.Channel(memory, channels.STATUS))
