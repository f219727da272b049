"""The bulk check of names and containers gives the answer of a plain comparison."""

import random

import pytest
from pymw.programs.changes import bindings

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


@pytest.mark.parametrize("many", [0, 10**9], ids=["by addresses", "one by one"])
def test_a_change_is_noticed_exactly_if_a_place_has_another_object(many, monkeypatch):
    monkeypatch.setattr(bindings, "_MANY", many)
    generator = random.Random(1)
    for _ in range(3000):
        containers = [generator.choice([dict, dict, list])() for _ in range(3)]
        for _ in range(generator.randrange(8)):
            change(containers, generator)
        watched = bindings.Bindings()
        for each in containers:
            if type(each) is dict:
                watched.add_namespace(each)
            else:
                watched.add_parts(each, list)
        watched.start()
        before = ids_in(containers)
        change(containers, generator)
        assert watched.are_unchanged() == (ids_in(containers) == before), containers
