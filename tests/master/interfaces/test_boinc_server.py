"""The interface boinc on a stock project keeps the promises of all interfaces.

The database, the assimilator and the volunteers' worker are real. create_work, and what the server's other
programs do to the database, are fakes (tests/stock/fake_server.py); tests/stock/test_real_server.py has
the real ones.
"""

from __future__ import annotations

from pathlib import Path

import pymw
import pytest
from pymw.interfaces.base import Interface
from pymw.interfaces.boinc import BOINCInterface

from tests.master.interfaces.conformance import OnProject
from tests.master.interfaces.options import shows
from tests.master.interfaces.tasks import SOON, same
from tests.stock.fake_server import FakeServer
from tests.stock.served_project import served

__all__ = ["served"]


@pytest.mark.usefixtures("lookout")
@pytest.mark.sampled
class TestStockServer(OnProject):
    many = 12
    in_order = False
    server: FakeServer

    @pytest.fixture
    @classmethod
    def lookout(cls, served: FakeServer, monkeypatch: pytest.MonkeyPatch) -> None:
        """Poll without delay, as the fake computers answer at once."""
        cls.server = served
        monkeypatch.setattr("pymw.interfaces.boinc.interface._STATUS_SECONDS", 0.1)
        monkeypatch.setattr("pymw.interfaces.boinc.interface._POLL_SECONDS", 0.1)
        monkeypatch.setattr("pymw_server.stock.backend._POLL", 0.05)

    def make(self, workers: int) -> Interface:
        self.server.active = workers
        return BOINCInterface(self.server.home.folder)

    @pytest.mark.sample
    def test_a_shared_disk_is_refused(self, master: pymw.Master, tmp_path: Path, monkeypatch) -> None:
        monkeypatch.chdir(tmp_path)
        with pytest.raises(pymw.InterfaceError, match="needs an embedded project"):
            master.options(shared_disk=True).submit(same, 0).result(SOON)

    @shows("priority")
    def test_a_priority_is_ignored_with_one_warning(
        self, master: pymw.Master, caplog: pytest.LogCaptureFixture
    ) -> None:
        assert master.submit(same, 0).result(SOON) == 0
        assert "priority" not in caplog.text
        futures = [master.options(priority=number).submit(same, number) for number in (1, 2)]
        assert [future.result(SOON) for future in futures] == [1, 2]
        assert caplog.text.count("a stock BOINC server ignores priority=") == 1

    def release(self, interface: Interface) -> None:
        """The batch leaves nothing behind."""
        assert [path.name for path in self.server.home.task_dir.iterdir()] == [".lock"]
        assert not list(self.server.home.download_dir.rglob("pymw_bundle_*"))
