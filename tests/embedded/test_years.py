"""Rare events in a long-lived project: clocks that jump, rare errors, kills, and restored backups."""

import asyncio
import errno
import os
import socket
import ssl
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import httpx
import pytest
from pymw.boinc.protocol.jobs import Workunit
from pymw.errors import ProjectError
from pymw_server.embedded import backup
from pymw_server.embedded.administration import Administration
from pymw_server.embedded.http import app, rounds, serve, uploads
from pymw_server.embedded.http.rounds import SystemClock, regularly
from pymw_server.embedded.http.serve import Listening
from pymw_server.embedded.http.tls import Certificate
from pymw_server.embedded.layout import Layout, held
from pymw_server.embedded.project import Project
from pymw_server.embedded.records import accounts, database, removal
from pymw_server.embedded.settings import Settings
from pymw_server.embedded.validation import deadlines
from pymw_worker.formats import outcome

from tests.embedded.fake_volunteer import FakeVolunteer
from tests.embedded.situations import change

pytestmark = pytest.mark.moderate

NewClient = Callable[..., FakeVolunteer]
Submit = Callable[..., Workunit]
DAY = 86_400.0


class Time:
    """A module `time` that is set by hand."""

    def __init__(self) -> None:
        self.now, self.running = 1e9, 0.0

    def time(self) -> float:
        return self.now

    def monotonic(self) -> float:
        return self.running

    def pass_by(self, seconds: float) -> None:
        self.now, self.running = self.now + seconds, self.running + seconds


@pytest.fixture
def clock(monkeypatch: pytest.MonkeyPatch) -> Time:
    made = Time()
    monkeypatch.setattr(rounds, "time", made)
    return made


# Clocks.


def test_nothing_expires_for_a_day_after_the_clock_jumps(clock: Time) -> None:
    watch = SystemClock(clock.now - 60)
    clock.pass_by(3600)
    assert (watch.jump(), watch.is_trusted, watch.steady_seconds) == (0, True, 3600)
    clock.now += 400 * DAY
    assert watch.now == 1e9 + 3600, "before anybody has looked"
    assert watch.jump() == 400 * DAY
    assert (watch.jump(), watch.is_trusted, watch.steady_seconds) == (0, False, 0)
    clock.now -= 400 * DAY
    assert watch.jump() == -400 * DAY
    clock.pass_by(DAY)
    assert watch.is_trusted


@pytest.mark.parametrize(
    ("last_sign", "is_trusted"), [(0, True), (1e9 - DAY, True), (1e9 - 400 * DAY, False)]
)
def test_a_clock_that_is_wrong_at_the_start_removes_nothing(
    clock: Time, last_sign: float, is_trusted: bool
) -> None:
    assert SystemClock(last_sign).is_trusted == is_trusted


def test_deadlines_move_with_the_clock_and_come_back(
    project: Project, new_client: NewClient, submit: Submit
) -> None:
    submit()
    new_client().ask()
    with closing(database.connect(Layout(project.folder).database)) as db:
        before = db.execute("SELECT deadline FROM result").fetchone()[0]
        deadlines.adjust(db, 30 * DAY)
        deadlines.tidy(db, project.settings, 1e3, before + DAY)
        assert db.execute("SELECT state FROM result").fetchone()[0] == 4
        deadlines.adjust(db, -30 * DAY)
        assert db.execute("SELECT deadline FROM result").fetchone()[0] == pytest.approx(before)


def test_a_task_returned_unstarted_under_a_wrong_clock_is_sent_again(
    project: Project, new_client: NewClient, submit: Submit
) -> None:
    submit()
    client = new_client()
    client.ask()
    client.fail("wu_0", 200)
    assert client.ask().tasks() == []
    change(project, "UPDATE result SET received = received - 7200")
    client.ask()
    other = new_client()
    other.ask()  # the queue's memory is each computer's own
    assert list(other.tasks) == ["wu_1"]
    with closing(database.connect(Layout(project.folder).database)) as db:
        assert not deadlines.is_tried_by_all(db, project.settings, 1, time.time())


def test_a_computer_that_was_off_past_a_deadline_gets_no_error(
    project: Project, new_client: NewClient, submit: Submit
) -> None:
    submit()
    client = new_client()
    client.ask()
    change(project, "UPDATE result SET deadline = ?", time.time() - DAY)
    with closing(database.connect(Layout(project.folder).database)) as db:
        deadlines.tidy(db, project.settings, 1e3, time.time())
    client.fail("wu_0", 200)
    client.ask(0)
    (host,) = project.hosts()
    assert host.errors == 0


# Housekeeping.


