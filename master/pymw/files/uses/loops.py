"""Evaluates loops and comprehensions.

    for i in range(first, last):
        np.load(f"runs/{i}.npy")

A loop is first read once for all of its rounds, which gives the pattern `runs/DIGITS.npy` here. If its
elements are known and it is worth the time, it is then read round by round, which gives the exact files. The
outputs stay those of the first reading, because one pattern travels more easily than a thousand names.
"""

from __future__ import annotations

import ast
import functools
import os
from collections.abc import Sequence
from typing import NamedTuple

from pymw.files.strings import looks_like_path
from pymw.files.uses.expressions import Comprehension, doubts_of
from pymw.files.uses.listings import Entry, Listing
from pymw.files.uses.lookups import Scope, State
from pymw.files.uses.record import INPUTS, OUTPUTS, Doubt, Kind
from pymw.files.uses.statements import Loop, Statements, doubt_after, live, merged, widened
from pymw.files.uses.values import DOUBT, Several, Unknown, one_of
from pymw.programs import syntax

# The steps that all rounds of a loop may take. Each call of a map pays them, at a few microseconds each.
_STEPS_FOR_ANY_LOOP = 300
_STEPS_FOR_PATHS = 30_000
_STEPS_FOR_LISTING = 400_000
_STEPS_IN_ALL = 1_000_000

_ONLY_REPORTS = frozenset(["print", "debug", "info", "warning"])

_For = ast.For | ast.AsyncFor


class _Mark(NamedTuple):
    """How far an evaluation had got at some moment: its state, and the length of each of its lists."""

    state: State
    steps: int
    uses: int
    changes: int
    trace: int
    exits: int
    returned: int
    yielded: int
    is_order_known: bool


