"""Pickles values, and records what a pickle refers to by name and therefore needs where it is loaded."""

from __future__ import annotations

import copyreg
import io
import pickle
import sys
from collections import ChainMap
from collections.abc import Callable, Iterator, Mapping
from enum import Enum
from functools import lru_cache
from operator import attrgetter
from types import BuiltinFunctionType, CodeType, FunctionType, MethodType, ModuleType
from typing import Any, ClassVar, ForwardRef

import cloudpickle

from pymw.errors import FunctionError
from pymw.programs import (
    code_files,
    for_other_python,
    handles,
    mapped_data,
    own_annotations,
    rebuilding,
    synchronizers,
)
from pymw.programs.by_value import ByValueModules, is_by_value, is_handmade
from pymw.programs.changes import immutable
from pymw.programs.changes.function_state import names_of
from pymw.programs.outcome import Outcome
from pymw.programs.own_modules import source_imports
from pymw.programs.own_modules.module_origin import is_of_pymw, is_own, top_of
from pymw.programs.own_modules.source_imports import Import
from pymw.programs.shipped_modules import can_travel, is_of_master, needed
from pymw.programs.stored_data import Stored

_CLOUDPICKLE = cloudpickle.Pickler.__module__
_METHODS = (MethodType, BuiltinFunctionType)
_GENERATORS = {
    ("random", "Random"),
    ("numpy.random.mtrand", "RandomState"),
    ("numpy.random._generator", "Generator"),
}
_OF_FILE = ("__builtins__", "__spec__", "__loader__", "__cached__")


def is_random(kind: type) -> bool:
    """Return whether instances of a class are random number generators."""
    return (kind.__module__, kind.__name__) in _GENERATORS


class References:
    """The references of a pickle.

    modules: names of the modules that it names. functions: those that are sent by value. kinds: types of the
    objects that are pickled by their parts. stored: large data beside the pickle.
    """

    def __init__(self) -> None:
        self.modules: set[str] = set()
        self.functions: list[FunctionType] = []
        self.kinds: dict[type, None] = {}  # in the order of their first occurrence
        self.stored: list[Stored] = []

    def explain(self) -> None:
        """Raise FunctionError if it includes one of PyMW's own objects: few of these can be pickled."""
        for kind in self.kinds:
            if is_of_pymw(_home(kind)) and kind is not Outcome:
                raise FunctionError(
                    f"it refers to an object of {_home(kind)}.{kind.__qualname__}, "
                    "which stays on this computer: use plain values instead"
                )

    def imports(self) -> Iterator[Import]:
        """Yield the imports that functions sent by value make when they are called."""
        for function in self.functions:
            package = function.__globals__.get("__package__") or ""
            yield from source_imports.of_code(function.__code__, package)

    def packages(self) -> frozenset[str]:
        """Return the packages and modules of everything that it refers to, or that functions import."""
        return frozenset(map(top_of, {*self.modules, *(imported.module for imported in self.imports())}))

    def names(self) -> set[str]:
        """Return the user's and installed modules that it refers to, and those that functions import."""
        names = {name for name in map(needed, self.modules) if name}
        for imported in self.imports():
            names.update(name for name in [imported.module, *imported.taken()] if can_travel(name))
        return names


