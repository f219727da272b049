"""Decides which attributes of modules and classes a traversal for strangers follows.

    import lab                         # lab.py has RATE, PATIENTS, and functions that read either
    def grow(x, options):
        return x * lab.RATE * getattr(options, options.kind)

Own workers get all of lab, and PATIENTS counts for a run's key, because of that `getattr`. Strangers get only
RATE. The rule is that of the script: a global counts if a function of its module names it, or if code that
has the module as an object does.

A computed name leads to no variable. But it may lead to any function or class of a module that the code uses
as a whole, as in `getattr(models, kind)`, and these need the variables that they name.
"""

from __future__ import annotations

import dis
import sys
from collections.abc import Collection, Iterator
from functools import lru_cache
from itertools import pairwise
from types import CodeType, FunctionType, ModuleType
from typing import Any, NamedTuple

from pymw.programs.graph.instructions import Lookup, loads_string, parts_of
from pymw.programs.graph.names import names_of, takes_attribute
from pymw.programs.graph.search import Attribute, Postponed
from pymw.programs.graph.snapshot import Snapshot
from pymw.programs.graph.visit_modules import used_submodules
from pymw.programs.own_modules import imported, library_hooks, module_origin
from pymw.programs.own_modules.module_origin import is_own

# By module, the functions that find code by its full name, as in pydoc.locate("models.Ricker").
_FINDERS = {"pydoc": "locate", "pkgutil": "resolve_name", "runpy": "run_module"}
# The modules of base classes that read no attributes of their subclasses, except special ones.
_PLAIN_BASES = ("abc", "typing")


class Requested(NamedTuple):
    """The modules that something other than the task's code leads to.

    Attributes:
        whole: Those in the option `modules`, whose variables all travel. A package includes its modules.
        entered: Those whose functions a library may call, because a setting or a string names the module.
    """

    whole: frozenset[str] = frozenset()
    entered: frozenset[str] = frozenset()


class NamedAttributes:
    """The attributes that the code in a snapshot can read by name, as far as the traversal has come."""

    def __init__(self, snapshot: Snapshot, requested: Requested) -> None:
        self._snapshot = snapshot
        self._requested = requested
        code = snapshot.code
        self._names = code.late_names.copy()  # of attributes
        self._globals: dict[str, set[str]] = {}  # by module: those that its own functions name
        self._used_whole: set[str] = set()
        self._evaluating: set[str] = set()  # the modules whose functions compute the names of their globals
        for function in snapshot.reached.codes:
            names = names_of(function.code)
            self._globals.setdefault(function.module, set()).update(names.globals, names.assigned_globals)
            self._used_whole |= names.used_whole | _imports_used_whole(function.code)
            self._names |= names.attributes
            if Lookup.ATTRIBUTE in code.lookups:  # as in `for name in ("LOW", "HIGH")`
                self._names |= names.keywords
            if Lookup.GLOBAL in names.lookups:
                self._evaluating.add(function.module)
                self._globals[function.module] |= names.all | names.keywords
        self._as_objects = snapshot.modules.as_objects | used_submodules(snapshot)
        self._entered = self._entered_modules()

    def includes(self, postponed: Postponed) -> bool:
        """Return whether the traversal takes a step."""
        step = postponed.step
        if not isinstance(step, Attribute):
            return self._includes_other(postponed.name)
        module = step.owner.module
        if _is_compiled(module) or not self._requested.whole.isdisjoint(module_origin.prefixes(module)):
            return True
        if step.owner.path:
            return step.name in self._names or _may_library_read(step.owner.obj, step.name)
        return self._includes_global(module, step.name, step.value)

    def _includes_other(self, name: str) -> bool:
        """Return whether to take a step that is not an attribute, such as a lazy import."""
        code = self._snapshot.code
        if name in code.names or name in self._names:
            return True
        return name.startswith("__") and Lookup.ATTRIBUTE in code.lookups

    def _includes_global(self, module: str, name: str, value: Any) -> bool:
        code = self._snapshot.code
        if name in self._globals.get(module, ()) or name in code.late_names:
            return True
        if name.startswith("__") and name.endswith("__"):  # Python itself calls a module's __getattr__
            return True
        is_entered = module in self._entered
        if name in self._names and (is_entered or module in self._as_objects or code.imports_by_name):
            return True
        is_code = issubclass(type(value), type | ModuleType) or imported.is_code(value)
        return is_code and (is_entered or name in library_hooks.names_in(module))

    def _entered_modules(self) -> set[str]:
        """Return the modules of which the task may call any function, or use any class."""
        code, modules = self._snapshot.code, self._snapshot.modules
        computes_attributes = Lookup.ATTRIBUTE in code.lookups
        has_finder = any(
            name in code.names for module, name in _FINDERS.items() if module in modules.libraries
        )
        if has_finder or (computes_attributes and Lookup.MODULE in code.lookups):
            return set(modules.imported)
        entered = self._evaluating | self._requested.entered
        if not computes_attributes:
            return entered
        entered |= modules.passed_on
        entered |= {name for name in self._as_objects if name.rpartition(".")[2] in self._used_whole}
        for variable, pickled in self._snapshot.variables.pickled.items():
            # Of a module inside a list or an object, the code's names tell nothing.
            if type(pickled.value) is not ModuleType or variable.name in self._used_whole:
                entered |= pickled.dependencies.module_objects
        for name in modules.imported:  # as for getattr(getattr(package, module_name), function_name)
            if not entered.isdisjoint(module_origin.prefixes(name)):
                entered.add(name)
        return entered


