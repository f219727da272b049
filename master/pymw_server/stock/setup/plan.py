"""Plans a call of pymw_setup, from its options and the project's state."""

from __future__ import annotations

import argparse
import math
import os
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Literal

from pymw.boinc.protocol import job_names
from pymw.boinc.protocol.job_defaults import MOST_CORES
from pymw.errors import ProjectError
from pymw.tasks import task_keys
from pymw_packager import launcher_config, recipes
from pymw_packager.errors import PackagerError
from pymw_packager.names import APP, folder_name, normal_version, platform_of, version_num, version_text
from pymw_packager.recipes import Recipe
from pymw_packager.releases import CURRENT
from pymw_packager.task_keys import id_of, key_id, read_public
from pymw_platforms import BROWSER, Platform, PlatformError, all_platforms, load
from pymw_worker.gpu.cards import CUDA, NVIDIA, OPENCL

from pymw_server.stock.home import APPS, ServerHome
from pymw_server.stock.setup import kept_options
from pymw_server.stock.setup.installation import Installation

DEFAULT_PLATFORMS = ("x86_64-pc-linux-gnu", "i686-pc-linux-gnu", "windows_intelx86")
# Many packages have no wheels for 32-bit Windows, so layers need this one too, if it can be built.
WINDOWS = "windows_x86_64"
SIGNING_KEY = "code_sign_private"
MAX_QUORUM = 100
FIRST_VERSION = 100  # 1.00
PYTHON = "python"  # the value for tasks without a runtime
NO_GPU = "none"
Mode = Literal["install", "upgrade", "folder"]

# Options for building an application version, and their defaults.
_VERSION_OPTIONS = {
    "platform": [],
    "all": False,
    "key": [],
    "unsigned": False,
    "revoked": [],
    "network": False,
    "cores": None,
    "gpu": None,
    "gpu_memory": None,
    "runtime": None,
    "runtime_source": [],
    "runtime_from": None,
    "app_version": None,
    "interpreter": None,
    "python_version": None,
    "requirement": [],
    "package": [],
    "prefer": None,
    "lean": False,
    "module": [],
    "forget_options": False,
    "build_only": False,
}


@dataclass(frozen=True)
class Plan:
    """The plan of a setup.

    Attributes:
        mode: "folder" changes the assimilator and the validator, and creates no application version.
        task_dir: the assimilator's folder, absolute.
        quorum: results of a task that must agree; None leaves it unchanged.
        agreement: whether the project compares results within a tolerance; False leaves it unchanged.
        alike: whether it sends the results of a task to computers of one kind; None leaves it unchanged.
        cores: number of processors for each task.
        runtime: where all tasks run; "" is a normal Python.
        gpu, gpu_memory: tasks may have a graphics card for OPENCL or CUDA, "" for none; and its least bytes.
        version: of the application, such as 1.04; "" with mode "folder".
        recipes: its app versions, one for each platform.
        optional: names of the platforms that are skipped if they cannot be built here.
        trust, revoked: as in each recipe.
        options: those for the Python in the app versions, which the next upgrade keeps.
        note: a sentence about the options of the last version; "" if there is nothing to say.
    """

    mode: Mode
    task_dir: Path
    quorum: int | None
    agreement: bool = False
    alike: bool | None = None
    cores: int = 1
    runtime: str = ""
    gpu: str = ""
    gpu_memory: int = 0
    version: str = ""
    recipes: tuple[Recipe, ...] = ()
    optional: frozenset[str] = frozenset()
    trust: tuple[str, ...] = ()
    revoked: tuple[str, ...] = ()
    options: kept_options.Options = field(default_factory=dict)
    note: str = ""

    @property
    def platforms(self) -> list[Platform]:
        """Return the platforms that the application is built for."""
        return [recipe.platform for recipe in self.recipes]

    @property
    def apps(self) -> tuple[str, ...]:
        """Return the names of the applications."""
        return APPS if self.gpu else (APP,)

    @property
    def plan_class(self) -> str:
        """Return the plan class of the app versions for processors; "" if they need none."""
        return self.runtime or job_names.plan_class(self.cores)

    @property
    def card_classes(self) -> dict[str, dict[str, str]]:
        """Return the plan classes for graphics cards, one for each vendor, with their entries."""
        megabytes, cores = math.ceil(self.gpu_memory / 2**20), str(self.cores)
        # With all of the work on the processor, BOINC estimates run times as for other tasks.
        entries = {self.gpu: "1", "min_gpu_ram_mb": str(megabytes), "avg_ncpus": cores, "cpu_frac": "1"}
        return {
            job_names.card_class(self.gpu, card, self.cores, megabytes): {"gpu_type": vendor, **entries}
            for card, vendor in job_names.VENDORS.items()
            if self.gpu == OPENCL or (self.gpu, card) == (CUDA, NVIDIA)
        }

    @property
    def plan_classes(self) -> dict[str, dict[str, str]]:
        """Return the plan classes of all app versions, with their entries in plan_class_spec.xml."""
        cores = str(self.cores)
        # Estimates are for the run time on one processor, whatever it uses.
        scale = {"projected_flops_scale": f"{1 / self.cores:.6f}"}
        threads = {"min_ncpus": cores, "max_threads": cores, "nthreads_cmdline": "1", **scale}
        return {self.plan_class: threads if self.cores > 1 else {}, **self.card_classes}

    def folder_name(self, platform: Platform) -> str:
        """Return the name of the folder with this platform's app version for processors."""
        return folder_name(platform.name, self.plan_class)

    @property
    def keys(self) -> tuple[str, ...]:
        """Return the public keys whose tasks volunteers will run."""
        return tuple(key for key in self.trust if id_of(key) not in self.revoked)


