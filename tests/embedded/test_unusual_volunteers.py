"""Workers stay in real clients that are set up as those of long-time volunteers are."""

import itertools
import os
import random
import time
from dataclasses import replace

import pytest
from pymw.boinc.protocol.jobs import Input
from pymw_packager.client_process import dies_with_us
from pymw_server.embedded.project import Success
from pymw_server.embedded.volunteer import Volunteer
from pymw_worker.stay import lease, messages

from tests.embedded import work
from tests.support.soak import only_soaking
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow

SECONDS = 240.0  # for a step, on a busy machine
FROM_A_WEB_SITE = """<global_preferences>
<source_project>http://127.0.0.1:9/earlier/</source_project>
<mod_time>1700000000</mod_time>
</global_preferences>
"""
_numbers = itertools.count()


def sleep(seconds):
    import time

    time.sleep(seconds)


def attach(lab, files, ncpus=1):
    """Start a client that has these files in its directory, and cannot read others' files even as root."""
    prefix = dies_with_us()
    if os.geteuid() == 0:
        prefix = (*prefix, "--bounding-set", "-dac_override,-dac_read_search")
    project = lab.project
    client = Volunteer(lab.folder / "client", project.settings.url, project.volunteer_key(), ncpus, prefix)
    (account,) = client.folder.glob("account_*.xml")
    for name, text in files.items():
        path = client.folder / name.format(project=account.stem.removeprefix("account_"))
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
    lab.clients.append(client)
    client.start()
    return client, account


def job(lab, seconds=0):
    name = f"notebook_{next(_numbers)}"
    workunit = work.workunit(lab.project, name, sleep, seconds, rsc_fpops_est=3e9, batch="notebook")
    return replace(workunit, function="sleep")


def stay_of(lab, workunit):
    """Wait for a workunit's value; return the name of the job in which it was a guest, or ""."""
    assert isinstance(work.outcome(lab.project, workunit.name, SECONDS, lab.tell).outcome, Success)
    query = "SELECT stay FROM workunit JOIN result ON result.id = canonical WHERE workunit.name = ?"
    with lab.project._reading() as db:
        return db.execute(query, (workunit.name,)).fetchone()[0]


def run(lab, workunit):
    lab.project.submit([workunit])
    return stay_of(lab, workunit)


def test_a_veteran_s_client_stays_with_a_hidden_account_and_fetches_large_data_meanwhile(lab):
    client, account = attach(lab, {"global_prefs.xml": FROM_A_WEB_SITE})
    account.chmod(0)  # as for tasks under a separate user; the client has read it
    began = time.monotonic()
    stay = wait_for(lambda: run(lab, job(lab)), "a guest", SECONDS, lab.tell)
    (init_data,) = client.folder.glob("slots/*/init_data.xml")
    assert "<network_wifi_only>1<" in init_data.read_text(encoding="latin-1")
    data = lab.project.stage(random.Random(89).randbytes(messages.MOST_FILES + 1), "large")
    plain = job(lab)
    with_data = replace(
        plain,
        inputs=(*plain.inputs, Input(data, "pymw_data_0", sticky=True)),
        command_line=f"{plain.command_line} --data=table=pymw_data_0",
    )
    # A stay takes jobs for a third of its usual length at least, which a busy machine may have used up.
    assert run(lab, with_data) == stay or time.monotonic() - began > lease.LENGTH / 3
    assert list(client.folder.glob(f"projects/*/{data}"))


@pytest.mark.parametrize("limit", [pytest.param(2, marks=only_soaking("it waits for a client's timers"))])
def test_a_client_with_max_concurrent_gets_jobs_only_for_those_processors(lab, limit):
    config = f"<app_config><project_max_concurrent>{limit}</project_max_concurrent></app_config>"
    workunits = [job(lab, 3) for _ in range(24)]
    lab.project.submit(workunits)
    attach(lab, {"projects/{project}/app_config.xml": config}, ncpus=8)
    stays = [stay_of(lab, workunit) for workunit in workunits]
    assert (lab.project.processors(), stays.count(""), len(set(stays) - {""})) == (limit, limit, limit)
