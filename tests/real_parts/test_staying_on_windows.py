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


def note(reached: Reached, lab: Lab, what: str) -> None:
    version = lab.clients[0].version().removeprefix("BOINC client ")
    reached(table="real", system="Wine 10", client=version, python="embedded", tried=what)


def end_cleanly(lab: Lab) -> None:
    """End the stay as a volunteer does. It must leave no file, and no error."""
    (client,) = lab.clients
    assert client.answer("--project", client.url, "nomorework") is not None
    client.wait_for(lambda: not list(client.folder.glob("slots/*/*")), SECONDS, "empty its slot")
    assert [host.errors for host in lab.project.hosts()] == [0]


def test_one_job_takes_further_calls_and_leaves_an_empty_slot(lab: Lab, reached: Reached) -> None:
    note(reached, lab, "a job that stays")
    with lab.explaining(), pymw.Master(BOINCInterface(lab.project.folder), portable=True) as master:
        for number in range(1 + FURTHER_CALLS):
            future = master.submit(old_tasks.echo, number, "größe λ")
            assert future.result(SECONDS) == ((number, "größe λ"), {})
            assert future.log["sandbox-stopped"] == "nothing", "Wine confines nothing"
        assert len(guests_done(lab.project)) == FURTHER_CALLS
        assert len(rows(lab.project, "SELECT DISTINCT stay FROM result WHERE stay != ''")) == 1
        end_cleanly(lab)


def test_a_kept_process_takes_further_calls_and_leaves_an_empty_slot(
    lab: Lab, reached: Reached, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    note(reached, lab, "a kept process")
    monkeypatch.chdir(tmp_path)
    Path("held.txt").write_text("an input, because a process that writes a file is not kept")
    interface = BOINCInterface(lab.project.folder)
    with lab.explaining(), pymw.Master(interface, portable=True, keep_process=True) as master:
        most_calls = 2 * FURTHER_CALLS + 1  # the first stay may reach its end among them
        with_file = master.options(files=["held.txt"])
        futures = (with_file.submit(old_tasks.count_in_process, "held.txt") for _ in range(most_calls))
        counts = (future.result(SECONDS) for future in futures)
        assert 1 + FURTHER_CALLS in counts
        end_cleanly(lab)
