"""Runs the commands of pymw project."""

import subprocess
import sys


def run(*arguments: object, status: int = 0, seconds: float = 60) -> str:
    command = [sys.executable, "-m", "pymw.project", *map(str, arguments)]
    done = subprocess.run(command, capture_output=True, text=True, timeout=seconds, check=False)
    assert done.returncode == status, done.stderr
    assert "Traceback" not in done.stderr
    return done.stdout if status == 0 else done.stderr
