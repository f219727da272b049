"""Keeps a snapshot of each of the program's own modules, as it was when the program imported it.

    import model
    model.step = faster_step       # a worker's import of model.py defines the old one
    ...                            # meanwhile the user edits model.py for the next experiment
    master.submit(model.run)

A worker imports the text of the snapshot, not the edited file. That gives it the functions and classes that
the snapshot lists. Everything else is a variable, whose value the program sends.
"""

from __future__ import annotations

import ast
import sys
from abc import ABCMeta
from collections.abc import Iterator
from contextlib import suppress
from functools import cached_property
from pathlib import Path
from types import CodeType, FunctionType, ModuleType
from typing import Any, NamedTuple

from pymw.programs import syntax
from pymw.programs.changes import definition_fields
from pymw.programs.changes.bindings import Bindings
from pymw.programs.own_modules.module_origin import is_own, root_folder
from pymw.programs.own_modules.own_files import may_be_own


class _Definition(NamedTuple):
    """A class or function that an import has made. Holding it keeps its id from being used again."""

    value: Any
    code: CodeType | None  # of a plain function


class ImportSnapshot:
    """A module and its definitions after its import, or at `import pymw` if that came later.

    Attributes:
        spec: The module's spec. A reload makes a new one, which outdates the snapshot.
        source: Its text; empty if it has none.
        root: The folder that has the module, or its outermost package.
    """

    def __init__(self, module: ModuleType, path: str, source: bytes) -> None:
        self.spec = module.__spec__
        self.source = source if path.endswith(".py") else b""
        self.root = root_folder(module.__name__, path)
        # For the module and each of its classes and functions, by id: the ids of its attributes, by name.
        # Only ids, because a reference would keep large data alive that the program has dropped.
        self._attribute_ids: dict[int, dict[str, int]] = {}
        self._definitions: dict[int, _Definition] = {}  # by id
        self._containers: dict[int, Bindings] = {}  # by id of an attribute's value, see _record_containers
        self._fields: dict[int, dict[str, Any]] = {}  # by id of a class or function
        self._member_digests: dict[int, bytes | None] = {}  # by id of a class
        self._record(module, module.__name__)

    def _record(self, owner: Any, module_name: str) -> None:
        attributes = vars(owner).copy()
        self._attribute_ids[id(owner)] = {name: id(value) for name, value in attributes.items()}
        for name, value in attributes.items():
            if _is_left_to_import(owner, name, value):
                self._record_containers(value)
            self._record_definition(value, module_name)
            if type(value) is staticmethod:  # its name leads to the function inside
                self._record_definition(value.__func__, module_name)

    def _record_definition(self, value: Any, module_name: str) -> None:
        # Not isinstance: a proxy would load the object that it represents.
        is_own_class = issubclass(type(value), type) and value.__module__ == module_name
        is_function = type(value) is FunctionType
        if is_own_class or is_code(value):
            self._definitions[id(value)] = _Definition(value, value.__code__ if is_function else None)
        if (is_own_class or is_function) and id(value) not in self._attribute_ids:
            self._record_fields(value)
            self._record(value, module_name)

    def _record_fields(self, definition: Any) -> None:
        self._fields[id(definition)] = definition_fields.of(definition)
        if isinstance(definition, type):
            self._member_digests[id(definition)] = definition_fields.digest_of_members(definition)

    def _record_containers(self, value: Any) -> None:
        """Note what is inside a value that is sent only if the program changes it, such as `__options__`."""
        containers = Bindings()
        containers.add_containers(value)
        if containers:
            containers.start()
            self._containers[id(value)] = containers

    def has_containers(self, value: Any) -> bool:
        """Return whether `had` also looks at what is inside a value."""
        return id(value) in self._containers

    def names(self, owner: Any) -> list[str]:
        """Return the names of the attributes that the module, or one of its classes or functions, had."""
        return list(self._attribute_ids.get(id(owner), ()))

    def had(self, owner: Any, name: str, value: Any) -> bool:
        """Return whether the module or one of its classes had this same object under a name."""
        if self._attribute_ids.get(id(owner), {}).get(name) != id(value):
            return False
        return not self.has_containers(value) or self._containers[id(value)].are_unchanged()

    def reassigned(self, module: ModuleType) -> list[str]:
        """Return the module's variables that the program has assigned since, except those of Python."""
        variables = vars(module).copy()
        names = [name for name, value in variables.items() if not self.had(module, name, value)]
        return [name for name in names if name[:2] != "__" and type(variables[name]) is not ModuleType]

    def changed_fields(self, definition: Any) -> dict[str, Any]:
        """Return the fields of a class or function that the program has changed, such as `__bases__`."""
        fields = self._fields.get(id(definition))
        return {} if fields is None else definition_fields.changed_since(fields, definition)

    def had_members(self, cls: type) -> bool:
        """Return whether the values of an enumeration still have the same contents."""
        return self._member_digests.get(id(cls)) == definition_fields.digest_of_members(cls)

    def makes(self, value: Any) -> bool:
        """Return whether each import of the module makes this function or class."""
        definition = self._definitions.get(id(value))
        if definition is None:
            return False
        if definition.code is None:
            return True
        if definition.code is not value.__code__:  # IPython's %autoreload replaces it
            return False
        return value.__qualname__ not in self._conditional_functions

    @cached_property
    def _conditional_functions(self) -> set[str]:
        """Return the functions that are defined under `if` or the like: a worker's import may differ."""
        waiting: list[ast.AST] = []
        for statement in syntax.parse_or_empty(self.source).body:
            if not isinstance(statement, ast.FunctionDef):
                waiting.append(statement)
        names = set()
        while waiting:
            node = waiting.pop()
            if isinstance(node, ast.FunctionDef):
                names.add(node.name)
            elif not isinstance(node, ast.ClassDef | ast.expr):
                waiting += ast.iter_child_nodes(node)
        return names


