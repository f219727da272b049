"""A real client that may delete no link, as under SELinux on Fedora. tests/machines has a real policy."""

import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pymw
import pytest
from pymw_packager.client_process import dies_with_us
from pymw_server.embedded.volunteer import Volunteer

from tests.embedded.conftest import Lab, opened
from tests.embedded.control import executing, kept_from_work
from tests.support.packages import Packages
from tests.support.soak import rounds
from tests.support.waiting import wait_for

pytestmark = [pytest.mark.slow, pytest.mark.fault("the client may delete no link in a slot")]

SECONDS = 300
# The client's applications are unconfined, so they don't inherit this library.
ONLY_FILES = r"""
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

__attribute__((constructor)) static void only_here(void) { unsetenv("LD_PRELOAD"); }

int unlink(const char *path) {
    struct stat status;
    int is_confined = strstr(path, "slots/") || strstr(path, "projects/");
    if (is_confined && lstat(path, &status) == 0 && !S_ISREG(status.st_mode)) {
        errno = EACCES;
        return -1;
    }
    return unlinkat(AT_FDCWD, path, 0);
}
"""


@pytest.fixture(scope="module")
def confined(tmp_path_factory: pytest.TempPathFactory) -> list[str]:
    """The prefix that runs a client under the rule."""
    folder = tmp_path_factory.mktemp("rule")
    (folder / "rule.c").write_text(ONLY_FILES)
    compiler = [sys.executable, "-m", "ziglang", "cc", "-mcpu=baseline", "-shared", "-fPIC", "-O2", "-s"]
    subprocess.run([*compiler, "-o", "rule.so", "rule.c"], cwd=folder, check=True)
    return [*dies_with_us(), "env", f"LD_PRELOAD={folder / 'rule.so'}"]


@contextmanager
def programmed(folder: Path, packages: Packages, **settings: object) -> Iterator[tuple[Lab, pymw.Master]]:
    with (
        opened(folder, packages, signed=True, **settings) as lab,
        lab.explaining(),
        pymw.Master("boinc", project=lab.project.folder, portable=True) as master,
    ):
        yield lab, master


def leave_links(number):
    import os
    import tempfile

    os.symlink("nowhere", tempfile.mkdtemp(dir=".") + "/link")  # noqa: PTH211
    os.mkfifo(tempfile.mkdtemp() + "/pipe")
    return number


def save_and_wait():
    """Return only after a restart from the checkpoint."""
    import os
    import time

    from pymw_worker import checkpoint

    if checkpoint.load(False):
        return os.readlink("link")  # noqa: PTH115
    os.symlink("of the first start", "link")  # noqa: PTH211
    checkpoint.save(True)
    time.sleep(3600)
    return "no restart"


def running_job(client: Volunteer) -> str:
    (init_data,) = client.folder.glob("slots/*/init_data.xml")
    return init_data.read_text().split("<result_name>")[1].partition("<")[0]


def preempt(client: Volunteer) -> str:
    """Wait until the only job has a checkpoint, and take it out of memory. Return its name."""
    wait_for(lambda: any(client.folder.glob("slots/*/*.sav")), "the checkpoint", SECONDS)
    name = running_job(client)
    assert client.answer("--project", client.url, "suspend") is not None
    client.stop()  # or it would leave so young a job in memory
    client.start()
    assert "UNINITIALIZED" in client.tasks()
    return name


def links_in_slots(client: Volunteer) -> list[str]:
    command = ["find", "slots", "!", "-type", "f", "!", "-type", "d"]
    return subprocess.run(
        command, cwd=client.folder, capture_output=True, text=True, check=False
    ).stdout.split()


def test_many_jobs_use_few_slots_and_a_preempted_one_keeps_its_checkpoint(
    boinc_client: None, packages: Packages, confined: list[str], tmp_path: Path
) -> None:
    count = rounds(6, 150)
    # A client asks a project for no work while one of its jobs is suspended, so there are two projects.
    # A stay would run all calls in one slot.
    with (
        programmed(tmp_path / "long", packages) as (lab, patient),
        programmed(tmp_path / "short", packages, stay_seconds=0) as (busy_lab, busy),
    ):
        client = lab.add_client(prefix=confined)
        long = patient.submit(save_and_wait)
        preempt(client)
        account = busy_lab.project.settings.url, busy_lab.project.volunteer_key()
        assert client.answer("--project_attach", *account) is not None
        futures = [busy.submit(leave_links, number) for number in range(count)]
        assert [future.result(SECONDS) for future in futures] == list(range(count))
        assert client.log().count("Starting task") >= count + 1
        assert len(list(client.folder.glob("slots/*"))) <= 3
        assert client.answer("--project", client.url, "resume") is not None
        assert long.result(SECONDS) == "of the first start"


def test_neither_a_stay_nor_an_abort_without_a_process_costs_a_slot(
    boinc_client: None, packages: Packages, confined: list[str], tmp_path: Path
) -> None:
    with programmed(tmp_path, packages) as (lab, master):
        client = lab.add_client(prefix=confined)
        aborted = master.submit(save_and_wait)
        name = preempt(client)
        aborted.cancel()
        client.answer("--task", client.url, name, "abort")  # unless the project was quicker
        assert client.answer("--project", client.url, "resume") is not None
        client.update()

        for submitter in (master, master, master.options(keep_process=True)):
            assert submitter.submit(leave_links, 1).result(SECONDS) == 1
        assert (client.folder / "slots/1/pymw_stay").exists(), "the rule has kept the client from slot 0"
        with kept_from_work(client):
            wait_for(lambda: not executing(client), "the end of the stay", SECONDS)
            assert links_in_slots(client) == []

        assert master.submit(leave_links, 2).result(SECONDS) == 2
        guest = master.submit(save_and_wait)
        wait_for(lambda: any(client.folder.glob("slots/*/pymw_stay/job/*.sav")), "the guest", SECONDS)
        with kept_from_work(client):
            assert client.answer("--task", client.url, running_job(client), "abort") is not None
            wait_for(lambda: not any(client.folder.glob("slots/*/init_data.xml")), "the abort", SECONDS)
            assert links_in_slots(client) == []
            guest.cancel()