@lru_cache(maxsize=1 << 12)
def _imports_used_whole(code: CodeType) -> frozenset[str]:
    """Return the last names of the modules that a function imports, and uses not only as in `lab.RATE`."""
    steps = list(_steps_of(code))
    whole_locals = set()
    imports = []  # pairs of a name and the local variable that gets it
    for step, following in pairwise(steps):
        if step.opname in ("IMPORT_NAME", "IMPORT_FROM") and following.opname.startswith("STORE_"):
            imports.append((module_origin.top_of(step.argval), following.argval))
        elif step.opname.startswith(("LOAD_FAST", "LOAD_DEREF")) and not takes_attribute(following):
            whole_locals.add(step.argval)
    names = {name for name, local in imports if local in whole_locals}
    if not names_of(code).all.isdisjoint(("import_module", "__import__")):  # as in import_module("models")
        names.update(step.argval.rpartition(".")[2] for step in filter(loads_string, steps))
    return frozenset(names)


def _steps_of(code: CodeType) -> Iterator[dis.Instruction]:
    """Yield the instructions of a function, and then those of its inner functions and comprehensions."""
    cells = code.co_cellvars + code.co_freevars
    for step in dis.get_instructions(code):
        is_cell = step.opname.startswith("LOAD_FAST") and step.argval in cells  # as LOAD_CLOSURE before 3.13
        if step.opname != "EXTENDED_ARG" and not is_cell:
            yield from parts_of(step)
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from _steps_of(constant)


def has_library_base(cls: type) -> bool:
    """Return whether a class inherits methods from a library, or from a type such as `dict`."""
    return bool(_library_bases(cls))


def _library_bases(cls: type) -> list[type]:
    bases = [base for base in cls.__mro__[:-1] if not is_own(base.__module__)]
    return [base for base in bases if base.__module__ not in _PLAIN_BASES]


def _may_library_read(cls: type, name: str) -> bool:
    """Return whether a library may read a class's attribute, as `json` reads an encoder's item_separator."""
    if name in getattr(cls, "__dataclass_fields__", ()):
        return True
    bases = _library_bases(cls)
    if bases and name.startswith("_"):  # such as the _fields of a named tuple
        return True
    return any(name in _names_in_class(base) for base in bases)


def _names_in_class(cls: type) -> Collection[str]:
    """Return a library class's attributes, with the names and strings in its methods."""
    attributes = vars(cls).copy()
    names = {*attributes, *attributes.get("__annotations__", ())}
    for value in attributes.values():
        function: Any = value.fget if type(value) is property else value
        function = function.__func__ if type(function) in (classmethod, staticmethod) else function
        if type(function) is FunctionType:
            names.update(function.__code__.co_names)
            names.update(text for text in function.__code__.co_consts if type(text) is str)
    return names


def _is_compiled(module: str) -> bool:
    """Return whether a module is machine code, in which no names can be seen."""
    spec = getattr(sys.modules.get(module), "__spec__", None)
    return spec is not None and module_origin.is_extension(spec)
