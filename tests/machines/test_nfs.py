"""Two nodes share a directory through the kernel's NFS, and a study moves from one to the other."""

import json
from dataclasses import replace
from pathlib import Path

import pytest
from pymw_server.embedded.layout import Layout

from tests.embedded.server import reserved_port
from tests.machines import scientist, systems
from tests.machines.machine import OUTSIDE, SECONDS, USER, Machine, booted
from tests.machines.projects import Projects, joined
from tests.reach.plugin import Reached
from tests.support.waiting import wait_for

pytestmark = [pytest.mark.slow, *systems.MARKS]

NFS_PORT = 2049
FORWARDED_PORT = 12049  # on the second node, whose own NFS server has the usual one
STUDY = """
import json, pathlib, socket, sys, time, pymw
from pymw_worker import checkpoint

def scale(number):
    factor = int(pathlib.Path("factor.txt").read_text())
    pathlib.Path(f"{number}.out").write_text(str(number * factor))
    return socket.gethostname()

def move():
    first_node = checkpoint.load()
    if first_node is None:
        pathlib.Path("notes.txt").write_text("before the checkpoint")
        checkpoint.save(socket.gethostname())
        pathlib.Path("saved").touch()
        time.sleep(3600)
    return first_node, socket.gethostname(), pathlib.Path("notes.txt").read_text()

with pymw.Master(pymw.BOINCInterface(sys.argv[1], key="task.pem"), run="study", shared_disk=True) as master:
    nodes = sorted(set(master.map(scale, range(8))))
    moved = master.submit(move).result()
pathlib.Path("values.json").write_text(json.dumps([nodes, moved]))
"""


def share_scratch(server: Machine, other: Machine) -> None:
    """Give both nodes a /scratch by NFS, so that each has its own cache of it."""
    # `insecure` admits the port from which QEMU forwards.
    server.run(f"install -d -o {USER} /export && exportfs -o rw,insecure,fsid=0,no_subtree_check '*:/export'")
    server.run("mkdir /scratch && mount -t nfs4 127.0.0.1:/ /scratch")
    other.run(f"mkdir /scratch && mount -t nfs4 -o port={FORWARDED_PORT} {OUTSIDE}:/ /scratch")


def test_a_study_continues_on_another_node(
    projects: Projects, environment_disk: Path, tmp_path: Path, reached: Reached
) -> None:
    system = systems.DEBIAN_12
    cables = replace(projects.cables, disk=environment_disk)
    with (
        projects.served(system.platform, tmp_path) as lab,
        reserved_port() as port,
        booted(system, tmp_path / "node1", replace(cables, incoming={port: NFS_PORT})) as node1,
        booted(
            system, tmp_path / "node2", replace(cables, outgoing={**cables.outgoing, FORWARDED_PORT: port})
        ) as node2,
    ):
        reached(**node1.columns(), tried="two nodes with NFS: a run, its files and a checkpoint")
        scientist.install(node1)
        scientist.install(node2)
        share_scratch(node1, node2)
        scientist.save(node1, "/scratch/study.py", STUDY)
        scientist.save(node1, "/scratch/factor.txt", "3")
        scientist.save(node1, "/scratch/task.pem", Layout(lab.project.folder).task_key.read_text())
        log = tmp_path / "study.log"
        start = f"PYMW_ACCOUNT_KEY={lab.project.owner_key()} {scientist.PYTHON} study.py {projects.url}"
        with joined(node2, lab, "--shared-disk"):
            program = node1.log_in(f"cd /scratch && {start}; touch ended", log)
            node1.wait_until("[ -e /export/saved ] || [ -e /export/ended ]")
        with joined(node1, lab, "--shared-disk"):
            wait_for(lambda: program.poll() is not None, "the study's end", SECONDS, log.read_text)
        print(log.read_text())
        nodes, moved = json.loads(node1.run("cat /export/values.json"))
        assert nodes == ["node2"]
        assert moved == ["node2", "node1", "before the checkpoint"]
        assert node1.run("paste /scratch/?.out").split() == [str(3 * number) for number in range(8)]
        assert node1.run("find /export -path '*/checkpoints/*' -type f") == ""
