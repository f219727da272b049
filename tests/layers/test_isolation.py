"""Under a real client, a task does not see the packages of the volunteer's own Python."""

import json
import subprocess
import sys
import venv
from collections.abc import Iterator
from pathlib import Path

import pytest
from pymw.interfaces.environments import Environments
from pymw.interfaces.preparation import Preparation
from pymw.programs import code_bundle
from pymw.tasks.options import HERE, Options
from pymw_packager.layers.plan import Plan
from pymw_packager.layers.targets import Target
from pymw_worker.formats import bundle, container
from pymw_worker.layers import listing

from tests.embedded.conftest import opened
from tests.layers.two_programs import add_python
from tests.support.packages import Packages

LINUX = "x86_64-pc-linux-gnu"
PROGRAM = """
import importlib.metadata, importlib.util, json, multiprocessing, subprocess, sys
import pymw, pymw.pymw
from shadowed import values

def finds(name):
    return importlib.util.find_spec(name[::-1]) is not None

def look(_=None):
    child = "import importlib.util as u; exit(bool(u.find_spec('optional_extra')))"
    with multiprocessing.get_context("spawn").Pool(1) as pool:
        in_pool = pool.apply(finds, ("artxe_lanoitpo",))
    seen = {
        "import": finds("artxe_lanoitpo"),
        "pth file": hasattr(sys, "volunteers_hook"),
        "metadata": "optional-extra" in [each.name for each in importlib.metadata.distributions()],
        "child": subprocess.run([sys.executable, "-c", child]).returncode == 1,
        "command": subprocess.run(["python3", "-c", child]).returncode == 1,
        "pool": in_pool,
    }
    return [way for way in seen if seen[way]], values.OWN, callable(exit), "pymw_runtime" in sys.base_prefix

def plain():
    return finds("artxe_lanoitpo")

def alone():
    import importlib.util
    return importlib.util.find_spec("artxe_lanoitpo"[::-1]) is not None

if __name__ == "__main__":
    with pymw.Master("boinc", project=sys.argv[1]) as master:
        hidden = [master.submit(look).result(200), *master.map(look, range(3), timeout=200)]
        kept = {
            "portable": master.options(portable=True).submit(alone).result(200),
            "no environment": master.options(environment=False).submit(plain).result(200),
        }
        hidden.append(master.submit(look).result(200))
    with pymw.pymw.PyMW_Master(pymw.BOINCInterface(sys.argv[1])) as original:
        kept["original"] = original.get_result(original.submit_task(plain))[1]
    print(json.dumps([hidden, kept]))
"""


@pytest.fixture
def project(boinc_client: None, packages: Packages, tmp_path: Path) -> Iterator[Path]:
    """A project whose app version has a Python, with a client that finds the volunteer's own first."""
    home = tmp_path / "volunteer"
    venv.create(home, symlinks=True)
    (site,) = home.glob("lib/python*/site-packages")
    for name, text in {
        "optional_extra.py": "",
        "optional_extra-1.0.dist-info/METADATA": "Name: optional-extra\nVersion: 1.0\n",
        "shadowed/__init__.py": "",
        "hook.pth": "import sys; sys.volunteers_hook = True\n",
    }.items():
        (site / name).parent.mkdir(exist_ok=True)
        (site / name).write_text(text)
    with opened(tmp_path, packages, signed=True) as lab:
        add_python(lab, packages, LINUX)
        lab.add_client(prefix=["env", f"PATH={home / 'bin'}:/usr/bin:/bin"])
        yield lab.project.folder
        print(lab.tell())


@pytest.mark.slow
def test_only_tasks_whose_packages_are_not_sent_see_the_volunteers(project: Path, tmp_path: Path) -> None:
    (tmp_path / "program" / "shadowed").mkdir(parents=True)  # without __init__.py, any other package wins
    (tmp_path / "program" / "shadowed" / "values.py").write_text("OWN = 'own'\n")
    (tmp_path / "program" / "main.py").write_text(PROGRAM)
    command = [sys.executable, "main.py", project]
    done = subprocess.run(
        command, cwd=tmp_path / "program", capture_output=True, text=True, timeout=500, check=False
    )
    assert done.returncode == 0, done.stderr
    hidden, kept = json.loads(done.stdout)
    assert hidden == [[[], "own", True, False]] * 5
    assert kept == {"portable": True, "no environment": True, "original": True}


WITH_PYTHON = Target(LINUX, f"{HERE}.0", takes_layers=True)
WITHOUT_PYTHON = Target("windows_intelx86", takes_layers=True)


@pytest.mark.parametrize(
    ("targets", "expected"),
    [
        ([WITH_PYTHON], ()),
        ([WITH_PYTHON, WITHOUT_PYTHON], ("windows_intelx86",)),
        ([WITHOUT_PYTHON], None),
        ([Target(LINUX, f"{HERE}.0")], None),
    ],
)
def test_a_platform_that_cannot_be_sent_packages_keeps_its_own(targets, expected) -> None:
    environments = Environments(lambda: targets, str, Preparation())
    code = code_bundle.pickled(abs)
    environments.plan(code, Options())
    assert environments.isolation(code, Options(), []) == expected


def test_the_launcher_prefers_the_python_that_has_the_app_versions_packages() -> None:
    data = Plan(uses_app_version=True).added_to(code_bundle.pickled(abs).data, {})
    assert listing.NO_MODULE in container.read(data, bundle.KIND).facts["imports"]
