"""Tasks get values that a pickle refers to only by name, or not at all."""

import enum
import importlib
import os
import sys
import time

import pymw
from checks import checker

master = pymw.Master(sys.argv[1], max_workers=1)
is_local = sys.argv[1] == "multicore"
check = checker(master)


class Planet(enum.Enum):
    EARTH = TERRA = 5.9, 6.3

    def __init__(self, mass, radius):
        self.mass, self.radius = mass, radius


def size(planet):
    return planet.mass, Planet.TERRA.radius


check(size, Planet.EARTH)
Planet.EARTH.mass = 6
check(size, Planet.EARTH)


def rate(name):
    return importlib.import_module("models." + name).BETA


for name in "sir", "seir":
    importlib.import_module("models." + name).BETA = 2
    check(rate, name)
for zone in ("JST-9", "EST5") if is_local else ():
    os.environ["TZ"] = zone
    time.tzset()
    check(time.ctime, 0)
