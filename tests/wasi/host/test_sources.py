"""The host's sources: their own tests pass, and they are formatted."""

import subprocess
import sys
from pathlib import Path

import pytest
from pymw_packager.wasi import native
from pymw_packager.zig import zig_cache

pytestmark = pytest.mark.slow

ZIG = [sys.executable, "-m", "ziglang"]


def test_the_tests_within_the_sources_pass(tmp_path: Path) -> None:
    caches = ["--cache-dir", str(tmp_path), "--global-cache-dir", str(zig_cache())]
    command = [*ZIG, "test", "-lc", "tests.zig", "-mcpu", "baseline", *caches]
    done = subprocess.run(command, cwd=native.HOST, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    assert "tests passed" in done.stderr


def test_the_sources_are_formatted() -> None:
    command = [*ZIG, "fmt", "--check", *map(str, sorted(native.HOST.rglob("*.zig")))]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stdout) == (0, "")
