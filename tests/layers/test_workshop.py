"""Making layers leaves nothing open or behind, and is not done twice."""

import shutil
import subprocess
import sys
import tempfile
import threading
from concurrent.futures import ThreadPoolExecutor

import psutil
import pymw_platforms
import pytest
from pymw_packager.errors import PostponedError
from pymw_packager.interpreters import requirements
from pymw_packager.layers import archives, store, workshop
from pymw_packager.progress import Progress

from tests.layers.index import BALLAST
from tests.layers.planning import LINUX, packages_for, plan
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow

KILLED = """
import os, pathlib, sys
from pymw_packager.layers import store, workshop
store.folder = lambda: pathlib.Path(sys.argv[1])
with workshop.folder() as work:
    (work / "half a layer").touch()
    os._exit(9)
"""


def test_no_wheel_stays_open_since_windows_could_not_remove_its_folder(index, quick_pip, tmp_path):
    index.add("fitter", needs=["base"])
    index.add("base")
    wheels = requirements.fetch(pymw_platforms.load("windows_x86_64"), "3.11.9", ["fitter"], tmp_path, print)
    assert len(wheels) == 2
    assert [file.path for file in psutil.Process().open_files() if file.path.endswith(".whl")] == []


def test_a_full_temporary_folder_postpones_what_pip_must_fetch(index, site, server, small_disk, monkeypatch):
    index.add("fitter", files=BALLAST)
    monkeypatch.setenv("PIP_INDEX_URL", f"{server.url}/index")  # pip reads a local wheel where it lies
    monkeypatch.setenv("TMPDIR", str(small_disk))
    monkeypatch.setattr(tempfile, "tempdir", str(small_disk))
    filler = small_disk / "filler"
    filler.write_bytes(bytes(shutil.disk_usage(small_disk).free - 4096))  # pip can still begin its log
    with pytest.raises(PostponedError, match="No space left"):
        plan(LINUX, imports=[], packages=["fitter"])
    filler.unlink()
    assert packages_for(plan(LINUX, imports=[], packages=["fitter"]), LINUX) == {"fitter-1.0"}


def test_a_killed_program_leaves_nothing_behind(tmp_path):
    assert subprocess.run([sys.executable, "-c", KILLED, tmp_path], check=False).returncode == 9
    wait_for(lambda: not list(tmp_path.iterdir()), "the removal", 60, str)


def test_of_two_programs_that_need_a_layer_only_one_packs_it(index, monkeypatch):
    both_have_missed = threading.Barrier(2, timeout=60)
    monkeypatch.setattr(store, "sweep", both_have_missed.wait)
    packed = []

    def pack(work):
        packed.append(work)
        return archives.pack({"a": b"a"}, work, False, "", Progress()), None

    with ThreadPoolExecutor(2) as programs:
        first, second = programs.map(workshop.made_once, ["key", "key"], [pack, pack])
    assert first == second and len(packed) == 1
