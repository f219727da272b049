"""Unix: a short and plain path for a folder in a client's data folder, which may have any name.

multiprocessing creates sockets in the folder for temporary files, and their paths may have 107 bytes, on a
Mac 103. Many programs split paths at spaces (PuLP) or colons (PATH).
"""

import glob
import os
import re
import sys

from pymw_worker import text
from pymw_worker.formats import digests

_FOLDER = "/tmp"  # shared by all users: each can remove only their own files
_PLAIN = re.compile("[A-Za-z0-9/._-]{1,64}\\Z")  # multiprocessing adds some 33 characters


def of(folder):
    """Return a short path of a folder: its own, or that of a new link, which `remove` removes.

    A link that a killed worker has left is reused. If none can be created, the path stays long.
    """
    path = os.path.abspath(folder)
    if _PLAIN.match(path):
        return folder
    link = _prefix() + digests.sha256_of(text.to_bytes(path))[:12]
    try:
        if os.path.lexists(link):
            if os.readlink(link) == path and os.lstat(link).st_uid == os.getuid():
                return link
            os.remove(link)
        os.symlink(path, link)
    except EnvironmentError:
        return folder
    return link


def mend_variables():
    """Linux, in a task's process: replace the paths that are still unusable, as where /tmp is read-only."""
    temporary = os.environ.get("TMPDIR")
    if temporary and not _PLAIN.match(temporary):
        replace(temporary, _through_proc(temporary))
    if os.pathsep in sys.prefix and "PATH" in os.environ:
        os.environ["PATH"] = os.environ["PATH"].replace(sys.prefix, _through_proc(sys.prefix))


def replace(path, other):
    """Replace a path in all environment variables that have it."""
    for name, value in list(os.environ.items()):
        if value == path:
            os.environ[name] = other


def _through_proc(folder):
    """Return a path of a folder that is valid while this process lives; without /proc, its own."""
    path = "/proc/%d/fd/%d" % (os.getpid(), os.open(folder, os.O_RDONLY))
    return path if os.path.isdir(path) else folder


def remove(path):
    """Remove a link that `of` has created; do nothing for other paths."""
    if os.path.dirname(path) == _FOLDER and os.path.islink(path):
        try:
            os.remove(path)
        except EnvironmentError:
            pass  # the next task in this slot uses it again


def remove_broken():
    """Remove this user's links to missing folders, which killed workers have left."""
    for link in glob.glob(_prefix() + "*"):
        if not os.path.exists(link):
            remove(link)


def _prefix():
    return "%s/pymw-%d-" % (_FOLDER, os.getuid())
