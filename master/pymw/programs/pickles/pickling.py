"""Pickles values, and records what a pickle refers to by name and therefore needs where it is loaded."""

from __future__ import annotations

import copyreg
import io
import pickle
import sys
from collections import ChainMap
from collections.abc import Callable, Container, Iterator, MutableMapping
from enum import Enum
from functools import lru_cache
from operator import attrgetter
from types import BuiltinFunctionType, CodeType, FunctionType, MethodType, ModuleType
from typing import Any, ClassVar, ForwardRef, TypeVar

import cloudpickle
from pymw_worker.task_process import program_state

from pymw.errors import FunctionError
from pymw.programs.changes import immutable
from pymw.programs.graph.names import names_of
from pymw.programs.large_data import mapped_data
from pymw.programs.large_data.stored_data import Stored
from pymw.programs.own_modules import source_imports
from pymw.programs.own_modules.by_value import is_by_value, is_handmade, is_of_master
from pymw.programs.own_modules.module_origin import is_of_pymw, is_own, top_of
from pymw.programs.own_modules.shipped_modules import can_travel, needed
from pymw.programs.own_modules.source_imports import Import
from pymw.programs.pickles import (
    cloudpickle_layout,
    for_other_python,
    own_annotations,
    rebuilding,
    synchronizers,
)
from pymw.programs.pickles.pickled_call import PickledCall
from pymw.programs.settings import handles

_METHODS = (MethodType, BuiltinFunctionType)
_GENERATORS = {
    ("random", "Random"),
    ("numpy.random.mtrand", "RandomState"),
    ("numpy.random._generator", "Generator"),
}
_BY_VALUE = {*sys.stdlib_module_names, "numpy"}
_REBUILDERS = (cloudpickle_layout.HOME, for_other_python.HOME, mapped_data.__name__)  # of other objects
_OF_FILE = ("__builtins__", "__spec__", "__loader__", "__cached__")


def is_random(kind: type) -> bool:
    """Return whether instances of a class are random number generators."""
    return (kind.__module__, kind.__name__) in _GENERATORS


