"""Finds the key that a release up to 1.0.0 gave a function, so that its runs keep their results.

These keys cover only those settings and assignments to modules that the release had found in the program. Its
stored bundle says which they were, and the key is made again from the values that they have now.

The key of a map with a `chunksize` also covers a module of PyMW's own, which differs among the releases 1.x.

Up to 1.11.0, the key of a function or a call covers the whole storage behind each of torch's tensors.
"""

from __future__ import annotations

import ast
import contextlib
import io
import operator
import pickle
import re
import sys
from collections.abc import Callable, Iterator, Mapping
from dataclasses import replace
from types import FunctionType
from typing import Any, ClassVar

from pymw_worker.formats import bundle, container
from pymw_worker.task_process.library_settings.place import Place

from pymw.programs import syntax
from pymw.programs.bundles.old_bundles import CALLS_MEMBER
from pymw.programs.changes import fingerprint
from pymw.programs.code_bundle import CodeBundle
from pymw.programs.graph.variables import CALLED
from pymw.programs.pickles import tensor_views
from pymw.programs.pickles.pickled_call import PickledCall
from pymw.programs.settings import program_text, statements, values
from pymw.programs.user_function import PackedCall
from pymw.runs.store import Store

_KEPT_HERE = re.compile("key|token|secret|passw|credential|state|seed|cache", re.IGNORECASE)


def candidates(code: CodeBundle, stored: bytes | None) -> Iterator[bytes]:
    """Yield the keys that a function would have had with a stored bundle; None if the run has not kept it."""
    yield code.key
    with contextlib.suppress(Exception):  # the program lacks something that it had
        if stored is None or _has_same_files(stored, code):
            identity = code.identity if code.program is None else _identity(code, stored)
            yield code.key_of(stored or code.data, identity)


def calls_module(data: bytes) -> bytes | None:
    """Return the module by which a bundle of PyMW 1.x makes several calls in a task; None if it has none."""
    box = container.read(data, bundle.KIND)
    return bytes(box.read(CALLS_MEMBER)) if CALLS_MEMBER in box.members else None


def with_calls_module(code: CodeBundle, source: bytes) -> bytes:
    """Return the key that a release with another version of that module has given the same function."""
    return code.changed({CALLS_MEMBER: source}).key


class WholeStorages:
    """Finds the keys that cover whole storages, for the functions that a run had before PyMW 2.0."""

    _SETTING = "functions with whole storages"  # the number of the last one

    def __init__(self, store: Store) -> None:
        """Raises RunError."""
        if not store.setting(self._SETTING):
            store.set(self._SETTING, str(max(store.functions.values(), default=0)))
        self._last = int(store.setting(self._SETTING))
        self._twins: dict[int, tuple[PackedCall, PackedCall]] = {}  # by the id of the first

    def _may_concern(self, function: int = 1) -> bool:
        return function <= self._last and "torch" in sys.modules

    def bundle(self, code: CodeBundle) -> CodeBundle | None:
        """Return a bundle with the identity that it had; None if that is the same."""
        if code.program is None or not self._may_concern():
            return None
        with tensor_views.whole_storages():
            identity = fingerprint.of_program(code.program, code.settings)
        return replace(code, identity=identity) if identity and identity != code.identity else None

    def packing_twice(self, pack: Callable[[Any], PackedCall]) -> Callable[[Any], PackedCall]:
        """Return a `pack` that also keeps each call's earlier pickle, which the key of its chunk covers."""

        def pack_twice(args: Any) -> PackedCall:
            call = pack(args)
            with tensor_views.whole_storages():
                twin = pack(args)
            if twin.item != call.item:
                self._twins[id(call)] = call, twin
            return call

        return pack_twice if self._may_concern() else pack

    def of_call(self, function: int, args: tuple[Any, ...], kwargs: Mapping[str, Any]) -> bytes | None:
        """Return the key that a call's arguments had; None if the run cannot have it."""
        if self._twins and len(args) == 1 and type(args[0]) is list:
            args = ([self._twins.pop(id(call), (call, call))[1] for call in args[0]],)
        if not self._may_concern(function):
            return None
        with tensor_views.whole_storages():
            return fingerprint.of_call(args, kwargs)


