"""Finds the variables that a call can reach, and pickles each of them.

Of __main__ and other modules that are sent by value, these are the variables that reached code names, or all
if it computes names. Of the program's other modules they are all variables, however code may get at them.
"""

from __future__ import annotations

import abc
import sys
import types
from abc import ABCMeta
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from enum import EnumMeta
from functools import partial
from types import CodeType, FunctionType, ModuleType
from typing import Any, NamedTuple

from pymw_worker.task_process import absent
from pymw_worker.task_process.program_state import CALLED, Deleted

from pymw.programs.changes.watch import Watch
from pymw.programs.graph import references
from pymw.programs.graph.names import NAME, OF_GLOBALS, OF_MODULES, OF_OBJECTS, names_of
from pymw.programs.graph.references import Pickler, Variable
from pymw.programs.own_modules import imported, module_origin, source_imports
from pymw.programs.own_modules.by_value import is_by_value
from pymw.programs.own_modules.module_origin import is_own, top_of
from pymw.programs.own_modules.shipped_modules import imports_of
from pymw.programs.pickles import for_other_python, own_annotations, rebuilding
from pymw.programs.pickles.pickled_call import PickledCall
from pymw.programs.pickles.synchronizers import contents
from pymw.programs.settings import handles

Path = tuple[str | int, ...]
# What Python adds to modules and classes while they are used.
_BOOKKEEPING = frozenset((*own_annotations.NAMES, "__slotnames__", "__warningregistry__", "_abc_impl"))
_LAZY = getattr(types, "LazyImportType", None)  # what `lazy import` assigns until a name is used: PEP 810
_INNER = ("__wrapped__", "__func__", "func", "fget", "fset", "fdel")  # of descriptors and decorators
_STANDARD = sys.stdlib_module_names  # its decorators keep nothing of the program but the function


class Reading(NamedTuple):
    """A variable's value, pickled as a list with one element.

    Attributes:
        pickler: Knows what the pickle refers to.
        objects: All objects in the value, by id.
        error: Why it cannot be pickled.
    """

    value: Any
    data: bytes
    pickler: Pickler
    objects: dict[int, Any]
    error: BaseException | None = None


class Roots(NamedTuple):
    """The dependencies of pickled values.

    Attributes:
        named: The program's functions and classes that they refer to by name.
        codes: The code of their other functions, each with its module.
        modules: The modules that they name.
        module_objects: The modules that are themselves among the values.
    """

    named: tuple[Any, ...] = ()
    codes: tuple[tuple[str, CodeType], ...] = ()
    modules: frozenset[str] = frozenset()
    module_objects: frozenset[str] = frozenset()

    @staticmethod
    def of(pickler: Pickler) -> Roots:
        """Return those of what a pickler has written."""
        modules = frozenset(pickler.met.modules)
        return Roots(
            (*pickler.named.values(),), (*pickler.codes,), modules, frozenset(pickler.module_objects)
        )

    @staticmethod
    def joined(several: Iterable[Roots]) -> Roots:
        """Return all that several have."""
        found = dict.fromkeys(several)
        named = {id(obj): obj for one in found for obj in one.named}
        codes = dict.fromkeys(code for one in found for code in one.codes)
        modules, objects = (frozenset().union(*(one[field] for one in found)) for field in (2, 3))
        return Roots((*named.values(),), (*codes,), modules, objects)


def read(value: Any, as_text: bool, is_guess: bool = False) -> Reading:
    """Pickle a variable's value. With `is_guess`, one that cannot be sent raises an error when it is used."""
    pickler = Pickler(as_text=as_text)
    pickler.refuses_pymw = is_guess
    try:
        data = pickler.dumps([value])
    except (Exception, SystemExit) as error:
        if is_guess:
            why = RuntimeError(f"it is in a variable of the program that cannot be sent: {error}")
            return read(PickledCall(absent.stand_in, f"a {type(value).__name__}", why), as_text)
        if handles.find(one for one in pickler.met.functions if references.home_of(one) is None):
            return read(value, as_text)
        return Reading(value, b"", pickler, {}, error.with_traceback(None))
    return Reading(value, data, pickler, pickler.finish())


