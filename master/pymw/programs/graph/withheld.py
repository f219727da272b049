"""Chooses the variables that strangers do not get, and tells their workers to refuse these.

    import lab                         # lab.py has RATE = fit(), STEPS = 10, and PATIENTS = load()
    def grow(x):
        return x * lab.RATE

    master.submit(grow, 3)             # PATIENTS must stay on this computer

RATE travels because the code names it (by_name.py). STEPS travels because it reveals nothing beyond lab.py,
and so do functions and classes. A worker's import makes a PATIENTS of its own, which may be another, so
pymw_worker/task_process/withheld.py lets the task fail if it reads that.
"""

from __future__ import annotations

import re
import sys
from collections.abc import Container, Iterator, Mapping
from types import FunctionType, GenericAlias, UnionType
from typing import Any

from pymw_worker.task_process.withheld import CODE

from pymw.programs.graph import by_name, secret_variables, stand_ins
from pymw.programs.graph.definitions import is_definition, is_pickled_by_name, module_of_globals
from pymw.programs.graph.instructions import Lookup
from pymw.programs.graph.names import names_of
from pymw.programs.graph.snapshot import Snapshot
from pymw.programs.graph.variables import PickledValue, Variable
from pymw.programs.own_modules import imported, literals
from pymw.programs.own_modules.by_value import is_by_value
from pymw.programs.pickles.cells import cell_contents
from pymw.programs.settings import program_text

_TYPE_HINTS = ("typing", "typing_extensions")
_SEPARATOR = re.compile(r"\W{0,2}")
_MAX_DEPTH = 4  # of functions and tuples inside each other
# What the worker does with these is no assignment, so nothing can take their place.
_CALLS = ("register()", "cache_clear()")

# The variable, and the last arguments of the worker's `withhold`.
Refusal = tuple[tuple[Any, ...], str, list[str], list[tuple[str, str]], list[str]]


def find(values: Mapping[Variable, PickledValue], named: Snapshot) -> set[Variable]:
    """Return the variables to withhold, given the snapshot of all that the task's code names."""
    unnamed = [variable for variable in values if variable not in named.variables.pickled]
    return {variable for variable in unnamed if not _is_public(variable, values[variable], named)}


def _is_public(variable: Variable, pickled: PickledValue, named: Snapshot) -> bool:
    """Return whether a variable's value reveals nothing beyond the code that travels."""
    if pickled.error is not None:
        return False
    if variable.path and _is_separator(pickled.value):
        return True
    if is_by_value(variable.module):
        return _is_public_attribute(variable, pickled.value, named)
    if variable.name == "cache_clear()" or _is_only_code(pickled.value, named, _MAX_DEPTH):
        return True
    record = imported.of(variable.module)
    return record is not None and literals.is_spelled_out(record.source, _path_of(variable), pickled.value)


def _is_separator(value: Any) -> bool:
    """Return whether it is a string such as ";". `csv` reads these from a dialect, and ignores any error."""
    return type(value) is str and _SEPARATOR.fullmatch(value) is not None


def _is_public_attribute(variable: Variable, value: Any, named: Snapshot) -> bool:
    """Return whether an attribute travels with its class, although the class's source does not."""
    cls = named.definitions.by_name.get((variable.module, str(variable.path[0]))) if variable.path else None
    if not isinstance(cls, type):
        return False
    if _is_only_code(value, named, _MAX_DEPTH):
        return True
    sources = _sources_of(variable.module)
    if not any(literals.is_spelled_out(source, _path_of(variable), value) for source in sources):
        return False
    # A string may be a password. It needs a sign that code reads attributes which it does not name.
    may_be_read = Lookup.ATTRIBUTE in named.code.lookups or by_name.has_library_base(cls)
    return may_be_read or not literals.has_text(value)


def _sources_of(module: str) -> Iterator[bytes]:
    if module == "__main__":
        yield from program_text.main_sources()
    elif record := imported.of(module):
        yield record.source


def _path_of(variable: Variable) -> tuple[str, ...]:
    """Return a variable's names as the source has them, which knows nothing of decorators' wrappers."""
    steps = [step for part in variable.path for step in str(part).split(".")]
    return (*(step for step in steps if step not in ("__func__", "__wrapped__")), variable.name)


def _is_only_code(value: Any, named: Snapshot, depth: int) -> bool:
    """Return whether a value is None, a type hint, or a module, class or function that workers have."""
    kind = type(value)
    if value is None or kind in (GenericAlias, UnionType) or kind.__module__ in _TYPE_HINTS:
        return True
    if is_definition(value) and is_by_value(value.__module__):
        return id(value) in named.reached.definitions
    if is_pickled_by_name(value):
        return True
    if kind is tuple and depth:
        return all(_is_only_code(element, named, depth - 1) for element in value)
    if kind is not FunctionType or not depth:
        return False
    module = module_of_globals(value)
    if module is None or is_by_value(module):
        return False
    return all(_is_only_code(part, named, depth - 1) for part in _parts_of(value))


