"""Reads the source of a library's function to find out whether a call of it changes the library.

    def add_representer(cls, function):            # in yaml
        Dumper.representers[cls] = function        # the library keeps the arguments: a registration
    def add_noise(raw, covariance):                # in mne
        raw.data += draw(covariance)               # nothing in the library changes

The function is never called. Its statements are read once, in order, with all branches. For each value only
two things are tracked: whether it comes from the arguments, and whether it is part of the library's state.
"""

from __future__ import annotations

import ast
import builtins
import inspect
import sys
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import lru_cache, partial
from types import CodeType, FunctionType, MethodType, ModuleType
from typing import Any

from pymw.programs import notices, syntax
from pymw.programs.changes.immutable import ATOMS
from pymw.programs.own_modules import source_imports
from pymw.programs.own_modules.module_origin import top_of

UNKNOWN = object()  # stands for an object that only running the code would give

_MAX_DEPTH = 4  # of calls: a registration stores its arguments soon, and what lies deeper is real work
_MAX_FUNCTIONS = 100
# Almost any function may log or warn, which fills these packages' tables.
_REPORTING_PACKAGES = {"logging", "warnings"}
# The first words of methods that change their object, for methods whose source is not known.
_CHANGING_WORDS = {"add", "append", "extend", "insert", "register", "setdefault", "update"}


@dataclass(frozen=True)
class Value:
    """What is known of a value without running the code.

    Attributes:
        obj: The object itself, if it exists already; otherwise UNKNOWN.
        from_arguments: Whether it is, or was made of, an argument of the program's call.
        in_library: Whether the library has it, so that changing it changes the library.
        cls: Its class, if the code has just created it.
    """

    obj: Any = UNKNOWN
    from_arguments: bool = False
    in_library: bool = False
    cls: type | None = None


@dataclass
class Findings:
    """The effects of a call on libraries.

    Attributes:
        changes_library: Whether it assigns or adds anything to their state.
        keeps_arguments: Whether that comes from its arguments.
        is_complete: False if an argument goes to a library's compiled code, or deeper than was read.
    """

    changes_library: bool = False
    keeps_arguments: bool = False
    is_complete: bool = True


def findings_for(function: Any, args: list[Value], kwargs: dict[str, Value]) -> Findings:
    """Return what calling a library's function with these arguments does."""
    reader = _Reader(top_of(str(getattr(function, "__module__", ""))))
    callee = Value(function, in_library=True)
    result = reader.call(callee, args, kwargs, depth=0)
    if result.cls is not None:  # it is a class, whose instances may be decorators
        method = attribute_of(result, "__call__")
        reader.call(method, [result, Value(from_arguments=True)], {}, depth=0)
    return reader.findings


def attribute_of(owner: Value, name: str) -> Value:
    """Return an attribute, without running a property or a lazy import. Methods of objects come bound."""
    holder = owner.cls if owner.obj is UNKNOWN else owner.obj
    obj = inspect.getattr_static(holder, name, UNKNOWN) if holder is not None else UNKNOWN
    is_of_instance = owner.obj is not UNKNOWN and not isinstance(owner.obj, type | ModuleType)
    if isinstance(obj, staticmethod):
        obj = obj.__func__
    elif isinstance(obj, classmethod):
        obj = MethodType(obj.__func__, type(holder) if is_of_instance else holder)
    elif isinstance(obj, FunctionType) and owner.obj is not UNKNOWN and obj is _method(holder, name):
        obj = MethodType(obj, holder)
    elif inspect.isdatadescriptor(obj):
        obj = UNKNOWN
    return Value(obj, owner.from_arguments, owner.in_library and type(obj) not in ATOMS)


def _method(obj: Any, name: str) -> Any:
    return inspect.getattr_static(type(obj), name, None)


def _either(values: Iterable[Value]) -> Value:
    """Return a value that may be any of these, or hold them all."""
    values = list(values)
    return Value(
        obj=next(
            (value.obj for value in values if value.obj is not UNKNOWN and value.obj is not None), UNKNOWN
        ),
        from_arguments=any(value.from_arguments for value in values),
        in_library=any(value.in_library for value in values),
        cls=next((value.cls for value in values if value.cls is not None), None),
    )


