"""Finds out from a function's bytecode whether each of its writes goes to an object that it has created.

    counts = {}              # new, because nothing else is ever assigned to this name
    counts[key] = 0
    counts[key] += 1         # its items are new, too
    other = counts
    other[key] = 0           # in doubt: aliases are not followed

Parameters, globals, the variables of a closure and the values of unknown functions are never new.
"""

from __future__ import annotations

import inspect
import re
import sys
from enum import IntEnum
from functools import lru_cache
from itertools import zip_longest
from types import CodeType, ModuleType
from typing import Any, NamedTuple

from pymw.programs.graph import stack_flow
from pymw.programs.graph.change_signs import CONTAINER_METHODS, is_changing_name
from pymw.programs.graph.names import names_of
from pymw.programs.graph.opcodes import CONSTANT_LOADS
from pymw.programs.graph.stack_flow import Step

_NUMBERS = {f"builtins.{name}" for name in ("bool", "complex", "float", "int")}
_DICTIONARIES = {"builtins.dict", "collections.Counter", "collections.OrderedDict"}
_ARRAYS = {"numpy.empty", "numpy.ones", "numpy.zeros"}
_FACTORIES = {*_NUMBERS, *_DICTIONARIES, "builtins.list", "builtins.set", "collections.deque"}
_CREATING = {*_FACTORIES, *_ARRAYS, "builtins.bytearray", "builtins.len", "builtins.sorted"}
_CREATING |= {"collections.defaultdict", "numpy.empty_like", "numpy.full", "numpy.zeros_like"}
# These change their first argument, and take no keywords.
_OF_HEAPS = {f"heapq.heap{name}" for name in ("ify", "pop", "push", "pushpop", "replace")}
_PRINT = "builtins.print"
_KNOWN_FUNCTIONS = sorted({*_CREATING, *_OF_HEAPS, _PRINT})
_KNOWN_MODULES = ("collections", "heapq", "numpy")
# What else `_Value.identity` can be:
_DATA, _NULL, _COMPREHENSION, _COPY, _METHOD = "data", "null", "comprehension", "copy", "method"
_UPDATED = "updated"  # the value of `+=`, which goes back to where the left operand came from

_OWN_METHODS = {name for name in CONTAINER_METHODS if not name.startswith("_")} | {"fill", "subtract"}
_SETTING_STATE = ("__delattr__", "__init__", "__setattr__", "__setstate__")
_COMPREHENSIONS = ("<dictcomp>", "<listcomp>", "<setcomp>")  # functions before Python 3.12
_DISPLAYS = re.compile(r"BUILD_(LIST|SET|STRING|TUPLE|MAP|CONST_KEY_MAP)")
_ATTRIBUTE_LOADS = ("LOAD_ATTR", "LOAD_METHOD")
_CALLS = ("CALL", "CALL_FUNCTION", "CALL_FUNCTION_KW", "CALL_KW", "CALL_METHOD")
_ADDS_TO_DISPLAY = re.compile(r"LIST_(APPEND|EXTEND)|SET_(ADD|UPDATE)|MAP_ADD|DICT_(UPDATE|MERGE)")
# The other operations whose use of the stack is known, by the number of values that they leave on it.
_LEAVE_NONE = re.compile(
    r"(POP_)?JUMP_\w+|NOP|NOT_TAKEN|EXTENDED_ARG|KW_NAMES|END_FOR|POP_(ITER|TOP)|MAKE_CELL"
    r"|STORE_(ATTR|LOCAL|SLICE|SUBSCR)|DELETE_(LOCAL|SUBSCR)"
)
_LEAVE_ONE = re.compile(
    r"LOAD_(CLOSURE|LOCAL)|PUSH_NULL|SUBSCRIPT|INPLACE|MULTIPLY|OPERATOR|BUILD_\w+|UNARY_\w+"
    r"|(COMPARE|CONTAINS|IS)_OP|TO_BOOL|FORMAT_\w+|CONVERT_VALUE|GET_ITER|LIST_TO_TUPLE"
    r"|CALL_(FUNCTION_EX|INTRINSIC_1)|MAKE_FUNCTION|SET_FUNCTION_ATTRIBUTE"
)


class Assumptions(NamedTuple):
    """What holds for all of a task's code.

    Attributes:
        operators_create: Whether the value of an arithmetic operator is new or immutable.
        copies_are_new: The same for a method `copy`.
        self_is_new: Whether `__init__` runs only for an instance that has just been created.
    """

    operators_create: bool
    copies_are_new: bool
    self_is_new: bool


class _Origin(IntEnum):
    """How much of a value this call has created. Each promises what those before it do."""

    UNKNOWN = 0
    NEW = 1  # it may contain older objects
    LIST = 2  # its items are new, too
    TABLE = 3  # so they remain if it gets a new one, whereas `items[part] = [old]` unpacks that into a list
    CONSTANT = 4


