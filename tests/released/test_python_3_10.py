"""Runs that were saved under Python 3.10, which programs can no longer use, keep their values.

python_3_10.tar.xz has two maps in chunks that 1.11.0 has finished there, with what their program printed.
"""

import subprocess
import sys
import tarfile
from pathlib import Path

import pytest

from tests.support.archives import extract


@pytest.mark.slow
def test_saved_chunks_are_not_computed_again(tmp_path: Path) -> None:
    with tarfile.open(Path(__file__).with_name("python_3_10.tar.xz")) as archive:
        extract(archive, tmp_path)
    command = [sys.executable, "chunks.py"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=300, check=False)
    assert done.stdout == (tmp_path / "printed").read_text("utf-8"), done.stderr  # its values are random
    assert "using results from Python 3.10" in done.stderr
