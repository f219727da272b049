"""pyproj: a coordinate system is the text that describes it."""

import re
from typing import Any

# An authority's code, or well-known text. The texts of PROJ itself may name files.
_TEXT = re.compile(r"(?i)[A-Z]{2,10}:\w{1,9}(\+\d{1,7})?|[A-Z_]{4,20}\[[^\0]{1,20000}\]", re.ASCII)


def _system(made: Any, state: Any) -> None:
    text = state["srs"]
    if type(text) is not str or not _TEXT.fullmatch(text):
        raise ValueError("invalid coordinate system")
    made.__setstate__({"srs": text})


STATES = {"pyproj.crs.crs.CRS": _system}
