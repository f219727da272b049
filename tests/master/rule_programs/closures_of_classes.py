"""Lambdas and closures in a class keep their identity and their shared cells."""

import sys

import pymw
import sim
from checks import checker

master = pymw.Master(sys.argv[1], max_workers=1)
is_local = sys.argv[1] == "multicore"
check = checker(master)


def holder(value):
    def put(new):
        nonlocal value
        value = new

    return lambda: value, put


class Law:
    get, put = holder(1)
    key = lambda self: 1

    def __hash__(self):
        return self.key()


check(lambda *given: given == (Law.get, Law.put, sim.Law.rate), Law.get, Law.put, sim.Law.rate)
LAWS = {Law()}  # loading it calls key


def count():
    return len(LAWS)


check(lambda: (Law.put(2), Law.get(), count()))
