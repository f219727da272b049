"""The initializer of an Executor's processes, and the objects that they inherit.

Arguments are sent like those of tasks. Objects that processes share, such as a lock or queue of
multiprocessing, cannot be sent but only inherited: then multiprocessing starts the processes.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from typing import TYPE_CHECKING, Any

from pymw.errors import ArgumentError
from pymw.interfaces.multicore import shared_objects
from pymw.interfaces.multicore.shared_objects import SharingVariable
from pymw.programs import code_bundle
from pymw.programs.changes import fingerprint
from pymw.programs.changes.digests import Hash
from pymw.programs.graph import parts
from pymw.programs.graph.pickler import GraphPickler, Replacement
from pymw.programs.graph.traversal import take_snapshot
from pymw.programs.large_data.shared_memory import is_shared, is_shared_array
from pymw.programs.notices import Workers
from pymw.programs.pickles import pickling, synchronizers
from pymw.programs.user_function import UserFunction
from pymw.programs.what_stays import in_place_of_pool
from pymw.tasks.options import Options

if TYPE_CHECKING:
    from multiprocessing.context import BaseContext


class Initializer:
    """An Executor's initializer, if it has one, and the program's shared objects.

    Attributes:
        setup: Entries for pool.process.main.
        inherited: The arguments, if they cannot be sent.
        shared: The objects in variables that the processes inherit, by id.
        context: Starts the processes; None if they inherit nothing.
    """

    def __init__(
        self,
        function: Callable[..., object] | None,
        args: tuple[Any, ...],
        context: BaseContext | None,
        may_fork: bool,
        must_fork: bool = False,
    ) -> None:
        """Pack the function. Raises FunctionError.

        Args:
            function, args, context: As the Executor has got them.
            may_fork: Whether to find the shared objects in variables, which only forks can have.
            must_fork: Whether the processes are forks even without these.
        """
        self.setup: dict[str, Any] = {}
        self._called = function, args
        self.inherited: tuple[Any, ...] = ()
        self.shared: dict[int, Any] = {}
        self._left_out: list[_LeftOut] = []
        variables = list(shared_objects.variables()) if may_fork else []
        if variables and forks(context):
            self._share(variables)
        if function is not None:
            self._pack(function, args, context)
        self.context = _or_default(context) if self.inherited or self.shared or must_fork else None

    def _share(self, variables: list[SharingVariable]) -> None:
        """Let the processes inherit shared objects. The rest of each variable is sent, if it can be."""
        self.shared = {id(part): part for variable in variables for part in variable.shared}
        self.setup["shared objects"] = self.shared
        self._leave_out([*filter(is_shared, self.shared.values())])
        for variable in variables:
            if _has_unsendable_rest(variable):
                kept = self.setup.setdefault("variables", {})
                kept.setdefault(variable.owner, {})[variable.name] = variable.value

    def _pack(
        self, function: Callable[..., object], args: tuple[Any, ...], context: BaseContext | None
    ) -> None:
        given = parts.of(args)
        self._leave_out(
            [*filter(is_shared, given), *filter(_is_unsendable, take_snapshot(function).overwritten_values())]
        )
        rules = in_place_of_pool(is_joblib=False, has_initializer=True, has_one_process=False, is_local=True)
        workers = Workers(is_local=True, is_stored=False, what_stays=rules)
        workers.inherited = self.shared
        work = UserFunction(function, Options(), workers=workers)
        call: bytes | None = None
        if not (any(map(is_shared, given)) or (any(map(is_shared_array, given)) and forks(context))):
            with suppress(ArgumentError):
                bundle, call = work.pack(args, {})
        if call is None:
            bundle, self.inherited = work.pack((), {})[0], args
        self._stored = bundle, call  # large data stay as long as these do
        sent = None if call is None else bytes(call)
        self.setup["initializer"] = bundle.digest, bundle.local, sent

    def key(self) -> bytes:
        """Return the key of the function and its arguments, for a run; b"" if there is no function."""
        function, args = self._called
        if function is None:
            return b""
        keys = [code_bundle.pickled(function, workers=Workers(is_local=True)).key]
        for value in args:
            keys.append(
                type(value).__name__.encode() if _is_unsendable(value) else fingerprint.of_value(value)
            )
        return fingerprint.of_parts(keys)

    def _leave_out(self, values: list[Any]) -> None:
        self._left_out += [synchronizers.inherited.setdefault(id(value), _LeftOut(value)) for value in values]


class _LeftOut:
    """A variable's value that is not sent: each process inherits it, or makes its own like a connection."""

    def __init__(self, value: Any) -> None:
        self.value = value


def _or_default(context: BaseContext | None) -> BaseContext:
    import multiprocessing  # noqa: PLC0415  few programs need it

    return context or multiprocessing.get_context()


def forks(context: BaseContext | None) -> bool:
    """Return whether multiprocessing starts processes as forks, in this context or by default."""
    return _or_default(context).get_start_method() == "fork"


def _has_unsendable_rest(variable: SharingVariable) -> bool:
    pickler = GraphPickler(Hash())
    pickler.skip({id(part): Replacement(part, None) for part in variable.shared})  # a memmap may be huge
    try:
        pickler.dump(variable.value)
    except Exception:
        return True
    return False


def _is_unsendable(value: Any) -> bool:
    try:
        pickling.dumps(value)
    except Exception:
        return True
    return False
