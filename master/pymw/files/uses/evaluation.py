"""Evaluates the source of the program's functions, as far as texts and paths are concerned.

Each statement is evaluated once per call. After a branch, a variable may have the value of either side, and
in a loop that assigns it, any value. Objects are never changed: what a task puts into one is noted aside.
"""

from __future__ import annotations

import ast
import builtins
import inspect
import io
import operator
import sys
from collections.abc import Iterable, Iterator
from contextlib import suppress
from functools import partial
from pathlib import PurePath
from types import FunctionType, MemberDescriptorType, MethodType, ModuleType
from typing import Any

from pymw.files import strings
from pymw.files.uses import library, sources, values
from pymw.files.uses.library import Call, Kind, Library
from pymw.files.uses.sources import Definition
from pymw.files.uses.values import (
    ANY,
    SEQUENCES,
    UNKNOWN,
    Closure,
    Instance,
    Method,
    OpenFile,
    Scope,
    Unknown,
    computed,
    is_pending,
    one_of,
    options,
)
from pymw.programs import syntax
from pymw.programs.own_modules.module_origin import is_own, top_of

_MAX_STEPS = 100_000
# These only pass a call on to the program's function.
_CALLERS = ("joblib.parallel", "sklearn.utils.parallel")
_ONLY_OF_PATHS = frozenset(
    "glob rglob iterdir joinpath with_name with_suffix read_text read_bytes write_text write_bytes".split()  # noqa: SIM905
)
_ELEMENT = "[]"
_Comprehension = ast.ListComp | ast.SetComp | ast.GeneratorExp | ast.DictComp


class TooLongError(Exception):
    """The evaluation would delay the task."""


