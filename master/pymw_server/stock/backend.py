"""A project on the stock BOINC server as a backend, for programs with access to its folders and database.

BOINC's create_work creates the jobs. Finished ones are in TASK_DIR, where pymw_assimilator puts them; the
project's database has the others.
"""

from __future__ import annotations

import logging
import os
import threading
import time
from collections.abc import Iterable, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

from pymw.boinc.protocol import project_facts
from pymw.boinc.protocol.abilities import Overview
from pymw.boinc.protocol.backend import DescribedBackend, FinishedJob, Job
from pymw.boinc.protocol.job_defaults import Demand
from pymw.boinc.protocol.job_names import batch_of
from pymw.boinc.protocol.layer_list import LAYERS_APP
from pymw.boinc.protocol.project_releases import ProjectReleases
from pymw.boinc.protocol.project_status import Status
from pymw.boinc.protocol.task_messages import TaskMessages
from pymw.boinc.protocol.waiting_reasons import Reason
from pymw.errors import ProjectError, PyMWError
from pymw.system import files
from pymw_packager.names import APP
from pymw_packager.plurals import counted
from pymw_packager.releases import CURRENT
from pymw_packager.warn_once import WarnOnce

from pymw_server.protocol import waiting_causes
from pymw_server.stock import daemons, jobs_table, template_files, tools, transitioner
from pymw_server.stock.daemons import TRIVIAL
from pymw_server.stock.home import APPS, ASSIMILATOR, ServerHome, split_command
from pymw_server.stock.jobs_table import JobsTable
from pymw_server.stock.staging import StagedFile, Staging
from pymw_server.stock.task_folder import BatchFolder, MessageFiles, TaskFolder

_POLL = 0.1  # seconds between checks of the journals
_CHECK = 30.0  # seconds between checks for conditions that prevent results
_WARNING, _DISAGREEMENT_SECONDS = 60.0, 600.0  # seconds that disagreeing results wait for another computer
_GIVE_UP = 86_400.0  # seconds for which the database or TASK_DIR may be unavailable: administrators sleep
_NEEDED = ("feeder", "transitioner", ASSIMILATOR)

log = logging.getLogger("pymw")


