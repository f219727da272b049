"""The methods that every kind of project offers to the BOINC interface."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from enum import Enum, auto
from pathlib import Path
from typing import Any

from pymw_packager.layers.targets import Target, as_attended
from pymw_packager.names import APP
from pymw_packager.progress import Progress
from pymw_packager.releases import CURRENT, Release
from pymw_worker import names

from pymw.boinc.protocol import abilities, layer_list
from pymw.boinc.protocol.abilities import PlatformOffer
from pymw.boinc.protocol.job_defaults import Demand
from pymw.boinc.protocol.job_names import CARD_APP
from pymw.boinc.protocol.jobs import (
    HIGHEST_PRIORITY,
    MOST_FPOPS,
    RESULT_AND_LOG,
    SNAPSHOTS,
    TYPICAL_FPOPS,
    UNKNOWN_FPOPS,
    Input,
    Workunit,
    output_files,
)
from pymw.boinc.protocol.layer_list import LAYERS_APP, LayerList, ListedLayer, platform_app
from pymw.boinc.protocol.project_facts import ANY_CORES, Facts, Pythons
from pymw.boinc.protocol.project_releases import ProjectReleases
from pymw.boinc.protocol.project_status import Status
from pymw.boinc.protocol.waiting_reasons import Reason
from pymw.errors import ProjectError
from pymw.system.files import error_context
from pymw.tasks.agreement import BITWISE, PORTABLE, Agreement, kind_of

UPLOAD_TITLE = "packages and files"  # of the progress bar
COPIES = 4  # of a result of the maximum size: the task's, the worker's, the checkpoint, the log
_COPIES_OF_FILES = 2  # of the output files besides the originals, while they are compressed
_DISK_STEP = 1 << 28  # bytes; less than this fits into the room for the task's own files
_MARGIN = 100  # a client stops a task after this many times its estimated run time
_FEW_PROCESSORS = 16  # a map's waiting jobs for these take about half of the feeder's slots
_COMMONEST = "x86_64-pc-linux-gnu"


class Unreachable(ProjectError):
    """The project does not answer now. It may have executed the request or not; callers may retry."""


class DiskFull(Unreachable):
    """The project's disk lacks room now; callers may retry."""


class NotStaged(ProjectError):
    """A project no longer has a staged file that new jobs need."""


class LimitExceeded(ProjectError):
    """A request is too large for the project's server. Repeating it cannot help.

    Attributes:
        jobs: the names of the jobs that are too large, if the others of the same submission may pass.
        is_about_arguments: whether their arguments are the cause, so that jobs with fewer calls may pass.
    """

    jobs: frozenset[str] = frozenset()
    is_about_arguments = False


