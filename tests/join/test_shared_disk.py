"""With Debian's Slurm, calls with shared_disk=True use the cluster's data and software."""

from collections.abc import Iterator

import pytest
from pymw_worker.posix import landlock

from tests.embedded.conftest import Lab
from tests.join import login_node
from tests.join.computers import SOON, Computer
from tests.join.login_node import start, value_of
from tests.support.packages import Packages
from tests.support.soak import more, only_soaking
from tests.support.waiting import wait_for
from tests.worker.restricted import WITH_ONLY_SECCOMP

pytestmark = [pytest.mark.slow, pytest.mark.python311(reason="the node has it")]

# The package `forces` has a compiled part and a table, and no index has it.
SET_UP = """
mkdir -p study/forces /scratch/study /scratch/gromacs
for n in 0 1 2 3 4 5 6 7 8 9; do echo $n > /scratch/study/$n.gro; done
printf '#!/bin/sh\\necho $(($(cat $1) * 2))\\n' > /scratch/gromacs/gmx && chmod +x /scratch/gromacs/gmx
cp /usr/lib/python3*/lib-dynload/_queue.*.so study/forces/
echo 100 > study/offset.txt
echo 1000 > study/table.txt
cat > study/forces/__init__.py <<EOF
import os
from forces import _queue
def table():
    return int(open(os.path.dirname(__file__) + "/../table.txt").read())
EOF
"""
STUDY = """
import glob, json, os, subprocess, sys
import forces, lab

def simulate(path):
    energy = int(subprocess.check_output(["gmx", path])) + int(open("offset.txt").read()) + forces.table()
    with open(path + ".out", "w") as file:
        print(energy, file=file)
    return energy

def surroundings():
    names = "FORCE_FIELD", "HOME", "LC_ALL", "OMP_NUM_THREADS", "CUDA_VISIBLE_DEVICES"
    assert os.environ["BASH_FUNC_module%%"]
    return [sys.executable, os.getcwd(), *map(os.environ.get, names)]

def look():
    reading = subprocess.run(["cat", "/ada/task.pem"], capture_output=True)
    return os.environ.get("FORCE_FIELD"), reading.returncode

with lab.master(run=sys.argv[1], shared_disk=True) as master:
    energies = list(master.map(simulate, sorted(glob.glob("/scratch/study/*.gro"))))
    here, apart = master.submit(surroundings), master.options(shared_disk=False).submit(look)
    lacking = master.options(shared_disk=False).submit(subprocess.run, ["gmx"])
    others = here.result(), apart.exception().value  # the variable that it lacks is a DoubtError
    print("value", json.dumps([energies, *others, lacking.exception().__notes__]))
"""
MODULE_LOAD = "export PATH=/scratch/gromacs:$PATH FORCE_FIELD='amber\n99 ü' LC_ALL=C.UTF-8 OMP_NUM_THREADS=64"
OLD_KERNEL = f"#!/usr/bin/python3\n{WITH_ONLY_SECCOMP}import os; os.execvp('sh', ['sh', '/ada/join.sh'])"
FAILING = """
import json, lab
from pymw_worker import checkpoint

def fail_once(number):
    if checkpoint.load() is None:
        checkpoint.save(number)
        raise ValueError
    return checkpoint.load()

with lab.master(run="failing", shared_disk=True) as master:
    values = list(master.map(fail_once, range(20), errors="return"))
    with_own_folder = master.options(files=[True, "offset.txt"])
    values += with_own_folder.map(fail_once, [20], errors="return")
print("value", json.dumps(list(map(repr, values))))
"""
SECOND_STUDY = """
import json, os, subprocess
import lab, pymw

def solve(_):
    subprocess.run(["gmx", "/scratch/study/1.gro"], env=dict(os.environ), capture_output=True)
    return os.environ["DATASET"]

def innocent():
    return os.environ["MODE"], os.environ["ONLY_THERE"]

os.environ["PATH"] = "/scratch/newer:" + os.environ["PATH"]
with lab.master(run="second", shared_disk=True) as master:
    print("value", json.dumps(list(master.map(solve, range(40)))))
    master.submit(pymw.command("gmx {}"), "/scratch/study/1.gro").result()
    os.environ["MODE"] = "slow"
    master.submit(innocent).result()
"""
SLEEPER = """
import lab, os, subprocess, time

with lab.master(shared_disk=True) as master:
    master.submit(subprocess.run, "sleep 987 & sleep 987", shell=True, start_new_session=True)
    while not os.path.exists("enough"):
        time.sleep(0.1)
    master.cancel()
"""
# Each step ends only when the other one has begun.
STEPS = """
import json, lab, pymw, subprocess

def meet(own, other):
    script = f"touch {own}; until [ -e {other} ]; do sleep 0.2; done"
    return subprocess.run(["srun", "-n1", "sh", "-c", script]).returncode

with lab.master(shared_disk=True) as master:
    steps = master.submit(meet, "one", "two"), master.submit(meet, "two", "one")
    statuses = [step.result() for step in steps]
    commands = pymw.command("gmx"), pymw.command("lmp", shell=True)
    futures = list(map(master.options(shared_disk=False).submit, commands))
    print("value", json.dumps([statuses, [getattr(each.exception(), "__notes__", []) for each in futures]]))
"""
LEFT = """
import json, os, sys, time, lab

def rate(number):
    with open("rates.log", "a") as log:
        print(number, file=log)
    return open(f"rate{number}.txt").read().strip() + (os.getenv("UNIT") if number == 2 else "")

with lab.master(run="left", shared_disk=True) as master:
    values = master.map(rate, range(4))
    if sys.argv[1:]:
        while not os.path.exists("leave"):
            time.sleep(0.1)
        master.detach()
    else:
        print("value", json.dumps(list(values)))
"""
ELSEWHERE = """
import lab, os

with lab.master(shared_disk=True) as master:
    future = master.submit(abs, -3)
    os.rename("/ada/local", "/ada/hidden")
    print("submitted", flush=True)
    print("value", future.result())
"""