class ServerBackend(DescribedBackend):
    """A project that is set up by `pymw_setup`."""

    takes_messages = True

    def __init__(self, home: ServerHome) -> None:
        """Open a project. Raises ProjectError if it cannot be used."""
        self._home = home
        self._facts = project_facts.read(home.facts)
        self._folder = TaskFolder(home.task_dir)
        _check_folders(home, self._folder)
        self._table = JobsTable(home.database)
        app = self._table.app(APP)
        if app is None:
            self._table.close()
            command = home.setup_command("--restart")
            raise ProjectError(f"the project {home.folder} has no application {APP}: run `{command}`")
        self._app = app
        self._staging = Staging(home, self._folder)
        self._bundles: dict[str, StagedFile] = {}
        self._templates: dict[object, tuple[str, str]] = {}  # by the kind of job
        self._lock = threading.Lock()
        self._batches: dict[str, BatchFolder] = {}  # those whose journals are read
        self._message_files: dict[str, MessageFiles] = {}  # by batch
        self._next_check = time.monotonic() + _CHECK
        self._warnings = WarnOnce()
        self._jobs: dict[str, set[str]] = {}  # this program's jobs in the project, by batch
        self._away_since: float | None = None

    def stage(self, data: bytes | Path, batch: str) -> str:
        self._wait_for_folder()
        staged = self._staging.bundle(data, batch)
        self._bundles[staged.name] = staged
        return staged.name

    def has_staged(self, path: Path) -> bool:
        return self._staging.has_bundle(path)

    def release_blobs(self, names: Sequence[str], batch: str) -> Sequence[str]:
        self._staging.release(names, batch)
        for name in names:
            self._bundles.pop(name, None)
        return names

    def release_jobs(self, names: Sequence[str]) -> Sequence[str]:
        """Remove the jobs' files from TASK_DIR. BOINC's daemons remove what the project has of them."""
        for name in names:
            self._folder.batch(batch_of(name)).remove_files(name)
        with self._lock:
            for name in names:
                self._jobs.get(batch_of(name), set()).discard(name)
        return names

    def submit(self, jobs: Sequence[Job], batch: str) -> None:
        """Stage the arguments, create the workunits, and check that the database has them."""
        self._wait_for_folder()
        self._folder.create(batch)
        self._watch(batch)
        for app, its_jobs in self._by_app(jobs).items():
            ready = self._with_layer_lists(its_jobs, batch, {}) if app == LAYERS_APP else its_jobs
            self._create(ready, batch, app)
        self._watch(batch, (job.name for job in jobs))

    def _create(self, jobs: Sequence[Job], batch: str, app: str) -> None:
        end = time.monotonic() + jobs_table.OUTAGE_SECONDS
        while new := self._missing(jobs):
            lines = [self._line(job, batch) for job in new]
            self._staging.arguments(new, batch)
            output = tools.create_work(self._home.folder, lines, app)
            missing = self._missing(new)
            if not missing:
                self._staging.created(batch)
            elif not tools.may_work_later(output) or time.monotonic() > end:
                self._staging.created(batch, [job.name for job in missing])
                raise ProjectError(f"BOINC's create_work made no workunit {missing[0].name}: {output}")

    def releases(self) -> ProjectReleases:
        """Read pymw.json again if an upgrade has changed it: a program may be waiting for that."""
        if self._facts.release < CURRENT:
            self._facts = project_facts.read(self._home.facts)
        return super().releases()

    def packaging_command(self) -> str:
        return self._home.setup_command("--upgrade", *self._facts.trust_options)

    def free_bytes(self) -> int:
        return files.free_bytes(self._home.download_dir)

    def is_full(self) -> bool:
        """Return whether the database or TASK_DIR is unavailable."""
        return self._away_since is not None

    def may_recover(self, error: PyMWError) -> bool:
        """Return whether the database or TASK_DIR is unavailable, but not for too long."""
        if not isinstance(error.__cause__, jobs_table.AWAY):
            return False
        if self._away_since is None:
            self._away_since = time.monotonic()
            log.warning("%s; tasks wait until this changes", error)
        return time.monotonic() - self._away_since < _GIVE_UP

    def poll(self, seconds: float) -> list[FinishedJob]:
        """Return finished jobs from this program's batches."""
        end = time.monotonic() + seconds
        while True:
            finished: list[FinishedJob] = []
            try:
                for batch in self._watched():
                    finished += self._read_journal(batch)
                # After an error, both the folder and the database must work again.
                if self.is_full() or time.monotonic() >= self._next_check:
                    for batch in self._watched():
                        self._end_disagreement(batch.folder.name)
                        finished += self._lost_jobs(batch)
                    self._next_check = time.monotonic() + _CHECK
            except ProjectError:
                if not finished:
                    raise
            else:
                self._away_since = None
            left = end - time.monotonic()
            if finished or left <= 0:
                return finished
            time.sleep(min(_POLL, left))

    def messages(self, batch: str) -> list[tuple[str, TaskMessages]]:
        """Return the messages of running tasks that pymw_assimilator has copied from the database."""
        folder = self._folder.path / batch
        with self._lock:
            message_files = self._message_files.setdefault(batch, MessageFiles(folder))
        with files.error_context(folder, "read"):
            return message_files.poll()

    def working(self, names: Sequence[str]) -> dict[str, str]:
        """Return which jobs have results in progress, and the numbers of the computers."""
        hosts = self._table.working(names)
        return {name: f"computer {', '.join(map(str, numbers))}" for name, numbers in hosts.items()}

    def reported_jobs(self, names: Sequence[str]) -> set[str]:
        return self._table.reported(names)

    def reasons(self, names: Sequence[str]) -> dict[str, Reason]:
        """Return why jobs have not ended, as far as the daemons and the database show it."""
        home = self._home.folder
        stopped = "" if home.exists() else waiting_causes.no_folder(home)
        if not stopped and (programs := self._stopped_daemons()):
            start = self._home.start_command
            stopped = f"{', '.join(sorted(programs))} does not run: no results come until `{start}`"
            if self._table.is_transitioner_stuck(self._home):
                stopped = f"{transitioner.CAUSE}: {transitioner.remedy(start)}"
        gpu, gpu_memory = self._facts.gpu, self._facts.gpu_memory or 0
        return self._explained(self._table.reasons(names, self._app, stopped, gpu, gpu_memory))

    def existing_jobs(self, names: Sequence[str]) -> set[str]:
        """Return which jobs the database or TASK_DIR has. From now on their batches' journals are read."""
        self._wait_for_folder()
        batches = {batch for batch in map(batch_of, names) if self._folder.batch(batch).exists()}
        jobs = [name for name in names if batch_of(name) in batches]
        # The database comes first, because a job moves from there to the journal.
        existing = self._table.unassimilated(jobs)
        existing |= {job.name for job in self.finished_jobs(jobs) if not job.cancelled}
        for batch in batches:
            self._watch(batch, (name for name in existing if batch_of(name) == batch))
        return existing

    def finished_jobs(self, names: Sequence[str]) -> list[FinishedJob]:
        """Return those of these jobs that are in a journal."""
        wanted, batches = set(names), {batch_of(name) for name in names}
        jobs = [job for batch in batches for job in self._folder.batch(batch).poll() if job.name in wanted]
        return [replace(job, is_removed=job.result is not None and not job.result.exists()) for job in jobs]

    def cancel(self, names: Sequence[str]) -> None:
        self._table.cancel(names)

    def forget(self, batch: str) -> None:
        """Cancel unfinished jobs; remove the batch's folder, and the bundles that no other batch needs."""
        with self._lock:
            for of_batches in (self._batches, self._message_files, self._jobs):
                of_batches.pop(batch, None)
        self._table.cancel_batch(batch)
        self._wait_for_folder()
        interrupted = self._staging.interrupted_jobs(batch)
        existing = self._table.existing(interrupted)
        self._staging.created(batch, [name for name in interrupted if name not in existing])
        self._staging.remove(batch)

    def overview(self) -> Overview:
        return Overview(self._home.master_url, self.processors())

    def status(self) -> dict[str, Any]:
        """Return the counts of this program's jobs, the application's versions, and which daemons run."""
        totals = dict.fromkeys(("unsent", "in_progress", "done", "failed"), 0)
        with self._lock:
            batches = list(self._batches)
        for batch in batches:
            for state, count in self.counts(batch).items():
                totals[state] += count
        return {
            **totals,
            "app_versions": dict(self._table.app_versions(self._app)),
            "daemons": self._daemons_run(),
        }

    def batches(self) -> dict[str, dict[str, int]]:
        """Return the counts of each batch in TASK_DIR, from all programs."""
        names = sorted(path.name for path in self._folder.path.glob("[!.]*") if path.is_dir())
        return {name: self.counts(name) for name in names}

    def counts(self, batch: str) -> dict[str, int]:
        """Return how many jobs of a batch are unsent, in_progress, done and failed."""
        return self._table.counts(batch)

    def close(self) -> None:
        self._table.close()

    def _status(self) -> Status:
        return self._home.read_status()

    def _line(self, job: Job, batch: str) -> bytes:
        """Write the line for create_work."""
        arguments = self._staging.arguments_name(job.name)
        workunit = job.workunit(arguments, batch)
        workunit.check()
        lifetimes = tuple((file.sticky, file.lifetime) for file in workunit.inputs)
        kind = job.demand, lifetimes, job.layers, workunit.disk_bound
        if kind not in self._templates:
            self._check_quorum(job.demand)
            self._templates[kind] = template_files.write_templates(self._home.folder, workunit)
        names = job.bundle, *job.data, *(layer.file for layer in job.layers)
        staged = [self._bundles[name] for name in names]
        bundle, *data = [tools.remote_file(file.url, file.nbytes, file.md5) for file in staged]
        return tools.create_work_line(
            job.name, self._templates[kind], job.command_line, (bundle, arguments, *data)
        )

    def _check_quorum(self, demand: Demand) -> None:
        commands = [split_command(command) for command in self._home.daemons]
        validators = [Path(words[0]).name for words in commands if APP in words]
        if demand.min_quorum > 1 and TRIVIAL in validators:
            command = self._home.setup_command("--quorum", demand.min_quorum, "--restart")
            raise ProjectError(
                f"the task needs {demand.min_quorum} equal results, but the project's {TRIVIAL} "
                f"compares none: run `{command}` on the server"
            )

    def _daemons_run(self) -> dict[str, bool]:
        """Return whether each daemon of this computer runs; for several with one name, whether all do."""
        processes = sorted(daemons.local_daemons(self._home), key=lambda process: process.pid is None)
        return {process.daemon.program: process.pid is not None for process in processes}

    def _stopped_daemons(self) -> list[str]:
        """Return the stopped daemons without which no results arrive."""
        try:
            processes = daemons.local_daemons(self._home)
        except (ProjectError, OSError):  # config.xml is being written
            return []
        apps = *APPS, *self._facts.layer_apps
        return [
            process.daemon.program
            for process in processes
            if process.pid is None
            and (process.daemon.program in _NEEDED or any(map(process.daemon.validates, apps)))
        ]

    def _missing(self, jobs: Sequence[Job]) -> list[Job]:
        existing = self._table.existing([job.name for job in jobs])
        return [job for job in jobs if job.name not in existing]

    def _wait_for_folder(self) -> None:
        """Wait until TASK_DIR is available. Raises ProjectError if it stays unavailable."""
        end = time.monotonic() + jobs_table.OUTAGE_SECONDS
        while True:
            try:
                return self._folder.check()
            except ProjectError:
                if time.monotonic() > end:
                    raise
            time.sleep(_POLL)

    def _watch(self, batch: str, jobs: Iterable[str] = ()) -> None:
        with self._lock:
            self._jobs.setdefault(batch, set()).update(jobs)
            self._batches.setdefault(batch, self._folder.batch(batch))

    def _watched(self) -> list[BatchFolder]:
        with self._lock:
            return list(self._batches.values())

    def _read_journal(self, batch: BatchFolder) -> list[FinishedJob]:
        finished = batch.poll()
        if not finished and not batch.exists():
            self._folder.check()
            if not batch.exists() and batch in self._watched():
                raise ProjectError(
                    f"the directory {batch.folder} is gone, and with it the results of this program"
                )
        return finished

    def _end_disagreement(self, batch: str) -> None:
        """End jobs whose results disagree if no other computer will decide it; BOINC would wait forever."""
        waiting = self._table.disagreeing(batch, _WARNING)
        if waiting:
            self._warnings.warn(
                f"the results of {counted(len(waiting), 'job')} differ, "
                f"such as those of {min(waiting)}, and no other "
                f"computer has come: they end as ResultsDisagree {_DISAGREEMENT_SECONDS / 60:g} minutes "
                "after all computers of the last day have had them",
                topic="disagreement",
            )
        if any(waiting.values()):
            late = self._table.disagreeing(batch, _DISAGREEMENT_SECONDS)
            self._table.give_up([name for name, is_hopeless in late.items() if is_hopeless])

    def _lost_jobs(self, batch: BatchFolder) -> list[FinishedJob]:
        """Return jobs that ended without reaching this TASK_DIR, and any that have just reached it."""
        with self._lock:
            jobs = self._jobs.get(batch.folder.name, set()) - batch.seen
        gone = jobs - self._table.unfinished(sorted(jobs))
        if not gone:
            return []
        # The assimilator writes the journal before the database, so a job that is in neither now is lost.
        finished = self._read_journal(batch)
        lost = sorted(gone - batch.seen)
        batch.seen.update(lost)
        return finished + [
            FinishedJob(
                job, reason=f"the job {job} has ended, but {ASSIMILATOR} has put nothing into {batch.folder}"
            )
            for job in lost
        ]


def _check_folders(home: ServerHome, folder: TaskFolder) -> None:
    """Check that this program may submit to a project. Raises ProjectError."""
    folder.check()
    program = home.folder / "bin" / "create_work"
    if not os.access(program, os.X_OK):
        raise ProjectError(f"{program} is missing or not executable: is {home.folder} a complete project?")
    for path in (folder.path, home.download_dir, home.folder / template_files.FOLDER):
        if not path.is_dir():
            raise ProjectError(f"the project's directory {path} is missing")
        if not os.access(path, os.W_OK | os.X_OK):
            remedy = f"its owner can `chmod 1777 {path}`" if path == folder.path else "ask to join its group"
            raise ProjectError(f"{path} is not writable, but programs that submit jobs write there: {remedy}")
