"""Layers within the limits of Windows: paths of 259 characters, and folders that a virus scanner holds."""

from pymw.tasks.options import HERE
from pymw_packager.client_folder import Job
from pymw_packager.layers.plan import Environment, Plan
from pymw_worker import names

from tests.layers.index import as_only_index, layers_of
from tests.support.packages import value_in
from tests.windows.layer_jobs import PLATFORM, job_with
from tests.windows.volunteer import Windows

# Longer than torch's longest path, which has 167 characters.
DEEP = "/".join(["deep", *["a_folder_with_a_long_name"] * 8])
FILES = {f"{DEEP}/module.py": "VALUE = 42\n", f"{DEEP}/data.txt": "data"}
# Wine takes paths of any length, so this makes a Python refuse what Windows would.
SITECUSTOMIZE = r"""
import os, sys
def refuse_long_paths(event, arguments):
    if event == "open" or event.startswith(("os.", "shutil.")):
        for path in arguments:
            if isinstance(path, str) and path[1:3] == ":\\" and ";" not in path and len(path) > 259:
                raise FileNotFoundError(2, "The path is too long for Windows", path)
sys.addaudithook(refuse_long_paths)
"""


def use_deep_files():
    import importlib
    import sys
    from pathlib import Path

    module = importlib.import_module(".".join(["deep", *["a_folder_with_a_long_name"] * 8, "module"]))
    data = Path(module.__file__).with_name("data.txt").read_text()
    is_compiled = Path(module.__cached__).exists()
    is_unkind = "sitecustomize" in sys.modules and len(module.__file__) > 270
    return module.VALUE, data, is_compiled, is_unkind


def test_a_layer_with_long_paths_is_used_although_a_scanner_holds_it(
    wine, windows_python, packages, tmp_path, monkeypatch
):
    windows = Windows(wine, windows_python, packages.get(PLATFORM.name, "none"))
    windows.install_python(wine.c / "Python25")
    (wine.c / "Python25/sitecustomize.py").write_text(SITECUSTOMIZE)
    wheel = as_only_index(tmp_path, monkeypatch).add("deep", files=FILES)
    plan = Plan({PLATFORM.name: Environment(HERE, None, layers_of([wheel], PLATFORM))})

    seen = windows.play_job("run_beside_a_scanner", job_with(plan, use_deep_files))

    assert seen == {"exit": 0, "was held": True}, windows.stderr()
    assert value_in(windows.project / names.RESULT) == (42, "data", True, True), windows.stderr()
    assert list(windows.project.glob("*.tmp")) == []

    # The client deletes the archive when no job needs it, and the next job removes its folder.
    (layer,) = plan.users
    (windows.project / layer.name).unlink()
    assert windows.play_job("run", Job({}, (), "--tidy")) == {"exit": 0}, windows.stderr()
    assert list(windows.project.glob("*.layer*")) == []