@pytest.fixture(scope="module")
def lab(packages: Packages, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Lab]:
    with login_node.signed_lab(tmp_path_factory.mktemp("shared"), packages) as served:
        yield served


@pytest.fixture(scope="module")
def join_script(lab: Lab) -> bytes:
    return login_node.shared_script(lab)


@pytest.fixture(scope="module")
def node(lab: Lab, join_script: bytes) -> Iterator[Computer]:
    with login_node.cluster_of(lab, join_script) as computer:
        computer.run(SET_UP)
        computer.put("study/study.py", STUDY.encode())
        computer.put("old_kernel.py", OLD_KERNEL.encode())
        yield computer


@pytest.fixture(autouse=True)
def without_jobs(node: Computer) -> Iterator[None]:
    yield
    node.run("scancel --me")
    wait_for(lambda: not node.run("squeue --noheader"), "the jobs' end", SOON, node.processes)


@pytest.mark.parametrize("kernel", ["new", *more("old")])
def test_a_study_runs_as_in_the_users_own_job(node: Computer, kernel: str) -> None:
    node.run("rm -f /scratch/study/*.out")
    script = "join.sh" if kernel == "new" else "old_kernel.py"
    sbatch = "env 'BASH_FUNC_module%%=() { :; }' sbatch"
    program = start(
        node, f"{MODULE_LOAD} && umask 027 && {sbatch} -c 2 {script} && cd study && python study.py {kernel}"
    )
    energies, surroundings, (variable, refusal), notes = value_of(program)

    assert energies == [1100 + 2 * number for number in range(10)]
    assert node.run("stat -c %a /scratch/study/*.out").split() == ["640"] * 10
    assert surroundings == ["/ada/venv/bin/python", "/ada/study", "amber\n99 ü", "/ada", "C.UTF-8", "1", ""]
    has_namespaces = node.run("unshare -Urm echo yes || true").strip() == "yes"
    is_confined = kernel == "new" and (landlock.version() > 0 or has_namespaces)
    assert variable is None and bool(refusal) == is_confined
    assert "set shared_disk=True" in "".join(notes)
    assert "Warning" not in program.said() and "values may differ" not in program.said()
    if kernel == "old":
        wait_for(lambda: "may read this job's variables" in node.run("cat slurm-*"), "the warning", SOON)


def test_two_calls_run_srun_at_once_and_commands_learn_of_the_option(node: Computer) -> None:
    node.put("steps.py", STEPS.encode())
    program = start(node, f"{MODULE_LOAD} && sbatch -c 2 --mem=2000 join.sh && python steps.py")
    statuses, notes = value_of(program)
    assert statuses == [0, 0]
    assert ["".join(each).count("set shared_disk=True") for each in notes] == [1, 1], program.said()


