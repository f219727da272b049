"""The steps of a traversal that visit classes, and decide which attributes are variables.

    class Cell:
        size = 1
    master.submit(lambda: Cell.size)  # 1
    Cell.size = 2
    master.submit(lambda: Cell.size)  # must return 2, although the worker already has the class

So a worker creates a class once, with its methods, and the other attributes are sent as variables.
"""

from __future__ import annotations

import abc
import sys
from abc import ABCMeta
from enum import EnumMeta
from functools import partial
from types import FunctionType
from typing import Any

from pymw_worker.task_process.program_state import is_immutable

from pymw.programs.changes import definition_fields
from pymw.programs.graph.definitions import imported_static_method, is_definition, module_of_globals
from pymw.programs.graph.search import Attribute, Owner, Search
from pymw.programs.graph.variables import Variable
from pymw.programs.graph.visit_functions import postpone_string_annotations, visit_callable
from pymw.programs.graph.visit_modules import (
    import_record,
    list_attributes,
    visit_changed_fields,
    visit_module,
)
from pymw.programs.own_modules import imported
from pymw.programs.own_modules.by_value import is_by_value
from pymw.programs.own_modules.module_origin import is_own
from pymw.programs.pickles import for_other_python, own_annotations


def visit_definition(search: Search, definition: Any) -> None:
    """Visit a function or class that pickles refer to by its qualified name."""
    snapshot = search.snapshot
    if snapshot.as_text and for_other_python.is_generated(definition):
        return
    module_name = definition.__module__
    if is_by_value(module_name):
        snapshot.modules.by_value[module_name] = None
        snapshot.definitions.by_name[module_name, definition.__qualname__] = definition
    if id(definition) in search.visited.definitions:
        return
    if is_by_value(module_name):
        _watch_name_of(search, definition)
    visit_module(search, module_name)
    owner = Owner(definition, module_name, (definition.__qualname__,))
    if isinstance(definition, type):
        _visit_class(search, owner)
    elif wrapper := imported_static_method(definition):  # a worker finds that in the class's dictionary
        visit_callable(search, owner._replace(obj=wrapper))
    else:
        visit_callable(search, owner)


def _watch_name_of(search: Search, definition: Any) -> None:
    """Notice if the name comes to mean another definition, as when a notebook's cell runs again."""
    if "." in definition.__qualname__:
        search.snapshot.watch.result(partial(is_definition, definition))
    else:
        search.snapshot.watch.name(vars(sys.modules[definition.__module__]), definition.__qualname__)


def visit_attribute(search: Search, attribute: Attribute) -> None:
    """Visit an attribute of an imported module or of a class: as a definition, as code or as a variable."""
    if search.snapshot.as_text and for_other_python.is_generated(attribute.value):
        return
    if _is_defined_there(attribute):
        visit_definition(search, attribute.value)
    elif record := import_record(attribute.owner.module):
        _visit_imported_attribute(search, attribute, record)
    else:
        _visit_attribute_by_value(search, attribute)


def _visit_imported_attribute(search: Search, attribute: Attribute, record: imported.ImportSnapshot) -> None:
    """Visit an attribute that the worker's import creates as well, unless the program has assigned it."""
    owner = attribute.owner
    is_reassigned = not record.had(owner.obj, attribute.name, attribute.value)
    if is_reassigned:
        search.snapshot.variables.reassigned.add(attribute.variable)
    if not is_reassigned and _is_code_of_owner(attribute):
        visit_callable(search, Owner(attribute.value, owner.module, (_qualified_name(attribute),)))
    elif is_reassigned or _is_ordinary(attribute):
        search.add_variable(attribute.variable, attribute.value)
        search.imported_variables.add(attribute.variable)
    if not is_reassigned and record.has_containers(attribute.value):
        search.snapshot.watch.containers(attribute.value)  # a change inside it counts as an assignment


def _visit_attribute_by_value(search: Search, attribute: Attribute) -> None:
    """Visit an attribute of a class that is sent by value."""
    owner, name, value = attribute
    if _is_code_of_owner(attribute):
        visit_callable(search, Owner(value, owner.module, (*owner.path, name)))
        search.add_part_of_definition(attribute.variable, value, is_constant=_is_special(name))
    elif _is_ordinary(attribute):
        search.add_variable(attribute.variable, value)
        search.require([attribute.variable])
        search.snapshot.definitions.class_variables.setdefault(id(owner.obj), []).append(name)
    else:
        # Names such as __slots__ and an enumeration's _member_map_ belong to Python or to the metaclass.
        search.add_part_of_definition(attribute.variable, value, is_constant=name.endswith("_"))


def _qualified_name(attribute: Attribute) -> str:
    return ".".join(map(str, (*attribute.owner.path, attribute.name)))


def _is_defined_there(attribute: Attribute) -> bool:
    """Return whether the value is a definition with this very name, and not an alias of one."""
    value = attribute.value
    if not is_definition(value):
        return False
    return bool(
        value.__module__ == attribute.owner.module and value.__qualname__ == _qualified_name(attribute)
    )


