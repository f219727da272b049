"""What PyMW has combined never fails on a limit of the server that each part would pass."""

from __future__ import annotations

import random
from contextlib import closing
from dataclasses import replace
from pathlib import Path

import pymw
import pytest
from pymw.boinc.protocol.backend import LimitExceeded
from pymw.boinc.remote.backend import RemoteBackend

from tests.master.interfaces.tasks import SOON
from tests.remote.batches import BATCH, jobs
from tests.remote.stock_limits import MB, Limits, as_stock_server
from tests.support.soak import only_soaking

pytestmark = pytest.mark.slow


LOWERED = [
    Limits(client_max_body_size=MB // 2),
    Limits(post_max_size=MB // 3),
    Limits(upload_max_filesize=MB // 4, max_file_uploads=1),
]


@pytest.mark.parametrize("limits", [Limits(), *LOWERED])
def test_jobs_of_the_largest_size_and_many_jobs_are_accepted(idle, limits, monkeypatch):
    monkeypatch.setenv("PYMW_ACCOUNT_KEY", idle.key)
    with as_stock_server(idle, limits) as url, closing(RemoteBackend(url)) as backend:
        most = min(limits.client_max_body_size, limits.post_max_size, limits.upload_max_filesize)
        assert most / 2 < backend.max_input() < most
        many = jobs(backend, 130 if limits.max_file_uploads > 1 else 4)
        for number in range(3):
            many[number] = replace(
                many[number], arguments=random.Random(number).randbytes(backend.max_input())
            )
        backend.submit(many, BATCH)
        assert idle.project.counts().workunits == len(many)
        backend.forget(BATCH)


def test_a_task_that_is_too_large_fails_alone(site):
    limits = Limits(upload_max_filesize=MB // 4)
    with as_stock_server(site, limits) as url, pymw.Master("boinc", project=url) as master:
        sizes = [10, MB // 3, 20, MB // 2]
        futures = [master.submit(len, random.Random(1).randbytes(size)) for size in sizes]
        assert [future.result(SOON) for future in futures[::2]] == sizes[::2]
        for future in futures[1::2]:
            with pytest.raises(LimitExceeded, match="raise upload_max_filesize"):
                future.result(SOON)


def test_a_map_passes_a_limit_that_was_lowered_while_the_program_ran(site, monkeypatch, caplog):
    monkeypatch.setattr("pymw.interfaces.packing.calls_per_job.Sizes.next", lambda *_: 2)
    limits = Limits()
    arguments = [random.Random(number).randbytes(200_000) for number in range(2)]
    with as_stock_server(site, limits) as url:
        interface = pymw.BOINCInterface(url)
        assert interface.max_input() > MB
        limits.upload_max_filesize = MB // 4
        with pymw.Master(interface) as master:
            assert list(master.map(len, arguments, timeout=SOON)) == [200_000] * 2
            assert interface.max_input() < MB // 4
    assert "raise upload_max_filesize" in caplog.text


def test_a_server_without_uploads_is_not_said_to_have_a_low_limit(idle, monkeypatch):
    monkeypatch.setenv("PYMW_ACCOUNT_KEY", idle.key)
    with (
        as_stock_server(idle, Limits(max_file_uploads=0)) as url,
        closing(RemoteBackend(url)) as backend,
        pytest.raises(pymw.errors.ProjectError, match="turn on file_uploads"),
    ):
        backend.stage(b"code", BATCH)


def size_of(name):
    return Path(name).stat().st_size


def test_a_map_with_large_arguments_passes_the_factory_limits(site):
    arguments = [random.Random(number).randbytes(100_000) for number in range(300)]
    with as_stock_server(site, Limits()) as url, pymw.Master("boinc", project=url) as master:
        assert list(master.map(len, arguments)) == [100_000] * 300


@only_soaking("the map with large arguments meets the same limits")
def test_a_map_with_many_files_passes_the_factory_limits(site, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    sizes = {f"{number}.bin": 900_000 if number % 30 == 0 else 60_000 + number for number in range(300)}
    for name, size in sizes.items():
        Path(name).write_bytes(random.Random(name).randbytes(size))
    with as_stock_server(site, Limits()) as url, pymw.Master("boinc", project=url, files=True) as master:
        assert list(master.map(size_of, list(sizes))) == list(sizes.values())