class ByValue(cloudpickle.Pickler):  # type: ignore[misc]
    """cloudpickle, but it sends by value everything that belongs to the program, not only __main__.

    met: the references of everything pickled so far. remakes_locks: whether each process gets new ones in the
    place of all locks, not only of those that functions and classes name. hints: whether to send what a
    function may use without naming it in its code. has_hints: whether there was any.
    """

    remakes_locks = hints = True
    has_hints = False

    dispatch_table: ClassVar[Any] = ChainMap(
        {
            CodeType: code_files.reduce,
            **synchronizers.REDUCERS,
            **({ForwardRef: own_annotations.reduce_hint} if own_annotations.IS_LATE else {}),
        },
        cloudpickle.Pickler.dispatch_table,
    )

    def __init__(self, file: Any, protocol: int | None = None) -> None:
        super().__init__(file, protocol)
        self.met = References()
        self._protocol = pickle.HIGHEST_PROTOCOL if protocol is None else protocol
        self._reducers: dict[type, Callable[[Any], Any] | None] = {}
        self._sentinels: dict[type, Mapping[int, tuple[ModuleType, str]]] = {}  # by their ids
        self._by_value: ByValueModules | None = None  # created on first use: most pickles are small
        self._mapping = mapped_data.Reducer() if mapped_data.is_storing() else None
        self._own: dict[int, Any] = {}  # locks of the program's functions and classes, by id

    def dump(self, obj: Any) -> None:
        """Pickle an object."""
        try:
            super().dump(obj)
        finally:
            if self._by_value is not None:
                self._by_value.end()
                self._by_value = None

    def reducer_override(self, obj: Any) -> Any:
        """Return how to pickle an object, as in pickle.Pickler."""
        kind = type(obj)
        if kind is FunctionType or issubclass(kind, type):
            return self._definition(obj)
        if isinstance(obj, ModuleType):
            return self._module(obj)
        if (kind in _METHODS or is_random(kind)) and (found := immutable.home_of(obj)):
            return getattr, found
        if id(obj) in self._own or (self.remakes_locks and synchronizers.is_of_process(obj)):
            return synchronizers.remade(obj)
        reduced = (
            self.by_name(obj, kind)
            or handles.reduced(obj)
            or rebuilding.of_object(obj)
            or self._reduced(obj, kind)
        )
        if not isinstance(reduced, str):
            self.met.kinds[kind] = None
            return reduced
        home = _module_with(obj, reduced)
        if kind is rebuilding.CACHED and (is_by_value(home) or not _has(home, reduced, obj)):
            return rebuilding.of_cached(obj)
        if is_by_value(home) or not _has(home, reduced, obj):
            if (made := rebuilding.of_type_parameter(obj)) is not None:
                return made
            if _has(home, reduced, obj):
                return rebuilding.of_named(obj, home, reduced)
        self.met.modules.add(home)
        return reduced

    def by_name(self, obj: Any, kind: type) -> Any:
        """Return how to pickle an object that code compares by `is`; None for others."""
        if (named := self._sentinels.get(kind)) is None:
            named = self._sentinels[kind] = _sentinels_of(kind)
        found = named.get(id(obj))
        return (getattr, found) if found and getattr(*found, None) is obj else None

    def _definition(self, obj: Any) -> Any:
        """Return how to pickle a function or class: by the name of its module, or by value."""
        home = _home(obj)
        if home in (_CLOUDPICKLE, for_other_python.HOME, mapped_data.__name__):  # these rebuild the others
            return NotImplemented
        if (reduced := synchronizers.of_class(obj) or handles.reduced(obj)) is not None:
            return reduced
        if is_by_value(home):
            self._send_by_value(home)
            if synchronizers.is_record(obj):
                return rebuilding.of_record(obj)
        reduced = super().reducer_override(obj)
        if reduced is NotImplemented:
            self.met.modules.add(home)
            return reduced
        if len(reduced) == 2:  # an unnamed type of Python's own, such as that of None
            return reduced
        if own_annotations.IS_LATE and isinstance(obj, type):
            reduced[2][0].pop("__annotations_cache__", None)  # exists after the first access
            reduced[2][0]["__annotations__"] = own_annotations.of(obj)
        self._own.update((id(one), one) for one in synchronizers.of_definition(obj))
        if isinstance(obj, FunctionType):
            self.met.functions.append(obj)
            if self.hints:
                self._add_names_in_texts(obj, reduced[2][1]["__globals__"])
            if parameters := getattr(obj, "__type_params__", ()):  # since Python 3.12; cloudpickle drops them
                reduced[2][1]["__type_params__"] = parameters
        elif "." in obj.__qualname__ and "<" not in obj.__qualname__ and not issubclass(obj, Enum):
            reduced[1][3]["__qualname__"] = obj.__qualname__  # A.B must be found by that name
        return self.completed(obj, rebuilding.of_definition(obj, reduced))

    def _add_names_in_texts(self, function: FunctionType, sent: dict[str, Any]) -> None:
        """Add the global variables that a function may use by their names in a text."""
        for name in sorted(names_of(function.__code__).globals - sent.keys()):
            if name in function.__globals__ and not name.startswith("__"):
                sent[name] = function.__globals__[name]
                self.has_hints = True

    def _dynamic_function_reduce(self, function: FunctionType) -> Any:
        """Return how cloudpickle sends a function by value."""
        return super()._dynamic_function_reduce(
            own_annotations.evaluated(function) if own_annotations.IS_LATE else function
        )

    def completed(self, obj: Any, reduced: Any) -> Any:
        """Return how to pickle a function or class with everything else to send. Keys do not cover that."""
        return reduced

    def _send_by_value(self, module: str) -> None:
        if self._by_value is None:
            self._by_value = ByValueModules()
        self._by_value.add(module)

    def _module(self, module: ModuleType) -> Any:
        """Return how to pickle a module: by its name, or by its contents if the program created it."""
        name = module.__name__
        if sys.modules.get(name, module) is not module and is_own(name):
            # The program has loaded another file under the same name.
            contents = {key: value for key, value in vars(module).copy().items() if key not in _OF_FILE}
            return cloudpickle.cloudpickle.dynamic_subimport, (name, contents)
        if is_handmade(name):
            self._send_by_value(name)
        elif name in sys.modules:
            self.met.modules.add(name)
            # Only definitions of modules that use PyMW are sent by value; lazy modules have other types.
            if is_of_master(name) or type(module) is not ModuleType:
                return cloudpickle.subimport, (name,)
        return NotImplemented

    def _reduced(self, obj: Any, kind: type) -> Any:
        """Return what pickle would use if this pickler had no reducer_override."""
        try:
            reducer = self._reducers[kind]
        except KeyError:
            reducer = self._reducers[kind] = _reducer(self.dispatch_table, kind)
            if _home(kind) == "multiprocessing.connection":
                reducer = self._reducers[kind] = self._connection
        if self._mapping is not None:
            return self._mapping.reduced(obj, self._protocol, reducer)
        return reducer(obj) if reducer else obj.__reduce_ex__(self._protocol)

    def _connection(self, connection: Any) -> Any:
        """Return how to pickle the end of a pipe; the number of its descriptor means nothing elsewhere."""
        if self.remakes_locks or self._mapping is None:
            raise TypeError("only this computer can use a Connection: pass it as an argument, on multicore")
        from multiprocessing.reduction import ForkingPickler  # noqa: PLC0415

        return pickle.loads, (bytes(ForkingPickler.dumps(connection)),)