@dataclass(frozen=True)
class Job:
    """A task in the form that a project receives.

    Attributes:
        name: BATCH_NUMBER. A project remembers it forever.
        bundle: name of the staged code bundle.
        arguments: content of the arguments file.
        command_line: for the launcher and the worker.
        demand: the job's requirements for volunteers' computers.
        data: names of staged data files. The application opens them as data_name(0) and so on.
        own_data: those of them that volunteers delete after this job.
        lifetimes: of those of them that `stage_blobs` has named, as in Input; 0 is like `own_data`.
        blobs_size: the bytes in these.
        layers, platforms: more inputs, and the platforms for which these were chosen.
        layers_disk: bytes that its layers take on a computer.
        has_effects: whether running it twice may do something twice; None if that is unknown.
        function, calls, in_parts, priority, shared_disk, is_transient, release: as in Workunit.
    """

    name: str
    bundle: str
    arguments: bytes = field(repr=False)
    command_line: str
    demand: Demand
    data: tuple[str, ...] = ()
    layers: tuple[Input, ...] = ()
    platforms: tuple[str, ...] = ()
    layers_disk: int = 0
    function: str = ""
    calls: int = 1
    has_effects: bool | None = None
    priority: float = 0.0
    is_transient: bool = False
    own_data: frozenset[str] = frozenset()
    lifetimes: Mapping[str, int] = field(default_factory=dict)
    blobs_size: int = 0
    shared_disk: str = ""
    in_parts: bool = False
    release: Release = CURRENT

    @property
    def runs_on(self) -> tuple[str, ...]:
        """The only platforms that may run it; empty if all may."""
        return self.platforms or self.demand.platforms

    def workunit(self, arguments: str, batch: str) -> Workunit:
        """Return the job as BOINC's workunit, given the name of its staged arguments file."""
        demand, operations = self.demand, UNKNOWN_FPOPS
        outputs, disk = RESULT_AND_LOG, demand.disk + COPIES * demand.max_nbytes
        if demand.sends_files:
            outputs, disk = (*outputs, output_files(demand.disk)), disk + _COPIES_OF_FILES * demand.disk
        if demand.runtime:
            # Of files that the task overwrites, the old ones are kept for the last snapshot.
            disk += demand.disk + SNAPSHOTS * demand.memory
        disk += self.blobs_size // _DISK_STEP * _DISK_STEP  # on Windows, the task gets copies
        if demand.seconds is not None:
            # Rounded, so that a stock server, which keeps a template for each kind of job, needs only a few.
            operations = float(f"{demand.seconds * TYPICAL_FPOPS:.2e}")
        return Workunit(
            name=self.name,
            inputs=(
                Input(self.bundle, names.BUNDLE, sticky=True),
                Input(arguments, names.ARGUMENTS),
                *(self._data_input(number, file) for number, file in enumerate(self.data)),
                *self.layers,
            ),
            command_line=self.command_line,
            outputs=outputs,
            batch=batch,
            target_nresults=demand.target_nresults,
            min_quorum=demand.min_quorum,
            max_error_results=demand.max_error_results,
            max_total_results=demand.max_total_results,
            max_nbytes=demand.max_nbytes,
            delay_bound=demand.delay_bound,
            rsc_fpops_est=operations,
            rsc_fpops_bound=max(MOST_FPOPS, _MARGIN * operations),
            memory_bound=float(demand.memory),
            disk_bound=float(disk + self.layers_disk),
            cores=demand.cores,
            alike=demand.alike,
            by_program=demand.by_program,
            runtime=demand.runtime,
            gpu=demand.gpu,
            gpu_memory=demand.gpu_memory,
            platforms=self.runs_on,
            function=self.function,
            calls=self.calls,
            in_parts=self.in_parts,
            network=self.has_effects,
            shared_disk=self.shared_disk,
            priority=float(max(-HIGHEST_PRIORITY, min(self.priority, HIGHEST_PRIORITY))),
            is_transient=self.is_transient,
            release=self.release,
        )

    def _data_input(self, number: int, file: str) -> Input:
        lifetime = self.lifetimes.get(file)
        is_sticky = file not in self.own_data and lifetime != 0
        return Input(file, data_name(number), is_sticky, lifetime=lifetime)


def data_name(number: int) -> str:
    """Return the logical name of a job's data file."""
    return f"pymw_data_{number}"


class JobState(Enum):
    """How far a job is."""

    UNSENT = auto()
    TAKEN = auto()  # a computer has it, or has reported a result that is not accepted yet
    DONE = auto()
    FAILED = auto()  # it has ended without a result


@dataclass(frozen=True)
class Replica:
    """The result file of one of several computers, with that computer's number."""

    computer: str
    result: Path