class Loops(Statements):
    """The layer of an Evaluation for loops. Its methods raise TooLongError."""

    def comprehension(self, node: Comprehension, scope: Scope) -> object:
        inner = Scope(scope.namespace, outer=scope, is_call=True, is_live=self.record.is_live, yielded=[])
        with self.record.doubting(Doubt.NONE):
            self.run([_as_loop(node)], inner)
        return Unknown([self.yielded_by(inner)]) if isinstance(node, ast.DictComp) else self.yielded_by(inner)

    def yielded_by(self, scope: Scope) -> object:
        """Return the value of a generator or a comprehension that has been evaluated."""
        yielded = scope.yielded or []
        return yielded if scope.is_order_known else Several(one_of([*yielded, DOUBT]))

    def run_loop(self, node: Loop, scope: Scope) -> None:
        before, exit_count = self.record.doubt, len(scope.exits)
        if isinstance(node, ast.While):
            self._run_all_rounds(node, None, scope)
        else:
            self._run_for(node, scope)
        if self.record.is_live:
            self.record.doubt = doubt_after(before, scope.exits[exit_count:])
        breaks = _take_exits(ast.Break, scope, exit_count)
        self.run(node.orelse, scope)
        self.restore(merged(live([self.state(scope), *breaks])), scope)
        if self.record.is_live:
            self.record.doubt = doubt_after(before, scope.exits[exit_count:])

    def _run_for(self, node: _For, scope: Scope) -> None:
        iterable = self.value_or_listing(node.iter, scope)
        start = self._mark(scope)
        self._run_all_rounds(node, self.without_listings(iterable), scope)
        if start.state.doubt is Doubt.NEVER:
            return
        outputs = [use for use in self.record.uses[start.uses :] if use.kind in OUTPUTS]
        if isinstance(iterable, Listing):
            entries = iterable.entries() if iterable.entries and _has_condition(node) else None
            if entries is None or not self._grant_steps(entries, start, _STEPS_FOR_LISTING):
                return
            self._go_back(start, scope)
            self._run_entries(node, iterable.pattern, entries, scope)
        else:
            elements = self.containers.elements(iterable)
            budget = _STEPS_FOR_PATHS if self._has_doubtful_paths(start, scope) else _STEPS_FOR_ANY_LOOP
            if elements is None or not self._grant_steps(elements, start, budget):
                return
            self._go_back(start, scope)
            self._run_elements(node, elements, scope)
        others = [use for use in self.record.uses[start.uses :] if use.kind not in OUTPUTS]
        self.record.uses[start.uses :] = outputs + others

    # All rounds at once

    def _run_all_rounds(self, node: Loop, iterable: object, scope: Scope) -> None:
        """Read a loop's body with values that stand for those of any round."""
        for name in _assigned_in(node) & scope.variables.keys():
            scope.variables[name] = widened(scope.variables[name])
        scope.is_order_known = False
        outdated = len(self.containers.outdated)
        self._run_any_round(node, iterable, scope)
        if len(self.containers.outdated) > outdated:  # the next round sees what this one has put into objects
            self._run_any_round(node, iterable, scope)

    def _run_any_round(self, node: Loop, iterable: object, scope: Scope) -> None:
        if isinstance(node, ast.While):
            doubt, _ = doubts_of(self.truth(node.test, scope))
        else:
            doubt = Doubt.NONE if self.containers.elements(iterable) else Doubt.CONDITION
            self.assign(node.target, self.containers.element(iterable), scope)
        end = self._round(node, scope, doubt)
        if doubt is not Doubt.NEVER:
            self.restore(merged([self.state(scope), end]), scope)

    def _round(self, node: Loop, scope: Scope, doubt: Doubt) -> State:
        """Return the state in which one round leads to the next."""
        exit_count = len(scope.exits)
        end = self.run_aside(node.body, scope, doubt)
        return merged(live([end, *_take_exits(ast.Continue, scope, exit_count)]))

    # Round by round

    def _grant_steps(self, rounds: Sequence[object], start: _Mark, budget: int) -> bool:
        """Allow the steps to read each round, given that one has been read; False if they are too many."""
        steps = len(rounds) * (self.steps - start.steps + 1)
        if steps > budget or self.step_limit + 2 * steps > _STEPS_IN_ALL:
            return False
        self.step_limit += 2 * steps  # some rounds take more than the first
        return True

    def _has_doubtful_paths(self, start: _Mark, scope: Scope) -> bool:
        """Return whether a loop's body reads paths that are guesses, or keeps paths for later."""
        for use in self.record.uses[start.uses :]:
            if use.kind in INPUTS and use.doubt in (Doubt.CONDITION, Doubt.CHOICE):
                return True
        kept = [*self.containers.added_since(start.changes), *(scope.yielded or [])[start.yielded :]]
        return any(looks_like_path(str(text)) for text in self.containers.texts_in(kept))

    def _run_elements(self, node: _For, elements: Sequence[object], scope: Scope) -> None:
        before, exit_count = self.record.doubt, len(scope.exits)
        for element in elements:
            self.assign(node.target, element, scope)
            self.restore(self._round(node, scope, Doubt.NONE), scope)
            if not self.record.is_live:
                return
            self.record.doubt = doubt_after(before, scope.exits[exit_count:])

    def _run_entries(self, node: _For, pattern: str, entries: list[Entry], scope: Scope) -> None:
        """Read a loop for each entry of a listing. Their order is unknown, so each round starts anew."""
        start = self.state(scope)
        ends = [start]
        scope.is_order_known = False
        for name in _assigned_in(node) & start.variables.keys():
            start.variables[name] = widened(start.variables[name])
        for entry in entries:
            self.restore(start, scope)
            self.record.listed[os.path.abspath(entry.path)] = pattern  # noqa: PTH100  links stay as they are
            mark = self._mark(scope)
            self.assign(node.target, entry.value, scope)
            ends.append(self._round(node, scope, Doubt.CHOICE))  # even an idle round leaves its variables
            if self._has_done_nothing(mark, scope):
                kind = Kind.SKIP
            else:
                kind = Kind.FOLDER if os.path.isdir(entry.path) else Kind.LIST  # noqa: PTH112
            self.record.use_text(entry.path, kind, is_sure=False)
        self.restore(merged(ends), scope)

    def _has_done_nothing(self, start: _Mark, scope: Scope) -> bool:
        """Return whether the task would give the same result without the round that began at a mark."""
        if self.containers.change_count > start.changes:
            return False
        if any(use.doubt is not Doubt.NEVER for use in self.record.uses[start.uses :]):
            return False
        return all(_only_selects(node, start.state) for node in scope.trace[start.trace :])

    def _mark(self, scope: Scope) -> _Mark:
        return _Mark(
            state=self.state(scope),
            steps=self.steps,
            uses=len(self.record.uses),
            changes=self.containers.change_count,
            trace=len(scope.trace),
            exits=len(scope.exits),
            returned=len(scope.returned),
            yielded=len(scope.yielded or ()),
            is_order_known=scope.is_order_known,
        )

    def _go_back(self, mark: _Mark, scope: Scope) -> None:
        """Forget all that was evaluated after a mark."""
        self.restore(mark.state, scope)
        self.containers.take_back(mark.changes)
        del self.record.uses[mark.uses :]
        del scope.exits[mark.exits :]
        del scope.returned[mark.returned :]
        if scope.yielded:
            del scope.yielded[mark.yielded :]
        scope.is_order_known = mark.is_order_known