class _Pickler(ByValue):
    """Sends everything that a program may access, the names in annotations included."""

    def __init__(self, file: Any, hints: bool = True, remakes_locks: bool = True) -> None:
        super().__init__(file)
        self.remakes_locks = remakes_locks
        self.hints = hints

    def completed(self, obj: Any, reduced: Any) -> Any:
        hints = rebuilding.hints_of(obj) if self.hints else rebuilding.NO_HINTS
        self.has_hints = self.has_hints or any(hints)
        return rebuilding.completed(obj, reduced, hints)


class _TextPickler(_Pickler):
    """Sends the text of functions, for another version of Python."""

    dispatch_table: ClassVar[Any] = ChainMap(
        {
            CodeType: for_other_python.reduce_code,
            **synchronizers.REDUCERS,
            ForwardRef: own_annotations.reduce_hint,
        },
        cloudpickle.Pickler.dispatch_table,
    )

    def completed(self, obj: Any, reduced: Any) -> Any:
        if isinstance(obj, type):
            reduced = for_other_python.reduce_class(obj, reduced)
        return super().completed(obj, reduced)


class _PlainPickler(pickle.Pickler):
    """Protocol 2 is the newest that Python 2 reads."""

    def __init__(self, file: Any) -> None:
        super().__init__(file, 2)
        self.met = References()

    def reducer_override(self, obj: Any) -> Any:
        if isinstance(obj, FunctionType | type):
            self.met.modules.add(_home(obj))
            return NotImplemented
        reducer = copyreg.dispatch_table.get(type(obj))
        reduced = obj.__reduce_ex__(2) if reducer is None else reducer(obj)
        if isinstance(reduced, str):
            self.met.modules.add(_module_with(obj, reduced))
        else:
            self.met.kinds[type(obj)] = None
        return reduced


