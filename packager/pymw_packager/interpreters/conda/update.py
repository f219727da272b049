"""Pins the newest Pythons of conda-forge: `python -m pymw_packager.interpreters.conda.update`."""

import asyncio
import itertools
from collections.abc import Mapping, Sequence
from typing import Any

from pymw_packager import tools
from pymw_packager.interpreters import wheels
from pymw_packager.interpreters.conda import channel
from pymw_packager.progress import PlainProgress

MINORS = ("3.10", "3.11", "3.12", "3.13", "3.14")
# These are pinned for the platforms for which conda-forge has them already.
NEW_MINORS = ("3.15",)
# The oldest C library whose loader has --argv0, which our `python` needs. The next one, 2.39, is compiled
# for x86-64-v3, which many volunteers' processors lack; this one for v2 (see `parts.GLIBC_FOLDERS`).
LINUX = ("sysroot_{subdir} 2.34.*", "libstdcxx", "libgomp")
MACOS = ("llvm-openmp",)
# BOINC's platform -> conda's, its oldest system, and the packages besides Python.
TARGETS: dict[str, tuple[str, dict[str, str], Sequence[str]]] = {
    "x86_64-pc-linux-gnu": ("linux-64", {"__glibc": "2.34", "__linux": "3.10", "__unix": "0"}, LINUX),
    "aarch64-unknown-linux-gnu": (
        "linux-aarch64",
        {"__glibc": "2.34", "__linux": "3.10", "__unix": "0"},
        LINUX,
    ),
    "windows_x86_64": ("win-64", {"__win": "10"}, ()),
    "x86_64-apple-darwin": ("osx-64", {"__osx": "10.13", "__unix": "0"}, MACOS),
    "arm64-apple-darwin": ("osx-arm64", {"__osx": "11.0", "__unix": "0"}, MACOS),
}
# ICU, which some builds of SQLite are linked to, is larger than all of Python.
CONSTRAINTS = ("icu <0",)
# fmt: off
UNUSED = (
    "_openmp_mutex", "ca-certificates", "kernel-headers_", "ld_impl_", "libedit", "libgcc-ng", "libnsl",
    "ncurses", "python_abi", "readline", "tk", "tzdata", "ucrt",
)
# fmt: on
# The 32-bit Windows Python of `wheels` takes only its standard library and these licences from here.
LICENSED = ("openssl", "libffi", "bzip2", "libexpat", "liblzma")
HEADING = (
    "# Written by `python -m pymw_packager.interpreters.conda.update`: platform, Pythons, file, SHA-256.\n"
)


def virtual_packages(rattler: Any, system: Mapping[str, str]) -> list[Any]:
    """Describe a system to the solver, by versions as in TARGETS."""
    return [
        rattler.GenericVirtualPackage(
            rattler.PackageName(name), rattler.Version(value), rattler.BuildString("0")
        )
        for name, value in system.items()
    ]


async def _solve(rattler: Any, gateway: Any, sources: list[str], platform: str, python: str) -> list[Any]:
    """Return the records of the packages that a Python, such as ``3.11.*``, needs."""
    subdir, system, more = TARGETS[platform]
    records = await rattler.solve(
        sources,
        [f"python {python}", *(spec.format(subdir=subdir) for spec in more)],
        gateway=gateway,
        platforms=[subdir, "noarch"],
        virtual_packages=virtual_packages(rattler, system),
        constraints=CONSTRAINTS,
    )
    # On Linux the program has all of CPython in it.
    unused = (*UNUSED, "libpython") if "__linux" in system else UNUSED
    return [
        record
        for record in records
        if not record.name.normalized.startswith(unused) and record.name.normalized != "vc"
    ]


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
    sources = channel.addresses(channel.conda_settings(), PlainProgress().say)[:1]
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
