"""Open databases, files and connections in the program's globals: each process opens its own.

    db = sqlite3.connect("data.db")
    db.row_factory = sqlite3.Row
    def count():
        return db.execute("select count(*) from runs").fetchone()
    master.submit(count)

A handle cannot be pickled. So the statements that made it run again in the task, as a whole program does with
multiprocessing's "spawn". This holds only for the libraries below: other objects may have changed since, and
a task would compute with their first state.
"""

from __future__ import annotations

import ast
import operator
import re
import sys
from collections import Counter
from collections.abc import Iterable, Iterator
from types import FunctionType
from typing import Any, NamedTuple

from pymw.programs import notices, syntax
from pymw.programs.changes.digests import Hash
from pymw.programs.graph.names import names_of
from pymw.programs.own_modules.module_origin import top_of
from pymw.programs.pickles.pickled_call import PickledCall
from pymw.programs.settings import blocks, program_text, statements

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
_WRITING_MODE = re.compile(r"(?:[wxa]|r[bt]?\+)[bts+]*(?:[:|]\w*)?")


class _Handle(NamedTuple):
    """A handle, and how tasks open it again.

    Attributes:
        value: The object. Holding it keeps its id from being used again.
        name: Its variable.
        opener: Runs the statements when it is unpickled, and gives the variables that they set.
        released_opener: The same, as the keys of release 1.0.0 have it.
    """

    value: Any
    name: str
    opener: PickledCall
    released_opener: PickledCall


class _Handles:
    """The handles that were found in this process."""

    def __init__(self) -> None:
        self._by_id: dict[int, _Handle] = {}

    def reduced(self, obj: Any, as_released: bool = False) -> Any:
        """Return how to pickle a handle that `find` has found, or its form in older keys; None for others."""
        handle = self._by_id.get(id(obj))
        if handle is None:
            return None
        opener = handle.released_opener if as_released else handle.opener
        return operator.getitem, (opener, handle.name)

    def opener_of(self, obj: Any) -> FunctionType | None:
        """Return the function with which tasks open a handle again; None for other objects."""
        handle = self._by_id.get(id(obj))
        return None if handle is None else handle.opener.__reduce__()[0]

    def find(self, functions: Iterable[FunctionType]) -> bool:
        """Find handles in the globals that functions use; return whether there are new ones."""
        count = len(self._by_id)
        for function in functions:
            for name in sorted(names_of(function.__code__).globals):
                self.find_variable(function.__globals__, name)
        return len(self._by_id) > count

    def find_variable(self, namespace: dict[str, Any], name: str) -> None:
        """Find out how to make a global again, if it is a handle that cannot be pickled."""
        value = namespace.get(name)
        if id(value) not in self._by_id and is_opened(value) and Hash().of(value) is None:
            for handle in _handles_made_with(namespace, name):
                self._by_id[id(handle.value)] = handle


_handles = _Handles()
reduced = _handles.reduced
opener_of = _handles.opener_of
find = _handles.find
find_variable = _handles.find_variable


def is_opened(value: Any) -> bool:
    """Return whether it is an object of one of the libraries above."""
    cls = type(value)
    return _library_of(cls) in _OPENED or f"{cls.__module__}.{cls.__name__}" in _OPENED


def _library_of(cls: type) -> str:
    return top_of(str(cls.__module__)).lstrip("_")  # the compiled part of duckdb is _duckdb


def _handles_made_with(namespace: dict[str, Any], name: str) -> list[_Handle]:
    """Return a global's handle, and those that must be made together with it; none if that is not safe."""
    module = str(namespace.get("__name__"))
    if getattr(sys.modules.get(module), name, None) is namespace[name]:
        namespace = vars(sys.modules[module])  # all globals, not the few that another handle's opener has
    names = [name]
    if _is_model(namespace[name], module):  # models refer to each other by their names
        names = [other for other, value in namespace.copy().items() if _is_model(value, module)]
    text = _opener_text(module, names)
    if text is None:
        return []
    function = statements.function_of(module, text)
    # With its own copy of the globals that it reads, which are then loaded before it.
    own_globals = {read: namespace[read] for read in names_of(function.__code__).read if read in namespace}
    own_globals["__name__"] = module
    opener = PickledCall(FunctionType(function.__code__, own_globals))
    released_opener = PickledCall(function)
    return [_Handle(namespace[name], name, opener, released_opener) for name in names]


def _is_model(value: Any, module: str) -> bool:
    """Return whether it is a class of this module with a library's metaclass, as a model of SQLAlchemy."""
    return isinstance(value, type) and is_opened(value) and value.__module__ == module


def _opener_text(module: str, names: list[str]) -> str | None:
    """Return the text of a function that makes globals again; None if that could differ, or do harm.

    Assignments to their attributes, such as `connection.row_factory = sqlite3.Row`, are repeated as well.
    """
    all_statements = _statements_of(module)
    repeated = opening_statements(module, names)
    assignments = Counter(name for statement in all_statements for name in _variables_assigned(statement))
    if any(assignments[name] != 1 for name in names):
        return None
    if any(assignments[name] > 1 for name in _names_in(repeated)):  # it may have had another value then
        return None
    namespace = vars(sys.modules[module])
    if any(_may_harm(statement, namespace) for statement in repeated):
        return None
    if any(_is_open_for_writing(namespace[name]) for name in names):
        return None
    variables = ast.Dict([ast.Constant(name) for name in names], [ast.Name(name) for name in names])
    return statements.as_function(*repeated, ast.Return(variables))


