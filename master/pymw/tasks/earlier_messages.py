"""Finds the details of failures that workers before PyMW 2.0 have described only in English.

Runs have saved such failures, and a volunteer may return one after an upgrade. These sentences are frozen.
"""

import re

from pymw_worker.formats import details

_FUNCTION = re.compile(r"\bthe function \S+ (cannot be loaded:|needs Python) ")
_RUNTIME = "the wasi runtime "
_CALL = re.compile(r"\(in call (\d{1,9}) of this job\)")
_TOO_LARGE = re.compile(r"the result has \d+ bytes; at most \d+ are allowed")
_KILLED = "killed by signal 9 "


def details_of(message: str) -> str:
    """Return what pymw_worker/formats/details.py would state about a failure with this message."""
    if _FUNCTION.search(message):
        return details.FUNCTION
    if message.startswith(_RUNTIME):
        return details.RUNTIME
    call = _CALL.search(message)
    return details.of_call(int(call[1])) if call else ""


def is_too_large(message: str) -> bool:
    """Return whether a failure with this message would now have the type outcome.TOO_LARGE."""
    return _TOO_LARGE.fullmatch(message) is not None


def is_kill(message: str) -> bool:
    """Return whether a crash with this message would now have the type outcome.KILLED."""
    return _KILLED in message
