"""A job that stays under BOINC's Windows client, in the Python that its app version brings."""

from collections.abc import Iterator
from pathlib import Path

import pymw
import pytest
from pymw.interfaces.boinc import BOINCInterface
from pymw_packager import task_keys
from pymw_server.embedded.layout import Layout

from tests.embedded.books import guests_done, rows
from tests.embedded.conftest import Lab, opened
from tests.reach import roots
from tests.reach.plugin import Reached
from tests.real_parts import parts
from tests.support import old_tasks
from tests.support.packages import Packages
from tests.support.wine import Wine

SECONDS = 600
FURTHER_CALLS = 3

pytestmark = [*parts.needs(parts.WINDOWS_CLIENT), pytest.mark.timeout(1800)]


@pytest.fixture
def lab(boinc_client: None, packages: Packages, tmp_path: Path) -> Iterator[Lab]:
    """A lab whose jobs stay, with one volunteer on a Windows without Python."""
    system = roots.wine("trixie", "amd64")
    with system.folder() as folder, opened(tmp_path, packages, signed=True) as lab:
        key = task_keys.read_public(Layout(lab.project.folder).task_key.with_suffix(".pub"))
        lab.project.add_version(packages.get("windows_intelx86", trust=(key,)))
        wine = Wine.create(system, folder / "windows", has_services=True)
        client = parts.windows_client(wine, lab.project.settings.url, lab.project.volunteer_key())
        lab.clients.append(client)
        client.start()
        yield lab


def test_one_job_takes_further_calls_and_leaves_an_empty_slot(lab: Lab, reached: Reached) -> None:
    (client,) = lab.clients
    version = client.version().removeprefix("BOINC client ")
    reached(table="real", system="Wine 10", client=version, python="embedded", tried="a job that stays")
    with lab.explaining(), pymw.Master(BOINCInterface(lab.project.folder), portable=True) as master:
        for number in range(1 + FURTHER_CALLS):
            future = master.submit(old_tasks.echo, number, "größe λ")
            assert future.result(SECONDS) == ((number, "größe λ"), {})
            assert future.log["sandbox-stopped"] == "nothing", "Wine confines nothing"
        assert len(guests_done(lab.project)) == FURTHER_CALLS
        assert len(rows(lab.project, "SELECT DISTINCT stay FROM result WHERE stay != ''")) == 1
        assert client.answer("--project", client.url, "nomorework") is not None
        client.wait_for(lambda: not list(client.folder.glob("slots/*/*")), SECONDS, "empty its slot")
    assert [host.errors for host in lab.project.hosts()] == [0]