def opening_statements(module: str, names: list[str]) -> list[ast.stmt]:
    """Return the statements that tasks repeat to make some of a module's globals again."""
    return [statement for statement in _statements_of(module) if _sets_any(statement, names)]


def _statements_of(module: str) -> list[ast.stmt]:
    """Return the statements that make a module's globals, each once: a notebook's cell may have run twice."""
    by_text = {}
    for text in program_text.texts():
        if text.module == module:
            for statement in _statements_outside_loops(text.source):
                by_text[ast.unparse(statement)] = statement
    return list(by_text.values())


def _statements_outside_loops(source: bytes) -> Iterator[ast.stmt]:
    """Yield a text's top-level statements."""
    for statement, enclosing in blocks.top_level(syntax.parse_or_empty(source).body):
        if all(isinstance(block, ast.If | ast.Try) for block in enclosing):
            yield from as_assignments(statement)


def as_assignments(statement: ast.AST) -> Iterator[ast.stmt]:
    """Yield a statement itself; for `with open(path) as file`, an assignment to `file`."""
    if isinstance(statement, ast.With):
        for item in statement.items:
            if item.optional_vars is not None:
                entered = ast.Call(ast.Attribute(item.context_expr, "__enter__"), [], [])
                yield ast.Assign([item.optional_vars], entered, lineno=0)
    elif isinstance(statement, ast.stmt):
        yield statement


def _sets_any(statement: ast.stmt, names: list[str]) -> bool:
    """Return whether a statement assigns one of these variables, or an attribute or element of one."""
    if not _variables_assigned(statement).isdisjoint(names):
        return True
    if not isinstance(statement, ast.Assign):
        return False
    target = statement.targets[0]
    while isinstance(target, ast.Attribute | ast.Subscript):
        target = target.value
    return isinstance(target, ast.Name) and target.id in names


def _variables_assigned(statement: ast.stmt) -> set[str]:
    if isinstance(statement, ast.ClassDef):
        return {statement.name}
    if isinstance(statement, ast.Assign):
        targets = statement.targets
    elif isinstance(statement, ast.AnnAssign) and statement.value is not None:
        targets = [statement.target]
    else:
        return set()
    variables = set()
    for target in targets:
        for element in getattr(target, "elts", [target]):  # as in `a, b = ...`
            if isinstance(element, ast.Name):
                variables.add(element.id)
    return variables


def _names_in(trees: Iterable[ast.AST]) -> set[str]:
    return {node.id for tree in trees for node in ast.walk(tree) if isinstance(node, ast.Name)}


def _is_open_for_writing(handle: Any) -> bool:
    return _WRITING_MODE.fullmatch(str(getattr(handle, "mode", ""))) is not None


def _may_harm(statement: ast.stmt, namespace: dict[str, Any]) -> bool:
    """Return whether a statement, with these globals, opens something for writing or holds a secret."""
    # A model's column may be named `key`.
    if not isinstance(statement, ast.ClassDef) and notices.names_secret(ast.unparse(statement)):
        return True
    for argument in simple_arguments(statement, namespace):
        if isinstance(argument, str) and (_WRITING_MODE.fullmatch(argument) or "@" in argument):  # user@host
            return True
    return False


def simple_arguments(statement: ast.stmt, namespace: dict[str, Any]) -> Iterator[Any]:
    """Yield the values of the literals and globals that a statement passes to any function."""
    for call in ast.walk(statement):
        if not isinstance(call, ast.Call):
            continue
        for argument in (*call.args, *(keyword.value for keyword in call.keywords)):
            if isinstance(argument, ast.Constant):
                yield argument.value
            elif isinstance(argument, ast.Name):
                yield namespace.get(argument.id)


def is_used_by_program(value: Any, module: str, name: str, of_task: set[str]) -> bool:
    """Return whether the program may have called methods of a connection that tasks open again.

    Args:
        value: The connection.
        module: The module that has it as a global.
        name: The name of that global.
        of_task: The names of the task's functions. Their calls don't count: the task makes these itself.
    """
    if isinstance(value, type) or _library_of(type(value)) not in _CONNECTIONS:
        return False
    is_opened_by_import = module != "__main__" and reduced(value) is None
    for text in program_text.texts():
        if name.encode() not in text.source:
            continue
        body = syntax.parse_or_empty(text.source).body
        if is_opened_by_import and text.module == module:  # the task's import runs the other statements
            body = [node for node in body if isinstance(node, ast.FunctionDef | ast.ClassDef)]
        if any(_involves(call, name) for call in _calls_outside(of_task, body)):
            return True
    return False


def _calls_outside(functions: set[str], body: Iterable[ast.AST]) -> Iterator[ast.Call]:
    """Yield the calls in a text, except those in the functions with these names."""
    waiting = list(body)
    while waiting:
        node = waiting.pop()
        if isinstance(node, ast.Call):
            yield node
        if not (isinstance(node, ast.FunctionDef) and node.name in functions):
            waiting += ast.iter_child_nodes(node)


def _involves(call: ast.Call, name: str) -> bool:
    """Return whether a call is `name.method(...)` or `function(name)`, also with `module.name`."""
    objects = list(call.args)
    if isinstance(call.func, ast.Attribute | ast.Subscript):
        objects.append(call.func.value)
    return name in map(syntax.last_name, objects)
