"""dateutil: time zones by their offset, or by a name that this computer knows."""

# mypy: disable-error-code="import-untyped,import-not-found"

from __future__ import annotations

import datetime
from typing import Any

from dateutil import tz

from pymw.results.untrusted.standard_types import zones


def _offset(name: Any, offset: Any) -> Any:
    if type(name) not in (str, type(None)) or type(offset) is not datetime.timedelta:
        raise TypeError("not an offset")
    return tz.tzoffset.instance(name, offset)  # type: ignore[attr-defined, unused-ignore]


def _zone(_cls: Any, name: Any, *_rules: Any) -> Any:
    if type(name) is not str or name not in zones():  # gettz would open any other as a file
        raise ValueError("an unknown time zone")
    return tz.gettz(name)


CALLS = {
    "dateutil.tz.tz.tzutc": lambda: tz.UTC,
    "dateutil.tz.tz.tzoffset": _offset,
    "dateutil.tz._tzfile._unpickle": _zone,
}
