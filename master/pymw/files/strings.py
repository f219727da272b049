"""Collects the strings that a task has, any of which may be a path.

    CONFIG = Config(table=Path("tables/a.csv"))         # "tables/a.csv", but not the field's name "table"
    def simulate(seed):
        return load(CONFIG.table, f"runs/{seed}.npy")   # "runs/" and ".npy"

Volunteers can read every file that these name, so strings that only a library has inside do not count.
"""

from __future__ import annotations

import ast
import dataclasses
import functools
import io
import os
import pickle
import sys
from collections import deque
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from enum import Enum
from pathlib import PurePath
from types import CodeType, FunctionType, MethodType, ModuleType
from typing import Any

from pymw_worker.formats import bundle

from pymw.programs import syntax
from pymw.programs.code_bundle import CodeBundle
from pymw.programs.graph.names import names_of
from pymw.programs.own_modules.module_origin import is_own, top_of
from pymw.programs.pickles.pickled_call import PickledCall
from pymw.programs.settings import handles

_WITHOUT_STRINGS = frozenset([type(None), bool, int, float, complex, bytes, bytearray, range])
# Modules whose classes only hold the program's values.
_OF_HOLDERS = frozenset(["argparse", "joblib", "pymw", "types"])
_MAX_OBJECTS = 10_000  # that are searched for libraries' objects with paths
_ARRAYS = (("numpy", "ndarray"), ("pandas", "Series"), ("pandas", "Index"))
# Code with these names starts programs, so each word of a string may be a path: "./sim -i input.dat".
_STARTS_PROGRAMS = frozenset(["subprocess", "system", "popen", "Popen", "check_call", "check_output"])


def of_function(code: CodeBundle) -> set[str]:
    """Return the strings in the code that a task can run, and in the variables that it can read."""
    contents = bundle.read(code.data)
    strings: set[str] = set()
    if code.program is None:
        strings.update(_literals(contents.function(), with_functions=True))
    else:
        codes = [reached.code for reached in code.program.snapshot.reached.codes]
        strings.update(in_values([*values_of(code), *codes]))
    for path in contents.modules():
        module = path.removesuffix(".py").removesuffix("/__init__").replace("/", ".")
        if module in code.modules:  # the worker imports it, and may read files then
            strings.update(_literals(contents.module(path), with_functions=code.program is None))
    if code.program is None or starts_programs(code):
        words = [word for string in strings for word in string.replace("=", " ").split()]
        strings.update(filter(looks_like_path, words))
    return strings


def values_of(code: CodeBundle) -> list[Any]:
    """Return a pickled function, and the values of the variables that it can read."""
    if code.program is None:
        return []
    readable = code.program.snapshot.variables.readable
    sent = code.program.sent.items()
    return [
        code.function,
        *(value for variable, value in sent if variable in readable and variable.name != "__file__"),
    ]


def starts_programs(code: CodeBundle) -> bool:
    """Return whether the code of a pickled function has one of the names that start programs."""
    return code.program is not None and not _STARTS_PROGRAMS.isdisjoint(code.program.snapshot.code.names)


def in_values(values: Iterable[Any], with_code: bool = True) -> Iterator[str]:
    """Yield the strings and paths in these values, and in everything that they hold.

    Without `with_code`, a function holds only its defaults and its closure.
    """
    pending = list(values)
    seen: dict[int, Any] = {}  # keeping the objects reserves their ids
    while pending:
        value = pending.pop()
        if type(value) in _WITHOUT_STRINGS or id(value) in seen:
            continue
        if isinstance(value, str):
            yield value
            continue
        seen[id(value)] = value
        with suppress(Exception):  # an object's own code may raise anything
            if with_code or type(value) is not FunctionType:
                pending.extend(_parts(value))
            elif is_own(value.__module__):
                pending += [value.__defaults__, *(cell.cell_contents for cell in value.__closure__ or ())]


def in_pickle(data: bytes) -> set[str]:
    """Return the strings of pickled arguments, without running their code; none if they cannot be read."""
    try:
        return set(in_values([_Reader(io.BytesIO(data)).load()]))
    except Exception:
        return set()