class Reach:
    """Everything that a function, and the roots of some arguments, can reach at one moment.

    Attributes:
        readings: By variable, in the order in which they were found.
        needed: The variables without which the function cannot run.
        used: The variables that it can read by the names in its code, or all if it may compute names.
        fixed: The variables that are sent with their class, as Python made them with it.
        named: The functions and classes that are sent by value, by module and name.
        owners: The ids of the functions whose defaults and attributes are variables, and of their cells.
        of_classes: By id of a class that is sent by value, the names of its variables.
        changed: The variables of imported modules that the program has assigned.
        listings: For each module and class, the names that it has, and which of them are variables.
        homes: The modules that are sent by value. views: those that code imports.
        modules: The program's other modules. libraries: all others. imports: those used as attributes.
        names: All names in the code that it can run. read, stored: those that this code reads, and assigns.
        computed: The modules that are sent by value, and in which it may look up names that it computes.
        guessed: Those of them whose variables are all sent.
        may_write: Whether that code may write to an array.
        is_anew: Whether calls can change the function itself.
    """

    def __init__(
        self,
        function: Any,
        roots: Iterable[Roots] = (),
        as_text: bool = False,
        may_guess: bool = False,
        known: dict[Variable, Reading] | None = None,
    ) -> None:
        """Visit it all.

        Args:
            function: The task's function.
            roots: The needs of its arguments.
            as_text: Whether functions are sent as text, for another version of Python.
            may_guess: Whether all variables, or modules, count if code computes the name of one. Strangers
                must not get what the program has never meant to send.
            known: Readings to use instead of new ones, and to add to.
        """
        self.readings: dict[Variable, Reading] = {}
        self.needed: set[Variable] = {CALLED}
        self.fixed: set[Variable] = set()
        self.named: dict[tuple[str, str], Any] = {}
        self.owners: set[int] = set()
        self.of_classes: dict[int, list[str]] = {}
        self.changed: set[Variable] = set()
        self.listings: dict[Variable, bytes] = {}
        self.homes: dict[str, None] = {}
        self.modules: dict[str, None] = {}
        self.views: set[str] = set()
        self.libraries: set[str] = set()
        self.names: set[str] = set()
        self.read: set[str] = set()
        self.stored: set[str] = set()
        self.computed: set[str] = set()
        self.guessed: set[str] = set()
        self.may_write = False
        self.watch = Watch()
        self.as_text, self._known = as_text, {} if known is None else known
        self._queue: deque[Callable[[], object]] = deque()
        self._seen: dict[Any, Any] = {}  # ids with their objects, so that no others get them
        self._members: list[tuple[str, Callable[[], object]]] = []  # of modules, not visited yet
        self._of_modules: set[Variable] = set()  # the variables of imported modules and of their classes
        self._objects: set[str] = set()
        self._whole: set[str] = set()  # modules that code passes around, or gets as arguments
        self._lookups: set[str] = set()
        self._is_using = True
        self.is_anew = self._variable(CALLED, function)
        self._objects.update(self.readings[CALLED].pickler.module_objects)
        for one in (Roots.of(self.readings[CALLED].pickler), *roots):
            self._whole |= one.module_objects
            self._follow(one)
        self._visit_used(may_guess)
        self.used = set(self.readings)
        self._covered = self._seen.copy()
        self.imports = sorted(self._submodules())
        self._visit_rest()
        self.watch.start()

    def covers(self, roots: Roots) -> bool:
        """Return whether pickles with these roots need nothing else."""
        return (
            self._covered.keys() >= {*map(id, roots.named), *roots.codes}
            and not any(is_own(name) and (name,) not in self._covered for name in roots.modules)
            and not any(map(is_own, roots.module_objects))
        )

    def objects(self) -> Iterator[Any]:
        """Yield all objects that the function can get at, some of them several times."""
        yield from self._covered.values()
        for variable in self.used:
            yield from self.readings[variable].objects.values()

    def assigned(self) -> Iterator[Any]:
        """Yield the current values of the variables, and of their attributes, that code assigns to."""
        for (_, _, name), reading in self.readings.items():
            if reading.error is not None:
                values = {**getattr(reading.value, "__dict__", {}), name: reading.value}
                yield from (value for key, value in values.items() if key in self.stored)

    def _visit_used(self, may_guess: bool) -> None:
        while True:
            while self._queue:
                self._queue.popleft()()
            if may_guess and self._lookups & OF_MODULES:
                self._follow(Roots(modules=frozenset(name for name, _ in imported.own_modules())))
            for name in self._submodules():
                self._module(name)
            for home in self.homes.keys() & self._objects:
                for name in self.names:
                    self._global(home, name)
            computes = self._lookups - OF_MODULES or self.names & {"eval", "exec"}
            everything = computes or any(map(imported.of, self._whole))
            self._queue += [visit for name, visit in self._members if everything or name in self.names]
            self._members = [one for one in self._members if not (everything or one[0] in self.names)]
            self.computed.update(filter(is_by_value, self._whole if self._lookups & OF_OBJECTS else ()))
            if not self._queue and may_guess and self.computed - self.guessed:  # last: these are not needed
                self._guess(min(self.computed - self.guessed))
            elif not self._queue:
                return

    def _guess(self, home: str) -> None:
        """Visit all variables of a module that is sent by value."""
        self.guessed.add(home)
        self.watch.mapping(values := vars(sys.modules[home]))
        for name in values.copy():
            if not (name.startswith("__") or type(values.get(name)) is _LAZY):
                self._global(home, name)

    def _visit_rest(self) -> None:
        """Visit the rest of the program's modules: it is sent too, but affects no error, warning or key."""
        self._is_using = False
        while self._members or self._queue:
            (self._queue.popleft() if self._queue else self._members.pop()[1])()
        # A function is a variable only while the program has replaced it: putting it back is a change, too.
        for home, path, name in sorted(self._of_modules):
            self.listings[home, path, ""] += f" {name!r}".encode()

    def _need(self, variables: Iterable[Variable]) -> None:
        if self._is_using and not self.guessed:
            self.needed.update(variables)

    def _is_new(self, key: Any, obj: Any = None) -> bool:
        is_new = key not in self._seen
        self._seen[key] = obj
        return is_new

    def _follow(self, roots: Roots) -> None:
        self._objects |= roots.module_objects
        self._queue += [partial(self._named, obj) for obj in roots.named]
        self._queue += [partial(self._code, *one) for one in roots.codes]
        for name in sorted(roots.modules | roots.module_objects):
            self._module(name)

    def _variable(self, variable: Variable, value: Any, is_fixed: bool = False) -> bool:
        """Read a variable; return whether its value can change in place."""
        if variable in self.readings:
            return False
        is_guess = bool(self.guessed) and is_by_value(variable[0])
        reading = self._known.get(variable) or read(value, self.as_text, is_guess)
        self.readings[variable] = self._known[variable] = reading
        if reading.error is not None:
            if self._is_using and not (is_fixed or handles.is_opened(value)):  # it may become sendable
                self.watch.result(lambda: read(value, as_text=False).error is None)
            return False
        self._queue.append(partial(self._follow, Roots.of(reading.pickler)))
        return not (is_fixed or type(reading.value) is PickledCall) and self.watch.value(value)

    def _module(self, name: str) -> None:
        if not is_own(name):
            self.libraries.add(name)
        if not is_own(name) or name not in sys.modules or not self._is_new((name,)):
            return
        for parent in module_origin.prefixes(name)[:-1]:
            if not is_by_value(parent):
                self._module(parent)
        if is_by_value(name):
            if name in self._objects:
                self.homes[name] = None
            return
        module, record = sys.modules[name], imported.of(name)
        self.watch.name(sys.modules, name)
        if record is None:  # a namespace package
            return
        self.modules[name] = None
        self.watch.mapping(vars(module))
        for key, value in self._values(name, (), module):
            self._members.append((key, partial(self._member, name, (), module, key, value)))
        for one in imports_of(name, record.spec):
            for other in (one.module, *one.taken()):
                if not is_by_value(other):
                    self._module(other)

    def _values(self, home: str, path: Path, owner: Any) -> list[tuple[str, Any]]:
        """Return the attributes of an owner, except a package's modules: these count only if used."""
        record = None if is_by_value(home) else imported.of(home)
        values = dict.fromkeys(record.names(owner) if record else (), Deleted) | vars(owner).copy()
        found = {
            name: value
            for name, value in values.items()
            if name not in _BOOKKEEPING and sys.modules.get(f"{home}.{name}", self) is not value
            if type(value) is not _LAZY  # the worker's import makes the same
        }
        self.listings[home, path, ""] = repr(list(found)).encode()
        return list(found.items())

    def _member(self, home: str, path: Path, owner: Any, name: str, value: Any) -> None:
        """Visit what a module or class has under a name."""
        full_name = f"{path[0]}.{name}" if path else name
        # Enumerations, models of databases and the like keep their own books.
        is_plain = not path or type(owner) in (type, ABCMeta) or is_own(type(owner).__module__)
        is_internal = name.startswith("__") and name.endswith("__")
        record = None if is_by_value(home) else imported.of(home)
        is_first = record is None or record.had(owner, name, value)
        if self.as_text and for_other_python.is_generated(value):
            return
        # A class's lambdas and closures are variables like a module's: arguments may have them, too.
        is_code = imported.is_code(value) and not (is_plain and not is_internal and _is_nameless(value))
        # A module's function that is not named is sent, as the import may make another.
        is_wrapper = is_code and type(value) is not FunctionType and getattr(value, "__module__", "") == home
        if references.is_named(value) and (value.__module__, value.__qualname__) == (home, full_name):
            self._named(value)
        elif is_first and (is_code if path else is_wrapper):
            self._owner(home, (full_name,) if record else (*path, name), value)
            if record is None:
                self._with_class((home, path, name), value, is_internal)
        elif not is_first or (is_plain and not is_internal):
            self._variable((home, path, name), value)
            if record is None:
                self._need([(home, path, name)])
                self.of_classes.setdefault(id(owner), []).append(name)
            else:
                self._of_modules.add((home, path, name))
                self.changed.update([] if is_first else [(home, path, name)])
        elif record is None:
            self._with_class((home, path, name), value, is_internal or name.endswith("_"))

    def _with_class(self, variable: Variable, value: Any, is_fixed: bool) -> None:
        self.fixed.add(variable)
        self._variable(variable, value, is_fixed)

    def _named(self, obj: Any) -> None:
        home, name = obj.__module__, obj.__qualname__
        if self.as_text and for_other_python.is_generated(obj):
            return
        if is_by_value(home):
            self.homes[home], self.named[home, name] = None, obj
        if id(obj) in self._seen:
            return
        self._module(home)
        if not isinstance(obj, type):
            self._owner(home, (name,), obj)
            return
        self._seen[id(obj)] = obj
        self.watch.mapping(vars(obj))
        for key, value in self._values(home, (name,), obj):
            self._member(home, (name,), obj, key, value)
        members: Mapping[str, Any] = obj.__members__ if isinstance(obj, EnumMeta) else {}
        for key, member in members.items():
            self.watch.mapping(vars(member))
            for attribute, value in vars(member).copy().items():
                if not (attribute.startswith("_") and attribute.endswith("_")):  # such as _value_
                    visit = partial(self._of_member, (home, (name, key), attribute), value)
                    self._members.append((attribute, visit))
        if isinstance(obj, ABCMeta):
            self.watch.result(abc.get_cache_token)  # each registration changes it
            if not is_by_value(home) and (registered := _registered_with(obj)):
                self._variable((home, (name,), "register()"), tuple((one,) for one in registered))
        others = [*obj.__bases__, type(obj)]
        self._queue += [partial(self._named, other) for other in others if references.is_named(other)]
        if is_by_value(home):
            self._annotations(home, obj)
            self._with_class((home, (name,), "__bases__"), (*others, own_annotations.of(obj)), True)
        self._members.append(("__subclasses__", partial(self._subclasses, obj)))

    def _of_member(self, variable: Variable, value: Any) -> None:
        """Visit an attribute of an enumeration's member: cloudpickle sends only its name and value."""
        self._variable(variable, value)
        self._need([variable] if is_by_value(variable[0]) else [])

    def _subclasses(self, cls: type) -> None:
        if "__subclasses__" in self.names:
            self.watch.result(partial(type.__subclasses__, cls))
            self._follow(Roots(tuple(filter(references.is_named, type.__subclasses__(cls)))))

    def _owner(self, home: str, path: Path, obj: Any) -> None:
        """Visit a function that each worker makes once, or what a decorator has made of one."""
        if not self._is_new(id(obj), obj):
            return
        if rebuilding.is_dispatcher(obj):
            if not is_by_value(home):
                self.watch.mapping(obj.registry)
                self._variable((home, path, "register()"), (*obj.registry.items(),))
        elif type(obj) is FunctionType and top_of(str(obj.__globals__.get("__name__"))) not in _STANDARD:
            self._function(home, path, obj)
        else:
            if type(obj) is rebuilding.CACHED:
                clearings = _clearings(obj)
                self.watch.result(lambda: (len(clearings), obj.cache_info().currsize > 0))
                self._variable((home, path, "cache_clear()"), len(clearings))
            for name in _INNER:
                if imported.is_code(inner := getattr(obj, name, None)):
                    self._owner(home, (*path, name), inner)

    def _function(self, home: str, path: Path, function: FunctionType) -> None:
        written_in = references.home_of(function)
        if written_in is None and is_by_value(home):  # it is sent with a copy of its globals
            return
        self.owners.update(map(id, (function, *(function.__closure__ or ()))))
        self.watch.function(function)
        found = {(path, name): value for name, value in self._values(home, path, function)}
        found |= {
            ((*path, "__kwdefaults__"), name): one for name, one in (function.__kwdefaults__ or {}).items()
        }
        if function.__defaults__:
            found[path, "__defaults__"] = function.__defaults__
        for number, cell in enumerate(function.__closure__ or ()):
            found |= {((*path, number), "cell_contents"): value for value in contents(cell)}
        for (steps, name), value in found.items():
            self._variable((home, steps, name), value)
        if written_in is not None:
            self._code(written_in, function.__code__)
        if is_by_value(home):
            self._need((home, *key) for key in found)
            self._annotations(home, function)
            self._with_class((home, path, "__annotations__"), own_annotations.of(function), True)

    def _annotations(self, home: str, obj: Any) -> None:
        """Visit what annotations in text form refer to, for typing.get_type_hints."""
        for text in own_annotations.of(obj).values():
            for name in NAME.findall(text) if isinstance(text, str) else ():
                value = vars(sys.modules[home]).get(name)
                if isinstance(value, type | ModuleType) or type(value).__module__.startswith("typ"):
                    self._members.append(("get_type_hints", partial(self._global, home, name)))

    def _code(self, home: str, code: CodeType) -> None:
        if not self._is_new((home, code)):
            return
        names, values = names_of(code), vars(sys.modules[home])
        for name in sorted(names.globals) if _LAZY and is_by_value(home) else ():
            with suppress(Exception):  # it stays a variable that cannot be sent
                getattr(sys.modules[home], name)  # ends a lazy import, as the call would
        if self._is_using:
            self.names |= {*names.all, code.co_name}
            self.read |= names.read
            self.stored |= names.stored | names.set
            self._whole.update(values[one].__name__ for one in names.whole if _is_own_module(values.get(one)))
            self._lookups |= names.lookups
            self.computed.update([home] if names.lookups & OF_GLOBALS and is_by_value(home) else ())
            self.may_write |= bool(names.writes)
        self._module(home)
        for one in source_imports.of_code(code, values.get("__package__") or ""):
            for name in (one.module, *one.taken()):
                self._import(name, is_whole=name != one.module or not one.names)
            if "*" in one.names and is_own(one.module):  # as in import_module("models." + name)
                names_inside = (name for name in sys.modules.copy() if name.startswith(f"{one.module}."))
                self._follow(Roots(modules=frozenset(names_inside)))
        if "modules" in names.all:  # as in sys.modules[__name__]
            for name in {home} if "__name__" in names.read else names.all & {"__main__"}:
                self._import(name, is_whole=True)
        if is_by_value(home):
            self.homes[home] = None
            self._need((home, (), name) for name in names.read)
            for name in sorted(names.globals | names.stored):
                self._global(home, name)

    def _import(self, name: str, is_whole: bool) -> None:
        """Visit a module that code imports when it runs, as a whole or to take names from it."""
        self.watch.name(sys.modules, name)
        if name in sys.modules and is_own(name) and not is_by_value(name):
            self._objects.add(name)
        elif name in sys.modules and is_own(name) and self._is_using:
            self.views.add(name)
            self._objects.add(name)
            self._whole.update([name] if is_whole else ())
            self.homes[name] = None
        self._module(name)

    def _global(self, home: str, name: str) -> None:
        values = vars(sys.modules[home])
        if self._is_new((home, name)) and name not in ("__builtins__", "__name__", "__spec__", "__loader__"):
            self.watch.name(values, name)
            if name in values:
                if not self.guessed:
                    handles.find_variable(values, name)
                self._variable((home, (), name), values[name])

    def _submodules(self) -> set[str]:
        """Return the modules that code may use without importing them, as xml.dom after `import xml`."""
        found = [name for name in self._objects if name in sys.modules and not is_by_value(name)]
        for package in found:  # the list grows meanwhile
            if "__path__" in vars(sys.modules[package]):
                names = [name for name in self.names if _has_module(package, name)]
                found += [f"{package}.{name}" for name in names]
        return {name for name in found if not is_by_value(name)} - self._objects


