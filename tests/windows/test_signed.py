"""With keys on Windows, a task continues from its checkpoint, which is where no server can write."""

from pathlib import Path

import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from pymw.tasks.task_keys import TaskKey

from tests.client import jobs
from tests.support.packages import Packages, value_in
from tests.support.wine import Wine
from tests.windows.volunteer import Windows

pytestmark = pytest.mark.usual


def test_a_signed_task_continues_from_its_checkpoint(
    wine: Wine, windows_python: Path, packages: Packages
) -> None:
    key = TaskKey(Ed25519PrivateKey.from_private_bytes(bytes([1]) * 32))
    package = packages.get("windows_intelx86", "none", trust=(key.public.hex(),))
    windows = Windows(wine, windows_python, package, key)
    windows.install_python(wine.c / "Python25")
    seen = windows.play("quit_and_start_again", jobs.count_with_checkpoints, 8, 0.3)
    assert seen == {"quit": 0, "finish file": "", "exit": 0}, windows.stderr()
    done, (first, second) = value_in(windows.project / "pymw_result")
    assert (done, first) == (sum(range(8)), 0)
    assert second > 0, "it has started from the beginning"
    left = {path.suffix for path in windows.kept().iterdir()}
    assert {".tsk", ".sav"} <= left
    assert b"secret" not in (windows.kept() / "pymw_state").read_bytes()
