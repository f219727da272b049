"""Starts Debian's Slurm and sshd on a computer of computers.py. They listen on loopback, and end with it."""

import os
import socket
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress

from tests.embedded.server import reserved_port
from tests.join.computers import SOON, Computer
from tests.support.waiting import wait_for

# Without cgroups, which would be this machine's. The node claims more processors than this machine may have.
_SLURM = """\
ClusterName=test
SlurmctldHost=node1(127.0.0.1)
SlurmctldPort={controller}
SlurmdPort={node}
CommunicationParameters=NoCtldInAddrAny,NoInAddrAny
SlurmUser=root
StateSaveLocation=/run/slurm/state
SlurmdSpoolDir=/run/slurm/spool
SlurmctldPidFile=/run/slurm/slurmctld.pid
SlurmdPidFile=/run/slurm/slurmd.pid
MpiDefault=none
MailProg=/bin/true
MessageTimeout=60
SelectType=select/cons_tres
SelectTypeParameters=CR_CPU_Memory
DefMemPerCPU=1000
SlurmdParameters=config_overrides
NodeName=node1 NodeAddr=127.0.0.1 CPUs=8 RealMemory=16000
PartitionName=all Nodes=node1 Default=YES State=UP
"""
_SSHD = """\
ListenAddress 127.0.0.1:{port}
HostKey /etc/ssh/host_key
AuthorizedKeysFile /ada/.ssh/id_ed25519.pub
PasswordAuthentication no
StrictModes no
"""
_SSH = "Host desk7\nHostName 127.0.0.1\nPort {port}\nStrictHostKeyChecking accept-new\nLogLevel error\n"


@contextmanager
def slurm(computer: Computer, **settings: str) -> Iterator[None]:
    """Make a computer a cluster of one node, on which its user can run sbatch, with further `settings`."""
    root = computer.root
    for folder in ("etc/slurm", "etc/munge", "run/munge", "run/slurm/state", "run/slurm/spool"):
        (root / folder).mkdir(parents=True)
    (root / "etc/munge/munge.key").touch(mode=0o600)
    (root / "etc/munge/munge.key").write_bytes(os.urandom(128))
    (root / "etc/slurm/cgroup.conf").write_text("CgroupPlugin=cgroup/v1\n")  # it is loaded, but not used
    settings = {"ProctrackType": "proctrack/linuxproc", "TaskPlugin": "task/none", **settings}
    lines = "".join(f"{name}={value}\n" for name, value in settings.items())
    with reserved_port() as controller, reserved_port() as node:
        (root / "etc/slurm/slurm.conf").write_text(lines + _SLURM.format(controller=controller, node=node))
        daemons = [computer.start("munged --foreground --force --seed-file /run/munge/seed", as_root=True)]

        def logs() -> str:
            return "\n".join(daemon.said() for daemon in daemons)

        wait_for((root / "run/munge/munge.socket.2").exists, "munged", SOON, logs)
        daemons.append(computer.start("slurmctld -D", as_root=True))
        wait_for(lambda: _answers(controller), "slurmctld", SOON, logs)
        daemons.append(computer.start("slurmd -D", as_root=True))
        wait_for(lambda: computer.run("sinfo --noheader --format %T") == "idle\n", "slurmd", SOON, logs)
        yield


@contextmanager
def sshd(computer: Computer, under: Sequence[str] = ()) -> Iterator[None]:
    """Let a computer's user log into it with `ssh desk7`. For `under`, see Computer.start."""
    for folder in ("etc/ssh", "run/sshd"):
        (computer.root / folder).mkdir()
    computer.run("ssh-keygen -q -t ed25519 -N '' -f /etc/ssh/host_key", as_root=True)
    computer.run("mkdir .ssh && ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519")
    with reserved_port() as port:
        (computer.root / "etc/ssh/sshd_config").write_text(_SSHD.format(port=port))
        (computer.root / "etc/ssh/ssh_config").write_text(_SSH.format(port=port))
        computer.start("/usr/sbin/sshd -D -e", as_root=True, under=under).wait_to_say("Server listening")
        yield


def _answers(port: int) -> bool:
    with suppress(OSError), socket.create_connection(("127.0.0.1", port), 1):
        return True
    return False