class _Reader(pickle.Unpickler):
    """Loads paths as they are, and all other classes and functions as holders of their arguments."""

    def find_class(self, module: str, name: str) -> Any:
        return PurePath if top_of(module) == "pathlib" else _Holder


class _Holder:
    """Stands for any object of a pickle, and keeps all that it is given."""

    values: list[Any]

    def __new__(cls, *values: Any, **keywords: Any) -> _Holder:
        holder = super().__new__(cls)
        holder.values = [values, keywords]
        return holder

    def __call__(self, *values: Any) -> _Holder:
        self.values.append(values)
        return self

    __setstate__ = __setitem__ = append = extend = __call__


def _parts(value: Any) -> Iterable[Any]:
    """Return the values that an object holds for the program."""
    if isinstance(value, os.PathLike):
        return [os.fspath(value)]
    if isinstance(value, list | tuple | set | frozenset | deque):
        return list(value)
    if isinstance(value, type | ModuleType):  # the snapshot has the variables that tasks read of them
        return ()
    if reduction := handles.reduced(value):  # the code that opens it again has its path
        _, (opener, _name) = reduction
        return [opener]
    if callable(value) or isinstance(value, CodeType):  # only now, because a connection is callable
        return _parts_of_callable(value)
    if isinstance(value, Mapping) and not isinstance(value, type(os.environ)):
        # In {"data": 1}, the key does not mean the folder of that name.
        keys = [key for key in value if not isinstance(key, str) or looks_like_path(key)]
        return [*keys, *value.values()]
    return _parts_of_library_object(value) or _attributes(value)


def _parts_of_callable(value: Any) -> Iterable[Any]:
    if isinstance(value, CodeType):
        return list(value.co_consts)
    if isinstance(value, PickledCall):
        return value.__reduce__()  # type: ignore[no-any-return]
    if isinstance(value, functools.partial):
        return value.func, value.args, value.keywords
    if isinstance(value, MethodType):
        return value.__func__, value.__self__
    if not isinstance(value, FunctionType):
        return _parts_of_library_object(value) or _attributes(value)
    if not is_own(value.__module__):
        return ()
    names = names_of(value.__code__).read - {"__file__"}
    variables = [value.__globals__.get(name) for name in names]
    for cell in value.__closure__ or ():
        with suppress(ValueError):  # it is empty
            variables.append(cell.cell_contents)
    return value.__code__, value.__defaults__, value.__kwdefaults__, variables


def _parts_of_library_object(value: Any) -> list[Any]:
    """Return the texts in an array or a table, or the path of a compiled library."""
    if _is_of(value, "numpy", "ndarray"):
        may_have_text = value.dtype.kind in "UOTV"
        return [value.tolist()] if may_have_text else []
    if _is_of(value, "pandas", "Series") or _is_of(value, "pandas", "Index"):
        return [value.to_numpy()]
    if _is_of(value, "pandas", "DataFrame"):
        return [value.index, *(column for _, column in value.items())]
    if _is_of(value, "ctypes", "CDLL"):
        return [value._name]
    if _is_of(value, "ctypes", "_CFuncPtr"):
        return [value._objects]  # these have its library
    return []


def is_compiled_library(value: Any) -> bool:
    """Return whether a value is a compiled library or one of its functions, which travel as its path."""
    return _is_of(value, "ctypes", "CDLL") or _is_of(value, "ctypes", "_CFuncPtr")


def is_table(value: Any) -> bool:
    """Return whether a value is a DataFrame or a Series."""
    return _is_of(value, "pandas", "Series") or _is_of(value, "pandas", "DataFrame")


def has_key(value: Any, key: Any) -> bool:
    """Return whether a value is a dictionary or a table that has a key or a column of this name."""
    return (isinstance(value, dict) or (is_table(value) and isinstance(key, str))) and key in value


def item_of(value: Any, key: Any) -> Any:
    """Return the item or the column that `has_key` has found."""
    return value[key]


def elements_of_array(value: Any, most: int) -> list[Any] | None:
    """Return the elements of an array with one dimension, a Series or an Index; None for other values."""
    is_array = any(_is_of(value, *kind) for kind in _ARRAYS)
    return value.tolist() if is_array and value.ndim == 1 and len(value) <= most else None