def test_each_call_continues_from_its_own_checkpoint_after_a_failure(node: Computer) -> None:
    node.put("study/failing.py", FAILING.encode())
    first = start(node, "sbatch join.sh && cd study && python failing.py")
    assert value_of(first) == ["ValueError()"] * 21
    checkpoints = node.root / "ada/study/pymw_runs/failing/checkpoints"
    assert len(list(checkpoints.glob("*/*"))) == 21
    assert value_of(start(node, "cd study && python failing.py")) == list(map(repr, range(21)))
    assert not list(checkpoints.iterdir())


def test_a_start_compares_the_inputs_of_calls_that_ended_while_it_was_away(node: Computer) -> None:
    node.put("study/left.py", LEFT.encode())
    prepare = "export UNIT=m && cd study && for n in 0 1 2 3; do echo $n > rate$n.txt; done"
    program = start(node, f"{prepare} && python left.py leave && sbatch ../join.sh")
    program.wait_to_say("you may now stop this program")
    node.run("touch study/leave")
    assert program.wait() == 0, program.said()

    def status() -> str:
        return node.run(". /ada/profile && cd study && python -m pymw status left")

    wait_for(lambda: "4 of 4 calls" in status(), "the calls' end", SOON, status)
    again = "cd study && UNIT=m python left.py"
    assert value_of(start(node, f"echo 7 > study/rate1.txt && {again}")) == ["0", "7", "2m", "3"]
    assert value_of(start(node, f"echo 8 > study/rate3.txt && {again}")) == ["0", "7", "2m", "8"]
    assert sorted(node.run("cat study/rates.log").split()) == list("011233")


@only_soaking("starts a further node")
def test_a_node_without_the_directory_leaves_the_call_to_another(node: Computer) -> None:
    node.put("elsewhere.py", ELSEWHERE.encode())
    program = start(node, "mkdir local && cd local && python ../elsewhere.py")
    program.wait_to_say("submitted")
    start(node, "sbatch join.sh").wait()
    program.wait_to_say(
        "node1 gets no calls with shared_disk=True: it does not see the program's directory /ada/local"
    )
    start(node, "mv hidden local && sbatch join.sh").wait()
    assert value_of(program) == 3
    assert not list((node.root / "ada/local").iterdir())


def test_a_call_ends_with_the_script(node: Computer) -> None:
    def sleepers() -> int:
        return list(node.processes().values()).count("sleep 987 ")

    node.put("sleeper.py", SLEEPER.encode())
    program = start(node, "exec python sleeper.py")
    # Slurm would end the processes itself, and outside of a batch job they would stall beside other tests.
    script = start(node, "echo $$ > script.pid && PBS_JOBID=1 exec sh join.sh")
    wait_for(lambda: sleepers() == 2, "the call", SOON, program.said)
    node.run("kill $(cat script.pid)")
    assert script.wait() == 0 and not sleepers()
    node.run("touch enough")  # or the call would occupy the jobs of later tests
    program.wait()


def test_a_study_says_when_it_has_used_the_job_of_another(node: Computer) -> None:
    node.run("cp -r /scratch/gromacs /scratch/newer")
    node.put("second.py", SECOND_STUDY.encode())
    start(node, f"{MODULE_LOAD} && DATASET=mice MODE=slow UNREAD=1 ONLY_THERE=1 sbatch -c 2 join.sh").wait()
    for _ in ("computes", "has the saved values"):
        program = start(node, "DATASET=rats MODE=fast UNREAD=2 python second.py")
        assert value_of(program) == ["mice"] * 40
        doubts = [line for line in program.said().splitlines() if "values may differ" in line]
        assert len(doubts) == 3, program.said()
        assert sum("the program's /scratch/newer/gmx" in line for line in doubts) == 2
        assert sum("variable DATASET" in line for line in doubts) == 1


CRASHING = """
import json, os, time
import lab

def draw(number):
    if number in (100, 140):
        os.abort()
    time.sleep(0.05)
    value = os.urandom(8).hex()
    with open(f"{number}.txt", "a") as file:
        file.write(value)
    return value

with lab.master(run="crashing", shared_disk=True) as master:
    values = list(master.map(draw, range(160), errors="return"))
print("value", json.dumps([each if isinstance(each, str) else None for each in values]))
"""


@only_soaking("tests/roads has a crash on a shared disk")
def test_the_calls_beside_a_crash_run_once_and_agree_with_their_files(node: Computer) -> None:
    node.put("crashing.py", CRASHING.encode())
    values = value_of(start(node, "sbatch join.sh && mkdir draws && cd draws && python ../crashing.py"))
    files = {int(path.stem): path.read_text() for path in (node.root / "ada/draws").glob("*.txt")}
    assert len(files) == 158 and values == [files.get(number) for number in range(160)]
