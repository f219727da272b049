"""`ssh desk7 sh < join.sh` with Debian's sshd, on a desktop with bash, wget and an old kernel."""

import os
import signal
import sys
import time
from pathlib import Path

import pymw
import pytest

from tests.embedded.conftest import Lab
from tests.join.computers import SOON, with_debian
from tests.join.daemons import sshd
from tests.join.watching import folder_in, has_left, number_in, record_of, wait_on
from tests.support.waiting import wait_for
from tests.worker.restricted import WITHOUT_LANDLOCK

pytestmark = pytest.mark.slow

WITH_OLD_KERNEL = (sys.executable, "-c", f"{WITHOUT_LANDLOCK}import os, sys; os.execvp('env', sys.argv[1:])")


def test_a_computer_leaves_with_its_connection(lab: Lab, join_script: bytes, tmp_path: Path) -> None:
    with with_debian(tmp_path / "desk7", "desk7") as computer, sshd(computer, WITH_OLD_KERNEL):
        computer.put("join.sh", join_script)
        without_curl = "mkdir bin && ln -s /usr/bin/* /usr/local/bin/* bin && rm bin/curl"
        computer.run(f"{without_curl} && ln -sf /bin/bash bin/sh")
        ssh = computer.start("exec ssh desk7 PATH=/ada/bin sh < join.sh")
        ssh.wait_to_say("desk7 has joined")
        number, folder = number_in(ssh.said()), folder_in(ssh.said(), computer)
        with pymw.Master("boinc", project=lab.project.folder) as master:
            first = master.submit(abs, -3)
            wait_on(computer, first.done, "the first value", lab)
            assert first.result() == 3
            ssh.wait_to_say("pymw: warning: ")
            assert "files" in ssh.said()
            endless = master.submit(time.sleep, 1000)
            wait_on(computer, lambda: record_of(lab, number)["holds"], "a task", lab)

            os.kill(ssh.pid, signal.SIGKILL)
            wait_for(lambda: not computer.processes(), "the end of all processes", SOON, computer.processes)
            assert has_left(lab, number) and not folder.exists() and not computer.traces()
            endless.cancel()
