"""Makes the layers of one platform, and remembers them: a program that starts again needs no index."""

import os
import tempfile
import time
from collections.abc import Callable, Mapping, Sequence
from importlib import metadata
from pathlib import Path
from typing import NamedTuple

from packaging.utils import canonicalize_name, canonicalize_version
from pymw_platforms import Platform

from pymw_packager import cache
from pymw_packager.errors import NoWheelError
from pymw_packager.layers import store
from pymw_packager.layers.store import Layer
from pymw_packager.layers.wanted import NO_LICENCE, NOT_PUBLIC, Wanted, is_open
from pymw_packager.version import __version__

_NO_WHEEL_SECONDS = 3600.0  # for which it is believed that the index lacks a wheel


class Packages(NamedTuple):
    """The packages of a platform.

    Attributes:
        layers: with those that the Python lacks.
        versions: of all that the task gets, by name.
        withheld: why a package does not travel, by name.
    """

    layers: list[Layer]
    versions: dict[str, str]
    withheld: dict[str, str]


def python(platform: Platform, minor: str, say: Callable[[str], None]) -> tuple[Layer, str]:
    """Return the layer with the Python that an app version would have, and its full version.

    Raises:
        PackagerError: no source has it.
    """
    key = cache.digest(["python", __version__, platform.name, minor])
    if (known := store.recall(key)) and Layer(*known[0]).use():
        return Layer(*known[0]), known[1]
    from pymw_packager import interpreters  # noqa: PLC0415  slow to import
    from pymw_packager.layers import archives  # noqa: PLC0415

    with tempfile.TemporaryDirectory(prefix="pymw-layer-") as work:
        runtime = interpreters.build(platform, "auto", minor, (), Path(work, "python"), say)
        say(f"packing Python {runtime.version} for {platform.name}")
        made = archives.pack(runtime.folder, platform), runtime.version
    store.remember(key, made)
    return made


def conda(
    specs: Sequence[str], platform: Platform, minor: str, say: Callable[[str], None]
) -> tuple[Layer, dict[str, str], dict[str, str]]:
    """Return the layer with a conda environment, and the versions in it: by conda's names, and by pip's.

    Raises as `packages`.
    """
    key = cache.digest(["conda-forge", __version__, platform.name, minor, *specs])
    if (known := store.recall(key)) and Layer(*known[0]).use():
        return Layer(*known[0]), known[1], known[2]
    from pymw_packager.earlier_builds import versions_in_runtime  # noqa: PLC0415  slow to import
    from pymw_packager.layers import archives, conda  # noqa: PLC0415

    with tempfile.TemporaryDirectory(prefix="pymw-layer-") as work:
        versions = conda.install(specs, platform, minor, Path(work, "conda"), say)
        say(f"packing {len(versions)} packages of conda-forge for {platform.name}")
        made = archives.pack(Path(work, "conda"), platform), versions, versions_in_runtime(Path(work))
    store.remember(key, made)
    return made


def packages(
    wanted: Wanted, platform: Platform, version: str, built_in: Mapping[str, str], say: Callable[[str], None]
) -> Packages:
    """Return the packages for a Python of this version, which already has those of `built_in`.

    Raises:
        NoWheelError: a package does not exist for the platform.
        PackagerError: the index does not answer, or the disk is full.
    """
    settings = sorted(item for item in os.environ.items() if item[0].startswith("PIP_"))
    named = wanted.named if wanted.named is None else sorted(wanted.named)
    request = wanted.key, wanted.arguments, sorted(wanted.versions.items()), named, sorted(wanted.withheld)
    key = cache.digest(
        [__version__, platform.name, version, repr((request, sorted(built_in.items()), settings))]
    )
    known = None if wanted.key is None else store.recall(key)
    if isinstance(known, dict) and 0 <= time.time() - known["time"] < _NO_WHEEL_SECONDS:
        raise NoWheelError(known["error"])
    if isinstance(known, list) and all(Layer(*layer).use() for layer in known[0]):
        return Packages([Layer(*layer) for layer in known[0]], *known[1:])
    store.sweep()
    try:
        with tempfile.TemporaryDirectory(prefix="pymw-packages-") as work:
            made = _made(wanted, platform, version, built_in, Path(work), say)
    except NoWheelError as error:
        store.remember(key, {"time": time.time(), "error": str(error)})
        raise
    store.remember(key, made)
    return made


def _made(
    wanted: Wanted,
    platform: Platform,
    version: str,
    built_in: Mapping[str, str],
    work: Path,
    say: Callable[[str], None],
) -> Packages:
    from pymw_packager.interpreters import requirements  # noqa: PLC0415  slow to import
    from pymw_packager.layers import archives  # noqa: PLC0415

    arguments = list(wanted.arguments)
    if wanted.named is not None or wanted.conda:  # other files have their own, perhaps with hashes
        versions = {**(built_in if wanted.conda else {}), **wanted.versions}
        pins = "".join(f"{name}=={number}\n" for name, number in versions.items())
        (work / "versions.txt").write_text(pins, encoding="utf-8")
        arguments += ["-c", str(work / "versions.txt")]
    public = set[tuple[str, str]]()
    sent, made = [], Packages([], {}, {})
    for wheel in requirements.fetch(platform, version, arguments, work, say, public=public):
        (package,) = metadata.distributions(path=[str(wheel)])
        name, number = str(canonicalize_name(package.name)), package.version
        if built_in.get(name) == number:
            made.versions[name] = number
        elif why := _why_withheld(name, package, wanted, (name, canonicalize_version(number)) in public):
            made.withheld[name] = why
        else:
            made.versions[name] = number
            sent.append(wheel)
    made.layers.extend(archives.of_wheels(sent, platform, say))
    return made


def _why_withheld(name: str, package: metadata.Distribution, wanted: Wanted, is_public: bool) -> str:
    """Return why volunteers, who can read all that they get, must not get a package; "" if they may."""
    if wanted.named is None or name in wanted.named:
        return ""
    return wanted.withheld.get(name) or (
        NOT_PUBLIC if not is_public else "" if is_open(package) else NO_LICENCE
    )