class _Value(NamedTuple):
    """What is known of a value on the stack.

    Attributes:
        variable: The local variable that it was loaded from.
        item_of: The local variable that it is an item of.
        identity: Which known function or module it is, or one of the words above.
        is_sign: Whether its name is a sign of change, unless it is then used in a harmless way.
    """

    origin: _Origin = _Origin.UNKNOWN
    variable: str = ""
    item_of: str = ""
    identity: str = ""
    is_sign: bool = False

    @property
    def origin_elsewhere(self) -> _Origin:
        """The origin that it has under a second name, or as an item."""
        return _Origin.UNKNOWN if self.variable else self.origin


_UNKNOWN, _NEW = _Value(), _Value(_Origin.NEW)
_OF_CALL = _Value(identity="of call")  # the value of a function that may have changed something
_Stack = tuple[_Value, ...]


def identify(value: Any) -> str:
    """Return what the value of a global is to `are_new`; "" if it is nothing that it knows."""
    if isinstance(value, ModuleType):
        return next((name for name in _KNOWN_MODULES if sys.modules.get(name) is value), "")
    if not callable(value):
        return _DATA
    for identity in _KNOWN_FUNCTIONS:
        module, _, name = identity.partition(".")
        if getattr(sys.modules.get(module), name, None) is value:
            return identity
    return ""


@lru_cache(maxsize=1 << 12)
def are_new(code: CodeType, known_globals: frozenset[tuple[str, str]], assumptions: Assumptions) -> bool:
    """Return whether code and the code inside it write only to objects that they have created.

    Args:
        code: The code of a function.
        known_globals: Pairs of a global's name and the result of `identify`.
        assumptions: See there.
    """
    inner_codes = [constant for constant in code.co_consts if isinstance(constant, CodeType)]
    if not all(are_new(inner, known_globals, assumptions) for inner in inner_codes):
        return False
    return _Function(code, inner_codes, dict(known_globals), assumptions).has_only_new_targets()


