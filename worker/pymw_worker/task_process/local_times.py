"""Computes Python's local times with `zoneinfo`, where the C library takes no zone: on Windows and in wasi.

It needs Python 3.9. A subclass in the place of `datetime` would change isinstance, repr and pickles, so the
methods are replaced in the class itself.
"""

import datetime
import functools
import gc
import io  # novm
import sys
import time
import zoneinfo  # novm

_DATETIME = dict(vars(datetime.datetime))  # the originals; caches in the interpreter do not keep them alive
_DATE = dict(vars(datetime.date))
_TIME = dict(vars(time))
_HOUR = 3600

_zones = []  # the program's


def install(rules):
    """Let the functions for local times use the zone in a TZif file."""
    _zones[:] = [zoneinfo.ZoneInfo.from_file(io.BytesIO(rules))]
    _members_of(datetime.date).update(fromtimestamp=classmethod(_date_at), today=classmethod(_today))
    _members_of(datetime.datetime).update(
        fromtimestamp=classmethod(_moment_at),
        now=classmethod(_now),
        timestamp=_timestamp,
        astimezone=_in_zone,
    )
    (getattr(sys, "_clear_internal_caches", None) or sys._clear_type_cache)()  # novm
    for function in (_localtime, _mktime, _ctime, _asctime, _strftime):
        name = function.__name__[1:]
        setattr(time, name, _Function(function, _TIME[name]))
    year = _now(datetime.datetime).year
    seasons = [datetime.datetime(year, month, 1, tzinfo=_zones[0]) for month in (1, 7)]
    winter, summer = sorted(seasons, key=datetime.datetime.utcoffset)
    time.timezone, time.altzone = -_offset(winter), -_offset(summer)
    time.daylight = int(time.timezone != time.altzone)
    time.tzname = winter.tzname(), summer.tzname()


class _Function(object):
    """Stands for a function of `time`. Like it, it is pickled by name, and becomes no method."""

    def __init__(self, function, original):
        self._function = function
        functools.update_wrapper(self, original)

    def __call__(self, *args):
        return self._function(*args)

    def __reduce__(self):
        return self.__name__


def _members_of(cls):
    """Return the dictionary behind the read-only view of a built-in class."""
    return gc.get_referents(vars(cls))[0]


def _offset(moment):
    return int(moment.utcoffset().total_seconds())  # novm


def _with_zone(moment, zone):
    return _DATETIME["replace"](moment, tzinfo=zone)


def _aware(moment):
    return _with_zone(moment, _zones[0]) if moment.utcoffset() is None else moment


def _moment_at(cls, timestamp, tz=None):
    moment = _DATETIME["fromtimestamp"](cls, timestamp, _zones[0] if tz is None else tz)
    return _with_zone(moment, None) if tz is None else moment


def _now(cls, tz=None):
    moment = _DATETIME["now"](cls, _zones[0] if tz is None else tz)
    return _with_zone(moment, None) if tz is None else moment


def _date_at(cls, timestamp):
    moment = _moment_at(datetime.datetime, timestamp // 1)
    return cls(moment.year, moment.month, moment.day)


def _today(cls):
    return cls.fromtimestamp(time.time())


def _timestamp(self):
    return _DATETIME["timestamp"](_aware(self))


def _in_zone(self, tz=None):
    if tz is None:
        local = _DATETIME["astimezone"](_in_zone(self, datetime.timezone.utc), _zones[0])  # novm
        tz = datetime.timezone(local.utcoffset(), local.tzname())  # novm
    return _DATETIME["astimezone"](_aware(self), tz)


def _localtime(seconds=None):
    seconds = time.time() if seconds is None else seconds
    moment = _moment_at(datetime.datetime, seconds // 1, _zones[0])
    return time.struct_time(tuple(moment.timetuple()) + (moment.tzname(), _offset(moment)))


def _mktime(fields):
    year, month, day, hour, minute, second, _, _, is_summer = fields
    years, month = divmod(month - 1, 12)  # as in C, each field may be out of its range
    moment = datetime.datetime(year + years, month + 1, 1, tzinfo=_zones[0])
    moment += datetime.timedelta(days=day - 1, hours=hour, minutes=minute, seconds=second)
    for candidate in (moment, moment.replace(fold=1)):
        if is_summer < 0 or bool(candidate.dst()) == bool(is_summer):
            return _timestamp(candidate)
    return _timestamp(moment) + (-_HOUR if is_summer else moment.dst().total_seconds())  # novm


def _asctime(fields=None):
    return _TIME["asctime"](fields or _localtime())


def _ctime(seconds=None):
    return _asctime(_localtime(seconds))


def _strftime(pattern, fields=None):
    fields = fields or _localtime()
    if getattr(fields, "tm_gmtoff", None) is not None:  # the C library would show its own zone
        hours, minutes = divmod(abs(fields.tm_gmtoff) // 60, 60)
        offset = "%s%02d%02d" % ("-" if fields.tm_gmtoff < 0 else "+", hours, minutes)
        parts = pattern.split("%%")
        pattern = "%%".join([part.replace("%z", offset).replace("%Z", fields.tm_zone) for part in parts])
    return _TIME["strftime"](pattern, fields)
