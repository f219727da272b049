"""Large data are downloaded once, and those of earlier rounds leave the project and its volunteers."""

from __future__ import annotations

import random
import zlib
from contextlib import suppress
from functools import partial

import pymw
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Input, Project, Workunit
from pymw_server.embedded.records import input_files
from pymw_worker.formats import container

from tests.embedded.books import guests_done
from tests.embedded.conftest import Lab
from tests.support.waiting import wait_for

SOON = 300.0
TABLE = bytearray(random.Random(1).randbytes(3_000_000) + b"\7")


def pick(weights: bytearray, number: int) -> int:
    value = TABLE[number] + TABLE[-1] + weights[0]
    weights[0] = TABLE[-1] = 0  # no other call may see this
    return value


def test_rounds_with_new_weights_download_the_rest_once_and_fill_no_disk(lab: Lab) -> None:
    lab.add_client()

    def on_client() -> list[int]:
        sizes = []
        for path in lab.folder.glob("client0/projects/*/data_*"):
            with suppress(FileNotFoundError):  # the client has just deleted it
                sizes.append(path.stat().st_size // 100_000)
        return sizes

    with lab.explaining(), pymw.Pool(interface="boinc", project=lab.project.folder) as pool:
        for step in range(9):
            weights = bytearray([step]) + random.Random(step).randbytes(200_000)
            values = pool.map_async(partial(pick, weights), range(3)).get(SOON)
            assert values == [value + 7 + step for value in TABLE[:3]]
        download = lab.project.folder / "download"
        sizes = sorted(path.stat().st_size // 100_000 for path in download.glob("*/data_*"))
        assert sizes == [2] * 6 + [30]
        assert len(list(download.glob("*/bundle_*"))) == 1
        assert on_client().count(30) == 1
        lab.clients[0].answer("--project", lab.project.settings.url, "update")
        wait_for(lambda: on_client().count(2) <= 6, "the client to delete earlier weights", SOON)


def checksum(data: bytes) -> int:
    return zlib.crc32(data)


def test_calls_with_their_own_large_arguments_run_in_a_stay(lab: Lab) -> None:
    lab.add_client()
    arguments = [random.Random(seed).randbytes(9_000_000) for seed in range(7)]
    with lab.explaining(), pymw.Master("boinc", lab.project.folder) as master:
        values = [master.submit(checksum, data).result(SOON) for data in arguments[:3]]
        values += master.map(checksum, arguments[3:])
        guests = guests_done(lab.project)
    assert values == [checksum(data) for data in arguments]
    assert len(guests) >= 3


def test_files_with_blobs_have_equal_names_only_for_equal_bytes(project: Project) -> None:
    chance, layout = random.Random(1), Layout(project.folder)
    names: dict[bytes, str] = {}
    for _ in range(20):
        members = {"blob": bytes([chance.randrange(3)]) * 100}
        packed = container.pack("bundle", {}, members, compress=chance.random() < 0.5)
        data = packed[:-1] + chance.choice([b"a", b"b"])  # other bytes behind the same manifest
        staged = input_files.store(layout, data, input_files.BLOBS)
        assert input_files.is_intact(layout, staged)
        assert names.setdefault(data, staged.name) == staged.name
    assert len(set(names.values())) == len(names)


def test_a_released_file_stays_while_an_unfinished_workunit_of_any_program_names_it(project: Project) -> None:
    file = project.stage(b"weights", "data")
    for batch in ("mine", "other"):
        inputs = (Input(file, "pymw_data_0", sticky=True),)
        project.submit([Workunit(name=f"{batch}_1", batch=batch, inputs=inputs)])
    project.cancel(batch="mine")
    assert project.release([file]) == []
    assert list(project.folder.glob(f"download/*/{file}"))
    project.cancel(batch="other")
    assert project.release([file]) == [file]
    assert not list(project.folder.glob(f"download/*/{file}"))
    assert project.forget("mine") == 1
