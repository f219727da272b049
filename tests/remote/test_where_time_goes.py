"""What the project says about a program's time and its calls agrees with what the program does."""

import math
import subprocess
import sys
import time
from pathlib import Path

import pymw
import pytest
from pymw.boinc.protocol.abilities import Advice
from pymw.boinc.remote.account_key import VARIABLE
from pymw_server.embedded.records import functions, time_shares

from tests.embedded import conftest as embedded
from tests.remote.conftest import opened, quick
from tests.support.packages import Packages
from tests.support.soak import SOAKING, only_soaking
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow

MAP_WITH_RUN = """
import sys
import pymw

def square(number):
    return number * number

with pymw.Master("boinc", sys.argv[1], run=sys.argv[2], environment=False) as master:
    print(sum(master.map(square, range(int(sys.argv[3])))))
"""


def timed(seconds):
    began = time.time()
    time.sleep(seconds)
    return time.time() - began


def compare(project, master: pymw.Master, processors: int, calls: int) -> None:
    """Compute in rounds, and compare the project's account with the tasks' and the program's own clocks.

    A busy machine delays values, which the program's clock counts. So `make test-all` checks only bounds.
    """
    opened_at = time.time()
    measured = master.submit(timed, 0.1).result(timeout=240)
    (before,), began = project.time_of_programs().values(), time.time()
    measured += sum(master.map(timed, [0.25] * calls, timeout=240))
    time.sleep(1)  # the program computes by itself
    measured += sum(future.result(timeout=240) for future in [master.submit(timed, 0.5) for _ in range(3)])
    lent = processors * (time.time() - began)
    (shares,) = project.time_of_programs().values()
    print(f"{shares}; measured {measured:.2f} s; {shares.total - before.total:.2f} of {lent:.2f} s")
    assert shares.calls > 0.9 * measured
    assert shares.waiting - before.waiting > 0.9 * processors
    assert shares.total < 1.1 * processors * (time.time() - opened_at)
    if SOAKING:
        assert shares.calls == pytest.approx(measured, rel=0.1)
        assert shares.total - before.total == pytest.approx(lent, rel=0.1)


@pytest.mark.soak
def test_the_account_agrees_with_the_tasks_clocks(tmp_path: Path, packages: Packages, monkeypatch) -> None:
    with opened(tmp_path, packages, 2) as site:
        monkeypatch.setenv(VARIABLE, site.key)
        wait_for(lambda: len(site.project.hosts()) == 2, "the computers")
        with pymw.Master("boinc", site.url, environment=False) as master:
            compare(site.project, master, 2, 24)


@pytest.mark.parametrize("ncpus", [pytest.param(2, marks=only_soaking("a real client takes a minute"))])
def test_the_account_of_a_real_client(
    boinc_client: None, packages: Packages, tmp_path: Path, ncpus: int
) -> None:
    with embedded.opened(tmp_path, packages) as lab, lab.explaining():
        lab.add_client(ncpus)
        with pymw.Master("boinc", lab.project.folder, environment=False) as master:
            compare(lab.project, master, ncpus, 160)


@pytest.mark.parametrize("by_url", [True, False])
def test_a_program_is_advised_once(tmp_path: Path, packages: Packages, monkeypatch, caplog, by_url) -> None:
    asked = []
    monkeypatch.setattr(
        time_shares,
        "advice",
        lambda db, program: asked.append(program) or Advice("waiting", "use <map> & wait"),
    )
    monkeypatch.setattr("pymw.interfaces.boinc.reporter._HEARTBEAT_SECONDS", 0)
    with quick(), opened(tmp_path, packages, 0) as site:
        monkeypatch.setenv(VARIABLE, site.key)
        with pymw.Master("boinc", site.url if by_url else site.project.folder, environment=False) as master:
            for number in (1, 2, 3):
                master.submit(timed, 0)
                wait_for(lambda: caplog.messages and site.project.account().count("waiting") == number)  # noqa: B023
            wait_for(lambda: len(asked) > 2, "further questions, whose answers may name a limit")
            assert set(asked) == {site.project.account().functions[0].program}
            master.cancel()
    assert caplog.messages.count("use <map> & wait") == 1


@pytest.mark.parametrize(
    ("way", "keep_process", "ending"),
    [
        ("submit", None, "one by one: set keep_process=True if they may share a process, or use map"),
        ("submit", False, "one by one: use map"),
        ("submit", True, "load less"),
        ("map", None, "load less"),
    ],
)
def test_advice_fits_the_program(tmp_path, packages, monkeypatch, caplog, way, keep_process, ending) -> None:
    monkeypatch.setattr(time_shares, "advice", lambda *_: Advice(Advice.OVERHEAD, "any words: load less"))
    options = {"environment": False, "keep_process": keep_process}
    with quick(), opened(tmp_path, packages, 0) as site:
        with pymw.Master("boinc", site.project.folder, **options) as master:
            _unread = getattr(master, way)(str, [1])
            (advice,) = wait_for(lambda: [line for line in caplog.messages if "any words" in line])
            master.cancel()
        assert advice.endswith(ending) and "with map" not in advice


@only_soaking("starts a whole run twice")
def test_the_calls_of_a_killed_program_are_counted_once(
    tmp_path: Path, packages: Packages, monkeypatch
) -> None:
    def summaries():
        return site.project.account().functions

    def has_counted_all():
        """A function is shown under its newest program that has jobs, once that has sent its counts."""
        return [(each.tasks, each.program in killed) for each in summaries()] == [(calls, False)]

    (tmp_path / "program.py").write_text(MAP_WITH_RUN)
    with opened(tmp_path, packages, 0) as site:
        monkeypatch.setenv(VARIABLE, site.key)
        command = [sys.executable, "program.py", site.url, str(tmp_path / "run")]
        for calls in (20, 465):  # the first leaves too few jobs, so the second adds its own
            killed = {each.program for each in summaries()}
            with subprocess.Popen([*command, str(calls)], cwd=tmp_path) as program:
                try:
                    wait_for(has_counted_all, "its jobs and its counts", 150, summaries)
                finally:
                    program.kill()
        monkeypatch.setattr(functions, "LEASE_SECONDS", 0)
        with site.project._writing() as db:  # so that no last submission arrives between the two counts
            (in_jobs,) = db.execute("SELECT total(calls) FROM workunit WHERE error_mask = 0").fetchone()
            (summary,) = functions.summaries(db, math.inf, time.time())
        assert summary.waiting == in_jobs < 465, "the others have ended with it"
