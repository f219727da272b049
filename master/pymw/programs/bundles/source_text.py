"""Builds the complete source text of a function, with the functions and imports that it needs."""

from __future__ import annotations
import __future__

import ast
import builtins
import inspect
import sys
import textwrap
from collections.abc import Callable, Iterable
from types import FunctionType, ModuleType
from typing import Any

from pymw.errors import FunctionError
from pymw.programs import syntax
from pymw.programs.graph.names import names_of
from pymw.programs.own_modules import module_origin, source_imports
from pymw.programs.own_modules.shipped_modules import Modules

_ALWAYS_THERE = {*dir(builtins), "__name__", "__file__", "__module__", "__qualname__"}
_FUTURE = "from __future__ import annotations\n"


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
    items = [inspect.unwrap(item) for item in (*dep_funcs, function)]  # the text includes the decorators
    texts = {item: _text(item) for item in items}
    lines = {f"import {name}\n" for name in modules}
    defined_names = (
        _ALWAYS_THERE | {name.partition(".")[0] for name in modules} | {item.__name__ for item in items}
    )
    future = _FUTURE if any(_has_postponed_annotations(*item) for item in texts.items()) else ""
    for item, text in texts.items():
        code = compile(future + text, item.__name__, "exec", dont_inherit=True)
        for name in sorted(names_of(code).read - defined_names):
            lines.update(_import_lines(name, item, text, needed))
        needed.find(source_imports.of_code(code, ""))
    return future + "".join(sorted(lines)) + "\n\n" + "\n\n".join(texts.values())


def _text(item: Any) -> str:
    if not isinstance(item, FunctionType | type):
        raise FunctionError(f"{item!r} is neither a function nor a class, so it has no source to send")
    if item.__name__ == "<lambda>":
        raise FunctionError("a lambda has no source to send: give it a name with def")
    if "." in item.__qualname__.rpartition("<locals>.")[2]:
        raise FunctionError(f"{item.__qualname__} is a method: send a function that calls it")
    variables = item.__code__.co_freevars if isinstance(item, FunctionType) else ()
    if variables:
        raise FunctionError(
            f"{item.__name__} uses {variables[0]} of the function around it: make it an argument"
        )
    try:
        return textwrap.dedent(inspect.getsource(item))
    except (OSError, TypeError) as error:
        raise FunctionError(f"the source of {item.__name__} cannot be found: {error}") from error


def _has_postponed_annotations(item: Any, text: str) -> bool:
    """Return whether it needs the import from __future__, which Python < 3.7 does not support."""
    nodes = ast.walk(syntax.parse(text))
    annotated = any(getattr(node, "annotation", None) or getattr(node, "returns", None) for node in nodes)
    return annotated and _namespace(item).get("annotations") is __future__.annotations


def _namespace(item: Any) -> dict[str, Any]:
    """Return the variables of the module that defines it."""
    return vars(sys.modules[item.__module__]) if isinstance(item, type) else item.__globals__


def _import_lines(name: str, item: Any, text: str, needed: Modules) -> list[str]:
    """Return the lines that define a name in an item's text for volunteers as it is defined here."""
    namespace = _namespace(item)
    if name not in namespace:
        raise FunctionError(f"{item.__name__} uses the name {name}, which is not defined")
    value = namespace[name]
    if isinstance(value, ModuleType):
        module = value.__name__
        parts = _parts_used(name, module, text)
        needed.need([module, *parts])
        first = f"import {module}\n" if module == name else f"import {module} as {name}\n"
        return [first, *(f"import {part}\n" for part in parts)]
    home, original = _imported_from(name, value, item)
    if home is None and isinstance(value, FunctionType | type):
        if value.__module__ == item.__module__:
            raise FunctionError(f"{item.__name__} uses {name}: add it to dep_funcs")
        home, original = value.__module__, value.__name__
    if home is None or getattr(sys.modules.get(home), original, None) is not value:
        raise FunctionError(
            f"{item.__name__} uses the name {name}, which a volunteer does not know: "
            "make it an argument, or put it into a module"
        )
    needed.need([home])
    return [f"from {home} import {original} as {name}\n"]


def _parts_used(name: str, module: str, text: str) -> list[str]:
    """Return the submodules used through a package, as in xml.dom.minidom.parse after `import xml`."""
    modules = set()
    for node in ast.walk(syntax.parse(text)):
        first, *attributes = ast.unparse(node).split(".") if isinstance(node, ast.Attribute) else [""]
        if first == name:
            modules.update(module_origin.prefixes(".".join([module, *attributes]))[module.count(".") + 1 :])
    return sorted(part for part in modules if part in sys.modules)


def _imported_from(name: str, value: Any, item: Any) -> tuple[str | None, str]:
    """Return the module and name from which the item's module imports a value under this name.

    The program's own import statement also works on other computers: the module that an object names as its
    own may exist only on some systems, such as `posix`.
    """
    home = sys.modules.get(item.__module__)
    try:
        text = inspect.getsource(home) if home else ""
        tree = syntax.parse(text)
    except (OSError, TypeError, SyntaxError):
        return None, name
    package = str(getattr(home, "__package__", None) or "")
    for defined, (module, *original) in source_imports.meanings(ast.walk(tree), package):
        if defined == name and original and getattr(sys.modules.get(module), original[0], None) is value:
            return module, original[0]
    return None, name
