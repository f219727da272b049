"""What the join script lends: its own functions run in real shells, with a node's limits around them."""

import os
import re
from collections.abc import Iterator
from pathlib import Path

import pytest
from pymw_worker import names

from tests.join.computers import Computer, with_busybox, with_debian
from tests.support.soak import more

pytestmark = pytest.mark.slow

GIB = 2**30
REPORT = b'read_options "$@"; measure; echo "$processors $megabytes $idle_limit $no_gpus" $(time_left)'
SLURM = "SLURM_JOB_ID=1 SLURM_CPUS_ON_NODE=8"


class Node:
    """A computer that claims to have 64 processors and 256,000 MB."""

    def __init__(self, computer: Computer, shell: str) -> None:
        self.computer = computer
        self._shell = shell

    def lends(self, variables: str = "", options: str = "", cgroups: str = "", status: int = 0) -> str:
        """Return the processors, the megabytes, the limit for idleness, "--no_gpus", and the time left."""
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

    def let_slurm_say(self, *lines: str) -> None:
        """Give the node an scontrol that prints these lines."""
        program = self.computer.root / "usr/local/bin/scontrol"
        program.parent.mkdir(parents=True, exist_ok=True)
        program.write_text("\n".join(["#!/bin/sh", *(f"echo '{line}'" for line in lines), ""]))
        program.chmod(0o755)

    def limit(self, group: str, **files: object) -> None:
        folder = self.computer.root / "sys/fs/cgroup" / group
        folder.mkdir(parents=True, exist_ok=True)
        for name, value in files.items():
            (folder / name.replace("_", ".", 1)).write_text(f"{value}\n")


@pytest.fixture(params=["busybox", *more("bash", "dash")])
def node(request: pytest.FixtureRequest, join_script: bytes, tmp_path: Path) -> Iterator[Node]:
    is_small = request.param == "busybox"
    with (with_busybox if is_small else with_debian)(tmp_path / "node", "node1") as computer:
        node = Node(computer, "sh" if is_small else request.param)
        if not is_small:  # Debian's scontrol would search the network for a cluster
            node.let_slurm_say()
        functions = join_script.replace(b'main "$@" </dev/null', b"")
        computer.put("real.sh", functions + REPORT)
        computer.put("lends.sh", functions + b"nproc() { echo 64; }; now() { echo 9000; }\n" + REPORT)
        yield node


def test_a_desktop_keeps_half_of_its_memory_and_options_lend_less(node: Node) -> None:
    assert node.lends() == "64 128000 0"
    assert node.lends(options="--processors 3 --memory=500M --no-gpus --idle 7") == "3 500 7 --no_gpus"
    assert node.lends(options="--processors=100 --memory 999G") == "64 240000 0"
    for wrong in ("--processors 0", "--processors", "--processors 2G", "--memory 4", "--idle 08", "-x", "8"):
        assert re.match("pymw: wrong option: .*\nusage: ", node.lends(options=wrong, status=2))


def test_affinity_counts_but_not_the_threads_of_openmp(node: Node) -> None:
    cpus = sorted(os.sched_getaffinity(0))
    assert node.computer.run("OMP_NUM_THREADS=99 sh real.sh").startswith(f"{len(cpus)} ")
    assert node.computer.run("sh real.sh", before=f"taskset -cp {cpus[0]} $$ >/dev/null").startswith("1 ")


