"""Options of tasks: everything about a task except its function and arguments.

They travel as one record, `Options`. Each field declares what the run, maps and interfaces must know about it
(declarations.py).
"""

from __future__ import annotations

import dataclasses
import json
import re
import sys
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from os import PathLike, fsencode, fspath
from pathlib import Path
from types import ModuleType
from typing import Any, Literal, TypedDict

from pymw_packager.names import WASI
from pymw_packager.user_path import user_path
from pymw_worker.errors import FormatError
from pymw_worker.formats import bundle
from pymw_worker.formats.arguments import WorkerOptions
from pymw_worker.formats.shared_disk import Wish
from pymw_worker.gpu.cards import TITLES

from pymw.files import file_names, listed_patterns
from pymw.tasks import agreement, checks, shared_disk, unknown_options, wrong_values
from pymw.tasks.agreement import Agreement
from pymw.tasks.declarations import Changes, Declaration, Interfaces, Sharing, Support
from pymw.tasks.shared_disk import Place

ModuleLike = str | PathLike[str] | ModuleType
Files = Mapping[str, str | PathLike[str]] | Iterable[str | PathLike[str] | bool]
ListedFiles = tuple[tuple[str, str], ...]

HERE = "{}.{}".format(*sys.version_info[:2])
_NAMED_PART = re.compile(r"[^*?[/]+(/|\Z)|[^/]*\.\w+\Z")  # a folder without wildcards, or files with a suffix
_WASI_MEMORY = (4 << 30) - (64 << 10)  # bytes that a task can have in the wasi runtime


class _Scratch(tuple[()]):
    """The option `outputs=False`. It equals the default, so that it changes neither keys nor groups."""

    def __reduce__(self) -> str:
        return "SCRATCH"


SCRATCH = _Scratch()


def _python(name: str, value: Any) -> str:
    if not isinstance(value, str):
        raise TypeError(f'{name} is {value!r}: it must be a string such as "3.11" or "2.7-3.12"')
    try:
        if value:
            bundle.check_python(value)
    except FormatError as error:
        raise ValueError(f"{name}: {error}") from None
    return value


def _modules(name: str, value: Any) -> tuple[ModuleLike, ...]:
    modules = _several(name, value, "names, paths or modules", str, PathLike, ModuleType)
    return tuple(module if isinstance(module, ModuleType) else _path(module) for module in modules)


def _functions(name: str, value: Any) -> tuple[Callable[..., Any], ...]:
    return _several(name, value, "functions and classes", Callable)


def _files(name: str, value: Any) -> tuple[tuple[str, str] | Literal[True], ...]:
    """Return pairs of a file's name in the task's folder and its path here, after True if that is given."""
    if isinstance(value, Mapping):
        value = tuple(value.items())
    expected = "paths, or a mapping of names to paths, or True"
    items = _several(name, value, expected, str, PathLike, tuple, bool)
    sends_named = any(item is True for item in items)
    pairs = []
    for item in items:
        if isinstance(item, bool):
            continue
        if isinstance(item, tuple):
            inside, path = item
        elif sends_named:  # a short name could hide a file that a call names
            path = listed_patterns.as_listed(_path(item))
            inside = file_names.relative_name(path) or file_names.name_inside(Path(path))
        else:
            path = listed_patterns.as_listed(fspath(item))
            inside = path.replace("\\", "/").rstrip("/").split("/")[-1]
        _several(name, (inside, path), expected, str, PathLike)
        pairs.append((fspath(inside), _path(path)))
    listed = file_names.without_collisions(pairs)
    return (True, *listed) if sends_named else listed


def _outputs(name: str, value: Any) -> tuple[str | Literal[True], ...]:
    """Return patterns with / between their parts, after True if they add to the outputs of `files=True`."""
    if value is False or value is SCRATCH:
        return SCRATCH
    items = _several(name, value, 'names in the task\'s directory, such as "*.csv"', str, PathLike, bool)
    patterns = tuple(_output_pattern(name, item) for item in items if not isinstance(item, bool))
    return (True, *patterns) if patterns and any(item is True for item in items) else patterns


