"""Evaluates statements other than loops.

Both sides of a branch are read, each with the doubt that the task gets there. A side that a condition rules
out sends nothing and leaves no values, but the places where it writes still count: if the condition was
misjudged, a missing input is an error with its remedy, whereas a missing output would be lost work.

Any statement may raise an exception, so `raise` and `except` put no doubt on the code that follows them.
"""

from __future__ import annotations

import ast
import sys
from abc import abstractmethod
from collections.abc import Sequence
from functools import partial
from types import ModuleType
from typing import NamedTuple

from pymw.files.uses.containers import ELEMENT, slot_of
from pymw.files.uses.expressions import Expressions, doubts_of
from pymw.files.uses.lookups import Closure, Exit, Scope, State
from pymw.files.uses.record import Doubt
from pymw.files.uses.values import (
    DOUBT,
    NUMBER,
    UNKNOWN,
    Call,
    Instance,
    Several,
    Unknown,
    for_each,
    is_number,
    one_of,
    perhaps,
)
from pymw.programs import syntax
from pymw.programs.own_modules.module_origin import top_of

Block = Sequence[ast.stmt]
Loop = ast.For | ast.AsyncFor | ast.While


class _Side(NamedTuple):
    """One way through a branch, and the doubt that the task takes it."""

    block: Block
    doubt: Doubt


def merged(states: list[State]) -> State:
    """Return the state where several ways meet."""
    if len(states) == 1:
        return states[0]
    # Join each variable's values at once, because a listing has a state for each of its entries.
    values_by_name: dict[str, dict[int, object]] = {}
    for state in states:
        for name, value in state.variables.items():
            values_by_name.setdefault(name, {})[id(value)] = value
    variables: dict[str, object] = {}
    for name, values in values_by_name.items():
        first, *others = values.values()
        variables[name] = one_of([first, *others]) if others else first
    folder = one_of(state.folder for state in states)
    return State(variables, folder, min(state.doubt for state in states))


def live(states: list[State]) -> list[State]:
    """Return the states that the task may get to; all of them if there is none."""
    return [state for state in states if state.doubt is not Doubt.NEVER] or states


def doubt_after(before: Doubt, exits: list[Exit]) -> Doubt:
    """Return the doubt that the task gets past a statement with these exits inside."""
    if any(each.state.doubt is Doubt.NONE for each in exits):
        return Doubt.NEVER
    return max(before, Doubt.CONDITION) if exits else before


