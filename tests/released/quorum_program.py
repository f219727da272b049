"""Prints values on which two computers have agreed. The argument is the project's folder."""

import dataclasses
import sys

import pymw
from pymw.interfaces.boinc import BOINCInterface


@dataclasses.dataclass
class Point:
    x: float
    tags: frozenset


def plain(number):
    return {"third": number / 3, "words": {"a", "b", "c"}, "data": bytes(range(number))}


def own_class(number):
    return [Point(number**0.5, frozenset("abc"))] * 2


def fails(number):
    raise ValueError(number)


def cube(number):
    return number**3


if __name__ == "__main__":
    interface = BOINCInterface(sys.argv[1])
    # Two results that differ fail their task: there is no third.
    interface.set_boinc_args(target_nresults=2, min_quorum=2, max_total_results=2)
    with pymw.Master(interface) as master:
        first, second, third = (master.submit(function, 4) for function in (plain, own_class, fails))
        cubes = list(master.map(cube, range(4), chunksize=4))
        print(first.result() == plain(4), second.result() == own_class(4), repr(third.exception()), cubes)