def _output_pattern(name: str, item: str | PathLike[str]) -> str:
    """Return a pattern in the task's folder, which has only names between its slashes."""
    typed = _name_in_task(item)
    parts = [part for part in typed.split("/") if part not in ("", ".")]
    if not typed or typed.startswith("/") or ":" in typed or not typed.isprintable():
        raise ValueError(f"{name} holds {item!r}: it must be the name of a file in the task's directory")
    below = [part for part in parts if part != file_names.PARENT]
    if len(below) < len(parts) and not (below and _NAMED_PART.match("/".join(below))):
        raise ValueError(
            f"{name} holds {item!r}, which would let workers write anywhere around the program's directory: "
            'name one directory, such as "../results/"'
        )
    return "/".join(parts) or "**"


def _name_in_task(item: str | PathLike[str]) -> str:
    """Return a path of this computer as the task's folder has it, with slashes."""
    path = _path(item) if fspath(item).startswith("~/") else fspath(item)
    path = path.replace("\\", "/")
    if Path(path).is_absolute() or ".." in path.split("/"):
        return file_names.relative_name(path) or file_names.name_outside(path)
    return path


def _several(name: str, value: Any, what: str, *kinds: Any) -> tuple[Any, ...]:
    """Return the values of an option that accepts either one value or several."""
    if isinstance(value, kinds) and not isinstance(value, tuple):
        return (value,)
    values = tuple(value) if isinstance(value, Iterable) else (value,)
    for item in values:
        if not isinstance(item, kinds):
            raise TypeError(f"{name} holds {item!r}: it takes {what}")
    return values


def _path(typed: str | PathLike[str]) -> str:
    return str(user_path(typed)) if fspath(typed).startswith("~") else fspath(typed)


def _packages(name: str, value: Any) -> tuple[str, ...]:
    return _several(name, value, 'names of packages, such as "netCDF4"', str)


def _environment(name: str, value: Any) -> str | bool | None:
    if not isinstance(value, str | PathLike | bool | None):
        raise TypeError(f"{name} is {value!r}: it must be the path of a file, True or False")
    return str(user_path(value).absolute()) if isinstance(value, str | PathLike) else value


def _runtime(name: str, value: Any) -> str:
    if not isinstance(value, str):
        raise TypeError(f'{name} is {value!r}: it must be "wasi", or "" for a normal Python')
    if value not in ("", WASI):
        raise ValueError(f'{name} is {value!r}: it must be "wasi", or "" for a normal Python')
    return value


def _doubts(name: str, value: Any) -> str:
    if not isinstance(value, str) or value not in (wrong_values.RAISE, wrong_values.WARN):
        error = ValueError if isinstance(value, str) else TypeError
        raise error(f'{name} is {value!r}: it must be "raise" or "warn"')
    return value


def _gpu(name: str, value: Any) -> str:
    if value is None or value is False:
        return ""
    if not isinstance(value, str) or value.lower() not in ("", *TITLES):
        error = ValueError if isinstance(value, str) else TypeError
        raise error(f'{name} is {value!r}: it must be "opencl", "webgpu", "cuda" or None')
    return value.lower()


def _platforms(name: str, value: Any) -> tuple[str, ...]:
    from pymw.tasks import platform_names  # noqa: PLC0415  most programs never read the platforms' files

    entries = () if value is None else _several(name, value, 'strings, such as "64-bit" or "linux"', str)
    return platform_names.checked(name, entries)


def _card_memory(name: str, value: Any) -> int:
    """Return the least memory of a graphics card. Raises TypeError, ValueError."""
    size = checks.nbytes(name, value)
    if size < checks.MEGABYTE:  # meant as GB or MB, it would admit every card
        raise ValueError(
            f'{name} is {value!r}: it must be in bytes, such as 4e9, or have a unit, as in "4GB"'
        )
    return size


