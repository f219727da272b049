"""MariaDB's join buffer stops the transitioner of a new project; everybody who waits learns the remedy."""

import io
import re
from contextlib import closing
from itertools import groupby

import pytest
from pymw.boinc.protocol import project_status
from pymw.boinc.protocol.waiting_reasons import SENT
from pymw_server.stock.assimilator.conventions import Log
from pymw_server.stock.assimilator.upkeep import Upkeep
from pymw_server.stock.backend import ServerBackend
from pymw_server.stock.daemons import short_host
from pymw_server.stock.database import Database
from pymw_server.stock.home import ServerHome
from pymw_server.stock.setup import check

# The shape of the transitioner's query.
DUE = """
SELECT w.id, w.name, w.error_mask, r.name, r.outcome FROM workunit w LEFT JOIN result r ON w.id = r.workunitid
WHERE w.transition_time < UNIX_TIMESTAMP() AND w.transitioner_flags <> 1 LIMIT 1000"""
STARTED = "[2026/12/30 10:00:00] Executing command: transitioner -d 3\n"
DUPLICATE = "Database error: Duplicate entry 'pymw_0123456789ab_1_1' for key 'name'\n"


@pytest.fixture
def home(project, mariadb):
    """A project whose two jobs have each failed twice, and whose transitioner does not run."""
    config = project.home.folder / "config.xml"
    text = config.read_text().replace("<host>host<", f"<host>{short_host()}<")
    config.write_text(text.replace("<daemons>", "<daemons><daemon><cmd>transitioner -d 3</cmd></daemon>"))
    jobs = {name: project.insert("workunit", name=name, appid=project.app) for name in ("job_1", "job_2")}
    for attempt in range(2):
        for name, job in jobs.items():
            project.insert("result", name=f"{name}_{attempt}", workunitid=job, server_state=5, outcome=3)
    (project.home.folder / f"log_{short_host()}").mkdir()
    yield ServerHome.open(project.home.folder)
    mariadb.as_root("SET GLOBAL join_cache_level = DEFAULT")


def mixes_jobs(home):
    with closing(Database(home.database)) as database:
        database.rows("ANALYZE TABLE workunit, result")  # MariaDB does so by itself, some seconds later
        return len(list(groupby(row[0] for row in database.rows(DUE)))) > 2


def advice(home):
    """Return what the check, a program on the server and a program by URL say."""
    (finding,) = [each for each in check.check(home, None) if "transitioner" in each.text]
    with closing(ServerBackend(home)) as backend:
        on_the_server = backend.reasons(["job_1"])["job_1"]
    with closing(Upkeep(home, Log(io.StringIO()), is_first=True)) as upkeep:
        upkeep.work()
    status = project_status.parse(home.facts.with_name(project_status.FILE).read_bytes())
    by_url = status.explain("job_1", SENT, True)
    return [f"{finding.text}: {finding.remedy}", on_the_server.text, by_url.text]


def test_the_cause_is_named_and_its_remedy_keeps_jobs_apart(home, mariadb):
    log = home.folder / f"log_{short_host()}" / "transitioner.log"
    log.write_text(STARTED + DUPLICATE + STARTED + "Segmentation fault\n")
    assert "join" not in "".join(advice(home)).replace(str(home.folder), ""), "it has ended for another cause"
    log.write_text(STARTED + DUPLICATE)
    texts = advice(home)
    assert all('"Duplicate entry"' in text and "bin/start`" in text for text in texts)
    assert str(home.folder) not in texts[-1], "that one is public"
    (statement,) = {re.search("mariadb -e '(.+?)'", text)[1] for text in texts}
    assert mixes_jobs(home), "PyMW has not changed the setting"
    mariadb.as_root(statement)
    assert not mixes_jobs(home)
    of_check, of_program, by_url = advice(home)
    assert "transitioner does not run" in of_check and "transitioner does not run" in of_program
    assert by_url == SENT.text
