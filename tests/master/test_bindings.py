"""The bulk check of names and containers gives the answer of a plain comparison."""

import random
from types import CellType, FunctionType

import pytest
from pymw.programs.changes import bindings
from pymw.programs.pickles.cells import cell_contents

# Some are equal without being the same object.
VALUES = (0, 0.0, False, 1, 1.0, "a", None, (), [], [])


def ids_in(containers):
    return [
        [(key, id(value)) for key, value in each.items()] if type(each) is dict else list(map(id, each))
        for each in containers
    ]


def change(containers, generator):
    """Assign, remove or move one entry, or leave all as it is."""
    source, target = generator.choices(containers, k=2)
    action = generator.choice(["assign", "remove", "move", "nothing"])
    key, value = generator.choice("ab"), generator.choice(VALUES)
    if action in ("remove", "move"):
        if not source:
            return
        key, value = source.popitem() if type(source) is dict else (key, source.pop())
    if action in ("assign", "move"):
        if type(target) is dict:
            target[key] = value
        else:
            target.insert(0, value)


@pytest.mark.parametrize("many", [1, 10**9], ids=["by addresses", "one by one"])
def test_a_change_is_noticed_exactly_if_a_place_has_another_object(many, monkeypatch):
    monkeypatch.setattr(bindings, "_MANY", many)
    monkeypatch.setattr(bindings, "_BATCH", 2)
    generator = random.Random(1)
    for _ in range(3000):
        containers = [generator.choice([dict, dict, list])() for _ in range(3)]
        for _ in range(generator.randrange(8)):
            change(containers, generator)
        watched = bindings.Bindings()
        for each in containers:
            if type(each) is dict:
                watched.add_namespace(each)
            elif generator.random() < 0.5:
                watched.add_containers(each)
            else:
                watched.add_parts(each, list)
        watched.start()
        before = ids_in(containers)
        change(containers, generator)
        assert watched.are_unchanged() == (ids_in(containers) == before), containers


def with_two_cells():
    first = second = None
    return lambda: (first, second)


def change_function(function, generator):
    value = generator.choice(VALUES)
    cell, other_cell = generator.sample(function.__closure__, 2)
    action = generator.choice(["default", "keyword", "attribute", "cell", "empty", "move", "nothing"])
    if action == "default":
        function.__defaults__ = generator.choice([None, (value,)])
    elif action == "keyword":
        function.__kwdefaults__["size"] = value
    elif action == "attribute":
        function.size = value
    elif action == "cell":
        cell.cell_contents = value
    elif action in ("empty", "move"):
        for contents in cell_contents(cell):
            del cell.cell_contents
            if action == "move":
                other_cell.cell_contents = contents


def parts_of(function):
    cells = [list(map(id, cell_contents(cell))) for cell in function.__closure__]
    return id(function.__defaults__), ids_in([function.__kwdefaults__, vars(function)]), cells


@pytest.mark.parametrize("many", [1, 10**9], ids=["by addresses", "one by one"])
def test_a_change_is_noticed_exactly_if_a_function_has_another_part(many, monkeypatch):
    monkeypatch.setattr(bindings, "_MANY", many)
    monkeypatch.setattr(bindings, "_BATCH", 4)
    generator = random.Random(1)
    code = with_two_cells().__code__
    for _ in range(1000):
        functions = [FunctionType(code, {}, closure=(CellType(), CellType())) for _ in range(3)]
        watched = bindings.Bindings()
        for function in functions:
            function.__kwdefaults__ = {}
            for _ in range(3):
                change_function(function, generator)
            watched.add_function(function)
        watched.start()
        before = list(map(parts_of, functions))
        change_function(generator.choice(functions), generator)
        assert watched.are_unchanged() == (list(map(parts_of, functions)) == before)
