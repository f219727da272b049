"""Clients download the worker and the launcher compressed."""

import errno
import gzip
import os
import random

import pymw
import pytest
from pymw.system import files
from pymw_server.embedded.layout import Layout

from tests.embedded.fake_volunteer import Reply
from tests.support.waiting import wait_for

DOWNLOAD = "/pymw/download/"


def app_files(reply):
    return [file for file in map(Reply, reply.blocks("file_info")) if file.blocks("file_signature")]


@pytest.fixture
def worker(new_client, submit):
    """The description of the worker's archive in a scheduler's reply."""
    submit()
    (file,) = [file for file in app_files(new_client().ask()) if file.value("name").endswith(".zip")]
    return file


def test_the_copy_is_offered_beside_the_plain_file_and_comes_back_after_its_removal(project, http, worker):
    name = worker.value("name")
    assert worker.value("gzipped_url") == f"{worker.value('url')}.gz" and worker.value("url").endswith(name)
    Layout(project.folder).download(f"{name}.gz").unlink()
    packed = http.get(f"{DOWNLOAD}{name}.gz")
    assert "content-encoding" not in packed.headers, "the client unpacks it itself"
    assert len(packed.content) == int(worker.value("gzipped_nbytes")) < int(worker.value("nbytes")) / 2
    assert gzip.decompress(packed.content) == http.get(DOWNLOAD + name).content


def test_a_download_is_resumed_even_after_its_last_byte(http, worker):
    url = f"{DOWNLOAD}{worker.value('name')}.gz"
    whole = http.get(url).content
    for start in (5000, len(whole)):
        rest = http.get(url, headers={"Range": f"bytes={start}-"})
        assert rest.is_success and whole[:start] + rest.content == whole


def test_a_copy_follows_a_repaired_file(project, http, worker):
    layout, name = Layout(project.folder), worker.value("name")
    layout.download(f"{name}.gz").write_bytes(gzip.compress(b"damaged"))
    os.utime(layout.download(f"{name}.gz"), (1, 1))
    assert gzip.decompress(http.get(f"{DOWNLOAD}{name}.gz").content) == layout.download(name).read_bytes()


def test_no_stranger_makes_the_server_compress_other_files(project, http, worker):
    for name in (project.stage(b"code", "bundle"), f"{worker.value('name')}.gz", "absent"):
        assert http.get(f"{DOWNLOAD}{name}.gz").status_code == 404


def test_a_full_disk_leaves_the_plain_file_and_adds_nothing_to_a_download(
    http, new_client, submit, monkeypatch
):
    def full(*_):
        raise OSError(errno.ENOSPC, "full")

    submit()
    monkeypatch.setattr(files, "write", full)
    offered = app_files(new_client().ask())
    assert offered and not any(file.value("gzipped_url") for file in offered)
    answer = http.get(f"{DOWNLOAD}{offered[0].value('name')}.gz")
    assert (answer.status_code, answer.content) == (503, b"")


@pytest.mark.parametrize(("failed", "is_gzipped"), [("app_version", False), ("WU", True)])
def test_only_a_computer_whose_download_of_the_app_version_has_failed_gets_plain_files(
    new_client, submit, failed, is_gzipped
):
    submit()
    client = new_client()
    client.ask()
    client.fail(next(iter(client.tasks)), -186, f"{failed} download error: couldn't get input files")
    client.ask(0)
    submit("next")
    replies = [client.ask()]
    submit("last")
    replies.append(new_client().ask())
    offers = [{bool(file.value("gzipped_url")) for file in app_files(reply)} for reply in replies]
    assert all(offers) and [any(each) for each in offers] == [is_gzipped, True]


@pytest.mark.slow
def test_a_code_bundle_is_compressed_without_a_copy(project, http):
    text = "".join(f"line {number}\n" for number in random.Random(0).choices(range(100), k=30_000))
    with pymw.Master("boinc", project.folder, environment=False) as master:
        master.submit(lambda: text)
        (path,) = wait_for(lambda: list(project.folder.glob("download/*/bundle_" + "?" * 32)))
        staged = path.read_bytes()
        master.cancel()
    assert len(staged) < len(text) / 2 and len(gzip.compress(staged)) > 0.9 * len(staged)
