"""Turns the user's `interface` argument into an Interface."""

from __future__ import annotations

import concurrent.futures
from collections.abc import Container
from os import PathLike, fspath
from pathlib import Path
from typing import Any

from pymw.boinc import missing_project
from pymw.errors import InterfaceError
from pymw.interfaces.base import Interface
from pymw.interfaces.cores import usable
from pymw.system import interrupts

# The class of each interface, by its name, which is also that of its module. That is imported on first use.
NAMES = {
    "generic": "GenericInterface",
    "multicore": "MulticoreInterface",
    "mpi": "MPIInterface",
    "grid_simulator": "GridSimulatorInterface",
    "boinc": "BOINCInterface",
}
# The interfaces that accept a number of workers.
WITH_WORKERS = ("multicore", "generic", "mpi")


def named(name: str, *args: Any, **kwargs: Any) -> Interface:
    """Create the interface of this name with these arguments. Raises InterfaceError."""
    name = _known(name)
    created = getattr(interrupts.import_module(f"pymw.interfaces.{name}"), NAMES[name])(*args, **kwargs)
    assert isinstance(created, Interface)
    return created


def _known(name: str) -> str:
    """Return a name in NAMES, in any spelling. Raises InterfaceError that suggests what to write."""
    known = name.lower().replace("-", "_")
    if known in NAMES:
        return known
    project = name if "://" in name or Path(name).is_dir() else missing_project.as_url(name)
    if project:
        raise InterfaceError(
            f'{name} is not an interface: for a project write pymw.Master("boinc", "{project}")'
        )
    raise InterfaceError(f"unknown interface {name}; known interfaces: {', '.join(NAMES)}")


def interface(
    given: Any,
    *arguments: Any,
    max_workers: int | None = None,
    project: str | PathLike[str] | None = None,
    cores: int | None = None,
) -> Interface:
    """Return an Interface for the arguments of Master. Raises InterfaceError for an invalid interface.

    Args:
        arguments: For the interface that `given` names, or whose class it is.
        max_workers: How many tasks run at once.
        project: Its folder or URL, for "boinc".
        cores: Used by each task, so that multicore runs fewer tasks at once.
    """
    if hasattr(given, "__index__") and not isinstance(given, bool):
        given, arguments = "multicore", (given, *arguments)
    if given is None:
        given = "multicore" if project is None else "boinc"
    options: dict[str, Any] = {} if project is None else {"project_home": project}
    if max_workers is not None:
        options["num_workers"] = max_workers
    if isinstance(given, str | PathLike):
        given = fspath(given)
        if cores is not None and _known(given) == "multicore" and not arguments:
            options.setdefault("num_workers", max(1, usable() // cores))
        _check_options(_known(given), options)
        return named(given, *arguments, **options)
    if isinstance(given, type):
        return interface(given(*arguments, **options))
    if arguments or options:
        raise InterfaceError(
            f"the interface {type(given).__name__} already has its arguments: pass them where it is created"
        )
    return _adapted(given)


def is_multicore(given: Any, project: object) -> bool:
    """Return whether these arguments of Master ask for this computer's own cores."""
    from pymw.interfaces.multicore import MulticoreInterface  # noqa: PLC0415

    if given is None:
        return project is None
    if isinstance(given, str):
        return given.lower() == "multicore"
    return given is MulticoreInterface or isinstance(given, int | MulticoreInterface)


def _adapted(given: Any) -> Interface:
    """Return an Interface for an object that the program has made. Raises InterfaceError."""
    if isinstance(given, Interface):
        return _derived(given)
    if isinstance(given, concurrent.futures.Executor):
        from pymw.interfaces.executor import ExecutorInterface  # noqa: PLC0415

        return ExecutorInterface(given)
    if callable(getattr(given, "submit", None)) and not hasattr(given, "execute_task"):
        raise InterfaceError(
            f"{type(given).__module__}.{type(given).__name__} is not a concurrent.futures.Executor, so its "
            "jobs cannot be tasks. For Slurm and other batch systems, use one of Dask (dask-jobqueue), Parsl "
            "or executorlib"
        )
    from pymw.interfaces.original.interface import OriginalInterface  # noqa: PLC0415

    return OriginalInterface(given)


def _check_options(name: str, options: Container[str]) -> None:
    if "project_home" in options and name != "boinc":
        raise InterfaceError('project= is only for the interface "boinc": pymw.Master("boinc", project=...)')
    if "num_workers" in options and name not in WITH_WORKERS:
        raise InterfaceError(f"max_workers= is only for {', '.join(WITH_WORKERS)}, not for {name}")


def _derived(given: Interface) -> Interface:
    """Return the interface, in a DerivedInterface if a user's subclass has the original's methods."""
    if type(given).__module__.startswith("pymw."):
        return given
    from pymw.interfaces.original import derived  # noqa: PLC0415

    return derived.DerivedInterface(given) if derived.is_derived(given) else given
