"""Finds the calls in a saved task: one, those of a chunk, or those of a batch of joblib.

It reads only with json_values.load, which runs nothing, wherever the bytes have come from.
"""

from __future__ import annotations

import pickle
import pickletools
from collections.abc import Container
from dataclasses import dataclass
from functools import cache
from typing import Any

from pymw.programs.bundles import several_calls
from pymw.results.untrusted.stand_ins import NamedThing, StandIn
from pymw.runs import descriptions, json_values
from pymw.runs.call_shapes import call_of_joblib, looks_like_chunk
from pymw.runs.descriptions import Description, Descriptions

_Arguments = tuple[Any, dict[str, Any]]
_BATCH = "joblib.parallel.BatchedCalls"
_PICKLED = ("pymw.interfaces.pool.returned.read", "pymw.pool.returned.read")
_COPY = pickle.NEXT_BUFFER + pickle.READONLY_BUFFER
_ZERO = pickle.BININT1 + b"\0"  # has the length of _COPY, so that the pickle's frames stay right


@dataclass(slots=True)
class Call:
    """One call of the user's function. `error` has a type and a message; `value` has stand-ins."""

    function: str
    parameters: dict[str, Any]
    state: str = ""
    value: Any = None
    error: tuple[str, str] | None = None


class TaskCalls:
    """The calls of one task.

    Attributes:
        calls: In the order in which they were submitted.
        is_wrapped: Whether the task's own arguments and value are those of a chunk or a batch.
    """

    def __init__(self, number: int, arguments: _Arguments, own: Description, others: Descriptions) -> None:
        self._number, self._own, self._others = number, own, others
        self._is_chunk = own.makes_calls is not False and looks_like_chunk(*arguments)
        self._is_batch = False
        if self._is_chunk:
            load = cache(_loaded)  # the calls may share a large argument
            self.calls = [self._of_item(_of_chunk(item, load)) for item in arguments[0][0]]
        elif items := _items_of_batch(arguments[0]):
            self._is_batch = True
            self.calls = [self._of_joblib(*item) for item in items]
        else:
            self.calls = [self._of_item(arguments)]
        self.is_wrapped = self._is_chunk or self._is_batch

    def _of_item(self, arguments: _Arguments) -> Call:
        of_joblib = call_of_joblib(arguments[0])
        return self._of_joblib(*of_joblib) if of_joblib else self._of_own(*arguments)

    def _of_own(self, args: Any, kwargs: dict[str, Any]) -> Call:
        own = self._own
        unnamed_bound = sum(name.startswith("arg") and name[3:].isdigit() for name in own.bound)
        by_position = descriptions.named(own.parameters, args, unnamed_bound)
        parameters = by_position | own.bound | by_position | kwargs
        parameters.pop("pymw_files", None)  # added by pymw.command
        return Call(own.name, parameters)

    def _of_joblib(self, function: Any, args: Any, kwargs: dict[str, Any]) -> Call:
        if isinstance(function, StandIn):
            function = function.state.get("function", function)  # scikit-learn wraps its functions
        while isinstance(function, StandIn) and function.class_name == "functools.partial":
            function, bound, keywords, _ = function.state["state"]
            args, kwargs = [*bound, *args], (keywords or {}) | kwargs
        name = _name_of(function)
        return Call(name, descriptions.named(self._others.of_joblib(name, self._number), args) | kwargs)

    def set_state(self, state: str, error: tuple[str, str] | None = None) -> None:
        """Give all calls the state of a task without a value."""
        for call in self.calls:
            call.state, call.error = state, error

    def set_failure(self, positions: Container[int], error: tuple[str, str]) -> None:
        """Give some of the finished calls an error in the place of their value."""
        for position, call in enumerate(self.calls):
            if position in positions and call.state == "finished":
                call.state, call.value, call.error = "failed", None, error

    def set_value(self, value: Any) -> None:
        """Give the calls their parts of the task's untrusted value. Raises anything if it is damaged."""
        values, failures = [value], {}
        if self._is_chunk:
            if not several_calls.is_result(value, len(self.calls)):
                raise ValueError("it is not the value of a chunk")
            values, failures = list(map(_unpacked, value[0])), value[1]
        elif self._is_batch:
            if type(value) is not list or len(value) != len(self.calls):
                raise ValueError("it is not the value of a batch")
            values = value
        self.set_state("skipped")  # an exception may end a chunk
        for call, each in zip(self.calls, values, strict=False):
            call.state, call.value = "finished", each
        for position, (kind, message, _) in failures.items():
            call = self.calls[position]
            call.state, call.error = "failed", (_text(kind), _text(message))


def _loaded(data: bytes) -> _Arguments:
    args, kwargs = json_values.load(data)
    return args, kwargs


def _of_chunk(item: Any, load: Any) -> _Arguments:
    """Do what pymw_worker.wrappers.calls.load does."""
    if type(item) is tuple:
        return item, {}
    try:
        if type(item) is bytes:
            return load(item)  # type: ignore[no-any-return]
        places, pickled = item
        others = iter(load(pickled)[0])
        return [next(others) if _is_gap(place) else place for place in places], {}
    except Exception:  # its value is still worth a row
        return (), {}


def _is_gap(place: Any) -> bool:
    return place is Ellipsis or (isinstance(place, NamedThing) and place.shown == "Ellipsis")


def _items_of_batch(args: Any) -> list[Any]:
    match args:
        case (StandIn(class_name=name, given=[list(items), *_]),) if name == _BATCH:
            return items
    return []


def _name_of(function: Any) -> str:
    shown = function.class_name if isinstance(function, StandIn) else repr(function)
    match function:
        case StandIn(given=[str(method)], state=state) if not state:  # json_values reads getattr like this
            return method
    return shown.rpartition(".")[2]


def _unpacked(value: Any) -> Any:
    """Return the value of a call that a pool's process has pickled by itself, as a returned.Pickled."""
    match value:
        case StandIn(class_name=name, given=[bytes(data), *copies]) if name in _PICKLED:
            return json_values.load(_without_copies(data) if copies else data)
    return value


def _without_copies(data: bytes) -> bytes:
    """Return a pickle that does not ask for the copies of the program's classes: their names suffice."""
    changed = bytearray(data)
    for _, _, position in pickletools.genops(data):
        if position is not None and data.startswith(_COPY, position):
            changed[position : position + len(_COPY)] = _ZERO
    return bytes(changed)


def _text(field: str | bytes | None) -> str:
    return field.decode(errors="replace") if isinstance(field, bytes) else field or ""
