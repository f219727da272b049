"""Skip these tests on systems that cannot build the runtime."""

from pathlib import Path

import pytest
from pymw_packager import wasi


@pytest.fixture(scope="session")
def wasi_runtime() -> Path:
    """The program for this computer, with Python's library beside it; support/prepare.py has built it."""
    return Path(wasi.program())
