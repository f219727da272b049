"""Open databases, files and connections in the program's global variables: each process opens its own.

They cannot be sent. So the statement that made one here runs again there, as a whole program does with
multiprocessing's "spawn". This holds only for the libraries below: other objects may have changed since, and
a task would compute with their first state.
"""

from __future__ import annotations

import ast
import operator
import re
import sys
from collections.abc import Iterable, Iterator
from types import FunctionType
from typing import Any

from pymw.programs import notices, syntax
from pymw.programs.changes.digests import Hash
from pymw.programs.graph.names import names_of
from pymw.programs.own_modules.module_origin import top_of
from pymw.programs.pickles.pickled_call import PickledCall
from pymw.programs.settings import in_text, statements

# Libraries whose objects remember what their methods have done, such as a PRAGMA or a temporary table.
_CONNECTIONS = {
    *("duckdb", "mysql", "psycopg", "psycopg2", "pymongo", "pymysql", "pyodbc", "redis", "sqlalchemy"),
    *("httpx", "sqlite3", "ssl"),
}
# These, and libraries or single classes whose objects have no other state than what they were opened with.
_OPENED = {
    *_CONNECTIONS,
    *("concurrent.futures.thread.ThreadPoolExecutor", "numpy.ufunc", "boto3", "botocore", "openai"),
    *("pandas.io.pytables.HDFStore", "zipfile.ZipFile", "tarfile.TarFile"),
    *("fiona", "h5py", "netCDF4", "onnxruntime", "osgeo", "pyfaidx", "pysam", "rasterio", "tables"),  # files
}
# Modes such as "w", "r+" and "w:gz": opening a file again could destroy what the program wrote.
_WRITES = re.compile(r"(?:[wxa]|r[bt]?\+)[bts+]*(?:[:|]\w*)?")

# By id: the object, its name, what makes it, and the same as the keys of 1.0.0 have it.
_known: dict[int, tuple[Any, str, PickledCall, PickledCall]] = {}


def reduced(obj: Any, as_released: bool = False) -> Any:
    """Return how to pickle a handle that `find` has found, or its form in older keys; None for others."""
    known = _known.get(id(obj))
    return (operator.getitem, (known[3] if as_released else known[2], known[1])) if known else None


def find(functions: Iterable[FunctionType]) -> bool:
    """Find handles in the global variables that functions use; return whether there are new ones."""
    before = len(_known)
    for function in functions:
        values = function.__globals__
        for name in sorted(names_of(function.__code__).globals):
            find_variable(values, name)
    return len(_known) > before


def find_variable(values: dict[str, Any], name: str) -> None:
    """Find out how to make a module's variable again, if it is a handle that cannot be pickled."""
    value = values.get(name)
    if id(value) not in _known and is_opened(value) and Hash().of(value) is None:
        _add(values, name)


def is_used_by_program(value: Any, module: str, name: str, of_task: set[str]) -> bool:
    """Return whether the program may have called methods of a connection that tasks open again.

    Calls in the functions named in `of_task` don't count: the task makes these itself.
    """
    if isinstance(value, type) or top_of(type(value).__module__).lstrip("_") not in _CONNECTIONS:
        return False
    for text, _, owner in in_text.texts():
        nodes: list[ast.AST] = [*syntax.parse_or_empty(text).body] if name.encode() in text else []
        if owner == module != "__main__" and reduced(value) is None:  # each import runs the others
            nodes = [node for node in nodes if isinstance(node, ast.FunctionDef | ast.ClassDef)]
        for node in nodes:  # the list grows meanwhile
            if isinstance(node, ast.Call):
                for one in (getattr(node.func, "value", None), *node.args):
                    if name in (getattr(one, "id", None), getattr(one, "attr", None)):
                        return True
            if not (isinstance(node, ast.FunctionDef) and node.name in of_task):
                nodes += ast.iter_child_nodes(node)
    return False


def _add(values: dict[str, Any], name: str) -> None:
    """Find out how to make a variable again, together with all of its kind if it is a class.

    Models of SQLAlchemy refer to each other by their names.
    """
    names, module = [name], str(values.get("__name__"))
    if getattr(sys.modules.get(module), name, None) is values[name]:
        values = vars(sys.modules[module])  # not the few that the statement of another handle has
    if isinstance(values[name], type) and values[name].__module__ == module:
        names = [
            name
            for name, value in values.items()
            if isinstance(value, type) and is_opened(value) and value.__module__ == module
        ]
    if text := _statements(module, names):
        function = statements.function_of(module, text)
        # With its own copy of the variables that it uses, which are loaded before it.
        used = {name: values[name] for name in names_of(function.__code__).read if name in values}
        made = PickledCall(FunctionType(function.__code__, {**used, "__name__": module}))
        older = PickledCall(function)
        _known.update((id(values[name]), (values[name], name, made, older)) for name in names)


