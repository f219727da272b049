"""Rounds with new weights have one code bundle, and the project deletes what earlier rounds have left."""

import operator
import random
import time
from contextlib import closing, suppress
from functools import partial
from types import SimpleNamespace

import pymw
import pytest
from pymw.boinc.protocol.backend import Job, NotStaged
from pymw.boinc.protocol.job_defaults import Demand
from pymw.boinc.remote.account_key import VARIABLE
from pymw.boinc.remote.backend import RemoteBackend
from pymw.boinc.remote.rpc import Rpc
from pymw.interfaces.boinc.blobs import StagedBlobs
from pymw.interfaces.boinc.collected import CollectedJobs
from pymw.programs.large_data.blob_files import BlobFile
from pymw.programs.large_data.blobs import Blob
from pymw_server.embedded.records import input_files
from pymw_worker.formats import container

from tests.master.interfaces.tasks import SOON
from tests.remote.conftest import opened
from tests.support.soak import more
from tests.support.waiting import wait_for

TABLE = random.Random(1).randbytes(1_500_000)


def prepare():
    global OFFSET  # noqa: PLW0603
    OFFSET = 1000


def pick(weights, number):
    value = TABLE[number] + weights[0] + OFFSET
    weights[0] = 255  # no other call may see this
    return value


def megabytes_of_inputs(site):
    """Return the sizes of a program's files, apart from the arguments of jobs."""
    paths = [
        *site.project.folder.glob("download/*/*bundle_*"),
        *site.project.folder.glob("download/*/data_*"),
    ]
    sizes = {}
    for path in paths:
        with suppress(FileNotFoundError):
            sizes[path] = round(path.stat().st_size / 1e6, 1)
    return sizes


@pytest.mark.slow
@pytest.mark.parametrize("by_url", [True, *more(False)])
def test_rounds_with_new_weights_have_one_bundle_and_fill_no_disk(site, by_url, monkeypatch):
    monkeypatch.setattr("pymw.interfaces.boinc.blobs._TIMES_ITS_SIZE", 1)  # for fewer rounds
    monkeypatch.setattr("pymw.interfaces.packing.calls_per_job.Sizes.next", lambda *_: 2)
    before = megabytes_of_inputs(site)
    project = site.url if by_url else site.project.folder

    def new_inputs():
        return {path: size for path, size in megabytes_of_inputs(site).items() if path not in before}

    with pymw.Pool(initializer=prepare, interface="boinc", project=project) as pool:
        for step in range(5):
            weights = bytearray([step]) + random.Random(step).randbytes(200_000)
            values = pool.map_async(partial(pick, weights), range(3)).get(SOON)
            assert values == [value + step + 1000 for value in TABLE[:3]]
        # The thread that has submitted a round releases older weights afterwards, and values don't wait.
        wait_for(lambda: list(new_inputs().values()).count(0.2) <= 3, "their release", tell=new_inputs)
        sizes = new_inputs()
    bundles = [path for path in sizes if "function" in container.read(str(path), "bundle").members]
    assert len(bundles) == 1
    assert sorted(size for path, size in sizes.items() if path not in bundles) == [0.2, 0.2, 0.2, 1.5]


@pytest.mark.slow
@pytest.mark.parametrize("by_url", [False, *more(True)])
def test_rounds_go_on_when_a_full_server_removes_their_data_in_between(site, by_url, monkeypatch):
    monkeypatch.setattr(input_files, "HEADROOM", 10**18)
    table = random.Random(by_url).randbytes(1_700_000)
    with pymw.Master("boinc", site.url if by_url else site.project.folder) as master:
        for number in range(3):
            assert master.submit(partial(operator.getitem, table), number).result(SOON) == table[number]
            wait_for(lambda: 1.7 not in megabytes_of_inputs(site).values(), "the table to give way", SOON)


def gradient(weights):
    return weights[::-1]


