"""Batch jobs, with real clients, while their server is away. The test mostly waits."""

import glob
import os
import signal
import time
from contextlib import suppress
from functools import partial
from pathlib import Path

import pymw
import pytest

from tests.embedded.conftest import Lab
from tests.join.computers import SOON, Command, Computer, with_busybox
from tests.join.watching import folder_in, number_in, record_of, wait_on
from tests.support.soak import only_soaking
from tests.support.waiting import wait_for

pytestmark = [pytest.mark.slow, only_soaking("waits for minutes; test_script.py has a server that is down")]

JOB = "PBS_JOBID=1 NCPUS=1 exec sh join.sh"


def until_released():
    """Return the names in this attempt's path, when the test has removed a file from its directory."""
    hold = Path("hold")
    hold.touch()
    while hold.exists():
        time.sleep(0.2)
    return Path.cwd().parts


def found(pattern: Path) -> list[Path]:
    """Unlike Path.glob, this allows directories to vanish."""
    return list(map(Path, glob.glob(str(pattern), recursive=True)))  # noqa: PTH207


def release(node: Computer) -> None:
    for hold in found(node.root / "tmp/pymw-*/slots/**/hold"):
        hold.unlink(missing_ok=True)


@pytest.mark.parametrize("is_hurried", [True, False])
def test_an_outage_only_postpones(lab: Lab, join_script: bytes, tmp_path: Path, is_hurried: bool) -> None:
    if is_hurried:  # the client then reaches its longest back-off in half a minute, instead of three
        sooner = b"--no_info_fetch --master_fetch_period 1 --master_fetch_retry_cap 1"
        join_script = join_script.replace(b"--no_info_fetch", sooner)
    with with_busybox(tmp_path / "node") as node, pymw.Master("boinc", project=lab.project.folder) as master:
        node.put("join.sh", join_script)

        def files(script: Command, pattern: str) -> list[Path]:
            return found(folder_in(script.said(), node) / pattern)

        def is_uploading(script: Command) -> bool:
            with suppress(FileNotFoundError):  # the client replaces it in two steps
                return "<state>4</state>" in (folder_in(script.said(), node) / "client_state.xml").read_text()
            return False

        def with_call(options: str) -> tuple[Command, pymw.Future]:
            script = node.start(f"{JOB} {options}")
            script.wait_to_say("has joined")
            call = master.submit(until_released)
            wait_on(node, lambda: files(script, "slots/**/hold"), "a call", lab)
            return script, call

        (ending, lost), (waiting, kept) = with_call(""), with_call("--idle 30")
        lab.server.kill()
        starting = node.start(f"{JOB} --time 1h")
        starting.wait_to_say("does not answer, so the script waits")
        for script in (waiting, ending):
            files(script, "slots/**/hold")[0].unlink()
            wait_for(partial(is_uploading, script), "a result to upload", SOON)
        os.kill(ending.pid, signal.SIGTERM)
        assert ending.wait() == 1 and "left with undelivered results" in ending.said()
        assert "cannot reach" in node.run(f"{JOB} --idle {40 if is_hurried else 200}", status=1)

        lab.server.start()
        assert folder_in(waiting.said(), node).name in kept.result(SOON)
        starting.wait_to_say("has joined")
        assert 3000 < record_of(lab, number_in(starting.said()))["allocation_end"] - time.time() < 3600
        wait_for(lambda: release(node) or lost.done(), "the lost call", SOON)
        assert folder_in(ending.said(), node).name not in lost.result(SOON)


@pytest.mark.parametrize("has_guest", [True, False])
def test_after_a_stay_a_job_waits_only_for_its_last_guest(
    lab: Lab, join_script: bytes, tmp_path: Path, has_guest: bool
) -> None:
    """After two minutes, a worker leaves to its client a result that the project already has."""
    with with_busybox(tmp_path / "node") as node, pymw.Master("boinc", project=lab.project.folder) as master:
        node.put("join.sh", join_script)
        call = master.submit(until_released)
        script = node.start(f"{JOB} --idle 20")
        wait_for(lambda: release(node) or call.done(), "the first call", SOON)
        if has_guest:
            call = master.submit(until_released)
            wait_for(lambda: found(node.root / "tmp/pymw-*/slots/**/hold"), "a guest", SOON)
        lab.server.kill()
        release(node)
        node.run(f"{JOB} --idle 170", status=1)
        assert ("cannot reach" in script.said()) != has_guest and "undelivered" not in script.said()
        lab.server.start()
        assert call.result(SOON)
