"""The source text of the running program, and what the names in it mean."""

from __future__ import annotations

import ast
import math
import sys
import threading
from collections.abc import Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from types import FrameType
from typing import NamedTuple

from pymw.programs import syntax
from pymw.programs.own_modules import imported, source_imports

# A module and the steps to one of its objects: ("matplotlib", "rcParams", "update"). A subscript is the step
# "[]", and a call such as `get_config()` is its name with "()".
Dotted = tuple[str, ...]
SUBSCRIPT = "[]"


class Text(NamedTuple):
    """One of the program's files, a notebook's cell, or the argument of `python -c`.

    Attributes:
        source: Its bytes.
        package: The package for its relative imports; "" for none.
        module: The name of the module in which it runs.
    """

    source: bytes
    package: str
    module: str


def notebook_cells() -> list[str]:
    """Return the cells that IPython has run, in their order; none outside of IPython."""
    cells: list[str] = vars(sys.modules["__main__"]).get("In", [])
    return cells


def main_sources() -> Iterator[bytes]:
    """Yield the source of the main program, without looking at its modules."""
    yield from _sources_without_file()
    if file := vars(sys.modules["__main__"]).get("__file__"):
        with suppress(OSError):  # it is in an archive
            yield imported.read(Path(file))


def _sources_without_file() -> Iterator[bytes]:
    for cell in notebook_cells():
        yield str(cell).encode()
    if sys.orig_argv[1:2] == ["-c"]:
        yield sys.orig_argv[2].encode("utf-8", "surrogateescape")


def texts() -> Iterator[Text]:
    """Yield all of the program's source that can be found."""
    for source in _sources_without_file():
        yield Text(source, "", "__main__")
    for name, module in imported.own_modules():
        try:
            source = imported.read(Path(vars(module)["__file__"]))
        except OSError:  # it is in an archive
            continue
        yield Text(source, str(getattr(module, "__package__", None) or ""), name)


def current_line() -> float:
    """Return the line that the main program has reached in its file or cell; infinity if it has ended."""
    frame: FrameType | None = sys._current_frames().get(threading.main_thread().ident or 0)
    while frame is not None:
        if frame.f_code.co_name == "<module>" and frame.f_globals.get("__name__") == "__main__":
            return frame.f_lineno or _last_line_of(frame)
        frame = frame.f_back
    return math.inf


def _last_line_of(frame: FrameType) -> int:
    """Return the line of a frame whose thread may have paused at a jump that has none, as in a loop."""
    position = frame.f_lasti
    lines = [line for start, _, line in frame.f_code.co_lines() if line and start <= position]
    return lines[-1] if lines else 0


class ImportedNames:
    """Resolves the expressions of a text that begin with an imported name.

    Attributes:
        paths: What each name stands for: after `import numpy as np`, "np" is ("numpy",).
    """

    def __init__(self, nodes: list[ast.AST], package: str, earlier: Mapping[str, Dotted]) -> None:
        """Collect the imports among a text's nodes, in addition to those of a notebook's earlier cells."""
        self.paths = dict(earlier)
        self.paths.update(source_imports.bindings(nodes, package))
        for node in nodes:
            if isinstance(node, ast.Assign):
                self._add_aliases(node)

    def _add_aliases(self, assignment: ast.Assign) -> None:
        """Note other names for the same object, as in `options = library.options`."""
        path = self.path_of(assignment.value)
        if not path:
            return
        for target in assignment.targets:
            if isinstance(target, ast.Name):
                self.paths.setdefault(target.id, path)

    def path_of(self, node: ast.expr) -> Dotted:
        """Return the path of an expression; () if it does not begin with something imported."""
        if isinstance(node, ast.Name):
            return self.paths.get(node.id, ())
        if isinstance(node, ast.Subscript):
            return _extended(self.path_of(node.value), SUBSCRIPT)
        if isinstance(node, ast.Attribute):
            return _extended(self.path_of(node.value), node.attr)
        if isinstance(node, ast.Call) and _is_getter(node):
            getter = self.path_of(node.func)
            if getter:
                return _extended(getter[:-1], f"{getter[-1]}()")
        return ()


def _extended(path: Dotted, step: str) -> Dotted:
    return (*path, step) if path else ()


def _is_getter(call: ast.Call) -> bool:
    """Return whether it is a call such as `get_config()`, which is safe to make again."""
    has_arguments = bool(call.args or call.keywords)
    return syntax.last_name(call.func).startswith("get") and not has_arguments
