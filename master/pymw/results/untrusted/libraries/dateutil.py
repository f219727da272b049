"""dateutil: time zones by their offset, or by a name that this computer knows."""

import datetime
from typing import Any

from dateutil import tz

from pymw.results.untrusted.libraries import rebuilds
from pymw.results.untrusted.standard_types import zones


def _offset(name: Any, offset: Any) -> Any:
    if type(name) not in (str, type(None)) or type(offset) is not datetime.timedelta:
        raise TypeError("not an offset")
    return tz.tzoffset.instance(name, offset)  # type: ignore[attr-defined, unused-ignore]


def _zone(name: Any) -> Any:
    if type(name) is not str or name not in zones():  # gettz would open any other as a file
        raise ValueError("an unknown time zone")
    return tz.gettz(name)


CALLS = {
    "dateutil.tz.tz.tzutc": lambda: tz.UTC,
    "dateutil.tz.tz.tzoffset": _offset,
    "pymw_worker.zones.by_name": _zone,
    "dateutil.tz._tzfile._unpickle": rebuilds(2, 3)(lambda _cls, name, _file, _rules: _zone(name)),
}
