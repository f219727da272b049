"""Checks a standard library against the interpreter of another patch release, without running either.

Patch releases add functions to compiled modules, and use them in the library. A compiled module has each of
its names as a C string, so a name that no binary contains would be an error on volunteers' computers.
"""

import ast
import functools
import re
import warnings
from collections.abc import Iterable, Iterator, Mapping

from pymw_packager.parsing import undisturbed

FOR_WINDOWS = re.compile(r"^nt|win32|windows")


def missing(modules: Mapping[str, bytes], binaries: Iterable[bytes]) -> Iterator[tuple[str, str]]:
    """Yield each file of the library with a name that it takes from a compiled module that lacks it.

    Args:
        modules: the library's sources, by path.
        binaries: the interpreter and its extension modules, for Unix.
    """
    content = b"\0".join(binaries)
    compiled = {"sys", *(name.decode() for name in re.findall(rb"PyInit_(\w+)", content))}
    # Only the end is matched: linkers store a string that ends another one only once.
    has = functools.cache(lambda name: name.encode() + b"\0" in content)
    for path, source in sorted(modules.items()):
        if FOR_WINDOWS.search(path):
            continue
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")  # newer Pythons have more to say about old sources
            tree = undisturbed(ast.parse, source)
        # Elsewhere a name such as `parser` is a variable.
        imported = {alias.name for node in tree.body if isinstance(node, ast.Import) for alias in node.names}
        for module, name in _taken(tree, imported):
            if module in compiled and name != "*" and not has(name):
                yield path, f"{module}.{name}"


def _taken(node: ast.AST, imported: set[str]) -> Iterator[tuple[str, str]]:
    """Yield module and name of each `from module import name` and `module.name` that is not conditional."""
    if isinstance(node, ast.ImportFrom) and node.module and not node.level:
        yield from ((node.module, alias.name) for alias in node.names)
    elif isinstance(node, ast.Attribute) and isinstance(node.value, ast.Name):
        if node.value.id in imported and isinstance(node.ctx, ast.Load):
            yield node.value.id, node.attr
    elif not isinstance(node, ast.If | ast.IfExp | ast.Try):  # there it may be for another system
        for child in ast.iter_child_nodes(node):
            yield from _taken(child, imported)
