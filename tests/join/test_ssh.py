"""`ssh desk7 sh < join.sh` with Debian's sshd, on a desktop with bash, wget and an old kernel."""

import os
import shutil
import signal
import subprocess
import sys
import time
from pathlib import Path

import pymw
import pytest

from tests.embedded.conftest import Lab
from tests.embedded.server import reserved_port
from tests.join.computers import SOON, with_debian
from tests.join.daemons import sshd
from tests.join.watching import folder_in, has_left, number_in, record_of, wait_on
from tests.support.soak import more
from tests.support.waiting import wait_for
from tests.worker.restricted import WITHOUT_LANDLOCK

pytestmark = pytest.mark.slow

WITH_OLD_KERNEL = (sys.executable, "-c", f"{WITHOUT_LANDLOCK}import os, sys; os.execvp('env', sys.argv[1:])")


@pytest.mark.parametrize("variables", ["SLURM_JOB_ID=7 SLURMD_NODENAME=desk7", *more("")])
def test_a_computer_leaves_with_its_connection(
    lab: Lab, join_script: bytes, tmp_path: Path, variables: str
) -> None:
    """Also on the node of the user's own batch job, where a login gets the job's variables."""
    with (
        reserved_port() as unused_port,
        with_debian(tmp_path / "desk7", "desk7") as computer,
        sshd(computer, WITH_OLD_KERNEL),
    ):
        computer.put("join.sh", join_script)
        without_curl = (
            "mkdir bin && ln -s /usr/bin/* /usr/local/bin/* bin && rm -f bin/curl bin/scontrol bin/flock"
        )
        computer.run(f"{without_curl} && ln -sf /bin/bash bin/sh")
        (computer.root / "etc/wgetrc").write_text(f"http_proxy = http://127.0.0.1:{unused_port}/\n")
        computer.put("bin/flock", Path(shutil.which("flock")).read_bytes())
        ssh = computer.start(f"exec ssh desk7 PATH=/ada/bin {variables} sh < join.sh")
        ssh.wait_to_say("desk7 has joined")
        number, folder = number_in(ssh.said()), folder_in(ssh.said(), computer)
        as_systemd = subprocess.run(["flock", "--nonblock", folder, "true"], timeout=60, check=False)
        assert as_systemd.returncode == 1, "systemd-tmpfiles cleans a directory that it can lock"
        with pymw.Master("boinc", project=lab.project.folder) as master:
            first = master.submit(abs, -3)
            wait_on(computer, first.done, "the first value", lab)
            assert first.result() == 3
            ssh.wait_to_say("pymw: warning: Tasks can")
            assert "files" in ssh.said()
            endless = master.submit(time.sleep, 1000)
            wait_on(computer, lambda: record_of(lab, number)["holds"], "a task", lab)

            os.kill(ssh.pid, signal.SIGKILL)
            wait_for(lambda: not computer.processes(), "the end of all processes", SOON, computer.processes)
            assert has_left(lab, number) and not folder.exists() and not computer.traces()
            endless.cancel()
