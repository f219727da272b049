"""A program that adds to its own objects in ways that their attributes don't show, or that tasks repeat."""

import abc
import argparse
import sys
import weakref

import model
import pymw


class Kind(abc.ABC):  # noqa: B024
    pass


class Cell:
    alive = weakref.WeakSet()  # noqa: RUF012
    by_name = weakref.WeakValueDictionary()  # noqa: RUF012

    def __init__(self, name):
        Cell.alive.add(self)
        Cell.by_name[name] = self


cells = [Cell("a"), Cell("b")]  # no task reaches this variable
argparse.ArgumentParser.add_argument_group(model.parser, "once")


def look():
    titles = [group.title for group in model.parser._action_groups]
    kinds = [issubclass(one, base) for one in (Cell, list) for base in (Kind, model.Shape)]
    assert isinstance(model.parser, argparse.ArgumentParser)
    return titles.count("once"), len(Cell.alive), sorted(Cell.by_name), kinds


def register():
    Kind.register(list)
    model.Shape.register(Cell)


if __name__ == "__main__":
    with pymw.Master(sys.argv[-1]) as master:
        assert master.submit(look).result(60) == look() == (1, 2, ["a", "b"], [False] * 4)
        register()
        cells.append(Cell("c"))
        assert master.submit(look).result(60) == look() == (1, 3, ["a", "b", "c"], [False, True, True, False])
    print("right")