class Statements(Expressions):
    """The layer of an Evaluation for statements. Its methods raise TooLongError."""

    @abstractmethod
    def run_loop(self, node: Loop, scope: Scope) -> None:
        """Evaluate a loop."""

    def run(self, block: Block, scope: Scope) -> None:
        """Evaluate statements."""
        for position, node in enumerate(block):
            was_live = self.record.is_live
            if was_live:
                scope.trace.append(node)
            self._run_statement(node, scope)
            if was_live and not self.record.is_live:
                self.run_aside(block[position + 1 :], scope, Doubt.NEVER)
                return

    def run_aside(self, block: Block, scope: Scope, doubt: Doubt) -> State:
        """Return the state after some statements, and leave the present one as it is."""
        before = self.state(scope)
        self.record.doubt = max(before.doubt, doubt)
        self.run(block, scope)
        after = self.state(scope)
        self.restore(before, scope)
        return after

    def state(self, scope: Scope) -> State:
        """Return a copy of the present state."""
        return State(dict(scope.variables), self.record.folder, self.record.doubt)

    def restore(self, state: State, scope: Scope) -> None:
        """Continue from a state."""
        scope.variables = dict(state.variables)
        self.record.folder = state.folder
        self.record.doubt = state.doubt

    def _run_statement(self, node: ast.stmt, scope: Scope) -> None:
        if isinstance(node, (ast.Assign, ast.AnnAssign, ast.AugAssign, ast.Delete)):
            self._run_assignment(node, scope)
        elif isinstance(node, ast.If):
            if_true, if_false = doubts_of(self.truth(node.test, scope))
            self._branch([_Side(node.body, if_true), _Side(node.orelse, if_false)], scope)
        elif isinstance(node, (ast.Return, ast.Break, ast.Continue)):
            self._run_exit(node, scope)
        elif isinstance(node, Loop):
            self.run_loop(node, scope)
        elif isinstance(node, (ast.With, ast.AsyncWith)):
            self._run_with(node, scope)
        elif isinstance(node, ast.Match):
            self._run_match(node, scope)
        elif hasattr(node, "handlers"):  # `try`, with `except` or `except*`
            self._run_try(ast.Try(**dict(ast.iter_fields(node))), scope)
        else:
            self._run_simple(node, scope)

    def _run_simple(self, node: ast.stmt, scope: Scope) -> None:
        if isinstance(node, (ast.FunctionDef, ast.AsyncFunctionDef)):
            scope.variables[node.name] = Closure(node, scope)
        elif isinstance(node, ast.ClassDef):
            self.run(node.body, Scope(scope.namespace, outer=scope))
            scope.variables[node.name] = scope.namespace.get(node.name, UNKNOWN)
        elif isinstance(node, (ast.Import, ast.ImportFrom)):
            self._import(node, scope)
        elif isinstance(node, (ast.Global, ast.Nonlocal)):
            scope.shared.update(node.names)
        else:
            for part in ast.iter_child_nodes(node):
                if isinstance(part, ast.expr):
                    self.value(part, scope)
        if isinstance(node, ast.Raise):
            self.record.doubt = Doubt.NEVER

    def _import(self, node: ast.Import | ast.ImportFrom, scope: Scope) -> None:
        for alias in node.names:
            if isinstance(node, ast.ImportFrom):
                module = sys.modules.get(node.module or "", UNKNOWN)
                scope.variables[alias.asname or alias.name] = self.attribute(module, alias.name)
            else:
                name = alias.name if alias.asname else top_of(alias.name)
                scope.variables[alias.asname or name] = sys.modules.get(name, UNKNOWN)

    # Assignments

    def _run_assignment(
        self, node: ast.Assign | ast.AnnAssign | ast.AugAssign | ast.Delete, scope: Scope
    ) -> None:
        if isinstance(node, ast.Delete):
            for target in node.targets:
                if isinstance(target, ast.Subscript):
                    self.change(self.value(target.value, scope), ELEMENT, DOUBT)
        elif isinstance(node, ast.AugAssign):
            self.assign(node.target, self.value(ast.BinOp(node.target, node.op, node.value), scope), scope)
        elif node.value is not None:
            value = self.value_or_listing(node.value, scope)
            targets = node.targets if isinstance(node, ast.Assign) else [node.target]
            for target in targets:
                self.assign(target, value, scope)

    def assign(self, target: ast.expr, value: object, scope: Scope) -> None:
        """Evaluate `target = value`."""
        if isinstance(target, ast.Name) and scope.is_call and target.id not in scope.shared:
            scope.variables[target.id] = value
            return
        value = self.without_listings(value)  # other code can see it there
        if isinstance(target, ast.Name):
            self._assign_shared(target.id, value, scope)
        elif isinstance(target, ast.Attribute):
            owner = self.value(target.value, scope)
            self.change(vars(owner) if isinstance(owner, ModuleType) else owner, target.attr, value)
        elif isinstance(target, ast.Subscript):
            self.change(self.value(target.value, scope), slot_of(self.value(target.slice, scope)), value)
        elif isinstance(target, ast.Starred):
            self.assign(target.value, Several(perhaps(value)), scope)
        elif isinstance(target, (ast.Tuple, ast.List)):
            for position, inner in enumerate(target.elts):
                self.assign(inner, for_each(value, partial(self._unpacked, target, position)), scope)

    def _assign_shared(self, name: str, value: object, scope: Scope) -> None:
        holder = scope.outer.holder_of(name) if scope.outer else None
        scope.variables[name] = value
        if name not in scope.shared:
            return
        if holder is None:
            self.change(scope.namespace, name, value)
        elif self.record.is_live:  # the function may be called any number of times
            holder.variables[name] = widened(one_of([holder.variables[name], value]))

    def _unpacked(self, target: ast.Tuple | ast.List, position: int, value: object) -> object:
        has_star = any(isinstance(inner, ast.Starred) for inner in target.elts)
        elements = self.containers.elements(value)
        if elements is not None and len(elements) == len(target.elts) and not has_star:
            return elements[position]
        return self.containers.element(value)

    def change(self, owner: object, slot: str, value: object) -> None:
        """Note that the task puts a value into an object, if it gets here."""
        if self.record.is_live:
            self.containers.add(owner, slot, value)

    # Branches

    def _run_exit(self, node: ast.Return | ast.Break | ast.Continue, scope: Scope) -> None:
        if isinstance(node, ast.Return):
            value = self.value(node.value, scope) if node.value else None
            if self.record.is_live or not scope.is_live:
                scope.returned.append(value)
        if self.record.is_live:
            scope.exits.append(Exit(node, self.state(scope)))
        self.record.doubt = Doubt.NEVER

    def _branch(self, sides: list[_Side], scope: Scope) -> None:
        before, exit_count = self.record.doubt, len(scope.exits)
        ends = []
        for block, doubt in sides:
            end = self.run_aside(block, scope, doubt)
            if doubt is not Doubt.NEVER:
                ends.append(end)
        self.restore(merged(live(ends)), scope)
        if self.record.is_live:
            self.record.doubt = doubt_after(before, scope.exits[exit_count:])

    def _run_match(self, node: ast.Match, scope: Scope) -> None:
        subject = self.value(node.subject, scope)
        sides = []
        remaining = Doubt.NONE  # the doubt that no earlier case has matched
        for case in node.cases:
            for pattern in ast.walk(case.pattern):
                if isinstance(pattern, (ast.MatchAs, ast.MatchStar)) and pattern.name:
                    scope.variables[pattern.name] = Unknown([subject])
            if_true, if_false = doubts_of(self._matches(case, subject, scope))
            sides.append(_Side(case.body, max(remaining, if_true)))
            remaining = max(remaining, if_false)
        self._branch([*sides, _Side([], remaining)], scope)

    def _matches(self, case: ast.match_case, subject: object, scope: Scope) -> bool | None:
        if case.guard is not None:
            self.value(case.guard, scope)
            return None
        if isinstance(case.pattern, ast.MatchValue):
            return self.compare(ast.Eq(), subject, self.value(case.pattern.value, scope))
        is_default = isinstance(case.pattern, ast.MatchAs) and case.pattern.pattern is None
        return True if is_default else None

    def _run_try(self, node: ast.Try, scope: Scope) -> None:
        before, exit_count = self.state(scope), len(scope.exits)
        self.run([*node.body, *node.orelse], scope)
        ends = [self.state(scope)]
        exits = scope.exits[exit_count:]
        for handler in node.handlers:
            self.restore(merged([before, ends[0]]), scope)
            if handler.name:
                scope.variables[handler.name] = UNKNOWN
            end = self.run_aside(handler.body, scope, Doubt.CONDITION)
            if not _leaves_function(handler.body):
                ends.append(end)
        if any(end.doubt is not Doubt.NEVER for end in ends[1:]):  # an exception may come before an exit
            exits = [Exit(each.statement, each.state._replace(doubt=Doubt.CONDITION)) for each in exits]
        scope.exits[exit_count:] = exits
        after = merged(ends)
        self.restore(after._replace(doubt=before.doubt), scope)
        self.run(node.finalbody, scope)
        self.record.doubt = max(self.record.doubt, after.doubt)

    def _run_with(self, node: ast.With | ast.AsyncWith, scope: Scope) -> None:
        before = self.record.folder
        for item in node.items:
            value = self.value_or_listing(item.context_expr, scope)
            enter = self.attribute(value, "__enter__") if isinstance(value, Instance) else None
            if isinstance(enter, partial):
                value = self.call(enter, Call([], {}))
            if item.optional_vars is not None:
                self.assign(item.optional_vars, value, scope)
        has_moved = self.record.folder is not before  # as in `with chdir(folder):`
        if any(_is_suppress(item.context_expr) for item in node.items):
            self._run_try(ast.Try(node.body, [ast.ExceptHandler(None, None, [])], [], []), scope)
        else:
            self.run(node.body, scope)
        if has_moved:
            self.record.folder = before


def widened(value: object) -> object:
    """Return the value of a variable that is assigned again and again."""
    is_counter = is_number(value) and not isinstance(value, bool)
    return NUMBER if is_counter else one_of([value, UNKNOWN])


def _leaves_function(block: Block) -> bool:
    """Return whether no later statement sees the variables that a block has assigned."""
    return bool(block) and isinstance(block[-1], (ast.Return, ast.Raise))


def _is_suppress(node: ast.expr) -> bool:
    return isinstance(node, ast.Call) and syntax.last_name(node.func) == "suppress"
