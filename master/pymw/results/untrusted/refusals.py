"""Finds out all that a refused pickle asks for, and what the program can write to get it."""

from __future__ import annotations

import sys
from collections.abc import Iterable
from functools import cache
from importlib.machinery import PathFinder
from typing import Any

from pymw_worker.pickling import raised

from pymw.errors import UntrustedResult
from pymw.programs.own_modules.module_origin import is_installed, is_of_pymw
from pymw.results.untrusted import exceptions, functions, libraries, program_classes
from pymw.results.untrusted.classes import can_be_allowed, can_be_called, can_be_completed
from pymw.results.untrusted.limits import size_of
from pymw.results.untrusted.nesting import ATOMS, contents_with
from pymw.results.untrusted.placeholders import Key, Name, Refusal
from pymw.results.untrusted.stand_ins import StandIn, StandInReader

_DEEPEST = 10  # packages in each other; each costs a search, for every name that a stranger sends
_SHOWN = 5  # classes in a message
_PLAINLY_SHOWN = (tuple, list, dict, set, frozenset, StandIn)
_AS_VALUE = " as a value"
_OF_FUNCTIONS = ". A stranger can then make such a function run, so it must be harmless with any arguments"
_OF_FINALIZERS = ". The __del__ of such a class then runs, so it must be harmless with any attributes"
_OF_CALLABLES = (
    ". A stranger can then make its __call__ run, so that must be harmless with any attributes and arguments."
    " If in doubt, let the task put a string in the place of the value that has this object"
)


class Tolerant(StandInReader):
    """Reads a pickle with stand-ins for what is refused, whose names it lists in `missing`.

    An unlisted function or callable object always gets a stand-in, because this reading has no rehearsal. A
    function counts as missing with `misses_unlisted`.
    """

    def __init__(self, *given: Any, misses_unlisted: bool) -> None:
        super().__init__(*given)
        self._misses_unlisted = misses_unlisted
        self.missing: dict[str, None] = {}
        self._unmissed = set[str]()  # classes of callable objects
        self._class_named = cache(_class_named)
        self._contents = contents_with(lambda cls: cls is StandIn or self._classes.has(cls))

    def _refused(self, error: Exception, called: Any, args: Iterable[Any]) -> StandIn:
        """Record a refusal and return a stand-in. Raises the error if it is about damage or a limit."""
        asked = getattr(error, "asked", "")
        given = [self._to_value(n, "") for n in args] if isinstance(args, tuple) and " " not in asked else []
        if isinstance(error, UntrustedResult) and not asked:
            raise error
        if getattr(error, "checked", False):
            if not self.missing and not self._unmissed:  # else a stand-in among its parts is the likely cause
                self.missing[f"{asked} in this form"] = None
        elif asked:
            # Naming a class admits its instances, also as keys. It changes nothing about how they are made.
            how = getattr(error, "how", "")
            if how or asked not in self._unmissed:
                self.missing[asked if how in ("", "as a key") else f"{asked} {how}"] = None
        elif not any(type(each) is StandIn for each in given):
            raise error
        return StandIn(called.name if isinstance(called, Name) else "object", given)

    def _unlisted(self, function: functions.Function) -> StandIn:
        if self._misses_unlisted:
            self.missing[function.name + _AS_VALUE] = None
        return StandIn(function.name, ())

    def _unlisted_callable(self, key: Key, cls: type) -> None:
        self._unmissed.add(".".join(key))

    def _call(self, called: Any, args: Any) -> Any:
        try:
            built = super()._call(called, args)
        except Exception as error:
            cls = program_classes.loaded(*called.key) if isinstance(called, Name) else None
            if type(error) is Refusal and cls is not None and not error.how and not can_be_called(cls):
                error.how = "by a call of it"
            return self._refused(error, called, args)
        lacks_part = self._unmissed or self._misses_unlisted
        if called.key == exceptions.BY_NAME and lacks_part and not self._surely_prints(built):
            _, _, words, *_ = args
            return exceptions.kept_printable(built, words)
        return built

    def _surely_prints(self, error: BaseException) -> bool:
        """Return whether only Python and stand-ins make the text of an exception.

        Other code may need what was left out. Trying it would run that code with a stranger's data.
        """
        if exceptions.has_own_text(type(error)):
            return False
        _, (_, args, *_) = raised.by_class(error)
        waiting: list[Any] = [args]
        met = set[int]()
        while waiting:
            part = waiting.pop()
            # The text of a stand-in that contains itself has no end.
            if type(part) not in _PLAINLY_SHOWN or (type(part) is StandIn and id(part) in met):
                return False
            if id(part) not in met:
                met.add(id(part))
                self._budget.spend(size_of(part))
                waiting += [each for each in self._contents(part) if type(each) not in ATOMS]
        return True

    def _new(self, cls: Any, args: Any, *keywords: Any) -> Any:
        if type(cls) is StandIn and isinstance(args, tuple):  # for a class that a description makes
            self._pay(args)
            return StandIn("object", [cls, *self._to_value(args)])
        try:
            return super()._new(cls, args, *keywords)
        except Exception as error:
            return self._refused(error, cls, args)

    def _to_value(self, item: Any, how: str = "as a value") -> Any:
        try:
            return super()._to_value(item)
        except Refusal as error:
            error.how = how if type(item) is Name else ""  # a class itself: allow= is about its instances
            return self._refused(error, item, ())

    def _furnish(self, made: Any, state: Any) -> None:
        if type(made) is StandIn:
            made.complete(state)
            return
        try:
            super()._furnish(made, state)
        except UntrustedResult as error:
            self._refused(error, None, ())

    def _restore(self, made: Any, attributes: Any) -> None:
        if type(made) is StandIn:
            made.complete(attributes)
        else:
            super()._restore(made, attributes)

    def _complete(self, made: Any, state: Any) -> None:
        if type(made) is StandIn:
            named = self._class_named(made.class_name)
            if named is not None and not can_be_completed(named[2]):
                self.missing[f"{made.class_name}.__setstate__"] = None
            made.complete(state)
            return
        try:
            super()._complete(made, state)
        except UntrustedResult as error:
            self._refused(error, None, ())
            self._incomplete.pop(id(made), None)


