"""Runs tests/worker/suite with every Python of this machine."""

from __future__ import annotations

import ast
import os
import subprocess
from collections.abc import Callable
from pathlib import Path

import cloudpickle
import pytest

from tests.support import oldest_python
from tests.support.soak import more

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[2]
RUNNER = Path(__file__).parent / "suite" / "run.py"
VERSIONS = ("2.6", "3.13")  # tests/windows has the version of this Python
OTHERS = ("2.7", "3.6", "3.7", "3.8", "3.9", "3.10", "3.11", "3.12")
TIME_LIMIT = 550.0
NEWER_THAN_2_5 = (ast.With, ast.SetComp, ast.DictComp, ast.Set, ast.JoinedStr)
NEWER_MODULES = {"multiprocessing", "json", "io", "ast", "abc", "fractions", "numbers", "importlib"}


def test_python_2_5_can_load_the_worker_and_its_suite() -> None:
    faults = []
    for path in [*RUNNER.parent.glob("*.py"), *(ROOT / "worker").rglob("*.py")]:
        source = path.read_text(encoding="ascii")
        module = ast.parse(source)
        newer = [node for node in ast.walk(module) if _is_newer_syntax(node)]
        if path.parent == RUNNER.parent:  # vermin checks the worker's imports
            newer += [node for node in module.body if _imports_newer_module(node)]
        faults += [f"{path.name}:{node.lineno}" for node in newer]
    assert faults == []


def _imports_newer_module(node: ast.AST) -> bool:
    return isinstance(node, ast.Import) and any(alias.name in NEWER_MODULES for alias in node.names)


def _is_newer_syntax(node: ast.AST) -> bool:
    if isinstance(node, ast.ExceptHandler):
        return node.name is not None
    if isinstance(node, ast.Constant):
        return isinstance(node.value, bytes)
    return isinstance(node, NEWER_THAN_2_5)


@pytest.mark.fault(
    "returns what cannot be pickled",
    "a message of 1023 bytes",
    "the clock jumps",
    "exits with another status",
    "leaves grandchildren that outlive it",
    "the slot's lock is held",
)
@pytest.mark.parametrize("version", [*VERSIONS, *more(*OTHERS)])
def test_the_suite_passes_under_python(
    version: str, find_python: Callable[[str], Path], tmp_path: Path
) -> None:
    python = oldest_python.install(tmp_path) if version == "2.6" else find_python(version)
    run = subprocess.run(
        [python, "-W", "error::DeprecationWarning:pymw_worker", str(RUNNER)],
        env={**os.environ, "PYMW_TEST_CLOUDPICKLE": str(Path(cloudpickle.__file__).parent)},
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=TIME_LIMIT,
        check=False,
    )
    assert run.returncode == 0, run.stdout + run.stderr
