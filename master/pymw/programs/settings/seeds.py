"""Finds out whether the program has seeded the generator of `random` or of `numpy.random`.

    numpy.random.seed(1)
    def sample():
        return numpy.random.normal()
    master.submit(sample)          # another number than the program would get, and another in each run

A seed is the one setting that tasks do not get: they would all draw the same numbers. So a task that draws
from a seeded generator gets a warning (graph/task_checks.py).
"""

from __future__ import annotations

import ast
import sys
from collections import defaultdict
from collections.abc import Iterable
from functools import lru_cache

from pymw.programs import syntax
from pymw.programs.settings.program_text import ImportedNames, Text

_FUNCTIONS = ast.FunctionDef, ast.Lambda
_TOP_LEVEL = "<module>"  # stands for the statements outside of functions
_RANDOM_SEED = "random.seed"  # stands for a call of it with an argument


def is_numpy_seeded() -> bool:
    """Return whether numpy.random.seed was called, which drops the entropy that the generator began with."""
    generator = getattr(sys.modules.get("numpy.random.mtrand"), "_rand", None)
    bit_generator = getattr(generator, "_bit_generator", None)
    return getattr(bit_generator, "_seed_seq", "unknown") is None


def is_random_seeded(texts: Iterable[Text]) -> bool:
    """Return whether the program calls random.seed itself, and not only in a function that it submits.

    The module keeps no trace of a seed, so this follows the calls in the program's text, by their names.
    """
    sources = [text.source for text in texts]
    # Most programs never seed it, and then their other texts need not be read.
    candidates = [_calls_in(source) for source in sources if b"seed" in source]
    if not any(_RANDOM_SEED in names for calls in candidates for names in calls.values()):
        return False
    callees: defaultdict[str, set[str]] = defaultdict(set)
    for source in sources:
        for function, names in _calls_in(source).items():
            callees[function] |= names
    reached = {_TOP_LEVEL}
    waiting = [_TOP_LEVEL]
    while waiting:
        new_names = callees[waiting.pop()] - reached
        reached |= new_names
        waiting += new_names
    return _RANDOM_SEED in reached


@lru_cache(maxsize=4096)
def _calls_in(source: bytes) -> dict[str, set[str]]:
    """Return the names that each function of a text calls."""
    tree = syntax.parse_or_empty(source)
    nodes = syntax.all_nodes(tree) if b"seed" in source else []  # the names serve only to find that call
    names = ImportedNames(nodes, "", {"random": ("random",)})  # an earlier cell may import it
    calls: defaultdict[str, set[str]] = defaultdict(set)
    waiting: list[tuple[ast.AST, str]] = [(tree, _TOP_LEVEL)]
    while waiting:
        node, function = waiting.pop()
        if isinstance(node, _FUNCTIONS):
            function = getattr(node, "name", "<lambda>")
        elif isinstance(node, ast.Call):
            is_seed = names.path_of(node.func) == ("random", "seed") and bool(node.args or node.keywords)
            calls[function].add(_RANDOM_SEED if is_seed else syntax.last_name(node.func))
        for child in syntax.children(node):
            waiting.append((child, function))
    return dict(calls)
