"""What each process of an Executor begins with: its initializer, and the objects that it inherits.

Arguments are sent like those of tasks. Objects that processes share, such as a lock or queue of
multiprocessing, cannot be sent but only inherited: then multiprocessing starts the processes.
"""

from __future__ import annotations

import mmap
import sys
from collections.abc import Callable, Iterator
from itertools import islice
from typing import TYPE_CHECKING, Any

from pymw.errors import ArgumentError
from pymw.programs import pickling, synchronizers
from pymw.programs.changes.function_state import Snapshot
from pymw.programs.own_modules.module_origin import is_own
from pymw.programs.own_modules.own_files import may_be_own
from pymw.programs.user_function import UserFunction
from pymw.tasks.options import Options

if TYPE_CHECKING:
    from multiprocessing.context import BaseContext

_SHARED = {f"multiprocessing.{name}" for name in ("connection", "queues", "sharedctypes", "synchronize")}
_DEEP, _FIRST = 3, 100


class Initializer:
    """A function and its arguments, if there is a function, and the program's shared objects.

    setup: for pool.process.main. inherited: the arguments if they cannot be sent. context: starts the
    processes; None if they inherit nothing.
    """

    def __init__(
        self, function: Callable[..., object] | None, args: tuple[Any, ...], context: BaseContext | None
    ) -> None:
        """Raise FunctionError if the function cannot be sent."""
        self.setup: dict[str, Any] = {}
        self.inherited: tuple[Any, ...] = ()
        self._left_out: list[_LeftOut] = []
        variables = _shared_variables()
        if variables and _forks(context):
            self.setup["variables"] = variables
            self._leave_out(
                [one for names in variables.values() for one in names.values() if _is_shared(one)]
            )
        if function is not None:
            self._pack(function, args, context)
        self.context = _or_default(context) if self.inherited or "variables" in self.setup else None

    def _pack(
        self, function: Callable[..., object], args: tuple[Any, ...], context: BaseContext | None
    ) -> None:
        snapshot = Snapshot(function, reads=False)
        parts = [*_parts(args)]
        self._leave_out([*filter(_is_shared, parts), *filter(_is_unsendable, snapshot.assigned())])
        work = UserFunction(function, Options())
        try:
            if any(map(_is_shared, parts)) or (any(map(_is_shared_array, parts)) and _forks(context)):
                raise ArgumentError
            bundle, call = work.pack(args, {})
        except ArgumentError:
            bundle, call, self.inherited = work.pack((), {})[0], None, args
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


def _parts(value: Any, depth: int = 0) -> Iterator[Any]:
    """Yield a value, and the first elements of the lists, tuples and dictionaries in it."""
    yield value
    if type(value) in (list, tuple, dict) and depth < _DEEP:
        for part in islice(value.values() if type(value) is dict else value, _FIRST):
            yield from _parts(part, depth + 1)


def _is_unsendable(value: Any) -> bool:
    try:
        pickling.dumps(value)
    except Exception:
        return True
    return False


def _shared_variables() -> dict[tuple[str, str], dict[str, Any]]:
    """Return the program's global variables that forks of it share with it, as in pool.variables."""
    found = {
        (name, ""): {
            one: value for one, value in names.items() if _is_shared(value) or _is_shared_array(value)
        }
        for name, names in _own_globals()
    }
    return {name: values for name, values in found.items() if values}


def _own_globals() -> Iterator[tuple[str, dict[str, Any]]]:
    for name, module in sys.modules.copy().items():
        names = vars(module) if type(module) is type(sys) else {}
        file = names.get("__file__")
        if name == "__main__" or (isinstance(file, str) and may_be_own(name, file) and is_own(name)):
            yield name, names.copy()


def _is_shared(value: Any) -> bool:
    """Return whether multiprocessing passes an object only to processes that it starts."""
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
