"""Functions with a state, which is reset for each call.

A worker loads a function once and calls it many times. That is right for code, and wrong for objects that a
call may change: the object of a bound method, the variables around a function, the arguments of a partial. A
process pool of the standard library sends these with each call, so that no call sees another one's changes.
Here they are sent once, as a pickle within the function's pickle, which each call loads again. All calls
share the functions, classes and modules in it: objects that belong to a module live as long as its process.
"""

from __future__ import annotations

import builtins
import dis
import functools
import io
import sys
from collections.abc import Callable
from types import (
    BuiltinFunctionType,
    CellType,
    CodeType,
    FunctionType,
    MethodType,
    ModuleType,
    SimpleNamespace,
)
from typing import Any

from pymw.programs import own_annotations, pickling, rebuilding, synchronizers
from pymw.programs.by_value import is_by_value
from pymw.programs.changes import immutable
from pymw.programs.changes.function_state import Snapshot

_ATTRIBUTES = ("__name__", "__qualname__", "__module__", "__doc__")
_NOTHING = object()
_NOTHING_DONE = (lambda: None).__code__
_SHARED = (FunctionType, rebuilding.CACHED)  # shared by all calls, unless they have a state
_CONTAINERS = (list, dict, set)
_Variables = list[tuple[FunctionType, dict[str, Any]]]  # a module's: one of its functions, and their values


def anew(function: Callable[..., Any]) -> Callable[..., Any]:
    """Return the function itself, or if it has a state, a function that reloads the state for each call.

    Raises whatever pickling the state raises.
    """
    return _Anew(function) if has_state(function) else function


def has_state(value: Any) -> bool:
    """Return whether a call may change an object that is sent with a function.

    Unknown objects count as a state. Defaults and attributes of a function that a module has under its name
    belong to that module.
    """
    return _has_state(value, set())


def _has_state(value: Any, seen: set[int]) -> bool:
    if isinstance(value, type | ModuleType) or id(value) in seen or _is_of_module(value):
        return False
    if not isinstance(value, FunctionType):
        parts = immutable.parts(value)
        return parts is None or any(_has_state(part, seen) for part in parts)
    seen.add(id(value))
    if rebuilding.is_dispatcher(value):
        return False
    if "<" in value.__qualname__:
        own = [*(value.__defaults__ or ()), *(value.__kwdefaults__ or {}).values()]
        if any(_has_state(part, seen) for part in own) or vars(value).keys() - {"__wrapped__"}:
            return True
    return _assigns(value.__code__, frozenset(value.__code__.co_freevars)) or any(
        _has_state(value, seen) for value in map(_contents, value.__closure__ or ()) if value is not _NOTHING
    )


def _is_of_module(function: Any) -> bool:
    """Return whether workers import a function by its name, with everything around it."""
    module, name = getattr(function, "__module__", None), getattr(function, "__qualname__", None)
    found: Any = sys.modules.get(module) if isinstance(module, str) and isinstance(name, str) else None
    if found is None or is_by_value(found.__name__):
        return False
    for part in str(name).split("."):
        found = getattr(found, part, None)
    return found is function


def _contents(cell: CellType) -> Any:
    try:
        return cell.cell_contents
    except ValueError:  # the variable has no value yet
        return _NOTHING


@functools.lru_cache(maxsize=4096)
def _assigns(code: CodeType, variables: frozenset[str]) -> bool:
    """Return whether code assigns to one of these outer variables, as `nonlocal` allows."""
    if not variables:
        return False
    if any(
        step.opname in ("STORE_DEREF", "DELETE_DEREF") and step.argval in variables
        for step in dis.get_instructions(code)
    ):
        return True
    inner = (constant for constant in code.co_consts if isinstance(constant, CodeType))
    return any(_assigns(one, variables.intersection(one.co_freevars)) for one in inner)


class _Anew:
    """Pickled as a function that loads another one, with its state, for each call."""

    def __init__(self, function: Callable[..., Any]) -> None:
        self._function = function
        self.__name__ = getattr(function, "__name__", type(function).__name__)

    def __call__(self, /, *args: Any, **kwargs: Any) -> Any:
        return self._function(*args, **kwargs)

    def __reduce__(self) -> Any:
        state, pickler = self._dumped([])
        if variables := _variables_with(pickler.changeable, self._function):
            state, pickler = self._dumped(variables)
        named = [sys.modules[name] for name in sorted(pickler.met.modules) if not is_by_value(name)]
        names = {}
        if isinstance(self._function, FunctionType):
            names = {name: getattr(self._function, name) for name in _ATTRIBUTES}
        return _caller, (state, [*pickler.shared, *named], names)

    def _dumped(self, variables: _Variables) -> tuple[bytes, _StatePickler]:
        stream = io.BytesIO()
        pickler = _StatePickler(stream)
        try:
            pickler.dump((self._function, variables))
        except Exception:
            pickler.met.explain()
            raise
        return stream.getvalue(), pickler


# Not part of the pickle, so that volunteers do not need this module.
_Anew.__module__ = "builtins"