class _Function:
    """Runs one code object with what is known of its values, in the place of these values."""

    def __init__(
        self, code: CodeType, inner: list[CodeType], known_globals: dict[str, str], assumptions: Assumptions
    ) -> None:
        self._steps = stack_flow.steps_of(code)
        self._known_globals = known_globals
        self._assumptions = assumptions
        self._prints_elsewhere = "file" in names_of(code).keywords
        self._is_in_doubt = False
        assigned = {step.argument for step in self._steps if step.operation == "STORE_LOCAL"}
        from_outside = {*_parameters_of(code), *code.co_freevars}
        from_outside.update(*(names_of(each).assigned_nonlocals for each in inner))
        # A variable has the lowest origin of all that is assigned to it, anywhere in the function.
        self._origins = dict.fromkeys(assigned - from_outside, _Origin.TABLE)
        self._self = ""
        if code.co_name == "__init__" and code.co_argcount and assumptions.self_is_new:
            is_rebound = any(code.co_varnames[0] in names_of(each).assigned_nonlocals for each in inner)
            if not is_rebound and code.co_varnames[0] not in assigned:
                self._self = code.co_varnames[0]

    def has_only_new_targets(self) -> bool:
        """Return whether no write is in doubt, once the origins of the variables have settled."""
        origins = None
        while origins != self._origins and not self._is_in_doubt:
            origins = dict(self._origins)
            stack_flow.follow(self._steps, self._run, self._merge)
        return not self._is_in_doubt

    def _merge(self, one: _Stack, other: _Stack) -> _Stack:
        merged = []
        for mine, theirs in zip_longest(reversed(one), reversed(other), fillvalue=_UNKNOWN):
            if mine == theirs:
                merged.append(mine)
            else:
                self._lose((mine, theirs))
                is_of_call = _OF_CALL.identity in (mine.identity, theirs.identity)
                merged.append(_OF_CALL if is_of_call else _UNKNOWN)
        return tuple(reversed(merged[: min(len(one), len(other))]))

    def _run(self, step: Step, stack: _Stack) -> _Stack:
        if step.operation in ("COPY", "SWAP") or _ADDS_TO_DISPLAY.fullmatch(step.operation):
            return self._rearrange(step, stack)
        result_count = _result_count(step)
        if result_count is None:
            self._lose(stack)
            self._is_in_doubt |= step.operation in ("DELETE_ATTR", "DELETE_GLOBAL") or _is_sign(step.argument)
            return ()
        below, operands = _split(stack, result_count - step.effect)
        result = self._evaluate(step, operands)
        if step.operation.startswith("LOAD_") and result_count == 2:  # a call has a place for `self`
            return (*below, _Value(identity=_NULL), result)
        return below + (result,) * result_count

    def _rearrange(self, step: Step, stack: _Stack) -> _Stack:
        """Run a step whose argument is a place on the stack."""
        if step.operation == "SWAP":
            below, (deepest, *between, top) = _split(stack, step.argument)
            return (*below, top, *between, deepest)
        if step.operation == "COPY":
            below, (value, *above) = _split(stack, step.argument)
            if not value.variable and value.origin in (_Origin.LIST, _Origin.TABLE):  # as in `a = b = []`
                value = _NEW
            return (*below, value, *above, value)
        rest, items = _split(stack, -step.effect)
        self._lose(items)
        below, (display, *above) = _split(rest, step.argument)
        if items[-1].origin is not _Origin.CONSTANT:
            display = _Value(min(display.origin, _Origin.NEW))
        return (*below, display, *above)

    def _evaluate(self, step: Step, operands: _Stack) -> _Value:
        """Return what a step leaves on the stack, if anything."""
        operation = step.operation
        if operation in _ATTRIBUTE_LOADS:
            return self._attribute(operands[0], step.argument)
        if operation in _CALLS:
            if operation.endswith("_KW"):  # the names of the keywords
                operands = operands[:-1]
            return self._call(*[each for each in operands if each.identity != _NULL])
        # A string such as "population" is no method's name if it is a key.
        has_constant_key = (
            operation in ("SUBSCRIPT", "STORE_SUBSCR") and operands[-1].origin is _Origin.CONSTANT
        )
        self._lose(operands[:-1] if has_constant_key else operands)
        if operation.startswith(("LOAD_", "PUSH_")):
            return self._load(step)
        if operation.startswith(("STORE_", "DELETE_", "POP_TOP")):
            self._store(step, operands)
            return _UNKNOWN
        if operation == "INPLACE":
            return self._update(*operands)
        return self._combine(operation, operands)

    def _load(self, step: Step) -> _Value:
        argument = step.argument
        if step.operation == "PUSH_NULL":
            return _Value(identity=_NULL)
        if step.operation in ("LOAD_LOCAL", "LOAD_CLOSURE"):
            return _Value(self._origins.get(argument, _Origin.UNKNOWN), variable=argument)
        if step.operation == "LOAD_GLOBAL":
            return _known(self._known_globals.get(argument, ""), argument)
        if isinstance(argument, CodeType):
            return _Value(identity=_COMPREHENSION if argument.co_name in _COMPREHENSIONS else "")
        return _Value(_Origin.CONSTANT, is_sign=_is_sign(argument))

    def _attribute(self, owner: _Value, name: str) -> _Value:
        if owner.identity in _KNOWN_MODULES:
            identity = f"{owner.identity}.{name}"
            if identity in _KNOWN_FUNCTIONS:
                return _known(identity, name)
        self._lose((owner,))
        if name in _OWN_METHODS and owner.origin >= _Origin.NEW:
            self._limit(owner.variable, _Origin.NEW)  # it may add older objects
            return _Value(identity=_METHOD)
        self._is_in_doubt |= is_changing_name(name) or name in _SETTING_STATE
        return _Value(identity=_COPY if name == "copy" else "")

    def _call(self, function: _Value, *arguments: _Value) -> _Value:
        self._lose(arguments)
        identity = function.identity
        if identity in _OF_HEAPS and arguments:
            self._write_to(arguments[0])
            self._limit(arguments[0].variable, _Origin.NEW)
            return _UNKNOWN
        self._lose((function,))
        if identity == _METHOD or (identity == _PRINT and not self._prints_elsewhere):
            return _UNKNOWN
        if identity in _CREATING:
            return _Value(_origin_of_created(identity, arguments), identity=_OF_CALL.identity)
        is_copy = identity == _COPY and not arguments and self._assumptions.copies_are_new
        return _OF_CALL._replace(origin=_Origin.NEW) if is_copy or identity == _COMPREHENSION else _OF_CALL

    def _store(self, step: Step, operands: _Stack) -> None:
        """Run a step that only takes values from the stack."""
        if step.operation == "STORE_LOCAL":
            self._limit(step.argument, operands[0].origin_elsewhere)
        elif step.operation == "STORE_ATTR":
            self._is_in_doubt |= not self._self or operands[1].variable != self._self
        elif step.operation == "POP_TOP":  # a call as a statement is made for its effect
            self._is_in_doubt |= operands[0].identity == _OF_CALL.identity
        elif step.operation == "DELETE_SUBSCR":
            self._write_to(operands[0])
        elif step.operation in ("STORE_SUBSCR", "STORE_SLICE"):
            item, container = operands[:2]
            self._write_to(container)
            needed = _Origin.CONSTANT if container.origin is _Origin.LIST else _Origin.NEW
            if item.identity != _UPDATED and item.origin_elsewhere < needed:
                self._limit(container.variable, _Origin.NEW)

    def _update(self, target: _Value, operand: _Value) -> _Value:
        """Run an operator such as `+=`."""
        self._write_to(target)
        self._is_in_doubt |= not self._assumptions.operators_create
        is_of_list = self._origins.get(target.item_of) is _Origin.LIST
        if is_of_list and operand.origin is not _Origin.CONSTANT:  # the target may be a slice
            self._limit(target.item_of, _Origin.NEW)
        return _Value(_Origin.NEW, identity=_UPDATED)

    def _combine(self, operation: str, operands: _Stack) -> _Value:
        """Return the value of an operation that changes nothing."""
        first = operands[0] if operands else _UNKNOWN
        if operation == "SUBSCRIPT" and first.origin >= _Origin.LIST:
            return _Value(_Origin.NEW, item_of=first.variable)
        if operation in ("MULTIPLY", "OPERATOR") and self._assumptions.operators_create:
            is_repeated_list = operation == "MULTIPLY" and first == _Value(_Origin.LIST)
            return first if is_repeated_list else _NEW
        if _DISPLAYS.fullmatch(operation):
            return _Value(_origin_of_display(operation, operands))
        if operation == "UNPACK_SEQUENCE" and first.origin is _Origin.CONSTANT:
            return first
        if operation in ("MAKE_FUNCTION", "SET_FUNCTION_ATTRIBUTE"):
            return next((each for each in operands if each.identity == _COMPREHENSION), _UNKNOWN)
        return _OF_CALL if operation == "CALL_FUNCTION_EX" else _UNKNOWN

    def _write_to(self, target: _Value) -> None:
        self._is_in_doubt |= target.origin < _Origin.NEW

    def _limit(self, variable: str, origin: _Origin) -> None:
        if variable in self._origins:
            self._origins[variable] = min(self._origins[variable], origin)

    def _lose(self, values: _Stack) -> None:
        """Take note that values go where they cannot be followed."""
        self._is_in_doubt |= any(value.is_sign for value in values)


