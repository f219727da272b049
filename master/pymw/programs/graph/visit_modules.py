"""The steps of a traversal that visit modules.

    import config                      # config.py has the line STEPS = 10
    config.STEPS = 500
    def simulate():
        return run(config.STEPS)
    master.submit(simulate)            # the worker's `import config` gives 10 again

So own workers get all variables of the program's imported modules, however code may get at them. Strangers
get those that the code names (by_name.py).
"""

from __future__ import annotations

import sys
import types
from contextlib import suppress
from functools import partial
from typing import Any

from pymw_worker.task_process.program_state import Deleted

from pymw.programs.changes import definition_fields
from pymw.programs.graph import visit_unloaded
from pymw.programs.graph.search import Attribute, Owner, Search
from pymw.programs.graph.snapshot import Snapshot
from pymw.programs.own_modules import imported, module_origin, unloaded
from pymw.programs.own_modules.by_value import is_by_value
from pymw.programs.own_modules.module_origin import is_own
from pymw.programs.own_modules.shipped_modules import imports_of
from pymw.programs.pickles import own_annotations

# What `lazy import` assigns until the name is used (PEP 810); None before Python 3.15.
LAZY_IMPORT = getattr(types, "LazyImportType", None)
# What Python adds to modules and classes while they are used.
_BOOKKEEPING = frozenset((*own_annotations.NAMES, "__slotnames__", "__warningregistry__", "_abc_impl"))


def visit_module(search: Search, name: str) -> None:
    """Note a module. For an imported one of the program, also visit its globals and what it imports."""
    modules = search.snapshot.modules
    if not is_own(name):
        modules.libraries.add(name)
        return
    if name not in sys.modules:
        visit_late_import(search, name, is_read=False)
        return
    if name in search.visited.modules:
        return
    search.visited.modules.add(name)
    for package in module_origin.prefixes(name)[:-1]:
        if not is_by_value(package):
            visit_module(search, package)
    if not is_by_value(name):
        _visit_imported_module(search, name)
    elif name in modules.as_objects:
        modules.by_value[name] = None


def _visit_imported_module(search: Search, name: str) -> None:
    snapshot = search.snapshot
    module = sys.modules[name]
    snapshot.watch.name(sys.modules, name)
    record = imported.of(name)
    if record is None:  # a namespace package
        return
    snapshot.modules.imported[name] = None
    snapshot.watch.namespace(vars(module))
    for attribute in list_attributes(search, Owner(module, name, ())):
        search.postpone(attribute.name, attribute)
    for statement in imports_of(name, record.spec):
        for other in (statement.module, *statement.taken()):
            if other not in sys.modules or not is_by_value(other):
                visit_module(search, other)
    for bound_name, value in vars(module).copy().items():
        if type(value) is LAZY_IMPORT:
            search.postpone(bound_name, partial(_visit_lazy_import, search, name, bound_name))


def _visit_lazy_import(search: Search, module_name: str, bound_name: str) -> None:
    """Visit what a lazy import of an imported module will load when the task uses its name."""
    source = unloaded.source_of(module_name)
    if source is None:
        return
    for name, full_name in source.bindings:
        if name == bound_name:
            search.snapshot.code.late_names.update(full_name.split("."))
            visit_late_import(search, full_name, search.is_readable)
            if search.is_readable and _is_loaded(full_name):
                _bind(search, module_name, bound_name)


def _is_loaded(full_name: str) -> bool:
    """Return whether the program has imported this module of its own, or the one with this variable."""
    module_name, _, name = full_name.rpartition(".")
    is_variable = name in getattr(sys.modules.get(module_name), "__dict__", ())
    return is_own(module_name) if is_variable else full_name in sys.modules and is_own(full_name)


def _bind(search: Search, module_name: str, name: str) -> None:
    """Resolve a lazy import, as a call here would. A worker may have done so before its value changed."""
    module = sys.modules[module_name]
    try:
        value = getattr(module, name)
    except Exception:  # the task fails in the same way if it uses the name
        return
    search.postpone(name, Attribute(Owner(module, module_name, ()), name, value))


