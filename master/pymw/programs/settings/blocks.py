"""Lists the statements that run when a module does, with the blocks that decide whether each one runs."""

from __future__ import annotations

import ast
import copy
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from pymw.programs import syntax

Node = ast.stmt | ast.ExceptHandler
# Nothing tells afterwards whether, or how often, the statements in these blocks have run.
UNPREDICTABLE = (ast.ExceptHandler, ast.While, ast.Match)
# Python 3.14 imports a module at the first `unparse`. Within a submit, that import could drop a Ctrl-C.
_IS_MAIN = ast.unparse(syntax.parse("__name__ == '__main__'"))


class TopLevel(NamedTuple):
    """A statement outside of functions and classes.

    Attributes:
        statement: The statement.
        blocks: The blocks around it, the outermost first. An `if` or a `for` is a copy with an empty body,
            and an `else` is `if not`. `with`, `finally` and `if __name__ == "__main__"` are left out.
    """

    statement: Node
    blocks: tuple[Node, ...]


class Invocation(NamedTuple):
    """Something that a statement does for its effect.

    Attributes:
        expression: A call, a decorator, or the target of `container[key] = value`.
        statement: A statement that does only this.
    """

    expression: ast.expr
    statement: ast.stmt

    @property
    def function(self) -> ast.expr:
        """The function in `function`, `function(...)` and `function(...)(...)`."""
        node = self.expression
        while isinstance(node, ast.Call):
            node = node.func
        return node

    @property
    def call(self) -> ast.Call | None:
        """The call that it makes, with a lambda for a decorated function; None for an assignment."""
        if isinstance(self.statement, ast.FunctionDef):
            function = ast.Lambda(self.statement.args, ast.Constant(None))
            return ast.Call(self.expression, [function], [])
        if isinstance(self.statement, ast.Expr) and isinstance(self.statement.value, ast.Call):
            return self.statement.value
        return None


def top_level(statements: Sequence[Node], blocks: tuple[Node, ...] = ()) -> Iterator[TopLevel]:
    """Yield these statements and those in their blocks, in the order of the text."""
    for statement in statements:
        yield TopLevel(statement, blocks)
        for body, block in _bodies(statement):
            yield from top_level(body, blocks if block is None else (*blocks, block))


def _bodies(statement: Node) -> Iterator[tuple[Sequence[Node], Node | None]]:
    """Yield each body of a compound statement, with its entry for TopLevel.blocks."""
    if isinstance(statement, ast.If):
        if ast.unparse(statement.test) == _IS_MAIN:
            yield statement.body, None
        else:
            yield statement.body, ast.If(statement.test, [], [])
        yield statement.orelse, ast.If(ast.UnaryOp(ast.Not(), statement.test), [], [])
    elif isinstance(statement, ast.For):
        empty_loop = ast.For(statement.target, statement.iter, [], [])
        yield statement.body, ast.copy_location(empty_loop, statement)
    elif isinstance(statement, ast.Try):
        yield [*statement.body, *statement.orelse], statement
        yield [*statement.handlers, *statement.finalbody], None
    elif isinstance(statement, ast.With):
        yield statement.body, None
    elif isinstance(statement, ast.Match):
        for case in statement.cases:
            yield case.body, statement
    elif isinstance(statement, ast.ExceptHandler | ast.While):
        yield statement.body, statement


def invocations(statement: Node) -> Iterator[Invocation]:
    """Yield what a statement does for its effect. A definition has one invocation for each decorator."""
    if isinstance(statement, ast.Expr) and isinstance(statement.value, ast.Call):
        yield Invocation(statement.value, statement)
    elif isinstance(statement, ast.Assign) and isinstance(statement.targets[0], ast.Subscript):
        yield Invocation(statement.targets[0], statement)
    elif isinstance(statement, ast.ClassDef):
        for decorator in statement.decorator_list:
            # Not the definition: that would make another class.
            call = ast.Call(decorator, [ast.Name(statement.name)], [])
            yield Invocation(decorator, ast.Expr(call))
    elif isinstance(statement, ast.FunctionDef):
        for decorator in statement.decorator_list:
            # The definition, and not a call with its name: several functions may have the name `_`.
            definition = copy.copy(statement)
            definition.decorator_list = [decorator]
            yield Invocation(decorator, definition)


def top_level_invocations(tree: ast.Module) -> Iterator[Invocation]:
    """Yield the invocations of all statements outside of functions and classes."""
    for statement, _ in top_level(tree.body):
        yield from invocations(statement)
