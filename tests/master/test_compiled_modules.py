"""A task imports the file of an own module that the program has imported, compiled or not."""

from importlib.machinery import EXTENSION_SUFFIXES
from pathlib import Path

import pytest
from pymw.interfaces.pool.user_modules import UserModules
from pymw_worker.formats import bundle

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


LATER_PACKAGE = """
import os, pickle, pymw, whole
(file,) = [name for name in os.listdir("built/whole") if not name.endswith(".py")]
os.replace("built/whole/" + file, "whole/" + file)
with pymw.Master("generic", max_workers=1) as master:
    found = [whole.answer(), master.submit(lambda: whole.answer()).result()]
with open("result", "wb") as file:
    pickle.dump(found, file)
"""


def test_a_package_that_was_compiled_after_its_import_runs_from_its_source(tmp_path):
    compile_beside(tmp_path / "built/whole/__init__.py", 1)
    (tmp_path / "whole").mkdir()
    (tmp_path / "built/whole/__init__.py").rename(tmp_path / "whole/__init__.py")
    assert run_program(tmp_path, LATER_PACKAGE, "program.py") == [0, 0]


def test_a_module_that_was_compiled_again_to_the_same_size_runs_as_it_was_sent(tmp_path, monkeypatch):
    name = f"recompiled{EXTENSION_SUFFIXES[0]}"
    (tmp_path / name).write_bytes(b"anew")
    monkeypatch.syspath_prepend(tmp_path)
    code = bundle.read(bundle.pack(bundle.PICKLE, "f", "3.11", b"", {name: b"sent"}))
    modules = UserModules()
    modules.add(code, code.modules(), str(tmp_path))
    assert Path(modules.find_spec("recompiled", None).origin).read_bytes() == b"sent"