def _check_for_wasi(network: bool, cores: int | None, memory: int | None) -> None:
    """Check the other options of a task in the runtime. Raises ValueError for unsupported ones."""
    if network:
        raise ValueError('network=True cannot be used with runtime="wasi": its tasks have no network')
    if cores is not None and cores > 1:
        raise ValueError(f'cores={cores} cannot be used with runtime="wasi": its tasks have one thread')
    if memory is not None and memory > _WASI_MEMORY:
        raise ValueError(f'memory={memory} cannot be used with runtime="wasi": the limit there is 4 GiB')


def _count(name: str, value: Any) -> int:
    return checks.whole(name, value, 0)


def _optional_flag(name: str, value: Any) -> bool | None:
    return None if value is None else checks.flag(name, value)


def _cores(name: str, value: Any) -> int | None:
    return None if value is None else checks.whole(name, value)


def _option(default: Any, *facts: Any, **more_facts: Any) -> Any:
    """Return a field of Options. The facts are the arguments of its Declaration."""
    return dataclasses.field(default=default, metadata={"declaration": Declaration(*facts, **more_facts)})


def _of_bundle(default: Any, check: Callable[[str, Any], Any], sharing: Sharing = Sharing.EQUAL) -> Any:
    """Return a field that says what goes into the code bundle. Threads have all of it already."""
    return _option(
        default, check, Changes.CODE, sharing, Interfaces.PROCESSES, Support.NEEDLESS, is_in_bundle=True
    )


def _of_computer(default: Any, check: Callable[[str, Any], Any], acts_on: Interfaces) -> Any:
    """Return a field that says what a task needs on a stranger's computer, and has anyway on the user's."""
    return _option(default, check, Changes.HANDLING, Sharing.EQUAL, acts_on, Support.NEEDLESS)