def has_file_of_job(site, nbytes):
    """Return whether a result or arguments have about this size. End stays, which keep their own results."""
    for client in site.clients:
        client.tell("<quit/>")
    paths = [*site.project.folder.glob("upload/*/*"), *site.project.folder.glob("download/*/*arguments_*")]
    for path in paths:
        with suppress(FileNotFoundError):
            if nbytes <= path.stat().st_size < nbytes + 5000:
                return True
    return False


@pytest.mark.slow
@pytest.mark.parametrize(("by_url", "has_run"), [(False, True), (True, False)])
def test_collected_results_and_their_arguments_go_while_the_program_runs(site, tmp_path, by_url, has_run):
    project = site.url if by_url else site.project.folder
    with pymw.Master("boinc", project, run=tmp_path / "run" if has_run else None) as master:
        weights = random.Random(89).randbytes(80_000 if by_url else 90_000)
        assert master.submit(gradient, weights).result(SOON) == weights[::-1]
        wait_for(
            lambda: not has_file_of_job(site, len(weights)), "the project to delete the job's files", SOON
        )


class Run:
    def __init__(self, *handles):
        self.handles = handles

    def wanted(self):
        return self.handles


def test_a_job_is_released_only_when_its_run_has_saved_all_calls_and_until_the_project_agrees(monkeypatch):
    monkeypatch.setattr("pymw.interfaces.boinc.collected._PAUSE", 0)
    asked = []
    collected = CollectedJobs(
        SimpleNamespace(is_embedded=True, release_jobs=lambda names: asked.append(names) or names[:1])
    )
    collected.add(["b_1", "b_2", "b_3", "b_4"])
    for run in (Run("b_1:7", "b_2"), Run("b_1:7"), None, None, None):
        collected.release(run)
    assert asked == [["b_3", "b_4"], ["b_4", "b_2"], ["b_2", "b_1"], ["b_1"]]


def test_a_job_that_has_failed_stays_while_its_copy_runs():
    collected = CollectedJobs(SimpleNamespace(release_jobs=lambda names: names))
    collected.add(["b_1", "b_2"])
    assert collected.release(None, unfinished={"b_1"}) == ["b_2"]
    assert collected.release(None) == ["b_1"]


def test_only_a_run_that_answers_slowly_twice_puts_off_the_next_question(monkeypatch):
    clock = SimpleNamespace(now=0.0)
    monkeypatch.setattr("pymw.interfaces.boinc.collected.time", SimpleNamespace(monotonic=lambda: clock.now))
    durations = [0.0, 5.0, 0.0, 5.0, 5.0, 0.0]

    def wanted():
        clock.now += durations.pop(0)
        return ["b_1"]

    collected, run = CollectedJobs(None), SimpleNamespace(wanted=wanted)
    collected.add(["b_1"])
    for _ in range(10):
        collected.release(run)
    assert durations == [0.0]
    clock.now += 100
    collected.release(run)
    assert not durations


def test_jobs_that_the_project_still_needs_take_turns_and_hold_up_no_others():
    asked = []

    def release_jobs(names):
        asked.extend(names)
        return [name for name in names if name.startswith("new")]

    collected = CollectedJobs(SimpleNamespace(release_jobs=release_jobs))
    needed = {f"needed_{number}" for number in range(1000)}
    collected.add(needed)
    collected.release(None)
    asked.clear()
    for number in range(5):
        collected.add([f"new_{number}"])
        assert collected.release(None) == [f"new_{number}"]
    assert len(asked) == 1005 and needed < set(asked)


def test_a_stock_server_is_asked_to_keep_large_data_only_briefly(idle, monkeypatch):
    monkeypatch.setenv("PYMW_ACCOUNT_KEY", idle.key)
    asked = []
    monkeypatch.setattr(Rpc, "absent_files", lambda _, names, until: asked.append(until - time.time()) or [])
    with closing(RemoteBackend(idle.url)) as backend:
        backend._blob_uploads.upload({"data": b""})
        backend._submission.upload({"code": b""})
    assert 0 < asked[0] <= 3600 and asked[1] > 30 * 86_400