class _StatePickler(pickling.ByValue):
    """Writes a state.

    shared: objects that are the same for all calls; the pickle has only their numbers. changeable: all other
    objects, by id.
    """

    def __init__(self, file: Any) -> None:
        super().__init__(file)
        self.shared: list[Any] = []
        self._numbers: dict[int, int] = {}
        self.changeable: dict[int, Any] = {}

    def persistent_id(self, obj: Any) -> int | None:
        """Return the number of a shared object; None for others."""
        kind = type(obj)
        if kind in immutable.ATOMS or kind is tuple:  # all objects have the same empty tuple in their pickles
            return None
        if kind in _CONTAINERS:
            self.changeable[id(obj)] = obj  # kept alive, so that no other object gets the same id
            return None
        if id(obj) in self._numbers:
            return self._numbers[id(obj)]
        if kind in _SHARED:
            # Other functions may assign to the variables around it.
            is_shared = not (has_state(obj) or (getattr(obj, "__closure__", None) and not _is_of_module(obj)))
        elif kind in (BuiltinFunctionType, MethodType):
            is_shared = isinstance(obj.__self__, ModuleType | None) or immutable.home_of(obj) is not None
        else:
            is_shared = isinstance(obj, type | ModuleType)
        if is_shared:
            return self._share(obj)
        self.changeable[id(obj)] = obj  # kept alive, so that no other object gets the same id
        return None

    def _share(self, obj: Any) -> int:
        number = self._numbers[id(obj)] = len(self.shared)
        self.shared.append(obj)  # this also keeps it alive, so that no other object gets the same id
        return number

    def reducer_override(self, obj: Any) -> Any:
        if type(obj) is CellType:
            # Unlike cloudpickle, keep variables shared that several functions use.
            contents = _contents(obj)
            made = _make_variable, ()
            return made if contents is _NOTHING else (*made, [contents], None, None, _set_variable)
        if type(obj) is FunctionType:
            self._own.update((id(one), one) for one in synchronizers.of_definition(obj))
            state = {"__defaults__": obj.__defaults__, "__kwdefaults__": obj.__kwdefaults__}
            plain = _without_state(obj)
            self._share(plain)
            made_of = plain, obj.__closure__, obj.__name__, obj.__qualname__
            return _make_function, made_of, (state, vars(obj)), None, None, _set_function
        return super().reducer_override(obj)


def _variables_with(parts: dict[int, Any], function: Callable[..., Any]) -> _Variables:
    """Return the program's global variables that lead to a part of the state, and must stay the same object.

    parts: the objects in the state, by id.
    """
    found: _Variables = []
    for module, names in Snapshot(function, reads=False).used.items():
        if not is_by_value(module):
            continue
        defined = vars(sys.modules[module])
        values = {
            name: defined[name] for name in names if name in defined and _leads_to(parts, defined[name])
        }
        if values:
            owner = FunctionType(_NOTHING_DONE, defined)
            owner.__module__, owner.__qualname__ = module, "<state>"
            found.append((owner, values))
    return found


def _leads_to(parts: dict[int, Any], value: Any) -> bool:
    if type(value) in immutable.ATOMS or isinstance(value, FunctionType | type | ModuleType):
        return False
    pickler = _StatePickler(SimpleNamespace(write=len))
    try:
        pickler.dump(value)
    except Exception:  # it cannot be sent either
        return False
    return not parts.keys().isdisjoint(pickler.changeable)


def _without_state(function: FunctionType) -> FunctionType:
    """Return a function with the same code and globals, whose outer variables have no values."""
    variables = tuple(CellType() for _ in function.__code__.co_freevars)
    plain = FunctionType(function.__code__, function.__globals__, function.__name__, None, variables)
    plain.__module__ = function.__module__
    plain.__doc__ = function.__doc__
    plain.__annotations__ = own_annotations.of(function)
    plain.__qualname__ = f"<state>.{function.__qualname__}"  # not a name in the module
    return plain


def _travelling(define: Callable[[], tuple[FunctionType, ...]]) -> tuple[FunctionType, ...]:
    """Return functions that are sent by value, and that tracebacks omit like the worker's own."""
    names = {"__name__": "pymw_worker.state", "__builtins__": builtins}
    found = FunctionType(define.__code__, names)()
    for function in found:
        function.__annotations__ = {}
    return tuple(found)


@_travelling
def _functions() -> Any:
    def caller(state: Any, shared: Any, names: Any) -> Any:
        import io  # noqa: PLC0415
        import pickle  # noqa: PLC0415

        class Unpickler(pickle.Unpickler):
            def persistent_load(self, number):  # type: ignore[no-untyped-def]
                return shared[number]

        def call(*args, **kwargs):  # type: ignore[no-untyped-def]
            function, variables = Unpickler(io.BytesIO(state)).load()
            for owner, values in variables:
                kept = owner.__globals__.get("__pymw_kept__", ())  # by pool.variables
                owner.__globals__.update({name: values[name] for name in values if name not in kept})
            return function(*args, **kwargs)

        for name, value in names.items():
            setattr(call, name, value)
        return call

    def make_variable() -> Any:
        import types  # noqa: PLC0415

        return types.CellType()

    def set_variable(variable: Any, value: Any) -> None:
        (variable.cell_contents,) = value

    def make_function(plain: Any, variables: Any, name: Any, full_name: Any) -> Any:
        import types  # noqa: PLC0415

        function = types.FunctionType(plain.__code__, plain.__globals__, name, None, variables)
        for attribute in ("__module__", "__doc__", "__annotations__"):
            setattr(function, attribute, getattr(plain, attribute))
        function.__qualname__ = full_name
        return function

    def set_function(function: Any, state: Any) -> None:
        for name, value in state[0].items():
            setattr(function, name, value)
        function.__dict__.update(state[1])

    return caller, make_variable, set_variable, make_function, set_function


_caller, _make_variable, _set_variable, _make_function, _set_function = _functions