def _take_exits(kind: type[ast.stmt], scope: Scope, count: int) -> list[State]:
    """Remove the exits of one kind after the first `count`, as they have arrived; return their states."""
    exits = scope.exits[count:]
    scope.exits[count:] = [each for each in exits if not isinstance(each.statement, kind)]
    return [each.state for each in exits if isinstance(each.statement, kind)]


def _only_selects(node: ast.stmt, before_loop: State) -> bool:
    """Return whether a statement only helps to decide if a loop wants an entry, or reports that."""
    if isinstance(node, ast.Assign):
        targets = [part for target in node.targets for part in ast.walk(target)]
        return not any(isinstance(part, ast.Name) and part.id in before_loop.variables for part in targets)
    if isinstance(node, ast.Expr):
        return isinstance(node.value, ast.Call) and syntax.last_name(node.value.func) in _ONLY_REPORTS
    return isinstance(node, (ast.If, ast.Continue, ast.Pass))


def _has_condition(node: Loop) -> bool:
    return any(isinstance(inner, ast.If) or getattr(inner, "ifs", None) for inner in ast.walk(node))


@functools.lru_cache(maxsize=4096)
def _assigned_in(node: Loop) -> frozenset[str]:
    """Return the variables that a round of a loop assigns, with the loop's own."""
    head = node.test if isinstance(node, ast.While) else node.target
    parts = [head, *node.body]
    names = [inner for part in parts for inner in ast.walk(part) if isinstance(inner, ast.Name)]
    return frozenset(name.id for name in names if isinstance(name.ctx, ast.Store))


@functools.lru_cache(maxsize=4096)
def _as_loop(node: Comprehension) -> ast.stmt:
    """Return `for x in xs: if test(x): yield f(x)` for `[f(x) for x in xs if test(x)]`."""
    if isinstance(node, ast.DictComp):  # `{**x for x in xs}` of Python 3.15 has only a key
        element: ast.expr = ast.Tuple(list(filter(None, [node.key, node.value])), ast.Load())
    else:
        element = node.elt
    statement: ast.stmt = ast.Expr(ast.Yield(element))
    if isinstance(element, ast.Starred):  # `[*x for x in xs]` of Python 3.15 has one more loop
        yield_each = ast.Expr(ast.Yield(ast.Name("*", ast.Load())))
        statement = ast.For(ast.Name("*", ast.Store()), element.value, [yield_each], [], None)
    for generator in reversed(node.generators):
        for test in reversed(generator.ifs):
            statement = ast.If(test, [statement], [])
        statement = ast.For(generator.target, generator.iter, [statement], [], None)
    return statement
