"""Notices an installed package that was replaced on the disk after the program had imported it.

    import solver                  # 1.0
    %pip install -U solver         # the program keeps 1.0
    master.submit(solver.run)      # a new process, and a volunteer, gets 2.0

An installer writes all files of a package anew, so the file of its top-level module tells.
"""

from __future__ import annotations

import os
import sys

from pymw.system import doubts

# ruff: noqa: PTH116, PTH118, PTH120, PTH123, PTH208  each import comes here, and pathlib is slow

Stamp = tuple[int, int, int]

_imported: dict[str, tuple[str, Stamp | None]] = {}  # the file of each top-level module, and its state then
_unchecked: set[str] = set()  # imported before PyMW, and so perhaps replaced before their stamp was taken
_warnings = doubts.Doubts()


def note(name: str, path: str, is_late: bool = False) -> None:
    """Record the file of an installed top-level module; `is_late` if it was imported some time ago."""
    _imported[name] = path, _stamp(path)
    if is_late:
        _unchecked.add(name)


def warn() -> None:
    """Warn once of each loaded package that has been replaced."""
    for name, (path, stamp) in _imported.copy().items():
        module = sys.modules.get(name)
        if module is None:
            continue
        # Not getattr, which makes a lazy module load.
        version = object.__getattribute__(module, "__dict__").get("__version__")
        has_changed = _stamp(path) not in (None, stamp)
        if name in _unchecked:
            _unchecked.discard(name)
            has_changed = has_changed or (type(version) is str and _is_gone(name, version, path))
        if has_changed:
            loaded = f"{name} {version}" if type(version) is str else f"the earlier {name}"
            _warnings.warn(
                f"{name} has been installed again since the program imported it. The program still runs "
                f"{loaded}, but tasks may get the new files: restart the program or the notebook's kernel"
            )


def _stamp(path: str) -> Stamp | None:
    try:
        status = os.stat(path)
    except OSError:
        return None
    # Not the time of its last change: uv changes that when it links the file into another environment.
    return status.st_ino, status.st_size, status.st_mtime_ns


def _is_gone(name: str, version: str, path: str) -> bool:
    """Return whether a package is installed, and neither its metadata nor its code has a loaded version."""
    folder = os.path.dirname(path)
    is_package = os.path.basename(path).startswith("__init__.")  # noqa: PTH119
    try:
        site = os.path.dirname(folder) if is_package else folder
        prefix = f"{name.lower()}-"
        releases = [entry for entry in os.listdir(site) if entry.lower().startswith(prefix)]
        if not releases or any(
            entry[len(prefix) :].startswith(version.partition("+")[0]) for entry in releases
        ):
            return False
        # Some packages have one version in their code, and another in their metadata.
        sources = [os.path.join(folder, entry) for entry in os.listdir(folder)] if is_package else [path]
        for source in sources:
            if source.endswith(".py"):
                with open(source, "rb") as file:
                    if version.encode() in file.read():
                        return False
    except OSError:
        return False
    return True
