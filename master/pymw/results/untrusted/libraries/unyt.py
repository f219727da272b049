"""unyt: arrays with the text of a unit, whose names must be in the program's own registry.

unyt evaluates that text as Python, so only products of powers of names are let in.
"""

import re
from typing import Any

import unyt

_LONGEST = 200  # characters of a unit
_POWER = r"\*\*(?:\d{1,2}(?:\.\d+)?|\(-?\d{1,2}(?:[./]\d+)?\))"
_NAME = r"(?:[^\W\d_]\w*|%|Δ?°[CF]?)"
_FACTOR = rf"(?:(?:{_NAME}|sqrt\({_NAME}\))(?:{_POWER})?|\d+(?:\.\d+)?(?:e[+-]\d\d)?)"
_PRODUCT = rf"{_FACTOR}(?:\*{_FACTOR})*"
_UNIT = re.compile(rf"{_PRODUCT}(?:/(?:{_FACTOR}|\({_PRODUCT}\)))?")


def _array(made: Any, state: Any) -> None:
    text, definitions = state
    if type(text) is not str or len(text) > _LONGEST or not _UNIT.fullmatch(text):
        raise ValueError("a unit that is more than a product of names")
    unit = unyt.Unit(text)
    for name in map(str, unit.expr.free_symbols):
        ours, theirs = unit.registry.lut.get(name), dict.get(definitions, name)
        if ours and theirs and not (isinstance(theirs[0], int | float) and theirs[0] == ours[0]):
            raise ValueError(f"a unit {name} that has another size in this program")
    made.units = unit


STATES = {"unyt.array.unyt_array": _array}