@dataclass(frozen=True)
class FinishedJob:
    """How a job ended.

    Attributes:
        name: the job's name.
        result, log: files of the canonical result; None if there is none.
        files: the container with its output files; None if there is none.
        reason: why it has no result, in one sentence; "" if it has one.
        exit_status: of the last attempt; None if no client reported one.
        stderr: the output of the attempts, if it has no result.
        cancelled: whether it was cancelled.
        by: which computer did the work, and how long it took: host, boinc-platform, cpu, elapsed.
        disagreeing: the results, if too few of them agree.
        is_removed: whether it has succeeded, but the project no longer has its result.
        is_unreachable: whether this program has given up fetching its outcome, which the project keeps.
        has_parts: whether the project has calls of it that its result may lack.
    """

    name: str
    result: Path | None = None
    log: Path | None = None
    reason: str = ""
    exit_status: int | None = None
    stderr: str = ""
    cancelled: bool = False
    by: dict[str, str] = field(default_factory=dict)
    disagreeing: tuple[Replica, ...] = ()
    files: Path | None = None
    is_removed: bool = False
    is_unreachable: bool = False
    has_parts: bool = False


class Backend(
    abilities.StatesOffers,
    abilities.HasLimits,
    abilities.RelaysMessages,
    abilities.KeepsParts,
    abilities.AsksToCompare,
    abilities.ExplainsWaiting,
    ABC,
):
    """A project. Any thread may use it. All methods raise ProjectError or InterfaceError.

    A subclass needs only the abstract methods; abilities.py has what it may add.
    """

    progress: Progress = Progress()
    """Shows large uploads."""

    @abstractmethod
    def task_keys(self) -> tuple[tuple[bytes, ...], Path | None]:
        """Return the public keys that volunteers trust, and the file of a secret key for one of them.

        The public keys have 32 bytes each; if there are none, tasks are not signed. The file is None if the
        secret key is kept elsewhere.
        """

    @abstractmethod
    def stage(self, data: bytes | Path, batch: str) -> str:
        """Make a code bundle or a large file available to volunteers until `forget`; return its name."""

    def stage_temporary(self, path: Path, batch: str, is_shared: bool) -> str:
        """Stage a code bundle or a parcel from a temporary file, which this may move. Raises OSError, too.

        Without `is_shared`, only the next submission needs it.
        """
        return self.stage(path, batch)

    def stage_blobs(self, data: bytes, batch: str) -> str:
        """Stage a file with a program's large data, until `release_blobs` or `forget`; return its name."""
        return self.stage(data, batch)

    def release_blobs(self, names: Sequence[str], batch: str) -> Sequence[str]:
        """Let the project delete staged files that no unfinished job of the batch names.

        It keeps those that other programs need. Returns the names for which this need not be called again.
        """
        return names

    def release_jobs(self, names: Sequence[str]) -> Sequence[str]:
        """Let the project delete jobs that have ended, and that no program will ask for again.

        It keeps those that a quorum may still need. Returns the jobs for which this need not be called again.
        """
        return names

    def has_staged(self, path: Path) -> bool:
        """Return whether the project is known to have a large file already. Raises OSError."""
        return False

    def stage_files(self, paths: Sequence[Path], batch: str) -> list[str]:
        """Stage several large files with one progress bar, and return their names."""
        sizes = []
        for path in paths:
            with error_context(path, "read"):
                sizes.append(0 if self.has_staged(path) else path.stat().st_size)
        staged = []
        with self.progress.bar(UPLOAD_TITLE, sum(sizes)) as advance:
            for path, size in zip(paths, sizes, strict=True):
                staged.append(self.stage(path, batch))
                advance(size)
        return staged

    @abstractmethod
    def submit(self, jobs: Sequence[Job], batch: str) -> None:
        """Submit jobs. Those whose names the project already has are skipped."""

    @abstractmethod
    def poll(self, seconds: float) -> list[FinishedJob]:
        """Wait at most `seconds`; return the jobs of any program that ended since the last call."""

    @abstractmethod
    def working(self, names: Sequence[str]) -> dict[str, str]:
        """Return which of these jobs volunteers are working on, with a description of the volunteers."""

    @abstractmethod
    def existing_jobs(self, names: Sequence[str]) -> set[str]:
        """Return which of these jobs the project has, from any program, except cancelled ones."""

    @abstractmethod
    def finished_jobs(self, names: Sequence[str]) -> list[FinishedJob]:
        """Return those of these jobs that have ended at any time."""

    def reported_jobs(self, names: Sequence[str]) -> set[str]:
        """Return for which of these jobs a volunteer has reported a result, unless `working` has them."""
        return set()

    def job_states(self, names: Sequence[str]) -> dict[str, JobState]:
        """Return how far these jobs of any program are; those that the project lacks may be left out."""
        existing = sorted(self.existing_jobs(names))
        states = dict.fromkeys(existing, JobState.UNSENT)
        # In the order in which jobs move, so that none is missed.
        states.update(dict.fromkeys(self.working(existing), JobState.TAKEN))
        states.update(dict.fromkeys(self.reported_jobs(existing), JobState.TAKEN))
        for job in self.finished_jobs(existing):
            states[job.name] = JobState.FAILED if job.result is None else JobState.DONE
        return states

    @abstractmethod
    def cancel(self, names: Sequence[str]) -> None:
        """Stop these jobs. Volunteers' clients learn of it at their next request."""

    @abstractmethod
    def forget(self, batch: str) -> None:
        """Cancel the unfinished jobs of a batch, and remove the batch with all its files."""

    @abstractmethod
    def status(self) -> dict[str, Any]:
        """Return counts and other facts about the project."""

    @abstractmethod
    def close(self) -> None:
        """Release the project: connections, locks, temporary files."""


