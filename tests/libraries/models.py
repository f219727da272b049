"""Runs programs with torch, onnxruntime and pretrained models, which CI lacks: `make beyond-ci` has them."""

import os
import subprocess
from pathlib import Path

from tests.support.require import require
from tests.support.soak import only_soaking

HOME = Path(__file__).parents[2] / "build" / "libraries" / "models"

needs_models = only_soaking("needs torch and pretrained models")


def python() -> Path:
    """Return the Python that has these libraries, and all that .venv has."""
    require((HOME / ".pymw-stamp").exists(), "torch and onnxruntime (scripts/libraries models)")
    return HOME / "bin" / "python"


def run(folder: Path, *arguments: str | Path, **variables: str) -> subprocess.CompletedProcess[str]:
    """Run that Python in a folder, with further environment variables, and check that it succeeds."""
    done = subprocess.run(
        [python(), *arguments],
        cwd=folder,
        env={**os.environ, **variables},
        capture_output=True,
        encoding="utf-8",
        check=False,
    )
    assert done.returncode == 0, done.stdout[-2000:] + done.stderr[-8000:]
    return done