def _has_module(package: str, name: str) -> bool:
    """Return whether the program has imported a module of a package, even if lazily."""
    if _LAZY and any(f"{one}.".startswith(f"{package}.{name}.") for one in vars(sys)["lazy_modules"].copy()):
        with suppress(Exception):
            getattr(sys.modules[package], name)
    return bool(sys.modules.get(f"{package}.{name}"))


def _registered_with(base: ABCMeta) -> list[type]:
    """Return the classes that `base.register` has made its subclasses. Python has no public way to ask."""
    found = [one() for one in abc._get_dump(base)[0]]  # type: ignore[attr-defined]
    return sorted(
        (one for one in found if one is not None), key=lambda one: (one.__module__, one.__qualname__)
    )


def _is_nameless(value: Any) -> bool:
    """Return whether it is a lambda of the program, or a function that it has defined inside another."""
    return type(value) is FunctionType and "<" in value.__qualname__ and bool(references.home_of(value))


def _is_own_module(value: Any) -> bool:
    return type(value) is ModuleType and is_own(value.__name__)


class _Clearing(list[None]):
    """Takes the place of a function's cache_clear, and grows with each call: a cache keeps no trace of it."""

    function: Any

    def __call__(self) -> None:
        self.append(None)
        rebuilding.CACHED.cache_clear(self.function)


def _clearings(function: Any) -> _Clearing:
    clearing = function.cache_clear
    if not isinstance(clearing, _Clearing):
        clearing = function.cache_clear = _Clearing()
        clearing.function = function
    return clearing
