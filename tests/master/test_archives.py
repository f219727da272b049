"""Programs and modules that are not plain files in a folder: in zips, compiled, or without source."""

from __future__ import annotations

import py_compile
import shutil
import sys
import zipapp
from pathlib import Path

import pytest

from tests.master.programs import run_files, run_program, write
from tests.master.sent_modules import END, call, sent

pytestmark = pytest.mark.moderate

FILES = {
    "helper.py": "def double(x): return 2 * x\n",
    "box/__init__.py": "import pkgutil\n",
    "box/inner/__init__.py": "from .. import pkgutil\n",
    "box/inner/deep.py": "import helper, box\nN = len(box.pkgutil.get_data('box', 'text.txt'))\n",
    "box/text.txt": "ab",
}
SOURCE = "import helper, box.inner.deep\ndef task(): return helper.double(20) + box.inner.deep.N\n"


def test_modules_in_a_zip_on_the_path_travel(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    write(tmp_path / "lib", FILES)
    archive = shutil.make_archive(str(tmp_path / "lib"), "zip", tmp_path / "lib")
    monkeypatch.setenv("PYTHONPATH", ":".join([archive, *filter(None, sys.path)]))
    assert call(tmp_path, SOURCE) == 42


def test_a_program_that_is_a_zip_travels(tmp_path: Path) -> None:
    write(tmp_path / "app", {**FILES, "__main__.py": SOURCE + END.replace("ARGS", "()")})
    zipapp.create_archive(tmp_path / "app", tmp_path / "app.pyz")
    shutil.rmtree(tmp_path / "app")
    code, given = run_program(tmp_path, "", "app.pyz")
    assert sent(code) == {*FILES}
    (tmp_path / "slot").mkdir()
    assert run_files(code.data, given, tmp_path / "slot") == 42


def test_a_module_without_source_travels(tmp_path: Path) -> None:
    write(tmp_path, {"source.py": "def double(x): return 2 * x\n"})
    py_compile.compile(str(tmp_path / "source.py"), str(tmp_path / "helper.pyc"))
    (tmp_path / "source.py").unlink()
    assert call(tmp_path, "import helper\ndef task(): return helper.double(21)") == 42


def test_a_compiled_module_travels(tmp_path: Path) -> None:
    import mmap

    path = getattr(mmap, "__file__", None)
    if path is None:
        pytest.skip("this Python has its modules built in")
    shutil.copy(path, tmp_path / ("tool" + Path(path).name.removeprefix("mmap")))
    code, _ = run_program(tmp_path, "def task():\n    import tool\n" + END.replace("ARGS", "()"))
    assert [Path(name).name.partition(".")[0] for name in sent(code)] == ["tool"]
