"""Runs the commands of pymw project."""

import os
import subprocess
import sys

from tests.support import warm_python

_WARM_MODULES = "pymw.cli.main pymw_server.cli.project pymw_server.cli.project_commands"


def run(*arguments: object, status: int = 0, seconds: float = 60) -> str:
    command = [sys.executable, "-m", "pymw.project", *map(str, arguments)]
    done = subprocess.run(command, capture_output=True, text=True, timeout=seconds, check=False)
    return _output_of(done, status)


def run_in_fork(*arguments: object, status: int = 0) -> str:
    """Do the same without the imports, which pays in a file with many commands."""
    command = [sys.executable, "-m", "pymw.project", *map(str, arguments)]
    variables = {**os.environ, "WARM_MODULES": _WARM_MODULES}
    done = warm_python.run(command, capture_output=True, text=True, timeout=60, env=variables)
    return _output_of(done, status)


def _output_of(done: subprocess.CompletedProcess[str], status: int) -> str:
    assert done.returncode == status, done.stderr
    assert "Traceback" not in done.stderr
    return done.stdout if status == 0 else done.stderr
