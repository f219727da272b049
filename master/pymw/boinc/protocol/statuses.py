"""BOINC's numbers for the states of results, and for the reasons why a workunit failed."""

from __future__ import annotations

from enum import IntEnum, IntFlag


class State(IntEnum):
    """The stage that a result has reached (BOINC's server_state)."""

    INACTIVE = 1  # only on a stock server: not offered to computers yet
    UNSENT = 2
    IN_PROGRESS = 4
    OVER = 5


class Outcome(IntEnum):
    """How a result ended."""

    NONE = 0
    SUCCESS = 1
    COULDNT_SEND = 2
    CLIENT_ERROR = 3
    NO_REPLY = 4
    DIDNT_NEED = 5
    VALIDATE_ERROR = 6
    CLIENT_DETACHED = 7


class Validity(IntEnum):
    """The validator's verdict on a success (BOINC's validate_state)."""

    INIT = 0
    VALID = 1
    INVALID = 2
    NO_CHECK = 3
    INCONCLUSIVE = 4


class ErrorMask(IntFlag):
    """Why a workunit failed."""

    NONE = 0
    COULDNT_SEND = 1
    TOO_MANY_ERRORS = 2
    TOO_MANY_SUCCESSES = 4  # only from a stock server
    TOO_MANY_TOTAL = 8
    CANCELLED = 16
    NO_CANONICAL_RESULT = 32  # only from a stock server