def is_opened(value: Any) -> bool:
    """Return whether it is an object of one of the libraries above."""
    kind = type(value)
    return (
        top_of(str(kind.__module__)).lstrip("_") in _OPENED or f"{kind.__module__}.{kind.__name__}" in _OPENED
    )


def _statements(module: str, names: list[str]) -> str | None:
    """Return the text of a function that makes variables again; None if that could differ, or do harm.

    Assignments to their attributes, such as `connection.row_factory = sqlite3.Row`, are repeated as well.
    """
    repeated: dict[str, ast.stmt] = {}
    assigned: list[str] = []
    for text, statement in _all_outer(module).items():
        found = _assigned(statement)
        assigned += found
        is_change = isinstance(statement, ast.Assign) and _root(statement.targets[0]) in names
        if found.intersection(names) or is_change:
            repeated[text] = statement
    values = vars(sys.modules[module])
    used = {node.id for one in repeated.values() for node in ast.walk(one) if isinstance(node, ast.Name)}
    if any(assigned.count(name) != 1 for name in names) or any(assigned.count(name) > 1 for name in used):
        return None  # a variable may have had another value then
    if any(_may_harm(statement, values) for statement in repeated.values()) or any(
        _WRITES.fullmatch(str(getattr(values[name], "mode", ""))) for name in names
    ):
        return None
    made = ast.Dict([ast.Constant(name) for name in names], [ast.Name(name) for name in names])
    return statements.as_function(*repeated.values(), ast.Return(made))


def _all_outer(module: str) -> dict[str, ast.stmt]:
    """Return the outer statements of a module by their texts: cells of a notebook may have run twice."""
    texts = [text for text, _, owner in in_text.texts() if owner == module]
    return {ast.unparse(statement): statement for text in texts for statement in _outer(text)}


def _outer(text: bytes) -> Iterator[ast.stmt]:
    """Yield a module's statements, with those in `if`, `try` and `with`, but not those of its functions."""
    for statement, around in statements.with_blocks(syntax.parse_or_empty(text).body):
        if not all(isinstance(block, ast.If | ast.Try) for block in around):
            continue
        if isinstance(statement, ast.With):
            for item in statement.items:
                if item.optional_vars is not None:
                    entered = ast.Call(ast.Attribute(item.context_expr, "__enter__"), [], [])
                    yield ast.Assign([item.optional_vars], entered, lineno=0)
        yield statement


def _assigned(statement: ast.stmt) -> set[str]:
    """Return the variables that a statement assigns."""
    if isinstance(statement, ast.ClassDef):  # such as a model of SQLAlchemy, which is registered with others
        return {statement.name}
    targets = statement.targets if isinstance(statement, ast.Assign) else [getattr(statement, "target", None)]
    if isinstance(statement, ast.Assign | ast.AnnAssign) and statement.value is not None:
        elements = [one for each in targets for one in getattr(each, "elts", [each])]
        return {one.id for one in elements if isinstance(one, ast.Name)}
    return set()


def _root(target: ast.expr) -> str | None:
    """Return the variable to whose attribute or element a statement assigns."""
    while isinstance(target, ast.Attribute | ast.Subscript):
        target = target.value
    return target.id if isinstance(target, ast.Name) else None


def _may_harm(statement: ast.stmt, values: dict[str, Any]) -> bool:
    """Return whether a statement, with these variables, opens something for writing or holds a secret."""
    if not isinstance(statement, ast.ClassDef) and notices.names_secret(ast.unparse(statement)):
        return True
    given = []
    for node in ast.walk(statement):
        if isinstance(node, ast.Call):
            for one in (*node.args, *(keyword.value for keyword in node.keywords)):
                if isinstance(one, ast.Constant | ast.Name):
                    given.append(one.value if isinstance(one, ast.Constant) else values.get(one.id))
    return any(isinstance(one, str) and (_WRITES.fullmatch(one) or "@" in one) for one in given)
