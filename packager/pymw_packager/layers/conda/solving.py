"""Chooses the archives of conda-forge for one platform. The solver, rattler, never uses the network."""

import asyncio
import shutil
import time
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, suppress
from importlib import import_module
from pathlib import Path
from typing import Any

import zstandard
from pymw_platforms import Platform
from pymw_worker.system import durable

from pymw_packager import cache, tools
from pymw_packager.errors import FormatError, NotOfferedError, NoWheelError, UsageError
from pymw_packager.interpreters.conda import channel, targets
from pymw_packager.interpreters.conda.channel import Pin
from pymw_packager.layers import store, workshop
from pymw_packager.layers.conda.request import CondaRequest
from pymw_packager.layers.outage import Outage

# These programs use the volunteer's C library: as old a one as wheels may ask for.
_GLIBC = "2.28"
_FRESH_SECONDS = 3600.0  # for which a downloaded list of packages is used
_LONGEST_REASON = 400  # characters

Say = Callable[[str], None]


def archives(request: CondaRequest, platform: Platform, minor: str, outage: Outage, say: Say) -> list[Pin]:
    """Return the archives of an environment with its Python.

    Raises:
        NoWheelError: they don't exist for this platform.
        UsageError: a spec is invalid.
        FetchError: the channel does not answer.
    """
    if platform.name not in targets.TARGETS:
        raise NoWheelError(f"conda-forge has no packages for {platform.name}.")
    subdir = targets.TARGETS[platform.name][0]
    exact = [Pin(*archive) for archive in request.archives.get(subdir, ())]
    if any(pin.package == "python" and pin.version.startswith(f"{minor}.") for pin in exact):
        return exact
    if request.is_locked:
        raise NoWheelError(f"the lock file has no Python {minor} for {subdir}{request.remedy}.")
    specs = [f"python {minor}.*", *request.specs, *request.specs_by_subdir.get(subdir, ())]
    problem = f"conda-forge has no solution for Python {minor} on {platform.name}"
    try:
        return _solved(specs, [*request.pins, *request.preferred], platform, outage, say)
    except NoWheelError as error:
        failure = error
    if request.preferred:  # the planner warns of each version that differs
        with suppress(NoWheelError):
            return _solved(specs, request.pins, platform, outage, say)
    raise NoWheelError(f"{problem}: {failure}{request.remedy}.")


def _solved(
    specs: Sequence[str], constraints: Sequence[str], platform: Platform, outage: Outage, say: Say
) -> list[Pin]:
    """Return the solver's choice, which is remembered. Raises NoWheelError with only the solver's words."""
    key = cache.digest(["conda", platform.name, *specs, "constraints", *constraints])
    if remembered := store.recall(key):
        return [Pin(*pin) for pin in remembered]
    subdir, system, _ = targets.TARGETS[platform.name]
    if "__glibc" in system:
        system = {**system, "__glibc": _GLIBC}
    say(f"choosing conda's packages for {platform.name}")
    with outage.watching(), channel.Mirror(say) as mirror:
        pins = solution(mirror, subdir, system, specs, constraints, say)
    store.remember(key, pins)
    return pins


def solution(
    mirror: channel.Mirror,
    subdir: str,
    system: Mapping[str, str],
    specs: Sequence[str],
    constraints: Sequence[str],
    say: Say,
) -> list[Pin]:
    """Return the solver's choice among a mirror's archives. Raises as `archives`."""
    rattler = tools.load("py-rattler", "rattler", say)
    errors = import_module("rattler.exceptions")
    with workshop.folder() as work:
        lists = {name: _package_list(mirror, name, work) for name in (subdir, "noarch")}
        try:
            with ThreadPoolExecutor(1) as thread:  # a notebook's own event loop is running in this one
                return thread.submit(_solve, rattler, lists, specs, constraints, system).result()
        except errors.InvalidMatchSpecError as error:
            raise UsageError(f"{' '.join(specs)}: {_reason(error)}.") from error
        except errors.SolverError as error:
            raise NoWheelError(_reason(error)) from error


def _solve(
    rattler: Any,
    lists: Mapping[str, Path],
    specs: Sequence[str],
    constraints: Sequence[str],
    system: Mapping[str, str],
) -> list[Pin]:
    with ExitStack() as stack:  # the files must be closed before their folder is removed
        sources = []
        for subdir, file in lists.items():
            try:
                source = rattler.SparseRepoData(rattler.Channel(channel.NAME), subdir, file)
            except OSError as error:
                raise FormatError(f"conda-forge's list for {subdir} is damaged: {_reason(error)}.") from error
            sources.append(stack.enter_context(closing(source)))
        virtual = targets.virtual_packages(rattler, system)
        solution = rattler.solve_with_sparse_repodata(
            specs, sources, virtual_packages=virtual, constraints=constraints
        )
        records = asyncio.run(solution)
    if unhashed := [record.file_name for record in records if not record.sha256]:
        raise NoWheelError(f"it lists no SHA-256 of {unhashed[0]}")
    return sorted(Pin(f"{record.subdir}/{record.file_name}", record.sha256.hex()) for record in records)


def _package_list(mirror: channel.Mirror, subdir: str, work: Path) -> Path:
    """Write the channel's `repodata.json` of a subdir into a folder. It is cached in compressed form."""
    file = work / f"{subdir}.json"
    key = cache.digest([*mirror.addresses, subdir, str(mirror.only_https)])
    cached = store.folder() / f"{key}.json.zst"
    if not cached.exists() or not 0 <= time.time() - cached.stat().st_mtime < _FRESH_SECONDS:
        try:
            mirror.save(f"{subdir}/repodata.json.zst", file)
        except NotOfferedError:  # simple mirrors have only the plain file
            mirror.save(f"{subdir}/repodata.json", file)
            return file
        durable.rename(file, cached)
    try:
        with zstandard.open(cached, "rb") as source, file.open("wb") as target:
            shutil.copyfileobj(source, target)
    except zstandard.ZstdError as error:
        cached.unlink()
        raise FormatError(f"conda-forge's list for {subdir} is damaged: {error}.") from error
    return file


def _reason(error: Exception) -> str:
    return " ".join(str(error).split())[:_LONGEST_REASON].rstrip(".")
