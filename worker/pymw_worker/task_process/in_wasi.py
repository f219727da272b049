"""Explains errors of tasks that need a feature which the wasi runtime lacks (docs/scientists/wasi.md)."""

import os
import re
import sys

from pymw_worker import text
from pymw_worker.errors import Unloadable
from pymw_worker.formats import details

HERE = sys.platform == "wasi"

_RUNTIME = "the wasi runtime"
_RULE = "tasks there have no network, no threads, no other processes, and no compiled packages but numpy"
_PACKAGE = "add --package %s to the options of pymw-package that build the app version"

# The runtime's own messages. Packages include them in their own exceptions, such as for a failed download.
_RUNTIME_MESSAGE = re.compile(_RUNTIME + " (?:has no|cannot) [^\"'()<>]*")

# Functions of `os` for processes, users and other features of an operating system.
_OF_SYSTEM = re.compile(
    "fork|exec|spawn|posix_spawn|kill|wait|pipe|sched_|get[a-z]*id|getlog|getload|get_term|nice|umask|mkfifo|mknod|"
    "l?chown|f?statvfs|openpty"
)


def look_again():
    """Make `import` look for new files: it can't detect them, since all files have the same time there."""
    if HERE:
        import importlib  # novm

        importlib.invalidate_caches()  # novm


def lack(error):
    """Return an Unloadable if an exception says that the runtime lacks something, otherwise None."""
    if not HERE:
        return None
    kind, message = type(error), text.message_of(error)
    if issubclass(kind, ImportError) and message.startswith(_RUNTIME):  # the runtime's, or our own module's
        return Unloadable(message, Unloadable.MODULE, details.RUNTIME)
    match = _RUNTIME_MESSAGE.search(message)
    if match:
        return Unloadable(match.group(), Unloadable.MODULE, details.RUNTIME)
    rule = _RULE
    if issubclass(kind, ImportError):
        name = _name_of(error)
        missing = "the module %s" % name.lstrip("_") if name else "what the task imports (%s)" % message
        if name == "numpy":
            rule = _PACKAGE % name
    elif kind is AttributeError and getattr(error, "obj", None) is os and _OF_SYSTEM.match(error.name):
        missing = "os.%s" % error.name
    else:
        return None
    return Unloadable("%s lacks %s: %s" % (_RUNTIME, missing, rule), Unloadable.MODULE, details.RUNTIME)


def _name_of(error):
    """Return the name of the missing module, also from an earlier error in the chain; "" if none has one."""
    while isinstance(error, ImportError):
        name = getattr(error, "name", None)
        if name:
            return name
        error = getattr(error, "__context__", None)  # as in `raise ImportError("please install numpy")`
    return ""
