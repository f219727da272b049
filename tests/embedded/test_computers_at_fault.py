"""What the project does and says if a computer's installation is damaged, or its client pauses itself."""

import time
from collections.abc import Callable

import pytest
from pymw.boinc.protocol import endings
from pymw.boinc.protocol.backend import FinishedJob
from pymw.boinc.protocol.jobs import Workunit
from pymw_server.embedded.project import Project
from pymw_server.embedded.records.job_queries import Success

from tests.embedded.fake_volunteer import FakeVolunteer
from tests.embedded.site import OWNER, Site
from tests.embedded.situations import change, why

NewClient = Callable[..., FakeVolunteer]
Submit = Callable[..., Workunit]
VERIFY = "<verify_files_on_app_start/>"

# Exit status, stderr, and a part of the reason: of client 7.20, of client 8, and of the launcher.
DAMAGES = [
    (
        2,
        "Process creation (../../projects/a/pymw) failed: Error -1, errno=2\nexecv: No such file",
        "No such file",
    ),
    (-185, "<message>\ncouldn't start app: Task file pymw: file missing</message>", "pymw: file missing"),
    (
        206,
        "2026-12-18 13:15:39 (42): failed to read the payload\npymw unloadable: installation",
        "the payload",
    ),
    # The launcher's own code is damaged.
    (11, "<message>\nprocess got signal 11</message>", "a segmentation fault"),
    (0xC0000005 - 2**32, "", "0xC0000005"),
]


@pytest.mark.parametrize(
    ("status", "stderr", "reason"), DAMAGES, ids=["7.20", "8", "launcher", "unix", "windows"]
)
def test_a_damaged_installation_is_repaired_and_costs_the_task_no_attempt(
    project: Project,
    running: None,
    new_client: NewClient,
    submit: Submit,
    status: int,
    stderr: str,
    reason: str,
) -> None:
    submit(max_total_results=1)
    client = new_client()
    assert VERIFY not in client.ask().text
    for attempt in ("wu_0", "wu_1"):
        client.fail(attempt, status, stderr)
        reply = client.ask(0)
        assert VERIFY in reply.text and 'priority="notice"' in reply.text and "Reset project" in reply.text
        assert reason in reply.text and reason in why(project) and reason in project.hosts()[0].problem
        reply = client.ask()
        assert VERIFY in reply.text and "Reset project" not in reply.text
    assert project.hosts()[0].errors == 2
    client.finish("wu_2")
    assert VERIFY not in client.ask(0).text
    assert isinstance(project.finished(["wu"])[0].outcome, Success)


@pytest.mark.parametrize(("file", "most"), [("pymw", 4), ("file{}", 9)], ids=["one file", "file after file"])
def test_a_computer_that_does_not_heal_does_not_get_the_task_for_ever(
    project: Project, new_client: NewClient, submit: Submit, file: str, most: int
) -> None:
    submit()
    client, attempts = new_client(), 0
    while client.ask().tasks():
        client.fail(next(iter(client.tasks)), -185, f"couldn't start app: {file.format(attempts)} is missing")
        change(project, "UPDATE host SET errors = 0")  # or it would pause after some errors in a row
        attempts += 1
    assert attempts == most
    assert new_client().ask().tasks()


@pytest.mark.parametrize(("status", "stderr", "reason"), DAMAGES[:2], ids=["7.20", "8"])
def test_the_program_of_any_project_gets_the_reason_in_words(status: int, stderr: str, reason: str) -> None:
    end = endings.ending_of(FinishedJob("job", reason="it failed", exit_status=status, stderr=stderr), 1000)
    assert "BOINC could not start PyMW" in end.message and reason in end.message


def test_a_task_cannot_pass_its_own_failure_off_as_the_computer_s() -> None:
    assert not any(endings.has_damaged_installation(195, stderr) for _, stderr, _ in DAMAGES)


def test_the_owner_s_pages_show_what_a_sandbox_stops(
    project: Project, site: Site, new_client: NewClient, submit: Submit
) -> None:
    submit()
    client = new_client()
    client.ask()
    client.fail("wu_0", 195, "pymw sandbox stopped: reading, writing\npymw sandbox stopped: network, lies")
    client.ask(0)
    assert project.hosts()[0].sandbox == "network"
    site.sign_in()
    for page in ("computers", "computer/1"):
        assert "sandbox stops network" in site.get(f"{OWNER}/{page}").text


def report_clocks(client: FakeVolunteer, version: int, limit: int, steps: list[tuple[int, int]]) -> None:
    """Let a client ask after each step: seconds in which it has computed, and in which it has paused."""
    request, uptime, active_time = client.request, 100, 100
    client.request = lambda *values: request(*values).replace(
        b"major_version>7", b"major_version>%d" % version
    )
    for computed, paused in [(0, 0), *steps]:
        uptime += computed + paused
        active_time += computed
        client.ask(
            0,
            f"<time_stats>\n<total_duration>{uptime}</total_duration>\n"
            f"<total_active_duration>{active_time}</total_active_duration>\n</time_stats>\n"
            f"<working_global_preferences>\n<suspend_cpu_usage>{limit}</suspend_cpu_usage>\n"
            "</working_global_preferences>\n",
        )


TWICE = [(10, 0), (0, 20), (10, 0), (0, 20), (10, 0)]


@pytest.mark.parametrize(
    ("version", "limit", "steps", "is_named"),
    [
        (8, 25, TWICE, True),
        (8, 25, [(35, 40), (35, 40)], True),
        (8, 25, TWICE[:3], False),
        (8, 25, [(10, 600), (10, 0)], False),
        (8, 0, TWICE, False),
        (7, 25, TWICE, False),
    ],
    ids=["twice", "rare requests", "once", "long", "setting off", "old client"],
)
def test_why_names_the_setting_that_pauses_a_computer(
    project: Project,
    running: None,
    new_client: NewClient,
    submit: Submit,
    version: int,
    limit: int,
    steps: list[tuple[int, int]],
    is_named: bool,
) -> None:
    submit()
    client = new_client()
    client.ask()
    report_clocks(client, version, limit, steps)
    assert ("Suspend when non-BOINC CPU usage is above" in why(project)) == is_named
    change(project, "UPDATE host SET last_short_pause = ?", time.time() - 600)
    assert "non-BOINC" not in why(project)
