"""The runtime that computes the same bits on every computer: CPython for WASI as a program.

platforms/wasi/README.md says why the bits agree, and describes these steps:

    sources -> module (WebAssembly) -> native program for each platform
                                    -> library.zip, the same for all

Each is built once and kept in the user's cache. This file imports little, for programs that only ask.
"""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

from pymw_packager.wasi.facts import PYTHON

if TYPE_CHECKING:
    from pymw_packager.progress import Progress

__all__ = ["PYTHON", "program"]


def program(
    platform_name: str | None = None, progress: Progress | None = None, packages: tuple[str, ...] = ()
) -> Path:
    """Return the runtime's program for a platform, with `library.zip` beside it, from the cache or built.

    Args:
        platform_name: BOINC's name of the platform; None for this computer's.
        progress: shows the steps of a build, which takes minutes.
        packages: those of `facts.PACKAGES` to build in.

    Raises:
        PackagerError: it cannot be built.
    """
    from pymw_platforms import load, this_host  # noqa: PLC0415

    from pymw_packager.errors import UsageError  # noqa: PLC0415
    from pymw_packager.progress import Progress  # noqa: PLC0415
    from pymw_packager.wasi import native, runtime  # noqa: PLC0415

    platform = load(platform_name) if platform_name else this_host()
    if platform is None:
        raise UsageError("the wasi runtime has no program for this kind of computer.")
    return runtime.folder(platform, packages, progress or Progress()) / native.program_name(platform)
