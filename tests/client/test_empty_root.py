"""The 32-bit package on a system without a Python, C library or shell, only with its own files."""

import shutil
from pathlib import Path

import pytest

from tests.client import jobs
from tests.client.slot import Slot
from tests.support.chroot import Chroot
from tests.support.packages import Packages, log_facts, value_in
from tests.support.waiting import wait_for


@pytest.fixture
def app_version(empty_chroot: Chroot, packages: Packages) -> Path:
    return packages.get("i686-pc-linux-gnu")


@pytest.mark.fault("no Python on the machine")
def test_the_payload_computes_the_value_in_an_empty_root(empty_chroot: Chroot, app_version: Path) -> None:
    slot = Slot(empty_chroot, app_version, jobs.total, [20, 22])
    with slot.started() as process:
        assert slot.finish(process) == 0, slot.client.read("stderr.txt")
    assert slot.client.read("boinc_finish_called").startswith("0")
    assert value_in(slot.project / "pymw_result") == 42
    facts = log_facts(slot.project / "pymw_log")
    assert facts["python"].startswith("3.")
    runtimes = [path.name for path in slot.project.glob("pymw_runtime_*") if path.is_dir()]
    assert len(runtimes) == 1, "unpacked in the project folder, once, nothing left beside it"
    slot.client.close()


@pytest.mark.fault("suspended and resumed", "aborted")
def test_suspend_resume_and_abort_reach_the_task(empty_chroot: Chroot, app_version: Path) -> None:
    slot = Slot(empty_chroot, app_version, jobs.count, 1000, 0.05)
    with slot.started() as process:
        client = slot.client
        wait_for(lambda: "<fraction_done>" in client.receive(), "a report", 60)
        wait_for(lambda: client.status()["fraction_done"] > 0, "progress", 30)
        assert client.send("<suspend/>") < 1
        client.receive()
        with pytest.raises(AssertionError, match="in vain for a report"):
            client.status(seconds=3)
        assert client.send("<resume/>") < 1
        assert client.status()["fraction_done"] > 0
        client.send("<abort/>")
        assert slot.finish(process) == 194
    assert client.read("boinc_finish_called") == ""
    client.close()


@pytest.mark.fault("suspended while the runtime is unpacked")
def test_suspend_during_unpacking_takes_effect_afterwards(empty_chroot: Chroot, app_version: Path) -> None:
    slot = Slot(empty_chroot, app_version, jobs.count, 10, 0.05)
    with slot.started() as process:
        client = slot.client
        wait_for(lambda: bool(list(slot.project.glob("*.tmp"))), "the runtime to be unpacked", 30)
        assert client.send("<suspend/>", seconds=60) < 60, "a client kills after 180 s"
        client.receive()
        with pytest.raises(AssertionError, match="in vain for a report"):
            client.status(seconds=2)
        client.send("<resume/>")
        assert slot.finish(process) == 0, client.read("stderr.txt")
    assert value_in(slot.project / "pymw_result") == sum(range(10))
    client.close()


@pytest.mark.fault("quit while the runtime is unpacked")
def test_quit_while_the_runtime_is_unpacked_keeps_the_runtime_for_the_next_start(
    empty_chroot: Chroot, app_version: Path
) -> None:
    slot = Slot(empty_chroot, app_version, jobs.total, [20, 22])
    with slot.started() as process:
        wait_for(lambda: bool(list(slot.project.glob("*.tmp"))), "the runtime to be unpacked", 30)
        assert slot.client.send("<quit/>", seconds=60) < 60, "a client kills after 60 s"
        assert slot.finish(process) == 0
    assert slot.client.read("boinc_finish_called") == ""
    (runtime,) = [path for path in slot.project.glob("pymw_runtime_*") if path.is_dir()]
    unpacked = (runtime / ".pymw_complete").stat().st_mtime_ns
    with slot.started() as process:
        assert slot.finish(process) == 0, slot.client.read("stderr.txt")
    assert (runtime / ".pymw_complete").stat().st_mtime_ns == unpacked
    assert value_in(slot.project / "pymw_result") == 42
    slot.client.close()


@pytest.mark.fault("the runtime is deleted while in use")
def test_a_task_whose_runtime_is_deleted_ends_and_the_next_one_unpacks_it_again(
    empty_chroot: Chroot, app_version: Path
) -> None:
    slot = Slot(empty_chroot, app_version, jobs.count, 20, 0.05)
    for delete in (True, False):
        with slot.started() as process:
            wait_for(lambda: "<fraction_done>" in slot.client.receive(), "a report", 60)
            (runtime,) = [path for path in slot.project.glob("pymw_runtime_*") if path.is_dir()]
            if delete:
                shutil.rmtree(runtime)
            assert slot.finish(process) == 0, slot.client.read("stderr.txt")
        assert value_in(slot.project / "pymw_result") == sum(range(20))
        (slot.path / "boinc_finish_called").unlink()
    assert "Traceback" not in slot.client.read("stderr.txt")
    slot.client.close()