def _sentinels_of(kind: type) -> Mapping[int, tuple[ModuleType, str]]:
    """Return the libraries' variables of a type that code compares by `is`, such as dataclasses.MISSING.

    They are equal to nothing else, and have at most a name. A copy in a task would be another one.
    """
    if kind is object:
        return _plain_objects(len(sys.modules), next(reversed(sys.modules)))
    home = sys.modules.get(str(getattr(kind, "__module__", None)))
    by_identity = getattr(kind, "__eq__", None) is object.__eq__
    return _variables([home], kind) if home is not None and by_identity else {}


@lru_cache(maxsize=1)
def _plain_objects(count: int, last: str) -> Mapping[int, tuple[ModuleType, str]]:
    """Return those made by `object()`, which does not say where. count, last: of the loaded modules."""
    return _variables([*sys.modules.values()], object)


def _variables(homes: list[ModuleType], kind: type) -> Mapping[int, tuple[ModuleType, str]]:
    return {
        id(value): (home, name)
        for home in homes
        if isinstance(home, ModuleType)
        for name, value in vars(home).copy().items()
        if type(value) is kind and _has_at_most(name, value) and not is_by_value(home.__name__)
    }


def _has_at_most(name: str, obj: Any) -> bool:
    """Return whether an object has no state but its own name, such as "<MISSING>"."""
    state = getattr(obj, "__dict__", None)
    if state is None:
        return type(obj) is object
    return all(type(part) is str and name.lower() in part.lower() for part in state.values())


def _reducer(table: Any, kind: type) -> Callable[[Any], Any] | None:
    try:
        return table[kind]  # type: ignore[no-any-return]
    except KeyError:  # not `get`: a ChainMap's is slow
        return None


def _home(obj: Any) -> str:
    """Return the module that defines a function or class; some built-in ones do not name it."""
    name = getattr(obj, "__module__", None)
    return name if isinstance(name, str) else "builtins"


def _module_with(obj: Any, name: str) -> str:
    """Return the module in which pickle finds an object by its name; some objects do not name it."""
    home = getattr(obj, "__module__", None)
    if isinstance(home, str):
        return home
    top = name.partition(".")[0]
    candidates = (module for module, contents in [*sys.modules.items()] if hasattr(contents, top))
    return next((module for module in candidates if _has(module, name, obj)), "builtins")


def _has(module: str, name: str, obj: Any) -> bool:
    """Return whether a module has this same object under a name, such as "Class.method"."""
    try:
        return attrgetter(name)(sys.modules[module]) is obj
    except (AttributeError, KeyError):
        return False


def dumps(
    value: Any, plain: bool = False, as_text: bool = False, shares_locks: bool = False
) -> tuple[bytes, References]:
    """Pickle a value with cloudpickle, or with plain pickle for any Python; return its references, too.

    as_text: send the text of functions, for another version of Python. shares_locks: refuse locks, which the
    program wants to share with its tasks.

    Raises FunctionError for an object of PyMW's that cannot be pickled, otherwise whatever the value's own
    code raises.
    """
    by_value = _TextPickler if as_text else _Pickler
    before = len(mapped_data.met())
    hints = True
    while True:
        stream = io.BytesIO()
        pickler = _PlainPickler(stream) if plain else by_value(stream, hints, not shares_locks)
        try:
            pickler.dump(value)
            break
        except Exception:
            if not plain and handles.find(pickler.met.functions):
                continue
            if not (hints and getattr(pickler, "has_hints", False)):
                pickler.met.explain()  # more helpful than an error about some lock
                raise
            hints = False  # such as an object in an annotation that cannot be sent
    pickler.met.stored = mapped_data.met()[before:]  # including those of nested pickles
    return mapped_data.pickled(stream.getvalue(), pickler.met.stored), pickler.met
