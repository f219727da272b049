"""The launcher's sources: they are as documented, and what they give to Python runs in the oldest one."""

import re
import subprocess
import sys
from pathlib import Path

import pytest
from pymw_packager.zig import zig_cache

from platforms.launcher.build import SOURCES

pytestmark = pytest.mark.slow

ZIG = [sys.executable, "-m", "ziglang"]
PROBE = (SOURCES / "find" / "probe.zig").read_text()
START = (SOURCES / "start_worker.zig").read_text()
DOCUMENT = Path(__file__).parents[2] / "docs" / "contributors" / "launcher.md"


def question() -> str:
    """The code with which the launcher probes a Python."""
    return "".join(line + "\n" for line in re.findall(r"^ +\\\\(.*)$", PROBE, re.MULTILINE))


def bootstrap() -> str:
    """The code by which it starts the worker."""
    found = re.search(r'bootstrap = "(.*)";$', START, re.MULTILINE)
    assert found is not None
    return found[1]


def test_the_worker_is_started_as_documented() -> None:
    assert f"PYTHON -E -c '{bootstrap()}' ARCHIVE ARG" in DOCUMENT.read_text(encoding="utf-8")


def test_the_code_given_to_python_is_valid_in_2_5(tmp_path: Path) -> None:
    (tmp_path / "code.py").write_text(question() + bootstrap() + "\n")
    vermin = Path(sys.executable).with_name("vermin")
    command = [str(vermin), "--no-tips", "-t=2.5-", "-t=3.0-", str(tmp_path / "code.py")]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout


def test_the_tests_within_the_sources_pass(tmp_path: Path) -> None:
    # For any processor, and by LLVM: zig's own backend refuses instructions that its target lacks.
    caches = ["--cache-dir", str(tmp_path), "--global-cache-dir", str(zig_cache())]
    command = [*ZIG, "test", "tests.zig", "-mcpu", "baseline", "-fllvm", *caches]
    done = subprocess.run(command, cwd=SOURCES, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    assert "tests passed" in done.stderr


def test_the_sources_are_formatted() -> None:
    command = [*ZIG, "fmt", "--check", *map(str, sorted(SOURCES.rglob("*.zig")))]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stdout) == (0, "")
