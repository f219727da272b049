"""Workers must already have the installed packages that are imported when a function is loaded."""

from __future__ import annotations

import sys
from pathlib import Path

import pytest

from tests.master.programs import write
from tests.master.sent_modules import call, make, required

pytestmark = pytest.mark.slow


@pytest.fixture
def installed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """An installed package `third`, and one of a namespace, `vendor.part`, as a cluster offers them."""
    stack = tmp_path / "stack"
    write(stack, {"third/__init__.py": "", "third/deep/__init__.py": "class Thing: pass\ndef f(): pass\n"})
    write(stack, {"vendor/part/__init__.py": "N = 1\n", "third/fast.abi3.so": ""})
    write(stack, {"third-1.0.dist-info/RECORD": "third/__init__.py,,\nthird/fast.abi3.so,,\nvendor/part,,\n"})
    before = [path for path in sys.path if path]
    monkeypatch.setenv("PYTHONPATH", ":".join([str(stack), *before]))
    return stack


@pytest.mark.parametrize(
    ("source", "names"),
    [
        ("import third.deep\ndef task(): return third.deep.f()", ["third"]),
        ("from third.deep import f\ndef task(): return f()", ["third"]),
        ("from third.deep import Thing\nthing = Thing()\ndef task(): return thing", ["third"]),
        ("import local\ndef task(): return local.N", ["third"]),
        ("import vendor.part\ndef task(): return vendor.part.N", ["vendor.part"]),
        ("import json, math, os.path, xml.dom\ndef task(): return json, math.pi, os.path, xml.dom", []),
        ("def task():\n    import third.deep, winreg, msvcrt, pymw_worker, cloudpickle, pymw", []),
        ("import guarded\ndef task(): return guarded.N", []),
        ("import plots\ndef task(): return plots.compute(1)", []),
        ("def task():\n    import local", []),
    ],
)
def test_a_worker_must_have_what_loading_the_function_imports(
    source: str, names: list[str], installed: Path, tmp_path: Path
) -> None:
    files = {
        "local.py": "import third.deep\nN = 1\n",
        "guarded.py": GUARDED,
        "plots.py": "def plot():\n    import third, drawing\ndef compute(x): return x\n",
        "drawing.py": "import third\n",
        "master_side.py": "import pymw\n",
    }
    code, _ = make(tmp_path, source, files)
    assert required(code) == names


GUARDED = """
import contextlib, sys, typing as t
flag = False
try:
    import third, nowhere
    from . import sibling
except ModuleNotFoundError:
    if flag: from third import deep
else:
    import third.deep
if t.TYPE_CHECKING:
    import third, pymw
if sys.version_info[0] < 3:
    import cPickle, third
elif sys.platform == "darwin":
    import AppKit, third
while flag:
    import third
for _ in ():
    import third
with contextlib.suppress(ImportError):
    import third
match flag:
    case True: import third
def main():
    import third, pymw
    import master_side
class C:
    async def f(self): import third
if __name__ == "__main__":
    import third
N = 1
"""


def test_what_a_module_imports_in_any_case_is_required(installed: Path, tmp_path: Path) -> None:
    for number, text in enumerate(
        [
            "class C:\n    import third",
            "try:\n    import third\nexcept ValueError: pass",
            "try: pass\nfinally:\n    import third",
            "import warnings\nwith warnings.catch_warnings():\n    import third",
        ]
    ):
        module = f"certain{number}"
        code, _ = make(tmp_path, f"import {module}\ndef task(): return {module}", {module + ".py": text})
        assert required(code) == ["third"], text


def test_a_project_installed_for_editing_counts_as_the_user_s_own(installed: Path, tmp_path: Path) -> None:
    write(tmp_path / "project" / "src", {"mine/__init__.py": "", "mine/part.py": "N = 42\n"})
    (installed / "mine.pth").write_text(str(tmp_path / "project" / "src"))
    source = (
        f"import site\nsite.addsitedir({str(installed)!r})\n"
        "from mine import part\ndef task(): return part.N\n"
    )
    assert call(tmp_path, source) == 42
