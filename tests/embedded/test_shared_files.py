"""A file that many jobs share is read and staged once, unless it changes."""

import random
from pathlib import Path

import pymw
import pytest
from pymw_server.embedded.backend import EmbeddedBackend

from tests.support.waiting import wait_for


def size(path, number):
    return len(Path(path).read_bytes())


@pytest.mark.slow
def test_each_version_of_a_shared_file_is_staged_once(project, tmp_path, monkeypatch):
    staged, stage = [], EmbeddedBackend.stage
    monkeypatch.setattr(EmbeddedBackend, "stage", lambda *args: staged.append(args[1]) or stage(*args))
    monkeypatch.chdir(tmp_path)
    versions = [random.Random(seed).randbytes(100_000) for seed in range(2)]
    with pymw.Master("boinc", project.folder, files=True, environment=False) as master:
        for version in versions:
            Path("flat.dat").write_bytes(version)
            for number in range(4):
                master.submit(size, "flat.dat", number)
        wait_for(lambda: project.counts().workunits == 8)
        master.cancel()
    assert [sum(version in data for data in staged) for version in versions] == [1, 1]
