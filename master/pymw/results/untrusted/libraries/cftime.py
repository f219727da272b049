"""cftime: dates in the calendars of climate models are numbers, and the name of a calendar."""

from typing import Any

import cftime

_CLASSES = {
    (cls.__module__, cls.__name__): cls
    for cls in vars(cftime).copy().values()
    if isinstance(cls, type) and issubclass(cls, cftime.datetime)
}


def _date(name: Any, numbers: Any, more: Any) -> Any:
    if type(numbers) is not tuple or type(more) is not dict:
        raise TypeError("not a date")
    if not {int, bool, str, type(None)}.issuperset(map(type, (*numbers, *more.values()))):
        raise TypeError("a date that does not consist of numbers")
    return _CLASSES[name.key](*numbers, **more)


CALLS = {"cftime._cftime._create_datetime": _date}
