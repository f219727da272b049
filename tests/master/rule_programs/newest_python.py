"""Lazy imports and the values of Python 3.15. tests/test_pythons.py runs it; older Pythons cannot."""

import builtins
import sys
from pathlib import Path

frozendict, sentinel = (vars(builtins)[name] for name in ("frozendict", "sentinel"))
Path("config.py").write_text("STEPS = 10\nUNSET = sentinel('UNSET')\n")
Path("model.py").write_text("import config\ndef steps(): return config.STEPS\n")
Path("stages.py").write_text("lazy from model import steps\ndef run(): return steps()\n")

import config
import pymw
import stages
from pymw import results
from pymw_worker.pickling import values

MISSING = sentinel("MISSING", repr="<missing>")
TABLE = frozendict(a=frozendict(b=(1, 2)), c=[3])


def task(marker):
    import model

    return model.steps(), TABLE, {TABLE["a"]: 1}, marker, config.UNSET, repr(MISSING), marker is MISSING


with pymw.Master(sys.argv[1], max_workers=1) as master:
    for config.STEPS in (500, 600):
        assert master.submit(stages.run).result(60) == config.STEPS
    value = master.submit(task, MISSING).result(60)
    assert value == task(MISSING), value
    assert master.submit(lambda marker: marker, MISSING).result(60) is MISSING
assert results.read_untrusted(values.dumps(value)) == value
