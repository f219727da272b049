"""Evaluates expressions, and decides the conditions whose operands are known."""

from __future__ import annotations

import ast
from abc import abstractmethod
from pathlib import PurePath
from typing import NamedTuple

from pymw.files import strings
from pymw.files.uses import operators
from pymw.files.uses.listings import Listing
from pymw.files.uses.lookups import Closure, Lookups, Scope
from pymw.files.uses.record import Doubt, Kind
from pymw.files.uses.values import (
    DOUBT,
    SEQUENCES,
    UNKNOWN,
    Call,
    OneOf,
    Several,
    Unknown,
    computed,
    for_each,
    is_scalar,
    native,
    one_of,
    options,
)
from pymw.programs import syntax
from pymw.programs.settings import handles

Comprehension = ast.ListComp | ast.SetComp | ast.GeneratorExp | ast.DictComp

_STEP_LIMIT = 100_000
_MAX_LOOKUPS = 100_000  # for one subscript whose object and key are both in doubt
# These return the elements of their first argument, perhaps in another order.
_PASSES_ELEMENTS = frozenset(["sorted", "list", "tuple", "set", "reversed", "tqdm"])


class TooLongError(Exception):
    """The evaluation would delay the task."""


class _Tested(NamedTuple):
    """The value of a condition, and whether it is true; None if that is not known."""

    value: object
    truth: bool | None


def doubts_of(truth: bool | None) -> tuple[Doubt, Doubt]:
    """Return the doubt that the code for a true condition runs, and that the code for a false one does."""
    if truth is None:
        return Doubt.CONDITION, Doubt.CONDITION
    return (Doubt.NONE, Doubt.NEVER) if truth else (Doubt.NEVER, Doubt.NONE)


