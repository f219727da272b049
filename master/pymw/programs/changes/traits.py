"""Takes a callable apart, and gives each part a digest, so that a run can say which one has changed.

    master.map(partial(model.fit, steps=100), seeds)

The wrapped function is `Model.fit`, and `model` and `steps` are bound arguments. These digests count for no
key. Those of values leave out the code of the program's classes and functions: after an edit of `Model`, the
code has changed, and `model` is still the same argument.
"""

from __future__ import annotations

import hashlib
import inspect
import marshal
import os
from collections.abc import Iterator
from contextlib import suppress
from functools import partial
from types import BuiltinFunctionType, FunctionType, MethodType, ModuleType
from typing import Any, NamedTuple

from pymw_worker.formats import bundle as bundle_format
from pymw_worker.formats import container

from pymw.programs.bundles import partials
from pymw.programs.bundles.several_calls import SeveralCalls
from pymw.programs.changes import code_keys, fingerprint
from pymw.programs.changes.immutable import ATOMS
from pymw.programs.changes.key_pickler import Hashing, KeyPickler, ProgramKeyPickler
from pymw.programs.code_bundle import CodeBundle
from pymw.programs.command import Command
from pymw.programs.graph.definitions import is_definition
from pymw.programs.graph.program import Program, name_of
from pymw.programs.graph.variables import CALLED

# The labels of parts are the words by which a message names them.
OWN_CODE = "its code"
VARIABLE = "the variable "
SETTING = "the setting "
FILE = "the file "

_SHORT = 8  # bytes of a part's digest
_LONG = 16  # of an argument's
_UNKNOWN = "?"


class Wrapped(NamedTuple):
    """The function inside PyMW's wrappers, partials and bound methods, and the arguments that these bind."""

    function: Any
    args: tuple[Any, ...]
    keywords: dict[str, Any]

    @property
    def name(self) -> str:
        """The name by which people know it."""
        return name_of(self.function)

    @property
    def full_name(self) -> str:
        """The name with its module and its class. All lambdas of one scope have the same."""
        qualified = getattr(self.function, "__qualname__", None)
        return f"{getattr(self.function, '__module__', '')}.{qualified}" if qualified else self.name

    @property
    def parameters(self) -> list[str]:
        """The names of its positional parameters; none if it is not written in Python."""
        function = self.function
        if type(function) is FunctionType:  # another object may have any attribute, also __wrapped__
            function = inspect.unwrap(function, stop=lambda each: type(each) is not FunctionType)
        if type(function) is not FunctionType:
            return []
        return list(function.__code__.co_varnames[: function.__code__.co_argcount])

    @property
    def is_anonymous(self) -> bool:
        """Whether other functions may have the same full name, as lambdas and closures do."""
        return type(self.function) is FunctionType and not is_definition(self.function)


def without_wrappers(function: Any) -> tuple[Any, tuple[Any, ...], dict[str, Any]]:
    """Return the user's callable inside PyMW's wrappers and partials, and the arguments that these bind."""
    args: tuple[Any, ...] = ()
    keywords: dict[str, Any] = {}
    while True:
        if isinstance(function, SeveralCalls):
            function = function.function
        elif type(function) is FunctionType and function in partials.wrapped:
            function = partials.wrapped[function]
        elif isinstance(function, partial):
            function, args, keywords = function.func, function.args + args, function.keywords | keywords
        else:
            return function, args, keywords


def wrapped_in(called: Any) -> Wrapped:
    """Take any callable apart. An instance that is called is an argument of its class."""
    function, args, keywords = without_wrappers(called)
    if type(function) is MethodType:
        return Wrapped(function.__func__, (function.__self__, *args), keywords)
    if type(function) is BuiltinFunctionType and not isinstance(function.__self__, ModuleType | None):
        return Wrapped(function, (function.__self__, *args), keywords)
    if hasattr(function, "__name__"):
        return Wrapped(function, args, keywords)
    return Wrapped(type(function), (function, *args), keywords)


def _token_of_definition(obj: Any) -> bytes | None:
    return f"d{obj.__module__}.{obj.__qualname__}".encode() if is_definition(obj) else None


class _ArgumentPickler(KeyPickler):
    """Writes only the names of the program's classes and functions."""

    def persistent_id(self, obj: Any) -> Any:
        return (callable(obj) and _token_of_definition(obj)) or super().persistent_id(obj)


class _VariablePickler(ProgramKeyPickler):
    """Does the same for the variables of a snapshot."""

    def persistent_id(self, obj: Any) -> Any:
        return (callable(obj) and _token_of_definition(obj)) or super().persistent_id(obj)


