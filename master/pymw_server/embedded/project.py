"""A project for the master: stages files, submits workunits, and returns how they ended.

    project = Project.create("lab", name="Our lab", url="http://192.0.2.7:8080/pymw/")
    bundle = project.stage(code, "bundle")
    project.submit([Workunit(name="sweep_1", inputs=(Input(bundle, "pymw_bundle", sticky=True), ...))])
    for finished in project.finished_since(0):
        ...

The server (`serve`) is another process on the same folder, and need not run.
"""

from __future__ import annotations

import sqlite3
import threading
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Self, TypeVar

from pymw.boinc import missing_project
from pymw.boinc.protocol.abilities import Advice, FailedCalls, Receipt, StoredPiece
from pymw.boinc.protocol.backend import DiskFull
from pymw.boinc.protocol.endings import Attempt
from pymw.boinc.protocol.jobs import Input, Output, Workunit
from pymw.boinc.protocol.project_facts import Pythons
from pymw.boinc.protocol.project_releases import ProjectReleases
from pymw.boinc.protocol.task_messages import TaskMessages
from pymw.boinc.protocol.waiting_reasons import Reason
from pymw.errors import ProjectConflict, ProjectError
from pymw.system import files, full_disks
from pymw.tasks.counts import FunctionCounts
from pymw.terminal import typed
from pymw_packager import releases
from pymw_packager.layers.targets import Target
from pymw_packager.user_path import user_path

from pymw_server.embedded import (
    earlier_toml,
    integrity,
    settings,
    signing_key,
    spare_files,
    task_key_files,
    upload_secrets,
)
from pymw_server.embedded.bell import ProgramBell
from pymw_server.embedded.http.uploads import Uploads
from pymw_server.embedded.layout import Layout, held, no_room
from pymw_server.embedded.records import (
    accounts,
    app_versions,
    cancelled_programs,
    collected,
    database,
    failed_calls,
    functions,
    input_files,
    job_queries,
    messages,
    packaging,
    parts,
    programs,
    removal,
    submission,
    tallies,
    time_shares,
    waiting,
)
from pymw_server.embedded.records.input_files import Staged
from pymw_server.embedded.records.job_queries import (
    Counts,
    Failure,
    Finished,
    HostSummary,
    Progress,
    Success,
)
from pymw_server.embedded.records.time_shares import TimeShares
from pymw_server.embedded.scheduling import pauses
from pymw_server.embedded.settings import Settings
from pymw_server.embedded.validation import comparisons
from pymw_server.embedded.validation.comparisons import PendingComparison, Returned
from pymw_server.protocol import code_signing, waiting_causes

T = TypeVar("T")

__all__ = [
    "Attempt",
    "Counts",
    "Failure",
    "Finished",
    "HostSummary",
    "Input",
    "Output",
    "Progress",
    "Project",
    "Success",
    "Workunit",
]

_STORED_AT_ONCE = 16  # files, each of which waits for the disk
_PER_TRANSACTION = 500  # workunits; the server has to wait for each transaction
_LONGEST_PAUSE = 0.02  # seconds between two transactions


