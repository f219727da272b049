"""Creates BOINC jobs from tasks, or explains why the project cannot run them."""

from __future__ import annotations

import dataclasses
import tempfile
import threading
from collections.abc import Callable, Collection, Sequence
from contextlib import AbstractContextManager
from pathlib import Path
from typing import NamedTuple

from pymw_packager.layers.plan import Plan
from pymw_packager.layers.targets import Target
from pymw_packager.private_keys import TaskKey
from pymw_packager.temporary_folder import work_folder
from pymw_packager.warn_once import WarnOnce
from pymw_worker.formats import arguments
from pymw_worker.formats.arguments import Live
from pymw_worker.formats.bundle import SOURCE

from pymw import results
from pymw.boinc.protocol import project_facts
from pymw.boinc.protocol.abilities import Comparison
from pymw.boinc.protocol.backend import COPIES, Backend, Job, data_name
from pymw.boinc.protocol.job_defaults import Demand
from pymw.boinc.protocol.job_names import batch_of
from pymw.boinc.protocol.jobs import LOWEST_PRIORITY, VERSION, Input
from pymw.boinc.protocol.waiting_reasons import BUILDING, Reason
from pymw.errors import InterfaceError, PyMWError, UntrustedResult, VersionMismatch
from pymw.files import parcels, publishing
from pymw.files.spool import StreamedContainer
from pymw.interfaces import environments
from pymw.interfaces.base import Task
from pymw.interfaces.boinc import shared_disk
from pymw.interfaces.boinc.blobs import StagedBlobs, StagedFile
from pymw.interfaces.boinc.platform_limits import PlatformLimits
from pymw.interfaces.boinc.release_check import ReleaseCheck
from pymw.interfaces.boinc.staged_files import MOST_IDLE, StagedFiles
from pymw.interfaces.boinc.wide_computers import WideComputers, Width
from pymw.interfaces.kept_processes import may_keep_process
from pymw.interfaces.packing.job import PackedJob, calls_of, wish_of
from pymw.interfaces.preparation import Preparation, Uploads
from pymw.programs.bundles import runtime_limits
from pymw.programs.code_bundle import CodeBundle
from pymw.programs.large_data import blob_files
from pymw.programs.large_data.blob_files import BlobFile
from pymw.results import Reader
from pymw.results.worker_files import digest_of_files, read_ending
from pymw.system import doubts, files
from pymw.system.recent import Recent
from pymw.tasks import agreement as agreements
from pymw.tasks import task_keys
from pymw.tasks.agreement import Agreement, Function
from pymw.tasks.options import Options

_LAST = 20  # tasks that dominate the mean
_HEAD_START = 1e-6  # of priority: before equal tasks, but not before more urgent ones

_MOST_SPARE = 250_000_000  # bytes of values that a job with several calls may have beyond max_result
_OVERHEAD = 1 << 20  # bytes of a result file besides its value
# BOINC's own priority applies to the whole project, so it would take turns from other applications.
_IGNORED_PRIORITY = (
    "a stock BOINC server ignores priority=, and starts its tasks in its own order: submit urgent "
    "tasks first, or use an embedded project"
)
_OR_EMBEDDED = "or use an embedded project"


