"""A computer gets tasks for which its volunteer lends enough space, and programs learn why others wait."""

import time
from collections.abc import Callable

import pytest
from pymw.boinc.protocol.jobs import Workunit
from pymw_packager.sizes import size
from pymw_server.embedded.project import Project
from pymw_server.embedded.records import bans

from tests.embedded.fake_volunteer import FakeVolunteer
from tests.embedded.situations import why

NewClient = Callable[..., FakeVolunteer]
Submit = Callable[..., Workunit]


def lent(memory: int = 90, disk: float = 1e10, used: float = 0, keep_free: float = 0) -> str:
    """A client's report: a percentage of its memory, which is 8 GB, and bytes of disk for twelve projects."""
    preferences = "".join(
        f"<ram_max_used_{when}_pct>{percent}</ram_max_used_{when}_pct>\n"
        for when, percent in (("busy", 1), ("idle", memory))
    )
    preferences += f"<disk_max_used_gb>{disk / 2**30}</disk_max_used_gb>\n"
    preferences += f"<disk_min_free_gb>{keep_free / 2**30}</disk_min_free_gb>\n"
    return (
        f"<working_global_preferences>\n<global_preferences>\n{preferences}\n</global_preferences>\n"
        f"</working_global_preferences>\n<disk_usage>\n<d_boinc_used_total>{used}</d_boinc_used_total>\n"
        f"<d_project_share>{disk / 12}</d_project_share>\n</disk_usage>\n"
    )


@pytest.mark.parametrize(
    ("needed", "little", "said"),
    [
        ({"memory_bound": 3e9}, {"memory": 5}, "Tasks need 3 GB of memory, and this computer lends 400 MB"),
        ({"disk_bound": 5e9}, {"disk": 6e9, "used": 2e9}, "Tasks need 5 GB of disk space, and this computer"),
        ({"disk_bound": 5e9}, {"disk": 1e9, "used": 2e9}, "Tasks need 5 GB of disk space, and this computer"),
        ({"disk_bound": 5e9}, {"keep_free": 99e9}, "disk space, and this computer lends 1 GB"),
    ],
)
def test_a_task_goes_where_there_is_room_for_it(
    new_client: NewClient, submit: Submit, needed: dict[str, float], little: dict[str, float], said: str
) -> None:
    submit(**needed)
    small, large = new_client(), new_client()
    small.disk_free = large.disk_free = 1e11
    assert said in small.ask(extra=lent(**little)).text  # type: ignore[arg-type]
    assert small.tasks == {}
    large.ask(extra=lent())
    assert list(large.tasks) == ["wu_0"]


def test_a_task_that_fits_no_known_computer_says_what_it_needs(
    project: Project, running: None, new_client: NewClient, submit: Submit
) -> None:
    submit("memory", memory_bound=2e12)
    submit("cores", cores=64)
    submit("disk", disk_bound=1e14)
    submit("fits")
    client = new_client()
    client.disk_free = 1e11
    client.ask(0, extra=lent())
    assert why(project, "memory") == (
        "no known computer can take it: it needs 2 TB of memory, and a computer lends 7.2 GB at most"
    )
    assert "it needs 64 processors, and a computer lends 1 at most" in why(project, "cores")
    assert "it needs 100 TB of disk, and a computer lends 10 GB at most" in why(project, "disk")
    assert "no known computer" not in why(project, "fits")
    assert project.reasons(["memory"])["memory"].is_fixable


def test_a_banned_computer_does_not_count_as_large_enough(
    project: Project, running: None, new_client: NewClient, submit: Submit
) -> None:
    submit("cores", cores=4)
    banned, small = new_client(ncpus=8), new_client()
    banned.ask(0)
    small.ask(0)
    assert "no known computer" not in why(project, "cores")
    with project._writing() as db:
        bans.ban(db, bans.COMPUTER, banned.hostid, time.time())
    assert "it needs 4 processors, and a computer lends 1 at most" in why(project, "cores")


def test_a_banned_computer_does_not_attend_although_it_asks(
    project: Project, running: None, new_client: NewClient
) -> None:
    """Calls with numpy would wait for it, and leave out all narrower computers."""
    banned = new_client()
    banned.ask(0)
    assert sum(project.attended_platforms().values()) == 1
    with project._writing() as db:
        bans.ban(db, bans.COMPUTER, banned.hostid, time.time())
    assert project.attended_platforms() == {}


def test_a_client_that_states_no_disk_or_memory_gets_tasks(new_client: NewClient, submit: Submit) -> None:
    submit(memory_bound=7e9, disk_bound=1e15)
    client = new_client()
    client.ask()
    assert list(client.tasks) == ["wu_0"]


def test_sizes_are_written_in_readable_units() -> None:
    assert [size(nbytes) for nbytes in (3e5, 1e8, 1.27e9, 2e12)] == ["300 kB", "100 MB", "1.27 GB", "2 TB"]
