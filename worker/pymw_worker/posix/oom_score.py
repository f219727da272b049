"""Linux: lets a task die before the computer's other programs when memory runs out.

The kernel otherwise kills the largest process, which may have the volunteer's unsaved work. The supervisor
keeps its score, because it must live to start the task again.
"""

import os

_HIGHEST = "1000".encode("ascii")  # proc_pid_oom_score_adj(5)


def raise_for(pid="self"):
    """Make a process and its later children the first victims. Call it outside of the sandbox."""
    try:
        descriptor = os.open("/proc/%s/oom_score_adj" % pid, os.O_WRONLY)
        try:
            os.write(descriptor, _HIGHEST)
        finally:
            os.close(descriptor)
    except OSError:
        pass  # another system, or a chroot without /proc
