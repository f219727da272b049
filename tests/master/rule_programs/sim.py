import argparse
import functools
import pathlib

parser = argparse.ArgumentParser()
parser.add_argument("--dt", default="1")
ARGS, _ = parser.parse_known_args()
PATHS = {"data": pathlib.Path(__file__).with_name("sim.py"), "text": __file__}
seen = []
if ARGS.dt == "1":

    def step():
        return "slow"
else:

    def step():
        return "fast"


def look():
    return ARGS.dt, step(), PATHS["data"].samefile(__file__), PATHS["text"] == __file__


def count():
    seen.append(0)
    return len(seen)


count.unit = "calls"


@functools.cache
def cached():
    return count()


class Plugin:
    pass


class Law:
    rate = lambda: 1


@functools.singledispatch
def kind(value):
    return "other"
