"""Builds the complete source text of a function, with the functions and imports that it needs.

    import numpy as np
    from math import pi
    def area(radius):
        return pi * np.square(radius)
    master.submit(area, 2, portable=True)

The text of `area` alone would raise NameError at a volunteer. So it is preceded by an import for each global
that it reads. A global that no import can define is an error here, not hours later there.
"""

from __future__ import annotations
import __future__

import ast
import builtins
import inspect
import sys
import textwrap
from collections.abc import Callable, Iterable
from functools import lru_cache
from types import FunctionType, ModuleType
from typing import Any, NamedTuple

from pymw_packager.parsing import undisturbed

from pymw.errors import FunctionError
from pymw.programs import syntax
from pymw.programs.graph.names import names_of
from pymw.programs.own_modules import module_origin, source_imports
from pymw.programs.own_modules.shipped_modules import Modules

_ALWAYS_DEFINED = {*dir(builtins), "__name__", "__file__", "__module__", "__qualname__"}
_POSTPONE_ANNOTATIONS = "from __future__ import annotations\n"
_PARSED_TEXTS = 64  # are remembered: `submit_task` tries each call as source, even if the last was refused


class _FromImport(NamedTuple):
    """The statement `from module import name`."""

    module: str
    name: str

    def gives(self, value: Any) -> bool:
        return getattr(sys.modules.get(self.module), self.name, None) is value


def source_of(
    function: Callable[..., Any], dep_funcs: Iterable[Any], modules: list[str], needed: Modules
) -> str:
    """Return the text of a function, after its imports and its dep_funcs.

    Args:
        function: The function.
        dep_funcs: The functions and classes that it uses.
        modules: The names of modules to import in any case.
        needed: Collects the modules that are found.

    Raises:
        FunctionError: It needs more than its text, or uses a name that volunteers would not know.
    """
    # Unwrapped, because the text includes the decorators.
    definitions = [inspect.unwrap(definition) for definition in (*dep_funcs, function)]
    texts = {definition: _text_of(definition) for definition in definitions}
    defined_names = set(_ALWAYS_DEFINED)
    defined_names.update(map(module_origin.top_of, modules))
    defined_names.update(definition.__name__ for definition in definitions)
    first_line = ""
    if any(_has_postponed_annotations(definition, text) for definition, text in texts.items()):
        first_line = _POSTPONE_ANNOTATIONS
    import_lines = {f"import {name}\n" for name in modules}
    for definition, text in texts.items():
        code = compile(first_line + text, definition.__name__, "exec", dont_inherit=True)
        for name in sorted(names_of(code).read - defined_names):
            import_lines.update(_import_lines(name, definition, text, needed))
        needed.find(source_imports.of_code(code, ""))
    return first_line + "".join(sorted(import_lines)) + "\n\n" + "\n\n".join(texts.values())


def _text_of(definition: Any) -> str:
    """Return the source of a function or class. Raises FunctionError if that cannot stand alone."""
    if not isinstance(definition, FunctionType | type):
        raise FunctionError(f"{definition!r} is neither a function nor a class, so it has no source to send")
    name = definition.__name__
    if name == "<lambda>":
        raise FunctionError("a lambda has no source to send: give it a name with def")
    if "." in definition.__qualname__.rpartition("<locals>.")[2]:
        raise FunctionError(f"{definition.__qualname__} is a method: send a function that calls it")
    if isinstance(definition, FunctionType) and definition.__code__.co_freevars:
        variable = definition.__code__.co_freevars[0]
        raise FunctionError(f"{name} uses {variable} of the function around it: make it an argument")
    try:
        # To find a class, inspect parses its whole module.
        return textwrap.dedent(undisturbed(inspect.getsource, definition))
    except (OSError, TypeError) as error:
        raise FunctionError(f"the source of {name} cannot be found: {error}") from error


def _has_postponed_annotations(definition: Any, text: str) -> bool:
    """Return whether it needs the import from __future__, which Python < 3.7 does not support."""
    if _globals_of(definition).get("annotations") is not __future__.annotations:
        return False
    return _has_annotations(text)


@lru_cache(_PARSED_TEXTS)
def _has_annotations(text: str) -> bool:
    nodes = ast.walk(syntax.parse(text))
    return any(getattr(node, "annotation", None) or getattr(node, "returns", None) for node in nodes)


def _globals_of(definition: Any) -> dict[str, Any]:
    if isinstance(definition, FunctionType):
        return definition.__globals__
    return getattr(sys.modules.get(definition.__module__), "__dict__", {})


def _import_lines(name: str, definition: Any, text: str, needed: Modules) -> list[str]:
    """Return the lines that give a global of a definition the value that it has here."""
    namespace = _globals_of(definition)
    if name not in namespace:
        raise FunctionError(f"{definition.__name__} uses the name {name}, which is not defined")
    value = namespace[name]
    if not isinstance(value, ModuleType):
        statement = _import_of(name, value, definition)
        needed.need([statement.module])
        return [f"from {statement.module} import {statement.name} as {name}\n"]
    module = value.__name__
    submodules = _submodules_used(name, module, text)
    needed.need([module, *submodules])
    line = f"import {module}\n" if module == name else f"import {module} as {name}\n"
    return [line, *(f"import {submodule}\n" for submodule in submodules)]


def _submodules_used(name: str, package: str, text: str) -> list[str]:
    """Return the submodules used through a package, as in xml.dom.minidom.parse after `import xml`."""
    candidates = set()
    for dotted_name in _dotted_names(text):
        variable, *attributes = dotted_name.split(".")
        if variable == name:
            candidates.update(module_origin.prefixes(".".join([package, *attributes])))
    candidates.difference_update(module_origin.prefixes(package))
    return sorted(module for module in candidates if module in sys.modules)


@lru_cache(_PARSED_TEXTS)
def _dotted_names(text: str) -> frozenset[str]:
    nodes = ast.walk(syntax.parse(text))
    return frozenset(ast.unparse(node) for node in nodes if isinstance(node, ast.Attribute))


def _import_of(name: str, value: Any, definition: Any) -> _FromImport:
    """Return how to import a global of a definition. Raises FunctionError if there is no way."""
    statement = _import_in_program(name, value, definition.__module__)
    if statement is None and isinstance(value, FunctionType | type):
        if value.__module__ == definition.__module__:
            raise FunctionError(f"{definition.__name__} uses {name}: add it to dep_funcs")
        statement = _FromImport(value.__module__, value.__name__)
    if statement is None or not statement.gives(value):
        raise FunctionError(
            f"{definition.__name__} uses the name {name}, which a volunteer does not know: "
            "make it an argument, or put it into a module"
        )
    return statement


def _import_in_program(name: str, value: Any, module_name: str) -> _FromImport | None:
    """Return the statement with which one of the program's modules has imported a value under this name.

    That statement also works on other computers. The module that an object names as its own may exist only on
    some systems, such as `posix`.
    """
    module = sys.modules.get(module_name)
    if module is None:
        return None
    package = str(getattr(module, "__package__", None) or "")
    try:
        statements = _imports_binding(name, inspect.getsource(module), package)
    except (OSError, TypeError, SyntaxError):
        return None
    return next((statement for statement in statements if statement.gives(value)), None)


@lru_cache(_PARSED_TEXTS)
def _imports_binding(name: str, text: str, package: str) -> tuple[_FromImport, ...]:
    """Return the statements in a module's text that import something as this name."""
    bindings = source_imports.bindings(ast.walk(syntax.parse(text)), package)
    return tuple(_FromImport(*path) for bound_name, path in bindings if bound_name == name and len(path) == 2)
