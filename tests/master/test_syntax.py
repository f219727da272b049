"""Our walk through a tree finds what Python's does."""

import ast
import random
from pathlib import Path

import pymw
from pymw.programs import syntax


def test_a_walk_has_the_nodes_of_ast_walk_in_their_order():
    files = sorted(Path(pymw.__file__).parent.rglob("*.py"))
    sources = [file.read_bytes() for file in random.Random(1).sample(files, 8)]
    sources.append(
        "def f(*, a, b=1):\n global c\n del {**a, b: f'{c!r:{b}}'}[...]"
    )  # lists with None and str
    for tree in map(syntax.parse, sources):
        expected = [node for node in ast.walk(tree) if not isinstance(node, ast.expr_context)]
        assert syntax.all_nodes(tree) == expected
