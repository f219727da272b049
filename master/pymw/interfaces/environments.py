"""Gives code bundles their Python and their packages, as layers (pymw_packager.layers)."""

# Most tasks need no layers, and what makes them is slow to import.
# ruff: noqa: PLC0415

from __future__ import annotations

import re
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field, replace
from functools import cached_property, lru_cache
from pathlib import Path
from typing import TYPE_CHECKING

from pymw_packager.errors import PackagerError, PostponedError
from pymw_packager.layers.plan import Plan
from pymw_packager.layers.targets import Target
from pymw_packager.layers.wanted import Reported, Request
from pymw_platforms import this_host
from pymw_worker.formats import bundle

from pymw.boinc.protocol.waiting_reasons import BUILDING, Reason
from pymw.errors import InterfaceError, PyMWError
from pymw.interfaces import task_imports
from pymw.interfaces.base import Task
from pymw.interfaces.preparation import Preparation
from pymw.programs.code_bundle import CodeBundle
from pymw.programs.own_modules import module_origin, shipped_modules
from pymw.system import doubts
from pymw.system.recent import Recent
from pymw.tasks import platform_names
from pymw.tasks.options import HERE, Options

if TYPE_CHECKING:
    from pymw_packager.layers.planner import Draft, Planner

_LOOK_SECONDS = 10.0  # between two looks for new app versions and new kinds of computers
_LOOKS_AFTER_FAILURE = 12  # that are left out: each attempt may wait for the network, and results with it
_FIRST_DELAY, _LONGEST_DELAY = 1.0, 60.0  # seconds until packages are tried again; it doubles
_MOST_BUNDLES = 200  # whose imports are remembered
_PREPARING = "preparing packages"


class NotReadyError(InterfaceError):
    """A task's packages cannot be prepared now. The task must wait, and the message says why."""


class BuildingError(NotReadyError):
    """The server is still building the app version, as at each project's first start."""


class _UnattendedError(NotReadyError):
    """The project has no computer yet that may run a task, so it is unknown which layers the task needs."""


@dataclass
class _Failure:
    """The last error of a request. Until `expires` (monotonic), other tasks get it without a new attempt."""

    error: InterfaceError
    delay: float
    expires: float


@dataclass
class _Plans:
    """All that has been worked out for one state of the project's app versions and computers."""

    targets: Sequence[Target]
    drafts: dict[Request, Draft] = field(default_factory=dict)
    finished: dict[Request, Plan] = field(default_factory=dict)
    failures: dict[Request, _Failure] = field(default_factory=dict)

    def targets_of(self, request: Request) -> Sequence[Target]:
        """Return the targets on which a task may run. Raises NotReadyError if there are only others."""
        if not (request.platforms and self.targets):
            return self.targets
        allowed = [target for target in self.targets if target.platform in request.platforms]
        if not allowed:
            wanted = platform_names.in_words(request.platforms)
            raise _UnattendedError(
                f"platforms= and memory= allow only {wanted} computers, and the project has none yet"
            )
        return allowed


