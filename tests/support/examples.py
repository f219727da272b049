"""Runs the example programs as a user does."""

import re
import subprocess
import sys
from pathlib import Path

from tests.support import warm_python

ROOT = Path(__file__).parents[2]


def run(*words: str) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, *words]
    done = warm_python.run(command, cwd=ROOT, capture_output=True, text=True, timeout=120, check=False)
    # On a busy machine, an example lasts long enough to report its progress.
    done.stderr = re.sub(r"(?m)^tasks: [^\n]* have ended[^\n]*\n", "", done.stderr)
    return done
