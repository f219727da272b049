"""A project of an earlier version continues, with its keys and the attached computers.

earlier/lab.tar.gz is one, as the first released version left it: a workunit that waits, an account, and three
computers, attached with the owner's key, the account's, and the account's weak one.
"""

from __future__ import annotations

import contextlib
import hashlib
import json
import signal
import sqlite3
import stat
import subprocess
import sys
import tarfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import httpx
import pymw
import pytest
from pymw.cli.main import main
from pymw.errors import ProjectError
from pymw_server.embedded import backup, backup_archive
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project
from pymw_server.embedded.records import database
from pymw_server.embedded.upgrade import upgrade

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


def dump(path: Path) -> list[object]:
    """The version and all content of a database."""
    with contextlib.closing(sqlite3.connect(path)) as db:
        assert db.execute("PRAGMA integrity_check").fetchone() == ("ok",)
        return [*db.execute("PRAGMA user_version").fetchone(), *db.iterdump()]


def test_old_keys_still_work_and_are_hashed(earlier: Path) -> None:
    assert in_clear(earlier) == [OWNER, WHOLE, WEAK.partition("_")[2]]
    copy = upgrade(Layout(earlier))
    with Project.open(earlier) as project:
        assert f"{copy} has account keys as plain text" in project.weaknesses()[0]
    copy.unlink()
    with (
        Project.open(earlier) as project,
        served(project) as port,
        httpx.Client(base_url=f"http://127.0.0.1:{port}", timeout=60, trust_env=False, verify=False) as http,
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


def test_the_upgrade_keeps_a_private_copy_and_happens_once(earlier: Path) -> None:
    layout = Layout(earlier)
    before = dump(layout.database)
    copy = upgrade(layout)
    assert stat.S_IMODE(copy.stat().st_mode) == 0o600 and dump(copy) == before
    after = dump(layout.database)
    assert after[0] == database.SCHEMA and upgrade(layout) is None and dump(layout.database) == after
    with Project.open(earlier) as project:
        assert project.state_of(["rest_1"])["rest_1"].state == "unsent"


def test_an_earlier_project_is_shown_without_being_changed(earlier: Path, capsys) -> None:
    before = dump(earlier / "project.sqlite")
    assert main(["project", "status", str(earlier), "--json"]) == 0
    status = json.loads(capsys.readouterr().out)
    assert (status["counts"]["results_unsent"], len(status["hosts"])) == (1, 3)
    assert f"upgrade it with `pymw project serve {earlier}`" in status["problems"][0]
    keys, owner = status["weaknesses"]
    assert "account keys as plain text" in keys and "is on attached computers" in owner
    assert main(["project", "accounts", str(earlier)]) == 0 and "v@example.org" in capsys.readouterr().out
    with Project.open(earlier, to_read=True) as project, pytest.raises(ProjectError, match="readonly"):
        project.cancel(["rest_1"])
    assert dump(earlier / "project.sqlite") == before and not (earlier / "keys" / "owner_key").exists()


def test_everything_else_says_how_to_upgrade_it(earlier: Path, capsys) -> None:
    """This also keeps new jobs and keys from a server of an earlier release, which may be running."""
    before, remedy = dump(earlier / "project.sqlite"), f"upgrade it with `pymw project serve {earlier}`"
    for command, *options in (
        ("project key", "--new"),
        ("project key", "--new", "--code-signing"),
        ("project key", "--new", "--upload"),
        ("project key", "--new", "--volunteers"),
        ("project cancel", "rest_1"),
        ("project serve", "--files"),
        ("doctor",),
    ):
        assert main([*command.split(), str(earlier), *options]) != 0
        assert remedy in " ".join("".join(capsys.readouterr()).split())
    with pytest.raises(ProjectError, match=remedy):
        pymw.Master("boinc", project=earlier)
    assert dump(earlier / "project.sqlite") == before


@pytest.mark.slow
def test_it_is_not_upgraded_under_an_earlier_server_or_program(earlier: Path) -> None:
    layout = Layout(earlier)
    before = dump(layout.database)
    command = [sys.executable, "-m", "pymw.project", "serve", earlier, "--no-build", "--host", "127.0.0.1"]
    with contextlib.closing(sqlite3.connect(layout.database)) as idle:
        idle.execute("SELECT count(*) FROM workunit").fetchall()
        done = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
    assert done.returncode == 2 and "a server or a program of an earlier PyMW has it open" in done.stderr
    assert dump(layout.database) == before and not layout.earlier_database(1).exists()


def test_of_two_servers_that_start_at_once_only_one_upgrades(earlier: Path) -> None:
    def attempt(layout: Layout) -> Path | None:
        with contextlib.suppress(ProjectError):
            return upgrade(layout)

    layout = Layout(earlier)
    before = dump(layout.database)
    with ThreadPoolExecutor(2) as pool:
        copies = [*pool.map(attempt, [layout] * 2), upgrade(layout)]
    (copy,) = filter(None, copies)
    assert dump(copy) == before


def test_an_upgrade_that_fails_changes_nothing(earlier: Path) -> None:
    layout = Layout(earlier)
    before = dump(layout.database)
    layout.key("volunteer_key").mkdir()
    with pytest.raises(ProjectError, match="cannot be written"):
        upgrade(layout)
    assert dump(layout.database) == before
    layout.key("volunteer_key").rmdir()
    upgrade(layout)
    with Project.open(earlier) as project:
        assert project.volunteer_key().startswith("3_") and project.damage() == []


# A write beyond the limit fails as on a full disk, or its signal ends the process as a kill does.
_UPGRADE_WITH_LIMIT = """
import resource, signal, sys
from pathlib import Path
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.upgrade import upgrade
signal.signal(signal.SIGXFSZ, getattr(signal, sys.argv[3]))
resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
resource.setrlimit(resource.RLIMIT_FSIZE, (int(sys.argv[2]), int(sys.argv[2])))
upgrade(Layout(Path(sys.argv[1])))"""


@pytest.mark.slow
@pytest.mark.parametrize("handler", ["SIG_IGN", "SIG_DFL"], ids=["no room", "killed"])
@pytest.mark.parametrize("is_copied", [False, True], ids=["during the copy", "during the replacement"])
def test_an_interrupted_upgrade_leaves_the_database_whole(earlier: Path, is_copied, handler) -> None:
    layout = Layout(earlier)
    before = dump(layout.database)
    limit = layout.database.stat().st_size + (8192 if is_copied else -8192)  # the new database is larger
    command = [sys.executable, "-B", "-c", _UPGRADE_WITH_LIMIT, earlier, str(limit), handler]
    done = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
    if handler == "SIG_DFL":
        assert done.returncode == -signal.SIGXFSZ
    else:
        assert "project.sqlite cannot be upgraded" in done.stderr
    assert dump(layout.database) == before and layout.earlier_database(1).exists() == is_copied
    assert dump(upgrade(layout)) == before and not list(earlier.glob("*.tmp"))
    with Project.open(earlier) as project:
        assert project.damage() == []


def test_a_backup_has_the_earlier_database_and_a_restore_upgrades_it(earlier: Path, tmp_path: Path) -> None:
    before, archive, restored = dump(earlier / "project.sqlite"), tmp_path / "lab.tar", tmp_path / "restored"
    assert main(["project", "backup", str(earlier), str(archive)]) == 0
    for member in backup_archive.members(archive):
        if member.name == "project.sqlite":
            (tmp_path / "saved").write_bytes(b"".join(member.pieces))
    assert dump(tmp_path / "saved") == dump(earlier / "project.sqlite") == before
    backup.restore(archive, restored)
    assert in_clear(restored) == []
    with Project.open(restored) as project:
        assert (project.owner_key(), len(project.hosts()), project.damage()) == (OWNER, 3, [])


def test_a_new_owner_s_key_leaves_the_old_one_to_volunteers(project: Project) -> None:
    old = project.owner_key()
    with (
        served(project) as port,
        httpx.Client(base_url=f"http://127.0.0.1:{port}", timeout=60, trust_env=False, verify=False) as http,
    ):
        FakeVolunteer(http, old, "c").ask(0)
        assert ["owner's key" in sentence for sentence in project.weaknesses()] == [True]
        new = project.new_owner_key()
    assert project.weaknesses() == [] and project.owner_key() == new != old
    with (
        served(project) as port,
        httpx.Client(base_url=f"http://127.0.0.1:{port}", timeout=60, trust_env=False, verify=False) as http,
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


TYPED = """# Mine
Name = “Büro”
URL\xa0=\xa0„http://192.0.2.7/“
create_accounts = true  # at first
description = '''
Name = True'''
Create-Accounts = False
"""
REWRITTEN = """# Mine
name = "Büro"
url = "http://192.0.2.7/"
# create_accounts = true  # at first
description = '''
Name = True'''
create_accounts = false
"""


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16"])
def test_settings_that_are_not_toml_are_rewritten_once(earlier: Path, encoding: str) -> None:
    layout = Layout(earlier)
    layout.settings.write_text(TYPED, encoding)
    with Project.open(earlier, to_read=True) as project:
        before = project.settings
    assert (before.name, before.create_accounts) == ("Büro", False)
    upgrade(layout)
    assert layout.settings.read_text("utf-8") == REWRITTEN
    with Project.open(earlier) as project:
        assert project.settings == before
    layout.settings.write_text(REWRITTEN.replace("false", "False"), "utf-8")
    upgrade(layout)
    with pytest.raises(ProjectError, match=r"pymw_project\.toml is not valid TOML.* line 7,"):
        Project.open(earlier)


def test_a_backup_with_such_settings_is_restored(earlier: Path, tmp_path: Path) -> None:
    Layout(earlier).settings.write_text(TYPED, "utf-8")
    backup.write(Layout(earlier), tmp_path / "lab.tar")
    backup.restore(tmp_path / "lab.tar", tmp_path / "new", "http://192.0.2.8/")
    assert Layout(tmp_path / "new").settings.read_text("utf-8") == REWRITTEN.replace("2.7", "2.8")