def make_plan(options: argparse.Namespace, home: ServerHome, state: Installation) -> Plan:
    """Plan a setup with these options for this project. Raises ProjectError, PackagerError, PlatformError."""
    if options.quorum is not None and not 1 <= options.quorum <= MAX_QUORUM:
        raise ProjectError(f"--quorum {options.quorum}: it must be from 1 to {MAX_QUORUM}")
    if options.cores is not None and not 1 <= options.cores <= MOST_CORES:
        raise ProjectError(f"--cores {options.cores}: it must be from 1 to {MOST_CORES}")
    task_dir = _task_dir(options.pymw, home)
    runtime = _runtime(options, state)
    if options.alike and runtime:
        raise ProjectError(f"the {runtime} runtime gives equal results on all computers: leave out --alike")
    if state.installed and not options.upgrade:
        _refuse_version_options(options)
        return Plan(
            "folder", task_dir, options.quorum, options.agreement, options.alike, 1, runtime, state.gpu
        )
    cores = _cores(options, state, runtime)
    platforms, optional = _platforms(options, state, runtime)
    # With the code signing key offline, the owner has signed only the platforms that were asked for.
    if not runtime and load(WINDOWS) not in platforms and os.access(home.key_dir / SIGNING_KEY, os.R_OK):
        platforms, optional = (*platforms, load(WINDOWS)), optional | {WINDOWS}
    trust, revoked = _trust(options, home, state)
    gpu, gpu_memory = _gpu(options, state, runtime)
    plan = Plan(
        mode="upgrade" if state.installed else "install",
        task_dir=task_dir,
        quorum=options.quorum or (state.facts.min_quorum if state.facts else 1),
        agreement=options.agreement,
        alike=options.alike,
        cores=cores,
        runtime=runtime,
        gpu=gpu,
        gpu_memory=gpu_memory,
        optional=optional,
        trust=trust,
        revoked=revoked,
    )
    folders = set(map(plan.folder_name, platforms))
    version = _version(options.app_version, state, folders)
    chosen, note = kept_options.choose(options, home, state, runtime)
    complete = kept_options.applied(options, chosen)
    try:
        wanted = recipes.read(
            complete, platforms, version=version, runtime=runtime, trust=trust, revoked=revoked
        )
    except PackagerError as error:
        if not note:
            raise
        raise ProjectError(f"{str(error).rstrip('.')}; {note}") from error  # the option may be an earlier one
    return replace(plan, version=version, recipes=tuple(wanted), options=chosen, note=note)


def _runtime(options: argparse.Namespace, state: Installation) -> str:
    """Return the runtime for tasks: the option's, or the same as before."""
    if options.runtime is None:
        return state.runtime
    return "" if options.runtime == PYTHON else str(options.runtime)


def _cores(options: argparse.Namespace, state: Installation, runtime: str) -> int:
    if not runtime:
        return options.cores or (state.facts.cores if state.facts else 1)
    if (options.cores or 1) > 1:
        raise ProjectError(f"a task in the {runtime} runtime has one thread: leave out --cores")
    return 1


def _gpu(options: argparse.Namespace, state: Installation, runtime: str) -> tuple[str, int]:
    """Return Plan.gpu and Plan.gpu_memory from the options; those that are left out stay as they were."""
    # Clients don't look for WebGPU: drivers for OpenCL bring it.
    gpu = {None: state.gpu, NO_GPU: "", CUDA: CUDA}.get(options.gpu, OPENCL)
    if gpu and runtime:
        raise ProjectError(f"a task in the {runtime} runtime cannot use a GPU: use --gpu {NO_GPU}")
    if options.gpu_memory is None:
        return gpu, (gpu and state.facts and state.facts.gpu_memory) or 0
    if not gpu or not (options.gpu_memory == 0 or 1e6 <= options.gpu_memory <= 1e15):
        raise ProjectError(f"--gpu-memory {options.gpu_memory:g}: give bytes, such as 4e9, and --gpu")
    return gpu, int(options.gpu_memory)