def _parameters_of(code: CodeType) -> tuple[str, ...]:
    starred = bool(code.co_flags & inspect.CO_VARARGS) + bool(code.co_flags & inspect.CO_VARKEYWORDS)
    return code.co_varnames[: code.co_argcount + code.co_kwonlyargcount + starred]


def _result_count(step: Step) -> int | None:
    """Return how many values a step leaves on the stack in the place of its operands; None if unknown."""
    if step.operation in ("UNPACK_SEQUENCE", *_ATTRIBUTE_LOADS):
        return step.effect + 1
    if step.operation in ("FOR_ITER", "LOAD_GLOBAL"):
        return max(step.effect, 0)
    if _LEAVE_NONE.fullmatch(step.operation):
        return 0
    return 1 if step.operation in _CALLS + CONSTANT_LOADS or _LEAVE_ONE.fullmatch(step.operation) else None


def _split(stack: _Stack, count: int) -> tuple[_Stack, _Stack]:
    """Return a stack without some upper values, and these values."""
    padded = (_UNKNOWN,) * (count - len(stack)) + stack
    return padded[: len(padded) - count], padded[len(padded) - count :]


def _is_sign(argument: Any) -> bool:
    return isinstance(argument, str) and argument.isidentifier() and is_changing_name(argument)


def _known(identity: str, name: str) -> _Value:
    """Return the value of a global, or of a module's attribute."""
    is_sign = identity in _OF_HEAPS or (identity != _DATA and is_changing_name(name))
    return _Value(identity=identity, is_sign=is_sign)


def _origin_of_display(operation: str, operands: _Stack) -> _Origin:
    """Return the origin of a container that the code spells out, such as `[a, b]` or `{key: value}`."""
    items = operands[1::2] if operation == "BUILD_MAP" else operands
    if any(item.origin_elsewhere < _Origin.NEW for item in items):
        return _Origin.NEW
    return _Origin.TABLE if operation.endswith("MAP") else _Origin.LIST


def _origin_of_created(function: str, arguments: _Stack) -> _Origin:
    """Return the origin of what one of the functions in _CREATING returns."""
    if function in _ARRAYS:  # the type after the shape may be `object`
        has_numbers = all(argument.identity in _NUMBERS for argument in arguments[1:])
        return _Origin.TABLE if has_numbers else _Origin.NEW
    if function == "collections.defaultdict":
        return _Origin.TABLE if len(arguments) == 1 and arguments[0].identity in _FACTORIES else _Origin.NEW
    return _Origin.TABLE if function in _DICTIONARIES and not arguments else _Origin.NEW