@dataclass(frozen=True)
class Options:
    """Options of tasks: the keyword arguments of Master and Master.options.

    Attributes:
        timeout: Seconds that a task may run. None or infinity means no limit.
        retries: How often a failed task is tried again.
        priority: Tasks with a higher priority start first.
        portable: Send the function's source, for workers with other versions of Python.
        python: With portable, the versions of Python that may run the source, such as "2.7-3.12". By default,
            PyMW works them out from the source.
        modules: Modules to send or require, besides those that PyMW finds. Volunteers get all their
            variables and data files, and not only those that the task's code names.
        packages: Packages to send to volunteers, besides those that the task imports, such as "netCDF4".
        environment: A file that lists the task's packages, such as requirements.txt, uv.lock or
            environment.yml. By default, volunteers get the program's own packages. True does the same on
            generic, and False sends no packages (docs/scientists/environments.md).
        dep_funcs: With portable, the program's functions and classes that the function calls.
        files: Input files and directories for the task's current directory: a list of paths, or a mapping
            from the names in the task to paths. True, which may also be in the list, sends each call the
            files that it names (docs/scientists/files.md).
        outputs: Patterns for the files that come back from the task's directory (Future.files), such as
            "*.csv", "plots/" or "**/*.log". With True in the list, they come back in place, and besides those
            that `files=True` brings back. All other files are scratch then, as with False. Without this
            option, a call that leaves files raises DoubtError.
        in_place: Put the output files into the program's current directory, at the paths that the task wrote.
        fresh: Run the task in a new process.
        keep_process: For boinc and generic, whether a process may run further jobs of the same function, so
            that its imports and caches remain. By default, joblib's calls share processes, and so do a map's
            if they may share a job. True also lets short submits share jobs (docs/scientists/interfaces.md).
        live_output: Update future.stdout and future.stderr while the task runs.
        network: Let the task use the network on volunteers' computers. Elsewhere it always may.
        agreement: For boinc, when the results of several computers count as equal: "bitwise", "alike",
            "portable", pymw.Close(...), or your own function of two values. The default is that of
            set_boinc_args, or else "bitwise" (docs/scientists/agreement.md).
        seconds: For boinc, your estimate of the task's run time on a typical computer. This option and the
            next five take their defaults from set_boinc_args.
        memory: For boinc, the memory that the task needs. Computers with less do not get it, nor do those
            that cannot address it. Every size is a number of bytes, or a string with a unit, such as "4GB".
        disk: For boinc, the bytes that the task may write besides its result. A task that writes more fails
            only if the computer's disk runs out.
        deadline: For boinc, the seconds that a computer may keep the task before another computer gets it.
        max_result: For boinc, the largest size of the result, in bytes.
        max_error_results: For boinc, on how many computers the task may fail and still be sent to another.
            On a stock server, computers that lack a Python or memory count too.
        cores: For boinc and multicore, how many processors the task uses at once. The default is that of
            set_boinc_args, or else 1.
        runtime: For boinc and generic, "wasi" runs the task in PyMW's own Python, which computes the same
            bits on all computers (docs/scientists/wasi.md).
        gpu: For boinc, multicore and generic, give the task a GPU to itself, for "opencl", "webgpu" or "cuda"
            (docs/scientists/gpu.md).
        gpu_memory: The bytes of memory that this GPU must have.
        platforms: For boinc, the only computers that get the task: "64-bit", "linux", "windows", "macos",
            two words such as "64-bit linux", one of BOINC's names of platforms, or a list of these.
        shared_disk: For boinc and generic, run the task in the program's own Python and directory, without a
            sandbox. Only computers of `join-script --shared-disk` get it (docs/scientists/guide-cluster.md).
        doubts: With "raise", a call that is known to differ from the program's own raises DoubtError. "warn"
            returns its value with a warning (docs/scientists/what-travels.md).

    Raises:
        TypeError, ValueError: An option has a wrong type or value.
    """

    timeout: float | None = _option(
        None, checks.time_limit, Changes.HANDLING, Sharing.OWN_JOB, Interfaces.ALL
    )
    retries: int = _option(0, _count, Changes.HANDLING, Sharing.OWN_TASK, Interfaces.ALL)
    priority: float = _option(0, checks.number, Changes.HANDLING, Sharing.EQUAL, Interfaces.ALL)
    portable: bool = _of_bundle(False, checks.flag, Sharing.OWN_TASK)
    python: str = _of_bundle("", _python)
    modules: tuple[ModuleLike, ...] = _of_bundle((), _modules)
    dep_funcs: tuple[Callable[..., Any], ...] = _of_bundle((), _functions)
    files: tuple[tuple[str, str] | Literal[True], ...] = _of_bundle((), _files)
    outputs: tuple[str | Literal[True], ...] = _option(
        (),
        _outputs,
        Changes.VALUE,
        Sharing.OWN_JOB,
        Interfaces.PROCESSES,
        complaint="the option outputs needs a separate directory for each task, which threads of this "
        "program cannot have: use another interface",
    )
    fresh: bool = _option(
        False,
        checks.flag,
        Changes.HANDLING,
        Sharing.OWN_JOB,
        Interfaces.BUILT_IN_PROCESSES | Interfaces.USERS_OWN,
        Support.WARNS,
        'fresh=True has no effect on this interface, whose workers run many tasks: use "multicore"',
    )
    live_output: bool = _option(
        False,
        checks.flag,
        Changes.HANDLING,
        Sharing.EQUAL,
        Interfaces.BUILT_IN_PROCESSES | Interfaces.USERS_OWN,
        Support.WARNS,
        "live_output=True has no effect on this interface, which does not see the output of running tasks: "
        "use pymw_worker.report",
    )
    network: bool = _of_computer(False, checks.flag, Interfaces.BOINC)
    agreement: Agreement | None = _of_computer(  # noqa: RUF009  it returns a field
        None, agreement.checked, Interfaces.BOINC
    )
    seconds: float | None = _of_computer(None, checks.seconds, Interfaces.BOINC)
    memory: int | None = _of_computer(None, checks.nbytes, Interfaces.BOINC)
    disk: int | None = _of_computer(None, checks.nbytes, Interfaces.BOINC)
    deadline: float | None = _of_computer(None, checks.seconds, Interfaces.BOINC)
    max_result: int | None = _of_computer(None, checks.nbytes, Interfaces.BOINC)
    max_error_results: int | None = _of_computer(None, _count, Interfaces.BOINC)
    cores: int | None = _of_computer(None, _cores, Interfaces.BOINC | Interfaces.MULTICORE)
    runtime: str = _option(
        "",
        _runtime,
        Changes.CODE,
        Sharing.EQUAL,
        Interfaces.WITH_WORKER,
        complaint='runtime="{}" is for volunteers and for the interface "generic": leave it out here, where '
        "tasks run in the program's own Python",
    )
    packages: tuple[str, ...] = _of_computer((), _packages, Interfaces.WITH_WORKER)
    environment: str | bool | None = _of_computer(None, _environment, Interfaces.WITH_WORKER)
    in_place: bool = _option(
        False, checks.flag, Changes.HANDLING, Sharing.EQUAL, Interfaces.PROCESSES, Support.NEEDLESS
    )
    gpu: str = _option(
        "",
        _gpu,
        Changes.HANDLING,
        Sharing.EQUAL,
        Interfaces.BUILT_IN_PROCESSES,
        complaint='the option gpu is for the interfaces "boinc", "multicore" and "generic"',
    )
    gpu_memory: int | None = _option(
        None, _card_memory, Changes.HANDLING, Sharing.EQUAL, Interfaces.BUILT_IN_PROCESSES
    )
    keep_process: bool | None = _of_computer(None, _optional_flag, Interfaces.WITH_WORKER)
    platforms: tuple[str, ...] = _of_computer((), _platforms, Interfaces.BOINC)
    shared_disk: bool | Place = _option(  # noqa: RUF009  it returns a field
        False, shared_disk.checked, Changes.CODE, Sharing.EQUAL, Interfaces.WITH_WORKER, Support.NEEDLESS
    )
    doubts: str = _option(
        wrong_values.RAISE, _doubts, Changes.HANDLING, Sharing.EQUAL, Interfaces.PROCESSES, Support.NEEDLESS
    )

    def __post_init__(self) -> None:
        for name, declaration in DECLARATIONS.items():
            value = getattr(self, name)
            if value is not _DEFAULTS[name]:
                object.__setattr__(self, name, declaration.check(name, value))
        if self.gpu_memory and not self.gpu:
            raise ValueError('gpu_memory is for tasks with a GPU: set gpu="opencl", "webgpu" or "cuda"')
        if self.gpu and self.runtime:
            raise ValueError(f'gpu="{self.gpu}" cannot be used with runtime="wasi": its tasks have no GPU')
        if self.shared_disk and self.runtime:
            raise ValueError('shared_disk=True cannot be used with runtime="wasi": its tasks see no disk')
        if self.runtime:
            _check_for_wasi(self.network, self.cores, self.memory)

    @cached_property
    def _given(self) -> dict[str, Any]:
        """The options that differ from their defaults."""
        values = {name: getattr(self, name) for name in DECLARATIONS}
        return {name: value for name, value in values.items() if value != _DEFAULTS[name]}

    def _given_with(self, *facts: Changes | Sharing) -> dict[str, Any]:
        """Return the options that differ from their defaults, and declare one of these facts."""
        chosen = {}
        for name, value in self._given.items():
            declaration = DECLARATIONS[name]
            if declaration.changes in facts or declaration.sharing in facts:
                chosen[name] = value
        return chosen

    @cached_property
    def listed_files(self) -> ListedFiles:
        """The files and folders that the user has listed, as pairs of the name in the task and the path."""
        return tuple(item for item in self.files if item is not True)

    def matched_files(self) -> ListedFiles:
        """Return the listed files, with those that a pattern matches now in its place."""
        return listed_patterns.matched(self.listed_files) if self.files else ()

    @cached_property
    def sends_named_files(self) -> bool:
        """Whether each call gets the files that it names."""
        return True in self.files

    @cached_property
    def listed_outputs(self) -> tuple[str, ...]:
        """The patterns of the output files."""
        return tuple(item for item in self.outputs if item is not True)

    @cached_property
    def outputs_in_place(self) -> tuple[str, ...]:
        """The same if these files go into the program's folder; otherwise none."""
        return self.listed_outputs if self.in_place or True in self.outputs else ()

    @cached_property
    def brings_named_outputs(self) -> bool:
        """Whether the files come back that a call names for writing."""
        return self.sends_named_files and (not self.outputs or True in self.outputs)

    @cached_property
    def without_named_files(self) -> Options:
        """The same options with only the listed files."""
        return self.changed(files=self.listed_files)

    @cached_property
    def as_source(self) -> Options:
        """The same options for a function that travels as source."""
        return self.changed(portable=True)

    @cached_property
    def as_pickle(self) -> Options:
        """The same options for a function that travels as a pickle."""
        return self.changed(portable=False)

    @cached_property
    def code(self) -> tuple[Any, ...]:
        """The options that a function's code bundle depends on: tasks that differ in others share one."""
        # A module that PyMW has found has a subclass of str, and sends less than one that the user names.
        return (*self._given_with(Changes.CODE).items(), *map(type, self.modules))

    @property
    def of_value(self) -> dict[str, Any]:
        """The given options that can change a value."""
        return self._given_with(Changes.VALUE)

    @cached_property
    def value_key(self) -> tuple[bytes, ...]:
        """The parts of a task's key in a run that come from its options; () if none changes the value."""
        given = self.of_value
        # Stored runs have the patterns of output files without the option's name. No pattern has a newline.
        patterns = [b"\n" if item is True else fsencode(item) for item in given.pop("outputs", ())]
        others = [f"{name}\n{json.dumps(given[name])}".encode() for name in sorted(given)]
        return (*patterns, *others)

    @cached_property
    def job_key(self) -> dict[str, Any]:
        """The options that tasks must have in common to share a job."""
        return self._given_with(Sharing.EQUAL, Sharing.OWN_TASK)

    @cached_property
    def may_share_job(self) -> bool:
        """Whether a job may make the calls of several tasks with these options."""
        return not self._given_with(Sharing.OWN_JOB)

    @cached_property
    def may_share_task(self) -> bool:
        """Whether a task with these options may make several calls of a map."""
        return not self._given_with(Sharing.OWN_TASK, Sharing.OWN_JOB)

    def complaints(self, kind: Interfaces, support: Support) -> list[str]:
        """Return a message for each given option that interfaces of this kind refuse, or warn of."""
        return [
            DECLARATIONS[name].message(name, value)
            for name, value in self._given.items()
            if DECLARATIONS[name].support(kind) is support
        ]

    def for_worker(self, **of_interface: Any) -> WorkerOptions:
        """Return the options that the volunteers' worker reads, with those that the interface decides."""
        return WorkerOptions(
            network=self.network and not self.shared_disk,  # which needs no app version with --network
            outputs=self.listed_outputs,
            timeout=self.timeout,
            gpu=self.card,
            **of_interface,
        )

    @property
    def place(self) -> Place | None:
        """Where PyMW's worker runs a submitted task that has the option shared_disk; None for other tasks."""
        return self.shared_disk if isinstance(self.shared_disk, Place) else None

    def wish(self, calls: Sequence[str], data: Sequence[str] = (), has_run: bool = False) -> Wish | None:
        """Return that place for an arguments file, with the calls' identifiers and the data files' names."""
        if self.place is None:
            return None
        is_in_place = not self.needs_own_folder
        return Wish(**self.place._asdict(), calls=calls, data=data, is_in_place=is_in_place, has_run=has_run)

    @property
    def needs_own_folder(self) -> bool:
        """Whether a task has a separate folder even where it could run in the program's."""
        return bool(self.outputs or self.listed_files)

    @property
    def reads_originals(self) -> bool:
        """Whether a task uses the program's own files on a shared disk, and no copies."""
        return bool(self.shared_disk) and not self.needs_own_folder

    @property
    def has_effects(self) -> bool:
        """Whether a task on a project's computer can change something outside of its folder."""
        return bool(self.network or self.shared_disk)

    @property
    def card(self) -> tuple[str, int] | None:
        """The options gpu and gpu_memory, as an arguments file has them; None without a card."""
        return (self.gpu, self.gpu_memory or 0) if self.gpu else None

    def to_keep(self) -> dict[str, Any]:
        """Return the options for a run's file, except those in the code bundle. `from_kept` reads them."""
        values = {name: value for name, value in self._given.items() if not DECLARATIONS[name].is_in_bundle}
        if self.sends_named_files:  # the run's bundle lacks them
            values["files"] = True
        if self.outputs is SCRATCH:
            values["outputs"] = False
        if self.agreement is not None:
            values["agreement"] = agreement.to_text(self.agreement) or agreement.kind_of(self.agreement)
        return {
            name: value
            for name, value in values.items()
            if isinstance(value, bool | int | float | str | tuple)
        }

    @staticmethod
    def from_kept(values: Mapping[str, Any]) -> Options:
        """Read what `to_keep` has returned. An agreement that was a function is lost."""
        if isinstance(place := values.get("shared_disk"), list):
            values = {**values, "shared_disk": shared_disk.from_kept(place)}
        kept = values.get("agreement")
        if kept is None or kept == agreement.FUNCTION:
            return Options().changed(**{**values, "agreement": None})
        return Options().changed(**{**values, "agreement": agreement.from_text(kept) or kept})

    def changed(self, **changes: Any) -> Options:
        """Return a copy with some options changed. Raises TypeError (also for unknown names), ValueError."""
        unknown = sorted(changes.keys() - DECLARATIONS.keys())
        if unknown:
            raise TypeError(unknown_options.message(unknown[0], DECLARATIONS))
        if not changes.get("gpu", True):
            changes.setdefault("gpu_memory", None)
        return dataclasses.replace(self, **changes)


