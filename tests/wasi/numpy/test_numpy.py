"""numpy in the runtime: whole, with the same bits everywhere, and stopped at any moment."""

import random
import time
from pathlib import Path

import pytest

from tests.support import soak
from tests.wasi.numpy.conftest import EMULATED, Start

pytestmark = [soak.only_soaking("building numpy takes many minutes"), pytest.mark.timeout(3600)]

STOPPED = 75
STOPS = 40


def test_numpy_does_what_it_does_elsewhere(start: Start) -> None:
    assert start("whole.py").end() == (0, [], "")


# A test for each, because compiling the runtime for all of them can exceed the time limit of one.
@pytest.mark.parametrize("platform", [name for name in EMULATED if name != "x86_64-pc-linux-gnu"])
def test_other_computers_compute_the_same_bits(start: Start, platform: str) -> None:
    status, expected, complaints = start("bits.py").end()
    assert (status, complaints, len(expected)) == (0, "", 37)
    assert start("bits.py", platform=platform).end() == (0, expected, "")


def take_files(folder: Path) -> dict[str, bytes]:
    """Return the contents of the files that a task has written, and remove them."""
    files = {path.name: path.read_bytes() for path in folder.iterdir()}
    for name in files:
        (folder / name).unlink()
    return files


def test_a_task_is_stopped_anywhere_and_continues_elsewhere(start: Start, tmp_path: Path) -> None:
    task = start("steps.py", "400", snapshot="never")
    began = time.monotonic()  # only now, because the first start builds the runtime
    status, expected, complaints = task.end()
    took = time.monotonic() - began
    assert (status, complaints) == (0, "")
    files = take_files(tmp_path / "work")

    # The machine's speed varies, so it may take several tasks to make all stops.
    moments, stops, finished = random.Random(21), 0, 0
    while stops < STOPS or status == STOPPED:
        # Every eighth time on another computer: those that QEMU emulates are slow.
        platform = list(EMULATED)[stops // 8 % len(EMULATED) if stops % 8 == 7 else 0]
        task = start("steps.py", "400", platform=platform, snapshot=f"snapshot{finished}")
        if stops < STOPS:
            time.sleep(moments.uniform(0, 2 * took / STOPS) * (1 if platform.startswith("x86_64") else 10))
            task.send("stop")
        status, lines, complaints = task.end()
        if status == STOPPED:
            stops += 1
        else:
            assert (status, lines, complaints) == (0, expected, "")
            assert take_files(tmp_path / "work") == files
            finished += 1