class Project:
    """A project's folder. Any thread may use it; close it, or use it in a `with`."""

    def __init__(self, folder: Path, *, to_read: bool = False) -> None:
        """Open a project; see `open`."""
        self._layout = existing_project(folder)
        self.folder = self._layout.folder
        self.settings: Settings = settings.read(self._layout.settings)
        connect = database.connect_to_read if to_read else database.connect
        self._db = connect(self._layout.database)
        self._identity = self._layout.database_identity()
        self.restored = 0  # how often the database was replaced since it was opened
        self._lock = threading.Lock()
        self._bell = ProgramBell(self._layout)

    @classmethod
    def create(cls, folder: Path | str, task_key: Path | None = None, **options: object) -> Self:
        """Create a project in a new or empty folder, and open it. Raises ProjectError.

        Args:
            task_key: A public key's file, if tasks are signed elsewhere. None makes a key, unless `unsigned`
                is set.
            options: See Settings; name and url are required.
        """
        folder = user_path(folder)
        try:
            chosen = Settings(**options)  # type: ignore[arg-type]
        except TypeError as error:
            raise ProjectError(f"a project cannot be made with these settings: {error}") from error
        layout = Layout(folder)
        with files.error_context(folder, "made"):
            if layout.settings.exists():
                raise ProjectConflict(
                    f"{folder} is not empty: it is a project, so run `pymw project serve {typed(folder)}`"
                )
            if folder.exists() and any(folder.iterdir()):
                raise ProjectConflict(f"{folder} is not empty: create a project in a new directory")
            layout.make()
            spare_files.restore(layout)
            signing_key.install(layout, code_signing.generate())
            upload_secrets.make(layout)
            if not chosen.unsigned:
                task_key_files.make(layout.task_key, task_key)
            database.create(layout.database)
            with closing(database.connect(layout.database)) as db, database.transaction(db):
                layout.write_key("owner_key", accounts.create_shared(db, accounts.OWNER, time.time()))
                layout.write_key(
                    "volunteer_key", accounts.create_shared(db, accounts.VOLUNTEERS, time.time())
                )
            earlier_toml.mark_strict(layout.settings)
            # Last: this file makes it a project.
            files.write(layout.settings, [settings.text(chosen).encode()])
        return cls(folder)

    @classmethod
    def open(cls, folder: Path | str, *, to_read: bool = False) -> Self:
        """Open a project. Raises ProjectError if the folder is not one, or `serve` must upgrade it first.

        Args:
            to_read: Nothing can be changed, but a project that needs an upgrade opens too, as it is now.
        """
        return cls(user_path(folder), to_read=to_read)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *error: object) -> None:
        self.close()

    def close(self) -> None:
        """Close the database. May be called twice."""
        self._bell.close()
        with self._lock:
            self._db.close()

    def owner_key(self) -> str:
        """Return the owner's secret key, which submits from other computers and opens the owner's page.

        Clients can attach with it, too. Raises ProjectError.
        """
        return self._layout.read_key("owner_key")

    def new_owner_key(self) -> str:
        """Replace the owner's key, and return the new one.

        Computers that are attached with the old key stay attached. Raises ProjectError.
        """
        return self._new_account_key(accounts.OWNER, "owner_key")

    def _new_account_key(self, role: str, file: str) -> str:
        """Replace the key of OWNER or VOLUNTEERS. After each step, the key in its file works."""
        with self._replacing_a_key():
            with self._writing() as db:
                account, key = accounts.create_next(db, role, time.time())
            self._layout.write_key(file, key)
            with self._writing() as db:
                accounts.promote(db, role, account)
        return key

    @contextmanager
    def _replacing_a_key(self) -> Iterator[None]:
        problem = f"a backup of {self.folder} is being written, or another key replaced: try again afterwards"
        with held(self._layout.backup_lock, problem):
            self._layout.remove_temporary_keys()
            yield

    def volunteer_key(self) -> str:
        """Return the key with which volunteers attach: a weak one, which computes and can do nothing else.

        Raises ProjectError.
        """
        return self._layout.read_key("volunteer_key")

    def problems(self) -> list[str]:
        """Return the problems that stop the project until its owner fixes them."""
        with self._reading() as db:
            sentences = waiting.warnings(db, self.settings, time.time())
        try:
            self._layout.require_room(0, self.settings.disk_reserve)
        except ProjectError as error:
            return [f"Volunteers have to keep their results: {error}.", *sentences]
        if refusal := full_disks.probe(self.folder):
            sentences.insert(0, f"Programs have to keep their tasks: {no_room(refusal)}.")
        return sentences

    def damage(self) -> list[integrity.Damage]:
        """Return what is damaged or missing. It reads the whole project, which takes time."""
        with self._reading() as db:
            return integrity.find(db, self._layout)

    def weaknesses(self) -> list[str]:
        """Return the ways in which this project is less secure than a new one, each with its remedy."""
        sentences = []
        if (copy := self._layout.earlier_database(1)).exists():
            sentences.append(f"{copy} has account keys as plain text. Delete it once the server works.")
        with self._reading() as db:
            if database.schema_of(db) == 1:
                sentences.append("The database stores account keys as plain text until it is upgraded.")
            if attached := accounts.computers_of_owner(db):
                sentences.append(
                    f"The owner's key, which also submits and cancels tasks, is on attached computers "
                    f"({attached}). `pymw project key {typed(self.folder)} --new` makes a new one; the old "
                    "one can then only compute."
                )
        return sentences

    def add_version(self, folder: Path | str) -> bool:
        """Add the app version in `…/pymw/VERSION/PLATFORM`, as pymw-package builds it, and sign its files.

        Returns False if the project has it already. A running server offers it immediately. Raises
        ProjectError, also for an app version that trusts no key, unless the project is `unsigned`.
        """
        folder = user_path(folder).absolute()
        if not self.settings.unsigned:
            app_versions.require_trust(folder)
        with self._reading() as db:
            public = signing_key.public(db, self._layout)
        signer = app_versions.Signer(public, signing_key.secret_half(self._layout, public))
        prepared = app_versions.prepare(self._layout, folder)
        with self._writing() as db:
            if signing_key.public(db, self._layout) != public:
                raise ProjectError(f"the code signing key was replaced meanwhile: add {folder} again")
            return app_versions.record(db, prepared, signer, time.time())

    def last_version(self) -> int:
        """Return the highest number of an app version, added or only built; 99, before 1.00, for none."""
        with self._reading() as db:
            return packaging.last_version(db, self._layout)

    def packaging_command(self, platforms: Iterable[str] = ()) -> str:
        """Return the command that builds app versions for these platforms, or for the most common ones."""
        with self._reading() as db:
            return packaging.command(db, self._layout, self.settings, platforms)

    def replacing_command(self) -> str:
        """Return the command that builds new app versions in place of the current ones."""
        with self._reading() as db:
            return packaging.replacing(db, self._layout, self.settings)

    def pythons(self) -> list[Pythons]:
        """Return the Pythons of the app versions that volunteers get now."""
        with self._reading() as db:
            versions = app_versions.all_versions(db)
        return app_versions.pythons(self._layout, versions, releases.CURRENT)

    def targets(self) -> tuple[Target, ...]:
        """Describe the app versions that the project's computers get."""
        with self._reading() as db:
            return app_versions.targets(db, self._layout, releases.CURRENT)

    def attended_platforms(self) -> dict[str, int]:
        """Count the computers of the last day by the platforms of the app versions that they get."""
        with self._reading() as db:
            return app_versions.attended(db, time.time(), releases.CURRENT)

    def releases(self) -> ProjectReleases:
        """Return the releases of its server and its app versions."""
        with self._reading() as db:
            return packaging.project_releases(db, self._layout)

    def app_version_remedy(self, folders: Sequence[str]) -> str:
        """Return what replaces the outdated app versions with these folders' names."""
        with self._reading() as db:
            return packaging.remedy(db, self._layout, self.settings, folders)

    def stage(self, data: bytes | Path, kind: str) -> str:
        """Store bytes or a file for clients; return its name, which is `kind` and a hash of the content.

        Equal files are stored once, for at least an hour and while a workunit uses them. Raises ProjectError.
        """
        return self.stage_all([data], kind)[0]

    def stage_all(self, files: Iterable[bytes | Path], kind: str) -> list[str]:
        """Stage many files, which costs less than one by one."""
        contents = list(files)
        try:
            staged = self._store(contents, kind)
        except DiskFull:
            self._make_room(contents)
            staged = self._store(contents, kind)
        with self._writing() as db:
            input_files.record(db, staged, time.time())
        for data, file in zip(contents, staged, strict=True):
            # Another program may just have removed it as unused.
            if not self._layout.download(file.name).is_file():
                input_files.store(self._layout, data, kind)
        return [file.name for file in staged]

    def release(self, names: Sequence[str]) -> list[str]:
        """Remove those of these staged files that no unfinished workunit names; return their names.

        Clients delete them after their next request. Raises ProjectError.
        """
        removed = []
        for start in range(0, len(names), removal.PORTION):
            with self._writing() as db, files.error_context(self.folder, "written"):
                removed += input_files.drop_finished(db, self._layout, names[start : start + removal.PORTION])
        return removed

    def release_collected(self, names: Sequence[str]) -> list[str]:
        """Remove workunits that have ended. The logs and records of the latest ones stay.

        Returns the names, except those that the project still needs. Raises ProjectError.
        """
        released = []
        with files.error_context(self.folder, "written"):
            for start in range(0, len(names), removal.PORTION):
                portion = names[start : start + removal.PORTION]
                done_with, leftovers = self._portion(collected.release, self._layout, portion, time.time())
                leftovers.remove(Uploads(self._layout))
                released += done_with
        return released

    def _store(self, contents: Sequence[bytes | Path], kind: str) -> list[Staged]:
        """Store all of these files, or none: the rest would take the room that results need."""
        # Half of the reserve: programs have checked the full one, and may finish the submission they began.
        reserve = self.settings.disk_reserve / 2
        self._layout.require_room(0, reserve)
        spare_files.restore(self._layout)
        stored: list[Staged] = []

        def store(data: bytes | Path) -> Staged:
            file = input_files.store(self._layout, data, kind, reserve)
            stored.append(file)
            return file

        try:
            return _side_by_side(store, contents)
        except DiskFull:
            with files.error_context(self.folder, "written"), self._writing() as db:
                input_files.discard(db, self._layout, stored)
            raise

    def _make_room(self, contents: Sequence[bytes | Path]) -> None:
        """Remove the records of collected jobs, and cached inputs until these fit."""
        with files.error_context(self.folder, "written"):
            while (leftovers := self._portion(collected.give_way, self._layout)).workunits:
                leftovers.remove(Uploads(self._layout))
            self._drop_inputs(input_files.SUBMISSION)
            nbytes = sum(data.stat().st_size if isinstance(data, Path) else len(data) for data in contents)
            with self._writing() as db:
                input_files.give_way(db, self._layout, nbytes, self.settings.disk_reserve, time.time())

    def require_room(self) -> None:
        """Raise ProjectError if the project's disk is full, except for its reserve."""
        self._layout.require_room(0, self.settings.disk_reserve)

    def submit(self, workunits: Iterable[Workunit]) -> int:
        """Submit workunits; return how many are new. Those that the project has already are ignored.

        They are added in transactions of 500. After an error, submit all again. Raises ProjectError,
        ProjectConflict.
        """
        count, submitted = 0, list(workunits)
        for workunit in submitted:
            workunit.check()
        for start in range(0, len(submitted), _PER_TRANSACTION):
            with self._writing() as db:
                count += submission.submit(db, submitted[start : start + _PER_TRANSACTION], time.time())
            self._bell.ring()
        return count

    def finished_since(self, sequence: int, limit: int = 1000) -> list[Finished]:
        """Return at most `limit` workunits that have ended after this sequence number, in order."""
        with self._reading() as db:
            return job_queries.finished_since(db, self._layout, sequence, limit)

    def finished(self, names: Iterable[str]) -> list[Finished]:
        """Return those of these workunits that have ended."""
        with self._reading() as db:
            return job_queries.finished(db, self._layout, names)

    def newest(self) -> int:
        """Return the sequence number of the workunit that ended last; 0 if none has."""
        with self._reading() as db:
            return job_queries.last_sequence(db)

    def wait_for_news(self, sequence: int, seconds: float) -> bool:
        """Wait at most `seconds` for a workunit to end after this sequence number; return whether one has."""
        until = time.monotonic() + seconds
        while self.newest() <= sequence:
            if (left := until - time.monotonic()) <= 0:
                return False
            self._bell.wait(left)
        return True

    def is_there(self) -> bool:
        """Return whether its folder still exists."""
        return self._layout.settings.exists()

    def unknown(self, names: Iterable[str]) -> set[str]:
        """Return those of these workunits that the project does not have."""
        with self._reading() as db:
            return job_queries.unknown(db, names)

    def state_of(self, names: Iterable[str]) -> dict[str, Progress]:
        """Return the progress of these workunits, by name; unknown ones are left out."""
        with self._reading() as db:
            return job_queries.progress(db, names)

    def reported(self, names: Iterable[str]) -> set[str]:
        """Return those of these workunits for which a computer has reported a success."""
        with self._reading() as db:
            return job_queries.reported(db, names)

    def reasons(self, names: Iterable[str]) -> dict[str, Reason]:
        """Return why these workunits have not ended, by name."""
        with self._reading() as db:
            return waiting.of_workunits(db, self.settings, names, time.time(), self._stopped())

    def delay(self) -> str:
        """Return why no tasks are being sent at all; "" if computers ask and get tasks."""
        return next((reason.text for reason in self.obstacles()), "")

    def obstacles(self) -> list[Reason]:
        """Return all reasons why no tasks are being sent, in the order to fix them."""
        with self._reading() as db:
            return waiting.obstacles(db, self.settings, time.time(), self._stopped())

    def _stopped(self) -> str:
        """Return why the project is stopped, in a sentence; "" if a server runs."""
        if not self._layout.settings.exists():
            return waiting_causes.no_folder(self.folder)
        if not self._layout.is_served():
            return f"no server runs for the project: start it with `pymw project serve {typed(self.folder)}`"
        return ""

    def messages(self, last: int, prefix: str) -> tuple[int, list[tuple[str, TaskMessages]]]:
        """Return the messages of running tasks after a given one; see messages.since."""
        with self._reading() as db:
            return messages.since(db, last, prefix)

    def delivered_calls(self, prefix: str) -> dict[str, int]:
        """Return how many calls unfinished jobs have delivered; see parts.delivered_calls."""
        with self._reading() as db:
            return parts.delivered_calls(db, prefix)

    def failed_calls(self, names: Sequence[str]) -> dict[str, FailedCalls]:
        """Return the calls of these jobs that have raised or crashed; see failed_calls.of_jobs."""
        with self._reading() as db:
            return failed_calls.of_jobs(db, self._layout, names)

    def pieces(self, after: Mapping[str, int]) -> list[StoredPiece]:
        """Return the next pieces of some jobs' parts; see parts.pieces."""
        with self._reading() as db:
            return parts.pieces(db, after)

    def note_calls(
        self, batch: str, counts: Mapping[str, FunctionCounts], earlier: Sequence[str] = ()
    ) -> Receipt:
        """Record a program's numbers of tasks by function, for people.

        Args:
            earlier: The batches of the programs whose jobs it has adopted.
        """
        with self._writing() as db:
            functions.note(db, batch, counts, time.time(), earlier)
            programs.renew_lease(db, batch, time.time())
            return Receipt(tallies.has_batch(db, batch), cancelled_programs.has(db, batch))

    def account(self) -> waiting.TaskAccount:
        """Return where the project's tasks are: their numbers by function, and why they wait."""
        with self._reading() as db:
            return waiting.account(db, self.settings, time.time(), self._stopped())

    def time_of_programs(self, most: int = -1) -> dict[str, TimeShares]:
        """Return where the processors' time went for at most `most` programs, the latest first."""
        with self._reading() as db:
            return time_shares.of_programs(db, most)

    def time_of_computers(self, computers: Sequence[int]) -> dict[int, TimeShares]:
        """Return where the time of these computers went in the last days, by their ids."""
        with self._reading() as db:
            return time_shares.of_computers(db, computers)

    def advice(self, program: str) -> Advice | None:
        """Return what slows a program, with the remedy; None if its author can't change it."""
        with self._reading() as db:
            return time_shares.advice(db, program)

    def comparisons(self, batch: str) -> list[PendingComparison]:
        """Return the results that the program of a batch must compare: some of them, if there are many."""
        with self._reading() as db:
            return comparisons.waiting(db, by_program=True, prefix=f"{batch}_")

    def returned(self, result: Returned) -> Path:
        """Return the file of a result."""
        return self._layout.upload(result.file)

    def end_comparison(self, result: str, agrees_with: str) -> None:
        """Record which earlier result this one agrees with; "" for none. Both are names."""
        with self._writing() as db:
            comparisons.end(db, result, agrees_with, time.time())
        self._bell.ring()

    def cancel(self, names: Iterable[str] = (), batch: str | None = None) -> int:
        """Cancel workunits by name, or a whole batch; return how many were not over yet.

        They count as finished, as failures. Clients stop at their next request.
        """
        cancelled, last, listed = 0, 0, list(names)
        for start in range(0, len(listed), removal.PORTION):
            cancelled += self._portion(submission.cancel, listed[start : start + removal.PORTION])
        while batch is not None and (step := self._portion(submission.cancel_some, batch, last))[0]:
            last, cancelled = step[0], cancelled + step[1]
        self._bell.ring()
        return cancelled

    def recall(self, names: Iterable[str]) -> list[str]:
        """Let workunits begin no further call; see submission.recall."""
        return self._portion(submission.recall, names)

    def postpone(self, names: Iterable[str]) -> None:
        """Give workunits the lowest priority."""
        self._portion(submission.postpone, names)

    def forget(self, batch: str) -> int:
        """Remove all workunits of a batch and their files, return how many.

        Raises ProjectError if some have not ended.
        """
        with self._reading() as db:
            removal.require_end(db, batch)
        uploads, forgotten = Uploads(self._layout), 0
        while (leftovers := self._portion(removal.forget_some, batch)).workunits:
            leftovers.remove(uploads)
            forgotten += leftovers.workunits
        self._drop_inputs(input_files.GRACE)
        database.shrink(self._layout.database)
        return forgotten

    def _drop_inputs(self, grace: float) -> None:
        """Remove the input files that no job uses, unless they were staged in the last `grace` seconds."""
        with self._reading() as db:
            unused = input_files.unused(db, time.time(), grace)
        for start in range(0, len(unused), removal.PORTION):
            names = unused[start : start + removal.PORTION]
            self._portion(input_files.drop, self._layout, names, time.time(), grace)

    def _portion(self, work: Callable[..., T], *arguments: object) -> T:
        """Do one step of a long operation in a transaction, then pause so that the server can write."""
        began = time.monotonic()
        with self._writing() as db:
            result = work(db, *arguments)
        time.sleep(min(_LONGEST_PAUSE, time.monotonic() - began))
        return result

    def counts(self) -> Counts:
        """Count workunits and results by state."""
        with self._reading() as db:
            return job_queries.counts(db)

    def processors(self) -> int:
        """Return how many processors the computers lend that have asked for work lately."""
        with self._reading() as db:
            return job_queries.processors(db, time.time() - pauses.silence(self.settings.next_rpc_delay))

    def large_files(self) -> input_files.LargeFiles:
        """Count the layers and large data files that the project keeps."""
        with self._reading() as db:
            return input_files.large(db)

    def hosts(self, limit: int = -1) -> list[HostSummary]:
        """Return at most `limit` computers, or all, most recently seen first."""
        with self._reading() as db:
            return job_queries.hosts(db, limit)

    @contextmanager
    def _reading(self) -> Iterator[sqlite3.Connection]:
        with self._lock, database.error_context("read", self._layout.database):
            self._follow()
            yield self._db

    @contextmanager
    def _writing(self) -> Iterator[sqlite3.Connection]:
        with self._lock:
            self._follow()
            with database.transaction(self._db) as db:
                yield db

    def _follow(self) -> None:
        """Reopen the database if the project was restored while a program waits for it."""
        identity = self._layout.database_identity()
        # The settings come last. Until then, and while the folder is away, the earlier database answers.
        if identity in (None, self._identity) or not self._layout.settings.exists():
            return
        new = database.connect(self._layout.database)
        self._db.close()
        self._db, self._identity = new, identity
        self.restored += 1


def _side_by_side(store: Callable[[bytes | Path], Staged], contents: Sequence[bytes | Path]) -> list[Staged]:
    if len(contents) == 1:  # a thread would only delay it
        return [store(contents[0])]
    try:
        with ThreadPoolExecutor(_STORED_AT_ONCE) as threads:
            return list(threads.map(store, contents))
    except RuntimeError:  # a program that is ending gets no threads any more
        return list(map(store, contents))


def existing_project(folder: Path) -> Layout:
    """Return a project's folder, without opening its database. Raises ProjectError if it is not a project."""
    layout = Layout(folder.absolute())
    with files.error_context(layout.folder, "opened"):
        exists = layout.settings.is_file()
    if not exists:
        raise ProjectError(missing_project.message(folder))
    layout.require_writable()
    layout.close_to_others()
    return layout


def app_versions_in(layout: Layout) -> Sequence[Path]:
    """Return the folders of app versions in the project's own `apps` folder."""
    return sorted(path for path in layout.apps.glob("pymw/[!.]*/[!.]*") if path.is_dir())