def _made_of(values: Iterable[Value]) -> Value:
    """Return a new object that was computed from these."""
    return Value(from_arguments=any(value.from_arguments for value in values))


class _Reader:
    """Follows one call of the program into the functions of libraries."""

    def __init__(self, package: str) -> None:
        self.findings = Findings()
        self._skipped_packages = _REPORTING_PACKAGES - {package}
        self._functions_left = _MAX_FUNCTIONS

    def note_change(self, stored: Iterable[Value]) -> None:
        """Note that these values are put into a library's state."""
        self.findings.changes_library = True
        if _made_of(stored).from_arguments:
            self.findings.keeps_arguments = True

    def call(self, callee: Value, args: list[Value], kwargs: dict[str, Value], depth: int) -> Value:
        """Read a call; return its result."""
        function = callee.obj
        result = _made_of([*args, *kwargs.values()])
        if isinstance(function, MethodType):
            receiver = Value(function.__self__, in_library=callee.in_library)
            return self.call(Value(function.__func__), [receiver, *args], kwargs, depth)
        if isinstance(function, partial):
            fixed = [Value(argument, in_library=True) for argument in function.args]
            return self.call(Value(function.func, in_library=True), [*fixed, *args], kwargs, depth)
        if isinstance(function, type):
            instance = replace(result, cls=function)
            constructor = attribute_of(instance, "__init__")
            if isinstance(constructor.obj, FunctionType):
                self.call(constructor, [instance, *args], kwargs, depth)
            return instance
        wrapped = inspect.getattr_static(function, "__wrapped__", None)
        if wrapped is not None:  # the decorator, such as one that sets the level of logging, is not the point
            return self.call(Value(wrapped, in_library=True), args, kwargs, depth)
        if isinstance(function, FunctionType):
            return self._call_function(function, args, kwargs, depth)
        if isinstance(_method(function, "__call__"), FunctionType):
            return self.call(attribute_of(callee, "__call__"), args, kwargs, depth)
        package = top_of(str(getattr(function, "__module__", None) or "builtins"))
        if depth == 0 or (result.from_arguments and package not in sys.stdlib_module_names):
            self.findings.is_complete = False
        return result

    def _call_function(
        self, function: FunctionType, args: list[Value], kwargs: dict[str, Value], depth: int
    ) -> Value:
        result = _made_of([*args, *kwargs.values()])
        if top_of(str(function.__globals__.get("__name__"))) in self._skipped_packages:
            return result
        definition = None
        if depth < _MAX_DEPTH and self._functions_left > 0:
            definition = _definition_of(function.__code__)
        if definition is None:
            if depth == 0 or result.from_arguments:
                self.findings.is_complete = False
            return result
        self._functions_left -= 1
        frame = _Frame(self, function, _parameters(function, definition.args, args, kwargs), depth)
        returned = frame.run(definition.body)
        return replace(returned, from_arguments=returned.from_arguments or result.from_arguments)


@lru_cache(maxsize=1024)
def _definition_of(code: CodeType) -> ast.FunctionDef | None:
    try:
        source = inspect.getsource(code)
    except (OSError, TypeError, SyntaxError):
        return None
    if source[0].isspace():  # a method; dedent fails if it has a string that begins at the margin
        source = f"if True:\n{source}"
    for node in ast.walk(syntax.parse_or_empty(source)):
        if isinstance(node, ast.FunctionDef) and node.name == code.co_name:
            return node
    return None


def _parameters(
    function: FunctionType, signature: ast.arguments, args: list[Value], kwargs: dict[str, Value]
) -> dict[str, Value]:
    """Return the local variables with which a call begins. kwargs["*"] stands for unpacked arguments."""
    positional = [parameter.arg for parameter in (*signature.posonlyargs, *signature.args)]
    defaults = dict(zip(reversed(positional), reversed(function.__defaults__ or ()), strict=False))
    defaults.update(function.__kwdefaults__ or {})
    passed = dict(zip(positional, args, strict=False)) | kwargs
    unpacked = kwargs.get("*", Value())
    variables = {}
    for name in (*positional, *(parameter.arg for parameter in signature.kwonlyargs)):
        default = _of_library(defaults[name]) if name in defaults else Value()
        variables[name] = passed.get(name) or _either([default, unpacked])
    if signature.vararg:
        variables[signature.vararg.arg] = _made_of([*args[len(positional) :], unpacked])
    if signature.kwarg:
        variables[signature.kwarg.arg] = _made_of(kwargs[name] for name in kwargs.keys() - variables.keys())
    return variables