def _has_same_files(stored: bytes, now: CodeBundle) -> bool:
    """Return whether a bundle has the same data files as a stored one, and all of its modules."""
    boxes = [container.read(data, bundle.KIND) for data in (stored, now.data)]
    files = [
        {member.digest for name, member in box.members.items() if name.startswith(bundle.FILES)}
        for box in boxes
    ]
    modules = [name for name in boxes[0].members if name.startswith(bundle.MODULES) and "/pymw_" not in name]
    if (CALLS_MEMBER in boxes[0].members) != now.makes_calls:  # only one makes several calls
        return False
    return files[0] == files[1] and all(
        len({fingerprint.of_module(box.read(name)) for box in boxes}) == 1 for name in modules
    )


def _identity(code: CodeBundle, stored: bytes | None) -> bytes:
    assert code.program is not None
    function, variables = code.program.sent[CALLED], code.program.snapshot.variables
    calls = _calls_in(bundle.read(stored).function()) if stored else []
    assigned, settings = set(), []
    for call in calls:
        if call.name == "getitem" and call.args[1:] == (-1,):
            before = call.args[0][:-1]
            assigned = {call.args[1] for call in before if call.name == "setattr"}
            function = PickledCall(operator.getitem, (*map(_now, before), function), -1)
        elif call.name == "With":
            places = [place for _, data in call.args[1] for place, _ in _Reader(io.BytesIO(data)).load()]
            settings = [(place, _setting(place)) for place in places if _mattered(place)]
    if stored and not assigned.issuperset(
        variable.name for variable in variables.reassigned & variables.readable
    ):
        raise LookupError("the program assigns more than it did")
    return fingerprint.as_released((function, tuple(settings)) if settings else function)


def _now(stored: Any) -> Any:
    """Return the module, the class or the assignment that a part of a stored pickle stands for."""
    if isinstance(stored, type):
        return operator.attrgetter(stored.name)(sys.modules[stored.module])  # type: ignore[attr-defined]
    if stored.name != "setattr":
        return sys.modules[stored.args[0]]
    owner, name = _now(stored.args[0]), stored.args[1]
    value = vars(owner)[name]
    if isinstance(value, FunctionType) and not isinstance(stored.args[2], type):
        parts = value.__code__, value.__globals__, value.__name__, value.__defaults__, value.__closure__
        value, keywords = FunctionType(*parts), value.__kwdefaults__
        value.__kwdefaults__ = keywords
    return PickledCall(setattr, owner, name, value)


def _mattered(place: tuple[str, ...]) -> bool:
    return place[-1] not in ("logging", "warnings") and not (
        place[-1] == statements.KIND and place[2].endswith("()")
    )


def _is_in_program(place: tuple[str, ...]) -> bool:
    """Return whether the program still has the call that a stored registration makes."""
    called = ast.unparse(
        next(node for node in ast.walk(syntax.parse(place[2])) if isinstance(node, ast.Call))
    )
    texts = [
        ast.unparse(syntax.parse(text)) for text, _, module in program_text.texts() if module == place[1]
    ]
    return any(called in text or f"@{called.rpartition('(')[0]}" in text for text in texts)


def _setting(place: tuple[str, ...]) -> Any:
    if place[-1] == statements.KIND and not _is_in_program(place):
        raise LookupError("the program no longer has this statement")
    value = values.read(Place(place))
    if type(value) is not dict or place[-1] == "additions":
        return value
    return {
        key: object() if type(item) is str and _KEPT_HERE.search(str(key)) else item
        for key, item in value.items()
    }


class _Inert:
    """Stands for whatever a stored pickle names; its instances, for the calls of that."""

    module = name = ""
    calls: ClassVar[list[Any]]
    args: tuple[Any, ...]

    def __new__(cls, *args: Any, **_: Any) -> Any:
        call = super().__new__(cls)
        call.args = args
        cls.calls.append(call)
        return call

    def __call__(self, *args: Any) -> Any:
        return self

    __setstate__ = __setitem__ = append = extend = add = __call__


class _Reader(pickle.Unpickler):
    """Loads a pickle without running any of it."""

    def __init__(self, file: io.BytesIO) -> None:
        super().__init__(file)
        self.calls: list[Any] = []

    def find_class(self, module: str, name: str) -> Any:
        return type("Inert", (_Inert,), {"module": module, "name": name, "calls": self.calls})


def _calls_in(data: bytes) -> list[Any]:
    reader = _Reader(io.BytesIO(data))
    reader.load()
    return reader.calls
