"""Tasks that make several calls of a function.

    master.map(square, range(1_000_000))

A job for each of these calls would cost far more than the call. So the function is wrapped in one that takes
a list of calls: pymw_worker/wrappers/calls.py.
"""

from __future__ import annotations

import math
import pickle
from collections.abc import Callable
from dataclasses import replace
from typing import Any

from pymw_worker.formats import bundle
from pymw_worker.wrappers import calls

from pymw.programs.code_bundle import CodeBundle
from pymw.programs.large_data import blobs

_ALIAS = "pymw_calls"  # of calls.py in a function's source; it also begins an entry, which counts for keys


class SeveralCalls:
    """Makes several calls of a function in one task; with `stops`, none after one that raises."""

    def __init__(self, function: Callable[..., Any], stops: bool) -> None:
        self.function = function
        self.stops = stops
        self.__name__ = getattr(function, "__name__", type(function).__name__)

    def __call__(self, arguments: list[Any], seconds: float | None = None, stops: bool | None = None) -> Any:
        """Make the calls in this process, for threads. The arguments are those of calls.Calls."""
        if stops is None:
            stops = self.stops
        return calls.Calls(self.function, is_sent=False)(arguments, seconds, stops)


def is_failure(value: Any) -> bool:
    """Return whether an untrusted value is a failure: its kind, its message, and perhaps its pickle.

    Python 2 sends bytes. The text of any other object may be too large to make.
    """
    if type(value) is not tuple or len(value) != 3:
        return False
    return all(field is None or isinstance(field, str | bytes) for field in value)


def is_result(value: Any, count: int) -> bool:
    """Return whether an untrusted value is one that `count` calls without a time limit can return."""
    match value:
        case (list(values), dict(failures)):
            pass
        case (list(values), dict(failures), str(), float(seconds)) if 0 <= seconds < math.inf:
            pass
        case _:
            return False
    for position, failure in failures.items():
        is_call = type(position) is int and 0 <= position < len(values)
        if not (is_call and is_failure(failure)):
            return False
    has_stopped = len(values) - 1 in failures
    return len(values) == count or (len(values) < count and has_stopped)


def making_calls(single: CodeBundle) -> CodeBundle:
    """Return a bundle whose function takes a list of CodeBundle.pack's results, and makes all these calls.

    pymw_worker.wrappers.calls documents its return value.
    """
    wrapped, entry = _wrapped(single, calls.Calls)
    return replace(wrapped, entry=entry, makes_calls=True)


def making_one_or_several(single: CodeBundle) -> CodeBundle:
    """Return a bundle that takes the arguments of one call, or those from `pack_several`."""
    wrapped, _ = _wrapped(single, calls.OneOrSeveral)
    return wrapped


def pack_several(
    code: CodeBundle,
    of_calls: list[bytes],
    seconds: float | None,
    survives: bool = False,
    in_parts: bool = False,
    are_submits: bool = False,
) -> bytes:
    """Return the arguments of a job that makes these calls. The others are those of calls.Calls."""
    stops = False
    arguments = list(map(bytes, of_calls)), seconds, stops, survives, in_parts, are_submits
    pickled = code.pack(arguments, {calls.SEVERAL: True}).pickle
    return blobs.naming(pickled, (blob for call in of_calls for blob in blobs.of(call)))


def _wrapped(single: CodeBundle, wrapper: type) -> tuple[CodeBundle, str]:
    """Return a bundle with its function in a class of calls.py, and the name by which workers find it."""
    entry = single.entry
    if single.form == bundle.SOURCE:  # the function keeps its name, because it may call itself
        entry = f"{_ALIAS}_of_{single.entry}"
    statement = f"from pymw_worker.wrappers import calls as {_ALIAS}"
    for_source = f"\n\n{statement}\n\n{entry} = {_ALIAS}.{wrapper.__name__}({single.entry})\n"
    for_pickle = pickle.GLOBAL + f"{calls.__name__}\n{wrapper.__name__}\n".encode()
    wrapped = single.wrapped(for_source, for_pickle)
    return wrapped.changed({}, {"entry": entry}), entry
