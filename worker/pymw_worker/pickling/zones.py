"""Pickles the time zones of dateutil in one form for all of its versions."""

import sys

from pymw_worker import old_paths

__name__ = old_paths.name_in_pickles(__name__)


def reducer(kind):
    """Return the reducer that pickles a dateutil class canonically; None if the class has none."""
    if kind.__module__.startswith("dateutil.tz."):
        return {"tzutc": _utc, "tzoffset": _offset, "tzfile": _named}.get(kind.__name__)
    return None


def _utc(zone):
    return type(zone), ()


def _offset(zone):
    return type(zone), (zone.tzname(None), zone.utcoffset(None))


def _named(zone):
    name = getattr(zone, "_key", None) or str(zone._filename).replace("\\", "/").split("zoneinfo/")[-1]
    if by_name(name) == zone:
        return by_name, (name,)
    return zone.__reduce_ex__(2)


# Pickles call this function: its name and parameters are part of the format.


def by_name(name):
    """Return a zone such as "Europe/Paris"."""
    __import__("dateutil.tz")
    return sys.modules["dateutil.tz"].gettz(name)