def _is_left_to_import(owner: Any, name: str, value: Any) -> bool:
    """Return whether an attribute is no ordinary variable, although the program may change its contents."""
    if name.startswith("__") and name.endswith("__"):
        return name not in ("__builtins__", "__path__", "__annotations__", "__warningregistry__")
    if not isinstance(owner, type):
        return False
    metaclass = type(owner)
    if metaclass in (type, ABCMeta) or is_own(metaclass.__module__):
        return is_code(value)  # such as a partialmethod
    return not name.startswith("_")  # the others are the books of a library's metaclass


class _Snapshots:
    """The snapshots of this process's modules."""

    def __init__(self) -> None:
        self._by_name: dict[str, ImportSnapshot] = {}
        self._sources_by_path: dict[str, bytes] = {}

    def of(self, name: str) -> ImportSnapshot | None:
        """Return the snapshot of a loaded module of the program; None for other modules.

        If the import hook has missed the module, the snapshot is taken now.
        """
        module = sys.modules.get(name)
        spec = vars(module).get("__spec__") if isinstance(module, ModuleType) else None
        snapshot = self._by_name.get(name)
        if snapshot is not None and snapshot.spec is spec:
            return snapshot
        path = getattr(spec, "origin", None)
        if module is None or name == "__main__" or not isinstance(path, str) or not is_own(name):
            return None
        source = None
        with suppress(OSError):  # it is in a zip file
            source = Path(path).read_bytes()
        self.take(module, path, source)
        return self._by_name.get(name)

    def take(self, module: ModuleType, path: str, source: bytes | None) -> None:
        """Take the snapshot of a module that has just been imported from this file."""
        if not is_own(module.__name__):
            return
        if source is not None and path.endswith(".py"):
            self._sources_by_path[path] = source
        self._by_name[module.__name__] = ImportSnapshot(module, path, source or b"")

    def read(self, path: Path) -> bytes:
        """Return the bytes of a file; for a module, those that the program imported. Raises OSError."""
        source = self._sources_by_path.get(str(path))
        return path.read_bytes() if source is None else source

    def text_at(self, path: str) -> bytes | None:
        """Return the text that the program has imported from a file; None if it has not."""
        return self._sources_by_path.get(path)


# A process has one sys.modules, and so one set of snapshots.
_snapshots = _Snapshots()
of = _snapshots.of
take_snapshot = _snapshots.take
read = _snapshots.read
text_at = _snapshots.text_at


def is_code(value: Any) -> bool:
    """Return whether it is a function, or what Python or a library makes of one, such as a property."""
    cls = type(value)
    if issubclass(cls, type | ModuleType):
        return False
    with suppress(AttributeError, TypeError):
        # object.__getattribute__, because the object's own may run any code.
        if hasattr(cls, "__get__") or "__wrapped__" in object.__getattribute__(value, "__dict__"):
            return not is_own(cls.__module__)
    return False


def own_modules() -> Iterator[tuple[str, ModuleType]]:
    """Yield the program's loaded modules that have a file, with their names."""
    for name, module in sys.modules.copy().items():
        if not isinstance(module, ModuleType):
            continue
        # Not getattr: what libraries put there to import others later may raise anything.
        file = vars(module).get("__file__")
        if isinstance(file, str) and may_be_own(name, file) and is_own(name):
            yield name, module
