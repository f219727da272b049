"""A project's real scheduler, stays and database, without HTTP or files, at the times that a test says."""

from __future__ import annotations

import hashlib
import math
import re
from collections.abc import Mapping, Sequence
from contextlib import closing
from pathlib import Path
from typing import NamedTuple

from pymw.boinc.protocol import jobs
from pymw.boinc.protocol.jobs import Input, Workunit
from pymw_packager.names import worker_name
from pymw_server.embedded.http.uploads import Digest
from pymw_server.embedded.records import database, hosts, input_files, last_requests, stays, submission
from pymw_server.embedded.scheduling.request import SchedulerRequest
from pymw_server.embedded.scheduling.scheduler import Scheduler
from pymw_server.embedded.scheduling.work_choice import StayingWorker
from pymw_server.embedded.settings import Settings
from pymw_server.embedded.stays.exchange import Exchange
from pymw_server.embedded.validation import deadlines
from pymw_worker import names
from pymw_worker.formats import parts
from pymw_worker.stay import messages
from pymw_worker.stay.messages import Ask

from tests.embedded import invariants
from tests.embedded.fake_volunteer import Reply

KEY = "0" * 32  # of the only account
INPUTS = (Input("bundle", names.BUNDLE, sticky=True),)  # with which a workunit may stay


WORKER = worker_name("0" * 64, network=False)  # by which an app version names its release


def empty_project(folder: Path) -> Path:
    """A database with an account and an application."""
    path = folder / "project.sqlite"
    database.create(path)
    with closing(database.connect(path)) as db:
        db.execute("INSERT INTO account VALUES (1, 'a@b', 'owner', '', 0, 0)")
        db.execute("INSERT INTO authenticator VALUES (?, 1)", (hashlib.sha256(KEY.encode()).digest(),))
        db.execute("INSERT INTO app_version VALUES (1, 'p', 100, '7.20.0', 0)")
        db.execute("INSERT INTO app_file VALUES (1, 0, 'main', 1, '', 'sig')")
        db.execute("INSERT INTO app_file VALUES (1, 1, ?, 1, '', 'sig')", (WORKER,))
    return path


def next_job(scheduler: Scheduler, db, host: int, worker: StayingWorker, now: float):
    """Return the scheduler's answer to a worker of this computer, without a stay."""
    request, versions = last_requests.find(db, host), scheduler.all_versions(db)
    return scheduler.next_job(db, worker, hosts.read(db, host), request, versions, now)


class Given(NamedTuple):
    """A result that a computer has got.

    Attributes:
        output: The name of its first output file.
        secret: With which its worker may stay; "" if it is not invited.
        first_call: The position at which it begins; None if it delivers no parts.
    """

    name: str
    output: str
    secret: str = ""
    first_call: int | None = None


def given_in(reply: Reply) -> list[Given]:
    """Return the new jobs in a scheduler's reply."""
    secrets, first_calls = {}, {}
    for text in reply.blocks("workunit"):
        first_calls[Reply(text).value("name")] = parts.first_call(Reply(text).values("open_name"))
        if invitation := re.search("<open_name>pymw_stay_([0-9a-f]{32})<", text):
            secrets[Reply(text).value("name")] = invitation[1]
    results = (Reply(text) for text in reply.blocks("result"))
    return [
        Given(
            result.value("name"),
            result.value("file_name"),
            secrets.get(workunit, ""),
            first_calls.get(workunit),
        )
        for result in results
        if (workunit := result.value("wu_name"))  # the others only get a new deadline
    ]


class ServerCore:
    """Each of its methods is one transaction of the server, after which it checks the whole database.

    Args:
        is_checked: False leaves those checks out, for measurements with large projects.

    Attributes:
        allowance, pause, length: Those of the last answer to a worker.
    """

    def __init__(self, folder: Path, settings: Settings, is_checked: bool = True) -> None:
        self.settings = settings
        self.allowance: float | None = None
        self.pause = self.length = None
        self._is_checked = is_checked
        self.db = database.connect(empty_project(folder))
        self.db.execute("PRAGMA synchronous = OFF")
        self.db.execute("INSERT INTO input_file (name, nbytes, md5, created) VALUES ('bundle', 1, '', 0)")
        self.restart()

    def restart(self) -> None:
        """Lose all that is not in the database."""
        self._scheduler = Scheduler(self.settings, "key", b"secret", str)
        self._exchange = Exchange(self._scheduler)

    def stage(self, name: str, nbytes: int) -> None:
        self._step(input_files.record, [input_files.Staged(name, nbytes, "")], 0.0)

    def submit(self, workunits: Sequence[Workunit], now: float) -> int:
        return self._step(submission.submit, workunits, now)

    def cancel(self, name: str) -> None:
        self._step(submission.cancel, [name])

    def answer(self, request: SchedulerRequest, digests: Mapping[str, Digest], now: float) -> Reply:
        """Answer a client."""
        return Reply(self._step(self._scheduler.answer, request, digests, "", now))

    def answer_worker(self, ask: Ask, digests: Mapping[str, Digest], now: float) -> tuple[str, Given | None]:
        """Take a worker's ask, or one from a spare output; return its next step, and its guest if any."""
        carrier = stays.with_secret(self.db, ask.secret)
        if carrier is None or carrier.ended is not None:
            return messages.LEAVE, None
        step = self._step(self._exchange.answer, carrier, ask, digests, ask.secret, now)
        guest, self.allowance = step.guest, step.allowance
        self.pause, self.length = step.pause, step.length
        if guest and guest.id != carrier.guest and self._is_checked:
            invariants.check_new_guest(self.db, carrier.host, carrier.name)
        if guest is None:
            return step.action, None
        first_call = parts.first_call(file.logical_name for file in guest.workunit.inputs)
        return step.action, Given(guest.name, jobs.output_name(guest.name, guest.nonce, 0), "", first_call)

    def status(self, identity: str, now: float, time_left: float | None = None) -> dict[str, str]:
        """Answer a script that asks about its computer."""
        lines = self._step(self._scheduler.standings.status, identity, now, time_left).splitlines()
        return dict(line.split(" ", 1) for line in lines)

    def leave(self, identity: str, now: float) -> None:
        """Take a script's word that its computer leaves."""
        self._step(self._scheduler.standings.leave, identity, now)

    def gone(self, now: float) -> set[int]:
        """Return the scripts' computers that the scheduler does not expect back."""
        computers = self._scheduler._speculations.get(self.db, now).forecast.computers
        return {computer.id for computer in computers.values() if computer.is_gone}

    def silent(self, now: float) -> set[int]:
        """Return the computers that the scheduler takes for silent or suspended."""
        computers = self._scheduler._speculations.get(self.db, now).forecast.computers
        return {computer.id for computer in computers.values() if computer.stalled is not None}

    def note_request(self, now: float) -> None:
        """Let the server hear some other computer."""
        self._scheduler._speculations.note_request(now)

    def look_after_stays(self, now: float, delay: float = 0.0) -> None:
        self._step(self._exchange.look_after, now, (), delay)

    def tidy(self, now: float) -> None:
        self._step(deadlines.tidy, self.settings, math.inf, now)

    def close(self) -> None:
        self.db.close()

    def _step(self, function, *arguments):
        changes = self.db.total_changes
        with database.transaction(self.db):
            outcome = function(self.db, *arguments)
        if self._is_checked and self.db.total_changes != changes:
            invariants.check(self.db)
        return outcome
