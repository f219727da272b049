"""What the join script lends: its own functions run in real shells, with a node's limits around them."""

import os
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.join.computers import Computer, with_busybox, with_debian
from tests.support.soak import more

pytestmark = pytest.mark.slow

GIB = 2**30
REPORT = b'read_options "$@"; measure; echo "$processors $megabytes $idle_limit $no_gpus"'
SLURM = "SLURM_JOB_ID=1 SLURM_CPUS_ON_NODE=8"


class Node:
    """A computer that claims to have 64 processors and 256,000 MB."""

    def __init__(self, computer: Computer, shell: str) -> None:
        self.computer = computer
        self._shell = shell

    def lends(self, variables: str = "", options: str = "", cgroups: str = "", status: int = 0) -> str:
        """Return the processors, the megabytes, the limit for idleness, and whether it lends no GPUs."""
        root = self.computer.root
        facts = {
            "meminfo": "MemTotal:       262144000 kB\n",
            "stat": "cpu  1\n" + "".join(f"cpu{number} 1\n" for number in range(64)),
            "$$/cgroup": cgroups,
        }
        mounts = []
        for name, text in facts.items():
            (root / Path(name).name).write_text(text)
            mounts.append(f"mount --bind {root}/{Path(name).name} {root}/proc/{name}")
        command = f"{variables} exec {self._shell} lends.sh {options}"
        return self.computer.run(command, before="\n".join(mounts), status=status).strip()

    def limit(self, group: str, **files: object) -> None:
        folder = self.computer.root / "sys/fs/cgroup" / group
        folder.mkdir(parents=True, exist_ok=True)
        for name, value in files.items():
            (folder / name.replace("_", ".", 1)).write_text(f"{value}\n")


@pytest.fixture(params=["busybox", "bash", *more("dash")])
def node(request: pytest.FixtureRequest, join_script: bytes, tmp_path: Path) -> Iterator[Node]:
    is_small = request.param == "busybox"
    with (with_busybox if is_small else with_debian)(tmp_path / "node") as computer:
        functions = join_script.replace(b'main "$@" </dev/null', b"")
        computer.put("real.sh", functions + REPORT)
        computer.put("lends.sh", functions + b"nproc() { echo 64; }\n" + REPORT)
        yield Node(computer, "sh" if is_small else request.param)


def test_a_desktop_keeps_half_of_its_memory_and_options_lend_less(node: Node) -> None:
    assert node.lends() == "64 128000 0"
    assert node.lends(options="--processors 3 --memory=500M --no-gpus --idle 7") == "3 500 7 --no_gpus"
    assert node.lends(options="--processors=100 --memory 999G") == "64 230400 0"
    for wrong in ("--processors 0", "--processors", "--processors 2G", "--memory 4", "--idle 08", "-x", "8"):
        assert re.match("pymw: wrong option: .*\nusage: ", node.lends(options=wrong, status=2))


def test_affinity_counts_but_not_the_threads_of_openmp(node: Node) -> None:
    cpus = sorted(os.sched_getaffinity(0))
    assert node.computer.run("OMP_NUM_THREADS=99 sh real.sh").startswith(f"{len(cpus)} ")
    assert node.computer.run("sh real.sh", before=f"taskset -cp {cpus[0]} $$ >/dev/null").startswith("1 ")


def test_a_job_keeps_to_what_its_batch_system_says(node: Node) -> None:
    assert node.lends(f"{SLURM} SLURM_MEM_PER_NODE=4000") == "8 3600 300 --no_gpus"
    assert node.lends(f"{SLURM} SLURM_MEM_PER_CPU=1000", "--processors 20 --idle 0") == "8 7200 0 --no_gpus"
    assert node.lends(f"{SLURM} SLURM_MEM_PER_CPU=1000 SLURM_GTIDS=4,5,6,7") == "2 1800 300 --no_gpus"
    assert node.lends(SLURM) == "8 28800 300 --no_gpus"
    assert node.lends("PBS_JOBID=1.server NCPUS=4") == "4 14400 300 --no_gpus"
    assert node.lends("NCPUS=4") == "64 128000 0"


def test_it_warns_of_a_job_s_other_nodes_unless_srun_has_started_it(node: Node) -> None:
    assert "has 4 nodes, but lends only this one" in node.lends(f"{SLURM} SLURM_JOB_NUM_NODES=4")
    for variables in ("SLURM_JOB_NUM_NODES=1", "SLURM_JOB_NUM_NODES=4 SLURM_STEP_ID=0"):
        assert node.lends(f"{SLURM} {variables}") == node.lends(SLURM)


def test_a_job_lends_only_the_gpus_that_it_was_given(node: Node) -> None:
    assert node.lends(f"{SLURM} CUDA_VISIBLE_DEVICES=0").endswith("--no_gpus")  # from the user's profile
    assert node.lends(f"{SLURM} CUDA_VISIBLE_DEVICES=0 SLURM_JOB_GPUS=2").endswith(" 300")
    assert node.lends("LSB_JOBID=1 CUDA_VISIBLE_DEVICES=1").endswith(" 300")


def test_the_smallest_limit_of_its_cgroups_and_their_parents_counts(node: Node) -> None:
    node.limit("job/step", cpu_max="max 100000", memory_max="max", memory_high="max")
    node.limit("job", cpu_max="350000 100000", memory_max=8 * GIB, memory_high=4 * GIB)
    assert node.lends(cgroups="0::/job/step\n") == "3 3686 0"

    node.limit("cpu,cpuacct/old", cpu_cfs_quota_us=50_000, cpu_cfs_period_us=100_000)
    node.limit("cpu,cpuacct", cpu_cfs_quota_us=-1, cpu_cfs_period_us=100_000)
    node.limit("memory/old", memory_limit_in_bytes=9223372036854771712)
    node.limit("memory", memory_limit_in_bytes=GIB)  # as in a container, which sees only its own group
    assert node.lends(cgroups="4:memory:/old\n2:cpu,cpuacct:/old\n1:name=systemd:/\n") == "1 921 0"
