"""Finds the oldest Python that can run a source text, from what the text uses.

vermin knows which version introduced each syntax and each part of the standard library. Some code that runs
in Python 2 has another meaning there. For the function's own text older_workers.py corrects some of that; the
rest needs Python 3. Two differences are not detected: dictionaries are unordered before Python 3.6, and
floats have shorter texts in Python 2.
"""

from __future__ import annotations

import ast
import io
import tokenize
from collections.abc import Iterator, Mapping

import vermin

from pymw.programs import syntax

Version = tuple[int, int]

_OLDEST: Version = (2, 5)  # the worker's
# For features from 2.7 and 3.2, the answer is "2.7-": Python 3.0, 3.1 and 3.2 are no longer in use.
_FIRST_3: Version = (3, 3)
_OTHER_NAMES = {"round", "bytes"}  # built-in functions of Python 2 that return something else
_OTHER_TYPES = {"str", "int"}  # strings and large numbers have other types
_OTHER_METHODS = {"__bool__", "__next__"}  # Python 2 does not call them


def versions(source: str, modules: Mapping[str, bytes]) -> str:
    """Return the versions under which a text and its modules mean the same as here, such as "2.5-"."""
    oldest = [_oldest(source, is_adapted=True)]
    for name, data in modules.items():
        if name.endswith(".py"):
            oldest.append(_oldest(data.decode("utf-8", "replace"), is_adapted=False))
    return "{}.{}-".format(*max(oldest))


def versions_of_script(text: bytes) -> str:
    """Return the versions that can run a separate program, written for any Python."""
    try:
        with syntax.lock():
            python_2, python_3 = vermin.detect(text.decode())
    except Exception:  # for example for syntax that Python 3 has dropped
        return "{}.{}-".format(*_OLDEST)
    return "{}.{}-".format(*(python_3 if python_2 is None else max(python_2, _OLDEST)))


def _oldest(source: str, is_adapted: bool) -> Version:
    """Return the oldest Python for a text, which may have been adapted by older_workers.py."""
    try:
        with syntax.lock():
            minimum: list[Version | None] = vermin.detect(source)
        python_2, python_3 = minimum
        tree = syntax.parse(source)
        spelt = max([_OLDEST, *_of_numbers(source)])
    except Exception:  # from vermin, for a text that needs Python 2 in one place and Python 3 in another
        return _FIRST_3
    newest = max(python_3 or _FIRST_3, spelt, _FIRST_3)
    nodes = list(_without_docstrings(tree))
    if python_2 is None or newest > _FIRST_3 or any(map(_means_other, nodes)) or _leaks(tree):
        return newest
    if not is_adapted and not (source.isascii() and _is_for_both(tree)):
        return newest
    return max(python_2, spelt, *map(_syntax_of_2, nodes))


def _of_numbers(source: str) -> Iterator[Version]:
    """Yield the versions required by the notation of numbers, which syntax trees do not show."""
    for token in tokenize.generate_tokens(io.StringIO(source).readline):
        if token.type == tokenize.NUMBER and "_" in token.string:
            yield (3, 6)
        elif token.type == tokenize.NUMBER and token.string[:2].lower() in ("0b", "0o"):
            yield (2, 6)


def _without_docstrings(tree: ast.Module) -> Iterator[ast.AST]:
    texts = {id(node.value) for node in ast.walk(tree) if isinstance(node, ast.Expr)}
    return (node for node in ast.walk(tree) if not (isinstance(node, ast.Constant) and id(node) in texts))


def _means_other(node: ast.AST) -> bool:
    """Return whether this has another meaning in Python 2 that vermin does not report."""
    if isinstance(node, ast.Name):
        return node.id in _OTHER_NAMES
    if isinstance(node, ast.FunctionDef):
        return node.name in _OTHER_METHODS
    if isinstance(node, ast.Attribute):
        return node.attr == "exec"  # a keyword there
    if isinstance(node, ast.Constant):
        return isinstance(node.value, str) and not node.value.isascii()
    if isinstance(node, ast.Call) and isinstance(node.func, ast.Name) and node.func.id == "isinstance":
        return any(name in _OTHER_TYPES for name in _names(node.args[-1]))
    if isinstance(node, ast.Compare):
        return any(isinstance(part, ast.Name) and part.id in _OTHER_TYPES for part in node.comparators)
    return False


def _leaks(tree: ast.AST) -> bool:
    """Return whether a function reuses a list comprehension's variable, which Python 2 overwrites."""
    functions = [list(ast.walk(node)) for node in ast.walk(tree) if isinstance(node, ast.FunctionDef)]
    in_functions = {id(node) for function in functions for node in function}
    return any(map(_uses_again, [*functions, [n for n in ast.walk(tree) if id(n) not in in_functions]]))


def _uses_again(nodes: list[ast.AST]) -> bool:
    comprehensions = [node for node in nodes if isinstance(node, ast.ListComp)]
    inside = {id(part) for node in comprehensions for part in ast.walk(node)}
    bound = {name for node in comprehensions for part in node.generators for name in _names(part.target)}
    return any(isinstance(node, ast.Name) and node.id in bound and id(node) not in inside for node in nodes)


def _names(node: ast.AST) -> Iterator[str]:
    return (part.id for part in ast.walk(node) if isinstance(part, ast.Name))


def _is_for_both(module: ast.Module) -> bool:
    """Return whether a module has the same meaning in Python 2 without the lines of older_workers.py."""
    future_imports = {
        alias.name for node in module.body if isinstance(node, ast.ImportFrom) for alias in node.names
    }
    for node in ast.walk(module):
        if isinstance(node, ast.Div) and "division" not in future_imports:
            return False
        if isinstance(node, ast.ClassDef) and not node.bases:
            return False
        if _prints_more(node) and "print_function" not in future_imports:
            return False
    return True


def _syntax_of_2(node: ast.AST) -> Version:
    """Return the first Python 2 with this syntax, where vermin does not know it."""
    is_new = (isinstance(node, ast.ExceptHandler) and node.name is not None) or _prints_more(node)
    return (2, 6) if is_new else _OLDEST


def _prints_more(node: ast.AST) -> bool:
    """Return whether this calls print with anything but one argument, which `print (x)` also does."""
    is_print = isinstance(node, ast.Call) and isinstance(node.func, ast.Name) and node.func.id == "print"
    return is_print and (len(node.args) != 1 or bool(node.keywords))  # type: ignore[attr-defined]
