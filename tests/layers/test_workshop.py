"""Making layers leaves nothing open or behind, and is not done twice."""

import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import psutil
import pymw_platforms
from pymw_packager.interpreters import requirements
from pymw_packager.layers import archives, store, workshop
from pymw_packager.progress import Progress

from tests.embedded.server import wait_for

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


def test_a_killed_program_leaves_nothing_behind(tmp_path):
    assert subprocess.run([sys.executable, "-c", KILLED, tmp_path], check=False).returncode == 9
    wait_for(lambda: not list(tmp_path.iterdir()), 60, "the removal", str)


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