class Expressions(Lookups):
    """The layer of an Evaluation for expressions. Its methods raise TooLongError.

    Attributes:
        steps: The number of expressions that have been evaluated.
        step_limit: How many may be.
        undecided: The conditions whose truth was not known.
    """

    def __init__(self, rebound: frozenset[str]) -> None:
        super().__init__(rebound)
        self.steps = 0
        self.step_limit = _STEP_LIMIT
        self.undecided: set[ast.expr] = set()

    @abstractmethod
    def comprehension(self, node: Comprehension, scope: Scope) -> object:
        """Return the value of a comprehension."""

    def value(self, node: ast.expr, scope: Scope) -> object:
        """Return the value of an expression. The task may do anything with a listing that it gets here."""
        return self.without_listings(self.value_or_listing(node, scope))

    def without_listings(self, value: object) -> object:
        """Return a plain list for a listing, and note that the task needs all of its entries."""
        if isinstance(value, Listing):
            self.record.use_from_start(value.whole, Kind.LIST)
            return Several(value.element)
        if isinstance(value, OneOf) and any(isinstance(option, Listing) for option in value.options):
            return for_each(value, self.without_listings)
        return value

    def value_or_listing(self, node: ast.expr, scope: Scope) -> object:
        """Return the value of an expression for a loop or a variable, which may use a part of a listing."""
        self.steps += 1
        if self.steps > self.step_limit:
            raise TooLongError
        if isinstance(node, ast.Constant):
            return node.value
        if isinstance(node, (ast.Name, ast.Attribute, ast.Subscript)):
            return self._looked_up(node, scope)
        if isinstance(node, ast.Call):
            return self._call_at(node, scope)
        if isinstance(node, ast.BinOp):
            return self._binary(node.op, self.value(node.left, scope), self.value(node.right, scope))
        if isinstance(node, (ast.BoolOp, ast.Compare, ast.UnaryOp)):
            return self._tested(node, scope).value
        if isinstance(node, (ast.JoinedStr, ast.FormattedValue)):
            return self._formatted(node, scope)
        if isinstance(node, (ast.Tuple, ast.List, ast.Set, ast.Dict)):
            return self._display(node, scope)
        if isinstance(node, Comprehension):
            return self.comprehension(node, scope)
        return self._rare_value(node, scope)

    def _rare_value(self, node: ast.expr, scope: Scope) -> object:
        if isinstance(node, ast.Lambda):
            return Closure(node, scope)
        if isinstance(node, ast.IfExp):
            return self._chosen(node, scope)
        if isinstance(node, ast.Slice):
            return self._slice(node, scope)
        if isinstance(node, ast.NamedExpr):
            scope.variables[node.target.id] = self.value(node.value, scope)
            return scope.variables[node.target.id]
        parts = [self.value(part, scope) for part in ast.iter_child_nodes(node) if isinstance(part, ast.expr)]
        if isinstance(node, ast.Yield):
            self._yield(one_of(parts), scope)
        elif isinstance(node, ast.YieldFrom):
            self._yield(self.containers.element(parts[0]), scope)
            scope.is_order_known = False
        return parts[0] if isinstance(node, ast.Await) else UNKNOWN

    def _looked_up(self, node: ast.Name | ast.Attribute | ast.Subscript, scope: Scope) -> object:
        if isinstance(node, ast.Name):
            value = self.variable(node.id, scope)
        elif isinstance(node, ast.Attribute):
            value = for_each(self.value(node.value, scope), lambda owner: self.attribute(owner, node.attr))
        else:
            value = self._subscript(self.value(node.value, scope), self.value(node.slice, scope))
        # The task opens these again wherever they are used.
        if opener := handles.opener_of(value):  # not by its strings, of which one may name a whole folder
            self.call(opener, Call([], {}))
        elif strings.is_compiled_library(value):
            self.record.use(list(strings.in_values([value])), Kind.READ)
        return value

    def _subscript(self, owners: object, keys: object) -> object:
        if len(options(owners)) * len(options(keys)) > _MAX_LOOKUPS:
            keys = UNKNOWN
        return for_each(owners, lambda owner: for_each(keys, lambda key: self.item(owner, key)))

    def _slice(self, node: ast.Slice, scope: Scope) -> object:
        parts = (node.lower, node.upper, node.step)
        bounds = [native(self.value(part, scope)) if part else None for part in parts]
        are_known = all(bound is None or isinstance(bound, int) for bound in bounds)
        return slice(*bounds) if are_known else UNKNOWN

    def _binary(self, operation: ast.operator, left: object, right: object) -> object:
        if not (isinstance(left, (list, tuple, Several)) and isinstance(right, (list, tuple, Several))):
            return operators.binary(operation, left, right)
        first, second = self.containers.elements(left), self.containers.elements(right)
        if first is None or second is None:
            return Several(self.containers.element(OneOf([left, right])))
        return [*first, *second]

    def _formatted(self, node: ast.JoinedStr | ast.FormattedValue, scope: Scope) -> object:
        if isinstance(node, ast.JoinedStr):
            parts = [self.value(part, scope) for part in node.values]
            return computed(lambda *texts: "".join(texts), *parts)
        specification = self.value(node.format_spec, scope) if node.format_spec else ""
        return computed(operators.formatted, self.value(node.value, scope), specification)

    def _display(self, node: ast.Tuple | ast.List | ast.Set | ast.Dict, scope: Scope) -> object:
        if isinstance(node, ast.Dict):
            return self._dictionary(node, scope)
        spread = self._spread(node.elts, scope)
        if spread.is_spread:
            return Several(one_of([*spread.args, DOUBT]))
        return tuple(spread.args) if isinstance(node, ast.Tuple) else spread.args

    def _dictionary(self, node: ast.Dict, scope: Scope) -> dict[object, object]:
        items: dict[object, object] = {}
        for key_node, value_node in zip(node.keys, node.values, strict=True):
            key = self.value(key_node, scope) if key_node else UNKNOWN
            value = self.value(value_node, scope)
            if key_node is None and isinstance(value, dict) and self.containers.is_settled(value):
                items.update(value)
            else:
                items[key if isinstance(key, (str, int, PurePath)) else Unknown([key])] = value
        return items

    def _yield(self, value: object, scope: Scope) -> None:
        if scope.yielded is None:
            scope.yielded = []
        if self.record.is_live or not scope.is_live:
            scope.yielded.append(value)
            scope.folders_at_yield.append(self.record.folder)
            scope.is_order_known &= self.record.doubt is Doubt.NONE

    # Conditions

    def truth(self, node: ast.expr, scope: Scope) -> bool | None:
        """Return whether a condition holds; None if that is not known."""
        truth = self._tested(node, scope).truth
        if truth is None:
            self.undecided.add(node)
        return truth

    def _tested(self, node: ast.expr, scope: Scope) -> _Tested:
        if isinstance(node, ast.BoolOp):
            return self._and_or(node, scope)
        if isinstance(node, ast.Compare):
            return _of_truth(self._comparison(node, scope))
        if not isinstance(node, ast.UnaryOp):
            value = self.value(node, scope)
        elif isinstance(node.op, ast.Not):
            truth = self.truth(node.operand, scope)
            return _of_truth(None if truth is None else not truth)
        else:
            operand = self.value(node.operand, scope)
            is_minus = isinstance(node.op, ast.USub)
            value = operators.binary(ast.Sub(), 0, operand) if is_minus else UNKNOWN
        is_known = is_scalar(native(value)) or self.containers.is_settled(value)
        return _Tested(value, bool(value) if is_known else None)

    def _and_or(self, node: ast.BoolOp, scope: Scope) -> _Tested:
        decisive = isinstance(node.op, ast.Or)  # the truth of an operand that ends the expression
        possible = []
        doubt = Doubt.NONE
        for operand in node.values:
            with self.record.doubting(doubt):
                tested = self._tested(operand, scope)
            if tested.truth is None or tested.truth is decisive or operand is node.values[-1]:
                possible.append(tested.value)
            if tested.truth is decisive:
                # `unknown and False` is false, whichever operand it returns.
                return _Tested(False if tested.value is False else one_of(possible), decisive)
            if tested.truth is None:
                doubt = Doubt.CONDITION
        return _Tested(one_of(possible), not decisive if doubt is Doubt.NONE else None)

    def _comparison(self, node: ast.Compare, scope: Scope) -> bool | None:
        operands = [self.value(operand, scope) for operand in (node.left, *node.comparators)]
        results = list(map(self.compare, node.ops, operands, operands[1:]))
        if False in results:
            return False
        return None if None in results else True

    def compare(self, operation: ast.cmpop, left: object, right: object) -> bool | None:
        """Return the result of one comparison; None if it is not known."""
        if not isinstance(operation, (ast.In, ast.NotIn)):
            return operators.compare(operation, left, right)
        is_inside = self.containers.contains(right, native(left))
        return None if is_inside is None else is_inside == isinstance(operation, ast.In)

    def _chosen(self, node: ast.IfExp, scope: Scope) -> object:
        possible = []
        doubts = doubts_of(self.truth(node.test, scope))
        for side, doubt in zip((node.body, node.orelse), doubts, strict=True):
            with self.record.doubting(doubt):
                value = self.value(side, scope)
            if doubt is not Doubt.NEVER:
                possible.append(value)
        return one_of(possible)

    # Calls

    def _call_at(self, node: ast.Call, scope: Scope) -> object:
        function = self.value(node.func, scope)
        if _passes_elements(node):
            first = self.value_or_listing(node.args[0], scope)
            if isinstance(first, Listing):
                return first
            call = self._spread(node.args[1:], scope).with_first(self.without_listings(first))
        else:
            call = self._spread(node.args, scope)
        for keyword in node.keywords:
            value = self.value(keyword.value, scope)
            if keyword.arg is not None:
                call.keywords[keyword.arg] = value
            else:
                call = self._with_spread_keywords(call, value)
        return self.call(function, call._replace(spellings=tuple(map(syntax.last_name, node.args))))

    def _spread(self, nodes: list[ast.expr], scope: Scope) -> Call:
        """Return the values of arguments or elements, some of which may have a `*`."""
        args: list[object] = []
        is_spread = False
        for node in nodes:
            if not isinstance(node, ast.Starred):
                args.append(self.value(node, scope))
                continue
            value = self.value(node.value, scope)
            elements = self.containers.elements(value) if isinstance(value, SEQUENCES) else None
            args += [self.containers.element(value)] if elements is None else elements
            is_spread |= elements is None
        return Call(args, {}, is_spread=is_spread)

    def _with_spread_keywords(self, call: Call, value: object) -> Call:
        """Return a call that also has `**value`."""
        if not isinstance(value, dict):
            return call._replace(keywords={**call.keywords, "": value}, is_spread=True)
        keywords = {key: self.item(value, key) for key in value if isinstance(key, str)}
        # The empty `kwargs` of a wrapper is no reason for doubt, unless the task has added to it.
        is_whole = len(keywords) == len(value) and not self.containers.all_added(value)
        return call._replace(keywords=call.keywords | keywords, is_spread=call.is_spread or not is_whole)


def _of_truth(truth: bool | None) -> _Tested:
    return _Tested(UNKNOWN if truth is None else truth, truth)


def _passes_elements(node: ast.Call) -> bool:
    """Return whether a call is one such as `sorted(names)`."""
    has_first = bool(node.args) and not isinstance(node.args[0], ast.Starred)
    return has_first and syntax.last_name(node.func) in _PASSES_ELEMENTS
