"""Finds the paths that Python sources spell out, as far as that is possible without running them.

    DATA = Path(__file__).parent / "data"       HERE/data
    DATA.glob("*.csv")                          HERE/data/*.csv
    open(f"run_{number}.npy")                   run_UNKNOWN.npy
    os.listdir(DATA / "fonts")                  HERE/data/fonts/**/*

A variable stands for all values that any of the sources assigns to its name.
"""

import ast
import itertools
import posixpath
import re
from collections import defaultdict
from collections.abc import Iterable, Iterator

HERE = "\1"  # the directory of some module
UNKNOWN = "\0"

_LONGEST = 1024  # characters of a path
_MAX_VALUES = 50  # of one expression
_MAX_DEPTH = 40
_FIELD = re.compile(r"\{[^{}]*\}|%(?:\(\w+\))?[-+0#]*\d*(?:\.\d+)?[dsfgi]")  # of str.format and %
_OF_MODULE = ("__file__", "__path__", "__spec__")
_JOINING_ARGUMENTS = (
    "Path",
    "PurePath",
    "join",
    "str",
    "fspath",
    "abspath",
    "realpath",
    "normpath",
    "as_file",
)
_JOINING_RECEIVER = ("joinpath", "glob", "resolve", "absolute", "as_posix")
# These take a package and a path in it: pkgutil, importlib.resources and pkg_resources.
_OF_RESOURCES = re.compile(r"files|get_data|path|(open|read)_(text|binary)|resource_\w+")
_LISTING = ("iterdir", "walk")
# These get a directory without reading its files.
_NOT_READING = re.compile(
    r"print|exists|isdir|makedirs|mkdir|insert|append|dirname|format|debug|info|relative_to"
)


def of_trees(trees: Iterable[ast.AST]) -> set[str]:
    """Return the strings and paths in some sources, except for docstrings."""
    nodes = [node for tree in trees for node in _nodes(tree)]
    paths = _Paths(nodes)
    templates: set[str] = set()
    for node in nodes:
        if isinstance(node, ast.Constant | ast.BinOp | ast.JoinedStr | ast.Call):
            templates.update(paths.of(node))
        if isinstance(node, ast.Call):
            templates.update(f"{folder}/**/*" for folder in paths.folders_read_by(node))
    return templates | {_FIELD.sub(UNKNOWN, template) for template in templates}


def _nodes(tree: ast.AST) -> Iterator[ast.AST]:
    """Yield the nodes that a task can run: no docstrings, and nothing under `if __name__ == "__main__"`."""
    pending = [tree]
    while pending:
        node = pending.pop()
        if isinstance(node, ast.If) and _is_main_test(node.test):
            pending += node.orelse
        elif not (isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant)):
            yield node
            pending += ast.iter_child_nodes(node)


def _is_main_test(test: ast.expr) -> bool:
    if not isinstance(test, ast.Compare) or not isinstance(test.ops[0], ast.Eq):
        return False
    return _name_of(test.left) == "__name__" and getattr(test.comparators[0], "value", "") == "__main__"


def _name_of(node: ast.AST | None) -> str:
    return str(getattr(node, "id", None) or getattr(node, "attr", ""))


