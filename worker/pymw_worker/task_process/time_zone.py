"""Gives a task's process the time zone of its program, from the TZif file in the code bundle."""

import binascii
import os
import re
import sys
import time

from pymw_worker import names, text
from pymw_worker.errors import FormatError
from pymw_worker.system import durable

_FACT = re.compile("(-?[0-9]{1,5}) ([A-Za-z0-9+/]+={0,2}) (.*)\\Z")
_NAME = re.compile("'([A-Za-z0-9_+-]+(/[A-Za-z0-9_+-]+)*)'\\Z")
_DATABASE = "/usr/share/zoneinfo"
_FILE = "pymw_time_zone"

_written = []  # the path and the contents of the file that TZ names


def adopt(fact):
    """Compute local times in the zone of a bundle's fact. Raises FormatError, EnvironmentError."""
    match = _FACT.match(fact)
    if not match or len(match.group(2)) % 4:
        raise FormatError("the code bundle has an invalid time zone")
    rules = binascii.a2b_base64(text.to_bytes(match.group(2)))
    if os.name == "nt":
        _set_offset(int(match.group(1)))
    elif sys.platform != "wasi":
        os.environ["TZ"] = _name_in_database(match.group(3), rules) or _write(rules)
    if hasattr(time, "tzset") and sys.platform != "wasi":  # a cross-compiled Python may lack it, too
        time.tzset()
    elif sys.version_info >= (3, 9):
        from pymw_worker.task_process import local_times

        local_times.install(rules)


def renew():
    """In a kept process: write the zone's file again if it has gone with an earlier job's slot."""
    if _written and os.environ.get("TZ") == ":" + _written[0] and not os.path.exists(_written[0]):
        os.environ["TZ"] = _write(_written[1])
        if hasattr(time, "tzset"):
            time.tzset()


def _name_in_database(quoted_name, rules):
    """Return the zone's name if this computer has the same rules for it. More libraries understand names."""
    match = _NAME.match(quoted_name)
    if not match or "TZDIR" in os.environ:
        return None
    try:
        file = open(os.path.join(_DATABASE, match.group(1)), "rb")
        try:
            return str(match.group(1)) if file.read() == rules else None
        finally:
            file.close()
    except EnvironmentError:
        return None


def _write(rules):
    """Write the zone's file, and return the value of TZ for it."""
    folder = os.path.abspath(os.path.join(os.environ[names.SLOT_VARIABLE], names.SCRATCH))
    if not os.path.isdir(folder):
        os.mkdir(folder)
    path = os.path.join(folder, _FILE)
    durable.write_in_place(path, rules)
    _written[:] = [path, rules]
    return ":" + path


def _set_offset(offset):
    """Give compiled code and other programs the present offset: Windows reads no TZif files."""
    hours, minutes = divmod(abs(offset) // 60, 60)
    os.environ["TZ"] = "LOC%s%d:%02d" % ("-" if offset > 0 else "+", hours, minutes)
    try:
        import ctypes

        ctypes.CDLL("ucrtbase" if sys.version_info >= (3, 5) else "msvcr90")._tzset()
    except (ImportError, EnvironmentError):  # the C library still reads it at its first local time
        pass