def test_an_error_ends_one_round_of_housekeeping_only(caplog: pytest.LogCaptureFixture) -> None:
    rounds = list[int]()

    async def work() -> None:
        rounds.append(len(rounds))
        if len(rounds) == 1:
            raise TypeError("a batch was removed at that moment")
        if len(rounds) == 2:
            raise ProjectError("the disk is full")
        raise asyncio.CancelledError

    with pytest.raises(asyncio.CancelledError):
        asyncio.run(regularly("nothing is tidy", lambda: 0.0, work))
    assert rounds == [0, 1, 2]
    assert "nothing is tidy: a batch was removed" in caplog.text and "Traceback" in caplog.text


def test_age_counts_from_the_end_of_a_batch(project: Project, submit: Submit) -> None:
    submit("cancelled", batch="cancelled")
    submit("open", batch="open")
    change(project, "UPDATE workunit SET created = 0")
    change(project, "UPDATE batch_tally SET created = 0, ended = 0")
    project.cancel(["cancelled"])
    settings = Settings(name="Lab", url="http://192.0.2.7/", keep_batches=7)
    with closing(database.connect(Layout(project.folder).database)) as db:
        assert removal.old_batches(db, settings, time.time() + 6 * DAY) == []
        assert removal.old_batches(db, settings, time.time() + 8 * DAY) == ["cancelled"]


def test_only_orphaned_files_are_removed(project: Project, new_client: NewClient, submit: Submit) -> None:
    submit()
    client = new_client()
    client.ask()
    client.finish("wu_0")
    client.ask(0)
    layout = Layout(project.folder)
    kept = {path for path in project.folder.glob("*load/*/*") if path.is_file()}
    left = [layout.upload("gone_0_r77_0"), layout.upload("gone_0_r77_0.part"), layout.download("bundle_gone")]
    left.append(layout.download("bundle_0").with_name("bundle_0.0123abcd.tmp"))
    for path in left:
        path.write_bytes(b"x")

    def sweep(now: float) -> int:
        with closing(database.connect(layout.database)) as db:
            return sum(
                removal.remove_left_files(db, layout, number, now) for number in range(removal.FOLDERS)
            )

    assert sweep(time.time()) == 0, "their rows may come"
    with held(layout.backup_lock, "is held"):
        assert sweep(time.time() + 9 * DAY) == 0
    assert sweep(time.time() + 9 * DAY) == len(left)
    assert {path for path in project.folder.glob("*load/*/*") if path.is_file()} == kept


