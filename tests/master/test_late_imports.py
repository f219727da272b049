"""What the program has changed in its own modules reaches a task, however late the task imports them."""

import importlib
import sys

import pytest
from pymw.programs.graph.traversal import take_snapshot

from tests.master.programs import write
from tests.support import warm_python

pytestmark = pytest.mark.slow

MODULES = {
    "config.py": "STEPS = 10\nOPTIONS = {'n': 1}\nAPI_KEY = None\n",
    "model.py": "import config\ndef steps(): return config.STEPS\n",
    "copying.py": "from config import STEPS\n",
    "outer.py": "def steps():\n    import model\n    return model.steps()\n",
    "whole.py": "import config as c\ndef read(m): return m.__dict__['ST' + 'EPS']\nSTEPS = read(c)\n",
    "loaded.py": "def steps():\n    from model import steps\n    return steps()\n",
    "keyed.py": "import config\nKEY = config.API_KEY\n",
    "lab/__init__.py": "",
    "lab/options.py": "STEPS = 10\n",
    "lab/fit.py": "from .options import STEPS\n",
    "launcher.py": "import pymw\nSTEPS = 10\n",
    "launched.py": "import launcher\nSTEPS = launcher.STEPS\n",
}
PROGRAM = """
import importlib, sys, warnings, pymw, config, loaded, lab.options, launcher
def plain():
    import model
    return model.steps()
def copied():
    from copying import STEPS
    return STEPS
def twice():
    import outer
    return outer.steps()
def unnamed():
    import whole
    return whole.STEPS
def relative():
    from lab import fit
    return fit.STEPS
def beside_pymw():
    import launched
    return launched.STEPS
def by_name(name):
    return importlib.import_module(name).steps()
def secret():
    try:
        import keyed
        return keyed.KEY
    except RuntimeError as error:
        return "refused" * ("looks like a secret" in str(error))
is_local = sys.argv[1] == "multicore"
tasks = [plain, copied, twice, unnamed, relative, loaded.steps, *[beside_pymw] * is_local]
with pymw.Master(sys.argv[1], max_workers=1) as master:
    for steps in (500, 600, 500) if is_local else (500,):
        config.STEPS = lab.options.STEPS = launcher.STEPS = steps
        for task in tasks:
            assert master.submit(task).result(60) == steps, task
        for options in ({"modules": ["model"]}, {"files": True}):
            assert master.options(**options).submit(by_name, "model").result(60) == steps, options
    config.API_KEY = "made-" + "up-key"
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        key = master.options(doubts="warn").submit(secret).result(60)
    said = ["config.API_KEY looks like a secret" in str(warning.message) for warning in caught]
    assert (key, said) == ((config.API_KEY, []) if is_local else ("refused", [True]))
assert "model" not in sys.modules
"""


def run(folder, source, *words):
    write(folder, {**MODULES, "program.py": source})
    command = [sys.executable, "program.py", *words]
    done = warm_python.run(command, cwd=folder, capture_output=True, text=True, timeout=200, check=False)
    assert done.returncode == 0, done.stderr
    return done


@pytest.mark.parametrize("interface", ["multicore", "generic"])
def test_a_setting_reaches_a_module_that_only_the_task_imports(tmp_path, interface):
    run(tmp_path, PROGRAM, interface)


BESIDE_OTHERS = """
import importlib, sys, warnings, pymw, lab.notes, lab.options, lab.tasks
lab.notes.ROWS = ["not for strangers"]
warnings.simplefilter("always")
def outcome(master, name):
    with warnings.catch_warnings(record=True) as caught:
        value = master.submit(lab.tasks.read, name, "STEPS").result(60)
    return value, [str(warning.message).rpartition(": ")[2] for warning in caught]
with pymw.Master("generic", max_workers=1) as master:
    assert outcome(master, "lab.options") == (10, [])
    lab.options.STEPS = 500
    assert outcome(master, "lab.options") == (10, ["add 'lab.options' to the option modules"])
    assert outcome(master.options(modules=["lab.options"]), "lab.options") == (500, [])
    assert master.submit(lab.tasks.read, "lab.notes", "ROWS").result(60) == []
"""
UNRELATED = {
    "lab/notes.py": "ROWS = []\nPENDING = (row for row in ROWS)\n",
    "lab/tasks.py": "import importlib\ndef read(m, name): return getattr(importlib.import_module(m), name)\n",
}


def test_a_computed_import_publishes_no_other_module_s_values_and_warns_only_if_it_lacks_some(tmp_path):
    write(tmp_path, UNRELATED)
    run(tmp_path, BESIDE_OTHERS)


def test_an_import_by_a_constant_name_or_a_method_named_locate_reaches_no_other_module():
    def task(text):
        return importlib.import_module("json").loads(text).locate()

    for may_guess in (False, True):
        assert "tests.conftest" not in take_snapshot(task, may_guess=may_guess).modules.imported


IN_A_RUN = """
import importlib, sys, warnings, pymw, config
def task():
    import model
    if model.steps() > 100:
        warnings.warn("many steps")
    return model.steps()
config.STEPS = int(sys.argv[1])
with pymw.Master(max_workers=1, run="./run") as master:
    master.submit(lambda name: importlib.import_module(name).STEPS, "config").result(60)
    warnings.filterwarnings(sys.argv[2], "many")
    future = master.submit(task)
    print(repr(future.exception(60) or future.result()))
"""


def test_a_run_repeats_a_task_if_such_a_setting_changes_or_its_warning_becomes_an_error(tmp_path):
    first = run(tmp_path, IN_A_RUN, "20", "ignore")
    assert first.stdout == "20\n" and "add 'config' to the option modules" in first.stderr
    assert run(tmp_path, IN_A_RUN, "500", "ignore").stdout == "500\n"
    assert run(tmp_path, IN_A_RUN, "500", "error").stdout == "UserWarning('many steps')\n"
