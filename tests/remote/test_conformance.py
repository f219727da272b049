"""The suite of all interfaces, on one that reaches its project by its URL: for guests, and for other jobs."""

from __future__ import annotations

from collections.abc import Iterator
from typing import ClassVar

import pymw
import pytest
from pymw.boinc.remote.account_key import VARIABLE
from pymw.interfaces.base import Interface
from pymw.interfaces.boinc import BOINCInterface

from tests.embedded import books
from tests.master.interfaces.conformance import OnProject, Shared
from tests.master.interfaces.tasks import SOON
from tests.remote.conftest import Site, opened, quick
from tests.support.packages import Packages
from tests.support.soak import only_soaking


class OnRemoteProject(Shared, OnProject):
    many = 6
    can_stay: ClassVar[bool]
    sites: ClassVar[dict[int, Site]]
    patch: ClassVar[pytest.MonkeyPatch]

    @pytest.fixture(scope="class", autouse=True)
    @classmethod
    def projects(cls, tmp_path_factory: pytest.TempPathFactory, packages: Packages) -> Iterator[None]:
        """Two projects, one of which has two volunteers."""
        about = {"can_stay": cls.can_stay, "deadline_grace": 0.5, "retry_patience": 0.5}
        with (
            pytest.MonkeyPatch.context() as patch,
            quick(fetching=False),
            opened(tmp_path_factory.mktemp("wide"), packages, 2, **about) as wide,
            opened(tmp_path_factory.mktemp("narrow"), packages, 1, **about) as narrow,
        ):
            cls.patch = patch
            cls.sites = {1: narrow, 2: wide}
            yield
            for site in cls.sites.values():
                assert site.project.counts().workunits == 0

    def make(self, workers: int) -> Interface:
        site = self.sites[workers]
        self.patch.setenv(VARIABLE, site.key)
        return BOINCInterface(site.url)


@pytest.mark.sampled
class TestGuests(OnRemoteProject):
    can_stay = True

    @pytest.fixture(autouse=True)
    def as_guest(self, request: pytest.FixtureRequest) -> None:
        self.sites[1 if "narrow" in request.fixturenames else 2].begin_stays()

    def test_the_tasks_of_this_class_are_guests(self, master: pymw.Master) -> None:
        site = self.sites[2]
        started, made = sum(client.started for client in site.clients), books.made(site.project)["result"]
        for number in range(10):
            assert master.submit(abs, -number).result(SOON) == number
        assert books.made(site.project)["result"] >= made + 10
        assert sum(client.started for client in site.clients) == started


class TestOrdinaryJobs(OnRemoteProject):
    """On computers whose workers cannot stay, as under separate accounts."""

    pytestmark = only_soaking("TestStockServer has ordinary jobs, and tests/roads sends them by URL")
    can_stay = False
