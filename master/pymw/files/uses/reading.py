"""Returns the uses of paths in one call, and tells which of them do not depend on its arguments."""

from __future__ import annotations

import ast
import sys
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

from pymw_worker.formats import bundle

from pymw.files.uses import sources
from pymw.files.uses.evaluation import Evaluation
from pymw.files.uses.expressions import TooLongError
from pymw.files.uses.lookups import Scope
from pymw.files.uses.record import Doubt, Kind, Use
from pymw.files.uses.sources import Definition
from pymw.files.uses.values import UNKNOWN, Call, has_wildcard
from pymw.programs import syntax
from pymw.programs.code_bundle import CodeBundle
from pymw.programs.graph.names import names_of

_ANY_CALL = Call([UNKNOWN], {}, is_spread=True)


@dataclass(frozen=True)
class FunctionUses:
    """What is known of a function before its arguments are.

    Attributes:
        of_any_call: Its uses if nothing is known of the arguments. They send nothing by themselves.
        of_imports: Those of the modules that a worker imports for it.
        of_callbacks: Those of the functions that it reaches without calling them, as operators and libraries
            may do.
        rebound: The global variables that all of these assign.
        is_complete: False if some of the code could not be read. Any of its strings may then be a path.
    """

    of_any_call: frozenset[Use] = frozenset()
    of_imports: frozenset[Use] = frozenset()
    of_callbacks: Mapping[Definition, frozenset[Use]] = field(default_factory=dict)
    rebound: frozenset[str] = frozenset()
    is_complete: bool = True


class CallUses(NamedTuple):
    """What one call does with paths.

    Attributes:
        shared: The uses that its arguments have not chosen, so that other calls may have them, too.
        own: The others.
        is_complete: As for a function.
        undecided: The conditions that could not be evaluated.
    """

    shared: frozenset[Use]
    own: frozenset[Use]
    is_complete: bool
    undecided: frozenset[ast.expr] = frozenset()


def of_function(function: object, code: CodeBundle) -> FunctionUses:
    """Read a function, and the other code in its bundle."""
    reached_codes = code.program.snapshot.reached.codes if code.program else ()
    rebound = frozenset(name for reached in reached_codes for name in names_of(reached.code).assigned_globals)
    evaluation = Evaluation(rebound)
    of_any_call = _uses_during(evaluation, lambda: evaluation.call(function, _ANY_CALL))
    of_callbacks = {}
    for reached in reached_codes:
        for definition in sources.definitions_of(reached.code):
            if definition not in evaluation.entered:
                of_callbacks[definition] = _of_callback(evaluation, definition, reached.module)
    of_imports = _uses_during(evaluation, lambda: _import_modules(evaluation, code))
    return FunctionUses(of_any_call, of_imports, of_callbacks, rebound, evaluation.is_complete)


def of_call(
    function: object, args: Iterable[object], kwargs: Mapping[str, object], general: FunctionUses
) -> CallUses:
    """Read one call of a function, given what `of_function` has returned."""
    evaluation = Evaluation(general.rebound)
    uses = _uses_during(evaluation, lambda: evaluation.call(function, Call(list(args), dict(kwargs))))
    shared = set(general.of_imports)
    without_arguments = set(map(_identity, general.of_any_call))
    for definition, of_callback in general.of_callbacks.items():
        without_arguments.update(map(_identity, of_callback))
        if definition not in evaluation.entered:
            shared.update(of_callback)
    shared.update(use for use in uses if _identity(use) in without_arguments)
    is_complete = evaluation.is_complete and general.is_complete
    return CallUses(frozenset(shared), uses - shared, is_complete, frozenset(evaluation.undecided))


def _identity(use: Use) -> tuple[str, bool]:
    """With `open(FILES[i])`, any call may read each of the files, but the argument chooses this call's."""
    return use.path, use.doubt is Doubt.CHOICE


def _uses_during(evaluation: Evaluation, read: Callable[[], object]) -> frozenset[Use]:
    """Return the uses in some code that begins in the program's current folder."""
    record = evaluation.record
    record.uses, record.folder, record.doubt = [], "", Doubt.NONE
    try:
        read()
    except (TooLongError, RecursionError):  # the caller must then treat it as code without source
        evaluation.is_complete = False
    return frozenset(record.uses)


def _of_callback(evaluation: Evaluation, definition: Definition, module: str) -> frozenset[Use]:
    def read() -> None:
        with evaluation.record.doubting(Doubt.CONDITION):
            evaluation.enter(definition, Scope(_namespace_of(module)), _ANY_CALL)

    # Its arguments are never known, and a pattern in their place would send the files of all calls.
    uses = _uses_during(evaluation, read)
    return frozenset(use for use in uses if use.kind is Kind.WRITE or not has_wildcard(use.path))


def _import_modules(evaluation: Evaluation, code: CodeBundle) -> None:
    """Evaluate the modules that the worker imports, which may read files then."""
    contents = bundle.read(code.data)
    for path in contents.modules():
        name = path.removesuffix(".py").removesuffix("/__init__").replace("/", ".")
        if name in code.modules and path.endswith(".py"):
            statements = syntax.parse_or_empty(contents.module(path)).body
            evaluation.record.folder, evaluation.record.doubt = "", Doubt.NONE
            evaluation.run(
                [node for node in statements if not _is_main_part(node)], Scope(_namespace_of(name))
            )


def _namespace_of(module: str) -> dict[str, object]:
    return getattr(sys.modules.get(module), "__dict__", {})


def _is_main_part(statement: ast.stmt) -> bool:
    return isinstance(statement, ast.If) and "__main__" in ast.unparse(statement.test)
