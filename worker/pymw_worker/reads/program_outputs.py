"""Recognizes the files that the program is writing, such as its log. Only Linux tells.

    logging.basicConfig(filename=args.log)
    master.map(functools.partial(simulate, args), seeds)

Each of these calls gets the log's path, but must not be repeated because the log has grown.
"""

import os
import stat

from pymw_worker.reads import states
from pymw_worker.task_api import watched_functions

_MOST_FILES = 10000

_listdir = watched_functions.LISTDIR.unwatched
_links = {}  # by a file's path: the link in /proc that last led to it
_of_no_link = set()  # the stamps of other files, so that an unchanged input costs only one search


def has(path, program):
    """Return whether the process with the id `program` has a file open, and only for writing."""
    status = states.status_of(path)
    if not states.is_file(status):
        return False
    if path in _links and _writes(_links[path], status):
        return True
    stamp = states.stamp_of(status).rstrip(states.RECENT)
    if stamp in _of_no_link:
        return False
    if len(_links) + len(_of_no_link) >= _MOST_FILES:
        _links.clear()
        _of_no_link.clear()
    for link in _links_of(program):
        if _writes(link, status):
            _links[path] = link
            return True
    _of_no_link.add(stamp)
    return False


def _links_of(process):
    folder = "/proc/%d/fd" % process
    try:
        return [os.path.join(folder, name) for name in _listdir(folder)]
    except EnvironmentError:
        return []


def _writes(link, status):
    """Return whether a descriptor's link leads to a file. The link's permissions show its access mode."""
    try:
        access = os.lstat(link).st_mode & (stat.S_IRUSR | stat.S_IWUSR)
    except EnvironmentError:
        return False
    target = states.status_of(link) if access == stat.S_IWUSR else None
    return target is not None and os.path.samestat(target, status)  # novm