def test_a_batch_that_is_removed_during_a_backup_is_complete_in_it(
    project: Project, submit: Submit, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    workunit = submit(batch="b")
    change(project, "UPDATE input_file SET created = 0")
    copy = backup._copy_database

    def copied(source: Path, target: Path) -> None:
        copy(source, target)
        project.cancel(batch="b")
        project.forget("b")

    monkeypatch.setattr(backup, "_copy_database", copied)
    backup.write(Layout(project.folder), tmp_path / "lab.tar")
    assert project.counts().workunits == 0
    backup.restore(tmp_path / "lab.tar", tmp_path / "lab2")
    assert Layout(tmp_path / "lab2").download(workunit.inputs[0].file).read_bytes() == b"code"


# Numbers.


def test_ids_are_never_reused(
    project: Project, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, new_client: NewClient
) -> None:
    archive = tmp_path / "lab.tar"
    backup.write(Layout(project.folder), archive)
    firsts = set[tuple[int, ...]]()
    for number in range(3):
        with monkeypatch.context() as patch:
            patch.setattr(backup.time, "time", lambda number=number: 1.8e9 + 3600 * number)
            backup.restore(archive, tmp_path / f"lab{number}")
        with closing(database.connect(Layout(tmp_path / f"lab{number}").database)) as db:
            accounts.create(db, "r&d@example.org", "0" * 32, "R&D", 0)
            account = db.execute("SELECT max(id) FROM account").fetchone()[0]
            host = db.execute("SELECT seq FROM sqlite_sequence WHERE name = 'host'").fetchone()[0]
            assert 1000 < host < 2**31
            firsts.add((account, host))
    assert len({account for account, _ in firsts}) == len({host for _, host in firsts}) == 3


def test_a_new_account_does_not_inherit_what_a_removed_one_has_done(project: Project) -> None:
    numbers = list[int]()
    for name in ("one", "two"):
        with project._writing() as db:
            accounts.create(db, f"{name}@example.org", "0" * 32, name, 0)
        with Administration(project.folder) as administration:
            numbers.append(administration.accounts()[-1].id)
            administration.remove(account=f"{name}@example.org")
    assert numbers[1] > numbers[0]


# A single moment must not decide.


def test_too_many_open_files_do_not_lose_a_good_result(
    project: Project, new_client: NewClient, submit: Submit, monkeypatch: pytest.MonkeyPatch
) -> None:
    submit()
    client = new_client()
    client.ask()
    client.finish("wu_0")
    with monkeypatch.context() as patch:

        def full(*_: object) -> None:
            raise OSError(errno.EMFILE, os.strerror(errno.EMFILE))

        patch.setattr(uploads.Uploads, "digest", full)
        assert client.http.post("/pymw/cgi", content=client.request(0)).status_code == 503
    assert project.finished_since(0) == []
    client.ask(0)
    assert project.counts().succeeded == 1 and project.hosts()[0].errors == 0


def test_a_key_that_cannot_be_read_for_a_moment_is_read_at_the_next_status(
    certificate: tuple[Path, Path], monkeypatch: pytest.MonkeyPatch
) -> None:
    files, context = Certificate(*certificate), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    certificate[0].touch()
    os.utime(certificate[0], (1, 1))
    loaded, load = list[object](), Certificate._load

    def once(self: Certificate, target: ssl.SSLContext) -> None:
        loaded.append(target)
        if len(loaded) == 1:
            raise PermissionError(errno.EACCES, "no")
        load(self, target)

    monkeypatch.setattr(Certificate, "_load", once)
    files.renew(context)
    files.renew(context)
    assert loaded[-1] is context
    files.renew(context)
    assert len(loaded) == 3


def test_a_new_app_version_gives_refused_tasks_another_try_at_once(
    project: Project, new_client: NewClient, submit: Submit
) -> None:
    submit()
    client = new_client()
    client.ask()
    client.fail("wu_0", 206)
    assert client.ask().tasks() == []
    change(
        project,
        "INSERT INTO app_version (platform, version_num, api_version, created) "
        "SELECT platform, version_num + 1, api_version, created FROM app_version",
    )
    change(
        project,
        "INSERT INTO app_file SELECT 2, position, name, nbytes, sha256, signature FROM app_file",
    )
    client.ask()
    assert list(client.tasks) == ["wu_1"]


# Many at once.


def test_the_account_limit_admits_a_class_but_stops_password_guessing(
    project: Project, monkeypatch: pytest.MonkeyPatch, request: pytest.FixtureRequest
) -> None:
    object.__setattr__(project.settings, "requests_per_minute", 600)
    monkeypatch.setattr(app, "WRONG_PASSWORD_SECONDS", 0.0)
    http: httpx.Client = request.getfixturevalue("http")

    def status(command: str, email: str, password: str) -> int:
        form = {"email_addr": email, "passwd_hash": password * 32, "user_name": "a"}
        return http.get(f"/pymw/{command}_account.php", params=form).status_code

    assert [status("create", f"s{number}@example.org", "0") for number in range(20)] == [200] * 20
    guesses = [status("lookup", "s1@example.org", "1") for _ in range(9)]
    assert guesses[0] == 200 and guesses[-1] == 503


def test_the_database_says_that_the_disk_is_full(project: Project, monkeypatch: pytest.MonkeyPatch) -> None:
    def full(*_: object) -> None:
        raise ProjectError("the project's disk has 3 MB left")

    monkeypatch.setattr(Layout, "require_room", full)
    assert project.problems() == ["Volunteers have to keep their results: the project's disk has 3 MB left."]


def test_a_read_only_file_system_is_named(project: Project, monkeypatch: pytest.MonkeyPatch) -> None:
    flags = SimpleNamespace(f_flag=os.ST_RDONLY)
    monkeypatch.setattr("pymw_server.embedded.layout.os.statvfs", lambda path: flags)
    with pytest.raises(ProjectError, match="is on a read-only file system"):
        Project.open(project.folder)


def test_a_clock_jump_does_not_block_a_computer(
    project: Project, new_client: NewClient, submit: Submit
) -> None:
    submit()
    client = new_client()
    client.ask(0)
    change(project, "UPDATE host SET errors = 50, last_error = ?", time.time() + 400 * DAY)
    client.ask()
    assert list(client.tasks) == ["wu_0"]


@pytest.mark.parametrize(
    ("status", "about", "problem"),
    [
        ("value", {"value_bytes": b"1"}, ""),
        ("exception", {"type": "ValueError", "message": "bad\nworse"}, "ValueError: bad"),
        ("exception", {"type": "KeyError"}, "KeyError"),
        ("exception", {"type": "ValueError", "message": "x" * 9000}, "x" * 300),
        ("died", {"message": "a signal"}, "a signal"),
    ],
)
def test_a_result_says_what_its_task_has_raised(
    tmp_path: Path, status: str, about: dict[str, Any], problem: str
) -> None:
    outcome.write(str(tmp_path / "result"), status, **about)
    assert uploads.digest_of(tmp_path / "result").problem == problem


def test_a_server_listens_at_the_addresses_of_both_families(monkeypatch: pytest.MonkeyPatch) -> None:
    with serve.bound(Listening("::1", 0)) as listener, closing(socket.socket(socket.AF_INET6)) as client:
        client.connect(listener.getsockname())
    hosts = list[str]()

    @contextmanager
    def bound(listening: Listening) -> Iterator[None]:
        hosts.append(listening.host)
        yield

    monkeypatch.setattr(serve, "bound", bound)
    for host in ("", "127.0.0.1"):
        with serve._all_bound(Listening(host, 0)):
            pass
    assert hosts == ["", "::", "127.0.0.1"]