def is_function(value: Any) -> bool:
    """Return whether a value is a function or a method in Python."""
    return isinstance(value, FunctionType | MethodType)


def holds_values(value: Any) -> bool:
    """Return whether an object is of the program's classes, or of a class that only holds its values."""
    module = type(value).__module__
    return is_own(module) or top_of(module) in _OF_HOLDERS or dataclasses.is_dataclass(value)


def has_column(value: Any, name: str) -> bool:
    """Return whether an attribute of this name is a column of a table, or a field of one of its rows."""
    return not isinstance(value, dict) and not hasattr(type(value), name) and has_key(value, name)


def is_collection(value: Any) -> bool:
    """Return whether a loop over a value can be repeated, and runs none of the program's code."""
    is_plain = isinstance(value, list | tuple | set | frozenset | deque | dict | range)
    return is_plain or any(_is_of(value, *kind) for kind in _ARRAYS)


def _is_of(value: Any, module: str, class_name: str) -> bool:
    return isinstance(value, getattr(sys.modules.get(module), class_name, ()))


def _attributes(value: Any) -> list[Any]:
    """Return the attributes of an instance of the program's classes, or of a class that only holds values."""
    if not holds_values(value):
        return []
    if _chooses_its_state(value):
        return _state_of(value)
    attributes = list(getattr(value, "__dict__", {}).values())
    for cls in type(value).__mro__:
        attributes += [getattr(value, name, None) for name in vars(cls).get("__slots__", ())]
    return attributes


def _chooses_its_state(value: Any) -> bool:
    """Return whether a class decides what is pickled of its objects, as one does that drops its pool."""
    methods = ("__getstate__", "__reduce__", "__reduce_ex__")
    has_own = any(name in vars(cls) for cls in type(value).__mro__[:-1] for name in methods)
    return has_own and not isinstance(value, Enum)  # a member's pickle may have only its name


def _state_of(value: Any) -> list[Any]:
    """Return what a pickle has of an object: the arguments that create it, and its state."""
    reduction = value.__reduce_ex__(pickle.HIGHEST_PROTOCOL)
    parts = [] if isinstance(reduction, str) else list(reduction[1:3])
    # The keys of a state are the names of attributes.
    return [list(part.values()) if isinstance(part, dict) else part for part in parts]


def in_library_objects(values: Iterable[Any]) -> dict[str, str]:
    """Return the strings that libraries' objects in these values travel with, and the class that has each."""
    classes = {}
    pending = [(value, "") for value in values]
    seen: dict[int, Any] = {}  # keeping the objects reserves their ids
    while pending and len(seen) < _MAX_OBJECTS:
        value, holder = pending.pop()
        if isinstance(value, str) and holder:
            classes[value] = holder
        if type(value) in _WITHOUT_STRINGS or isinstance(value, str) or id(value) in seen:
            continue
        seen[id(value)] = value
        with suppress(Exception):  # an object's own code may raise anything
            if _is_library_object(value):
                pending += [(part, type(value).__name__) for part in _state_of(value)]
            elif not isinstance(value, FunctionType):
                pending += [(part, holder) for part in _parts(value)]
    return classes


def _is_library_object(value: Any) -> bool:
    package = top_of(type(value).__module__)
    is_known = package in sys.stdlib_module_names or package in ("numpy", "pandas")
    return not (is_known or isinstance(value, type) or holds_values(value))


def looks_like_path(string: str) -> bool:
    """Return whether a string is more than a word, which may be the name of a folder by chance."""
    return "." in string or "/" in string


def _literals(source: bytes, with_functions: bool) -> Iterator[str]:
    """Yield the string literals that importing a module uses; `with_functions`, those in functions too."""
    try:
        pending: list[ast.AST] = [syntax.parse(source)]
    except (SyntaxError, ValueError):  # it is for another version of Python
        return
    while pending:
        node = pending.pop()
        if isinstance(node, ast.Constant) and isinstance(node.value, str):
            yield node.value
        is_function = isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef | ast.Lambda)
        is_main_part = isinstance(node, ast.If) and "__main__" in ast.unparse(node.test)
        if not is_main_part and (with_functions or not is_function):
            pending += ast.iter_child_nodes(node)
