"""The worker's type stubs describe its real functions, and type checkers find them in an installed PyMW."""

import ast
import subprocess
import sys
import zipfile
from pathlib import Path

import pymw_worker
import pytest
from pymw_worker import checkpoint, gpu

TASK = """
from pymw_worker import checkpoint, gpu, progress, report


def count(steps: int) -> int:
    done: int = checkpoint.load(0)
    if checkpoint.every(60):
        checkpoint.save(done)
    progress(done / steps)
    report(gpu.opencl_context())
    progress("half")
    return done
"""


@pytest.mark.parametrize("module", [pymw_worker, checkpoint, gpu])
def test_a_stub_has_the_parameters_and_defaults_of_the_function(module):
    stub = ast.parse(Path(module.__file__).with_suffix(".pyi").read_bytes())
    definitions = [node for node in stub.body if isinstance(node, ast.FunctionDef)]
    assert definitions
    for definition in definitions:
        function = getattr(module, definition.name)
        parameters = function.__code__.co_varnames[: function.__code__.co_argcount]
        assert tuple(argument.arg for argument in definition.args.args) == parameters
        assert tuple(map(ast.literal_eval, definition.args.defaults)) == (function.__defaults__ or ())


def test_mypy_checks_a_task_against_the_installed_package(wheel, tmp_path):
    with zipfile.ZipFile(wheel) as archive:
        members = [name for name in archive.namelist() if name.startswith("pymw_worker/")]
        archive.extractall(tmp_path / "site-packages", members)
    (tmp_path / "program").mkdir()
    (tmp_path / "program" / "task.py").write_text(TASK)
    done = subprocess.run(
        [sys.executable, "-m", "mypy", "--strict", "task.py"],
        cwd=tmp_path / "program",
        env={"PYTHONPATH": str(tmp_path / "site-packages")},
        capture_output=True,
        text=True,
        check=False,
    )
    errors = [line for line in done.stdout.splitlines() if ": error:" in line]
    assert len(errors) == 1, done.stdout + done.stderr
    assert '"progress" has incompatible type "str"' in errors[0]
