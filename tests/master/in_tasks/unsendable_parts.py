"""A program whose variables have parts that cannot be pickled. Only a task that uses one fails."""

import functools
import io
import socket
import sqlite3
import sys
import types
import warnings
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path

import config
import pymw

warnings.simplefilter("error", UserWarning)
master = pymw.Master(sys.argv[-1], max_workers=1)
log = Path("run.log").open("w")  # noqa: SIM115
CONFIG = {"steps": 100, "log": log, "write": log.write, "rest": (step for step in range(3))}
SAME_LOG = [log]
SERVICES = types.SimpleNamespace(size=2, db=sqlite3.connect(":memory:"), socket=socket.socket())
# As DEAP's toolbox has them.
TOOLBOX = types.SimpleNamespace(
    evaluate=functools.partial(sum),
    map=functools.partial(pymw.Pool(1).map),
    other_map=functools.partial(ProcessPoolExecutor(1).map),
)


class Study:
    shared_log = log

    def __init__(self, master):
        self.master, self.size = master, 3

    def run(self, log=log):
        return self.size


def harmless():
    numbers = [name for name, value in CONFIG.items() if isinstance(value, int)]
    checks = bool(CONFIG["log"]), callable(CONFIG["write"]), isinstance(CONFIG["log"], io.TextIOWrapper)
    return (
        CONFIG["steps"],
        numbers,
        checks,
        SAME_LOG[0] is CONFIG["log"],
        SERVICES.size,
        TOOLBOX.evaluate([1]),
    )


def error_of(function):
    error = master.submit(function).exception(60)
    assert type(error) is RuntimeError and "cannot be sent" in str(error), repr(error)
    return str(error)


def is_refused(function):
    try:
        master.submit(function)
    except pymw.FunctionError:
        return True
    return False


first, second = master.submit(harmless), master.submit(harmless)
assert first.result(60) == harmless() and first.bundle is second.bundle
CONFIG["steps"] = 200
assert master.submit(harmless).result(60) == harmless()
assert master.submit(Study(master).run).result(60) == 3
config.OPTIONS = {"steps": 5, "log": log}
assert master.submit(config.steps).result(60) == 5

assert "TextIOWrapper in CONFIG" in error_of(lambda: print("started", file=CONFIG["log"]))
assert "generator in CONFIG" in error_of(lambda: list(CONFIG["rest"]))
assert "in TOOLBOX" in error_of(lambda: TOOLBOX.map(abs, [1]))
assert "in Study.shared_log" in error_of(lambda: Study.shared_log.write("a"))
assert is_refused(lambda: log.write("a"))
assert is_refused(functools.partial(print, file=log))

CONFIG["log"] = io.StringIO("replaced")
assert master.submit(lambda: CONFIG["log"].read(4)).result(60) == "repl"
master.shutdown()
print("right")