class _Paths:
    """Evaluates the expressions of some sources as paths."""

    def __init__(self, nodes: list[ast.AST]) -> None:
        self._assigned: defaultdict[str, list[ast.expr]] = defaultdict(list)  # or returned, for a function
        self._defined: set[str] = set()
        self._values: dict[ast.AST | str, list[str]] = {}
        self._depth = 0
        for node in nodes:
            if isinstance(node, ast.Assign):
                self._assigned[_name_of(node.targets[-1])].append(node.value)
            elif isinstance(node, ast.AnnAssign) and node.value:
                self._assigned[_name_of(node.target)].append(node.value)
            elif isinstance(node, ast.withitem) and node.optional_vars:
                self._assigned[_name_of(node.optional_vars)].append(node.context_expr)
            elif isinstance(node, ast.FunctionDef | ast.ClassDef):
                self._defined.add(node.name)
                if isinstance(last := node.body[-1], ast.Return) and last.value:
                    self._assigned[node.name].append(last.value)
        self._assigned.pop("", None)

    def of(self, node: ast.AST | str) -> list[str]:
        """Return the possible values of an expression, or of the variable with a name."""
        if node not in self._values:
            if self._depth > _MAX_DEPTH:
                return [UNKNOWN]
            self._values[node] = [UNKNOWN]  # for `path = path / name`
            self._depth += 1
            values = {value for value in self._evaluate(node) if len(value) <= _LONGEST}
            self._depth -= 1
            self._values[node] = sorted(values)[:_MAX_VALUES] or [UNKNOWN]
        return self._values[node]

    def folders_read_by(self, call: ast.Call) -> Iterator[str]:
        """Yield the paths below a module's directory that a call lists, or gives to a library."""
        name = _name_of(call.func)
        given = [*call.args, *(keyword.value for keyword in call.keywords)]
        if name in _LISTING and isinstance(call.func, ast.Attribute):
            given.append(call.func.value)
        elif name in self._defined or name in _JOINING_ARGUMENTS or _NOT_READING.fullmatch(name):
            return
        for path in itertools.chain.from_iterable(map(self.of, given)):
            if path.startswith(HERE) and re.search(rf"/[^/*{UNKNOWN}]*\w[^/*{UNKNOWN}]*/?\Z", path):
                yield path.rstrip("/")

    def _evaluate(self, node: ast.AST | str) -> Iterable[str]:
        match node:
            case str(name) if name in _OF_MODULE:
                return [HERE]
            case str(name):
                return [value for assigned in self._assigned.get(name, ()) for value in self.of(assigned)]
            case ast.Constant(value=str(text)):
                return [text]
            case ast.Attribute(value=base, attr="parent" | "parents" | "origin") | ast.Subscript(value=base):
                return self._above(base)
            case ast.Name() | ast.Attribute():
                return self.of(_name_of(node))
            case ast.FormattedValue(value=inner):
                return self.of(inner)
            case ast.JoinedStr(values=parts):
                return self._joined("", parts)
            case ast.BinOp(left=left, op=ast.Div() | ast.Add() as operator, right=right):
                return self._joined("/" if isinstance(operator, ast.Div) else "", [left, right])
            case ast.BinOp(left=text, op=ast.Mod()) | ast.Call(func=ast.Attribute(value=text, attr="format")):
                return [_FIELD.sub(UNKNOWN, value) for value in self.of(text)]
            case ast.Call():
                return self._of_call(node)
        return []

    def _of_call(self, call: ast.Call) -> Iterable[str]:
        name = _name_of(call.func)
        receiver = call.func.value if isinstance(call.func, ast.Attribute) else None
        if name in _JOINING_ARGUMENTS and not isinstance(receiver, ast.Constant):
            return self._joined("/", call.args)
        if receiver and name in _JOINING_RECEIVER and _name_of(receiver) != "glob":
            return self._joined("/", [receiver, *call.args])
        if name in self._defined or not call.args:
            return [HERE] if name == "files" else self.of(name)
        if name == "dirname":
            return self._above(call.args[0])
        if _OF_RESOURCES.fullmatch(name):
            return self._of_resource(name, call.args)
        return self._of_method(receiver, name, call.args[0]) if receiver else []

    def _of_method(self, path: ast.expr, name: str, argument: ast.expr) -> Iterable[str]:
        """Evaluate `path.name(argument)` for the methods of pathlib that don't just join."""
        if name == "rglob":
            return self._joined("/**/", [path, argument])
        if name == "with_name":
            folders = self._above(path) or [UNKNOWN]
            return map("/".join, itertools.product(folders, self.of(argument)))
        if name == "with_suffix":
            files = [f"{HERE}/{UNKNOWN}" if file == HERE else file for file in self.of(path)]
            return [posixpath.splitext(file)[0] + suffix for file in files for suffix in self.of(argument)]
        return []

    def _of_resource(self, function: str, arguments: list[ast.expr]) -> Iterable[str]:
        """Evaluate a call such as `pkgutil.get_data("lab.tables", "a.csv")` or `resources.files("lab")`."""
        package, *parts = arguments
        if function != "files" and not parts:
            return []
        folders = ["/".join([HERE, *name.split(".")[1:]]) for name in self.of(package)]
        inside = self._joined("/", parts) if parts else [""]
        return [f"{folder}/{path}".rstrip("/") for folder in folders for path in inside]

    def _above(self, node: ast.expr) -> list[str]:
        return [posixpath.dirname(path) or HERE for path in self.of(node) if path.startswith(HERE)]

    def _joined(self, separator: str, parts: list[ast.expr]) -> Iterable[str]:
        combinations = itertools.product(*map(self.of, parts))
        return [separator.join(each) for each in itertools.islice(combinations, _MAX_VALUES**2)]
