"""Gives the downloads of a job's large files the times of their originals.

A task reads such a download through a link, and may not change it. With the time of the download, a genome
would seem newer than its index, also to compiled tools.

A download is named by its contents, so that a file which is only written again is not sent again. Jobs that
have equal contents with different times therefore share it, and the one that starts last decides.
"""

import os

from pymw_worker.errors import FormatError
from pymw_worker.formats import bundle, file_times


def restore(slot, bundle_path, data):
    """Set the times that differ, as far as the system allows it; return whether any has changed.

    Args:
        data: for each data file of the job, its name in the task's folder and its path.
    """
    if not data or not slot.has_client or os.name == "nt":  # the user's own files, or a task gets copies
        return False
    try:
        code = bundle.read(bundle_path)
    except (EnvironmentError, FormatError):  # the task's process reports that
        return False
    large, times = code.large(), code.times()
    wanted = dict([(path, times[name]) for name, path in sorted(data) if name in large and name in times])
    return bool([path for path, time in wanted.items() if _give(path, time)])


def _give(path, time):
    """Return whether a file's time has changed. It has not if its disk can store no nearer one."""
    try:
        before = file_times.of(os.stat(path))
        if before != time:
            file_times.give(path, time)
        return file_times.of(os.stat(path)) != before
    except (EnvironmentError, FormatError):  # the download belongs to another user, for example
        return False