class Refusals:
    """Checks tasks against the features of one project. Not thread-safe."""

    def __init__(self, backend: Backend) -> None:
        self._backend = backend
        self._accepted = Recent[str, bool](MOST_IDLE)  # by the digests of code bundles
        self._warnings = WarnOnce()

    def of(
        self,
        bundle: CodeBundle,
        agreement: Agreement,
        min_quorum: int,
        runtime: str = "",
        brings_python: bool = False,
    ) -> PyMWError | None:
        """Return why a task is refused; None if it is not. Warn once if few volunteers can run it.

        Args:
            min_quorum: Results that must agree.
            runtime: Where it runs.
            brings_python: Whether its Python is a layer.
        """
        refusal = self._of_runtime(runtime)
        if refusal is None and not brings_python:
            refusal = runtime_limits.refusal(bundle) if runtime else self._of_python(bundle)
        return self._of_agreement(agreement, min_quorum) or refusal

    def of_cores(self, cores: int) -> InterfaceError | None:
        """Return why a task cannot use this many cores; None if it can."""
        if self._backend.offers_cores(cores):
            return None
        remedy = self._upgrade(f"--cores {cores}")
        return InterfaceError(f"the project does not offer cores={cores}: {remedy}, {_OR_EMBEDDED}")

    def warn_of_priority(self, priority: float) -> None:
        """Warn once if the project ignores a task's priority."""
        if priority not in (0, LOWEST_PRIORITY) and not self._backend.is_embedded:
            self._warnings.warn(_IGNORED_PRIORITY)

    def of_card(self, options: Options) -> InterfaceError | None:
        """Return why a task cannot have its graphics card; None if it can."""
        if not options.gpu:
            return None
        kinds, memory = self._backend.cards()
        if options.gpu in kinds and (memory is None or (options.gpu_memory or 0) <= memory):
            return None
        least = f" --gpu-memory {options.gpu_memory}" if options.gpu_memory else ""
        remedy = self._upgrade(f"--gpu {options.gpu}{least}")
        return InterfaceError(f"the project does not offer such a GPU: {remedy}")

    def _upgrade(self, options: str) -> str:
        """Return the advice to upgrade a stock project with these options. It keeps the trusted keys."""
        return f"run {self._backend.packaging_command()} {options} --restart on its server"

    def _of_runtime(self, runtime: str) -> PyMWError | None:
        if self._backend.offers_runtime(runtime):
            return None
        if not runtime:
            return InterfaceError(
                'all tasks of this project run in PyMW\'s own Python: set runtime="wasi" '
                "(docs/scientists/wasi.md)"
            )
        remedy = self._upgrade(f"--runtime {runtime}")
        return InterfaceError(f"the project does not offer runtime={runtime!r}: {remedy}, {_OR_EMBEDDED}")

    def _of_agreement(self, agreement: Agreement, min_quorum: int) -> InterfaceError | None:
        if min_quorum == 1 or self._backend.can_agree(agreement):
            return None
        if agreements.kind_of(agreement) == agreements.FUNCTION:
            return InterfaceError(
                "this project cannot ask a function whether results agree: use pymw.Close(), or an embedded "
                "project"
            )
        remedy = self._upgrade("--alike" if agreement == agreements.ALIKE else "--agreement")
        return InterfaceError(f"the project does not offer agreement={agreement!r}: {remedy}, {_OR_EMBEDDED}")

    def _of_python(self, bundle: CodeBundle) -> VersionMismatch | None:
        if self._accepted.get(bundle.digest):
            return None
        is_source = bundle.form == SOURCE
        lack = project_facts.shortage(
            bundle.shown_name, bundle.python, is_source, self._backend.pythons(), self._backend.targets
        )
        if lack is not None and lack.certain:
            return VersionMismatch(lack.text)
        self._accepted.put(bundle.digest, True)
        if lack is not None:
            self._warnings.warn(lack.text, topic=bundle.python)
        return None


class RunTimes:
    """The run times of one program's functions. Any thread may use it."""

    def __init__(self) -> None:
        # By code bundle: the number of tasks, and their mean.
        self._means = Recent[str, tuple[int, float]](MOST_IDLE)
        self._lock = threading.Lock()

    def note(self, bundle: str, seconds: float) -> None:
        """Record the run time of a task, by the digest of its code bundle."""
        with self._lock:
            tasks, mean = self._means.get(bundle) or (0, 0.0)
            tasks = min(tasks + 1, _LAST)
            self._means.put(bundle, (tasks, mean + (seconds - mean) / tasks))

    def of(self, bundle: str) -> float | None:
        """Return the rounded run time of a task; None if it is unknown."""
        tasks, mean = self._means.get(bundle) or (0, 0.0)
        return rounded(max(1.0, mean)) if tasks else None


def rounded(seconds: float) -> float:
    """Round an estimate to one digit: a stock server keeps a template for each kind of job forever."""
    return float(f"{seconds:.0e}")


def result_limit(max_result: int, has_many_values: bool) -> int:
    """Return the maximum size of a job's result file in bytes, given that of one value."""
    return max_result + (_MOST_SPARE if has_many_values else 0) + _OVERHEAD


def agreeing(comparison: Comparison, agree: Function, limit: int, read: Reader) -> str:
    """Return the name of the first earlier result that a result agrees with; "" if there is none.

    Exceptions agree only if they are equal, without a call of `agree`. Output files must be equal, too.
    """
    value, error = results.value_of(read_ending(comparison.file, None, limit), read)
    if isinstance(error, UntrustedResult) and error.asked and comparison.earlier:
        # Other computers would return the same: the user must see the error.
        return next(iter(comparison.earlier))
    if error is not None:
        return ""
    files = digest_of_files(comparison.file)
    for name, file in comparison.earlier.items():
        other, error = results.value_of(read_ending(file, None, limit), read)
        try:
            if error is None and files == digest_of_files(file) and agree(other, value):
                return name
        except Exception:
            doubts.log_exception("the function that compares results failed: these count as different")
    return ""


