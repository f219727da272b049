"""Finds the URL that the volunteer has attached to. A worker contacts no other host.

The client's account file has it. Where tasks run under a separate user, as on a Mac and with BOINC's service
on Windows, they cannot read that file. Then the project states its URL in a logical name of the job, and the
name of the project's directory must prove the host: the client derives that name from the attached URL.
"""

import errno
import os
import re
import sys

from pymw_worker.stay.client_fields import Forbidden
from pymw_worker.system import durable

_PREFIX = "pymw_url_"
_LONGEST_NAME = 120  # characters; a whole path has at most 260 on Windows
_MOST_ACCOUNT = 4096  # bytes at the beginning of an account's file

_ATTACHED = re.compile("\\s*(https?://[!-.0-;=-~][!-;=-~]*?)/?\\s*</master_url>")
_STATED = re.compile("https?://[a-z0-9.-]+(:[0-9]{1,5})?/[A-Za-z0-9/_-]*\\Z")
# In a directory's name, "_" stands for nearly any character. So `a.org_b.net` is the name of
# https://a.org/b.net/, but also of https://a.org@b.net/, whose owner could aim volunteers at a.org. A name
# proves its first part only if the rest cannot be a host on the Internet. Such a host has a dot, is a number
# such as 0x7f000001, has a dot in percent-encoding, or has characters that give several "_" in a row.
_PROVES_HOST = re.compile("[a-z0-9.-]+(_[0-9]{1,5})?(_(?![0-9A-Fa-f]{2}(_|\\Z))[A-Za-z][A-Za-z0-9-]*)*\\Z")


class ProjectUrl(object):
    """The project's URL.

    Args:
        url: with a slash at its end.
        must_be_private: whether the worker may connect only if the host has a private address. Otherwise a
            volunteer who has attached with HTTPS could be led to plain HTTP: the name lacks the scheme.
    """

    def __init__(self, url, must_be_private=False):
        from urllib.parse import urlsplit  # novm

        try:
            parts = urlsplit(url)
            self.port = parts.port or (443 if parts.scheme == "https" else 80)
        except ValueError:
            raise Forbidden("the project's URL cannot be used")
        self.url = url
        self.scheme = parts.scheme
        self.host = parts.hostname or ""
        self.path = parts.path
        self.must_be_private = must_be_private


def logical_name(url):
    """Return the logical name by which a project states its URL; None if the URL is too long for that."""
    name = _PREFIX + re.sub("[^A-Za-z0-9.-]", lambda match: "_%02x" % ord(match.group()), url)
    return name if len(name) <= _LONGEST_NAME else None


def stated_in(logical_names):
    """Return the URL that these logical names state; "" if they state none, or several."""
    escaped = [name[len(_PREFIX) :] for name in logical_names if name.startswith(_PREFIX)]
    if len(escaped) != 1:
        return ""
    return re.sub("_([0-9a-f]{2})", lambda match: chr(int(match.group(1), 16)), escaped[0])


def find(folder, project, stated=""):
    """Return the ProjectUrl. Raises Forbidden.

    Args:
        folder: the client's.
        project: the name of the project's directory.
        stated: the URL that the project has stated.
    """
    try:
        data = durable.read_bytes(os.path.join(folder, "account_%s.xml" % project), _MOST_ACCOUNT)
    except EnvironmentError:
        if sys.exc_info()[1].errno == errno.EACCES:  # so the file exists, and the client is attached
            return _proven(stated, project)
        raise Forbidden("the project's URL cannot be read from the client's files")
    attached = _ATTACHED.match(data.decode("latin-1").partition("<master_url>")[2])  # a server's texts follow
    if not attached or _directory_of(attached.group(1)) != project:
        raise Forbidden("the client's files have no URL for the project")
    return ProjectUrl(attached.group(1) + "/")


def _proven(stated, project):
    """Return the ProjectUrl of a stated URL, if the directory's name proves its host. Raises Forbidden."""
    hidden = "tasks cannot read the client's files, and "
    if not _STATED.match(stated) or not stated.endswith("/") or _directory_of(stated[:-1]) != project:
        raise Forbidden(hidden + "the volunteer has not attached to the URL in the project's settings")
    if not _PROVES_HOST.match(project):
        raise Forbidden(hidden + "the path of the project's URL is not made of plain words")
    return ProjectUrl(stated, must_be_private=stated.startswith("http:"))


def _directory_of(url):
    """Return the name of a project's directory (lib/url.cpp), given its URL without the last slash."""
    return re.sub("[^A-Za-z0-9._-]", "_", url.partition("://")[2])