def advice(missing: Iterable[str]) -> str:
    """Return the narrowest allow= that admits all of these names, or say why there is none."""
    missing = list(missing)
    if problem := next(filter(None, map(libraries.problem, missing)), None):
        return problem
    entries: dict[Key, None] = {}
    cautions: dict[str, None] = {}
    hopeless = []
    own = cache(_own_classes)  # a search through all classes, which few refusals need
    for asked in missing:
        is_name = " " not in asked  # otherwise it also says how the class is used
        named = _class_named(asked) or (own().get(asked) if is_name else None)
        if (function := _function_named(asked)) is not None:
            entries[function.key] = None
            cautions[_OF_FUNCTIONS] = None
        elif named is not None and can_be_allowed(named[2]):
            module, name, cls = named
            entries[module, name] = None
            if program_classes.has_finalizer(cls):
                cautions[_OF_FINALIZERS] = None
            if program_classes.definer(cls, "__call__") is not None:
                cautions[_OF_CALLABLES] = None
        else:
            hopeless.append(asked)
    if absent := next(filter(None, map(_unimported_module, hopeless)), None):
        return f"this program has not imported {absent}: import it there, or return plain data"
    if hopeless:
        return f"allow= does not help with {listed(hopeless)}: return plain data in its place"
    return _line(list(entries)) + "".join(cautions)


def _line(entries: list[Key]) -> str:
    """Return what to write to allow these classes and functions, with the imports that it needs."""
    names = ", ".join(name for _, name in entries)
    line = f"pymw.Master(..., allow=[{names}]) builds {'it' if len(entries) == 1 else 'them'}"
    imports = dict.fromkeys(
        f"from {module} import {name.partition('.')[0]}"
        for module, name in entries
        if module not in ("__main__", "builtins")
    )
    return f"{line} (after {'; '.join(imports)})" if imports else line


def _unimported_module(asked: str) -> str | None:
    """Return the module of a name if it is part of an installed library, and only tasks have imported it."""
    name = asked.removesuffix(_AS_VALUE)
    module = name.rpartition(".")[0]
    is_absent = " " not in name and module not in sys.modules and _class_named(module) is None
    if not is_absent or not _is_installed(module.partition(".")[0]):
        return None
    package, _, last = module.rpartition(".")
    is_method = name != asked and package and last[:1].isupper()
    return (package if is_method else module)[:200]


def _own_classes() -> dict[str, tuple[str, str, type]]:
    return {".".join(key): (*key, cls) for key, cls in program_classes.all_own().items()}


def listed(names: list[str]) -> str:
    """Join names for a message."""
    return ", ".join(names[:_SHOWN]) + (" and others" if len(names) > _SHOWN else "")


def _function_named(asked: str) -> functions.Function | None:
    """Return the function that a pickle wants to have in its value, if the program has imported it."""
    if not asked.endswith(_AS_VALUE):
        return None
    parts = asked.removesuffix(_AS_VALUE).split(".", _DEEPEST)
    keys = [(".".join(parts[:length]), ".".join(parts[length:])) for length in range(1, len(parts))]
    function = next(filter(None, map(functions.named, keys)), None)
    return function if function is not None and not is_of_pymw(function.key[0]) else None


def _class_named(whole: str) -> tuple[str, str, type] | None:
    """Return the module, the name in it and the class for a full name, if the program has imported it."""
    parts = whole.split(".", _DEEPEST)
    for length in range(len(parts) - 1, 0, -1):
        module, name = ".".join(parts[:length]), ".".join(parts[length:])
        if module in sys.modules:
            cls = program_classes.loaded(module, name)
            return None if cls is None else (module, name, cls)
    return None


def _is_installed(library: str) -> bool:
    if not library.isidentifier() or library in sys.stdlib_module_names or is_of_pymw(library):
        return False
    spec = PathFinder.find_spec(library)  # other finders may import something for a name
    return spec is not None and spec.origin is not None and is_installed(library, spec.origin)
