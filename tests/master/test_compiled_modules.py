"""A task imports the file of an own module that the program has imported, compiled or not."""

import pytest

from tests.master.programs import run_program
from tests.support.extensions import compile_beside

pytestmark = pytest.mark.slow

PROGRAM = """
import importlib.util, os, pickle, sys
import pymw, top, lab.inner, whole, lab.later

# As IPython's %%cython does, from a folder that is not in sys.path.
(file,) = [name for name in os.listdir("cache") if not name.endswith(".py")]
spec = importlib.util.spec_from_file_location("cell", os.path.abspath("cache/" + file))
cell = sys.modules["cell"] = importlib.util.module_from_spec(spec)
spec.loader.exec_module(cell)

def answers():
    return [module.answer() for module in (top, lab.inner, whole, cell, lab.later)]

(file,) = os.listdir("built")
os.replace("built/" + file, "lab/" + file)  # the program has imported its source already
with pymw.Master(sys.argv[1], max_workers=1) as master:
    found = [answers(), master.submit(answers).result()]
    importlib.invalidate_caches()
    del sys.modules["lab.later"]
    import lab.later
    found += [answers(), master.submit(answers).result()]
with open("result", "wb") as file:
    pickle.dump(found, file)
"""


@pytest.mark.parametrize("interface", ["multicore", "generic"])
def test_a_task_runs_what_the_program_has_imported(tmp_path, interface):
    paths = ["top.py", "lab/inner.py", "whole/__init__.py", "cache/cell.py", "built/later.py"]
    for number, path in enumerate(paths, 1):
        compile_beside(tmp_path / path, number)
    (tmp_path / "lab/__init__.py").touch()
    (tmp_path / "built/later.py").rename(tmp_path / "lab/later.py")
    found = run_program(tmp_path, PROGRAM, "program.py", interface)
    assert found == [[1, 2, 3, 4, 0]] * 2 + [[1, 2, 3, 4, 5]] * 2
