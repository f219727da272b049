"""What a task creates outside its slot goes when the task does."""

import ctypes
import secrets
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest
from pymw_worker.posix import landlock

from tests.stay.bench import Carrier, ScriptedProject
from tests.support.waiting import wait_for
from tests.worker.job import BOOT, Jobs, processes_in
from tests.worker.restricted import WITHOUT_NAMESPACES

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(landlock.version() == 0, reason="this kernel has no Landlock"),
]

LIBC = ctypes.CDLL(None)
IPC_RMID = 0

KEEP = """
import ctypes, multiprocessing, os, tempfile, time
from multiprocessing import shared_memory
def task(name, key):
    made = []
    lock = multiprocessing.Lock()
    memory = shared_memory.SharedMemory(name + "-memory", create=True, size=1 << 20)
    try:
        with open(os.path.join(tempfile.mkdtemp(prefix=name, dir="/dev/shm"), "data"), "wb") as file:
            file.write(bytes(1 << 20))
        made.append("folder")
    except PermissionError:
        pass
    if key and ctypes.CDLL(None).shmget(key, 1 << 20, 0o1600) >= 0:
        made.append("segment")
    with open("../made", "w") as file:
        print(*made, file=file)
    time.sleep(600)
"""
# Ends at once, so that the worker never sees the process together with its segment.
FORGET = """
import ctypes, os
def task(key, crashes):
    assert ctypes.CDLL(None).shmget(key, 1 << 20, 0o1600) >= 0
    if crashes:
        os._exit(3)
"""


@pytest.fixture
def name() -> Iterator[str]:
    """The beginning of names in /dev/shm."""
    chosen = f"pymw-test-{secrets.token_hex(6)}"
    yield chosen
    for path in Path("/dev/shm").glob(f"{chosen}*"):
        if path.is_file():
            path.unlink()


@pytest.fixture
def key() -> Iterator[int]:
    """The first of two keys for System V segments."""
    chosen = 1 + secrets.randbelow(1 << 30)
    yield chosen
    for each in filter(has_segment, (chosen, chosen + 1)):
        LIBC.shmctl(LIBC.shmget(each, 0, 0), IPC_RMID, None)


def has_segment(key: int) -> bool:
    return bool(LIBC.shmget(key, 0, 0) >= 0)


@pytest.mark.parametrize("end", ["quit", "kill"])
def test_shared_memory_goes_with_the_task(jobs: Jobs, name: str, key: int, end: str) -> None:
    job = jobs(KEEP, name, key)
    worker = job.start()
    assert job.until("made") == "folder segment"
    if end == "quit":
        job.client.send("<quit/>")
    else:
        worker.kill()
    wait_for(lambda: job.ended() and not processes_in(job.slot), "the job's end")
    assert not list(Path("/dev/shm").glob(f"{name}*"))
    assert not has_segment(key)


def test_without_namespaces_a_task_gets_no_folder_there_and_only_its_own_memory_is_removed(
    jobs: Jobs, name: str, key: int
) -> None:
    neighbour = Path(f"/dev/shm/{name}-of-another-program")
    job = jobs(KEEP, name, key)
    job.start(boot=f"{WITHOUT_NAMESPACES}\n{BOOT}")
    assert job.until("made") == "segment"
    neighbour.touch()
    LIBC.shmget(key + 1, 4096, 0o1600)
    assert Path(f"/dev/shm/{name}-memory").exists()
    job.client.send("<quit/>")
    assert job.wait() == 0
    assert list(Path("/dev/shm").glob(f"{name}*")) == [neighbour]
    assert not has_segment(key) and has_segment(key + 1)


@pytest.mark.parametrize("crashes", [False, True])
def test_without_namespaces_the_segment_of_an_ended_task_is_removed(
    jobs: Jobs, key: int, crashes: bool
) -> None:
    job = jobs(FORGET, key, crashes)
    job.start(boot=f"{WITHOUT_NAMESPACES}\n{BOOT}")
    job.wait()
    assert "status 3" in job.stderr() if crashes else job.outcome().status == "value"
    assert not has_segment(key)


@pytest.mark.parametrize("version", [(7, 20), (8, 2)])
def test_so_is_that_of_a_guest(tmp_path: Path, key: int, version: tuple[int, int]) -> None:
    with closing(ScriptedProject()) as project, closing(Carrier(tmp_path / "client", project)) as carrier:
        carrier.client.fields["major_version"], carrier.client.fields["minor_version"] = version
        carrier.set_preferences("<suspend_cpu_usage>25</suspend_cpu_usage>")
        carrier.begin(first=f"exec({WITHOUT_NAMESPACES!r}, {{}})")
        carrier.call(FORGET, key, False)
        project.dismiss()
        carrier.finish()
    assert not has_segment(key)