def test_a_job_keeps_to_what_its_batch_system_says(node: Node) -> None:
    assert node.lends(f"{SLURM} SLURM_MEM_PER_NODE=4000") == "8 3750 300 --no_gpus"
    assert node.lends(f"{SLURM} SLURM_MEM_PER_CPU=1000", "--processors 20 --idle 0") == "8 7500 0 --no_gpus"
    assert node.lends(f"{SLURM} SLURM_MEM_PER_CPU=1000 SLURM_GTIDS=4,5,6,7") == "2 1875 300 --no_gpus"
    assert node.lends(SLURM) == "8 30000 300 --no_gpus"
    assert node.lends("PBS_JOBID=1.server NCPUS=4") == "4 15000 300 --no_gpus"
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
    assert node.lends(cgroups="0::/job/step\n") == "3 3840 0"

    node.limit("cpu,cpuacct/old", cpu_cfs_quota_us=50_000, cpu_cfs_period_us=100_000)
    node.limit("cpu,cpuacct", cpu_cfs_quota_us=-1, cpu_cfs_period_us=100_000)
    node.limit("memory/old", memory_limit_in_bytes=9223372036854771712)
    node.limit("memory", memory_limit_in_bytes=GIB)  # as in a container, which sees only its own group
    assert node.lends(cgroups="4:memory:/old\n2:cpu,cpuacct:/old\n1:name=systemd:/\n") == "1 960 0"


def test_a_job_lends_only_its_slots_on_this_node(node: Node) -> None:
    """The variables and files are as the manuals of HTCondor, LSF, Grid Engine and OAR describe them."""
    node.computer.put("ad", b"TotalCpus = 64.0\nCpus = 2\nCpusUsage = 1\nMemory = 2048\n")
    node.computer.put("hosts", b"node10.lab 9 all.q@node10 UNDEFINED\nnode1.lab 2 all.q@node1 UNDEFINED\n")
    node.computer.put("cores", b"node1\nnode1\nnode2\n")
    assert node.lends("_CONDOR_SLOT=slot1_1 _CONDOR_MACHINE_AD=ad") == "2 1920 300 --no_gpus"
    for variables in (
        "LSB_JOBID=1 LSB_DJOB_NUMPROC=11 LSB_MCPU_HOSTS='node10 9 node1 2 '",
        "LSB_JOBID=1 LSB_DJOB_NUMPROC=3 LSB_HOSTS='node1 node1 node2'",
        "SGE_TASK_ID=undefined NSLOTS=11 NHOSTS=2 PE_HOSTFILE=hosts",
        "SGE_TASK_ID=undefined NSLOTS=2 NHOSTS=1",
        "OAR_JOB_ID=1 OAR_NODEFILE=cores",
    ):
        assert node.lends(variables) == "2 7500 300 --no_gpus", variables


def test_what_a_job_cannot_establish_is_one_processor(node: Node) -> None:
    for variables in (
        "_CONDOR_SLOT=slot1 _CONDOR_MACHINE_AD=missing",
        "LSB_JOBID=1 LSB_DJOB_NUMPROC=16",
        "SGE_TASK_ID=1 NSLOTS=16 NHOSTS=2",
        "PBS_JOBID=1",
        "FLUX_JOB_ID=f1",
        "SLURM_JOB_ID=1",
    ):
        warning, lent = node.lends(variables).splitlines()
        assert "so it lends one" in warning and lent == "1 3750 300 --no_gpus", variables
    assert node.lends("FLUX_JOB_ID=f1", "--processors 4") == "4 15000 300 --no_gpus"


def test_it_refuses_outside_the_nodes_of_its_job(node: Node) -> None:
    job = "SLURM_JOB_ID=1 SLURM_JOB_NODELIST='node[10-11]'"
    assert "srun sh join.sh" in node.lends(job, status=1)
    node.let_slurm_say("node10", "node11")
    assert "srun sh join.sh" in node.lends(f"{job} SLURMD_NODENAME=node1", status=1), "salloc in another job"
    assert node.lends(f"{job} {SLURM} SLURMD_NODENAME=node10").startswith("8 "), "Slurm's name for this node"


