"""Which obstacles make a task do without low integrity.

Wine enforces no labels, so the script stands in for the kernel: the thread's token decides what is refused.
"""

import json
import shutil
from pathlib import Path

from tests.support.wine import Wine

ROOT = Path(__file__).parents[2]
SCRIPT = r"""
import errno, json, os, sys
sys.path.insert(0, "C:\\worker")
from pymw_worker.windows import sandbox

is_low, refusals, real_open = [False], {}, os.open
sandbox._is_low = lambda token: True
sandbox._act_as = lambda thread, token: is_low.append(True) or 1
sandbox._act_as_before = lambda: is_low.append(False)
sandbox._lower_this_process = lambda token: True

def kernel_open(path, flags, *rest):
    if refusals.get(is_low[-1]):
        raise OSError(refusals[is_low[-1]], "refused")
    return real_open(path, flags, *rest)

def scanned(*paths):
    raise PermissionError(errno.EACCES, "a scanner has the file open")

def lowers(low=0, normal=0):
    refusals.update({True: low, False: normal})
    return "low integrity" in sandbox.enter("C:\\slot")

os.chdir("C:\\slot")
os.open = kernel_open
seen = {"usual": lowers()}
for name in ("pymw_trial", "pymw_trial2"):
    os.mkdir(name)
seen["the task's own files"] = lowers()
os.rename = os.remove = scanned
seen["scanner"] = lowers()
seen["full disk"] = lowers(low=errno.ENOSPC)
seen["no token may write"] = lowers(low=errno.EACCES, normal=errno.EACCES)
seen["the label has no effect"] = lowers(low=errno.EACCES)
print(json.dumps([seen, sorted(os.listdir("."))]))
"""


def test_only_a_slot_that_refuses_just_the_low_token_turns_it_off(wine: Wine, windows_python: Path) -> None:
    shutil.copytree(windows_python, wine.c / "runtime")
    shutil.copytree(ROOT / "worker", wine.c / "worker")
    (wine.c / "slot").mkdir()
    (wine.c / "script.py").write_text(SCRIPT)
    run = wine.run(["C:\\runtime\\python.exe", "C:\\script.py"])
    assert run.returncode == 0, run.stderr
    seen, left = json.loads(run.stdout)
    assert [case for case, lowers in seen.items() if not lowers] == ["the label has no effect"]
    assert left == ["pymw_trial", "pymw_trial2"]
