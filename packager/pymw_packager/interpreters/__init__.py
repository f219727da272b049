"""Builds embedded Pythons from one of several sources.

    conda      64-bit Linux, Windows and macOS: conda-forge's Python; on Linux with its C library
    wheels     32-bit Windows: CPython's own files, out of a wheel
    debian     32-bit Linux, or any other: the packages of Debian or Ubuntu, with their C library
    freeze     this host: the running Python, by PyInstaller
    archive    any platform: a folder or archive that the user names

Each puts its Python into a folder in the layout of `runtime`; `requirements` adds packages for the tasks.
"""

from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path

from pymw_platforms import Platform

from pymw_packager.errors import UsageError
from pymw_packager.interpreters.runtime import Runtime, staged
from pymw_packager.user_path import user_path

__all__ = ["Runtime", "build"]


def build(
    platform: Platform,
    source: str,
    python_version: str | None,
    requirements: Sequence[str],
    destination: Path,
    progress: Callable[[str], None],
    *,
    lean: bool = False,
) -> Runtime:
    """Build a runtime for a platform.

    Args:
        platform: the platform on which it will run.
        source: ``auto`` (the platform's usual one), ``debian``, ``freeze``, or a folder or archive.
        python_version: the requested minor version, such as ``3.11``; None: the source's choice.
        requirements: pip's arguments that name packages for the tasks.
        destination: the new folder; it appears when it is complete.
        progress: called with each step, in a few words.
        lean: leave out what tasks seldom need; only for PyMW's own sources.

    Raises:
        PackagerError: one sentence that says what is wrong and what to do.
    """
    # They import all that installs packages, which commands that build nothing do without.
    from pymw_packager.interpreters import archive, debian, freeze, library, package_imports, wheels  # noqa: PLC0415
    from pymw_packager.interpreters.conda import assembly  # noqa: PLC0415

    sources: dict[str, Callable[..., str]] = {"debian": debian.assemble, "freeze": freeze.assemble}
    if source == "debian" and platform.system != "linux":
        raise UsageError(f"--interpreter debian is only for Linux, not for {platform.name}; leave it out.")
    if source == "auto":
        source = platform.interpreter
        sources |= {"conda": assembly.assemble, "wheels": wheels.assemble}
    assemble = sources.get(source) or partial(archive.assemble, user_path(source))
    if lean and (source == "freeze" or source not in sources):
        raise UsageError(
            "--lean works only with a Python that PyMW fetches itself, but the one for "
            f"{platform.name} has another source; leave out --lean."
        )
    assemble = partial(assemble, lean=True) if lean else assemble
    with staged(destination) as tree:
        version = assemble(platform, python_version, requirements, tree, progress)
        if lean:
            for folder in tree.glob("[Ll]ib/**/*-packages"):
                package_imports.require_importable(folder)
                for note in package_imports.notes(folder):
                    progress(note)
    runtime = Runtime(destination, platform.python, version)
    if python_version is None and runtime.minor != library.RUNNING:
        # Each source takes the running Python's version if it has that.
        better_source = _source_with(library.RUNNING, platform)
        progress(
            f"note: {platform.name} gets Python {runtime.minor}, but this is Python {library.RUNNING}: "
            f"submit functions with portable=True, or build with {better_source} for a "
            f"Python {library.RUNNING}"
        )
    return runtime


def _source_with(minor: str, platform: Platform) -> str:
    """Return the option or variable that gives a platform the running Python's minor version."""
    from pymw_packager.interpreters.conda import channel, unpinned  # noqa: PLC0415  slow to import

    if minor in channel.pinned(platform.name):
        return "--interpreter auto"
    if unpinned.may_exist(platform.name, minor) and not unpinned.is_allowed():
        return f"the variable {unpinned.VARIABLE}=1"
    if platform.is_this_host():
        return "--interpreter freeze"
    return "--interpreter PATH"
