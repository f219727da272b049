"""Returns the paths that a function uses in all of its calls, and those of one call."""

from __future__ import annotations

import ast
import sys
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any

from pymw_worker.formats import bundle

from pymw.files.uses import sources, values
from pymw.files.uses.evaluation import Evaluation
from pymw.files.uses.library import Call, Kind
from pymw.files.uses.values import Scope
from pymw.programs import syntax
from pymw.programs.code_bundle import CodeBundle

Use = tuple[str, Kind]


@dataclass(frozen=True)
class Uses:
    """What some code does with paths.

    Attributes:
        found: Each path, in which values.ANY stands for unknown parts, with what is done to it.
        is_complete: False if some of the code could not be read. Any of its strings may then be a path.
    """

    found: frozenset[Use] = frozenset()
    is_complete: bool = True


def of_function(function: Callable[..., Any], code: CodeBundle) -> Uses:
    """Return the uses that do not depend on a call's arguments."""

    def read(evaluation: Evaluation) -> None:
        evaluation.call(function, [values.ARGUMENT], {"": values.ARGUMENT})
        # Libraries call the others, or operators do.
        for reached in code.program.snapshot.reached.codes if code.program else ():
            scope = Scope(getattr(sys.modules.get(reached.module), "__dict__", {}))
            for definition in set(sources.definitions_of(reached.code)) - evaluation.entered:
                evaluation.start_again()
                evaluation.enter(definition, scope, Call("", "", [values.ARGUMENT], {"": values.ARGUMENT}))
        _import_modules(evaluation, code)

    return _uses(read)


def of_call(
    function: Callable[..., Any], args: tuple[Any, ...], kwargs: Mapping[str, Any], shared: Uses
) -> Uses:
    """Return the uses of a call, without those that are `shared` by all calls of its function."""
    uses = _uses(lambda evaluation: evaluation.call(function, list(args), dict(kwargs)))
    return Uses(uses.found - shared.found, uses.is_complete and shared.is_complete)


def _uses(read: Callable[[Evaluation], object]) -> Uses:
    evaluation = Evaluation()
    try:
        read(evaluation)
    except Exception:  # it is too long or too deep, or one of the program's objects has raised anything
        evaluation.is_complete = False
    return Uses(frozenset(evaluation.uses), evaluation.is_complete)


def _import_modules(evaluation: Evaluation, code: CodeBundle) -> None:
    """Evaluate the modules that the worker imports, which may read files then."""
    contents = bundle.read(code.data)
    for path in contents.modules():
        name = path.removesuffix(".py").removesuffix("/__init__").replace("/", ".")
        if name in code.modules and path.endswith(".py"):
            statements = syntax.parse_or_empty(contents.module(path)).body
            scope = Scope(getattr(sys.modules.get(name), "__dict__", {}))
            evaluation.start_again()
            evaluation.run([each for each in statements if not _is_main_part(each)], scope)


def _is_main_part(statement: ast.stmt) -> bool:
    return isinstance(statement, ast.If) and "__main__" in ast.unparse(statement.test)
