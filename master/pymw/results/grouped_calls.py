"""Makes the records of calls from what pymw_worker/wrappers/calls.py returns, or writes into a part."""

from __future__ import annotations

import base64
import re
from collections.abc import Sequence
from typing import Any, NamedTuple

from pymw_worker.errors import Unloadable
from pymw_worker.formats import outcome, parts
from pymw_worker.wrappers.calls import CRASHED, LACKING, UNRETURNABLE

from pymw import results
from pymw.programs.bundles.several_calls import is_failure
from pymw.results import Reader, pickled_items
from pymw.results.call_record import CallRecord
from pymw.tasks import ending
from pymw.tasks.ending import Ending

_TRACEBACK = re.compile(r"^in call (\d+) of this job:\n", re.MULTILINE)


class JobResult(NamedTuple):
    """The value of a job with several calls.

    Attributes:
        first: The position of the call whose value is the first; None if its worker has run the job whole.
        failures, tracebacks: By position.
        has_pickles: Whether `values` has the pickle of each value.
    """

    first: int | None
    values: list[Any]
    failures: dict[int, Any]
    tracebacks: dict[int, str]
    has_pickles: bool

    def record(self, position: int) -> CallRecord | None:
        """Return the record of a call; None if the job has not made it."""
        index = position - (self.first or 0)
        if not 0 <= index < len(self.values):
            return None
        if position in self.failures:
            return of_failure(self.failures[position], self.tracebacks.get(position, ""))
        if self.has_pickles:
            return CallRecord(ending.VALUE, data=self.values[index])
        return CallRecord(ending.VALUE, value=self.values[index])


def result_of(end: Ending, read: Reader) -> JobResult | None:
    """Return the result of a job; None unless its untrusted value has the right form, and some calls."""
    value, _ = results.value_of(end, read)
    if end.status == ending.UNREAD:  # only the calls whose own values are refused must fail
        return unread_result_of(end, read)
    return _checked(value, end, has_pickles=False)


def unread_result_of(end: Ending, read: Reader) -> JobResult | None:
    """Return the same with a pickle for each value; also None if the values share an object."""
    if end.status not in (ending.VALUE, ending.UNREAD):
        return None
    value = _read_or_none(pickled_items.of_first_list(end.data or b""), read)
    return _checked(value, end, has_pickles=True)


def _checked(value: Any, end: Ending, has_pickles: bool) -> JobResult | None:
    kinds = list(map(type, value[:3])) if type(value) is tuple else []
    if kinds == [int, list, dict] and value[0] >= 0:
        first, values, failures = value[:3]
    elif kinds[:2] == [list, dict]:
        first, values, failures = None, value[0], value[1]
    else:
        return None
    if not values or (has_pickles and set(map(type, values)) != {bytes}):
        return None
    if not all(map(is_failure, failures.values())):
        return None
    return JobResult(first, values, failures, tracebacks(end.traceback), has_pickles)


def of_part(record: parts.Record, read: Reader) -> CallRecord | None:
    """Return the record of a call in a part; None if it is damaged."""
    if record.kind == parts.VALUE:
        return CallRecord(ending.VALUE, record.pickle)
    match _read_or_none(record.pickle, read):
        case (kind, message, pickled, str(traceback)) if is_failure((kind, message, pickled)):
            return of_failure((kind, message, pickled), traceback)
    return None


def of_failure(failure: Sequence[Any], traceback: str) -> CallRecord:
    """Return the record of a call without a value."""
    kind, message = str(failure[0]), str(failure[1])
    if kind == CRASHED:
        how = outcome.KILLED if message == outcome.KILLED else ""
        return CallRecord(ending.DIED, type=how, message=traceback.strip() or "the task's process died")
    if kind == UNRETURNABLE:
        return CallRecord(ending.UNRETURNABLE, message=message)
    if kind == LACKING:
        return CallRecord(ending.UNLOADABLE, None, Unloadable.MODULE, message, traceback, is_provisional=True)
    try:
        data = base64.b64decode(failure[2])
    except (TypeError, ValueError):  # it has no pickle, or a damaged one
        data = None
    return CallRecord(ending.EXCEPTION, data, kind, message, traceback)


def tracebacks(text: str) -> dict[int, str]:
    """Return the tracebacks in a job's log, by the position of the call."""
    _, *pieces = _TRACEBACK.split(text)
    return {int(number[:9]) - 1: trace for number, trace in zip(pieces[::2], pieces[1::2], strict=True)}


def _read_or_none(data: bytes | None, read: Reader) -> Any:
    value, _ = results.value_of(Ending(ending.VALUE, data), read)
    return value
