"""Makes a layer with a Python, for app versions that have another version, or only a lean one."""

from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from pymw_platforms import Platform

from pymw_packager import cache
from pymw_packager.executables.missing_libraries import libraries_among
from pymw_packager.interpreters import expected_libraries
from pymw_packager.interpreters.conda import channel, unpinned
from pymw_packager.layers import archives, workshop
from pymw_packager.layers.store import Layer
from pymw_packager.progress import Progress
from pymw_packager.version import __version__


class PythonLayer(NamedTuple):
    """A layer with a Python, its version, and the file names of its shared libraries."""

    layer: Layer
    version: str
    libraries: Sequence[str]


def layer(platform: Platform, minor: str, progress: Progress) -> PythonLayer:
    """Return the layer with the Python that `pymw-package` would embed. Raises PackagerError."""

    def pack(work: Path) -> tuple[Layer, dict[str, object]]:
        from pymw_packager import interpreters  # noqa: PLC0415  slow to import

        runtime = interpreters.build(platform, "auto", minor, (), work / "python", progress.say)
        title = f"packing Python {runtime.version} for {platform.name}"
        members = archives.members_of(runtime.folder)
        packed = archives.pack(members, work, archives.is_x86(platform), title, progress)
        return packed, {"version": runtime.version, "libraries": libraries_among(members, platform)}

    # Without the user's permission there are no such hashes, so the cache gives no unpinned Python either.
    hashes = [pin.sha256 for pin in unpinned.files(platform.name, minor, progress.say)]
    key = cache.digest(["python with libraries", archives.FORMAT, __version__, platform.name, minor, *hashes])
    packed, facts = workshop.made_once(key, pack)
    return PythonLayer(packed, facts["version"], facts["libraries"])


def usual_libraries(platform: Platform, minor: str) -> set[str]:
    """Return the libraries that a Python should have, for one that has not been made or described."""
    names = set(expected_libraries.of(platform.system))
    if platform.system == "windows":
        names |= {f"python{minor.replace('.', '')}.dll", "vcruntime140.dll"}
    return names


def glibc(platform: Platform) -> str | None:
    """Return the version of the C library that PyMW's Pythons for a platform bring; None if unknown."""
    for pins in channel.pinned(platform.name).values():
        return channel.glibc_in(pins)  # all Pythons of a platform have the same
    return None
