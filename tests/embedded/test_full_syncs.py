"""On a Mac, fsync leaves data in the drive's cache. So runs and projects sync as the worker does."""

import os
import re
import sys
from contextlib import closing
from pathlib import Path

import pytest
from pymw.runs.store import Store
from pymw.system import files
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project
from pymw_server.embedded.records import database

ROOT = Path(__file__).parents[2]


def test_only_the_worker_s_function_calls_fsync():
    sources = [path for part in ("master", "packager") for path in (ROOT / part).rglob("*.py")]
    assert len(sources) > 100
    assert [path for path in sources if re.search(rb"\bf(data)?sync\(", path.read_bytes())] == []


@pytest.mark.skipif(os.name == "nt", reason="Windows has no fcntl")
@pytest.mark.parametrize("is_supported", [True, False])
def test_a_mac_syncs_a_file_and_its_name_as_far_as_the_disk_can(tmp_path, monkeypatch, is_supported):
    fully, plainly = [], []

    def fcntl(descriptor, command):
        if not is_supported or command != 51:
            raise OSError("not on this file system")
        fully.append(os.fstat(descriptor).st_ino)

    with monkeypatch.context() as mac:
        mac.setattr("fcntl.F_FULLFSYNC", 51, raising=False)
        mac.setattr("fcntl.fcntl", fcntl)
        mac.setattr(os, "fsync", lambda descriptor: plainly.append(os.fstat(descriptor).st_ino))
        mac.setattr(sys, "platform", "darwin")
        files.write_durably(tmp_path / "key", b"secret", files.PRIVATE)
    both = [(tmp_path / "key").stat().st_ino, tmp_path.stat().st_ino]
    assert (fully, plainly) == ((both, []) if is_supported else ([], both))


def syncs_fully(connection):
    return connection.execute("PRAGMA fullfsync").fetchone()[0] == 1


def test_the_database_of_a_run_syncs_fully(tmp_path):
    with closing(Store(tmp_path / "run")) as store:
        assert list(map(syncs_fully, store._connections)) == [True, True]


@pytest.mark.slow
def test_the_database_of_a_project_syncs_fully(tmp_path):
    Project.create(tmp_path / "lab", name="Lab", url="http://127.0.0.1:8080/pymw/", unsigned=True).close()
    with closing(database.connect(Layout(tmp_path / "lab").database)) as connection:
        assert syncs_fully(connection)
