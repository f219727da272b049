"""The worker with a graphics card, under a fake client."""

import errno
import random
import shutil
import socket
from pathlib import Path

import pytest
from pymw_worker.boinc.exit_codes import INIT_FAILURE
from pymw_worker.boinc.init_data import InitData
from pymw_worker.gpu import cards as described
from pymw_worker.gpu.cards import Card

from tests.support.waiting import wait_for
from tests.worker.conftest import jobs  # noqa: F401
from tests.worker.job import RETURN, Jobs, alive

pytestmark = pytest.mark.slow

SECOND = {"gpu_type": "ATI", "gpu_device_num": 1, "gpu_opencl_dev_index": 0}
OPENCL = ("opencl", 0)
WAIT = """
import os, time
from pymw_worker import checkpoint
def task():
    if checkpoint.load(False):
        return "continued"
    checkpoint.save(True)
    with open("../pid", "w") as file:
        file.write("%d\\n" % os.getpid())
    time.sleep(600)
"""
READ = """
def task(path):
    try:
        return open(path).read()
    except OSError as refusal:
        return refusal.errno
"""
REACH = """
import os, socket
def task(drivers, kind):
    def error(function, *values):
        try:
            function(*values)
        except OSError as refusal:
            return refusal.errno
    return error(os.listdir, drivers), error(socket.socket, socket.AF_UNIX, kind), error(socket.socket)
"""


@pytest.fixture
def forks() -> bool:
    return False


def test_a_task_that_stays_in_memory_while_suspended_frees_its_card(jobs: Jobs, cards: Path) -> None:  # noqa: F811
    """Clients suspend like this while other programs use the processors."""
    job = jobs(WAIT, gpu=OPENCL, fields=SECOND)
    job.start()
    assert job.client is not None
    pid = int(job.until("pid"))
    job.client.send("<suspend/>")
    wait_for(lambda: not alive(pid), "the task's process to end", 30)
    assert not job.ended()
    job.client.send("<resume/>")
    assert (job.wait(), job.value()) == (0, "continued")
    assert (job.log().facts["gpu-device"], job.log().facts["restarts"]) == ("ATI 1", "1")


@pytest.mark.parametrize(
    ("gpu", "fields", "source", "words"),
    [
        (OPENCL, {"gpu_device_num": -1}, RETURN, "for OpenCL: it has been given none"),
        (OPENCL, {**SECOND, "gpu_device_num": 2}, RETURN, "no driver has the card ATI 2 (found: T"),
        (("cuda", 0), {**SECOND, "gpu_type": "NVIDIA"}, RETURN, "for CUDA: "),
        (("opencl", 10**10), SECOND, RETURN, "has only 2147483648 of 10000000000 bytes"),
        (OPENCL, SECOND, "def task(): raise RuntimeError('clFinish failed: OUT_OF_RESOURCES')", "has failed"),
    ],
)
def test_a_missing_or_failing_card_is_the_computer_s_fault(
    jobs: Jobs,  # noqa: F811
    cards: Path,
    gpu: tuple[str, int],
    fields: dict[str, object],
    source: str,
    words: str,
) -> None:
    job = jobs(source, gpu=gpu, fields=fields)
    assert job.run() == INIT_FAILURE
    assert words in job.outcome().message


def test_a_driver_that_crashes_is_the_computer_s_fault(
    jobs: Jobs,  # noqa: F811
    cards: Path,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    # The loader maps a library's parts without comparing them with the size of the file.
    (tmp_path / "cut.so").write_bytes((cards / "0libRusticlOpenCL.so.1").read_bytes()[:100_000])
    (folder := tmp_path / "vendors").mkdir()
    (folder / "cut.icd").write_text(f"{(tmp_path / 'cut.so').rename(folder / 'cut.so')}\n")
    monkeypatch.setenv("OCL_ICD_VENDORS", str(folder))
    job = jobs(RETURN, gpu=OPENCL, fields=SECOND)
    assert job.run() == INIT_FAILURE
    assert "the driver was killed by signal" in job.outcome().message


def test_the_sandbox_is_wider_only_for_a_task_that_asks_for_a_card(jobs: Jobs, cards: Path) -> None:  # noqa: F811
    offline = errno.ENETUNREACH
    for gpu, errors in ((OPENCL, (None, None, offline)), (None, (errno.EACCES, offline, offline))):
        job = jobs(REACH, str(cards), int(socket.SOCK_SEQPACKET), gpu=gpu, fields=SECOND)
        assert (job.run(), job.value()) == (0, errors)


def test_a_driver_is_found_by_the_library_path_of_the_client(
    jobs: Jobs,  # noqa: F811
    cards: Path,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    home, vendors = tmp_path / "home", tmp_path / "vendors"
    home.mkdir()
    vendors.mkdir()
    shutil.copy(cards / "0libRusticlOpenCL.so.1", home / "libdriver.so.1")
    (home / "secret").write_text("private")
    (vendors / "driver.icd").write_text("libdriver.so.1\n")
    monkeypatch.setenv("OCL_ICD_VENDORS", str(vendors))
    monkeypatch.setenv("LD_LIBRARY_PATH", str(home))
    job = jobs(READ, str(home / "secret"), gpu=OPENCL, fields={**SECOND, "gpu_device_num": 0})
    assert job.run() == 0 and job.value() in (errno.EACCES, errno.ENOENT)  # the latter without Landlock
    assert job.log().facts["gpu"].startswith("Testpipe")


@pytest.mark.parametrize("name", ["apple_gpu", "Apple", "Apple M1"])
def test_apple_s_card_is_found_by_the_name_that_any_client_gives_it(name: str) -> None:
    fields = {"gpu_type": name, "gpu_device_num": 0, "gpu_opencl_dev_index": 0}
    wanted = described.of_client(InitData("\n".join(f"<{k}>{v}</{k}>" for k, v in fields.items())))
    card = Card(described.type_of("Apple"), 0)
    assert described.choose([card], wanted) is card


def test_a_small_vendor_s_cards_differ_by_their_opencl_index() -> None:
    fields = {"gpu_type": "Mesa/X.org", "gpu_device_num": 0, "gpu_opencl_dev_index": 1}
    wanted = described.of_client(InitData("\n".join(f"<{k}>{v}</{k}>" for k, v in fields.items())))
    found = [Card("ATI", 0), Card("ATI", 1), Card("Mesa/X.org", 0), Card("Mesa/X.org", 1)]
    assert described.choose(found, wanted) is found[3]


def test_cuda_sees_only_the_assigned_one_of_the_cards_that_the_client_sees() -> None:
    for card, visible, shown in (("NVIDIA", "", "1"), ("NVIDIA", "4,GPU-ab", "GPU-ab"), ("ATI", "4,5", "-1")):
        variables = described.environment(Card(card, 1), {"CUDA_VISIBLE_DEVICES": visible})
        assert variables["CUDA_VISIBLE_DEVICES"] == shown


def test_a_card_s_line_is_read_back_and_other_lines_raise_nothing() -> None:
    chance = random.Random(1)
    for _ in range(1000):
        noise, name = (
            "".join(chance.choices(" 01aF%=\\\r\n\0é€😀", k=chance.randrange(30))) for _ in range(2)
        )
        described.parse(f"card {noise}")
        card = Card(name, 1, chance.randrange(2**40), name, name, {"A": name})
        assert vars(described.parse(card.line())) == vars(card)
