"""The generic interface: each task in the worker that volunteers run, on this computer.

A task that works here works on a volunteer's computer, since it is the same worker, with the same files.
There is one resident worker for each task that may run at once (pymw_worker's --serve). As for volunteers,
the packer combines the calls of a map into jobs, which may share a process; other tasks get a new one each.
"""

from __future__ import annotations

import os
import sys
import threading
from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import cached_property
from os import PathLike
from pathlib import Path
from typing import Any, NamedTuple

from pymw_packager import launcher_config, payload, worker_archive
from pymw_packager.errors import PackagerError
from pymw_packager.layers.plan import Plan
from pymw_packager.layers.targets import of_this_computer
from pymw_packager.temporary_folder import TemporaryFolder
from pymw_packager.user_path import user_path
from pymw_worker import names
from pymw_worker.formats import arguments

from pymw.boinc.protocol.waiting_reasons import Reason
from pymw.errors import ArgumentError, FunctionError, InterfaceError, ModuleMissing
from pymw.files import parcels, publishing
from pymw.interfaces import environments
from pymw.interfaces.base import Interface, Listener, Task
from pymw.interfaces.cards import MAX_OVERTAKEN, LocalCards
from pymw.interfaces.held_tasks import HeldTasks
from pymw.interfaces.kept_processes import may_keep_process
from pymw.interfaces.packing.job import calls_of, wish_of
from pymw.interfaces.resident_worker import ResidentWorker
from pymw.interfaces.volunteer_check import VolunteerCheck
from pymw.programs.bundles import runtime_limits
from pymw.programs.code_bundle import CodeBundle
from pymw.programs.large_data import blob_files
from pymw.programs.large_data.blob_files import BlobFile
from pymw.programs.own_modules import module_origin
from pymw.programs.user_function import UserFunction
from pymw.results.worker_files import Outputs, read_ending
from pymw.system import current_variables, doubts, files, full_disks
from pymw.tasks import checks, ending
from pymw.tasks.declarations import Interfaces
from pymw.tasks.ending import Ending
from pymw.tasks.options import Options

_STOPPING = 10.0  # seconds; the worker first asks the task to end
_JOB_VALUES = 64 << 20  # bytes that a job with several calls should return at most: they are all in memory
_WARM = frozenset(names.WARM_LIBRARIES)
_PROGRAM = "generic"  # its name in the arguments: our workers serve no other one


def wasi_program(given: Path | None, folder: Path, packages: tuple[str, ...] = ()) -> Path:
    """Return the path of the wasi runtime's program, beside its library. Raises InterfaceError.

    Args:
        given: An app version for this computer, or the program itself. None builds it, which takes a few
            minutes the first time.
        folder: Where to unpack an app version.
        packages: Compiled packages to build in.
    """
    try:
        if given is None:
            from pymw_packager.wasi import program as built  # noqa: PLC0415  few programs need it

            return built(packages=packages)
        return given if given.is_file() else _unpacked(given, folder)
    except PackagerError as error:
        raise InterfaceError(f"cannot get the wasi runtime for this computer: {error}") from error


def _unpacked(app_version: Path, folder: Path) -> Path:
    """Unpack the program and its library from an app version."""
    config = launcher_config.of_app_version(app_version)
    if config.task_runtime is None or config.payload is None:
        raise InterfaceError(f"{app_version} has no runtime: add --runtime wasi to its pymw-package")
    path = folder / config.task_runtime
    for member, content in payload.read(app_version / config.payload.name):
        if content is not None and (folder / member.name).parent == path.parent:
            path.parent.mkdir(parents=True, exist_ok=True)
            (folder / member.name).write_bytes(content.read())
            (folder / member.name).chmod(0o755 if member.executable else 0o644)
    return path


def _has_layers(options: Options) -> bool:
    """Return whether a task runs in layers; otherwise it has all packages of the worker's Python."""
    return bool(options.environment or options.packages)


class _Written(NamedTuple):
    """A bundle after the gate: its digest, and the names of the large files that it still has."""

    digest: str
    large: set[str]