class Environments:
    """The environments of one program's tasks. Any thread may call `check`; the others need a lock.

    Args:
        targets: returns the app versions of the project's computers; or why it has no app version at all.
        remedy: returns the command that builds new ones.
        preparation: shows the long steps.
        is_rehearsal: whether tasks run on this computer.
        limits: returns the only platforms that may run a task; none if all may. Raises InterfaceError.
        has_other_versions: as for Planner.
    """

    def __init__(
        self,
        targets: Callable[[], Sequence[Target] | Reason],
        remedy: Callable[[], str],
        preparation: Preparation,
        is_rehearsal: bool = False,
        limits: Callable[[CodeBundle, Options], tuple[str, ...]] = lambda code, options: (),
        has_other_versions: bool = False,
    ) -> None:
        self.warnings = doubts.Doubts()
        self._targets = targets
        self._remedy = remedy
        self._preparation = preparation
        self._is_rehearsal = is_rehearsal
        self._limits = limits
        self._has_other_versions = has_other_versions
        self._looking = threading.Lock()
        self._plans: _Plans | None = None
        self._next_look = 0.0
        self._why_no_versions: Reason | None = None
        self._without_versions_until = 0.0
        self._packed_ahead: set[Request] = set()
        self._imports = Recent[str, task_imports.TaskImports](_MOST_BUNDLES)  # by the digest of a bundle

    def check(self, code: CodeBundle, options: Options) -> None:
        """Raise InterfaceError if a task can never get its packages, so that `submit` fails at once."""
        request = self._request(code, options)
        if request is None or not request.has_packages:
            return
        try:
            plans = self._current(request)
        except PyMWError:  # the task waits, or gets the project's error later
            return
        if request not in plans.finished and request not in plans.drafts:
            with suppress(NotReadyError), self._attempt(plans, request):
                plans.drafts[request] = self._planner.draft(request, plans.targets_of(request))

    def plan(self, code: CodeBundle, options: Options) -> Plan:
        """Return what each platform gets for a task; the first time, make it.

        Raises:
            NotReadyError: that is not possible now, but may be later.
            InterfaceError: it will never be.
        """
        request = self._request(code, options)
        if request is None:
            return Plan()
        try:
            plans = self._current(request)
        except NotReadyError:
            self._pack_ahead(request)
            raise
        if request not in plans.finished:
            try:
                with self._attempt(plans, request):
                    draft = plans.drafts.get(request) or self._planner.draft(
                        request, plans.targets_of(request)
                    )
                    plans.finished[request] = self._planner.pack(draft)
            finally:
                plans.drafts.pop(request, None)
        return plans.finished[request]

    def isolation(self, code: CodeBundle, options: Options, calls: Sequence[Task]) -> tuple[str, ...] | None:
        """Return whether a job's calls are kept from the volunteer's packages, as in WorkerOptions.

        They are wherever PyMW sends their packages. Call `plan` first.
        """
        from pymw_packager.layers.planner import why_no_layers

        request = self._request(code, options)
        if request is None or self._plans is None:
            return None
        is_bare_command = code.form == bundle.SOURCE and not request.has_packages
        if options.portable or is_bare_command or any(call.is_of_original for call in calls):
            return None
        targets = self._plans.targets
        exceptions = tuple(target.platform for target in targets if why_no_layers(request, target))
        return exceptions if len(exceptions) < len(targets) else None

    @contextmanager
    def updated(self, tasks: Sequence[Task]) -> Iterator[list[Task]]:
        """Look for changes of the project, and yield which tasks now get a new platform or other layers.

        After an exception the changes count as unseen, so a later look yields the tasks again.
        """
        old = self._plans
        if old is None or time.monotonic() < self._next_look:
            yield []
            return
        self._next_look = time.monotonic() + _LOOK_SECONDS
        targets = self._look()
        if isinstance(targets, Reason):
            targets = ()
        if list(targets) == list(old.targets) and not _has_provisional(old):
            yield []
            return
        try:
            before = {task: self._lines(task) for task in tasks}
            self._plans = _Plans(targets)
            yield [task for task in tasks if self._lines(task) - before[task]]
        except BaseException:
            self._plans = old
            raise
        finally:
            if self._plans is old or _has_provisional(self._plans):
                self._next_look = time.monotonic() + _LOOKS_AFTER_FAILURE * _LOOK_SECONDS

    @cached_property
    def _planner(self) -> Planner:
        from pymw_packager.layers.planner import Planner

        return Planner(
            HERE, self._remedy, self.warnings, self._preparation, self._is_rehearsal, self._has_other_versions
        )

    def _request(self, code: CodeBundle, options: Options) -> Request | None:
        """Return what a task asks for; None if it has no layers in any case."""
        if options.environment is False or options.runtime or options.shared_disk:
            return None
        imports = self._imports.get(code.digest)
        if imports is None:
            imports = task_imports.of(code)
            self._imports.put(code.digest, imports)
        named = [name for name in options.packages if not isinstance(name, Reported)]
        reported = tuple(str(name) for name in options.packages if isinstance(name, Reported))
        packages = (*named, *_for_gpu(code, options))
        listed = [Path(path).absolute() for _, path in options.listed_files]
        package_files = frozenset(filter(None, map(_in_package, listed)))
        return Request(
            code.python,
            imports.certain,
            imports.optional,
            packages,
            options.environment,
            reported,
            package_files,
            self._limits(code, options),
        )

    def _current(self, request: Request) -> _Plans:
        """Return the plans for the project as it was last seen. Raises PyMWError."""
        plans = self._plans
        if plans is not None and (plans.targets or not request.has_packages or request in plans.finished):
            return plans
        targets = self._look()
        if isinstance(targets, Reason):
            # A task without packages waits for a build too: it may need another Python than the server's.
            if targets.kind == BUILDING:
                raise BuildingError(targets.text)
            if request.has_packages:
                raise NotReadyError(targets.text)
            targets = ()
        if plans is None or targets:
            plans = self._plans = _Plans(targets)
            self._next_look = time.monotonic() + _LOOK_SECONDS
        return plans

    def _pack_ahead(self, request: Request) -> None:
        """Use the time in which the server builds the app version for computers like this one."""
        why, host = self._why_no_versions, this_host()
        if why is None or why.kind != BUILDING or host is None or host.name not in why.text:
            return
        if not request.has_packages or request in self._packed_ahead:
            return
        self._packed_ahead.add(request)
        with self._preparation.stage(_PREPARING):
            self._planner.pack_ahead(request, host.name)

    def _look(self) -> Sequence[Target] | Reason:
        """Ask the project for its targets; while it has none, at most once in a second for all tasks."""
        with self._looking:
            if self._why_no_versions and time.monotonic() < self._without_versions_until:
                return self._why_no_versions
            targets = self._targets()
            if isinstance(targets, Reason):
                self._why_no_versions = targets
                self._without_versions_until = time.monotonic() + _FIRST_DELAY
            return targets

    @contextmanager
    def _attempt(self, plans: _Plans, request: Request) -> Iterator[None]:
        """Show that packages are being prepared, and turn the packager's errors into ours."""
        last = plans.failures.get(request)
        if last is not None and time.monotonic() < last.expires:
            raise type(last.error)(str(last.error))
        try:
            with self._preparation.stage(_PREPARING):
                yield
        except PackagerError as cause:
            reason = str(cause).rstrip(".")
            if isinstance(cause, PostponedError):
                error: InterfaceError = NotReadyError(f"its packages cannot be prepared now: {reason}")
                delay = min(2 * last.delay, _LONGEST_DELAY) if last else _FIRST_DELAY
            else:  # the user of a notebook may install something, and submit again
                error = InterfaceError(f"the task's environment cannot be used: {reason}")
                delay = _FIRST_DELAY
            plans.failures[request] = _Failure(error, delay, time.monotonic() + delay)
            raise error from cause

    def _lines(self, task: Task) -> frozenset[str]:
        """Return what each platform gets for a task, as in Plan.lines. Raises NotReadyError."""
        if task.bundle is None:
            return frozenset()
        try:
            return self.plan(task.bundle, task.options).lines
        except _UnattendedError:  # its computers have left: the job stays, and other tasks are not held up
            return frozenset()
        except NotReadyError:
            raise
        except InterfaceError:  # its file of packages has been removed: the job stays as it is
            return frozenset()


