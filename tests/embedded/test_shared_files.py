"""A file that many jobs share is read and staged once, unless it changes."""

import random
from pathlib import Path

import pymw
import pytest
from pymw.files import parcels
from pymw_packager.private_files import ignore_files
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


@pytest.mark.slow
def test_ignore_files_are_asked_once_for_a_file_and_a_new_one_counts_at_once(project, tmp_path, monkeypatch):
    asked, reason = [], ignore_files.reason
    monkeypatch.setattr(ignore_files, "reason", lambda *args: asked.append(args[0]) or reason(*args))
    monkeypatch.chdir(tmp_path)
    for name in ("public", "private"):
        Path(f"{name}.dat").write_text(f"the {name} content")
    with pymw.Master("boinc", project.folder, files=True, environment=False) as master:
        public = master.submit(size, "public.dat", 0)
        Path(".pymwignore").write_text("private.dat")
        private = master.submit(size, "private.dat", 0)
        assert asked.count("public.dat") == 1
        assert [len(parcels.of(task.call)) for task in (public, private)] == [1, 0]
        master.cancel()