class TaskOptions(TypedDict, total=False):
    """The same options as users give them: for editors, which complete them, and for type checkers."""

    timeout: float | None
    retries: int
    priority: float
    portable: bool
    python: str
    modules: ModuleLike | Iterable[ModuleLike]
    dep_funcs: Callable[..., Any] | Iterable[Callable[..., Any]]
    files: bool | str | PathLike[str] | Files
    outputs: Literal[False] | str | PathLike[str] | Iterable[str | PathLike[str] | bool]
    fresh: bool
    live_output: bool
    network: bool
    agreement: Agreement | None
    seconds: float | None
    memory: float | str | None
    disk: float | str | None
    deadline: float | None
    max_result: float | str | None
    max_error_results: int | None
    cores: int | None
    runtime: str
    packages: str | Iterable[str]
    environment: str | PathLike[str] | bool | None
    in_place: bool
    gpu: str | None
    gpu_memory: float | str | None
    keep_process: bool | None
    platforms: str | Iterable[str] | None
    shared_disk: bool
    doubts: Literal["raise", "warn"]


DECLARATIONS: dict[str, Declaration] = {
    field.name: field.metadata["declaration"] for field in dataclasses.fields(Options)
}
_DEFAULTS: dict[str, Any] = {field.name: field.default for field in dataclasses.fields(Options)}
