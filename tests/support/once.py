"""Makes what is expensive once for all processes of a run of the tests."""

import os
import pickle
import shutil
from collections.abc import Callable
from pathlib import Path
from typing import TypeVar

import pytest
from pymw_packager import locks

T = TypeVar("T")


def folder_of(factory: pytest.TempPathFactory) -> Path:
    """Return the folder that the processes of this run share."""
    own = factory.getbasetemp()
    return own.parent if "PYTEST_XDIST_WORKER" in os.environ else own


def once(folder: Path, make: Callable[[Path], T]) -> T:
    """Return what `make` returned for this folder, which the first process that asks for it lets it fill."""
    made = folder.with_name(f"{folder.name}.made")
    with folder.with_name(f"{folder.name}.lock").open("wb") as file:
        locks.lock(file.fileno())
        if not made.exists():
            shutil.rmtree(folder, ignore_errors=True)  # of one that failed
            folder.mkdir()
            made.write_bytes(pickle.dumps(make(folder)))
        return pickle.loads(made.read_bytes())  # type: ignore[no-any-return]
