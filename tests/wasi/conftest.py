"""Skip these tests on systems that cannot build the runtime."""

import sys
from pathlib import Path

import pytest
from pymw_packager import wasi

# The package with wasm2c needs a newer Python.
collect_ignore_glob = ["*"] if sys.version_info < (3, 11) else []


@pytest.fixture(scope="session")
def wasi_runtime() -> Path:
    """The program for this computer, with Python's library beside it; support/prepare.py has built it."""
    return Path(wasi.program())
