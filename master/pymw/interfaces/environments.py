"""Gives code bundles their Python and their packages, as layers (pymw_packager.layers)."""

# Most tasks need no layers, and what makes them is slow to import.
# ruff: noqa: PLC0415

from __future__ import annotations

import re
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

from pymw_packager.errors import PackagerError
from pymw_packager.layers.plan import Plan
from pymw_packager.layers.targets import Target
from pymw_packager.warn_once import WarnOnce
from pymw_worker import bundle

from pymw.errors import InterfaceError
from pymw.interfaces.base import Task
from pymw.programs.code_bundle import CodeBundle
from pymw.programs.own_modules import module_origin, shipped_modules, source_imports
from pymw.programs.own_modules.module_origin import Owner
from pymw.tasks.options import HERE, Options

_TEXT = re.compile(rb"\x8c(.)([A-Za-z_][\w.]*)", re.DOTALL)  # a pickle's SHORT_BINUNICODE: length, name
_LOOK_SECONDS = 10.0  # between two looks for new app versions and new kinds of computers
_LOOKS_AFTER_FAILURE = 12  # that are left out: each attempt may wait for the network, and results with it


class Environments:
    """The environments of one program's tasks. Not thread-safe.

    `targets` returns the app versions of the project's computers; `remedy` returns the command that builds
    new ones.
    """

    def __init__(self, targets: Callable[[], Sequence[Target]], remedy: Callable[[], str]) -> None:
        self._targets = targets
        self._remedy = remedy
        self._warnings = WarnOnce()
        self._known: Sequence[Target] | None = None
        self._next_look = 0.0
        self._imports: dict[str, frozenset[str]] = {}  # by the digest of a bundle
        self._plans: dict[tuple[Any, ...], Plan] = {}
        self._is_hindered = False  # whether the network or the disk has made a plan worse

    def plan(self, code: CodeBundle, options: Options) -> Plan:
        """Return what each platform gets for a task; the first time, make it. Raises InterfaceError."""
        if options.environment is False or options.runtime:
            return Plan()
        if self._known is None:
            self._known, self._next_look = self._targets(), time.monotonic() + _LOOK_SECONDS
        if code.digest not in self._imports:
            self._imports[code.digest] = installed_imports(code)
        packages = (*options.packages, *_for_card(code, options))
        key = self._imports[code.digest], packages, options.environment, code.python
        if key not in self._plans:
            from pymw_packager.layers.planner import Planner

            planner = Planner(HERE, self._remedy, self._warnings)
            try:
                self._plans[key] = planner.plan(*key, self._known)
                self._is_hindered |= planner.was_hindered
            except PackagerError as error:
                raise InterfaceError(f"the task's environment cannot be used: {error}".rstrip(".")) from error
        return self._plans[key]

    @contextmanager
    def updated(self, tasks: Sequence[Task]) -> Iterator[list[Task]]:
        """Look for changes of the project, and yield which of these tasks can now go to more platforms.

        After an exception the changes count as unseen, so a later look yields the tasks again.
        """
        old_targets, old_plans, was_hindered = self._known, self._plans, self._is_hindered
        if old_targets is None or time.monotonic() < self._next_look:
            yield []
            return
        self._next_look = time.monotonic() + _LOOK_SECONDS
        if (targets := self._targets()) == old_targets:
            yield []
            return
        try:
            before = {task: self._platforms(task) for task in tasks}
            self._known, self._plans = targets, {}
            outdated = [task for task in tasks if self._platforms(task) - before[task]]
            if self._is_hindered and not was_hindered:  # they would fail there without their packages
                raise InterfaceError("its layers cannot be made now")
            yield outdated
        except BaseException:
            self._known, self._plans, self._is_hindered = old_targets, old_plans, was_hindered
            self._next_look = time.monotonic() + _LOOKS_AFTER_FAILURE * _LOOK_SECONDS
            raise

    def _platforms(self, task: Task) -> set[str]:
        with suppress(InterfaceError):  # its file of packages has been removed: the job stays as it is
            if (code := task.bundle) is not None:
                return set(self.plan(code, task.options).platforms)
        return set()


def _for_card(code: CodeBundle, options: Options) -> list[str]:
    """Return the packages that pymw_worker.gpu imports for a task, unless the user has stated all."""
    if not options.gpu or isinstance(options.environment, str):
        return []
    needed = ["wgpu"] * (options.gpu == "webgpu") + ["pyopencl"] * (b"opencl_context" in code.data)
    named = {re.split(r"[^\w.-]", request.strip().lower())[0] for request in options.packages}
    return [name for name in needed if name not in named]


def _hosts(code: CodeBundle) -> set[str]:
    """Return the top-level names of the installed packages that a bundle names."""
    names = {*code.required, *code.speaks_of}
    return {module_origin.top_of(name) for name in names if module_origin.is_owned_by(name, Owner.INSTALLED)}


def _plug_ins(code: CodeBundle) -> set[str]:
    """Return the modules that a task may load as entry points."""
    hosts = _hosts(code)
    if not hosts and b"entry_points" not in code.data:
        return set()
    from pymw_packager.layers import installed

    return installed.entry_modules(code.data, hosts)


def _with_own(code: CodeBundle, modules: set[str]) -> CodeBundle:
    """Return the bundle with those of these modules that are the user's own."""
    own = list(filter(shipped_modules.can_travel, modules - code.modules))
    return code.with_modules(own) if own else code


def completed(code: CodeBundle, plan: Plan) -> CodeBundle:
    """Return the bundle with the list of its layers, and the metadata of the user's editable projects."""
    code = _with_own(code, _plug_ins(code))
    specs = [module_origin.spec_of(name) for name in code.modules if shipped_modules.can_travel(name)]
    notes = {}
    if files := [Path(spec.origin) for spec in specs if spec and spec.origin]:
        from pymw_packager.layers import installed

        notes = installed.metadata_of_projects(files)
    if not notes and not plan.platforms:
        return code
    data = plan.added_to(code.data, notes)
    return replace(code, data=data, digest=bundle.read(data).digest)


def installed_imports(code: CodeBundle) -> frozenset[str]:
    """Return the installed modules that a task may import: also in functions, and in the user's modules."""
    code = _with_own(code, plug_ins := _plug_ins(code))
    box, names = bundle.read(code.data), {*code.required, *code.speaks_of, *plug_ins}
    sources = [box.function()] if code.form == bundle.SOURCE else []
    if not code.modules and not code.speaks_of:  # `pymw retry` has only the bytes: any name may be a module's
        sources += [box.module(path) for path in box.modules() if path.endswith(".py")]
        names |= {name[: length[0]].decode() for length, name in _TEXT.findall(box.function())}
    imports = [one for source in sources for one in source_imports.of_text(source, "")]
    if code.program:  # `speaks_of` has only the first name, which says little of a namespace package
        imports += [one for one in code.program.imports if module_origin.top_of(one.module) in code.speaks_of]
    for name in filter(shipped_modules.can_travel, code.modules):
        imports += shipped_modules.imports_of(name)
    for package in ("builtins", *_hosts(code)):  # statements that tasks repeat, as `register_heif_opener()`
        imports += code.for_settings.get(package, ())
    names.update(name for one in imports for name in (one.module, *one.taken()))
    origins = filter(None, map(module_origin.origin_of, filter(None, names)))
    return frozenset(origin.base for origin in origins if origin.owner is Owner.INSTALLED)
