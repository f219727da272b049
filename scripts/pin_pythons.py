"""Pins the newest Pythons of conda-forge: `python scripts/pin_pythons.py`."""

import asyncio
import importlib
import itertools
from functools import partial
from typing import Any

from pymw_packager import tools
from pymw_packager.interpreters import wheels
from pymw_packager.interpreters.conda import channel, condarc
from pymw_packager.interpreters.conda.targets import (
    CONSTRAINTS,
    TARGETS,
    is_used,
    python_specs,
    virtual_packages,
)
from pymw_packager.progress import PlainProgress

MINORS = ("3.10", "3.11", "3.12", "3.13", "3.14")
# These are pinned for the platforms for which conda-forge has them already.
NEW_MINORS = ("3.15",)
# The 32-bit Windows Python of `wheels` takes only its standard library and these licences from here.
LICENSED = ("openssl", "libffi", "bzip2", "libexpat", "liblzma")
HEADING = "# Written by `python scripts/pin_pythons.py`: platform, Pythons, file, SHA-256.\n"


async def _solve(rattler: Any, gateway: Any, sources: list[str], platform: str, python: str) -> list[Any]:
    """Return the records of the packages that a Python, such as ``3.11.*``, needs."""
    subdir, system, _ = TARGETS[platform]
    no_solution = importlib.import_module("rattler.exceptions").SolverError
    solve = partial(
        rattler.solve,
        sources,
        python_specs(platform, python),
        gateway=gateway,
        platforms=[subdir, "noarch"],
        virtual_packages=virtual_packages(rattler, system),
    )
    try:
        records = await solve(constraints=CONSTRAINTS)
    except no_solution:  # the constraints only keep the download small
        records = await solve()
    return [record for record in records if is_used(platform, record.name.normalized)]


async def _newest_build(gateway: Any, sources: list[str], release: str) -> Any:
    """Return the record of the newest usual build of a release of Python, such as ``3.11.9``."""
    by_source = await gateway.query(sources, ["linux-64"], [f"python =={release}"], recursive=False)
    builds = []
    for record in itertools.chain.from_iterable(by_source):
        is_free_threaded = str(record.build).endswith("t")
        if record.file_name.endswith(".conda") and not is_free_threaded:
            builds.append(record)
    return max(builds, key=lambda record: record.timestamp)


async def _pins() -> str:
    rattler = tools.load("py-rattler", "rattler")
    gateway = rattler.Gateway()
    sources = channel.addresses(condarc.settings(), PlainProgress().say)[:1]
    solved = {
        (name, minor): await _solve(rattler, gateway, sources, name, f"{minor}.*")
        for name in TARGETS
        for minor in MINORS
    }
    for name, minor in itertools.product(TARGETS, NEW_MINORS):
        subdir, _, _ = TARGETS[name]
        releases = await gateway.query(sources, [subdir], [f"python {minor}.*"], recursive=False)
        if any(releases):
            solved[name, minor] = await _solve(rattler, gateway, sources, name, f"{minor}.*")
    for minor, release in wheels.releases().items():
        python = await _newest_build(gateway, sources, release)
        of_linux = solved["x86_64-pc-linux-gnu", minor]
        licensed = [record for record in of_linux if record.name.normalized in LICENSED]
        solved["windows_intelx86", minor] = [python, *licensed]
    users: dict[tuple[str, str, str], list[str]] = {}
    for (platform, minor), records in solved.items():
        for record in records:
            path = f"{record.subdir}/{record.file_name}"
            users.setdefault((platform, path, record.sha256.hex()), []).append(minor)
    lines = (
        f"{platform} {','.join(minors)} {path} {sha256}\n"
        for (platform, path, sha256), minors in sorted(users.items())
    )
    return HEADING + "".join(lines)


if __name__ == "__main__":
    channel.PINS.write_text(asyncio.run(_pins()), encoding="utf-8", newline="\n")
