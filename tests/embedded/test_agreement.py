"""Results that agree without being equal, which the real worker computes for simulated clients."""

from __future__ import annotations

import math
import time
from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path

import httpx
import pymw
import pytest
from pymw.boinc.protocol.statuses import Validity
from pymw.boinc.remote.account_key import VARIABLE
from pymw.interfaces.boinc import BOINCInterface
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project
from pymw_server.embedded.records import database
from pymw_server.embedded.scheduling import homogeneous, request
from pymw_server.embedded.validation import deadlines

from tests.embedded import books
from tests.embedded.fake_volunteer import FakeVolunteer
from tests.embedded.volunteering import work
from tests.support.packages import Packages
from tests.support.waiting import wait_for

NewClient = Callable[..., FakeVolunteer]


def third() -> dict[str, object]:
    """The result of a computer whose processor rounds as a variable of its volunteer says."""
    import os

    return {"a third": [math.nextafter(1 / 3, float(os.environ["ROUNDS_TO"]))], "name": "x"}


def pass_time(project: Project, seconds: float) -> None:
    """Run the server's housekeeping as if this many seconds had passed."""
    with closing(database.connect(Layout(project.folder).database)) as db, database.transaction(db):
        deadlines.tidy(db, project.settings, uptime=1e6, now=time.time() + seconds)


@pytest.fixture(params=["folder", "URL"])
def master(
    project: Project, http: httpx.Client, request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch
) -> Iterator[pymw.Master]:
    """A master whose tasks need two results that agree. It reaches the project by its folder or its URL."""
    monkeypatch.setenv(VARIABLE, project.owner_key())
    monkeypatch.setattr("pymw.interfaces.boinc.interface._POLL_SECONDS", 0.1)
    interface = BOINCInterface(project.folder if request.param == "folder" else f"{http.base_url}/pymw/")
    interface.set_boinc_args(target_nresults=2, min_quorum=2, max_total_results=3)
    with pymw.Master(interface, portable=True) as created:
        yield created
        created.cancel()


def test_results_that_differ_in_the_last_bit_agree(
    project: Project, new_client: NewClient, master: pymw.Master, tmp_path: Path
) -> None:
    future = master.options(agreement=pymw.Close()).submit(third)
    for rounds_to in (0, 1):
        work(project, new_client(), tmp_path, rounds_to)
    assert future.result(30) == {"a third": [pytest.approx(1 / 3)], "name": "x"}
    assert {line.validity for line in books.lines(project)} == {Validity.VALID}
    assert future.log["quorum"] == "1 2"


def test_results_that_never_agree_end_the_task_after_as_many_tries_as_asked(
    project: Project, new_client: NewClient, master: pymw.Master, tmp_path: Path
) -> None:
    future = master.submit(third)
    for rounds_to in (0, 1, float("nan")):
        work(project, new_client(), tmp_path, rounds_to)
    with pytest.raises(pymw.ResultsDisagree, match=r"computer 1 returned .*0\.3333") as caught:
        future.result(30)
    assert isinstance(caught.value, pymw.ResultLost), "which it was before"
    assert caught.value.computers == ("1", "2", "3")
    assert [value["name"] for value in caught.value.values] == ["x"] * 3


@pytest.mark.parametrize("master", ["folder"], indirect=True)
def test_differing_results_end_the_task_soon_without_a_third_computer(
    project: Project, new_client: NewClient, master: pymw.Master, tmp_path: Path
) -> None:
    future = master.submit(third)
    work(project, new_client(), tmp_path, 0)
    pass_time(project, project.settings.retry_patience + 1)
    assert project.counts().failed == 0, "a second computer may come"
    work(project, new_client(), tmp_path, 1)
    pass_time(project, project.settings.retry_patience - 5)
    assert project.counts().failed == 0, "a third one may come"
    pass_time(project, project.settings.retry_patience + 1)
    with pytest.raises(pymw.ResultsDisagree):
        future.result(30)


@pytest.mark.usual
def test_alike_sends_replicas_to_computers_of_one_kind(
    project: Project, new_client: NewClient, master: pymw.Master
) -> None:
    master.options(agreement="alike").submit(third)
    wait_for(lambda: project.counts().results_unsent == 2, "the task", 30, str)

    def asks(features: str) -> FakeVolunteer:
        """A new client, since the others pause for some minutes after they were refused work."""
        client = new_client()
        client.features = features
        client.ask()
        return client

    first, other = asks("fpu avx fma"), asks("fpu avx")
    assert (len(first.tasks), len(other.tasks)) == (1, 0)
    first.fail(*first.tasks, 194)  # by the computer's fault
    first.ask(0)
    kinds = ("tm avx", "avx fma", "fpu avx")
    assert [len(asks(features).tasks) for features in kinds] == [1, 0, 1], "it was free again"


@pytest.mark.parametrize(("system", "are_alike"), [("Darwin", False), ("Linux", True)])
def test_intel_macs_are_alike_by_their_model(system: str, are_alike: bool) -> None:
    """Their clients do not list AVX2."""
    kinds = set()
    for model in (158, 58):
        host = (
            f"<os_name>{system}</os_name>\n<p_vendor>GenuineIntel</p_vendor>\n"
            "<p_features>sse2 avx</p_features>\n"
            f"<p_model>Intel(R) Core(TM) i7 [x86 Family 6 Model {model} Stepping 9]</p_model>\n"
        )
        text = f"<scheduler_request>\n<host_info>\n{host}</host_info>\n</scheduler_request>\n"
        kinds.add(homogeneous.kind_of(request.read(text.encode()), 1))
    assert len(kinds) == (1 if are_alike else 2)


def test_portable_sends_replicas_to_computers_with_one_app_version(
    project: Project, new_client: NewClient, master: pymw.Master, packages: Packages
) -> None:
    project.add_version(packages.get("i686-pc-linux-gnu", "none"))
    master.options(agreement="portable").submit(third)
    wait_for(lambda: project.counts().results_unsent == 2, "the task", 30, str)
    first, smaller, older = new_client(), new_client(platforms=["i686-pc-linux-gnu"]), new_client()
    first.features = "fpu avx fma"
    for client in (first, smaller, older):
        client.ask()
    assert [len(client.tasks) for client in (first, smaller, older)] == [1, 0, 1]


def test_a_function_of_the_program_says_which_results_agree(
    project: Project, new_client: NewClient, master: pymw.Master, tmp_path: Path
) -> None:
    asked = []

    def agree(first: dict[str, list[float]], second: dict[str, list[float]]) -> bool:
        asked.append((first, second))
        return abs(first["a third"][0] - second["a third"][0]) < 1e-16

    future = master.options(agreement=agree).submit(third)
    for rounds_to in (0, 1, 0.3333333333333333):
        work(project, new_client(), tmp_path, rounds_to)
    assert future.result(30)["a third"] == [math.nextafter(1 / 3, 0)]
    validities = [line.validity for line in books.lines(project)]
    assert asked and validities == [Validity.VALID, Validity.INVALID, Validity.VALID]
