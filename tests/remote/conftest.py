"""A project that is served, and reached by its URL."""

from __future__ import annotations

import tempfile
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pymw
import pytest
from pymw.boinc.remote.account_key import VARIABLE
from pymw_server.embedded.project import Project
from pymw_server.embedded.records import stays
from pymw_worker.stay import lease

from tests.embedded.conftest import certificate, same_app_versions, served
from tests.master.interfaces.tasks import SOON, touch_and_wait_for
from tests.remote.volunteers import Client, volunteers
from tests.support.packages import Packages
from tests.support.waiting import wait_for

__all__ = ["certificate", "same_app_versions"]


@dataclass
class Site:
    """A project and where it is."""

    project: Project
    url: str
    clients: Sequence[Client] = ()

    @property
    def key(self) -> str:
        """The owner's account key."""
        return self.project.owner_key()

    def begin_stays(self) -> None:
        """Let a worker wait for guests on each computer, so that the next tasks are guests."""
        if self._waiting_workers() == len(self.clients):
            return
        for client in self.clients:
            client.tell("<quit/>")
        wait_for(lambda: not any(client.tasks for client in self.clients), "earlier stays to end", SOON)
        with tempfile.TemporaryDirectory() as folder, pymw.Master("boinc", self.project.folder) as master:
            go = Path(folder, "go")
            marks = [Path(folder, f"began{number}") for number in range(len(self.clients))]
            for mark in marks:
                master.submit(touch_and_wait_for, mark, go)
            try:  # not `client.running`, which may still name the last stay's job
                wait_for(lambda: all(mark.exists() for mark in marks), "a task everywhere", SOON)
            finally:
                go.touch()
        wait_for(lambda: self._waiting_workers() == len(self.clients), "the workers to stay", SOON)

    def _waiting_workers(self) -> int:
        """Count the idle stays that are far from their end, which may come after a third of their length."""
        with self.project._reading() as db:
            young = f"{stays.STAYING} AND guest IS NULL AND began > ?"
            return len(stays.where(db, young, time.time() - lease.LENGTH / 6))


@contextmanager
def opened(
    folder: Path, packages: Packages, count: int, can_stay: bool = True, **settings: Any
) -> Iterator[Site]:
    """Serve a project with `count` volunteers."""
    about = {"name": "Lab", "url": "http://127.0.0.1:8080/pymw/", "unsigned": True, **settings}
    with Project.create(folder / "lab", **about) as project:
        project.add_version(packages.get("x86_64-pc-linux-gnu", "none"))
        with served(project) as port:
            url = f"http://127.0.0.1:{port}/pymw/"
            with volunteers(url, project.owner_key(), count, folder, can_stay) as clients:
                yield Site(project, url, clients)


@contextmanager
def quick(fetching: bool = True) -> Iterator[None]:
    """Shorten the pauses between polls. With `fetching`, all outputs are fetched, as on stock servers."""
    with pytest.MonkeyPatch.context() as patch:
        if fetching:
            patch.setattr("pymw_server.embedded.rpc.finished_jobs._SMALL", -1)
        patch.setattr("pymw.boinc.remote.backend._SOONEST", 0.05)
        patch.setattr("pymw.boinc.remote.backend._BESIDE_NEWS", 0.05)
        patch.setattr("pymw.interfaces.boinc.interface._STATUS_SECONDS", 0.2)
        patch.setattr("pymw.interfaces.boinc.interface._POLL_SECONDS", 0.1)
        patch.setattr("pymw.interfaces.boinc.BOINCInterface.message_seconds", 2.0)
        patch.setattr("pymw_server.embedded.http.app.TIDY_SECONDS", 0.5)
        yield


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory, packages: Packages) -> Iterator[Site]:
    """A project with a volunteer, whose owner's key is in the environment."""
    folder = tmp_path_factory.mktemp("site")
    with (
        quick(),
        pytest.MonkeyPatch.context() as patch,
        opened(folder, packages, 1, deadline_grace=0.5, retry_patience=0.5) as made,
    ):
        patch.setenv(VARIABLE, made.key)
        yield made


@pytest.fixture(scope="module")
def idle(tmp_path_factory: pytest.TempPathFactory, packages: Packages) -> Iterator[Site]:
    """A project without volunteers, which anyone can join."""
    with quick(), opened(tmp_path_factory.mktemp("idle"), packages, 0, create_accounts=True) as made:
        yield made