def _parts_of(function: FunctionType) -> list[Any]:
    """Return the values that a function's pickle has besides its code."""
    parts = [function.__defaults__, *(function.__kwdefaults__ or {}).values(), *vars(function).values()]
    for cell in function.__closure__ or ():
        parts += cell_contents(cell)
    return parts


def refusals(
    unnamed: set[Variable], secrets: set[Variable], snapshot: Snapshot, named: Snapshot
) -> list[Refusal]:
    """Return what workers need to refuse withheld variables, and the functions that cannot run without them.

    Args:
        unnamed: The variables that are withheld because the task's code does not name them.
        secrets: The variables that look like secrets. Not even the option `modules` sends these.
        snapshot: The snapshot that has their values.
        named: The snapshot of all that the task's code names.
    """
    stale = _stale_secrets(secrets - unnamed, snapshot)
    messages = {each: _message(each) for each in unnamed}
    messages |= {each: _message_for_secret(each) for each in (*(secrets & unnamed), *stale)}
    result: list[Refusal] = []
    needs: dict[Variable, str] = {}  # by the code of a function: why it cannot run
    types: dict[int, tuple[list[str], list[tuple[str, str]]]] = {}  # by id; a pickle then has each only once
    for variable in sorted(messages, key=repr):
        if is_by_value(variable.module) and not _is_owner_sent(variable, named):
            continue
        if code := _function_with(variable):
            needs[code] = messages[variable]
        elif variable.name not in _CALLS and not (variable.path and variable.name.endswith("__")):
            kind = type(snapshot.variables.pickled[variable].value)
            if id(kind) not in types:
                types[id(kind)] = stand_ins.special_methods(kind), stand_ins.lineage(kind)
            result.append((tuple(variable), messages[variable], *types[id(kind)], stale.get(variable, [])))
    for variable, function in snapshot.definitions.functions.items():
        if variable not in named.definitions.functions and not is_by_value(variable.module):
            read = (Variable(module_of_globals(function) or "", (), name) for name in _globals_of(function))
            if needed := next(filter(unnamed.__contains__, read), None):
                needs[variable] = messages[needed]
    return result + [(tuple(variable), needs[variable], [], [], []) for variable in sorted(needs, key=repr)]


def _stale_secrets(secrets: set[Variable], snapshot: Snapshot) -> dict[Variable, list[str]]:
    """Return the secrets that an import gives another value, unless it finds these environment variables.

    Others are often no secrets, as `TOKENS = list("ACGT")`, and a worker's import makes them again.
    """
    stale: dict[Variable, list[str]] = {}
    for variable in secrets:
        if _function_with(variable):  # a call may give its own value in the place of a default
            continue
        if variable in snapshot.variables.reassigned:
            stale[variable] = []
        elif names := secret_variables.environment_variables_in(
            variable, snapshot.variables.pickled[variable]
        ):
            stale[variable] = names
    return stale


def refusals_in_script(snapshot: Snapshot, sent: Container[Variable]) -> list[Refusal]:
    """Return the same for the script's other globals, if the task may compute their names."""
    result: list[Refusal] = []
    for module in sorted(snapshot.code.computes_names_in - snapshot.code.guessed_modules):
        for name, value in sorted(vars(sys.modules[module]).copy().items()):
            variable = Variable(module, (), name)
            is_known = variable in sent or (module, name) in snapshot.definitions.by_name
            if not (is_known or name.startswith("__") or name in snapshot.code.names):
                kind = type(value)
                methods, lineage = stand_ins.special_methods(kind), stand_ins.lineage(kind)
                result.append((tuple(variable), _message(variable), methods, lineage, []))
    return result


def _globals_of(function: FunctionType) -> list[str]:
    return sorted(names_of(function.__code__).read)


def _is_owner_sent(variable: Variable, named: Snapshot) -> bool:
    """Return whether workers have a variable's class. They simply lack the script's other globals."""
    return bool(variable.path) and (variable.module, variable.path[0]) in named.definitions.by_name


def _function_with(variable: Variable) -> Variable | None:
    """Return the code of the function that has a variable as a default or in its closure; None for others."""
    if variable.name == literals.DEFAULTS:
        return variable._replace(name=CODE)
    if variable.name == "cell_contents" or variable.path[-1:] == ("__kwdefaults__",):
        return Variable(variable.module, variable.path[:-1], CODE)
    return None


def _message(variable: Variable) -> str:
    name = variable.display_name()
    if _function_with(variable):
        problem = (
            f"the task calls {name}, whose variables were not sent because the task's code does not name it"
        )
    else:
        problem = f"the task reads {name}, which was not sent because the task's code does not name it"
    if variable.module == "__main__" or vars(sys.modules[variable.module]).get("__spec__") is None:
        return f"{problem}: write {name} in the function"
    return f"{problem}: name it there, or send all variables of its module with modules={[variable.module]!r}"


def _message_for_secret(variable: Variable) -> str:
    return (
        f"the task reads {variable.display_name()}, which looks like a secret and was not sent: if it is "
        "none, rename it or pass it as an argument"
    )
