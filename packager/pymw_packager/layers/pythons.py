"""Makes a layer with a Python, for app versions that have another version, or only a lean one."""

import re
from pathlib import Path

from pymw_platforms import Platform

from pymw_packager import cache
from pymw_packager.layers import archives, workshop
from pymw_packager.layers.store import Layer
from pymw_packager.progress import Progress
from pymw_packager.version import __version__


def layer(platform: Platform, minor: str, progress: Progress) -> tuple[Layer, str]:
    """Return the layer with the Python that `pymw-package` would embed, and its version.

    Raises PackagerError.
    """

    def pack(work: Path) -> tuple[Layer, str]:
        from pymw_packager import interpreters  # noqa: PLC0415  slow to import

        runtime = interpreters.build(platform, "auto", minor, (), work / "python", progress.say)
        title = f"packing Python {runtime.version} for {platform.name}"
        members = archives.members_of(runtime.folder)
        return archives.pack(members, work, archives.is_x86(platform), title, progress), runtime.version

    return workshop.made_once(
        cache.digest(["python", archives.FORMAT, __version__, platform.name, minor]), pack
    )


def glibc(platform: Platform) -> str | None:
    """Return the version of the C library that PyMW's Pythons for a platform bring; None if unknown."""
    pins = Path(__file__).parents[1] / "interpreters" / "conda" / "pins.txt"
    # The module that reads this file imports httpx.
    pattern = rf"^{re.escape(platform.name)} \S+ \S+/sysroot_[\w-]+?-(\d+\.\d+)-"
    match = re.search(pattern, pins.read_text(encoding="utf-8"), re.MULTILINE)
    return match[1] if match else None
