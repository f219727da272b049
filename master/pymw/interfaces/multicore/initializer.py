"""What each process of an Executor begins with: its initializer, and the objects that it inherits.

Arguments are sent like those of tasks. Objects that processes share, such as a lock or queue of
multiprocessing, cannot be sent but only inherited: then multiprocessing starts the processes.
"""

from __future__ import annotations

import mmap
import sys
from collections.abc import Callable, Iterator
from contextlib import suppress
from itertools import islice
from types import ModuleType, SimpleNamespace
from typing import TYPE_CHECKING, Any

from pymw.errors import ArgumentError
from pymw.programs import pickling, synchronizers
from pymw.programs.changes import immutable
from pymw.programs.changes.function_state import Snapshot
from pymw.programs.own_modules.module_origin import is_own
from pymw.programs.own_modules.own_files import may_be_own
from pymw.programs.user_function import UserFunction
from pymw.tasks.options import Options

if TYPE_CHECKING:
    from multiprocessing.context import BaseContext

_SHARED = {f"multiprocessing.{name}" for name in ("connection", "queues", "sharedctypes", "synchronize")}
_FIRST, _MOST = 100, 300  # elements of a container, and parts of a value, that are looked at


class Initializer:
    """A function and its arguments, if there is a function, and the program's shared objects.

    setup: for pool.process.main. inherited: the arguments if they cannot be sent. context: starts the
    processes; None if they inherit nothing.
    """

    def __init__(
        self,
        function: Callable[..., object] | None,
        args: tuple[Any, ...],
        context: BaseContext | None,
        may_fork: bool,
    ) -> None:
        """may_fork: whether tasks share objects in variables. Raises FunctionError if it cannot be sent."""
        self.setup: dict[str, Any] = {}
        self.inherited: tuple[Any, ...] = ()
        self._left_out: list[_LeftOut] = []
        variables = _shared_variables() if may_fork else {}
        if variables and _forks(context):
            self.setup["variables"] = variables
            for value in (value for values in variables.values() for value in values.values()):
                self._leave_out([*filter(_is_shared, _parts(value))])
        if function is not None:
            self._pack(function, args, context)
        self.context = _or_default(context) if self.inherited or "variables" in self.setup else None

    def _pack(
        self, function: Callable[..., object], args: tuple[Any, ...], context: BaseContext | None
    ) -> None:
        snapshot = Snapshot(function, reads=False)
        parts = _parts(args)
        self._leave_out([*filter(_is_shared, parts), *filter(_is_unsendable, snapshot.assigned())])
        work = UserFunction(function, Options())
        call: bytes | None = None
        if not (any(map(_is_shared, parts)) or (any(map(_is_shared_array, parts)) and _forks(context))):
            with suppress(ArgumentError):
                bundle, call = work.pack(args, {})
        if call is None:
            bundle, self.inherited = work.pack((), {})[0], args
        self._stored = bundle, call  # large data stay as long as these do
        sent = None if call is None else bytes(call)
        self.setup["initializer"] = bundle.digest, bundle.local, sent, snapshot.used

    def _leave_out(self, values: list[Any]) -> None:
        self._left_out += [synchronizers.inherited.setdefault(id(one), _LeftOut(one)) for one in values]


class _LeftOut:
    """A variable's value that is not sent: each process inherits it, or makes its own like a connection."""

    def __init__(self, value: Any) -> None:
        self.value = value


def _or_default(context: BaseContext | None) -> BaseContext:
    import multiprocessing  # noqa: PLC0415  few programs need it

    return context or multiprocessing.get_context()


def _forks(context: BaseContext | None) -> bool:
    return _or_default(context).get_start_method() == "fork"


def _parts(value: Any) -> list[Any]:
    """Return a value, and the first of those in its lists, tuples, dictionaries and the program's objects."""
    found = [value]
    for one in found:
        kind = type(one)
        if kind is SimpleNamespace or (_is_of_program(kind) and not isinstance(one, type)):
            found += getattr(one, "__dict__", {}).values()
        elif kind in (list, tuple, dict):
            found += islice(one.values() if kind is dict else one, _FIRST)
        if len(found) > _MOST:
            break
    return found


def _is_of_program(kind: type) -> bool:
    return is_own(str(kind.__module__))


def _is_unsendable(value: Any) -> bool:
    try:
        pickling.dumps(value)
    except Exception:
        return True
    return False


def _shared_variables() -> dict[tuple[str, str], dict[str, Any]]:
    """Return the program's variables that forks of it share with it, as in pool.variables."""
    found: dict[tuple[str, str], dict[str, Any]] = {}
    for owner, names in _own_variables():
        for name, value in names.items():
            if any(_is_shared(part) or _is_shared_array(part) for part in _parts(value)):
                found.setdefault(owner, {})[name] = value
    return found


def _own_variables() -> Iterator[tuple[tuple[str, str], dict[str, Any]]]:
    """Yield those of the program's modules and classes."""
    for name, module in sys.modules.copy().items():
        names = vars(module).copy() if type(module) is ModuleType else {}
        file = names.get("__file__")
        if name == "__main__" or (isinstance(file, str) and may_be_own(name, file) and is_own(name)):
            yield (name, ""), names
            for value in names.values():
                if issubclass(type(value), type) and value.__module__ == name:
                    yield (name, value.__qualname__), dict(vars(value))


def _is_shared(value: Any) -> bool:
    """Return whether multiprocessing passes an object only to processes that it starts."""
    if type(value) in immutable.ATOMS:
        return False
    homes = {str(kind.__module__) for kind in type(value).__mro__}
    return not _SHARED.isdisjoint(homes) or (
        "_ctypes" in homes and "_wrapper" in getattr(value, "__dict__", ())
    )


def _is_shared_array(value: Any) -> bool:
    """Return whether it is a writable array in memory that other processes may have as well."""
    array: Any = getattr(sys.modules.get("numpy"), "ndarray", ())
    if not issubclass(type(value), array) or not value.flags.writeable:
        return False
    while isinstance(value, array | memoryview):
        value = value.obj if isinstance(value, memoryview) else value.base
    return type(value) is mmap.mmap or _is_shared(value)