def _task_dir(option: Path | None, home: ServerHome) -> Path:
    """Return the folder as an absolute path without links, which is valid for a daemon elsewhere."""
    task_dir = option.resolve() if option else home.task_dir
    if not str(task_dir).isprintable():
        raise ProjectError(f"the name {str(task_dir)!r} has characters that config.xml cannot hold")
    if task_dir.exists() and not task_dir.is_dir():
        raise ProjectError(
            f"{task_dir} is not a directory: name a directory, or a path that does not exist yet"
        )
    used_by_boinc = [home.folder / name for name in ("apps", "html", "bin")]
    for folder in (*used_by_boinc, home.download_dir, home.upload_dir):
        if task_dir.is_relative_to(folder.resolve()):
            raise ProjectError(f"{task_dir} is in {folder}, which BOINC uses: name a directory elsewhere")
    return task_dir


def _refuse_version_options(options: argparse.Namespace) -> None:
    used = [
        name for name, default in _VERSION_OPTIONS.items() if getattr(options, name) not in (default, "auto")
    ]
    if used:
        raise ProjectError(
            f"the project already has the application, and --{used[0].replace('_', '-')} is for a new "
            "version of it: add --upgrade"
        )


def _platforms(
    options: argparse.Namespace, state: Installation, runtime: str
) -> tuple[tuple[Platform, ...], frozenset[str]]:
    buildable = {each.name for each in all_platforms()}
    if runtime:
        from pymw_packager.wasi.runtime import exists  # noqa: PLC0415  slow to import

        buildable = {BROWSER} | {each.name for each in all_platforms() if exists(each)}
    names = [*DEFAULT_PLATFORMS, *options.platform]
    # Volunteers with omitted platforms would keep the old version.
    current = map(platform_of, state.current())
    names += [name for name in current if name in buildable]
    optional = buildable - set(names) if options.all else set()
    # This one was added for layers, which a runtime lacks; its computers can run the 32-bit version.
    if runtime and not state.runtime and WINDOWS in names and WINDOWS not in options.platform:
        optional.add(WINDOWS)
    names += sorted(optional)
    return tuple(load(name) for name in dict.fromkeys(names)), frozenset(optional)


def _trust(
    options: argparse.Namespace, home: ServerHome, state: Installation
) -> tuple[tuple[str, ...], tuple[str, ...]]:
    revoked = tuple(dict.fromkeys(key_id(key) for key in options.revoked))
    if options.unsigned:
        if revoked:
            raise ProjectError("--revoked cannot be used with --unsigned, which checks no keys")
        return (), ()
    if options.key:
        trust = tuple(dict.fromkeys(read_public(path) for path in options.key))
    elif state.facts and state.facts.task_keys:
        trust = state.facts.task_keys
    else:
        trust = (_default_key(),)
    if not {id_of(key) for key in trust} - set(revoked):
        raise ProjectError("all keys are revoked, so no task would run: add another with --key")
    # An owner who names a revoked key again trusts it again.
    still_revoked = [each for each in _revoked_so_far(home, state) if each not in map(id_of, trust)]
    return trust, tuple(dict.fromkeys([*still_revoked, *revoked]))


def _revoked_so_far(home: ServerHome, state: Installation) -> tuple[str, ...]:
    try:
        return launcher_config.of_app_version(state.newest_folder(home)).revoked if state.current() else ()
    except (PackagerError, PlatformError):  # an upgrade is the remedy for a damaged version
        return ()


def _default_key() -> str:
    path = task_keys.path_of().with_suffix(".pub")
    if not path.exists():
        raise ProjectError(
            f"task key {path} not found: create one with `pymw keys create` where your programs run, and "
            "pass its public half with --key FILE.pub (with --unsigned, volunteers run anybody's tasks)"
        )
    return task_keys.read_public(path).public.hex()


def _version(option: str | None, state: Installation, names: set[str]) -> str:
    """Return the version to create: the option's, an unfinished one, or the next one."""
    unfinished = _is_unfinished(state, names)
    if option is None:
        return version_text(state.newest if unfinished else max(state.newest + 1, FIRST_VERSION))
    try:
        version = normal_version(option)
    except PackagerError as error:
        raise ProjectError(f"--app-version {error}") from error
    highest = max((row.version_num for row in state.versions), default=0)
    if version_num(version) < highest or (version_num(version) == highest and not unfinished):
        raise ProjectError(
            f"the project has version {version_text(highest)}, and volunteers get the highest one: "
            f"give --app-version {version_text(state.newest + 1)} or leave it out"
        )
    return version


def _is_unfinished(state: Installation, names: set[str]) -> bool:
    """Return whether a setup was interrupted while it created these folders of the newest version."""
    number = state.newest
    folders = {name for version, name in state.folders if version == number} & names
    versions = {name: state.version(number, name) for name in names}
    added = {name: version for name, version in versions.items() if version}
    if not folders or added.keys() - folders or not all(version.signed for version in added.values()):
        return False
    # This release cannot build the same files, and BOINC takes no others under their names.
    if any(version.release != CURRENT for version in added.values()):
        return False
    # The facts are written last.
    complete = state.facts and all(state.facts_time >= version.created for version in added.values())
    return bool(folders - added.keys()) or not complete
