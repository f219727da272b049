"""Unix: notes in a slot that only programs of this computer can have written: the targets of symbolic links.

A server can make the client copy files into a slot, under any name and before each start. But all links that
a client creates for it begin with the path of the project's folder.
"""

import errno
import os
import sys

from pymw_worker.system import durable

# Errors of file systems without links: FAT, exFAT, some network file systems.
_NO_LINKS = ("EPERM", "ENOSYS", "EOPNOTSUPP", "ENOTSUP", "EINVAL")


def can_be_left(folder):
    """Return whether notes can be written in a folder. Raises EnvironmentError if the disk is full."""
    path = os.path.join(folder, "pymw_seal")
    try:
        write(path, "a note")
    except EnvironmentError:
        if no_links(sys.exc_info()[1]):
            return False
        raise
    os.remove(path)
    return True


def no_links(error):
    """Return whether an error means that a file system has no symbolic links."""
    return errno.errorcode.get(error.errno) in _NO_LINKS


def write(path, text):
    """Write or replace a note. Raises EnvironmentError.

    Args:
        text: up to 4000 bytes, of one or more lines.
    """
    temporary = "%s.%d.pymw-tmp" % (path, os.getpid())
    if os.path.lexists(temporary):
        os.remove(temporary)
    os.symlink(text, temporary)
    durable.rename(temporary, path)


def read(path):
    """Return the text of a note; None if there is none, or a link that leads to another folder.

    Raises EnvironmentError if it cannot be read now.
    """
    try:
        text = os.readlink(path)
    except EnvironmentError:
        if sys.exc_info()[1].errno in (errno.EIO, errno.ESTALE, errno.ENOMEM):
            raise
        return None
    return text if text[:1] not in ("", ".", "/") else None
