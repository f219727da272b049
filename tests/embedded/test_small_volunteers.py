"""Real clients whose volunteers lend little memory or disk space."""

import operator
import os
import random
import re
from contextlib import suppress
from functools import partial
from pathlib import Path

import psutil
import pymw
import pytest
from pymw.boinc.protocol.job_defaults import Demand
from pymw_server.embedded.volunteer import Volunteer

from tests.support.soak import only_soaking
from tests.support.waiting import wait_for
from tests.worker.job import processes_in

pytestmark = [pytest.mark.slow, only_soaking("each waits for a real client for about a minute")]

MB = 1_000_000
SECONDS = 240.0  # for a step, on a busy machine


def add_client(lab, processors, in_use=4000 * MB, idle=None, disk=0):
    """Start a client that lends these bytes. Its computer counts as in use if it lends more otherwise."""
    client = Volunteer(
        lab.folder / "client", lab.project.settings.url, lab.project.volunteer_key(), processors
    )
    lab.clients.append(client)
    path, percent = client.folder / "global_prefs_override.xml", 100 / psutil.virtual_memory().total
    text = re.sub("<ram_max_used_.*</ram_max_used_idle_pct>", "", path.read_text())
    preferences = {
        "ram_max_used_busy_pct": in_use * percent,
        "ram_max_used_idle_pct": (idle or in_use) * percent,
        "idle_time_to_run": 1e6 if idle else 3,
        "disk_max_used_gb": disk / 2**30,
    }
    elements = "".join(f"<{name}>{value:f}</{name}>" for name, value in preferences.items())
    path.write_text(text.replace("</global_preferences>", f"{elements}</global_preferences>"))
    client.start()
    return client


def memory_of(client):
    """Return the bytes of all processes of a client's jobs. Shared pages count once."""
    nbytes = 0
    for pid in processes_in(client.folder / "slots"):
        with suppress(psutil.Error):
            nbytes += psutil.Process(pid).memory_full_info().pss
    return nbytes


def disk_of(client):
    nbytes = 0
    for top in ("projects", "slots"):
        for folder, folders, files in os.walk(client.folder / top):  # unlike glob, it skips vanished folders
            for name in [*folders, *files]:
                with suppress(OSError):
                    nbytes += Path(folder, name).lstat().st_size
    return nbytes


def peak_until(futures, measure, lab):
    """Return the largest measurement until these have ended."""
    figures = []

    def have_ended():
        figures.append(measure())
        return all(future.done() for future in futures)

    wait_for(have_ended, "the values", SECONDS, lab.tell)
    return max(figures)


def with_cache(seconds):
    import os
    import time

    if not hasattr(os, "cache"):
        os.cache = b"x" * 400_000_000
    time.sleep(seconds)
    return os.getpid()


def test_calls_that_cache_much_stay_within_the_lent_memory(lab):
    client = add_client(lab, 4, 1000 * MB)
    processes = set()
    with pymw.Master("boinc", lab.project.folder, memory=450e6, keep_process=True, portable=True) as master:
        for _ in range(3):
            futures = [master.submit(with_cache, 3) for _ in range(8)]
            peak = peak_until(futures, partial(memory_of, client), lab)
            print(f"{peak / MB:.0f} MB")
            assert 400 * MB < peak <= 1000 * MB
            processes |= {future.result() for future in futures}
    assert len(processes) <= 4  # two, and two more if their stays have ended meanwhile


@pytest.mark.parametrize("memory", [450e6, None])
def test_with_memory_for_one_task_the_second_does_not_wait_for_an_idle_stay(lab, memory):
    add_client(lab, 2, 600 * MB)
    with pymw.Master("boinc", lab.project.folder, memory=memory, keep_process=True, portable=True) as master:
        futures = [master.submit(with_cache, 22) for _ in range(2)]
        wait_for(lambda: any(future.done() for future in futures), "the first value", SECONDS, lab.tell)
        # A stay would wait for at least a hundred seconds.
        wait_for(lambda: all(future.done() for future in futures), "the second value", 90, lab.tell)


def test_a_small_call_starts_while_the_computer_is_in_use(lab):
    add_client(lab, 1, 800 * MB, idle=4000 * MB)
    with pymw.Master("boinc", lab.project.folder, environment=False) as master, lab.explaining():
        assert master.submit(abs, -1).result(SECONDS) == 1


def test_rounds_with_new_weights_go_on_with_little_disk_space(lab):
    bound = Demand.disk + 4 * Demand.max_nbytes
    client = add_client(lab, 1, disk=bound + 45 * MB)
    with pymw.Master("boinc", lab.project.folder, environment=False) as master:
        for step in range(8):
            weights = bytes([step]) + random.Random(step).randbytes(10 * MB)
            futures = [master.submit(partial(operator.getitem, weights), 0) for _ in range(2)]
            print(f"{peak_until(futures, partial(disk_of, client), lab) / MB:.0f} MB")
            assert [future.result() for future in futures] == [step, step]
        with pymw.Master("boinc", lab.project.folder, environment=False) as colleague, lab.explaining():
            assert colleague.submit(abs, -1).result(SECONDS) == 1
