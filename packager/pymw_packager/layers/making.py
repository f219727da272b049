"""Makes the layers of one platform, and remembers them: a program that starts again needs no index."""

# A program that starts again should not wait for the modules that make layers.
# ruff: noqa: PLC0415

import os
import tempfile
import time
import zipfile
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import partial
from importlib import metadata
from pathlib import Path
from typing import NamedTuple

from packaging.utils import canonicalize_name, canonicalize_version
from packaging.version import InvalidVersion, Version
from pymw_platforms import Platform

from pymw_packager import cache
from pymw_packager.errors import NoWheelError
from pymw_packager.layers import store
from pymw_packager.layers.store import Layer
from pymw_packager.layers.wanted import NO_LICENCE, NOT_PUBLIC, Wanted, is_open
from pymw_packager.names import PYMW
from pymw_packager.version import __version__

_NO_WHEEL_SECONDS = 3600.0  # for which it is believed that the index lacks a wheel

Say = Callable[[str], None]


class Made(NamedTuple):
    """Layers of one platform.

    Attributes:
        versions: of the packages in them, and of the requested ones that the Python has, by name.
        withheld: why a package does not travel, by name.
        for_pip: the versions in a conda environment by pip's names, which may differ from conda's.
    """

    layers: Sequence[Layer] = ()
    versions: Mapping[str, str] = {}
    withheld: Mapping[str, str] = {}
    for_pip: Mapping[str, str] = {}


def python(wanted: Wanted, platform: Platform, minor: str, say: Say) -> Made:
    """Return the layer with the wanted conda environment, or else with the Python of an app version.

    Raises as `packages`.
    """

    def make(work: Path) -> Made:
        from pymw_packager import earlier_builds, interpreters
        from pymw_packager.layers import archives, conda

        if not wanted.conda:
            runtime = interpreters.build(platform, "auto", minor, (), work / "python", say)
            say(f"packing Python {runtime.version} for {platform.name}")
            return Made([archives.pack(runtime.folder, platform)], {"python": runtime.version})
        versions = conda.install(wanted, platform, minor, work / "conda", say)
        say(f"packing {len(versions)} packages of conda-forge for {platform.name}")
        layer = archives.pack(work / "conda", platform)
        return Made([layer], versions, for_pip=earlier_builds.versions_in_runtime(work))

    return _remembered([platform.name, minor, wanted.conda, wanted.conda_pins], make)


def packages(wanted: Wanted, platform: Platform, version: str, built_in: Mapping[str, str], say: Say) -> Made:
    """Return the packages for a Python of this version, which already has those of `built_in`.

    Raises:
        NoWheelError: a package does not exist for the platform.
        PackagerError: the index does not answer, or the disk is full.
    """
    # With another index, a name may mean another package.
    settings = sorted(item for item in os.environ.items() if item[0].startswith("PIP_"))
    named = wanted.named if wanted.named is None else sorted(wanted.named)
    request = wanted.key, wanted.arguments, sorted(wanted.versions.items()), named, sorted(wanted.withheld)
    causes = [platform.name, version, request, sorted(built_in.items()), settings]
    make = partial(_packages, wanted, platform, version, built_in, say)
    return _remembered(None if wanted.key is None else causes, make)


def _remembered(causes: object, make: Callable[[Path], Made]) -> Made:
    """Return what was made before, or call `make` with an empty folder.

    Args:
        causes: all that the result depends on; None if it may change at any time.
    """
    key = cache.digest([__version__, repr(causes)])
    known = None if causes is None else store.recall(key)
    if isinstance(known, dict) and 0 <= time.time() - known["time"] < _NO_WHEEL_SECONDS:
        raise NoWheelError(known["error"])
    if isinstance(known, list) and all(Layer(*layer).use() for layer in known[0]):
        return Made([Layer(*layer) for layer in known[0]], *known[1:])
    store.sweep()
    try:
        with tempfile.TemporaryDirectory(prefix="pymw-layer-") as work:
            made = make(Path(work))
    except NoWheelError as error:
        store.remember(key, {"time": time.time(), "error": str(error)})
        raise
    store.remember(key, made)
    return made


def _packages(
    wanted: Wanted, platform: Platform, version: str, built_in: Mapping[str, str], say: Say, work: Path
) -> Made:
    from pymw_packager.interpreters import requirements, wheel_metadata
    from pymw_packager.layers import archives

    # A stated file has its own versions.
    fixed = wanted.preferred if wanted.named is None else wanted.versions
    pins = {name: f"=={number}" for name, number in _for_pip(fixed)}
    pins[PYMW] = _empty_wheel(PYMW, __version__, work)
    for name, number in _for_pip(built_in) if wanted.conda else ():
        if wanted.versions.get(name, number) == number:
            pins[name] = _empty_wheel(name, number, work)
    # With extras, pip ignores an address in a constraint, but finds the empty wheel in its folder.
    lines = [f"--find-links {work.as_uri()}", *(name + pin for name, pin in pins.items())]
    (work / "versions.txt").write_text("\n".join(lines), "utf-8")
    arguments = [*wanted.arguments, "-c", str(work / "versions.txt")]
    public = set[tuple[str, str]]()
    sent, versions, withheld = [], {}, {}
    for wheel in requirements.fetch(platform, version, arguments, work, say, public=public):
        with wheel_metadata.opened(wheel) as package:
            name, number = str(canonicalize_name(package.name)), package.version
            why = _why_withheld(name, package, wanted, (name, canonicalize_version(number)) in public)
        if name == PYMW:
            continue
        if built_in.get(name) == number:
            versions[name] = number
        elif why:
            withheld[name] = why
        else:
            versions[name] = number
            sent.append(wheel)
    return Made(list(archives.of_wheels(sent, platform, say)), versions, withheld)


def _for_pip(versions: Mapping[str, str]) -> Iterator[tuple[str, str]]:
    """Yield the names and versions that pip can read: conda also has versions such as ``9e``."""
    for name, number in versions.items():
        with suppress(InvalidVersion):
            Version(number)
            yield name, number


def _empty_wheel(name: str, number: str, folder: Path) -> str:
    """Return a constraint that gives pip an empty wheel for a package that it must not fetch."""
    stem = f"{name.replace('-', '_')}-{Version(number)}"
    wheel = folder / f"{stem}-py3-none-any.whl"
    with zipfile.ZipFile(wheel, "w") as archive:
        archive.writestr(
            f"{stem}.dist-info/METADATA", f"Metadata-Version: 2.1\nName: {name}\nVersion: {number}\n"
        )
        archive.writestr(f"{stem}.dist-info/WHEEL", "Wheel-Version: 1.0\n")
    return f" @ {wheel.as_uri()}"


def _why_withheld(name: str, package: metadata.Distribution, wanted: Wanted, is_public: bool) -> str:
    """Return why volunteers, who can read all that they get, must not get a package; "" if they may."""
    if wanted.named is None or name in wanted.named:
        return ""
    return wanted.withheld.get(name) or (
        NOT_PUBLIC if not is_public else "" if is_open(package) else NO_LICENCE
    )