class DescribedBackend(Backend):
    """Knows the project by its pymw.json, which pymw_setup has written."""

    _facts: Facts

    def task_keys(self) -> tuple[tuple[bytes, ...], Path | None]:
        """Return the keys that were passed to pymw_setup. Their owners keep the secret ones."""
        return tuple(bytes.fromhex(key) for key in self._facts.task_keys), None

    def releases(self) -> ProjectReleases:
        """A stock server is as old as the older of its setup and its running assimilator."""
        facts = self._facts
        if self.is_embedded or (status := self._status()).is_stale():
            return ProjectReleases(facts.release, facts.app_releases, frozenset(facts.renewing))
        return ProjectReleases(min(facts.release, status.release), status.app_releases or facts.app_releases)

    def can_agree(self, agreement: Agreement) -> bool:
        return kind_of(agreement) in (BITWISE, PORTABLE, *self._facts.agreements)

    def offers_cores(self, cores: int) -> bool:
        return self._facts.cores in (ANY_CORES, cores)

    def offers_runtime(self, runtime: str) -> bool:
        return runtime in self._facts.runtimes

    def cards(self) -> tuple[Sequence[str], int | None]:
        return self._facts.gpus, self._facts.gpu_memory

    def packaging_command(self) -> str:
        return " ".join((super().packaging_command(), *self._facts.trust_options))

    def pythons(self) -> Sequence[Pythons]:
        """Return the Pythons of the app versions that pymw_setup built."""
        return self._facts.pythons

    def targets(self) -> Sequence[Target]:
        """Return the app versions that can get layers and have computers; all, if none can get layers."""
        facts = self._facts
        able = [each for each in facts.targets if platform_app(APP, each.platform) in facts.layer_apps]
        if not able:
            return facts.targets
        platforms = self._status().platforms
        # Until a computer comes, a guess keeps tasks from running without their packages.
        guess = min(able, key=lambda each: each.platform != _COMMONEST)
        attended = [each for each in able if each.platform in platforms] or [guess]
        # A job without layers goes to any version. So those count too for which no attended one can stand.
        wanted = [
            each for each in able if each in attended or not any(_stands_for(one, each) for one in attended)
        ]
        return as_attended(wanted, platforms)

    def platform_offer(self, has_card: bool) -> PlatformOffer:
        """A stock server restricts a job by the applications through which it sends layers."""
        facts = self._facts
        if self.is_embedded:
            return PlatformOffer.of_embedded_project()
        served = [target.platform for target in facts.targets]
        app = CARD_APP if has_card else APP
        return PlatformOffer(served, [name for name in served if platform_app(app, name) in facts.layer_apps])

    def attended_platforms(self) -> Mapping[str, int]:
        return self._status().confirmed

    def demand(self) -> Demand:
        """Require the number of equal results that was passed to pymw_setup."""
        quorum, cores = self._facts.min_quorum, max(1, self._facts.cores)
        return Demand(target_nresults=quorum, min_quorum=quorum, cores=cores)

    def processors(self) -> int:
        """Return the processors of a small stock project; 0 for a larger one.

        Jobs for all processors of a large project would fill the feeder, which other applications share.
        """
        status = self._status()
        is_small = 0 < status.processors <= _FEW_PROCESSORS
        return status.processors if is_small and not status.is_stale() else 0

    def idle_computers(self) -> int:
        status = self._status()
        return 0 if status.is_stale() else status.idle

    @abstractmethod
    def _status(self) -> Status:
        """Return what an embedded project, or a stock project's assimilator, has published last."""

    def _explained(self, reasons: Mapping[str, Reason]) -> dict[str, Reason]:
        """Add what a stock project knows about its feeder and its scheduler."""
        status, is_expected = self._status(), bool(self._facts.layer_apps)
        return {name: status.explain(name, reason, is_expected) for name, reason in reasons.items()}

    def _by_app(self, jobs: Iterable[Job]) -> dict[str, list[Job]]:
        """Group jobs by the application that they are submitted to. An embedded project has only one."""
        groups: dict[str, list[Job]] = {}
        for job in jobs:
            if self.is_embedded:
                app = APP
            elif job.runs_on:
                app = LAYERS_APP
            else:
                app = _app_of(job)
            groups.setdefault(app, []).append(job)
        return groups

    def _with_layer_lists(
        self, jobs: Sequence[Job], batch: str, pieces: Mapping[str, tuple[str, ...]]
    ) -> list[Job]:
        """Return jobs for LAYERS_APP, with a staged list in the place of their layers.

        `pieces` has the files into which large layers were cut, by the layers' names.
        """
        lists: dict[object, Input] = {}
        changed = []
        for job in jobs:
            key = _app_of(job), job.runs_on, job.layers
            if key not in lists:
                name = self.stage(self._layer_list(job, pieces).data(), batch)
                lists[key] = Input(name, layer_list.LOGICAL_NAME, sticky=True)
            demand = replace(job.demand, platforms=())
            changed.append(replace(job, layers=(lists[key],), platforms=(), demand=demand))
        return changed

    def _layer_list(self, job: Job, pieces: Mapping[str, tuple[str, ...]]) -> LayerList:
        app = _app_of(job)
        if not any(platform_app(app, name) in self._facts.layer_apps for name in job.runs_on):
            raise ProjectError(
                f"the task needs layers, but the project has no application for them on {job.runs_on[0]}: "
                f"`{self.packaging_command()} --restart` on its server adds it, or says how to make room"
            )
        platforms = {}
        for name in job.runs_on:
            layers = [layer for layer in job.layers if name in layer.platforms]
            if len(layers) > layer_list.MOST_LAYERS:
                raise ProjectError(
                    f"the task has {len(layers)} layers, too many for BOINC's scheduler: build some of its "
                    f"packages in, for example with `{self.packaging_command()} --package numpy`"
                )
            platforms[name] = tuple(
                ListedLayer(layer.file, layer.logical_name, pieces.get(layer.file, ())) for layer in layers
            )
        return LayerList(app, platforms)


def _stands_for(one: Target, other: Target) -> bool:
    """Return whether a task that gets no packages for one app version gets none for the other."""
    if not one.python:  # its tasks use what volunteers have installed
        return not other.python
    return one.packages.keys() <= other.packages.keys()


def _app_of(job: Job) -> str:
    """Return the application whose versions run a job on a stock server."""
    return CARD_APP if job.demand.gpu else APP
