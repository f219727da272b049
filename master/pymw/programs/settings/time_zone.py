"""Reads the program's time zone, as a TZif file (RFC 8536) that travels in a fact of each code bundle.

    datetime(2026, 7, 1, 12).timestamp()     # depends on the zone, and on its rules for summer

It is not one of the table's settings: it must hold before the program's modules are imported, and also for
commands and portable functions. The keys of runs do not depend on it.
"""

from __future__ import annotations

import base64
import bisect
import io
import os
import struct
import time
from contextlib import suppress
from datetime import datetime
from functools import lru_cache
from pathlib import Path
from typing import NamedTuple

from pymw_worker.formats import bundle

_PROBES = (1_578_000_000, 1_593_000_000, 1_768_000_000, 1_783_000_000)  # winter and summer of 2020 and 2026
_WEEK = 7 * 86400
_SEARCHED = range(86400, 4_102_444_800, _WEEK)  # 1970 to 2100; Windows has no earlier local times


class _Period(NamedTuple):
    """What the clocks show between two transitions."""

    offset: int
    is_summer: bool
    abbreviation: str


class Zone(NamedTuple):
    """A time zone's name, and its TZif file; that is empty for UTC, which workers have by themselves."""

    name: str
    rules: bytes


def current() -> Zone:
    """Return the zone that this process computes with."""
    return _read(os.environ.get("TZ"), tuple(map(_period_at, _PROBES)))


def facts() -> dict[str, str]:
    """Return the fact of a code bundle that has the zone; none for UTC."""
    zone = current()
    if not zone.rules:
        return {}
    offset = _period_at(int(time.time())).offset
    return {bundle.TIME_ZONE: f"{offset} {base64.b64encode(zone.rules).decode()} {zone.name!a}"}


@lru_cache(maxsize=8)
def _read(variable: str | None, probed: tuple[_Period, ...]) -> Zone:
    if all(period.offset == 0 and period.abbreviation != "GMT" for period in probed):
        return Zone("UTC", b"")
    import zoneinfo  # noqa: PLC0415  it is slow to import

    given = "/etc/localtime" if variable is None else variable.removeprefix(":")
    own_name = "/".join(dict.fromkeys(f"{each.abbreviation} {each.offset / 3600:+g}" for each in probed))
    for folder in zoneinfo.TZPATH:
        with suppress(OSError, ValueError, struct.error):
            path = Path(folder, given)
            rules = path.read_bytes()
            zone = zoneinfo.ZoneInfo.from_file(io.BytesIO(rules))
            # The program may have changed the variable without calling time.tzset.
            if all(_agrees(datetime.fromtimestamp(moment, zone), moment) for moment in _PROBES):
                linked = path.resolve() if variable is None else path
                return Zone(str(linked).partition("zoneinfo/")[2] or own_name, rules)
    return Zone(own_name, _observed_rules())


def _agrees(local: datetime, moment: int) -> bool:
    return local.replace(tzinfo=None) == datetime.fromtimestamp(moment)


def _period_at(moment: int) -> _Period:
    local = time.localtime(moment)
    return _Period(local.tm_gmtoff, local.tm_isdst > 0, local.tm_zone)


def _observed_rules() -> bytes:
    """Return a TZif file for a zone that has none, as on Windows, or with TZ=EST5EDT,M3.2.0,M11.1.0."""
    periods, starts = [_period_at(_SEARCHED.start)], []
    with suppress(OverflowError, OSError):  # a 32-bit clock ends in 2038
        for moment in _SEARCHED:
            if _period_at(moment) != periods[-1]:
                week = range(moment - _WEEK, moment + 1)
                starts.append(week[bisect.bisect(week, False, key=lambda at: _period_at(at) != periods[-1])])
                periods.append(_period_at(starts[-1]))
    return _tzif(periods, starts)


def _tzif(periods: list[_Period], starts: list[int]) -> bytes:
    """Return a file of version 2. The first period has no start."""
    kinds = list(dict.fromkeys(periods))
    records = names = b""
    for kind in kinds:
        records += struct.pack(">lBB", kind.offset, kind.is_summer, len(names))
        names += kind.abbreviation.encode("ascii", "replace")[:30] + b"\0"
    # Readers differ in what they assume before the first transition, so there is a very early one.
    starts = [-(2**31), *starts]
    head = struct.Struct(">5s15x6l")
    version_1 = head.pack(b"TZif2", 0, 0, 0, 0, 1, 1) + bytes(7)
    transitions = struct.pack(f">{len(starts)}q", *starts) + bytes(map(kinds.index, periods))
    counts = head.pack(b"TZif2", 0, 0, 0, len(starts), len(kinds), len(names))
    return version_1 + counts + transitions + records + names + b"\n\n"
