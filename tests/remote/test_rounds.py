"""Rounds with new weights have one code bundle, and the project deletes the weights of earlier rounds."""

import random
import time
from contextlib import closing
from functools import partial

import pymw
import pytest
from pymw.boinc.remote.backend import RemoteBackend
from pymw.boinc.remote.rpc import Rpc
from pymw.interfaces import boinc_blobs
from pymw.interfaces.boinc_blobs import StagedBlobs
from pymw.programs.large_data.blob_files import BlobFile
from pymw.programs.large_data.blobs import Blob
from pymw_worker.formats import container

from tests.master.interfaces.tasks import SOON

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
    return {path: round(path.stat().st_size / 1e6, 1) for path in paths}


@pytest.mark.slow
@pytest.mark.parametrize("by_url", [False, True])
def test_rounds_with_new_weights_have_one_bundle_and_fill_no_disk(site, by_url, monkeypatch):
    monkeypatch.setattr(boinc_blobs, "_TIMES_ITS_SIZE", 1)  # for fewer rounds
    monkeypatch.setattr("pymw.interfaces.packing.calls_per_job.Sizes.next", lambda *_: 2)
    before = megabytes_of_inputs(site)
    project = site.url if by_url else site.project.folder
    with pymw.Pool(initializer=prepare, interface="boinc", project=project) as pool:
        for step in range(5):
            weights = bytearray([step]) + random.Random(step).randbytes(200_000)
            values = pool.map_async(partial(pick, weights), range(3)).get(SOON)
            assert values == [value + step + 1000 for value in TABLE[:3]]
        sizes = {path: size for path, size in megabytes_of_inputs(site).items() if path not in before}
    bundles = [path for path in sizes if "function" in container.read(str(path), "bundle").members]
    assert len(bundles) == 1
    assert sorted(size for path, size in sizes.items() if path not in bundles) == [0.2, 0.2, 0.2, 1.5]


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


def test_volunteers_keep_data_longer_that_a_program_keeps_using(monkeypatch):
    staged, lifetimes = StagedBlobs(Project()), []
    for now in (0, 800, 1000, 80_000, 10**7):
        monkeypatch.setattr(boinc_blobs, "time", type("Clock", (), {"monotonic": lambda now=now: now}))
        lifetimes.append(staged.stage(file_of(1, 100), "batch_1", "").lifetime)
    assert lifetimes == [900, 900, 3600, 230_400, 14 * 86_400]
