"""Builds runtimes for the 64-bit platforms from conda-forge's Pythons.

On Linux the C library and its loader travel along, so that the runtime needs only a kernel.
"""

from collections.abc import Callable, Sequence
from pathlib import Path

from pymw_platforms import Platform

from pymw_packager.interpreters import contents, library, requirements, runtime
from pymw_packager.interpreters.conda.parts import Parts, usual_minor


def assemble(
    platform: Platform,
    minor: str | None,
    pip_arguments: Sequence[str],
    tree: Path,
    progress: Callable[[str], None],
    *,
    lean: bool = False,
) -> str:
    """Put a Python into a folder and return its version.

    Args:
        platform: one of the five that conda-forge has.
        minor: the requested version; None: the running Python's if it is available, else the newest.
        pip_arguments: pip's arguments that name packages for the tasks.
        tree: an empty folder.
        progress: called with each step, in a few words.
        lean: leave out `contents.NOT_LEAN`.

    Raises:
        InterpreterError: this version is not pinned.
        FetchError: a file cannot be fetched, or has the wrong hash.
    """
    minor = minor or usual_minor(platform, progress)
    parts = Parts(platform, minor, progress)
    progress(f"taking Python {parts.version} for {platform.name} from conda-forge")
    parts.install(tree, lean=lean)
    modules = parts.modules | library.time_zones()
    if lean and platform.system == "windows":
        modules = contents.without(modules, contents.UNIX_ONLY)
    library.write(
        modules, minor, tree / runtime.layout(platform.system, minor).library, progress, is_lean=lean
    )
    runtime.mark_library(tree, platform.system, minor)
    prefix = runtime.prefix(tree, platform, minor)
    requirements.install(platform, parts.version, pip_arguments, prefix, progress, glibc=parts.glibc)
    parts.install_libraries(tree, lean=lean)
    return parts.version