def _is_code_of_owner(attribute: Attribute) -> bool:
    """Return whether the value is a method or a decorated function, which is created with its owner."""
    owner, _, value = attribute
    if not imported.is_code(value):
        return False
    if not owner.path:
        # A module's plain function that is not a definition is sent, because an import may create another.
        return type(value) is not FunctionType and getattr(value, "__module__", "") == owner.module
    # A class's lambdas and closures are variables: an argument may be the same object.
    return not (_is_ordinary(attribute) and _is_lambda_or_closure(value))


def _is_ordinary(attribute: Attribute) -> bool:
    """Return whether a worker can simply assign an attribute."""
    if _is_special(attribute.name):
        return False
    if not attribute.owner.path:
        return True
    # The metaclasses of enumerations, of database models and the like manage their attributes themselves.
    metaclass = type(attribute.owner.obj)
    return metaclass in (type, ABCMeta) or is_own(metaclass.__module__)


def _is_data(attribute: Attribute) -> bool:
    """Return whether a class's attribute is an ordinary variable, and neither a method nor an inner class."""
    value = attribute.value
    is_code = issubclass(type(value), type) or hasattr(type(value), "__get__") or imported.is_code(value)
    return _is_ordinary(attribute) and not is_code


def _is_special(name: str) -> bool:
    return name.startswith("__") and name.endswith("__")


def _is_lambda_or_closure(value: Any) -> bool:
    return type(value) is FunctionType and "<" in value.__qualname__ and bool(module_of_globals(value))


def _visit_class(search: Search, owner: Owner) -> None:
    cls = owner.obj
    search.visited.definitions[id(cls)] = cls
    if not is_immutable(cls):  # the program cannot assign its attributes, and neither can a worker
        search.snapshot.watch.cls(cls)
        for attribute in list_attributes(search, owner):
            if search.is_by_name and _is_data(attribute):
                search.postpone(attribute.name, attribute)
            else:  # libraries call methods that the program's code never names
                visit_attribute(search, attribute)
        visit_changed_fields(search, owner)
    if isinstance(cls, EnumMeta):
        _visit_changed_member_values(search, owner)
        _postpone_enum_members(search, owner)
    if isinstance(cls, ABCMeta):
        _visit_virtual_subclasses(search, owner)
    bases_and_metaclass = (*cls.__bases__, type(cls))
    _queue_classes(search, bases_and_metaclass)
    if is_by_value(owner.module):
        postpone_string_annotations(search, owner)
        header = (*bases_and_metaclass, own_annotations.of(cls))
        search.add_part_of_definition(owner.variable("__bases__"), header, is_constant=True)
    search.postpone("__subclasses__", partial(_visit_subclasses, search, cls))


def _queue_classes(search: Search, classes: tuple[type, ...]) -> None:
    for cls in filter(is_definition, classes):
        search.queue.append(partial(visit_definition, search, cls))


def _visit_changed_member_values(search: Search, owner: Owner) -> None:
    """Send the values of an imported enumeration if the program has changed one in place."""
    record = import_record(owner.module)
    if record is None or record.had_members(owner.obj):
        return
    search.imported_variables.add(owner.variable("_value_"))  # so that undoing the change counts as another
    for member_name, value in definition_fields.mutable_member_values(owner.obj).items():
        search.add_variable(Variable(owner.module, (*owner.path, member_name), "_value_"), value)


def _postpone_enum_members(search: Search, owner: Owner) -> None:
    """Send the attributes of an enumeration's members: cloudpickle sends only their names and values."""
    for member_name, member in owner.obj.__members__.items():
        search.snapshot.watch.namespace(vars(member))
        for name, value in vars(member).copy().items():
            if not (name.startswith("_") and name.endswith("_")):  # such as _value_
                variable = Variable(owner.module, (*owner.path, member_name), name)
                search.postpone(name, partial(_visit_attribute_of_member, search, variable, value))


def _visit_attribute_of_member(search: Search, variable: Variable, value: Any) -> None:
    search.add_variable(variable, value)
    if is_by_value(variable.module):
        search.require([variable])


def _visit_virtual_subclasses(search: Search, owner: Owner) -> None:
    """Send the classes for which `register` was called. A class that is sent by value brings them along."""
    search.snapshot.watch.result(abc.get_cache_token)  # each registration changes it
    if is_by_value(owner.module):
        return
    registry, *_ = abc._get_dump(owner.obj)  # type: ignore[attr-defined]  # Python has no public way to ask
    classes = [cls for reference in registry if (cls := reference()) is not None]
    classes.sort(key=lambda cls: (cls.__module__, cls.__qualname__))
    if classes:
        arguments_of_calls = tuple((cls,) for cls in classes)
        search.add_variable(owner.variable("register()"), arguments_of_calls)


def _visit_subclasses(search: Search, cls: type) -> None:
    if "__subclasses__" in search.snapshot.code.names:
        search.snapshot.watch.result(partial(type.__subclasses__, cls))
        _queue_classes(search, tuple(type.__subclasses__(cls)))