class _StagedBundle(NamedTuple):
    """A code bundle as it is sent, without its data; its and its large files' names in the project."""

    sent: CodeBundle
    name: str
    data: tuple[str, ...]


class JobMaker:
    """Creates the jobs of one program's batch.

    Attributes:
        demand: requirements of tasks whose options do not set them.
        agreement: when their results agree, unless options set it.
        combines_calls: whether several calls of a map may share a job.
        environments: the layers of its tasks.
        run_times: those of finished tasks.
        blobs: the files with the large data of its jobs.
        releases: compares the project's releases with the program's.
        announcer: tells the user what volunteers can read.
        key: signs the files; None if the project accepts unsigned ones.
        is_transient: whether only this program can collect the jobs' values.
    """

    def __init__(
        self,
        backend: Backend,
        key: TaskKey | None,
        arguments: str,
        preparation: Preparation,
        project: str,
    ) -> None:
        """Prepare jobs whose command lines end with `arguments`; report long steps to `preparation`."""
        self.demand = backend.demand()
        self.agreement: Agreement = agreements.BITWISE
        self.combines_calls = False
        self.run_times = RunTimes()
        self.blobs = StagedBlobs(backend)
        self.announcer = publishing.announcer_for(project)
        self.releases = ReleaseCheck(backend)
        self.key = key
        self.is_transient = False
        self._backend = backend
        self._arguments = arguments
        self._refusals = Refusals(backend)
        self._limits = PlatformLimits(backend)
        self._wide = WideComputers(backend, self.releases)
        self.environments = environments.Environments(
            self._targets,
            backend.packaging_command,
            preparation,
            limits=self._platforms_of,
            has_other_versions=backend.is_embedded,  # a stock server's targets stand for all its versions
        )
        backend.progress = Uploads(preparation)
        self._bundles = StagedFiles[_StagedBundle](backend, lambda bundle: bundle.name)
        self._layers: dict[str, str] = {}  # their names in the project, by SHA-256
        self._parcels = StagedFiles[str](backend, str)  # those of shared parcels

    def require_releases(self, options: Options) -> None:
        """Raise InterfaceError if the project is too old for a task, and no build is going to cure that."""
        if self._too_old(options) is None:  # as usual, so that `submit` does not wait for the network
            return
        self.releases.look_again()
        reason = self._too_old(options)
        if reason is not None and reason.kind != BUILDING:
            raise InterfaceError(reason.text)

    def _wait_for_upgrade(self, options: Options) -> environments.NotReadyError | None:
        """Return why a task that the program has submitted must wait. A refusal would fail every call."""
        self.releases.look_again()
        reason = self._too_old(options)
        return None if reason is None else environments.NotReadyError(reason.text)

    def _too_old(self, options: Options) -> Reason | None:
        """Return why the project is too old for a task; if only some platforms are, warn of them."""
        if self.releases.is_current:
            return None
        try:
            platforms = self._allowed_platforms(options)
        except InterfaceError:  # the task is refused for that
            return self.releases.of_server()
        reason = self.releases.obstacle(options, platforms)
        if reason is None:
            self.releases.warn_of_excluded(options, platforms)
        return reason

    def demand_of(self, task: Task, bundle: CodeBundle, longest: float) -> Demand | PyMWError:
        """Return a task's requirements, or the reason why the project cannot run it.

        A job with several calls is estimated to take at most `longest` seconds.
        """
        options = task.options
        agreement = options.agreement or self.agreement
        quorum = self.demand.min_quorum
        self._refusals.warn_of_priority(options.priority)
        if too_old := self._wait_for_upgrade(options):
            return too_old
        if no_card := self._refusals.of_card(options):
            return no_card
        if options.place and (no_disk := shared_disk.refusal(self._backend, self.demand.target_nresults)):
            return no_disk
        try:
            self._wide.look_again()
            self._platforms_of(bundle, options)  # a task without layers is refused here, too
            plan = self.environments.plan(bundle, options)
        except environments.NotReadyError as error:
            # Waiting is pointless if the task is refused anyway.
            return self._refusals.of(bundle, agreement, quorum, options.runtime, True) or error
        except InterfaceError as error:
            return error
        if refusal := self._refusals.of(
            bundle, agreement, quorum, options.runtime, plan.brings_python or bool(options.place)
        ):
            return refusal
        seconds = options.seconds or self.demand.seconds
        if seconds is None or isinstance(task, PackedJob):
            seconds = self._learned_seconds(task, bundle, seconds, longest)
        try:
            demand = self.demand.changed(
                seconds=seconds,
                memory=options.memory,
                disk=options.disk,
                delay_bound=options.deadline,
                max_nbytes=options.max_result,
                max_error_results=options.max_error_results,
                cores=options.cores,
            )
        except ValueError as error:  # the options contradict each other
            return InterfaceError(str(error))
        return self._refusals.of_cores(demand.cores) or demand

    def make(
        self, name: str, task: Task, bundle: CodeBundle, call: bytes, demand: Demand, live: Live | None
    ) -> Job:
        """Return the job of a task, and stage its code bundle if it is new. Raises PyMWError."""
        agreement = task.options.agreement or self.agreement
        with doubts.Collecting(task.work.doubts):
            plan = self.environments.plan(bundle, task.options)
            key = bundle.unbound_digest, plan.fact, task.options.reads_originals
            packed, staged, data = self._bundles.use(
                key, name, lambda: self._stage(bundle.unbound(), task.options, plan, batch_of(name))
            )
        self.announcer.announce_additions()
        publishing.refuse_own_keys(call, f"the arguments of {bundle.shown_name}")
        with_blobs = blob_files.of_job(bundle, call)
        staged_blobs = self._stage_blobs(with_blobs, bundle, name)
        call, separate, own_data = self._stage_parcels(call, name)
        call = blob_files.completed(bundle, call)
        separate |= {file_name: file.name for file_name, file in staged_blobs.items()}
        data_names = [*(file.name for file in packed.large), *separate]
        most_files, demand = demand.disk, self._with_room_for_values(task, demand)
        line = _command_line(name, plan.launchers_python(bundle.python), demand, task.options, data_names)
        for_worker = task.options.for_worker(
            agreement=agreements.to_text(agreement),
            live=live,
            most=most_files,
            keep=batch_of(name) if self._may_keep_process(task, demand) else "",
            map_name=task.work.map_name,
            wish=wish_of(task, data_names, has_run=not self.is_transient),
            isolation=self.environments.isolation(bundle, task.options, calls_of(task)),
        )
        return Job(
            name=name,
            bundle=staged,
            arguments=self._signed(arguments.write(packed.digest, name, call, for_worker, compress=True)),
            data=(*data, *separate.values()),
            own_data=own_data,
            lifetimes=dict(staged_blobs.values()),
            blobs_size=sum(file.size for file in with_blobs),
            layers=tuple(
                Input(self._layers[layer.sha256], layer.name, True, users, layer.disk)
                for layer, users in plan.users.items()
            ),
            platforms=plan.runs_on,
            layers_disk=plan.disk,
            function=task.work.name,
            calls=task.packed_calls if isinstance(task, PackedJob) else 1,
            has_effects=task.options.has_effects,
            shared_disk=task.options.place.digest if task.options.place else "",
            in_parts=isinstance(task, PackedJob) and task.group.in_parts and demand.target_nresults == 1,
            priority=self._priority(task),
            is_transient=self.is_transient,
            command_line=f"{line} {self._arguments}".strip(),
            demand=self._for_project(demand, bundle, task.options, agreement),
        )

    def _for_project(
        self, demand: Demand, bundle: CodeBundle, options: Options, agreement: Agreement
    ) -> Demand:
        """Return a task's requirements with all that the project must know of its options."""
        return dataclasses.replace(
            demand,
            max_nbytes=demand.max_nbytes + _OVERHEAD,
            alike=not options.runtime and _alike(agreement),
            by_program=agreements.kind_of(agreement) == agreements.FUNCTION,
            sends_files=bool(options.outputs),
            runtime=options.runtime,
            gpu=options.gpu,
            gpu_memory=options.gpu_memory or 0,
            platforms=self._platforms_of(bundle, options),
        )

    def stage_again(self) -> None:
        """Stage all code bundles again on their next use, because the project may have removed them."""
        self._bundles.stage_again()
        self._layers.clear()
        self._parcels.stage_again()
        self.blobs.stage_again()

    def release_unused(self, unfinished: Callable[[], Collection[str]]) -> None:
        """Let the project delete the files that newer ones have displaced. Raises PyMWError, OSError.

        Args:
            unfinished: Returns the jobs whose files must stay.
        """
        if self.blobs.has_new:
            self.blobs.release_unused(unfinished())
        for staged in (self._bundles, self._parcels):
            if staged.is_due:
                staged.release_unused(unfinished())

    def limit(self, task: Task) -> int:
        """Return the maximum size of a job's result file in bytes."""
        max_result = task.options.max_result or self.demand.max_nbytes
        return result_limit(max_result, self._may_have_many_values(task))

    def _may_have_many_values(self, task: Task) -> bool:
        """Return whether a job has several calls, and no program may be there to divide it if it fails."""
        return isinstance(task, PackedJob) and not self.is_transient

    def _with_room_for_values(self, task: Task, demand: Demand) -> Demand:
        """Let max_result apply to each call of a run's job, as far as that needs no more disk space.

        The job's size comes from earlier values, and later ones may be much larger.
        """
        if not self._may_have_many_values(task):
            return demand
        # A power of two, because a stock server keeps a template for each kind of job.
        calls = 1 << len(calls_of(task)).bit_length()
        spare = min((calls - 1) * demand.max_nbytes, demand.disk // COPIES, _MOST_SPARE)
        return dataclasses.replace(
            demand, max_nbytes=demand.max_nbytes + spare, disk=demand.disk - COPIES * spare
        )

    def attended_platforms(self, options: Options) -> set[str]:
        """Return the platforms with computers to which such a task can be restricted. Raises PyMWError."""
        selectable = self._backend.platform_offer(bool(options.gpu)).selectable
        attended = set(self._backend.attended_platforms()).intersection(selectable)
        return attended - self.releases.excluded_platforms(options)

    def width(self, bundle: CodeBundle, options: Options) -> Width:
        """Return whether a job that is made now leaves out the computers on which numpy would overflow."""
        return self._wide.width(bundle, options, self.demand.min_quorum)

    def has_new_width(self) -> bool:
        """Return once that `width` has changed for earlier jobs."""
        return self._wide.have_changed(self.demand.min_quorum)

    def _platforms_of(self, bundle: CodeBundle, options: Options) -> tuple[str, ...]:
        """Return the only platforms that a job may go to; none if it may go to all. Raises InterfaceError."""
        allowed = self._allowed_platforms(self._wide.restricted(bundle, options, self.demand.min_quorum))
        if not allowed or self._backend.is_embedded:  # there a platform gets the job once it is upgraded
            return allowed
        excluded = self.releases.excluded_platforms(options)
        return tuple(platform for platform in allowed if platform not in excluded) or allowed

    def _allowed_platforms(self, options: Options) -> tuple[str, ...]:
        return self._limits.of(options, options.memory or self.demand.memory)

    def _may_keep_process(self, task: Task, demand: Demand) -> bool:
        """Return whether a job may share a process with other jobs.

        One whose results are compared may not: each computer has run other jobs before.
        """
        return demand.target_nresults == 1 and may_keep_process(task, self.combines_calls)

    def _priority(self, task: Task) -> float:
        """Let some calls of a run go first, or the program would wait for all its jobs in advance."""
        if self.is_transient:
            return task.options.priority
        calls = calls_of(task)
        is_second_attempt = any(call.started is not None for call in calls)
        overtakes = any(call.owner.overtakes(call) for call in calls)
        return task.options.priority + _HEAD_START * (is_second_attempt + overtakes)

    def _learned_seconds(
        self, task: Task, bundle: CodeBundle, estimated: float | None, longest: float
    ) -> float | None:
        """Return a task's likely run time, from earlier tasks or the user's estimate for one call."""
        seconds, latest = None, task.options.deadline or self.demand.delay_bound
        if isinstance(task, PackedJob):
            seconds, latest = task.seconds(estimated), longest
        elif not self._backend.is_embedded:
            seconds = self.run_times.of(bundle.unbound_digest)
        return min(rounded(seconds), latest) if seconds else None

    def _targets(self) -> Sequence[Target] | Reason:
        """Return the app versions that the project's computers get for new jobs; or why there are none."""
        self.releases.look_again()
        self._wide.look_again()
        if too_old := self.releases.obstacle(Options(), ()):
            return too_old
        excluded = self.releases.excluded_platforms(Options())
        described = self._backend.targets()
        if targets := [target for target in described if target.platform not in excluded]:
            return targets
        if described:
            return Reason("version", "the app versions of the project's computers are too old", True)
        if not self._backend.is_embedded:
            return ()
        return self._backend.obstacle() or Reason("version", "the project has no app version yet", True)

    def _stage_layers(self, plan: Plan, batch: str) -> None:
        new = [layer for layer in plan.users if layer.sha256 not in self._layers]
        staged = self._backend.stage_files([layer.path for layer in new], batch)
        self._layers.update(zip((layer.sha256 for layer in new), staged, strict=True))

    def _stage(self, bundle: CodeBundle, options: Options, plan: Plan, batch: str) -> _StagedBundle:
        warnings = self.environments.warnings
        public = publishing.filtered(environments.completed(bundle, plan), options, warnings)
        self.announcer.announce(public, plan)
        self._stage_layers(plan, batch)
        with _temporary_space():
            packed = public.streamed(compress=True)
        if self.key is not None:
            packed.head = task_keys.sign_head(packed.head, packed.kind, self.key)
        if public.spooled_size:
            staged = self._stage_through_file(packed, batch)
        else:
            staged = self._backend.stage(b"".join(packed.pieces()), batch)
        data = tuple(self._backend.stage_files([file.path for file in public.beside], batch))
        # It is kept for later jobs, so it must not keep the function's variables alive.
        sent = CodeBundle(
            public.entry,
            public.form,
            public.python,
            b"",
            packed.digest,
            b"",
            frozenset(),
            large=public.beside,
        )
        return _StagedBundle(sent, staged, data)

    def _stage_blobs(self, files: list[BlobFile], bundle: CodeBundle, job: str) -> dict[str, StagedFile]:
        """Stage the files with a job's large data; return them by their names in the task."""
        description = f"the variables or arguments of {bundle.shown_name}"
        if bundle.bound is not None:
            publishing.refuse_own_keys(bundle.bound.pickle, f"the variables of {bundle.shown_name}")
        return {file.name: self.blobs.stage(file, job, description) for file in files}

    def _stage_parcels(self, call: bytes, job: str) -> tuple[bytes, dict[str, str], frozenset[str]]:
        """Return whole arguments, the staged parcels by their names in the task, and the unshared ones."""
        with _temporary_space():
            # A stock server deletes a job's own files when that job ends, although a copy of it needs them.
            call, separate = parcels.completed(call, may_share=True, may_stream=self._backend.is_embedded)
        staged = {name: self._stage_parcel(parcel, job) for name, parcel in separate.items()}
        own = frozenset(staged[name] for name, parcel in separate.items() if not parcel.is_shared)
        return call, staged, own

    def _stage_parcel(self, parcel: parcels.Separate, job: str) -> str:
        file, batch = parcel.file, batch_of(job)
        if not parcel.is_shared:
            return self._stage_through_file(file, batch, is_shared=False)

        def stage() -> str:
            if file.nbytes <= parcels.MAX_IN_ARGUMENTS:
                return self._backend.stage(b"".join(file.pieces()), batch)
            return self._stage_through_file(file, batch)

        return self._parcels.use(file.digest, job, stage)  # a changed file has another digest

    def _stage_through_file(self, streamed: StreamedContainer, batch: str, is_shared: bool = True) -> str:
        """Stage a container that is too large for memory."""
        with _temporary_space(), work_folder() as folder:
            files.write(folder / "bundle", streamed.pieces(), sync=False)
            return self._backend.stage_temporary(folder / "bundle", batch, is_shared)

    def _signed(self, data: bytes) -> bytes:
        return data if self.key is None else task_keys.sign(data, self.key)


def _command_line(job: str, python: str, demand: Demand, options: Options, data_names: list[str]) -> str:
    """Return the options for the launcher and the worker. The data files have these names in the task."""
    if options.place:
        python = shared_disk.SUPERVISORS_PYTHON
    line = f"--python {python} --max-result {demand.max_nbytes} --task {job}"
    if options.runtime:
        line += f" --memory {demand.memory}"
    for number, file_name in enumerate(data_names):
        line += f' "--data={file_name}={data_name(number)}"'
    return line


def _temporary_space() -> AbstractContextManager[None]:
    """Return a context that explains a failure to write temporary files."""
    return files.error_context(Path(tempfile.gettempdir()), "written")


def _alike(agreement: Agreement) -> bool | str:
    """Return whether the computers of a job must be of one kind, as in Workunit."""
    return VERSION if agreement == agreements.PORTABLE else agreement == agreements.ALIKE