class Project:
    """Stages files, and keeps those that another program needs."""

    is_embedded = True

    def __init__(self):
        self.files, self.of_others, self.uploads = set(), set(), 0

    def stage_blobs(self, data, batch):
        self.uploads += 1
        name = next(iter(container.read(data, "bundle").members))
        self.files.add(name)
        return name

    def release_blobs(self, names, batch):
        self.files -= set(names) - self.of_others
        return set(names) - self.of_others


def file_of(number, size, is_shared=True):
    return BlobFile((Blob(bytes(size), f"{number:064x}"),), is_shared)


def test_a_hundred_rounds_leave_few_files_but_all_that_unfinished_jobs_name():
    project = Project()
    staged = StagedBlobs(project)
    rarely_used = staged.stage(file_of(1000, 5000), "batch_0", "").name
    of_late_job = staged.stage(file_of(1001, 100), "batch_late", "").name
    project.of_others.add(staged.stage(file_of(1002, 100), "batch_0", "").name)
    for number in range(1, 101):
        job = f"batch_{number}"
        assert staged.stage(file_of(number, 100), job, "").lifetime == 900
        assert staged.stage(file_of(2000 + number, 100, is_shared=False), job, "").lifetime == 0
        staged.release_unused({job, "batch_late"})
        assert {rarely_used, of_late_job, *project.of_others} <= project.files
    assert (len(project.files), project.uploads) == (3 + 2 + 5, 203)
    project.of_others.clear()
    staged.release_unused(())
    assert len(project.files) == 1 + 5


@pytest.mark.parametrize(("count", "is_shared", "again"), [(7, True, 1), (30, True, 24), (7, False, 6)])
def test_arrays_that_are_used_in_turn_stay_once_one_has_come_back(count, is_shared, again):
    project, uploads = Project(), []
    staged = StagedBlobs(project)
    for _ in range(4):
        for number in range(count):
            job = f"batch_{len(uploads)}{number}"
            staged.stage(file_of(number, 800, is_shared), job, "")
            if staged.has_new:
                staged.release_unused({job})
        uploads.append(project.uploads)
    assert uploads == [count, *[count + again] * 3]
    for number in range(100, 200):  # the program has moved on
        staged.stage(file_of(number, 800), "batch_last", "")
        staged.release_unused(())
    assert len(project.files) <= count + 1


@pytest.mark.parametrize(
    ("is_embedded", "megabytes", "calls", "is_kept"),
    [(True, 8, 1, False), (True, 8, 2, True), (True, 1, 1, True), (False, 8, 1, True)],
)
def test_no_first_call_waits_for_a_client_because_of_a_guess(is_embedded, megabytes, calls, is_kept):
    project = Project()
    project.is_embedded = is_embedded
    file = file_of(1, megabytes << 20, is_shared=False)
    file.blobs[0].calls = calls
    assert bool(StagedBlobs(project).stage(file, "batch_1", "").lifetime) == is_kept


def test_volunteers_keep_data_longer_that_a_program_keeps_using(monkeypatch):
    staged, lifetimes = StagedBlobs(Project()), []
    for now in (0, 800, 1000, 80_000, 10**7):
        monkeypatch.setattr(
            "pymw.interfaces.boinc.blobs.time", type("Clock", (), {"monotonic": lambda now=now: now})
        )
        lifetimes.append(staged.stage(file_of(1, 100), "batch_1", "").lifetime)
    assert lifetimes == [900, 900, 3600, 230_400, 14 * 86_400]


def test_a_project_says_by_a_number_that_it_lacks_an_input_file(tmp_path, packages, monkeypatch):
    with opened(tmp_path, packages, 0) as site:
        monkeypatch.setenv(VARIABLE, site.key)
        with closing(RemoteBackend(site.url)) as backend, pytest.raises(NotStaged):
            backend.submit([Job("pymw_a_0", "removed_meanwhile", b"x", "", Demand())], "pymw_a")
