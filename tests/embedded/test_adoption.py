"""The interface boinc adopts the jobs of a killed program, in whatever state they are."""

import time
from collections.abc import Callable

import pytest
from pymw.boinc.protocol.jobs import Workunit
from pymw.future import Future, Owner
from pymw.interfaces.boinc import BOINCInterface
from pymw.programs.user_function import UserFunction
from pymw.tasks.options import Options
from pymw_server.embedded.backend import EmbeddedBackend
from pymw_server.embedded.project import Project

from tests.embedded.fake_volunteer import FakeVolunteer
from tests.embedded.listeners import BATCH, Heard


def no_news(backend: EmbeddedBackend, seconds: float) -> list[object]:
    """Return no news, as if the listening thread had already skipped it."""
    time.sleep(0.01)
    return []


def test_existing_jobs_are_adopted_in_their_present_state(
    project: Project,
    new_client: Callable[..., FakeVolunteer],
    submit: Callable[..., Workunit],
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    names = [f"{BATCH}_{number}" for number in range(1, 5)]
    for name in names:
        submit(name, batch=BATCH)
    client = new_client()
    client.ask()
    client.finish(f"{names[0]}_0")
    client.ask(0)
    project.cancel([names[1]])
    monkeypatch.setattr(EmbeddedBackend, "poll", no_news)
    interface, heard = BOINCInterface(project.folder), Heard()
    interface.open(heard)
    work = UserFunction(len, Options())
    ended, cancelled, running, unknown = (Future[int](work, None, (), Options(), Owner()) for _ in range(4))
    earlier = [(ended, names[0]), (cancelled, names[1]), (running, names[2]), (unknown, f"{BATCH}_9")]
    assert interface.adopt(earlier) == [ended, running]
    assert heard.ends == [ended], "no other message reports it"
    interface.close()
    counts = project.counts()
    assert (counts.workunits, counts.results_unsent) == (0, 0), "unwanted tasks are removed, too"
