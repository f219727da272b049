"""Finds the variables that a function can reach, and pickles each of them.

    OFFSET = 1
    STEPS = [lambda x: x + OFFSET]
    def run(x):
        return STEPS[0](x)
    master.submit(run, 1)  # run names only STEPS, whose value leads to OFFSET

So the traversal alternates: code names variables, and their pickles show more code. It has two phases. The
first follows the task's code, and finds the *readable* variables. The second adds the rest of the program's
imported modules, in case code gets at them in a way that its names do not show.

Code that computes any name makes all of these modules readable. That is right for a run's key, but too much
for strangers. For them the first phase runs once more, and follows only names (by_name.py).
"""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterable
from functools import partial
from typing import Any

from pymw.programs.graph.by_name import NamedAttributes, Requested
from pymw.programs.graph.dependencies import Dependencies
from pymw.programs.graph.instructions import Lookup
from pymw.programs.graph.search import Attribute, Postponed, Search, Step
from pymw.programs.graph.snapshot import Snapshot
from pymw.programs.graph.variables import CALLED, PickledValue, Variable
from pymw.programs.graph.visit_classes import visit_attribute, visit_definition
from pymw.programs.graph.visit_code import visit_all_globals, visit_code, visit_global
from pymw.programs.graph.visit_modules import used_submodules, visit_late_import, visit_module
from pymw.programs.own_modules import imported
from pymw.programs.own_modules.by_value import is_by_value


def take_snapshot(
    function: Any,
    extra: Iterable[Dependencies] = (),
    as_text: bool = False,
    may_guess: bool = False,
    cache: dict[Variable, PickledValue] | None = None,
) -> Snapshot:
    """Return all that a function can reach now.

    Args:
        function: The task's callable; any other value works, too.
        extra: More places to start from, such as the classes of the task's arguments.
        as_text: Whether functions are sent as source, for another version of Python.
        may_guess: Whether to send all globals, or all modules, if code computes the name of one. Strangers
            must not get what the program has never meant to send.
        cache: Pickled values to use instead of the present ones. New ones are added to it.
    """
    snapshot = Snapshot(as_text)
    search = Search(snapshot, {} if cache is None else cache)
    _begin(search, function, extra)
    _visit_readable(search, may_guess)
    snapshot.variables.readable = set(snapshot.variables.pickled)
    snapshot.reached = search.visited.copy()
    snapshot.modules.submodules = sorted(used_submodules(snapshot))

    _visit_rest(search)
    snapshot.watch.start()
    return snapshot


def take_named_part(
    snapshot: Snapshot,
    extra: Iterable[Dependencies],
    requested: Requested,
    cache: dict[Variable, PickledValue],
) -> Snapshot:
    """Return the part of a snapshot that its code names, given the `extra` and `cache` that it had."""
    named = Snapshot(snapshot.as_text)
    search = Search(named, cache, is_by_name=True)
    named.reached = search.visited
    _begin(search, snapshot.variables.pickled[CALLED].value, extra)
    while True:
        while search.queue:
            _take(search, search.queue.popleft())
        _visit_attributes_of_module_objects(search)
        if search.postponed:
            _queue_postponed(search, NamedAttributes(named, requested).includes)
        if not search.queue:
            return named


def _begin(search: Search, function: Any, extra: Iterable[Dependencies]) -> None:
    snapshot = search.snapshot
    snapshot.function_has_state = search.add_variable(CALLED, function)
    for dependencies in (snapshot.variables.pickled[CALLED].dependencies, *extra):
        snapshot.modules.passed_on |= dependencies.module_objects
        _visit_dependencies(search, dependencies)
        for name in sorted(dependencies.modules - sys.modules.keys()):  # as from the option `modules`
            visit_late_import(search, name, is_read=True)


def _take(search: Search, step: Step) -> None:
    if isinstance(step, Dependencies):
        _visit_dependencies(search, step)
    elif isinstance(step, Attribute):
        visit_attribute(search, step)
    else:
        step()


def _visit_dependencies(search: Search, dependencies: Dependencies) -> None:
    search.snapshot.modules.as_objects |= dependencies.module_objects
    for definition in dependencies.definitions:
        search.queue.append(partial(visit_definition, search, definition))
    for code in dependencies.codes:
        search.queue.append(partial(visit_code, search, code))
    for name in sorted(dependencies.modules | dependencies.module_objects):
        visit_module(search, name)


def _visit_readable(search: Search, may_guess: bool) -> None:
    """Follow the task's code until its names lead to nothing new."""
    code = search.snapshot.code
    while True:
        while search.queue:
            _take(search, search.queue.popleft())
        if may_guess and Lookup.MODULE in code.lookups:
            for name in sorted(name for name, _ in imported.own_modules()):
                visit_module(search, name)
        _visit_attributes_of_module_objects(search)
        _queue_postponed(search, _readable_steps(search.snapshot))
        if Lookup.ATTRIBUTE in code.lookups:  # as in getattr(sys.modules[__name__], name)
            code.computes_names_in.update(filter(is_by_value, search.snapshot.modules.passed_on))
        if search.queue:
            continue
        # Guesses come last, because nothing that is found after the first of them is required.
        unguessed = code.computes_names_in - code.guessed_modules
        if not (may_guess and unguessed):
            return
        visit_all_globals(search, min(unguessed))


def _visit_attributes_of_module_objects(search: Search) -> None:
    """Visit what any name in the code means in the modules that it has as objects, as `main.SCALE`."""
    snapshot = search.snapshot
    for name in used_submodules(snapshot):
        visit_module(search, name)
    for module_name in snapshot.modules.by_value.keys() & snapshot.modules.as_objects:
        for name in snapshot.code.names | snapshot.code.late_names:
            visit_global(search, module_name, name)


def _readable_steps(snapshot: Snapshot) -> Callable[[Postponed], bool]:
    """Return what tells whether the code has a postponed step's name by now, or may compute it."""
    names = snapshot.code.names | snapshot.code.late_names
    may_use_any_name = _may_use_any_name(snapshot)
    return lambda postponed: may_use_any_name or postponed.name in names


def _queue_postponed(search: Search, is_due: Callable[[Postponed], bool]) -> None:
    still_postponed = []
    for postponed in search.postponed:
        if is_due(postponed):
            search.queue.append(postponed.step)
        else:
            still_postponed.append(postponed)
    search.postponed = still_postponed


def _may_use_any_name(snapshot: Snapshot) -> bool:
    """Return whether the task may read attributes of imported modules that its code does not name."""
    code = snapshot.code
    if Lookup.GLOBAL in code.lookups or Lookup.ATTRIBUTE in code.lookups:
        return True
    if "eval" in code.names or "exec" in code.names:
        return True
    return any(map(imported.of, snapshot.modules.passed_on))


def _visit_rest(search: Search) -> None:
    """Visit the rest of the imported modules: it is sent too, but causes no error, warning or other key."""
    search.is_readable = False
    while search.queue or search.postponed:
        if search.queue:
            _take(search, search.queue.popleft())
        else:
            _take(search, search.postponed.pop().step)
    # A module's function is a variable only while the program has replaced it. Putting the original back is a
    # change as well, so a listing also says which of its names are variables.
    listings = search.snapshot.variables.listings
    for variable in sorted(search.imported_variables):
        listings[variable._replace(name="")] += f" {variable.name!r}".encode()
