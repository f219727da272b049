"""The archives of BOINC's client that join scripts download, in the project's folder `join`.

An archive is named by its hash, and never removed: a script that waits in a cluster's queue names it.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from pymw.errors import ProjectError
from pymw.system import files
from pymw.terminal import typed
from pymw_packager import client_archive, hashing
from pymw_packager.debian import named_mirror
from pymw_packager.errors import FetchError, MissingToolError, PackagerError

from pymw_server.embedded.layout import Layout

NAME = re.compile(r"boinc_client(?P<layout>[0-9]+)_(?P<machine>\w+)_(?P<sha256>[0-9a-f]{64})\.tar\.gz")


@dataclass(frozen=True)
class Archive:
    """An archive that the project serves. `machine` is what `uname -m` prints on its computers."""

    machine: str
    name: str
    sha256: str
    nbytes: int


def provide(layout: Layout, say: Callable[[str], None]) -> list[Archive]:
    """Return an archive for each kind of machine that can have one. Raises ProjectError if none can.

    It has the newest packages. If these cannot be fetched, it is the newest one that the project has.

    Args:
        say: Is called with each long step, and with each warning.
    """
    archives, problems = [], {}
    for machine in client_archive.ARCHITECTURES:
        try:
            archives.append(_add(layout, machine, client_archive.made(machine, say)))
        except PackagerError as error:
            earlier = _newest(layout, machine, say)
            if earlier is None:
                problems[machine] = _explained(error, layout)
                continue
            archives.append(earlier)
            if not isinstance(error, MissingToolError):  # a server without a source always uses copies
                say(f"warning: the script has the project's earlier client for {machine}, because {error}")
    if not archives:
        raise ProjectError(f"BOINC's client cannot be packed: {next(iter(problems.values()))}")
    for machine, problem in problems.items():
        say(f"warning: computers with {machine} processors cannot join: {problem}.")
    return archives


def _explained(error: PackagerError, layout: Layout) -> str:
    """Return why an archive cannot be made, and how to get it."""
    problem = str(error)
    if isinstance(error, FetchError) and named_mirror.VARIABLE not in problem:  # as for ARM on Ubuntu
        problem += f" To do without apt, {named_mirror.ADVICE}."
    return (
        f"{problem} Or run `pymw project create spare` and `pymw project join-script spare` on another "
        f"computer, and copy the directory spare/join into {typed(layout.folder)}"
    )


def _add(layout: Layout, machine: str, file: Path) -> Archive:
    """Copy an archive into the project, unless it is there, intact."""
    with files.error_context(layout.join, "written"):
        sha256 = hashing.sha256(file)
        path = layout.join / f"boinc_client{client_archive.LAYOUT}_{machine}_{sha256}.tar.gz"
        if not path.is_file() or hashing.sha256(path) != sha256:
            layout.join.mkdir(mode=0o700, exist_ok=True)
            files.write(path, hashing.pieces(file))
            files.sync_folder(layout.join)
        return Archive(machine, path.name, sha256, path.stat().st_size)


def _newest(layout: Layout, machine: str, say: Callable[[str], None]) -> Archive | None:
    """Return the project's newest intact archive for a machine; None if it has none."""
    with files.error_context(layout.join, "read"):
        paths = layout.join.glob(f"boinc_client{client_archive.LAYOUT}_{machine}_*")
        for path in sorted(paths, key=lambda path: -path.stat().st_mtime):
            if not (match := NAME.fullmatch(path.name)):
                continue
            if hashing.sha256(path) == match["sha256"]:
                return Archive(machine, path.name, match["sha256"], path.stat().st_size)
            say(f"warning: {path} is damaged: copy it again.")
    return None
