"""A project of an earlier version continues, with its keys and the attached computers.

earlier/lab.tar.gz is one, as the first released version left it: a workunit that waits, an account, and three
computers, attached with the owner's key, the account's, and the account's weak one.
"""

from __future__ import annotations

import contextlib
import hashlib
import sqlite3
import tarfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import httpx
import pytest
from pymw.errors import ProjectError
from pymw_server.embedded.project import Project
from pymw_server.embedded.records import database

from tests.embedded.conftest import served
from tests.embedded.fake_volunteer import FakeVolunteer, Reply
from tests.support.archives import extract

pytestmark = pytest.mark.moderate

OWNER, WHOLE = "74ef585b1aae2e24dc773a0ef7b80c09", "2953e16b10dbedeb454f9b828d1008bd"
WEAK = "2_9a2e707beee4bb4d3b776a1754a44420"
PASSWORD = hashlib.md5(b"secretv@example.org", usedforsecurity=False).hexdigest()


@pytest.fixture
def earlier(tmp_path: Path) -> Path:
    """The folder of the earlier project."""
    with tarfile.open(Path(__file__).parent / "earlier" / "lab.tar.gz") as archive:
        extract(archive, tmp_path)
    return tmp_path / "lab"


def in_clear(folder: Path) -> list[str]:
    """Which keys can be read in the database's files."""
    content = b"".join(path.read_bytes() for path in folder.glob("project.sqlite*"))
    return [key for key in (OWNER, WHOLE, WEAK.partition("_")[2]) if key.encode() in content]


def test_old_keys_still_work_and_are_hashed(earlier: Path) -> None:
    assert in_clear(earlier) == [OWNER, WHOLE, WEAK.partition("_")[2]]
    with (
        Project.open(earlier) as project,
        served(project) as port,
        httpx.Client(base_url=f"http://127.0.0.1:{port}", timeout=60, trust_env=False) as http,
    ):
        assert in_clear(earlier) == []
        assert project.owner_key() == OWNER
        for number, key in enumerate((OWNER, WHOLE, WEAK)):
            client = FakeVolunteer(http, key, f"{number:032x}")
            client.hostid, client.seqno = number + 1, 1
            reply = client.ask(0)
            assert "account key" not in reply.text and reply.value("hostid") == ""  # it keeps its number
        # Who looks the account up gets a key that can be found again from the password; the old one stays.
        credentials = {"email_addr": "v@example.org", "passwd_hash": PASSWORD}
        key, again = (
            Reply(http.get("/pymw/lookup_account.php", params=credentials).text).value("authenticator")
            for _ in range(2)
        )
        assert key == again != WHOLE
        for valid_key in (key, WHOLE, project.volunteer_key()):
            assert FakeVolunteer(http, valid_key, "new").ask(0).value("hostid") != ""
        assert (
            FakeVolunteer(http, project.volunteer_key().replace("_", "_0"), "new").ask(0).value("hostid")
            == ""
        )


def test_an_old_project_works_before_its_server_is_restarted(earlier: Path) -> None:
    with Project.open(earlier) as project:
        assert project.owner_key() == OWNER
        assert project.state_of(["rest_1"])["rest_1"].state == "unsent"
        for ask in (project.volunteer_key, project.new_owner_key):
            with pytest.raises(ProjectError, match="Restart the server"):
                ask()
        keys, owner = project.weaknesses()
        assert "account keys as plain text" in keys and "is on attached computers" in owner
    with contextlib.closing(sqlite3.connect(earlier / "project.sqlite")) as db:
        assert db.execute("PRAGMA user_version").fetchone() == (1,)


def test_old_computers_get_quotas_even_if_several_programs_upgrade_at_once(earlier: Path) -> None:
    with ThreadPoolExecutor(4) as pool:
        for project in pool.map(Project.open, [earlier] * 4):
            project.close()
    with contextlib.closing(sqlite3.connect(earlier / "project.sqlite")) as db:
        assert db.execute("SELECT quota, sent_that_day FROM host").fetchall() == [(24, 0)] * 3


def test_an_upgrade_that_fails_changes_nothing(earlier: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (earlier / "keys" / "volunteer_key").mkdir()
    with Project.open(earlier) as project:
        with pytest.raises(ProjectError, match="cannot be written"), served(project):
            raise AssertionError("it is served")
        assert project.owner_key() == OWNER
    (earlier / "keys" / "volunteer_key").rmdir()
    with Project.open(earlier) as project, served(project):
        assert project.volunteer_key().startswith("3_")


def test_a_new_owner_s_key_leaves_the_old_one_to_volunteers(project: Project) -> None:
    old = project.owner_key()
    with (
        served(project) as port,
        httpx.Client(base_url=f"http://127.0.0.1:{port}", timeout=60, trust_env=False) as http,
    ):
        FakeVolunteer(http, old, "c").ask(0)
        assert ["owner's key" in sentence for sentence in project.weaknesses()] == [True]
        new = project.new_owner_key()
    assert project.weaknesses() == [] and project.owner_key() == new != old
    with (
        served(project) as port,
        httpx.Client(base_url=f"http://127.0.0.1:{port}", timeout=60, trust_env=False) as http,
    ):
        client = FakeVolunteer(http, old, "c")
        assert client.ask(0).value("hostid") == "1"
        for key, success in ((old, False), (new, True)):
            request = f"<query_batches><authenticator>{key}</authenticator></query_batches>"
            answer = http.post("/pymw/submit_rpc_handler.php", data={"request": request}).text
            assert ("bad authenticator" not in answer) == success


def test_a_newer_database_is_refused(project: Project) -> None:
    with contextlib.closing(sqlite3.connect(project.folder / "project.sqlite")) as db:
        db.execute(f"PRAGMA user_version = {database.SCHEMA + 1}")
    with pytest.raises(ProjectError, match="upgrade this one"):
        Project.open(project.folder)
