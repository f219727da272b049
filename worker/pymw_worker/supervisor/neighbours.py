"""Linux: finds the processes of the other workers that this one's client or master has started."""

import os

from pymw_worker.boinc import other_pid
from pymw_worker.posix import census, control_groups
from pymw_worker.system import ancestors

_WORKER = "pymw_worker"  # in the command line of every worker, stand-in and holder


def processes():
    """Return a list of descendants for each of these workers."""
    started = [pid for pid in census.children_of(ancestors.starter()) if _is_ours(pid)]
    holders = set([other_pid.named_in("/proc/%d/cwd" % pid) for pid in started] + [ancestors.holder()])
    holders.discard(None)
    # A client that adopts orphans has the holders as children, too. A stand-in has no descendants to count.
    workers = [pid for pid in started if pid not in holders]
    for holder in holders:
        workers += census.children_of(holder)
    return [census.with_descendants(census.children_of(pid)) for pid in workers if pid != os.getpid()]


def _is_ours(pid):
    return _WORKER in control_groups.read("/proc/%d/cmdline" % pid)
