"""A program with shared_disk=True also runs on this computer. tests/join has it on a cluster."""

import importlib
import json
import os
import py_compile
import subprocess
import sys
from pathlib import Path

import pymw
import pytest
from pymw.cli.main import main
from pymw.tasks import shared_disk
from pymw.tasks.options import Options

pytestmark = pytest.mark.slow


def double(name):
    Path(f"{name}.out").write_text(Path(name).read_text() * 2)
    return os.getpid()


@pytest.mark.parametrize("interface", ["multicore", "generic"])
@pytest.mark.parametrize("options", [{}, {"files": True}])
def test_calls_follow_the_programs_directory(
    interface: str, options: dict, tmp_path: Path, monkeypatch
) -> None:
    with pymw.Master(
        interface, max_workers=1, run=tmp_path / "run", shared_disk=True, keep_process=True, **options
    ) as master:
        for folder in ("first", "second"):
            (tmp_path / folder).mkdir()
            monkeypatch.chdir(tmp_path / folder)
            names = [f"{folder}{number}" for number in range(5)]
            for name in names:
                Path(name).write_text("a")
            assert len(set(master.map(double, names))) == 1
            assert [Path(f"{name}.out").read_text() for name in names] == ["aa"] * 5


def test_a_module_has_its_own_path_and_the_text_that_was_sent(tmp_path: Path, monkeypatch) -> None:
    module = tmp_path / "edited_later.py"
    module.write_text("def where(_):\n    return __file__\n")
    monkeypatch.syspath_prepend(tmp_path)
    imported = importlib.import_module(module.stem)
    with pymw.Master("generic", max_workers=1, shared_disk=True, fresh=True) as master:
        paths = master.map(imported.where, range(2), buffersize=1)
        module.write_text("def where(")
        assert list(paths) == [str(module)] * 2
    del sys.modules[module.stem]


def test_a_directory_without_init_and_a_compiled_module_stay_in_place(tmp_path: Path) -> None:
    (tmp_path / "src").mkdir()
    (tmp_path / "src/model.py").write_text("import fast\ndef where():\n    return __file__, fast.__file__\n")
    (tmp_path / "empty").touch()
    py_compile.compile(str(tmp_path / "empty"), str(tmp_path / "fast.pyc"))
    program = """
import pymw
from src.model import where
with pymw.Master("generic", max_workers=1, shared_disk=True) as master:
    assert master.submit(where).result() == where()
"""
    subprocess.run([sys.executable, "-c", program], cwd=tmp_path, timeout=240, check=True)


def test_a_failed_import_is_only_its_own_calls_exception() -> None:
    with pymw.Master("generic", max_workers=1, shared_disk=True) as master:
        single = master.submit(exec, "import nowhere").exception()
        first, second = master.map(exec, ["pass", "import nowhere"], chunksize=2, errors="return")
    assert first is None and type(second) is type(single) is ModuleNotFoundError


def test_a_command_changes_the_programs_own_file(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.chdir(tmp_path)
    Path("table").write_text("a")
    with pymw.Master("generic", max_workers=1, shared_disk=True) as master:
        master.submit(pymw.command(["gzip", "{}"]), Path("table")).result()
    assert list(Path().iterdir()) == [Path("table.gz")]


def test_pymw_map_changes_the_users_own_file_once(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.chdir(tmp_path)
    Path("table").write_text("a")
    options = ["-i", "generic", "-n", "1", "--run", "packing", "--shared-disk"]
    for _ in range(2):
        assert main(["map", *options, "--", "gzip", "{}", ":::", "table"]) == 0
    assert Path("table.gz").exists() and not Path("table").exists()


@pytest.mark.only_if(sys.platform == "linux", reason="only Linux tells a process's first variables")
def test_a_variable_that_a_batch_job_would_lack_is_named(monkeypatch, caplog) -> None:
    monkeypatch.setenv("EARLY", "1")
    with pymw.Master("generic", max_workers=1, shared_disk=True) as master:
        monkeypatch.setenv("LATE", "2")
        assert master.submit(lambda: os.environ["EARLY"] + os.environ["LATE"]).result() == "12"
    assert "has set the environment variable EARLY" in caplog.text and "LATE" not in caplog.text


def test_a_run_saves_the_place_for_pymw_retry() -> None:
    options = Options(shared_disk=shared_disk.of_program("/checkpoints"))
    assert Options.from_kept(json.loads(json.dumps(options.to_keep()))) == options


def test_wasi_and_a_path_are_refused() -> None:
    with pytest.raises(ValueError, match="see no disk"):
        Options(shared_disk=True, runtime="wasi")
    with pytest.raises(TypeError, match="shared_disk"):
        Options(shared_disk="/scratch")