def _of_library(obj: Any) -> Value:
    return Value(obj, in_library=type(obj) not in ATOMS)


class _Frame:
    """Reads the body of one function."""

    def __init__(
        self, reader: _Reader, function: FunctionType, variables: dict[str, Value], depth: int
    ) -> None:
        self._reader = reader
        self._function = function
        self._variables = variables
        self._depth = depth
        self._outer_names: set[str] = set()  # declared global or nonlocal
        self._returned: list[Value] = []

    def run(self, body: list[ast.stmt]) -> Value:
        """Read statements; return what they may return."""
        for statement in body:
            self._read(statement)
        return _either(self._returned)

    def _read(self, node: ast.AST) -> Value:
        """Read a statement or an expression; return its value."""
        if isinstance(node, ast.Name):
            return self._look_up(node.id)
        if isinstance(node, ast.Attribute):
            return attribute_of(self._read(node.value), node.attr)
        if isinstance(node, ast.Call):
            return self._read_call(node)
        if isinstance(node, ast.FunctionDef | ast.Lambda):
            return self._read_inner_function(node)
        if isinstance(node, ast.stmt | ast.comprehension | ast.NamedExpr):
            return self._read_statement(node)
        parts = [self._read(child) for child in ast.iter_child_nodes(node)]
        if isinstance(node, ast.IfExp):
            return _either(parts[1:])
        if isinstance(node, ast.BoolOp):
            return _either(parts)
        if isinstance(node, ast.Subscript):
            return replace(_made_of(parts), in_library=parts[0].in_library)
        return _made_of(parts)

    def _read_statement(self, node: ast.AST) -> Value:
        if isinstance(node, ast.Global | ast.Nonlocal):
            self._outer_names.update(name for name in node.names if name not in self._variables)
        elif isinstance(node, ast.Import | ast.ImportFrom):
            self._read_import(node)
        elif isinstance(node, ast.Return) and node.value:
            self._returned.append(self._read(node.value))
        elif isinstance(node, ast.Assign | ast.AnnAssign | ast.AugAssign | ast.NamedExpr) and node.value:
            value = self._read(node.value)
            targets = node.targets if isinstance(node, ast.Assign) else [node.target]
            for target in targets:
                self._assign(target, value)
            return value
        else:
            if isinstance(node, ast.For | ast.comprehension):
                self._assign(node.target, self._element_of(node.iter))
            return _made_of([self._read(child) for child in ast.iter_child_nodes(node)])
        return Value()

    def _element_of(self, iterable: ast.expr) -> Value:
        if isinstance(iterable, ast.Tuple | ast.List):  # as in `for cls in (Series, DataFrame)`
            return _either(map(self._read, iterable.elts))
        return replace(self._read(iterable), obj=UNKNOWN, cls=None)

    def _look_up(self, name: str) -> Value:
        if name in self._variables:
            return self._variables[name]
        function = self._function
        cells = dict(zip(function.__code__.co_freevars, function.__closure__ or (), strict=True))
        if name in cells:
            with suppress(ValueError):  # it is empty
                return _of_library(cells[name].cell_contents)
        if name in function.__globals__:
            return _of_library(function.__globals__[name])
        return Value(getattr(builtins, name, UNKNOWN))

    def _read_import(self, statement: ast.Import | ast.ImportFrom) -> None:
        package = str(self._function.__globals__.get("__package__") or "")
        for name, (module, *attributes) in source_imports.bindings([statement], package):
            value = Value(sys.modules.get(module, UNKNOWN), in_library=True)
            for attribute in attributes:
                value = attribute_of(value, attribute)
            self._variables[name] = value

    def _read_inner_function(self, node: ast.FunctionDef | ast.Lambda) -> Value:
        """Read a function inside this one as if it were the decorator that the program applies next."""
        parameters = [inner.arg for inner in ast.walk(node.args) if isinstance(inner, ast.arg)]
        variables = self._variables | dict.fromkeys(parameters, Value(from_arguments=True))
        frame = _Frame(self._reader, self._function, variables, self._depth)
        frame.run(node.body if isinstance(node, ast.FunctionDef) else [ast.Expr(node.body)])
        names = [inner.id for inner in ast.walk(node) if isinstance(inner, ast.Name)]
        closure = _made_of(self._variables[name] for name in names if name in self._variables)
        if isinstance(node, ast.FunctionDef):
            self._variables[node.name] = closure
            for decorator in node.decorator_list:
                self._read_call(ast.Call(decorator, [ast.Name(node.name)], []))
        return closure

    def _assign(self, target: ast.expr, value: Value) -> None:
        if isinstance(target, ast.Name):
            if target.id in self._outer_names:
                self._change(target, [value])
            else:  # the earlier value stays possible, because this may be one of several branches
                self._variables[target.id] = _either([value, self._variables.get(target.id, Value())])
        elif isinstance(target, ast.Attribute | ast.Subscript):
            keys = [self._read(target.slice)] if isinstance(target, ast.Subscript) else []
            self._put_into(target, target.value, self._read(target.value), [value, *keys])
        elif isinstance(target, ast.Tuple | ast.List):
            for element in target.elts:
                self._assign(element, replace(value, obj=UNKNOWN, cls=None))

    def _put_into(self, target: ast.expr, node: ast.expr, container: Value, stored: list[Value]) -> None:
        """Note that a container, the value of `node`, gets these values; `target` names the place."""
        if container.in_library:
            self._change(target, stored)
        elif isinstance(node, ast.Name) and node.id in self._variables and _made_of(stored).from_arguments:
            self._variables[node.id] = replace(container, from_arguments=True)

    def _change(self, target: ast.expr, stored: list[Value]) -> None:
        words = notices.words(ast.unparse(target))
        if not any(word.startswith("cache") for word in words):  # each process fills its own
            self._reader.note_change(stored)

    def _read_call(self, call: ast.Call) -> Value:
        args, kwargs = self._arguments(call)
        passed = [*args, *kwargs.values()]
        name = syntax.last_name(call.func)
        receiver = self._read(call.func.value) if isinstance(call.func, ast.Attribute) else None
        callee = self._read(call.func) if receiver is None else attribute_of(receiver, name)
        if any(callee.obj is builtin for builtin in (getattr, globals, setattr, vars)):
            return self._read_builtin(call, callee.obj, args)
        if receiver is not None and receiver.cls is not None and isinstance(callee.obj, FunctionType):
            args = [receiver, *args]
        result = self._reader.call(callee, args, kwargs, self._depth + 1)
        if _has_source(callee.obj):
            return result
        # Only its name tells what it does.
        words = notices.words(name)
        if "register" in words and callee.in_library:
            self._reader.note_change(passed)
        if (
            not isinstance(call.func, ast.Attribute)
            or receiver is None
            or isinstance(receiver.obj, ModuleType)
        ):
            return result
        if _CHANGING_WORDS.intersection(words[:1]):
            self._put_into(call.func, call.func.value, receiver, passed)
        is_part_of_receiver = name in ("get", "setdefault", "items", "values")
        return replace(_made_of([receiver, *passed]), in_library=receiver.in_library and is_part_of_receiver)

    def _read_builtin(self, call: ast.Call, builtin: Any, args: list[Value]) -> Value:
        if builtin is globals:
            return Value(in_library=True)
        if not args:
            return Value()
        owner, *others = args
        if builtin is setattr:
            self._put_into(call.args[0], call.args[0], owner, others)
        return replace(_made_of(args), in_library=owner.in_library)

    def _arguments(self, call: ast.Call) -> tuple[list[Value], dict[str, Value]]:
        args = [self._read(node) for node in call.args if not isinstance(node, ast.Starred)]
        kwargs = {keyword.arg: self._read(keyword.value) for keyword in call.keywords if keyword.arg}
        unpacked: list[ast.AST] = [node for node in call.args if isinstance(node, ast.Starred)]
        unpacked += [keyword for keyword in call.keywords if keyword.arg is None]
        if unpacked:
            kwargs["*"] = _made_of([self._read(node) for node in unpacked])
        return args, kwargs


def _has_source(function: Any) -> bool:
    return isinstance(function, FunctionType | MethodType | type)
