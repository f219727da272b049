"""Finds the oldest Python that can run a source text, from what the text uses.

    def nearest(x):
        return round(x)            # 2 for 2.5 in Python 3, but 3.0 in Python 2
    master.submit(nearest, 2.5, portable=True)

vermin knows which version introduced each syntax and each part of the standard library. But some code that
runs in Python 2 has another meaning there. For the function's own text python_2.py corrects some of
that; the rest needs Python 3. Two differences are not detected: dictionaries are unordered before Python 3.6,
and floats have shorter texts in Python 2.
"""

from __future__ import annotations

import ast
import io
import tokenize
from collections.abc import Iterator, Mapping
from typing import NamedTuple

import vermin
from pymw_packager.parsing import undisturbed

from pymw.programs import syntax

Version = tuple[int, int]

_OLDEST: Version = (2, 5)  # the worker's
# For features from 2.7 and 3.2, the answer is "2.7-": Python 3.0, 3.1 and 3.2 are no longer in use.
_OLDEST_3: Version = (3, 3)
# What differs in Python 2:
_DIFFERENT_BUILTINS = {"round", "bytes"}  # they return something else
_DIFFERENT_TYPES = {"str", "int"}  # strings and large numbers have other types
_IGNORED_METHODS = {"__bool__", "__next__"}  # it does not call them


class _Minimum(NamedTuple):
    """The oldest Python 2 and Python 3 that have all that a text uses; None if there is none."""

    python_2: Version | None
    python_3: Version | None


def versions(source: str, modules: Mapping[str, bytes]) -> str:
    """Return the versions under which a text and its modules mean the same as here, such as "2.5-"."""
    oldest = _oldest(source, is_adapted=True)
    for path, data in modules.items():
        if path.endswith(".py"):
            oldest = max(oldest, _oldest(data.decode("utf-8", "replace"), is_adapted=False))
    return _range_from(oldest)


def versions_of_script(text: bytes) -> str:
    """Return the versions that can run a separate program, written for any Python."""
    try:
        minimum = _ask_vermin(text.decode())
    except Exception:  # for example for syntax that Python 3 has dropped
        return _range_from(_OLDEST)
    if minimum.python_2 is None:
        return _range_from(minimum.python_3 or _OLDEST_3)
    return _range_from(max(minimum.python_2, _OLDEST))


def _range_from(version: Version) -> str:
    major, minor = version
    return f"{major}.{minor}-"


def _ask_vermin(source: str) -> _Minimum:
    return _Minimum(*undisturbed(vermin.detect, source))


def _oldest(source: str, is_adapted: bool) -> Version:
    """Return the oldest Python for a text; `is_adapted` tells whether python_2.adapted precedes it."""
    try:
        minimum = _ask_vermin(source)
        tree = syntax.parse(source)
        for_numbers = max(_versions_for_numbers(source), default=_OLDEST)
    except Exception:  # from vermin, for a text that needs Python 2 in one place and Python 3 in another
        return _OLDEST_3
    oldest_3 = max(minimum.python_3 or _OLDEST_3, for_numbers, _OLDEST_3)
    if minimum.python_2 is None or oldest_3 > _OLDEST_3:
        return oldest_3
    nodes = list(_without_docstrings(tree))
    if any(map(_differs_in_python_2, nodes)) or _reuses_comprehension_variable(tree):
        return oldest_3
    if not is_adapted and (not source.isascii() or _needs_adaptation(tree)):
        return oldest_3
    return max(minimum.python_2, for_numbers, *map(_oldest_2_for_syntax, nodes))


def _versions_for_numbers(source: str) -> Iterator[Version]:
    """Yield the versions required by the notation of numbers, which syntax trees do not show."""
    for token in tokenize.generate_tokens(io.StringIO(source).readline):
        if token.type != tokenize.NUMBER:
            continue
        if "_" in token.string:
            yield (3, 6)
        elif token.string.lower().startswith(("0b", "0o")):
            yield (2, 6)


def _without_docstrings(tree: ast.Module) -> Iterator[ast.AST]:
    unused_values = {node.value for node in ast.walk(tree) if isinstance(node, ast.Expr)}
    for node in ast.walk(tree):
        if not (isinstance(node, ast.Constant) and node in unused_values):
            yield node


def _differs_in_python_2(node: ast.AST) -> bool:
    """Return whether this has another meaning in Python 2 that vermin does not report."""
    if isinstance(node, ast.Name):
        return node.id in _DIFFERENT_BUILTINS
    if isinstance(node, ast.FunctionDef):
        return node.name in _IGNORED_METHODS
    if isinstance(node, ast.Attribute):
        return node.attr == "exec"  # a keyword there
    if isinstance(node, ast.Constant):
        return isinstance(node.value, str) and not node.value.isascii()
    if isinstance(node, ast.Call) and _calls(node, "isinstance"):
        return not _DIFFERENT_TYPES.isdisjoint(_names_in(node.args[-1]))
    if isinstance(node, ast.Compare):  # as in `type(x) is str`
        return any(isinstance(right, ast.Name) and right.id in _DIFFERENT_TYPES for right in node.comparators)
    return False


def _reuses_comprehension_variable(tree: ast.AST) -> bool:
    """Return whether a scope uses a list comprehension's variable outside of it: Python 2 overwrites that."""
    scopes = [set(ast.walk(node)) for node in ast.walk(tree) if isinstance(node, ast.FunctionDef)]
    module_scope = set(ast.walk(tree)).difference(*scopes)
    return any(map(_reuses_in_scope, [*scopes, module_scope]))


def _reuses_in_scope(scope: set[ast.AST]) -> bool:
    outside = set(scope)
    loop_variables: set[str] = set()
    for node in scope:
        if isinstance(node, ast.ListComp):
            outside.difference_update(ast.walk(node))
            for loop in node.generators:
                loop_variables.update(_names_in(loop.target))
    return any(isinstance(node, ast.Name) and node.id in loop_variables for node in outside)


def _names_in(tree: ast.AST) -> Iterator[str]:
    return (node.id for node in ast.walk(tree) if isinstance(node, ast.Name))


def _needs_adaptation(module: ast.Module) -> bool:
    """Return whether a module has another meaning in Python 2 without the lines of python_2.adapted."""
    imported_names: set[str] = set()
    for statement in module.body:
        if isinstance(statement, ast.ImportFrom):
            imported_names.update(alias.name for alias in statement.names)
    for node in ast.walk(module):
        if isinstance(node, ast.Div) and "division" not in imported_names:
            return True
        if isinstance(node, ast.ClassDef) and not node.bases:  # an old-style class there
            return True
        if _needs_print_function(node) and "print_function" not in imported_names:
            return True
    return False


def _oldest_2_for_syntax(node: ast.AST) -> Version:
    """Return the first Python 2 with this syntax, where vermin does not know it."""
    is_except_as = isinstance(node, ast.ExceptHandler) and node.name is not None
    if is_except_as or _needs_print_function(node):
        return (2, 6)
    return _OLDEST


def _needs_print_function(node: ast.AST) -> bool:
    """Return whether this calls print with anything but one argument, which `print (x)` also does."""
    if not isinstance(node, ast.Call) or not _calls(node, "print"):
        return False
    return len(node.args) != 1 or bool(node.keywords)


def _calls(call: ast.Call, name: str) -> bool:
    return isinstance(call.func, ast.Name) and call.func.id == name