def visit_late_import(search: Search, name: str, is_read: bool) -> None:
    """Visit the modules that an import loads only in the task, and the loaded ones to which these lead.

    `is_read` is true if the task's code has this import, and not only some other code of its modules.
    """
    late = search.snapshot.modules.late
    for module in module_origin.prefixes(name):
        is_due = module not in late or (is_read and not late[module])
        if is_due and unloaded.is_unloaded(module):
            late[module] = is_read
            _visit_unloaded_module(search, module, is_read)
        elif module in sys.modules and not is_by_value(module):
            visit_module(search, module)


def _visit_unloaded_module(search: Search, name: str, is_read: bool) -> None:
    search.snapshot.watch.name(sys.modules, name)
    if is_read:
        visit_unloaded.note_names(search, name)
    for statement in imports_of(name):
        for other in filter(is_own, unloaded.modules_of(statement)):
            if other not in sys.modules:
                visit_late_import(search, other, is_read)
            elif is_read:
                visit_import(search, other, binds_module=False)
            elif not is_by_value(other):
                visit_module(search, other)


def visit_import(search: Search, name: str, binds_module: bool) -> None:
    """Visit a module that a function imports when it runs.

    `binds_module` is true for `import config`, and false for `from config import STEPS`.
    """
    modules = search.snapshot.modules
    search.snapshot.watch.name(sys.modules, name)
    if name in sys.modules and is_own(name):
        if not is_by_value(name):
            modules.as_objects.add(name)
        elif search.is_readable:
            modules.as_objects.add(name)
            modules.by_value[name] = None
            modules.importable_by_value.add(name)
            if binds_module:
                modules.passed_on.add(name)
    elif is_own(name):
        visit_late_import(search, name, search.is_readable)
    visit_module(search, name)


def import_record(module_name: str) -> imported.ImportSnapshot | None:
    """Return what a module had right after its import; None if it is sent by value."""
    return None if is_by_value(module_name) else imported.of(module_name)


def list_attributes(search: Search, owner: Owner) -> list[Attribute]:
    """Return the attributes of a module, class or function, and note their names in the snapshot.

    An attribute that the program has deleted since the import has the value Deleted.
    """
    values: dict[str, Any] = {}
    if record := import_record(owner.module):
        values = dict.fromkeys(record.names(owner.obj), Deleted)
    values |= vars(owner.obj).copy()
    attributes = []
    for name, value in values.items():
        # A package's submodules count only if they are used. The worker's import makes the same lazy ones.
        is_submodule = value is not None and sys.modules.get(f"{owner.module}.{name}") is value
        if not (name in _BOOKKEEPING or is_submodule or type(value) is LAZY_IMPORT):
            attributes.append(Attribute(owner, name, value))
    listing = repr([attribute.name for attribute in attributes])
    search.snapshot.variables.listings[owner.variable("")] = listing.encode()
    return attributes


def visit_changed_fields(search: Search, owner: Owner) -> None:
    """Add the fields that the program has changed in an imported class or function, such as `__bases__`."""
    record = import_record(owner.module)
    if record is None:
        return
    for name, value in record.changed_fields(owner.obj).items():
        variable = owner.variable(name)
        search.imported_variables.add(variable)
        if name in definition_fields.DESCRIPTIVE:
            search.postpone(name, partial(search.add_variable, variable, value))
        else:
            search.add_variable(variable, value)


def used_submodules(snapshot: Snapshot) -> set[str]:
    """Return the modules that code may use without importing them, as xml.dom after `import xml`."""
    as_objects = snapshot.modules.as_objects
    modules = [name for name in as_objects if name in sys.modules and not is_by_value(name)]
    for package in modules:  # the list grows meanwhile
        if "__path__" in vars(sys.modules[package]):
            modules += [f"{package}.{name}" for name in snapshot.code.names if _has_submodule(package, name)]
    return {name for name in modules if not is_by_value(name)} - as_objects


def _has_submodule(package: str, name: str) -> bool:
    """Return whether the program has imported a module of a package, even if lazily."""
    full_name = f"{package}.{name}"
    if LAZY_IMPORT:
        lazy_modules = vars(sys)["lazy_modules"].copy()
        if any(f"{lazy}.".startswith(f"{full_name}.") for lazy in lazy_modules):
            with suppress(Exception):
                getattr(sys.modules[package], name)
    return bool(sys.modules.get(full_name))
