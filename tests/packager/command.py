"""Runs pymw-package in another process."""

import subprocess
import sys
from pathlib import Path

COMMAND = [sys.executable, "-m", "pymw_packager.cli"]


def run(*arguments: str | Path, **options: object) -> subprocess.CompletedProcess[str]:
    command = [*COMMAND, *map(str, arguments)]
    return subprocess.run(command, capture_output=True, text=True, timeout=600, check=False, **options)  # type: ignore[call-overload,no-any-return]