class Evaluation:
    """One reading of a function.

    Attributes:
        uses: Each path, in which ANY stands for unknown parts, with what is done to it.
        entered: The functions that were read.
        is_complete: Whether all that were called have a source.
    """

    def __init__(self) -> None:
        self.entered: set[Definition] = set()
        self.is_complete = True
        self._library = Library(self._leaves)
        self.uses = self._library.uses
        self._added: dict[int, tuple[Any, dict[str, list[Any]]]] = {}
        self._active: list[Definition] = []
        self._steps = 0

    def start_again(self) -> None:
        """Return to the program's current folder, for code that does not follow what was evaluated last."""
        self._library.folder = ""

    def _leaves(self, value: Any) -> Iterator[Any]:
        return values.leaves(value, self._all_added)

    def _add(self, owner: Any, name: str, value: Any) -> None:
        for option in options(owner):
            stands_for_many = option is UNKNOWN or option is values.TABLE or is_pending(option)
            if not (stands_for_many or isinstance(option, str | int | None)):
                self._added.setdefault(id(option), (option, {}))[1].setdefault(name, []).append(value)

    def _added_to(self, owner: Any, name: str) -> list[Any]:
        return self._added[id(owner)][1].get(name, []) if id(owner) in self._added else []

    def _all_added(self, owner: Any) -> list[Any]:
        return list(self._added[id(owner)][1].values()) if id(owner) in self._added else []

    # Statements

    def run(self, statements: Iterable[ast.AST], scope: Scope) -> None:
        """Evaluate statements. Raises TooLongError."""
        for node in statements:
            if isinstance(node, ast.Assign | ast.AnnAssign) and node.value is not None:
                value = self._value(node.value, scope)
                for target in node.targets if isinstance(node, ast.Assign) else [node.target]:
                    self._assign(target, value, scope)
            elif isinstance(node, ast.AugAssign):
                self._assign(
                    node.target, self._value(ast.BinOp(node.target, node.op, node.value), scope), scope
                )
            elif isinstance(node, ast.Return):
                scope.returned.append(node.value and self._value(node.value, scope))
            elif isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
                scope.variables[node.name] = Closure(node, scope)
            elif isinstance(node, ast.Import | ast.ImportFrom):
                self._import(node, scope)
            elif isinstance(node, ast.Global | ast.Nonlocal):
                scope.shared.update(node.names)
            elif isinstance(node, ast.With):
                self._run_with(node, scope)
            elif isinstance(node, ast.expr):
                self._value(node, scope)
            else:
                self._run_compound(node, scope)

    def _run_with(self, node: ast.With, scope: Scope) -> None:
        before = self._library.folder
        for item in node.items:
            value = self._value(item.context_expr, scope)
            if isinstance(value, Instance) and isinstance(
                enter := self._attribute(value, "__enter__"), partial
            ):
                value = one_of([value, self.call(enter, [], {})])
            if item.optional_vars is not None:
                self._assign(item.optional_vars, value, scope)
        has_moved = self._library.folder is not before  # as in `with chdir(folder):`
        self.run(node.body, scope)
        if has_moved:
            self._library.folder = before

    def _run_compound(self, node: ast.AST, scope: Scope) -> None:
        if isinstance(node, ast.If):
            self._value(node.test, scope)
            self._branch([node.body, node.orelse], scope)
        elif isinstance(node, ast.For | ast.AsyncFor | ast.While):
            head = self._value(node.test if isinstance(node, ast.While) else node.iter, scope)
            for inner in ast.walk(node):
                is_assigned = isinstance(inner, ast.Name) and isinstance(inner.ctx, ast.Store)
                if is_assigned and isinstance(inner, ast.Name) and inner.id in scope.variables:
                    scope.variables[inner.id] = one_of([scope.variables[inner.id], UNKNOWN])
            if not isinstance(node, ast.While):
                self._assign(node.target, self._element(head), scope)
            self._branch([node.body, node.orelse], scope)
        elif isinstance(node, ast.Match):
            subject = Unknown([self._value(node.subject, scope)])
            for case in node.cases:
                captures = [
                    each for each in ast.walk(case.pattern) if isinstance(each, ast.MatchAs | ast.MatchStar)
                ]
                scope.variables.update({each.name: subject for each in captures if each.name})
                self._branch([case.body, []], scope)
        elif isinstance(node, ast.ExceptHandler):
            self._branch([node.body, []], scope)
        elif isinstance(node, ast.ClassDef):
            self.run(node.body, Scope(scope.namespace, outer=scope))
        else:
            self.run(ast.iter_child_nodes(node), scope)

    def _branch(self, blocks: list[list[ast.stmt]], scope: Scope) -> None:
        before, folder = scope.variables, self._library.folder
        afterwards, folders = [], []
        for block in blocks:
            scope.variables, self._library.folder = dict(before), folder
            self.run(block, scope)
            afterwards.append(scope.variables)
            folders.append(self._library.folder)
        self._library.folder = folders[0] if folders[0] is folders[1] else one_of(folders)
        first, second = afterwards
        scope.variables = first | second
        for name in first.keys() & second.keys():
            if first[name] is not second[name]:
                scope.variables[name] = one_of([first[name], second[name]])

    def _import(self, node: ast.Import | ast.ImportFrom, scope: Scope) -> None:
        for alias in node.names:
            if isinstance(node, ast.ImportFrom):
                module = sys.modules.get(node.module or "", UNKNOWN)
                scope.variables[alias.asname or alias.name] = self._attribute(module, alias.name)
            else:
                name = alias.name if alias.asname else top_of(alias.name)
                scope.variables[alias.asname or name] = sys.modules.get(name, UNKNOWN)

    def _assign(self, target: ast.expr, value: Any, scope: Scope) -> None:
        if isinstance(target, ast.Name):
            scope.variables[target.id] = value
            if target.id in scope.shared:
                self._add(scope.namespace, target.id, value)
        elif isinstance(target, ast.Attribute):
            self._add(self._value(target.value, scope), target.attr, value)
        elif isinstance(target, ast.Subscript):
            self._add(self._value(target.value, scope), _ELEMENT, value)
        elif isinstance(target, ast.Starred):
            self._assign(target.value, [value], scope)
        elif isinstance(target, ast.Tuple | ast.List):
            for position, inner in enumerate(target.elts):
                parts = [
                    option[position]
                    if isinstance(option, list | tuple) and len(option) == len(target.elts)
                    else self._element(option)
                    for option in options(value)
                ]
                self._assign(inner, one_of(parts), scope)

    # Expressions

    def _value(self, node: ast.expr, scope: Scope) -> Any:
        self._steps += 1
        if self._steps > _MAX_STEPS:
            raise TooLongError
        if isinstance(node, ast.Constant):
            return node.value
        if isinstance(node, ast.Call):
            return self._call_at(node, scope)
        if isinstance(node, ast.BinOp):
            return self._operation(node.op, self._value(node.left, scope), self._value(node.right, scope))
        if isinstance(node, ast.Name | ast.Attribute | ast.Subscript):
            value = self._looked_up(node, scope)
            if strings.is_opened(value):  # the task opens it again
                self._library.use(list(strings.in_values([value])), Kind.READ)
            return value
        if isinstance(node, ast.JoinedStr):
            return computed(
                lambda *parts: "".join(parts), *(self._value(each, scope) for each in node.values)
            )
        if isinstance(node, ast.FormattedValue):
            specification = self._value(node.format_spec, scope) if node.format_spec else ""
            return computed(library.formatted, self._value(node.value, scope), specification)
        return self._composite(node, scope)

    def _looked_up(self, node: ast.Name | ast.Attribute | ast.Subscript, scope: Scope) -> Any:
        if isinstance(node, ast.Name):
            inner: Scope | None = scope
            while inner is not None:
                if node.id in inner.variables:
                    return inner.variables[node.id]
                inner = inner.outer
            value = scope.namespace.get(node.id, vars(builtins).get(node.id, UNKNOWN))
            return one_of([value, *self._added_to(scope.namespace, node.id)])
        owners = options(self._value(node.value, scope))
        if isinstance(node, ast.Attribute):
            return one_of(self._attribute(owner, node.attr) for owner in owners)
        keys = options(self._value(node.slice, scope))
        keys = keys if len(keys) * len(owners) < _MAX_STEPS else [UNKNOWN]
        return one_of(self._item(owner, key) for owner in owners for key in keys)

    def _composite(self, node: ast.expr, scope: Scope) -> Any:
        if isinstance(node, ast.Lambda):
            return Closure(node, scope)
        if isinstance(node, ast.Tuple | ast.List | ast.Set):
            elements = self._spread(node.elts, scope)
            return tuple(elements) if isinstance(node, ast.Tuple) else elements
        if isinstance(node, _Comprehension):
            inner = Scope(scope.namespace, outer=scope)
            for loop in node.generators:
                self._assign(loop.target, self._element(self._value(loop.iter, inner)), inner)
                self.run(loop.ifs, inner)
            if isinstance(node, ast.DictComp):
                return Unknown([self._value(node.key, inner), self._value(node.value, inner)])
            return _list_of(self._value(node.elt, inner))
        if isinstance(node, ast.Dict):
            keys = [self._value(key, scope) if key else Unknown() for key in node.keys]
            keys = [key if isinstance(key, str | int | PurePath) else Unknown([key]) for key in keys]
            return dict(zip(keys, (self._value(each, scope) for each in node.values), strict=True))
        if isinstance(node, ast.Slice):
            bounds = [each and self._value(each, scope) for each in (node.lower, node.upper, node.step)]
            return slice(*bounds) if all(isinstance(each, int | None) for each in bounds) else UNKNOWN
        parts = [
            self._value(each, scope) for each in ast.iter_child_nodes(node) if isinstance(each, ast.expr)
        ]
        if isinstance(node, ast.NamedExpr):
            self._assign(node.target, parts[1], scope)
        elif isinstance(node, ast.Yield | ast.YieldFrom):
            scope.returned.append(parts if isinstance(node, ast.Yield) else parts[0])
            scope.folders_at_yield.append(self._library.folder)
        elif isinstance(node, ast.UnaryOp) and isinstance(node.op, ast.USub) and type(parts[0]) is int:
            return -parts[0]
        if isinstance(node, ast.IfExp | ast.NamedExpr):
            return one_of(parts[1:])
        return one_of(parts) if isinstance(node, ast.BoolOp | ast.Await) else UNKNOWN

    def _spread(self, nodes: list[ast.expr], scope: Scope) -> list[Any]:
        found = []
        for node in nodes:
            if not isinstance(node, ast.Starred):
                found.append(self._value(node, scope))
                continue
            value = self._value(node.value, scope)
            found += value if isinstance(value, list | tuple) else [self._element(value)]
        return found

    def _operation(self, operation: ast.operator, left: Any, right: Any) -> Any:
        if isinstance(operation, ast.BitOr) and isinstance(left, int) and isinstance(right, int):
            return left | right  # the flags of os.open
        operands = [*options(left), *options(right)]
        if not any(isinstance(each, str | PurePath) for each in operands):
            if all(isinstance(each, list | tuple) for each in (left, right)):
                return [*left, *right]
            if any(map(is_pending, operands)):
                return values.ARGUMENT
            parts = [each for each in operands if each is not UNKNOWN and not isinstance(each, int | float)]
            return Unknown(parts) if parts else UNKNOWN
        if isinstance(operation, ast.Add):
            return computed(operator.add, left, right)
        if isinstance(operation, ast.Div):
            return computed(PurePath, left, right)
        if isinstance(operation, ast.Mod):
            return computed(library.with_percent, left, *(right if isinstance(right, tuple) else [right]))
        return UNKNOWN

    def _element(self, value: Any) -> Any:
        """Return what a loop over a value gets."""
        found = []
        for option in options(value):
            found += self._added_to(option, _ELEMENT)
            if isinstance(option, (*SEQUENCES, dict)):
                found += option
            else:
                found.append(UNKNOWN if isinstance(option, str) else self._something_in(option))
        return one_of(found)

    @staticmethod
    def _something_in(value: Any, name: str = "") -> Unknown:
        if isinstance(value, Unknown) and (is_pending(value) or not name):
            return value
        has_parts = isinstance(value, Unknown) and value is not values.TABLE
        return Unknown(value.parts if has_parts else [value], name)

    def _item(self, owner: Any, key: Any) -> Any:
        is_known = isinstance(key, int | slice | PurePath) or (isinstance(key, str) and ANY not in key)
        if isinstance(owner, str):
            return computed(lambda text: text[key], owner) if is_known else UNKNOWN
        if is_pending(key) and isinstance(owner, list | tuple | dict):
            return values.ARGUMENT
        if is_known and (isinstance(owner, list | tuple) or strings.has_key(owner, key)):
            with suppress(LookupError, TypeError):
                return one_of([owner[key], *self._added_to(owner, _ELEMENT)])
        if is_known and isinstance(owner, Unknown) and owner.parts and isinstance(key, str):
            return Unknown(values.field_of(owner, key, self._all_added))
        if isinstance(owner, dict):
            possible = [value for each, value in owner.items() if not is_known or isinstance(each, Unknown)]
            return one_of([*possible, *self._added_to(owner, _ELEMENT)])
        if isinstance(method := self._attribute(owner, "__getitem__"), partial):
            return self.call(method, [key], {})
        return self._element(owner)

    def _attribute(self, owner: Any, name: str) -> Any:
        if strings.has_column(owner, name):
            return owner[name]
        if isinstance(owner, Unknown) and any(strings.has_column(part, name) for part in owner.parts):
            return Unknown(values.field_of(owner, name, self._all_added), name)
        if isinstance(owner, Unknown):
            return self._something_in(owner, name)
        if isinstance(owner, io.IOBase) and name == "write":  # as in sys.stderr.write(message)
            return Method(OpenFile(UNKNOWN), name)
        if isinstance(owner, PurePath) and not callable(getattr(PurePath, name, print)):
            return computed(
                lambda path: list(path.parents) if name == "parents" else getattr(path, name), owner
            )
        if isinstance(owner, PurePath | OpenFile) or (isinstance(owner, str) and hasattr(str, name)):
            return Method(owner, name)
        if isinstance(owner, (*SEQUENCES, dict)) and (
            hasattr(list, name) or hasattr(dict, name) or name == "add"
        ):
            return Method(owner, name)
        added = self._added_to(owner, name)
        holder = owner.cls if isinstance(owner, Instance) else owner
        value = inspect.getattr_static(holder, name, UNKNOWN)
        if value is UNKNOWN or (isinstance(owner, Instance) and not callable(value) and added):
            return one_of(added) if added else self._something_in(owner, name)
        return one_of([self._bound(owner, name, value), *added])

    def _bound(self, owner: Any, name: str, value: Any) -> Any:
        """Return the attribute that an object has for a value in its dictionary or its class."""
        cls = owner.cls if isinstance(owner, Instance) else owner if isinstance(owner, type) else type(owner)
        if isinstance(owner, ModuleType) or (name in getattr(owner, "__dict__", ()) and cls is not owner):
            return value
        if isinstance(value, MemberDescriptorType) or (isinstance(owner, tuple) and name in dir(owner)):
            return getattr(owner, name, UNKNOWN) if not isinstance(owner, Instance) else Unknown([owner])
        function = getattr(value, "__func__", None) or getattr(value, "fget", None) or value
        if not isinstance(function, FunctionType):
            is_computed = hasattr(type(value), "__get__")
            return Unknown([owner], name) if is_computed or isinstance(owner, Instance) else value
        if not _is_followed(function):
            return function if isinstance(owner, type) else Unknown([owner], name)
        if isinstance(value, property):
            return self.call(function, [owner], {})
        if isinstance(value, classmethod):
            return partial(function, cls)
        return function if isinstance(value, staticmethod) or owner is cls else partial(function, owner)

    # Calls

    def _call_at(self, node: ast.Call, scope: Scope) -> Any:
        function = self._value(node.func, scope)
        keywords = {}
        for keyword in node.keywords:
            value = self._value(keyword.value, scope)
            if keyword.arg is None and isinstance(value, dict):
                keywords.update({key: each for key, each in value.items() if isinstance(key, str)})
            else:
                keywords[keyword.arg or ""] = value
        spellings = list(map(syntax.last_name, node.args))
        return self.call(function, self._spread(node.args, scope), keywords, spellings)

    def call(
        self, function: Any, args: list[Any], keywords: dict[str, Any], spellings: Iterable[str] = ()
    ) -> Any:
        """Return the value of a call. Raises TooLongError."""
        call = Call("", "", args, keywords, list(spellings))
        return one_of([self._call_one(option, call) for option in options(function)])

    def _call_one(self, function: Any, call: Call) -> Any:
        args, keywords = call.args, call.keywords
        if isinstance(function, Closure):
            return self.enter(function.definition, function.scope, call)
        if isinstance(function, Method):
            return self._call_method(function.owner, Call("pathlib", function.name, args, keywords))
        if isinstance(function, Unknown) and function.name in _ONLY_OF_PATHS:
            paths = options(computed(PurePath, function))
            return self.call(one_of(self._attribute(path, function.name) for path in paths), args, keywords)
        if isinstance(function, partial):
            return self.call(function.func, [*function.args, *args], function.keywords | keywords)
        if isinstance(function, MethodType) and (
            _is_followed(function.__func__) or isinstance(function.__self__, PurePath)
        ):
            return self.call(function.__func__, [function.__self__, *args], keywords)
        if isinstance(function, FunctionType) and _is_followed(function):
            return self._call_own(function, call)
        if isinstance(function, type) and is_own(function.__module__):
            instance = Instance(function, call.all)
            start = inspect.getattr_static(function, "__init__")
            if isinstance(start, FunctionType) and sources.definitions_of(start.__code__):
                self.call(start, [instance, *args], keywords)
            return instance
        if not isinstance(function, type | Unknown):
            if _is_followed(wrapped := _unwrapped(function)):
                return self.call(wrapped, args, keywords)
            if isinstance(method := self._attribute(function, "__call__"), partial):
                return self.call(method, args, keywords)
        return self._call_library(function, call)

    def _call_own(self, function: FunctionType, call: Call) -> Any:
        definitions = sources.definitions_of(function.__code__)
        self.is_complete &= bool(definitions)
        outer = Scope(function.__globals__)
        for name, cell in zip(function.__code__.co_freevars, function.__closure__ or (), strict=True):
            with suppress(ValueError):  # it is empty
                outer.variables[name] = cell.cell_contents
        names = function.__code__.co_varnames[: function.__code__.co_argcount]
        defaults = dict(zip(reversed(names), reversed(function.__defaults__ or ()), strict=False))
        defaults |= function.__kwdefaults__ or {}
        return one_of([self.enter(definition, outer, call, defaults) for definition in definitions])

    def enter(self, definition: Definition, outer: Scope, call: Call, defaults: Any = None) -> Any:
        """Return the value of a call of a definition, given the values of its defaults if it has them."""
        if self._active.count(definition) > 1:
            return Unknown(call.all)
        self.entered.add(definition)
        parameters, names = definition.args, sources.positional_names(definition)
        keyword_names = [each.arg for each in parameters.kwonlyargs]
        if defaults is None:
            pairs = [*zip(reversed(names), reversed(parameters.defaults), strict=False)]
            pairs += [
                (name, node) for name, node in zip(keyword_names, parameters.kw_defaults, strict=True) if node
            ]
            defaults = {name: self._value(node, outer) for name, node in pairs}
        # `f(*unknown)` may fill any parameter.
        given = dict.fromkeys(names + keyword_names, call.all[-1] if call.all else UNKNOWN) | defaults
        if any(map(is_pending, call.all)):
            given = dict.fromkeys(given, values.ARGUMENT) | ({} if _may_be_spread(call) else defaults)
        given |= dict(zip(names, call.args, strict=False)) | call.keywords
        if parameters.vararg:
            given[parameters.vararg.arg] = tuple(call.args[len(names) :])
        if parameters.kwarg:
            given[parameters.kwarg.arg] = {k: v for k, v in call.keywords.items() if k not in names}
        scope = Scope(outer.namespace, given, outer)
        self._active.append(definition)
        if isinstance(definition, ast.Lambda):
            scope.returned.append(self._value(definition.body, scope))
        else:
            self.run(definition.body, scope)
        self._active.pop()
        if scope.folders_at_yield:  # the caller continues from there
            self._library.folder = one_of(scope.folders_at_yield)
        return one_of(scope.returned)

    def _call_method(self, owner: Any, call: Call) -> Any:
        if isinstance(owner, str | PurePath):
            value = library.of_text(owner, call)
            call.args = [owner, *call.args]
            return self._library.apply(call) if value is None else value
        if isinstance(owner, OpenFile):
            return self._library.of_open_file(owner, call)
        if call.name in ("append", "add", "insert", "setdefault"):
            self._add(owner, _ELEMENT, call.all[-1] if call.all else UNKNOWN)
        elif call.name in ("extend", "update"):
            self._add(
                owner, _ELEMENT, self._element(*call.all) if call.name == "extend" else Unknown(call.all)
            )
        if isinstance(owner, dict):
            if call.name in ("get", "pop", "setdefault") and call.args:
                return one_of([*(self._item(owner, key) for key in options(call.args[0])), *call.args[1:]])
            if call.name in ("items", "values"):
                pairs = [*owner.items(), *((UNKNOWN, each) for each in self._added_to(owner, _ELEMENT))]
                return pairs if call.name == "items" else [value for _, value in pairs]
        return self._element(owner) if call.name == "pop" else owner

    def _call_library(self, function: Any, call: Call) -> Any:
        if is_pending(function):
            return function
        if isinstance(function, Unknown):
            module = "pandas" if any(map(values.is_table, function.parts)) else ""
            call = Call(module, function.name, call.args, call.keywords, call.spellings)
        else:
            module = top_of(str(getattr(function, "__module__", None) or ""))
            call = Call(
                module, str(getattr(function, "__name__", "")), call.args, call.keywords, call.spellings
            )
        if call.module == "builtins" and call.args:
            self.is_complete &= call.name not in ("eval", "exec")
            if call.name == "map":
                return _list_of(self.call(call.args[0], list(map(self._element, call.args[1:])), {}))
            if call.name == "len":
                return UNKNOWN
            if call.name in ("sorted", "list", "tuple", "set", "reversed") and not call.keywords:
                return _list_of(self._element(call.args[0]))
            if call.name in ("zip", "enumerate"):
                counter = [UNKNOWN] if call.name == "enumerate" else []
                return _list_of((*counter, *map(self._element, call.args[: 1 if counter else None])))
        if function is partial and call.args and callable(call.args[0]):
            return partial(call.args[0], *call.args[1:], **call.keywords)
        owner = function.parts if isinstance(function, Unknown) else []
        results = self._call_back(call, owner)
        if call.module == "pandas":
            if call.name in ("apply", "map") and callable(call.argument(0)) and not results:
                self.call(call.args[0], [Unknown(owner)], {})
            return self._library.of_table(call, [*owner, *results])
        value = self._library.apply(call)
        if value is UNKNOWN and (owner or results or call.name == "get"):
            return Unknown([*owner, *results, *(call.args[1:] if call.name == "get" else [])])
        return one_of([value, *results])

    def _call_back(self, call: Call, owner: list[Any]) -> list[Any]:
        """Return the values of the program's functions that a library gets, and may call with the rest."""
        results = []
        for argument in call.all:
            is_function = isinstance(argument, Closure | partial) or _is_followed(_unwrapped(argument))
            if is_function and call.name not in ("isinstance", "print"):
                rest = Unknown([*owner, *(each for each in call.all if each is not argument)])
                results.append(self.call(argument, [rest], {"": rest}))
        return results


def _list_of(element: Any) -> set[values.OneOf]:
    """Return a list of unknown length. It is a set, because no position in it has a known value."""
    return {values.OneOf(options(element))}


def _unwrapped(value: Any) -> Any:
    """Return the function inside a library's decorator, such as lru_cache; any other value as it is."""
    return inspect.getattr_static(value, "__wrapped__", value) if callable(value) else value


def _may_be_spread(call: Call) -> bool:
    """Return whether a call may replace any default, as `f(**options)` does."""
    return "" in call.keywords


def _is_followed(function: Any) -> bool:
    """Return whether a value is a function whose source is read."""
    if not isinstance(function, FunctionType):
        return False
    module = function.__module__ or ""
    return is_own(module) or (module.startswith(_CALLERS) and function.__name__ == "__call__")
