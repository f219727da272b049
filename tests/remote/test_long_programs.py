"""A program that runs for long leaves a bounded trace, and works on a disk that takes few files."""

import gc
import os
import shutil
import subprocess
import tempfile

import pymw
import pytest
from pymw.boinc.remote.account_key import VARIABLE
from pymw_server.embedded import spare_files
from pymw_server.embedded.http.uploads import LATER, UploadHead, UploadRefused, Uploads
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project
from pymw_server.embedded.records import collected

from tests.embedded.conftest import served
from tests.master.interfaces.tasks import SOON
from tests.remote.conftest import quick
from tests.remote.volunteers import volunteers
from tests.support.require import require
from tests.support.soak import more
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow

RECENT = 3


def invert(number):
    return 1 / number


def count(project, table):
    with project._reading() as db:
        return db.execute(f"SELECT count(*) FROM {table}").fetchone()[0]


@pytest.mark.parametrize(
    ("by_url", "has_run"), [(False, False), (True, True), *more((False, True), (True, False))]
)
def test_values_failures_and_cancelled_calls_go_while_the_program_runs(
    site, tmp_path, monkeypatch, by_url, has_run
):
    monkeypatch.setattr(collected, "RECENT_JOBS", RECENT)
    monkeypatch.setattr(collected, "RECENT_FAILURES", 1)
    project = site.project
    interface = pymw.BOINCInterface(site.url if by_url else project.folder)
    with pymw.Master(interface, run=tmp_path / "run" if has_run else None) as master:
        for number in range(1, 13):
            assert master.submit(invert, number).result(SOON) == 1 / number
            if number % 4 == 0:
                assert isinstance(master.submit(invert, str(number)).exception(SOON), TypeError)
                unfit = master.options(memory=10**13).submit(invert, -number)
                wait_for(lambda: project.counts().results_unsent, "its job", SOON)
                unfit.cancel()
                wait_for(lambda: not project.counts().results_unsent, "its cancellation", SOON)
        # Also the first job, which holds the function's totals, and the job that stays.
        most = RECENT + 1 + 2
        wait_for(lambda: count(project, "workunit") <= most, "the project to delete jobs", SOON)
        assert count(project, "batch") <= most
        assert project.counts().workunits == 18
        if by_url:
            states = interface._backend._jobs
            wait_for(lambda: len(states._status) <= 1, "the program to forget its jobs", SOON)
            assert len(states._batches) <= 1
            # The program counts a cancelled job only when the project's reply has arrived.
            wait_for(lambda: interface.get_status()["failed"] >= 3, "the last cancellation's reply", SOON)
            assert (interface.get_status()["done"], interface.get_status()["failed"]) == (15, 3)


@pytest.fixture
def disk(tmp_path):
    folder = tmp_path / "disk"
    folder.mkdir()
    mounted = subprocess.run(["mount", "-t", "tmpfs", "tmpfs", folder], check=False).returncode == 0
    require(mounted, "to mount a tmpfs, as root")
    yield folder
    subprocess.run(["umount", "--lazy", folder], check=True)


def create(disk):
    return Project.create(disk / "lab", name="Lab", url="http://127.0.0.1:8080/pymw/", unsigned=True)


def leave_room(disk, files):
    status = os.statvfs(disk)
    limit = status.f_files - status.f_ffree + files
    subprocess.run(["mount", "-o", f"remount,nr_inodes={limit}", disk], check=True)


@pytest.mark.parametrize("by_url", [False, True])
def test_a_program_submits_more_calls_at_once_than_the_disk_takes_files(
    disk, tmp_path, packages, monkeypatch, by_url
):
    with create(disk) as project:
        project.add_version(packages.get("x86_64-pc-linux-gnu", "none"))
        monkeypatch.setenv(VARIABLE, project.owner_key())
        with quick(), served(project) as port:
            url = f"http://127.0.0.1:{port}/pymw/"
            with pymw.Master("boinc", url if by_url else project.folder) as master:
                leave_room(disk, 20)
                futures = [master.submit(invert, number) for number in range(1, 61)]
                wait_for(lambda: os.statvfs(disk).f_ffree < 10, "the disk to fill up", SOON)
                with volunteers(url, project.owner_key(), 1, tmp_path, True):
                    assert [future.result(SOON) for future in futures] == [1 / n for n in range(1, 61)]


def test_a_program_cancels_the_calls_that_fill_the_disk(disk):
    with create(disk) as project, quick(), pymw.Master("boinc", project.folder, environment=False) as master:
        future = master.submit(invert, 1)
        wait_for(lambda: project.counts().results_unsent, "its job", SOON)
        for spare in list(Layout(project.folder).spare.iterdir())[:100]:  # results have used their room
            spare.unlink()
        (Layout(project.folder).spare / str(spare_files.FILES - 1)).unlink(missing_ok=True)
        leave_room(disk, 0)
        future.cancel()
        wait_for(lambda: os.statvfs(disk).f_ffree, "the project to delete its arguments", SOON)


def test_a_project_opens_and_says_what_is_wrong_on_a_disk_that_takes_no_file(disk):
    create(disk).close()
    leave_room(disk, 0)
    with Project.open(disk / "lab") as project:
        with pytest.raises(pymw.errors.ProjectError, match="takes no more files"):
            project.stage(b"code", "bundle")
        assert "takes no more files (No space left on device)" in project.problems()[0]
        leave_room(disk, 10)
        project.stage(b"code", "bundle")
    assert len(list(Layout(disk / "lab").spare.iterdir())) == spare_files.FILES


def test_a_result_is_put_off_when_even_the_spare_files_are_gone(disk):
    create(disk).close()
    layout = Layout(disk / "lab")
    shutil.rmtree(layout.spare)
    leave_room(disk, 0)
    upload = Uploads(layout).begin(UploadHead("job_0_r1_0", 5, "", offset=0))
    with pytest.raises(UploadRefused, match="disk is full") as refusal:
        upload.write(b"value")
    assert refusal.value.status == LATER


def test_a_run_on_a_disk_that_takes_no_file_names_that_cause(disk):
    with pymw.Master("multicore", run=disk / "run", max_workers=1) as master:
        master.submit(invert, 1).result(SOON)
    for files in range(3):
        leave_room(disk, files)
        with pytest.raises(pymw.errors.RunError, match="No space left on device"):
            pymw.Master("multicore", run=disk / "run", max_workers=1).close()


def test_generic_names_a_temporary_directory_that_takes_no_file(disk, monkeypatch):
    monkeypatch.setattr(tempfile, "tempdir", str(disk))
    with pymw.Master("generic", max_workers=1) as master:
        master.submit(invert, 1).result(SOON)
        leave_room(disk, 0)
        with pytest.raises(pymw.errors.InterfaceError, match="temporary directory: No space left"):
            master.submit(abs, -1).result(SOON)
        leave_room(disk, 100)
        assert master.submit(abs, -1).result(SOON) == 1


def test_a_program_by_url_names_a_temporary_directory_that_takes_no_file(site, disk, monkeypatch):
    monkeypatch.setattr(tempfile, "tempdir", str(disk))
    leave_room(disk, 0)
    with pytest.raises(pymw.errors.PyMWError, match=f"{disk}.*No space left on device"):
        pymw.BOINCInterface(site.url)
    gc.collect()  # an open connection would warn now, and not in a later test
