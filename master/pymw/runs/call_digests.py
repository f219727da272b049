"""Gives each call in a task a digest that outlasts edits, for `pymw adopt`.

It covers the arguments, including the bound ones, but neither the function nor the files that a call names.
Arguments are the program's own pickles, which name its classes and functions. So a saved task and a new one
are both unpickled with the present code.
"""

from __future__ import annotations

import hashlib
import io
import pickle
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from pymw_worker.task_process import call_checks, program_state

from pymw.files import parcels
from pymw.programs import joblib_batches
from pymw.programs.changes import traits
from pymw.programs.changes.traits import Wrapped
from pymw.runs import call_shapes, unkeyed

FILES_KEYWORD = "pymw_files"  # added by pymw.command

_Arguments = tuple[Sequence[Any], dict[str, Any]]


class Call(NamedTuple):
    """The arguments of one call.

    Attributes:
        function: The function that joblib calls; None for other calls.
        has_markers: Whether some arguments differ from others only by the variables that have them.
    """

    args: Sequence[Any]
    kwargs: dict[str, Any]
    function: Wrapped | None
    has_markers: bool


class _Unpickler(pickle.Unpickler):
    """Leaves out the steps that prepare a worker for a call."""

    has_variables = False

    def find_class(self, module: str, name: str) -> Any:
        if module == call_checks.__name__:
            return lambda *_: None
        if (module, name) == (program_state.__name__, "carry"):
            self.has_variables = True
            return lambda *_: None
        return super().find_class(module, name)


class SavedArguments:
    """The calls in the pickle of a task. Its methods raise whatever the arguments' own code raises.

    Attributes:
        is_chunk: Whether the task's value is that of a chunk.
        is_batch: Whether its value is a list, as for a batch of joblib.
    """

    def __init__(self, data: bytes, makes_calls: bool | None) -> None:
        """Unpickle the arguments; `makes_calls` is None if it is unknown whether they are a chunk's."""
        self._has_variables = False
        self._last: tuple[bytes, Any] = b"", None  # the calls of a chunk may share a large argument
        self._args, self._kwargs = self._load(parcels.plain(data))
        self.is_chunk = makes_calls is not False and call_shapes.looks_like_chunk(self._args, self._kwargs)
        self.is_batch = len(self._args) == 1 and joblib_batches.is_batch(self._args[0])

    def _load(self, data: bytes) -> Any:
        if data is not self._last[0]:
            unpickler = _Unpickler(io.BytesIO(data))
            self._last = data, unpickler.load()
            self._has_variables |= unpickler.has_variables
        return self._last[1]

    def calls(self) -> Iterator[Call]:
        """Yield the calls in their order."""
        if self.is_chunk:
            for item in self._args[0]:
                yield self._call(*self._of_item(item))
        elif self.is_batch:
            for function, args, kwargs in self._args[0].items:
                yield self._call(args, kwargs, function)
        else:
            yield self._call(self._args, self._kwargs)

    def _of_item(self, item: Any) -> _Arguments:
        """Do what pymw_worker.wrappers.calls.load does."""
        if type(item) is tuple:
            return item, {}
        places, pickled = item
        others = iter(self._load(pickled)[0])
        return [next(others) if place is Ellipsis else place for place in places], {}

    def _call(self, args: Sequence[Any], kwargs: dict[str, Any], function: Any = None) -> Call:
        if function is None and (of_joblib := call_shapes.call_of_joblib(args)):
            function, args, kwargs = of_joblib
        has_markers = self._has_variables and unkeyed.has_markers((args, kwargs, function))
        return Call(args, kwargs, None if function is None else of_joblib_function(function), has_markers)


def of_joblib_function(function: Any) -> Wrapped:
    """Take apart a function that joblib calls."""
    if type(function).__module__.startswith("sklearn."):  # it wraps its functions
        function = getattr(function, "function", function)
    return traits.wrapped_in(function)


def of(call: Call, bound: Sequence[str], keywords: Mapping[str, str]) -> bytes | None:
    """Return a call's digest, given those of its bound arguments; None if it cannot have one."""
    if call.has_markers:
        return None
    args, kwargs = call.args, call.kwargs
    if (wrapped := call.function) is not None:
        args, kwargs = [*wrapped.args, *args], wrapped.keywords | kwargs
        if wrapped.is_anonymous:  # each call may have another closure
            args.append(traits.enclosed(wrapped.function))
    by_name = {name: traits.of_argument(value) for name, value in kwargs.items() if name != FILES_KEYWORD}
    digests = [*bound, *map(traits.of_argument, args)], sorted({**keywords, **by_name}.items())
    return hashlib.sha256(ascii(digests).encode()).digest()[:16]
