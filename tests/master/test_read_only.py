"""A table that is spared the comparison after each call is one that the call really leaves alone."""

import random
import sys
from contextlib import suppress
from types import ModuleType

import numpy
import pytest
from pymw.programs.graph import changed_by_tasks, read_only
from pymw.programs.user_function import UserFunction
from pymw.tasks.options import Options

pytestmark = pytest.mark.moderate

VALUES = ["T[{}]", "len({})", "{}[0]", "({} or {})", "({}, {})", "same({})", "{}.pop()", "({} in {})"]
VALUES += ["max({}, {})", "[{} for _ in {}]", "({} if {} else {})", "{}.count({})", "(x := {})"]
STATEMENTS = ["y = {}", "{}[{}] = 7", "{}[{}] += 1", "del {}[{}]", "{}.append(1)", "y = {}; y += [1]"]
OF_ARRAYS = ["T[{}]", "{}[:]", "{}.T", "({} + {})", "(-{})", "({} < {})", "max({})", "sum({})", "{}.sum(0)"]
OF_ARRAYS += ["same({})", "({}, {})[1]", "({} if k else {})", "(same if k else abs)({})", "{}.dot({}, {})"]
# `0 +` copies the index: with `T[T] += 7`, numpy changes it midway, and writes beyond the array.
WITH_ARRAYS = ["y = {}", "y = {}; y += {}", "{}[0 + {}] += 7", "x += {}; y = x[0]"]
ARRAY = "__import__('numpy').ones((9, 9))"


def filled(chance, form, depth, values=VALUES):
    choices = ["T", "T", "k"] * 4 + values * (depth > 0)
    parts = [filled(chance, chance.choice(choices), depth - 1, values) for _ in range(form.count("{}"))]
    return form.format(*parts)


@pytest.mark.filterwarnings("ignore::SyntaxWarning")
def test_code_that_only_reads_a_table_leaves_it_as_it_is():
    chance, spared = random.Random(1), 0
    for _ in range(1500):
        source = f"def f(k, x=[]):\n    {filled(chance, chance.choice(STATEMENTS), 2)}\n    x.clear()"
        variables = {"T": [1, 0, 2], "same": lambda value: value}
        with suppress(SyntaxError, TypeError, LookupError, AttributeError):
            exec(source, variables)
            variables["f"](1)
        if "f" in variables and "T" not in read_only.exposed_names(variables["f"].__code__):
            spared += "T" in source
            assert variables["T"] == [1, 0, 2], source
    assert spared > 50


def test_code_that_only_reads_an_array_leaves_it_as_it_is():
    chance, spared = random.Random(1), 0
    for _ in range(1500):
        statement = filled(chance, chance.choice(WITH_ARRAYS), 2, OF_ARRAYS)
        source = f"def f(k, x):\n    {statement}\n    y[0] = 7"
        variables = {"T": numpy.ones((2, 1), int), "same": lambda value: value}
        exec(source, variables)
        with suppress(TypeError, ValueError, LookupError, AttributeError, NameError):
            variables["f"](1, [])
        if "T" not in read_only.exposed_names(variables["f"].__code__, of_arrays=True):
            spared += "T" in source
            assert variables["T"].tolist() == [[1], [1]], source
    assert spared > 50


@pytest.mark.parametrize(
    ("table", "body", "is_compared"),
    [
        ("{1: (2, 'a')}", "k += T[k % len(T)][0] + T.get(k) + sum(x in T for x in T)", False),
        ("{1: [2]}", "return T[k][0]", False),
        ("{1: [2]}", "T[k][0] += 1", True),
        (ARRAY, "k += T[k % len(T)][0]; print(float(T[k, 1]), T[:k].mean(), 2 * T @ T, T.shape)", False),
        (ARRAY, "row = T[k]; row += 1", True),
        (ARRAY + ".astype(object)", "k += T[k].item(0)", True),
        (ARRAY + "\ndef mean(row): row /= 9", "return mean(T[k])", True),
        (ARRAY + "\nclass C:\n def __add__(self, row): row /= 9", "return C() + T[k]", True),
        ("{1: 2}", "del T[k]", True),
        ("[1]", "return k and T.remove(k)", True),
        ("[1]", "globals()['T'][0] = T[0] + 1", True),
        ("__import__('collections').defaultdict(int)", "return T[k]", True),
    ],
)
def test_which_functions_pay_for_a_comparison_after_each_call(monkeypatch, table, body, is_compared):
    script, verdicts, choose = ModuleType("__main__"), [], changed_by_tasks._choose_groups

    def choose_and_note(groups, snapshot, workers, may_change, assigned_first):
        chosen = choose(groups, snapshot, workers, may_change, assigned_first)
        for _, variables, _, is_only_read in chosen.watched:
            if ("__main__", (), "T") in variables:
                verdicts.append(may_change and not is_only_read)
        return chosen

    monkeypatch.setitem(sys.modules, "__main__", script)
    monkeypatch.setattr(changed_by_tasks, "_choose_groups", choose_and_note)
    exec(f"T = {table}\ndef f(k): {body}", vars(script))
    UserFunction(script.f, Options()).pack((1,), {})
    assert verdicts == [is_compared]
