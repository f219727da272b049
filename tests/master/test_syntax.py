"""Two threads may parse at once, and our walk through a tree finds what Python's does."""

import ast
import gc
import random
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pymw
from pymw.programs import syntax


def test_a_garbage_collection_within_a_parse_lets_no_other_thread_parse():
    def nested(depth):
        return nested(depth - 1) if depth else len(syntax.parse("x = [[1, 2]]\n" * 2000).body)

    def switch(*_):
        time.sleep(0.001)

    gc.callbacks.append(switch)
    try:
        with ThreadPoolExecutor(2) as threads:
            assert list(threads.map(nested, [0, 30] * 3)) == [2000] * 6
    finally:
        gc.callbacks.remove(switch)


def test_a_walk_has_the_nodes_of_ast_walk_in_their_order():
    files = sorted(Path(pymw.__file__).parent.rglob("*.py"))
    sources = [file.read_bytes() for file in random.Random(1).sample(files, 8)]
    sources.append(
        "def f(*, a, b=1):\n global c\n del {**a, b: f'{c!r:{b}}'}[...]"
    )  # lists with None and str
    for tree in map(syntax.parse, sources):
        expected = [node for node in ast.walk(tree) if not isinstance(node, ast.expr_context)]
        assert syntax.all_nodes(tree) == expected
