"""A change that the program has undone is undone in tasks, too."""

import math
import sys
from unittest import mock

import pymw
import sim
from checks import checker

master = pymw.Master(sys.argv[1], max_workers=1)
is_local = sys.argv[1] == "multicore"
check = checker(master)

with mock.patch("math.tau", 6), mock.patch.object(math, "e", 3):
    check(lambda: (math.tau, math.e))


class Particle:
    drag = 1

    def mass(self):
        return 1


class Heavy(Particle):
    pass


def look():
    return Heavy.drag, Heavy().mass(), sim.count.__name__, math.tau


check(look)
for change in (sim, "count", len), (Heavy, "drag", 2), (Heavy, "mass", lambda self: 2):
    for _ in range(1 + is_local):  # a worker may still have the bundle
        with mock.patch.object(*change):
            check(look)
        check(look)
