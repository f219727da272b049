"""A job that has ended leaves nothing in its slot that a client under SELinux cannot delete."""

import os
import signal
from pathlib import Path

import pytest
from pymw_worker import names
from pymw_worker.boinc.slot import Slot
from pymw_worker.supervisor import slot_links

from tests.worker.job import RETURN, Job, Jobs
from tests.worker.signing import TASK, TRUST, sign_files

pytestmark = pytest.mark.fault("the client may delete no link in a slot")

LINKS = """
import os, socket, time
from pymw_worker import checkpoint
def task(ending):
    if checkpoint.load(False):
        return os.readlink("deep/er/link")
    os.makedirs("deep/er")
    os.mkdir("locked")
    for folder in ("deep/er", "locked", os.environ["TMPDIR"]):
        os.symlink("/usr", folder + "/link")
        os.mkfifo(folder + "/pipe")
    socket.socket(socket.AF_UNIX).bind("socket")
    checkpoint.save(True)
    os.chmod("locked", 0)
    open("../ready", "w").write("yes\\n")
    time.sleep(600 if ending == "waits" else 0)
    if ending == "dies":
        os._exit(1)
    return 1 / (ending != "raises")
"""


def links_in(folder: Path) -> list[str]:
    """Return all below a folder that is neither a plain file nor a folder."""
    paths = [Path(parent, name) for parent, folders, files in os.walk(folder) for name in folders + files]
    links = [path for path in paths if path.is_symlink() or not (path.is_file() or path.is_dir())]
    return sorted(str(path.relative_to(folder)) for path in links)


def started(jobs: Jobs, ending: str, first: str = "") -> Job:
    job = jobs(LINKS, ending)
    sign_files(job)
    job.start(*TRUST, *TASK, first=first)
    return job


@pytest.mark.slow
@pytest.mark.parametrize(("ending", "status"), [("returns", 0), ("raises", 0), ("dies", 195), ("waits", 194)])
def test_a_job_that_has_ended_leaves_only_files_and_folders(jobs: Jobs, ending: str, status: int) -> None:
    job = started(jobs, ending)
    job.until("ready")
    if ending == "waits":
        assert job.client and names.STATE in links_in(job.slot)
        job.client.send("<abort/>")
    assert job.wait() == status
    assert links_in(job.slot) == []


@pytest.mark.slow
@pytest.mark.parametrize("stop", ["quit", "SIGTERM", "SIGKILL"])
def test_a_job_that_will_start_again_keeps_its_links_beside_other_jobs(jobs: Jobs, stop: str) -> None:
    job = started(jobs, "waits")
    job.until("ready")
    assert job.client and job.process
    if stop == "quit":
        job.client.send("<quit/>")
    else:
        job.process.send_signal(getattr(signal, stop))
    job.wait()
    slot_links.remove_abandoned(slot_beside(job.slot))
    assert job.run(*TRUST, *TASK) == 0
    assert job.value() == "/usr"


@pytest.mark.slow
def test_the_state_outlasts_the_finish_file_and_a_restart_removes_it(jobs: Jobs) -> None:
    dies = "import os, pymw_worker.boinc.slot as s;f=s.Slot.finish;s.Slot.finish=lambda x:f(x) or os._exit(9)"
    job = started(jobs, "returns", first=dies)
    assert job.wait() == 9 and names.STATE in links_in(job.slot)
    assert job.run(*TRUST, *TASK) == 0
    assert job.value() == 1 and links_in(job.slot) == []


def slot_beside(other: Path) -> Slot:
    """Return the slot of a new job."""
    (folder := other.with_name("99")).mkdir(parents=True)
    (folder / "init_data.xml").touch()
    return Slot(str(folder))


def lay_out(slot: Path, *entries: str) -> list[str]:
    """Make links, and plain files for names with "=" before them. Return the links."""
    for entry in entries:
        path = slot / entry.removeprefix("=")
        path.parent.mkdir(parents=True, exist_ok=True)
        if entry.startswith("="):
            path.touch()
        else:
            path.symlink_to(slot.parents[1] / "projects")
    return links_in(slot)


ABANDONED = [
    ["pymw_state"],
    ["pymw_state", "pymw_state.17.pymw-tmp", "w5hd2rna.tsk/a/data.csv"],
    ["pymw_task/data.csv"],
    ["pymw_stay/job/pymw_state", "k3x7qp2m.kpt/pymw_scratch/pymw_programs/solver"],
    ["w5hd2rna.tsk/data.csv"],
]
OF_OTHERS = [
    ["pymw_state", "=init_data.xml"],
    ["pymw_state", "=k3x7qp2m.sav"],
    ["pymw_state", "w5hd2rna.tsk/link", "=w5hd2rna.tsk/deep/file"],
    ["input"],
    ["shared/input"],
    ["pymw_state", "input"],
    ["pymw_state", "shared/input"],
]


@pytest.mark.slow
def test_a_job_frees_only_the_slots_that_the_client_has_emptied(jobs: Jobs) -> None:
    job = jobs(RETURN)
    slots = [job.slot.with_name(str(number + 1)) for number in range(len(ABANDONED + OF_OTHERS))]
    before = [lay_out(slot, *entries) for slot, entries in zip(slots, ABANDONED + OF_OTHERS, strict=True)]
    (job.project / "seal").symlink_to("nowhere")
    elsewhere = job.slot.parents[1] / "moved/slot"
    lay_out(elsewhere, "pymw_state")
    job.slot.with_name("50").symlink_to(elsewhere)
    assert job.run() == 0
    assert [links_in(slot) for slot in slots] == [[]] * len(ABANDONED) + before[len(ABANDONED) :]
    assert links_in(job.project) == ["seal"] and links_in(elsewhere) == ["pymw_state"]


def test_the_links_of_a_job_that_starts_meanwhile_stay(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    slot, remove = tmp_path / "slots/0", slot_links._remove
    lay_out(slot, "pymw_state")
    os.utime(slot / "pymw_state", (1, 1), follow_symlinks=False)

    def after_a_pause(folder: str, links: object) -> None:
        (slot / "pymw_state").unlink()
        lay_out(slot, "pymw_state", "=init_data.xml")
        remove(folder, links)

    monkeypatch.setattr(slot_links, "_remove", after_a_pause)
    origin = Path.cwd()
    slot_links.remove_abandoned(slot_beside(slot))
    assert (slot / "init_data.xml").exists() and links_in(slot) == ["pymw_state"]
    assert Path.cwd() == origin