def of_argument(value: Any) -> str:
    """Return the digest of an argument. If it cannot have one, it equals no other argument."""
    if type(value) in ATOMS:
        return hashlib.sha256(marshal.dumps(value, 2)).digest()[:_LONG].hex()
    try:
        return Hashing(_ArgumentPickler).hash(value)[:_LONG].hex()
    except Exception:
        return os.urandom(_LONG).hex()


def _digest(value: Any, make_pickler: Any = _ArgumentPickler) -> str:
    try:
        return Hashing(make_pickler).hash(value)[:_SHORT].hex()
    except Exception:
        return _UNKNOWN


def of_own_code(function: Any) -> str:
    """Return the digest of a wrapped function, without its variables and the functions that it calls."""
    if isinstance(function, Command):
        return _digest(function.words)
    if type(function) is FunctionType:
        return _digest(code_keys.by_instructions(function.__code__))
    return _digest(function)


def _by_parameter(function: FunctionType, defaults: tuple[Any, ...]) -> dict[str, Any]:
    code = function.__code__
    names = code.co_varnames[: code.co_argcount]
    return dict(zip(reversed(names), reversed(defaults), strict=False))


def enclosed(function: FunctionType) -> dict[str, Any]:
    """Return what a lambda or a closure has besides its code and its globals, by name."""
    code = function.__code__
    values = _by_parameter(function, function.__defaults__ or ())
    values.update(function.__kwdefaults__ or {})
    values.update(vars(function))
    for name, cell in zip(code.co_freevars, function.__closure__ or (), strict=True):
        with suppress(ValueError):  # the cell is empty
            values[name] = cell.cell_contents
    return values


def of_parts(wrapped: Wrapped, bundle: CodeBundle, has_cells: bool = True) -> dict[str, str]:
    """Return the digests of all that counts for a function's key, except bound arguments, by their labels.

    Args:
        has_cells: Whether the variables that it encloses are in the bundle, and not in its calls.
    """
    found = [(OWN_CODE, of_own_code(wrapped.function))]
    if has_cells and wrapped.is_anonymous:
        found += [(VARIABLE + name, _digest(value)) for name, value in enclosed(wrapped.function).items()]
    if bundle.program is not None:
        found += _of_program(bundle.program, wrapped)
        found += [(SETTING + name, key) for name, key in fingerprint.of_settings(bundle.settings).items()]
        found.append(("the version of Python", bundle.python))
    elif not (wrapped.args or wrapped.keywords or isinstance(wrapped.function, Command)):
        found.append(("its source", bundle.identity[:_SHORT].hex()))  # that of a partial has its arguments
    found += _of_members(bundle)
    parts: dict[str, str] = {}
    for label, digest in sorted(found):
        parts[label] = parts.get(label, "") + digest
    return parts


def _of_program(program: Program, wrapped: Wrapped) -> Iterator[tuple[str, str]]:
    snapshot = program.snapshot
    for (_, name), definition in snapshot.definitions.by_name.items():
        label = OWN_CODE if definition is wrapped.function else f"the code of {name}"
        yield label, _digest(definition, partial(ProgramKeyPickler, snapshot=snapshot))
    pickler = partial(_VariablePickler, snapshot=snapshot)
    for variable, value in program.sent.items():
        if variable == CALLED or variable not in snapshot.variables.readable:
            continue
        label = VARIABLE + variable.display_name()
        owner = snapshot.definitions.functions.get(variable._replace(name="__code__"))
        if owner is not None and variable.name == "__defaults__" and type(value) is tuple:
            for name, default in _by_parameter(owner, value).items():
                yield f"{label}.{name}", _digest(default, pickler)
        else:
            yield label, _digest(value, pickler)


def _of_members(bundle: CodeBundle) -> Iterator[tuple[str, str]]:
    archive = container.read(bundle.data, bundle_format.KIND)
    for name, member in archive.members.items():
        if name.startswith(bundle_format.MODULES) and name.endswith(".py"):
            path = name.removeprefix(bundle_format.MODULES).removesuffix(".py").removesuffix("/__init__")
            digest = fingerprint.of_module(archive.read(name))
            yield f"the module {path.replace('/', '.')}", digest[:_SHORT].hex()
        elif name != "function":
            yield FILE + name.partition("/")[2], member.digest[: 2 * _SHORT]
    for file in bundle.large:
        yield FILE + file.name, file.sha256[: 2 * _SHORT]