def _has_provisional(plans: _Plans | None) -> bool:
    return plans is not None and any(plan.is_provisional for plan in plans.finished.values())


@lru_cache(maxsize=4096)
def _in_package(path: Path) -> str:
    """Return the real path of a file in a package's folder; "" for others, so that tasks share a request.

    The path must be absolute, because the answer is cached and the program may change its folder.
    """
    file = path.resolve()
    return str(file) if any((folder / "__init__.py").is_file() for folder in file.parents) else ""


def _for_gpu(code: CodeBundle, options: Options) -> list[str]:
    """Return the packages that pymw_worker.gpu imports for a task, unless the user has stated all."""
    if not options.gpu or isinstance(options.environment, str):
        return []
    needed = []
    if options.gpu == "webgpu":
        needed.append("wgpu")
    if "opencl_context" in code.mentions:
        needed.append("pyopencl")
    named = {re.split(r"[^\w.-]", request.strip().lower())[0] for request in options.packages}
    return [name for name in needed if name not in named]


def completed(code: CodeBundle, plan: Plan) -> CodeBundle:
    """Return the bundle with the list of its layers, and the metadata of the user's editable projects."""
    code = task_imports.with_own_plug_ins(code)
    specs = [module_origin.spec_of(name) for name in code.modules if shipped_modules.can_travel(name)]
    metadata = {}
    if files := [Path(spec.origin) for spec in specs if spec and spec.origin]:
        from pymw_packager.layers import projects

        metadata = projects.metadata_for(files)
    if not (metadata or plan.platforms or plan.uses_app_version):
        return code
    data = plan.added_to(code.data, metadata)
    return replace(code, data=data, digest=bundle.read(data).digest)
