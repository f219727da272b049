"""PyMW warns where it cannot guarantee the program's value."""

import itertools
import os
import sqlite3
import sys
import warnings

import pymw
from checks import checker, only_warning

master = pymw.Master(sys.argv[1], max_workers=1)
is_local = sys.argv[1] == "multicore"
check = checker(master)

os.environ["SERVICE_TOKEN"] = "0123456789"
import login

login.KEYBOARD = "de"
if is_local:
    check(login.look)
else:
    with warnings.catch_warnings(record=True) as found:
        future = master.submit(login.look)
    withheld = {"login.API_TOKEN", "login.HEADERS", "os.environ['SERVICE_TOKEN']"}
    assert {str(one.message).split()[0] for one in found} == withheld
    assert b"0123456789" not in future.bundle.data and future.result()[2] == "de"
db = sqlite3.connect(":memory:")
db.execute("PRAGMA case_sensitive_like=ON")


def ask():
    return db.execute("select 'a' like 'A'").fetchone()


assert "opens db again" in only_warning(lambda: master.submit(ask).result())
FORMULAS = {"line": "SLOPE * 2"}


def compute(name):
    return eval(FORMULAS[name])


if not is_local:
    assert "that it computes" in only_warning(lambda: master.submit(compute, "line"))
warnings.simplefilter("error")
for SLOPE in range(2 * is_local):
    check(compute, "line")
    check(lambda name: getattr(sys.modules[__name__], name), "SLOPE")
if is_local:
    error = master.submit(lambda text: eval(text), "master.wait()").exception()
    assert "cannot be sent" in str(error)
check(lambda: (globals()["is_local"], globals().get("is_local", 0), "is_local" in globals()))
check(lambda: sys.modules[__name__].is_local)
if is_local:
    params = {"a": 1}
    with warnings.catch_warnings(record=True) as found:
        warnings.simplefilter("always")
        values = master.map(lambda p, _: p["a"], itertools.repeat(params), range(12), buffersize=2)
        params["a"] = 2
        list(values)
    assert "changed argument 1 of a map" in str(found[0].message)
