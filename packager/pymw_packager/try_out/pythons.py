"""Tries both ways in which an app version gets a Python: the embedded one, and the search for the system's.

The first task runs with the app version as it was built. No argument makes a launcher prefer the other way,
so the second task runs with a copy whose configuration does.
"""

import shutil
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path

from pymw_platforms import Platform, load

from pymw_packager import in_launcher, launcher_config, payload, version_xml
from pymw_packager.check import Verdict, check
from pymw_packager.files import error_context
from pymw_packager.interpreters.trying import BuiltIn
from pymw_packager.launcher_config import Prefer
from pymw_packager.names import VERSION_XML, platform_of
from pymw_packager.progress import Progress
from pymw_packager.temporary_folder import work_folder
from pymw_packager.try_out import contents, qemu, task
from pymw_packager.try_out.keys import Keys
from pymw_packager.try_out.process import CannotRunError, Runner
from pymw_packager.try_out.runners import Runners
from pymw_packager.try_out.task import TaskRun

EMBEDDED, SYSTEM, RUNTIME = "embedded", "system", "runtime"
_NO_PACKAGES = BuiltIn({}, set())
_NO_PYTHON = "pymw unloadable: python"  # the launcher's last line (docs/contributors/worker.md)


@dataclass(frozen=True)
class TryOut:
    """What has become of one app version.

    Attributes:
        verdict: of its check. Nothing runs if it has faults.
        need: what this computer lacks to run it; "" if nothing.
        emulator: in which its tasks ran; "" for none.
        runs: by what they have tried: EMBEDDED, SYSTEM, or the RUNTIME for tasks. The first one is what a
            volunteer with this computer would get. SYSTEM is missing if the search has found no Python.
    """

    verdict: Verdict
    need: str = ""
    emulator: str = ""
    runs: dict[str, TaskRun] = field(default_factory=dict)

    @property
    def failures(self) -> dict[str, TaskRun]:
        """The runs that have failed, or in which the launcher had to do without the embedded Python."""
        return {
            kind: run
            for kind, run in self.runs.items()
            if not run.succeeded or (kind == EMBEDDED and not run.is_embedded)
        }

    @property
    def is_faulty(self) -> bool:
        """Whether its check or a task has failed."""
        return bool(self.verdict.faults or self.failures)


def try_out(folder: Path, runners: Runners, keys: Keys, progress: Progress) -> TryOut:
    """Check the app version in ``…/pymw/VERSION/PLATFORM``, and run tasks with it. Raises PackagerError."""
    verdict = check(folder)
    if verdict.faults:
        return TryOut(verdict)
    try:
        key = keys.for_app_version(folder)
        platform = load(platform_of(folder.name))
        with progress.running(), work_folder() as work:
            launcher = _copy(folder, work)
            runner = runners.for_launcher(platform, launcher)
            packages = _prepare(launcher, platform, runner)
            runs = _runs(launcher, partial(task.run, launcher, runner, key), packages)
            return TryOut(verdict, emulator=runner.emulator, runs=runs)
    except CannotRunError as error:
        return TryOut(verdict, need=str(error))


def _copy(folder: Path, work: Path) -> Path:
    """Copy an app version, and return the copy's launcher."""
    listed = version_xml.read(folder / VERSION_XML)
    copy = work / folder.parent.name / folder.name
    with error_context(copy, "written"):
        copy.mkdir(parents=True)
        for name in (VERSION_XML, *listed.files):
            shutil.copyfile(folder / name, copy / name)
        (copy / listed.main_program).chmod(0o755)
    return copy / listed.main_program


def _prepare(launcher: Path, platform: Platform, runner: Runner) -> BuiltIn:
    """Adapt the copy of an app version to its emulator, and return its packages."""
    config = launcher_config.of_app_version(launcher.parent)
    if config.payload is None:
        return _NO_PACKAGES
    archive = launcher.with_name(config.payload.name)
    with work_folder() as work:
        tree = work / "runtime"
        contents.unpack(archive, tree)
        if runner.emulator and qemu.move_loader(platform, tree):
            packed = payload.pack(tree, "pymw_python", launcher.parent, platform, Progress(), level=1)
            entry = replace(config.payload, name=packed.path.name, sha256=packed.sha256)
            _configure(launcher, replace(config, payload=entry).text().encode("ascii"))
        return contents.packages(tree, config)


def _runs(launcher: Path, run_task: Callable[[BuiltIn], TaskRun], packages: BuiltIn) -> dict[str, TaskRun]:
    """Return `TryOut.runs`. Raises CannotRunError if there is no Python at all."""
    config = launcher_config.of_app_version(launcher.parent)
    has_python = config.payload is not None and config.payload.python is not None
    to_import = {EMBEDDED: packages, SYSTEM: _NO_PACKAGES}
    first = run_task(packages if config.task_runtime else to_import[config.prefer])
    if not has_python and _NO_PYTHON in first.ended.stderr:
        raise CannotRunError("an embedded Python, because its launcher finds no suitable one here")
    if config.task_runtime:
        return {RUNTIME: first}
    if not has_python:
        return {SYSTEM: first}
    if config.prefer == SYSTEM and first.is_embedded and not packages.modules:  # the search has found nothing
        return {EMBEDDED: first}
    other: Prefer = "embedded" if config.prefer == SYSTEM else "system"
    _configure(launcher, replace(config, prefer=other).text().encode("ascii"))
    runs: dict[str, TaskRun] = {config.prefer: first, other: run_task(to_import[other])}
    if runs[SYSTEM].is_embedded:
        del runs[SYSTEM]
    return runs


def _configure(launcher: Path, text: bytes) -> None:
    with error_context(launcher, "written"):
        program = in_launcher.sealed(launcher.read_bytes(), text)
        launcher.unlink()  # macOS remembers the signature of a file that has run
        launcher.write_bytes(program)
        launcher.chmod(0o755)
