"""Runs the command pymw in another process."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path


def pymw(*arguments: object, cwd: Path | None = None) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        [sys.executable, "-m", "pymw.cli.main", *map(str, arguments)],
        cwd=cwd,
        capture_output=True,
        text=True,
        check=False,
        env={**os.environ, "PYMW_RUNS": str(cwd or "")},
    )
