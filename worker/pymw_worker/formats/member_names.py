"""Checks the names of members: relative paths that can be unpacked on every file system."""

import re

from pymw_worker import text
from pymw_worker.errors import FormatError

MAX_NAME = 512  # bytes of UTF-8
MAX_PART = 255  # what most file systems take

# What Windows forbids in file names, the separator of Windows, and control characters.
_FORBIDDEN = re.compile('[\\x00-\\x1f\\x7f<>:"|?*\\\\]')
_DEVICE = re.compile("(con|prn|aux|nul|com[0-9]|lpt[0-9])(\\.|$)")


def check(names, label):
    """Raise FormatError unless all names can be unpacked together into one folder on any computer.

    Args:
        names: list of text.
        label: the name of their file in messages.
    """
    files, folders = {}, {}
    for name in names:
        problem = problem_of(name)
        if problem:
            raise FormatError("%s has a member named %s, which %s" % (label, _printable(name), problem))
        parts = folded(name).split("/")
        path = "/".join(parts)
        if path in files or path in folders:
            raise FormatError("%s has two members named %s" % (label, _printable(name)))
        files[path] = True
        for depth in range(1, len(parts)):
            folder = "/".join(parts[:depth])
            if folder in files:
                raise FormatError("%s has %s as a file and as a folder" % (label, _printable(folder)))
            folders[folder] = True


def problem_of(name):
    """Return the reason why a name cannot be used, or None."""
    if len(text.to_bytes(name)) > MAX_NAME:
        return "is too long"
    if _FORBIDDEN.search(name):
        return "contains a character that file names on Windows cannot have"
    for part in name.split("/"):
        if part in ("", ".", ".."):
            return "is not a plain relative path"
        if part[-1] in ". ":
            return "has a part that ends in a dot or a space, which Windows drops"
        if len(text.to_bytes(part)) > MAX_PART:
            return "has a part of more than %d bytes" % MAX_PART
        if is_device(part):
            return "is a device on Windows"
    return None


def is_device(name):
    """Return whether Windows may take a file's name for that of a device."""
    return bool(_DEVICE.match(name.lower()))


def folded(name):
    """Normalize the name as file systems do that ignore case and Unicode forms."""
    try:
        name.encode("ascii")
    except UnicodeError:
        import unicodedata

        name = unicodedata.normalize("NFC", name)
    return name.lower()


def _printable(name):
    """Return a name for messages, short and without control characters."""
    return _FORBIDDEN.sub("?", name[:80])
