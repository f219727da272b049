"""Turns statements of the program into functions, which tasks call to run these statements again."""

from __future__ import annotations

import ast
import linecache
import sys
import zlib
from functools import lru_cache
from types import FunctionType
from typing import NamedTuple

from pymw_worker.task_process.library_settings.place import Place

from pymw.programs import syntax
from pymw.programs.own_modules import imported
from pymw.programs.own_modules.by_value import is_by_value

KIND = "registration"
ANY_LIBRARY = "builtins"  # every task has this module, so it makes such a registration at once


class Repeated(NamedTuple):
    """The parts of a registration's place.

    Attributes:
        library: A task runs the statement when it imports this package.
        module: The program's module that has the statement.
        text: The source of a function that runs the statement; see `as_function`.
    """

    library: str
    module: str
    text: str

    @classmethod
    def at(cls, place: Place) -> Repeated:
        """Return the parts of a place whose kind is KIND."""
        return cls(place.module, *place.steps)

    @property
    def place(self) -> Place:
        """The place under which it is sent among the settings."""
        return Place((*self, KIND))

    def function(self) -> FunctionType:
        """Return what tasks call. If they can import its module, that import runs the statement."""
        if is_by_value(self.module):
            return function_of(self.module, self.text)
        return function_of("__main__", importing(self.module))

    def sent_text(self) -> str:
        """Return the text that tasks get because of it: its module's, if it only imports that."""
        if self.text == importing(self.module):
            snapshot = imported.of(self.module)
            if snapshot is not None:
                return snapshot.source.decode("utf-8", "replace")
        return self.text

    def describe(self) -> str:
        """Return the statement on one line up to its arguments, which may be secret."""
        _, *body = self.text.splitlines()
        lines = [line.strip() for line in body]
        statement = next(line for line in lines if not line.startswith(("if ", "for ")))
        return statement.partition("(")[0]


def describe(path: tuple[str, ...]) -> str:
    """Return the name of any setting's place, for messages."""
    place = Place(path)
    if place.kind == KIND:
        return Repeated.at(place).describe()
    return ".".join(filter(None, (place.module, *place.steps)))


def as_function(*statements: ast.stmt) -> str:
    """Return the text of a function that executes these statements of a module."""
    tree = syntax.parse("def again(): pass")
    (function,) = tree.body
    assert isinstance(function, ast.FunctionDef)
    function.body = list(statements)
    return ast.unparse(ast.fix_missing_locations(tree))


def importing(module: str) -> str:
    """Return the text of a function that imports a module."""
    return f"def again():\n    import {module}"


@lru_cache(maxsize=1024)
def function_of(module: str, text: str) -> FunctionType:
    """Return the function with this text, whose globals are those of a module."""
    file = f"<again {zlib.crc32(text.encode('utf-8', 'surrogatepass')):08x}>"
    # Where functions are sent as text, for another version of Python, it is read from here.
    linecache.cache[file] = len(text), None, text.splitlines(keepends=True), file
    defined: dict[str, FunctionType] = {}
    exec(compile(text, file, "exec", dont_inherit=True), vars(sys.modules[module]), defined)
    return defined["again"]
