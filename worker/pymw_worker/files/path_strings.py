"""Gives paths the forms in which they can be compared and joined, under every Python."""

import os
import posixpath

from pymw_worker import text
from pymw_worker.files.file_watch import slashed


def comparable(path):
    """Return a path in the form that redirection.py compares; None for descriptors."""
    if hasattr(path, "__fspath__"):
        path = path.__fspath__()
    if text.PYTHON_3 and isinstance(path, text.BYTES):  # as dbm passes them
        path = os.fsdecode(path)  # novm
    if not isinstance(path, (str, text.TEXT)) or not path:
        return None
    return posixpath.normpath(slashed(joinable(path)))


def in_type_of(given, path):
    """Return a path as bytes if the task has given bytes: the names in a listing have the same type."""
    if hasattr(given, "__fspath__"):
        given = given.__fspath__()
    if text.PYTHON_3 and isinstance(given, text.BYTES):
        return os.fsencode(path)  # novm
    return path


def joinable(path):
    """Return a path in the one form that Python 2 can join with all others."""
    if text.PYTHON_3:
        return path
    if os.name != "nt":
        return text.to_bytes(path)
    if isinstance(path, text.BYTES):
        return path.decode("mbcs")
    return path


def current_folder():
    """Return the current folder in that form."""
    return joinable(os.getcwd())


def read_again(value):
    """Return the paths that Python 3's ascii() has written; Python 2 reads these literals as bytes."""
    if isinstance(value, str):
        return joinable(value.decode("raw_unicode_escape"))
    if isinstance(value, dict):
        return dict(read_again(value.items()))
    return [read_again(part) for part in value]
