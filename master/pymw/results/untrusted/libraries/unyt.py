"""unyt: arrays with the text of a unit, whose names must be in the program's own registry.

unyt evaluates that text as Python, so only products of powers of names are let in.
"""

import re
from typing import Any

import unyt

from pymw.results.untrusted.libraries import rebuilds

_LONGEST = 200  # characters of a unit
_POWER = r"\*\*(?:\d{1,2}(?:\.\d+)?|\(-?\d{1,2}(?:[./]\d+)?\))"
_NAME = r"(?:[^\W\d_]\w*|%|Δ?°[CF]?)"
_FACTOR = rf"(?:(?:{_NAME}|sqrt\({_NAME}\))(?:{_POWER})?|\d+(?:\.\d+)?(?:e[+-]\d\d)?)"
_PRODUCT = rf"{_FACTOR}(?:\*{_FACTOR})*"
_UNIT = re.compile(rf"{_PRODUCT}(?:/(?:{_FACTOR}|\({_PRODUCT}\)))?")


@rebuilds(1)  # each registry gains entries such as km when they are first used
def _array(made: Any, state: Any) -> None:
    text, definitions = state
    if type(text) is not str or len(text) > _LONGEST or not _UNIT.fullmatch(text):
        raise ValueError("a unit that is more than a product of names")
    made.units = unyt.Unit(text)
    registry = made.units.registry
    for name, theirs in dict.items(definitions):
        if type(name) is not str or len(name) > _LONGEST or name not in registry:
            raise ValueError(f"a unit {str(name)[:40]} that this program does not have")
        if type(theirs) is not tuple or theirs[:3] != registry[name][:3]:  # size, dimensions, offset
            raise ValueError(f"a unit {name} that has another size in this program")


STATES = {"unyt.array.unyt_array": _array}
