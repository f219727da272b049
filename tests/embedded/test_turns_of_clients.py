"""What turns need of a real client: it gives back queued tasks, and shows which of its tasks don't run."""

import time

import pymw
import pytest
from pymw.interfaces.boinc import BOINCInterface

from tests.embedded.conftest import opened
from tests.support.soak import only_soaking
from tests.support.waiting import wait_for

pytestmark = [pytest.mark.slow, only_soaking("real clients take minutes")]

SECONDS = 180
# Seconds of tasks that go through the client. Guests are never queued, and download no arguments.
TOO_LONG_TO_STAY = 400


def rest(seconds: float) -> float:
    time.sleep(seconds)
    return time.time()


def test_an_urgent_task_overtakes_a_client_s_queue(boinc_client, packages, tmp_path) -> None:
    with opened(tmp_path, packages) as lab, lab.explaining():
        master = pymw.Master(BOINCInterface(lab.project.folder), portable=True, seconds=TOO_LONG_TO_STAY)
        try:
            usual = [master.submit(rest, 15) for _ in range(12)]
            client = lab.add_client()
            wait_for(lambda: client.tasks().count("WU name") == len(usual), "a full queue", SECONDS)
            urgent = master.options(priority=1).submit(rest, 0)
            urgent.result(SECONDS)
            assert 1 <= sum(future.done() for future in usual) <= 3
            assert not any(future.exception() for future in usual if future.done())
            assert [host.errors for host in lab.project.hosts()] == [0]
        finally:
            master.shutdown(cancel_futures=True)


def test_a_task_whose_arguments_do_not_arrive_goes_to_an_idle_computer(
    boinc_client, packages, tmp_path
) -> None:
    with opened(tmp_path, packages) as lab, lab.explaining():
        holder = lab.add_client()
        master = pymw.Master(BOINCInterface(lab.project.folder), portable=True, seconds=TOO_LONG_TO_STAY)
        try:
            master.submit(rest, 0).result(SECONDS)  # now it has all other files
            # A download that may not begin looks to the project like one in back-off.
            config = holder.folder / "cc_config.xml"
            limit = "<max_file_xfers>0</max_file_xfers></options>"
            config.write_text(config.read_text().replace("</options>", limit))
            holder.answer("--read_cc_config")
            future = master.submit(rest, 0)
            wait_for(lambda: "lack memory or a file" in master.why(), "the reason", SECONDS, master.why)
            lab.add_client()
            future.result(SECONDS)
            assert future.worker == "computer 2"
        finally:
            master.shutdown(cancel_futures=True)
