"""Reads init_data.xml, in which the client describes the job to its application (lib/app_ipc.cpp)."""

import os
import re
import sys

from pymw_worker.system import durable
from pymw_worker.text import reason

NAME = "init_data.xml"
MAX_SIZE = 4 << 20  # bytes; real ones have 5 to 50 kB

# The fields in these do not describe the job. The first may contain any text of the project.
_NESTED = ("project_preferences", "host_info", "proxy_info", "global_preferences")
# The volunteer's passwords for the project and a proxy; InitData does not keep them.
_SECRET = ("authenticator", "http_user_passwd", "socks5_user_passwd")


class Unreadable(Exception):
    """init_data.xml exists but cannot be used: cut short, empty, another format, or not readable."""


def read(folder):
    """Return the InitData of a folder's init_data.xml; None if the file does not exist.

    The client writes names and paths without escaping, so this is not a strict XML parser. Unknown tags are
    ignored. Raises Unreadable.
    """
    path = os.path.join(folder, NAME)
    if not os.path.exists(path):
        return None
    try:
        data = durable.read_plain(path, MAX_SIZE)
    except EnvironmentError:
        raise Unreadable("%s cannot be read: %s" % (NAME, reason(sys.exc_info()[1])))
    text = decode(data)
    begin, end = text.find("<app_init_data>"), text.rfind("</app_init_data>")
    if begin < 0 or end < begin:
        raise Unreadable("%s is not complete" % NAME)
    return InitData(text[begin:end])


def known(folder):
    """Return the InitData of a folder; an empty one if the file is missing or cannot be used."""
    try:
        return read(folder) or InitData("")
    except Unreadable:
        return InitData("")


def blank_secrets(folder):
    """Overwrite the passwords in the file, because a task can read it.

    The client never reads the file, and writes all of it each time. A read-only file stays as it is.
    """
    try:
        stream = durable.open_plain(os.path.join(folder, NAME), "r+b")
        try:
            data = stream.read(MAX_SIZE)
            for tag in _SECRET:
                pattern = "<%s>([^\n<]+)</%s>" % (tag, tag)
                for match in re.finditer(pattern.encode("ascii"), data):
                    stream.seek(match.start(1))
                    stream.write(("*" * len(match.group(1))).encode("ascii"))
        finally:
            stream.close()
    except EnvironmentError:
        pass


def stamp(folder):
    """Return a value that changes whenever the file is written; None if it does not exist."""
    try:
        stat = os.stat(os.path.join(folder, NAME))
    except EnvironmentError:
        return None
    return (stat.st_ino, stat.st_mtime, stat.st_size)


class InitData(object):
    """The fields that are directly in <app_init_data>, each on its own line.

    The client does not escape the project's texts, so a text may contain line ends and tags that imitate
    another field. Therefore a field that occurs twice counts as absent.
    """

    def __init__(self, text):
        self._fields = {}
        nested = None
        for line in text.split("\n"):
            line = line.strip()
            tag = line[1 : max(1, line.find(">"))]
            end = "</%s>" % (nested or tag)
            if nested:
                if line.endswith(end):
                    nested = None
            elif tag in _NESTED:
                if not line.endswith(end):
                    nested = tag
            elif line.startswith("<%s>" % tag) and line.endswith(end) and tag not in _SECRET:
                value = line[len(tag) + 2 : -len(end)].strip()
                self._fields[tag] = value if value and tag not in self._fields else None
        self._fields = dict([item for item in self._fields.items() if item[1] is not None])

    def text(self, tag, default=""):
        """Return a field as str."""
        return self._fields.get(tag, default)

    def number(self, tag, default=0.0):
        """Return a field as a finite float; the default if it is absent or not a number."""
        try:
            number = float(self._fields[tag])
        except (KeyError, ValueError):
            return default
        if number - number != 0.0:  # an infinity, or not a number
            return default
        return number

    def integer(self, tag, default=0):
        """Return a field as int; the default if it is absent or not a number."""
        return int(self.number(tag, default))


def decode(data):
    """Return bytes as str, without errors. Paths stay usable; on Python 2 these are the bytes themselves."""
    if isinstance(data, str):
        return data
    try:
        return os.fsdecode(data)  # novm: Python 3.2
    except (AttributeError, UnicodeError):
        return data.decode("latin-1")
