"""How many processors count as usable, with control groups of either version."""

import os
import runpy
import sys
from types import SimpleNamespace
from unittest.mock import Mock

import pymw
import pytest
from pymw.interfaces import cores

from tests.support.examples import ROOT

pytestmark = pytest.mark.slow


@pytest.fixture
def groups(tmp_path, monkeypatch):
    """Control groups that a test writes."""
    monkeypatch.setattr(cores, "_GROUPS", tmp_path / "groups")
    monkeypatch.setattr(cores, "_GROUP_OF_US", tmp_path / "cgroup")
    monkeypatch.setattr(os, "sched_getaffinity", lambda process: set(range(64)), raising=False)
    monkeypatch.delattr(os, "process_cpu_count", raising=False)
    return tmp_path


def write(path, text):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)


def test_without_a_quota_affinity_decides(groups):
    assert cores.usable() == 64
    write(groups / "cgroup", "0::/user.slice/job.scope\n")
    write(groups / "groups/user.slice/job.scope/cpu.max", "max 100000\n")
    assert cores.usable() == 64


@pytest.mark.usual
@pytest.mark.parametrize(
    ("file", "limit"),
    [
        ("groups/batch/job/cpu.max", "400000 100000\n"),
        ("groups/batch/cpu.max", "350000 100000\n"),  # of a group around it
        ("groups/cpu.max", "400000 100000\n"),  # in a container, where its own group is the root
    ],
)
def test_the_lowest_limit_counts(groups, file, limit):
    write(groups / "cgroup", "0::/batch/job\n")
    write(groups / file, limit)
    assert cores.usable() == 4


def test_the_first_version_of_control_groups(groups):
    write(groups / "cgroup", "12:pids:/x\n4:cpu,cpuacct:/docker/abc\n")
    write(groups / "groups/cpu/docker/abc/cpu.cfs_quota_us", "50000\n")
    write(groups / "groups/cpu/docker/abc/cpu.cfs_period_us", "100000\n")
    assert cores.usable() == 1


def test_no_limit_is_written_as_a_negative_one(groups):
    write(groups / "cgroup", "4:cpu:/\n")
    write(groups / "groups/cpu/cpu.cfs_quota_us", "-1\n")
    write(groups / "groups/cpu/cpu.cfs_period_us", "100000\n")
    assert cores.usable() == 64


def threads():
    return os.environ["OMP_NUM_THREADS"]


def test_tasks_that_use_several_cores_run_fewer_at_a_time(monkeypatch):
    monkeypatch.setattr(os, "process_cpu_count", lambda: 4, raising=False)
    monkeypatch.setattr(cores, "_quota", lambda: 4)
    monkeypatch.delenv("OMP_NUM_THREADS", raising=False)
    with pymw.Master("multicore", cores=2) as master:
        assert master.status()["interface"]["num_total_workers"] == 2
        assert master.submit(threads).result(60) == "2"
        refused = master.options(cores=4).submit(abs, 1).exception(60)
    assert isinstance(refused, pymw.InterfaceError) and "cores=4" in str(refused)
    with pymw.Master(cores=8) as master:  # more than exist: one task at a time, with all cores
        assert master.submit(threads).result(60) == "4"


def test_onnxruntime_and_rayon_share_the_cores_unless_the_user_has_set_their_threads(monkeypatch):
    monkeypatch.delenv("ORT_INTRA_OP_NUM_THREADS", raising=False)
    monkeypatch.delenv("RAYON_NUM_THREADS", raising=False)
    names = ["ORT_INTRA_OP_NUM_THREADS", "RAYON_NUM_THREADS"]
    share = str(cores.usable())
    with pymw.Master(max_workers=1) as master:
        assert list(master.map(os.getenv, names)) == [share, share]
    monkeypatch.setenv("RAYON_NUM_THREADS", "999")
    with pymw.Master(max_workers=1) as master:
        assert list(master.map(os.getenv, names)) == [share, "999"]


@pytest.mark.parametrize(("variable", "threads"), [("3", 3), (None, 0)])
def test_the_guide_s_model_gets_its_threads_also_in_an_old_onnxruntime(variable, threads, monkeypatch):
    onnxruntime = SimpleNamespace(SessionOptions=SimpleNamespace, InferenceSession=lambda _, options: options)
    monkeypatch.setitem(sys.modules, "onnxruntime", onnxruntime)
    monkeypatch.setitem(sys.modules, "tokenizers", Mock())
    monkeypatch.delenv("ORT_INTRA_OP_NUM_THREADS", raising=False)
    if variable:
        monkeypatch.setenv("ORT_INTRA_OP_NUM_THREADS", variable)
    _, options = runpy.run_path(str(ROOT / "examples/embed_texts.py"))["load_model"]()
    assert options.intra_op_num_threads == threads