def test_a_job_inherits_nothing_from_the_one_that_has_submitted_it(node: Node) -> None:
    node.let_slurm_say("JobId=1 MinMemoryCPU=500M GRES= ")
    variables = f"{SLURM} SLURM_MEM_PER_CPU=500 SLURM_MEM_PER_NODE=300 SLURM_JOB_GPUS=0"
    assert node.lends(variables) == "8 3750 300 --no_gpus"
    node.let_slurm_say("JobId=1 MinMemoryNode=4000M GRES=gpu:1(IDX:0)")
    assert (
        node.lends(f"{SLURM} SLURM_MEM_PER_CPU=30 SLURM_MEM_PER_NODE=4000 SLURM_JOB_GPUS=0") == "8 3750 300"
    )


def test_a_call_of_some_gigabytes_fits_into_a_job_of_as_many(node: Node) -> None:
    for gigabytes in (1, 8, 200):
        megabytes = int(node.lends(f"{SLURM} SLURM_MEM_PER_NODE={gigabytes * 1024}").split()[1])
        assert gigabytes * 1e9 < megabytes * 2**20 < 0.95 * gigabytes * GIB


def test_the_time_is_the_shorter_of_slurm_s_and_the_option(node: Node) -> None:
    for words, seconds in {"90s": 90, "08m": 480, "2h": 7200, "0:09:08": 548, "1-12:00:00": 129_600}.items():
        assert node.lends(options=f"--time {words}").split()[-1] == str(seconds)
    for wrong in (
        "60",
        "1:30",
        "0s",
        "1.5h",
        "-5m",
        "9" * 30 + "d",
        "",
    ):  # Slurm and PBS disagree on the first
        assert node.lends(options=f"--time={wrong}", status=2).startswith("pymw: wrong option")
    node.let_slurm_say(
        "JobId=12 RunTime=00:50:00 TimeLimit=01:00:00", "JobId=1 RunTime=00:00:09 TimeLimit=01:00:00"
    )
    assert node.lends(SLURM, "--time 2h").endswith(" 3591")
    assert node.lends(SLURM, "--time 2m").endswith(" 120")
    node.let_slurm_say("JobId=1 RunTime=00:00:09 TimeLimit=UNLIMITED")
    assert node.lends(SLURM).endswith("--no_gpus")


def test_it_asks_slurm_again_before_it_leaves_at_the_time_limit(node: Node, join_script: bytes) -> None:
    ending = b"sleep() { :; }; echo 1 >secret; job_end=$(now); tick; echo continues"
    node.computer.put("lends.sh", join_script.replace(b'main "$@" </dev/null', ending))
    node.let_slurm_say("JobId=1 RunTime=00:59:55 TimeLimit=01:00:00")
    assert node.lends(SLURM) == "pymw: the job has reached its time limit."
    node.let_slurm_say("JobId=1 RunTime=00:59:55 TimeLimit=02:00:00")
    assert node.lends(SLURM) == "continues"


def test_only_slurm_s_words_about_this_job_show_an_end_for_memory(node: Node, join_script: bytes) -> None:
    ending = b"read_options; ask_slurm; note_job; kind_of_end; rm -f job"
    node.computer.put("lends.sh", join_script.replace(b'main "$@" </dev/null', ending))
    node.let_slurm_say("JobId=1 StdErr=/ada/output")
    for job, kind in ((1, "memory"), (11, "other")):
        for words in (
            f"StepId={job}.batch exceeded memory limit (9 > 5), being killed",
            f"Detected 1 oom_kill event in StepId={job}.batch.",
            f"Detected 1 oom-kill event(s) in step {job}.batch cgroup.",
        ):
            node.computer.put("output", f"slurmstepd-node1: error: {words}\n".encode())
            assert node.lends(SLURM) == kind
    assert (node.lends(), node.lends("PBS_JOBID=1")) == ("other", "")


def test_workers_can_tell_a_batch_job_by_its_file(node: Node, join_script: bytes) -> None:
    ending = f"read_options; note_job; [ -f {names.BATCH_JOB} ] && rm {names.BATCH_JOB} && echo batch; true"
    node.computer.put("lends.sh", join_script.replace(b'main "$@" </dev/null', ending.encode()))
    assert (node.lends(), node.lends("PBS_JOBID=1")) == ("", "batch")
