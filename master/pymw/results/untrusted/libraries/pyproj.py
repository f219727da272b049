"""pyproj: a coordinate system is the text that describes it."""

from __future__ import annotations

import re
from typing import Any

_TEXT = re.compile(r"[A-Z]{2,10}:\d{1,7}|[A-Z]{4,20}\[[^\0]{1,20000}\]", re.ASCII)  # no paths of files


def _system(made: Any, state: Any) -> None:
    text = state["srs"]
    if type(text) is not str or not _TEXT.fullmatch(text):
        raise ValueError("invalid coordinate system")
    made.__setstate__({"srs": text})


STATES = {"pyproj.crs.crs.CRS": _system}
