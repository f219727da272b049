"""The reasons for which a call raises DoubtError; see wrong_values.py."""

from __future__ import annotations

from enum import Enum
from typing import NamedTuple


class Cause(Enum):
    """What a call has done. Runs save these strings."""

    LOOKUP = "lookup"  # it has looked for something that the program has, and that was not sent
    LEFT_FILES = "left-files"
    GENERATOR = "generator"
    SHARED_ARRAY = "shared-array"
    EARLIER_CHANGE = "earlier-change"  # it may have begun with one, and could not be repeated


class Reason(NamedTuple):
    """Why a call differs from the program's own. The message names the thing and the cure."""

    cause: Cause
    message: str
