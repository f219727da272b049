"""The steps of a traversal that follow a function's code to the globals and modules that it names.

    TABLE = load("large.csv")
    SCALE = 2
    def grow(x):
        return x * SCALE
    master.submit(grow, 10)  # needs SCALE; TABLE must neither be sent nor cause an error

So of __main__, and of other modules that are sent by value, only those globals are sent that code names.
"""

from __future__ import annotations

import sys
from contextlib import suppress
from types import ModuleType
from typing import Any

from pymw.programs.graph.dependencies import FunctionCode
from pymw.programs.graph.instructions import Lookup
from pymw.programs.graph.names import Names, names_of
from pymw.programs.graph.search import Search
from pymw.programs.graph.snapshot import Snapshot
from pymw.programs.graph.variables import Variable
from pymw.programs.graph.visit_modules import LAZY_IMPORT, visit_import, visit_late_import, visit_module
from pymw.programs.own_modules import source_imports, unloaded
from pymw.programs.own_modules.by_value import is_by_value
from pymw.programs.own_modules.module_origin import is_own, prefixes
from pymw.programs.settings import handles

_SET_BY_WORKER = ("__builtins__", "__name__", "__spec__", "__loader__")


def visit_code(search: Search, function: FunctionCode) -> None:
    """Visit the module of a function, the modules that it imports, and the globals that it names."""
    if function in search.visited.codes:
        return
    search.visited.codes.add(function)
    module_name = function.module
    names = names_of(function.code)
    if LAZY_IMPORT and is_by_value(module_name):
        _resolve_lazy_imports(module_name, names)
    if search.is_readable:
        _note_names(search.snapshot, function, names)
    visit_module(search, module_name)
    _visit_import_statements(search, function)
    if "modules" in names.all:
        _visit_sys_modules(search, module_name, names)
    if is_by_value(module_name):  # visit_module has found the globals of an imported module
        search.snapshot.modules.by_value[module_name] = None
        search.require(Variable(module_name, (), name) for name in names.read)
        for name in sorted(names.globals | names.assigned_globals):
            visit_global(search, module_name, name)


def visit_global(search: Search, module_name: str, name: str) -> None:
    """Add a global of a module that is sent by value. If it is undefined, watch for its definition."""
    variable = Variable(module_name, (), name)
    if variable in search.visited.globals or name in _SET_BY_WORKER:
        return
    search.visited.globals.add(variable)
    module_globals = vars(sys.modules[module_name])
    search.snapshot.watch.name(module_globals, name)
    if name not in module_globals:
        return
    if not search.is_guessing:  # a guess must not make workers open a database
        handles.find_variable(module_globals, name)
    search.add_variable(variable, module_globals[name])


def visit_all_globals(search: Search, module_name: str) -> None:
    """Add all globals of a module that is sent by value, because the task may compute their names."""
    search.snapshot.code.guessed_modules.add(module_name)
    module_globals = vars(sys.modules[module_name])
    search.snapshot.watch.namespace(module_globals)
    for name, value in module_globals.copy().items():
        if not name.startswith("__") and type(value) is not LAZY_IMPORT:
            visit_global(search, module_name, name)


def _resolve_lazy_imports(module_name: str, names: Names) -> None:
    """Import what the function would import by using these names."""
    for name in sorted(names.globals):
        with suppress(Exception):  # it stays a variable that cannot be sent
            getattr(sys.modules[module_name], name)


def _note_names(snapshot: Snapshot, function: FunctionCode, names: Names) -> None:
    """Add one function to what the snapshot knows of the task's code."""
    code = snapshot.code
    code.names |= names.all
    code.names.add(function.code.co_name)
    code.read |= names.read
    code.assigned |= names.assigned_globals | names.assigned_attributes
    code.may_write |= names.may_write
    code.lookups |= names.lookups
    if Lookup.GLOBAL in names.lookups and is_by_value(function.module):
        code.computes_names_in.add(function.module)
    module_globals = vars(sys.modules[function.module])
    for name in names.passed_on:
        value = module_globals.get(name)
        if _is_own_module(value):
            snapshot.modules.passed_on.add(module_globals[name].__name__)


def _visit_import_statements(search: Search, function: FunctionCode) -> None:
    package = vars(sys.modules[function.module]).get("__package__") or ""
    for statement in source_imports.of_code(function.code, package):
        if search.is_readable and statement.module not in sys.modules:
            search.snapshot.modules.unloaded.add(statement.module)
        visit_import(search, statement.module, binds_module=not statement.names)
        if search.is_by_name and not statement.names:  # `import lab.tables` assigns `lab`
            for package_name in filter(is_own, prefixes(statement.module)[:-1]):
                visit_import(search, package_name, binds_module=True)
        for submodule in statement.taken():
            visit_import(search, submodule, binds_module=True)
        if "*" in statement.names and is_own(statement.module):  # as for import_module("models." + name)
            for name in sorted(sys.modules.copy()):
                if name.startswith(f"{statement.module}."):
                    visit_module(search, name)
            for name in unloaded.modules_of(statement):
                visit_late_import(search, name, search.is_readable)


def _visit_sys_modules(search: Search, module_name: str, names: Names) -> None:
    """Treat sys.modules[__name__] and sys.modules["__main__"] like imports."""
    if "__name__" in names.read:
        visit_import(search, module_name, binds_module=True)
    elif "__main__" in names.all:
        visit_import(search, "__main__", binds_module=True)


def _is_own_module(value: Any) -> bool:
    return type(value) is ModuleType and is_own(value.__name__)