class GenericInterface(Interface):
    """Runs tasks in the worker that volunteers run, under any Python."""

    kind_with_bundles = Interfaces.GENERIC
    has_runtimes = shares_arguments = completes_calls = True
    # Short, because a job's values arrive together. That is still a hundred times as long as its start.
    job_seconds: float = 1.0
    """The longest run time in seconds that is planned for a job with calls of a map."""

    def __init__(
        self,
        num_workers: int = 1,
        python_loc: str = sys.executable,
        runtime_loc: str | PathLike[str] | None = None,
    ) -> None:
        """Create the interface; workers start when they are needed. Raises InterfaceError.

        Args:
            num_workers: How many tasks run at once.
            python_loc: The Python that runs them. Another version than this program's needs the function's
                source: portable=True, or the original's modules or dep_funcs.
            runtime_loc: An app version with the wasi runtime, for runtime="wasi". None builds the runtime on
                first use.
        """
        if checks.whole("num_workers", num_workers, None) < 1:
            raise InterfaceError(f"the generic interface needs at least one worker, not {num_workers}")
        self._number = self.width = num_workers
        self._python = str(python_loc)
        if Path(self._python).name != self._python:  # a bare name is looked up in PATH
            self._python = str(user_path(self._python).absolute())
        self.any_python = Path(self._python) != Path(sys.executable)
        self.origin: dict[str, Any] = {
            "name": "generic",
            "num_workers": num_workers,
            "python_loc": self._python,
        }
        self._runtime_loc = None if runtime_loc is None else user_path(runtime_loc).absolute()
        if runtime_loc is not None:
            self.origin["runtime_loc"] = str(self._runtime_loc)
        self._runtimes: dict[tuple[str, ...], Path] = {}  # by the packages that they have
        self._shared: set[Path] = set()  # files of bundles to which calls have added something
        self._blob_paths: dict[int, set[Path]] = {}  # the data files of each worker's last task
        self._last_functions: dict[int, str] = {}  # the name of each worker's last function
        self._announcer = publishing.announcer_for(project=None)
        self._written: dict[str, _Written] = {}  # by the unbound digest of the task's bundle
        self._started_tasks = 0
        self._environments = environments.Environments(
            of_this_computer, lambda: "pymw-package", self.preparation, is_rehearsal=True
        )
        self._planning = threading.Lock()
        self._held = HeldTasks(self._queue_again)
        self._lock = threading.Lock()
        self._idle = list(range(num_workers))
        self._cards = LocalCards(num_workers, self._python)
        self._waiting: list[Task] = []  # for a worker with a graphics card
        self._residents: dict[int, ResidentWorker] = {}
        self._started_for_pickle: dict[int, bool] = {}  # by worker
        self._tasks: dict[int, Task] = {}  # by worker; a worker that is busy without one was told to stop
        self._bundles: dict[int, CodeBundle] = {}  # of their attempts, with the list of layers
        self._folder = TemporaryFolder()

    def open(self, listener: Listener) -> None:
        """Start serving. Raises TypeError for a class that cannot be allowed."""
        if self.allow:
            self._check  # noqa: B018  numpy is not imported before it is needed
        super().open(listener)

    def prepare(
        self, work: UserFunction, args: tuple[Any, ...], kwargs: dict[str, Any]
    ) -> tuple[CodeBundle | None, Any]:
        """Return a task's bundle and call, after importing what its value will need.

        A bundle has the settings of all imported libraries. So a later import would give the next task
        another bundle, and with that a new process.
        """
        if not (self.takes_anything or self.trusted):
            self._check  # noqa: B018
        return super().prepare(work, args, kwargs)

    @property
    def distrusts_values(self) -> bool:
        return type(self).read is not GenericInterface.read  # its own reader only warns

    def read(self, data: bytes) -> Any:
        """Read a value, and warn if a volunteer's would be refused or differ: programs are tried here."""
        value = super().read(data)
        if not (self.takes_anything or self.trusted):
            self._check.check(data, value)
        return value

    @cached_property
    def _check(self) -> VolunteerCheck:
        return VolunteerCheck(self.allow)

    def room(self) -> int:
        """Return the number of idle workers."""
        return max(0, len(self._idle) - max(0, len(self._waiting) - MAX_OVERTAKEN))

    def known_processors(self) -> int:
        return self._number

    def job_limits(self, options: Options) -> tuple[float, int]:
        """Leave no time for a second call if calls have effects: a crash repeats a job's finished calls."""
        return (0.0 if options.has_effects else self.job_seconds), _JOB_VALUES

    def check(self, task: Task) -> None:
        """Raise InterfaceError if the task can never get its packages, and FunctionError for its modules."""
        super().check(task)
        if task.bundle is not None and not task.options.shared_disk:
            task.bundle.require_all_modules()
        if task.bundle is not None and _has_layers(task.options):
            self._environments.check(task.bundle, task.options)

    def will_publish(self, files: Mapping[str, publishing.Outgoing]) -> None:
        self._announcer.add(files)

    def reasons(self, tasks: Sequence[Task]) -> dict[Task, Reason]:
        return self._held.reasons(tasks)

    def get_available_workers(self) -> list[Any]:
        """Return the numbers of the idle workers."""
        with self._lock:
            return list(self._idle)

    def start(self, tasks: list[Task]) -> None:
        """Hand each task to an idle worker, as soon as one has the graphics card that it needs."""
        tasks = list(filter(self._has_packages, tasks))
        with self._lock:
            self._waiting += tasks
            waiting = sorted(self._waiting, key=lambda task: -task.options.priority)
        for task in waiting:
            try:
                workers = self._cards.of(task.options) if task.options.gpu else range(self._number)
            except InterfaceError as error:
                self.cancel(task)
                self.listener.ended([(task, Ending(ending.REFUSED, error=error))])
                continue
            with self._lock:
                idle = [number for number in self._idle if number in workers]
                if not idle or task not in self._waiting:
                    continue
                number = task.worker if task.worker in idle else idle[0]
                self._waiting.remove(task)
                self._idle.remove(number)
                self._tasks[number] = task
            if not self.listener.started(task, number):
                self._free(number)
                continue
            try:
                self._hand_over(task, number)
            except (InterfaceError, ModuleMissing, ArgumentError, FunctionError) as error:
                self._ended(number, Ending(ending.REFUSED, error=error))
            except OSError as error:
                self._ended(number, Ending(ending.REFUSED, error=self._start_failure(error)))

    def _start_failure(self, error: OSError) -> InterfaceError:
        cause = error.strerror or error
        if full_disks.is_cause(error):
            return InterfaceError(
                f"the task's files cannot be written in the temporary directory: {cause}. "
                "Make room there, or set TMPDIR to another directory"
            )
        return InterfaceError(f"the worker cannot be started with {self._python}: {cause}")

    def _queue_again(self, tasks: list[Task]) -> None:
        """Queue the held tasks whose layers are ready now. Only the dispatcher's thread hands tasks over."""
        ready = list(filter(self._has_packages, tasks))
        with self._lock:
            self._waiting += ready
        self.listener.room_again()

    def _has_packages(self, task: Task) -> bool:
        """Make a task's layers, if it has any; otherwise hold it or end it, and return False."""
        try:
            if task.bundle is not None and _has_layers(task.options):
                self.plan(task.bundle, task.options)
        except environments.NotReadyError as error:
            self._held.hold(task, error)
            return False
        except InterfaceError as error:
            self._held.release(task)
            self.listener.ended([(task, Ending(ending.REFUSED, error=error))])
            return False
        self._held.release(task)
        return True

    def plan(self, bundle: CodeBundle, options: Options) -> Plan:
        with self._planning:
            return self._environments.plan(bundle, options)

    def no_task(self) -> bool:
        self.start([])
        return False

    def no_match(self) -> bool:
        return self.no_task()

    def cancel(self, task: Task) -> None:
        """Stop a task; its worker stays."""
        self._held.release(task)
        with self._lock:
            self._waiting = [other for other in self._waiting if other is not task]
            number = self._worker_of(task)
            resident = self._residents.get(number)
            self._tasks.pop(number, None)
            if resident is not None and resident.is_busy():  # else `_run` finds that it is cancelled
                resident.cancel()

    def close(self) -> None:
        """End all workers and their tasks, and remove the temporary folder."""
        self._held.close()
        with self._lock:
            residents = list(self._residents.values())
            self._residents.clear()
            self._tasks.clear()
            self._waiting.clear()
        for resident in residents:
            resident.end()
        for resident in residents:
            resident.join()
        self._folder.remove()

    def patience(self, options: Options) -> float | None:
        """Return a little more than the time limit: the worker enforces it first."""
        return options.timeout and options.timeout + _STOPPING

    def progress(self, task: Task) -> float:
        resident = self._resident_of(task)
        return resident.progress() if resident is not None else 0.0

    def records(self, task: Task) -> bytes:
        resident = self._resident_of(task)
        return resident.records() if resident is not None else b""

    def output(self, task: Task) -> tuple[str, str]:
        resident = self._resident_of(task)
        return resident.output() if resident is not None else ("", "")

    def get_status(self) -> dict[str, Any]:
        """Return num_total_workers and num_active_workers."""
        return {"num_total_workers": self._number, "num_active_workers": self._number - len(self._idle)}

    # For subclasses of the original's class that have their own execute_task.

    @property
    def _python_loc(self) -> str:
        return self._python

    @property
    def _worker_dirs(self) -> dict[int, str]:
        """A folder for each worker."""
        folders = {number: self._made_folder() / f"worker{number}" for number in range(self._number)}
        for folder in folders.values():
            folder.mkdir(exist_ok=True)
        return {number: str(folder) for number, folder in folders.items()}

    def _worker_of(self, task: Task) -> int:
        return next((number for number, other in self._tasks.items() if other is task), -1)

    def _resident_of(self, task: Task) -> ResidentWorker | None:
        with self._lock:
            return self._residents.get(self._worker_of(task))

    def _hand_over(self, task: Task, number: int) -> None:
        """Write the task's files and tell the worker, which is started if need be.

        Raises OSError, InterfaceError, ModuleMissing.
        """
        assert task.bundle is not None
        folder = self._made_folder()
        options = self._runtime_options(task, folder) if task.options.runtime else []
        plan, code = Plan(), task.bundle
        if _has_layers(task.options):
            plan = self.plan(code, task.options)
            code = environments.completed(code, plan)
        with self._lock:
            self._bundles[number] = code
        options += self._process_options(task, number, plan)
        self._last_functions[number] = task.work.name
        with doubts.Collecting(task.work.doubts):
            self._prepare_bundle(code, task.options, plan, folder)
        resident = self._resident_for(task, code, folder, number)
        if not self._run(task, code, number, resident, options):
            self._ended(number, Ending(ending.LOST))

    def _process_options(self, task: Task, number: int, plan: Plan) -> list[str]:
        """Return the worker's options for the task's process: its GPU, its packages, and how it starts."""
        options = []
        if task.options.gpu:
            options.append(f"--card={self._cards.of(task.options)[number].line()}")
        if plan.users:
            any_layer = next(iter(plan.users))  # all are in one folder
            options.append(f"--layers={any_layer.path.parent}")
        if not (_has_layers(task.options) or task.options.runtime):
            options += self._path_options()
        if self._is_worth_warming(task, number):
            options.append("--warm")
        return options

    def _prepare_bundle(self, code: CodeBundle, options: Options, plan: Plan, folder: Path) -> None:
        """Write the file of an attempt's bundle, if it is new. List the files that leave."""
        path = folder / code.unbound_digest
        if not path.exists():
            self._write_bundle(path, code.unbound(), options, plan)
        if options.files:
            self._announcer.announce_additions()

    def _run(
        self, task: Task, code: CodeBundle, number: int, resident: ResidentWorker, options: list[str]
    ) -> bool:
        """Write a task's call, and let the worker run it. Return False if it was cancelled meanwhile."""
        call = task.call
        if call is None:
            return False
        bundle = self._folder.path / code.unbound_digest
        written = self._written[bundle.name]
        of_call = self._write_call(task, code, call, number, resident.folder)
        with self._lock:  # so that `cancel` either comes first, or finds the worker busy
            if self._tasks.get(number) is not task:
                return False
            large = [f"--data={file.name}={file.path}" for file in code.large if file.name in written.large]
            resident.run(*options, *of_call, *large, "--bundle", str(bundle))
        return True

    def _is_worth_warming(self, task: Task, number: int) -> bool:
        """Return whether a task should be a fork of a warm process, which has imported numpy and the like.

        A warm process takes longer to start than the worker's own fork, and serves only one function. So
        it pays only for a function that uses such a library, and that the worker runs again.
        """
        assert task.bundle is not None
        if task.options.runtime or task.options.gpu or self._may_keep_process(task):
            return False
        in_arguments = any(name.encode() in (task.call or b"") for name in _WARM)
        uses_library = in_arguments or not _WARM.isdisjoint(task.bundle.speaks_of | task.bundle.modules)
        return uses_library and self._last_functions.get(number) == task.work.name

    def _may_keep_process(self, task: Task) -> bool:
        return may_keep_process(task, combines_calls=self.packer is not None)

    def _path_options(self) -> list[str]:
        """Return the option for the folders that the program has added: the worker ignores PYTHONPATH."""
        folders = module_origin.added_package_folders(with_compiled=not self.any_python)
        return [f"--path={os.pathsep.join(folders)}"] if folders else []

    def _write_call(self, task: Task, code: CodeBundle, call: bytes, number: int, slot: Path) -> list[str]:
        """Write a call's blobs, parcels and arguments; return the worker's options that name the files."""
        options = self._write_blobs(blob_files.of_job(code, call), number)
        call, separate = parcels.completed(call, may_stream=True)
        call = blob_files.completed(code, call)
        for position, (name, parcel) in enumerate(separate.items()):
            # It replaces that of the worker's last task.
            path = self._folder.path / f"parcel{number}_{position}"
            files.write(path, parcel.file.pieces(), sync=False)
            options.append(f"--data={name}={path}")
        for_worker = task.options.for_worker(
            live=arguments.Live(output=task.options.live_output),
            keep=_PROGRAM if self._may_keep_process(task) else "",
            map_name=task.work.map_name,
            wish=wish_of(task),
            isolation=self._isolation(task),
        )
        digest = self._written[code.unbound_digest].digest
        content = arguments.write(digest, f"{task.work.name} {number}", call, for_worker)
        (slot / names.ARGUMENTS).write_bytes(content)
        return options

    def _isolation(self, task: Task) -> tuple[str, ...] | None:
        """Hide this computer's packages from a task that asks to get only what volunteers would."""
        if task.bundle is None or not _has_layers(task.options):
            return None
        with self._planning:
            return self._environments.isolation(task.bundle, task.options, calls_of(task))

    def _write_blobs(self, of_task: list[BlobFile], number: int) -> list[str]:
        """Write the large data of a worker's next task, in place of its last one's; return its options."""
        paths = {file: self._folder.path / Path(file.name).name for file in of_task}
        earlier = self._blob_paths.get(number, set())
        self._blob_paths[number] = set(paths.values())
        for path in earlier.difference(*self._blob_paths.values()):
            with suppress(OSError):  # the folder is removed at the end
                path.unlink()
        for file, path in paths.items():
            if not path.exists():
                files.write(path, file.pieces(), sync=False)
        return [f"--data={file.name}={path}" for file, path in paths.items()]

    def _write_bundle(self, path: Path, code: CodeBundle, options: Options, plan: Plan) -> None:
        """Write a bundle for the workers. One with files is filtered and listed, as for volunteers."""
        if code.without_arguments:
            self._replace_shared(path)
        if options.files:
            code = publishing.filtered(code, options, self._environments.warnings)
            self._announcer.announce(code, plan)
        else:
            code = publishing.without_unnamed_data(code, options)
        digest = code.write(path)
        self._written[path.name] = _Written(digest, {file.name for file in code.beside})

    def _replace_shared(self, new: Path) -> None:
        """Remove unused bundles with the files of calls: a program may have new files in each round."""
        with self._lock:
            used = {code.unbound_digest for number, code in self._bundles.items() if number in self._tasks}
        for path in [path for path in self._shared if path.name not in used]:
            with suppress(OSError):  # Windows keeps it while a cancelled task has it open
                path.unlink()
            self._shared.remove(path)
        self._shared.add(new)

    def _runtime_options(self, task: Task, folder: Path) -> list[str]:
        """Return the worker's options for a task in the wasi runtime.

        Raises OSError, InterfaceError, ModuleMissing.
        """
        assert task.bundle is not None
        if (refusal := runtime_limits.refusal(task.bundle)) is not None:
            raise refusal
        packages = () if self._runtime_loc else runtime_limits.packages(task.bundle)
        if packages not in self._runtimes:
            self._runtimes[packages] = wasi_program(self._runtime_loc, folder, packages)
        # Random numbers come from the name of a task, and differ from one to the next.
        self._started_tasks += 1
        memory = [f"--memory={task.options.memory}"] if task.options.memory else []
        return [
            "--runtime",
            str(self._runtimes[packages]),
            f"--task={task.work.name} {self._started_tasks}",
            *memory,
        ]

    def _made_folder(self) -> Path:
        """Return the temporary folder, with the worker archive in it."""
        folder = self._folder.path
        if not (folder / "worker.zip").exists():
            files.write(folder / "worker.zip", [worker_archive.build_for_this_computer()], sync=False)
        return folder

    def _resident_for(self, task: Task, code: CodeBundle, folder: Path, number: int) -> ResidentWorker:
        """Return the worker of this number; start it with the environment variables of the task's submit.

        A pickle brings the changes up to its submit, and cannot undo others. So it shares a worker with
        other pickles, but not one that was started for source with other variables.
        """
        variables = task.variables if code.program is None else code.program.environment
        if variables is None:  # as for `pymw retry`
            variables = current_variables.read()
        is_pickle = code.program is not None
        resident = self._residents.get(number)
        if resident is not None:
            if resident.variables == variables or (is_pickle and self._started_for_pickle[number]):
                return resident
            with self._lock:
                self._residents.pop(number, None)
            resident.end()
            resident.join()
        self._started_for_pickle[number] = is_pickle
        return self._started(folder, number, variables)

    def _started(self, folder: Path, number: int, variables: Mapping[str, str]) -> ResidentWorker:
        slot = folder / f"slot{number}"
        slot.mkdir(exist_ok=True)
        resident = ResidentWorker(
            self._python,
            folder / "worker.zip",
            slot,
            lambda answer: self._answered(number, resident, answer),
            self.has_run,
            variables,
        )
        with self._lock:
            self._residents[number] = resident
        return resident

    def _answered(self, number: int, resident: ResidentWorker, answer: list[str]) -> None:
        """Handle a worker's answer, or its death; called by the worker's thread."""
        kind, reason = answer[0], " ".join(answer[1:])
        if kind == "done":
            folder, task, outputs = resident.folder, self._tasks.get(number), None
            if task is not None and task.options.outputs:
                outputs = Outputs(folder / names.FILES, task.owner.place(task))
            end = read_ending(folder / names.RESULT, folder / names.LOG, files=outputs)
            (folder / names.FILES).unlink(missing_ok=True)
        elif kind == "died":
            with self._lock:
                self._residents.pop(number, None)
            end = Ending(ending.DIED, message=reason)
        else:
            end = Ending(ending.REFUSED, error=InterfaceError(f"the worker could not run the task: {reason}"))
        self._ended(number, end)

    def _ended(self, number: int, end: Ending) -> None:
        task = self._free(number)
        if task is not None:
            self.listener.ended([(task, end)])
        else:
            self.listener.room_again()

    def _free(self, number: int) -> Task | None:
        """Mark a worker as idle; return its task, or None if that was cancelled."""
        with self._lock:
            if number not in self._idle:
                self._idle.append(number)
            self._bundles.pop(number, None)
            return self._tasks.pop(number, None)