class References:
    """The references of a pickle.

    Attributes:
        modules: The modules that it names.
        functions: The functions that it has by value.
        kinds: The types of the objects that are pickled by their parts.
        stored: The large data beside it.
    """

    def __init__(self) -> None:
        self.modules: set[str] = set()
        self.functions: list[FunctionType] = []
        self.kinds: dict[type, None] = {}  # in the order of their first occurrence
        self.stored: list[Stored] = []

    def explain(self) -> None:
        """Raise FunctionError if it includes one of PyMW's own objects: few of these can be pickled."""
        for kind in self.kinds:
            if is_of_pymw(_home(kind)) and kind is not PickledCall:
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

    The keys in users' runs depend on what this class writes.

    Attributes:
        met: The references of everything pickled so far.
        remakes_locks: Whether each process gets new ones in the place of locks.
    """

    remakes_locks = True

    dispatch_table: ClassVar[Any] = ChainMap(
        {
            CodeType: cloudpickle_layout.of_code,
            TypeVar: lambda one: cloudpickle_layout.of_type_variable(one, is_by_value(_home(one))),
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
        storing = mapped_data.current()
        self._mapping = mapped_data.Reducer(storing, self.met.stored) if storing else None
        self._own: set[int] = set()  # ids of the locks that functions and classes name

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
            return self.completed(obj, synchronizers.remade(obj))
        reduced = (
            self.by_name(obj) or self.reopened(obj) or rebuilding.of_object(obj) or self._reduced(obj, kind)
        )
        if not isinstance(reduced, str):
            self.met.kinds[kind] = None
            return reduced
        home = _module_with(obj, reduced)
        if kind is rebuilding.CACHED and (is_by_value(home) or not has(home, reduced, obj)):
            return rebuilding.of_cached(obj)
        if is_by_value(home) or not has(home, reduced, obj):
            if (made := rebuilding.of_type_parameter(obj)) is not None:
                return made
            if has(home, reduced, obj):
                return rebuilding.of_named(obj, home, reduced)
        self.met.modules.add(home)
        return reduced

    def by_name(self, obj: Any) -> Any:
        """Return how to pickle an object that a library has as a variable; None for others."""
        return (found := held_by_library(obj)) and (getattr, found)

    def reopened(self, obj: Any) -> Any:
        """Return how to pickle a connection or the like that each process opens again; None for others."""
        return handles.reduced(obj)

    def _definition(self, obj: Any) -> Any:
        """Return how to pickle a function or class: by the name of its module, or by value."""
        home = _home(obj)
        if home in _REBUILDERS:
            return NotImplemented
        if (reduced := synchronizers.of_class(obj) or self.reopened(obj)) is not None:
            return reduced
        if not is_by_value(home):
            reduced = super().reducer_override(obj)
        elif synchronizers.is_record(obj):
            return rebuilding.of_record(obj)
        elif isinstance(obj, type):
            reduced = cloudpickle_layout.of_class(obj)
        else:
            reduced = self._dynamic_function_reduce(obj)
        if reduced is NotImplemented:
            self.met.modules.add(home)
            return reduced
        if len(reduced) == 2:  # an unnamed type of Python's own, such as that of None
            return reduced
        if (named := self.by_name(obj)) is not None:
            return named
        return self._by_value(obj, reduced)

    def _by_value(self, obj: Any, reduced: Any) -> Any:
        """Add what cloudpickle leaves out when it takes a function or class apart."""
        if own_annotations.IS_LATE and isinstance(obj, type):
            attributes = cloudpickle_layout.class_attributes(reduced)
            attributes.pop("__annotations_cache__", None)  # exists after the first access
            attributes["__annotations__"] = own_annotations.of(obj)
        self.note_locks(obj)
        if isinstance(obj, FunctionType):
            self.met.functions.append(obj)
            self._add_names_in_texts(obj, cloudpickle_layout.function_attributes(reduced)["__globals__"])
            if parameters := getattr(obj, "__type_params__", ()):  # since Python 3.12; cloudpickle drops them
                cloudpickle_layout.function_attributes(reduced)["__type_params__"] = parameters
        elif "." in obj.__qualname__ and "<" not in obj.__qualname__ and not issubclass(obj, Enum):
            # A.B must be found by that name.
            cloudpickle_layout.class_body(reduced)["__qualname__"] = obj.__qualname__
        return self.completed(obj, rebuilding.of_definition(obj, reduced))

    def _add_names_in_texts(self, function: FunctionType, sent: dict[str, Any]) -> None:
        """Add the global variables that a function may use by their names in a text."""
        for name in sorted(names_of(function.__code__).globals - sent.keys()):
            if name in function.__globals__ and not name.startswith("__"):
                sent[name] = function.__globals__[name]

    def _dynamic_function_reduce(self, function: FunctionType) -> Any:
        """Return how cloudpickle sends a function by value."""
        plain = own_annotations.evaluated(function) if own_annotations.IS_LATE else function
        return cloudpickle_layout.of_function(self, plain)

    def note_locks(self, obj: Any) -> None:
        """Note the locks that a function or class itself refers to: arguments may have these."""
        if not self.remakes_locks:
            self._own.update(map(id, synchronizers.of_definition(obj)))

    def completed(self, obj: Any, reduced: Any) -> Any:
        """Return how to pickle a class or a lock with everything else to send. Keys do not cover that."""
        return reduced

    def _module(self, module: ModuleType) -> Any:
        """Return how to pickle a module: by its name, or by its contents if the program created it."""
        name = module.__name__
        if sys.modules.get(name, module) is not module and is_own(name):
            # The program has loaded another file under the same name.
            contents = {key: value for key, value in vars(module).copy().items() if key not in _OF_FILE}
            return cloudpickle_layout.make_module, (name, contents)
        if is_handmade(name):
            contents = {key: value for key, value in vars(module).copy().items() if key != "__builtins__"}
            return cloudpickle_layout.make_module, (name, contents)
        if name in sys.modules:
            self.met.modules.add(name)
            # Only definitions of modules that use PyMW are sent by value; lazy modules have other types.
            if is_of_master(name) or type(module) is not ModuleType:
                return cloudpickle_layout.import_module, (name,)
        return NotImplemented

    def _reduced(self, obj: Any, kind: type) -> Any:
        """Return what pickle would use if this pickler had no reducer_override."""
        if kind not in self._reducers:  # the table is a ChainMap, which is slow
            is_connection = _home(kind) == "multiprocessing.connection"
            self._reducers[kind] = self._connection if is_connection else self.dispatch_table.get(kind)
        reducer = self._reducers[kind]
        if self._mapping is not None:
            return self._mapping.reduced(obj, self._protocol, reducer)
        return reducer(obj) if reducer else obj.__reduce_ex__(self._protocol)

    def _connection(self, connection: Any) -> Any:
        """Return how to pickle the end of a pipe; the number of its descriptor means nothing elsewhere."""
        if self.remakes_locks or self._mapping is None:
            raise TypeError("only this computer can use a Connection: pass it as an argument, on multicore")
        from multiprocessing.reduction import ForkingPickler  # noqa: PLC0415

        return pickle.loads, (bytes(ForkingPickler.dumps(connection)),)


class Complete(ByValue):
    """Sends all that a task needs, including what the keys of runs leave out."""

    _FOR_OTHER_PYTHON: ClassVar[Any] = ChainMap(
        {CodeType: for_other_python.reduce_code, ForwardRef: own_annotations.reduce_hint},
        ByValue.dispatch_table,
    )

    def __init__(self, file: Any, as_text: bool, remakes_locks: bool, known: Container[int] = ()) -> None:
        """Write to a file. See `dumps` for the arguments."""
        if as_text:
            self.dispatch_table = self._FOR_OTHER_PYTHON  # type: ignore[misc]
        super().__init__(file)
        self._as_text, self.remakes_locks, self._known = as_text, remakes_locks, known

    def _definition(self, obj: Any) -> Any:
        if id(obj) in self._known:
            return program_state.find_named, (obj.__module__, obj.__qualname__)
        return super()._definition(obj)

    def completed(self, obj: Any, reduced: Any) -> Any:
        if not isinstance(obj, type):
            return synchronizers.with_state(obj, reduced)
        return rebuilding.completed(
            obj, for_other_python.reduce_class(obj, reduced) if self._as_text else reduced
        )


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


def held_by_library(obj: Any) -> tuple[ModuleType, str] | None:
    """Return the library's module that has this same object as a variable, and its name there; or None.

    A copy would be another one than dataclasses.MISSING, and often none can be made, as of loguru's logger.
    """
    kind = type(obj)
    if kind is object:
        found = _plain_objects(len(sys.modules), next(reversed(sys.modules))).get(id(obj))
        return found if found and vars(found[0]).get(found[1]) is obj else None
    is_definition = kind is FunctionType or issubclass(kind, type)
    made_by = obj.__func__ if kind is MethodType else obj if is_definition else kind
    home = getattr(made_by, "__module__", None)
    if type(home) is not str or home == "builtins" or is_own(home) or issubclass(kind, Enum | ModuleType):
        return None
    if is_of_pymw(home):  # volunteers do not have it
        return None
    # Values such as datetime.UTC have names that other versions lack, and copies of them are as good.
    is_compared_by_id = getattr(kind, "__eq__", None) is object.__eq__
    is_unique = is_compared_by_id or issubclass(kind, MutableMapping | MethodType)
    names = [top_of(home), home] if is_unique else [] if top_of(home) in _BY_VALUE else [top_of(home)]
    for name in names:
        module = sys.modules.get(name)
        if module is not None and (key := _variables(module, len(vars(module))).get(id(obj))):
            own = getattr(obj, "__name__", None)  # not one of its aliases, which are newer or older
            key = own if type(own) is str and vars(module).get(own) is obj else key
            if vars(module).get(key) is obj:
                return module, key
    return None


@lru_cache(maxsize=1024)
def _variables(module: ModuleType, count: int) -> dict[int, str]:
    """Return the names of a module's variables by their values' ids; a new count ends the caching."""
    return {id(value): name for name, value in reversed(vars(module).copy().items())}


@lru_cache(maxsize=1)
def _plain_objects(count: int, last: str) -> dict[int, tuple[ModuleType, str]]:
    """Return libraries' variables whose value is an `object()`; a new module ends the caching."""
    return {
        id(value): (module, name)
        for module in [*sys.modules.values()]
        if isinstance(module, ModuleType)
        for name, value in vars(module).copy().items()
        if type(value) is object and not (is_own(module.__name__) or is_of_pymw(module.__name__))
    }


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
    return next((module for module in candidates if has(module, name, obj)), "builtins")


def has(module: str, name: str, obj: Any) -> bool:
    """Return whether a module has this same object under a name, such as "Class.method"."""
    try:
        return attrgetter(name)(sys.modules[module]) is obj
    except (AttributeError, KeyError):
        return False


def dumps(
    value: Any,
    plain: bool = False,
    as_text: bool = False,
    shares_locks: bool = False,
    known: Container[int] = (),
) -> tuple[bytes, References]:
    """Pickle a value outside of a program's graph; return its references, too.

    Args:
        value: What to pickle.
        plain: Use only what Python 2 reads.
        as_text: Send the text of functions, for another version of Python.
        shares_locks: Refuse locks, which the program wants to share with its tasks.
        known: The ids of the named classes that the worker already has.

    Raises FunctionError for an object of PyMW's that cannot be pickled, otherwise whatever the value's own
    code raises.
    """
    stream = io.BytesIO()
    pickler = _PlainPickler(stream) if plain else Complete(stream, as_text, not shares_locks, known)
    try:
        pickler.dump(value)
    except Exception:
        pickler.met.explain()  # more helpful than an error about some lock
        raise
    return mapped_data.pickled(stream.getvalue(), pickler.met.stored), pickler.met
