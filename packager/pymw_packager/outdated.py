"""Tells whether an app version has the worker and the launcher that this PyMW would give it.

Within a release x.y the bytes are compared, because its corrections do not change the name. The embedded
Python is left out: it also changes with the computer that builds it.
"""

import re
import zipfile
from collections.abc import Iterable
from pathlib import Path

from pymw_platforms import BROWSER, PlatformError

from pymw_packager import in_launcher, names, native_programs, releases, worker_archive
from pymw_packager.errors import PackagerError

_WORKER = re.compile(r"pymw_worker.*\.zip")
_LAUNCHER = re.compile(r"pymw_\d+\.\d+_[\w-]+(\.exe)?")


def is_outdated(platform: str, files: Iterable[Path]) -> bool:
    """Return whether an app version is from an earlier release, or its readable files differ from ours."""
    by_name = {path.name: path for path in sorted(files)}
    worker = next((path for name, path in by_name.items() if _WORKER.fullmatch(name)), None)
    launcher = next((path for name, path in by_name.items() if _LAUNCHER.fullmatch(name)), None)
    if worker is None or launcher is None:
        return False
    if (release := names.release_of(by_name)) != releases.CURRENT:
        return release < releases.CURRENT
    try:
        return _has_other_worker(worker) or (platform != BROWSER and _has_other_launcher(platform, launcher))
    except (OSError, zipfile.BadZipFile, PackagerError, PlatformError):  # check.py reports damage
        return False


def _has_other_worker(path: Path) -> bool:
    with zipfile.ZipFile(path) as archive:
        members = [name for name in archive.namelist() if _is_compared(name)]
        return {name: archive.read(name) for name in members} != _sources()


def _sources() -> dict[str, bytes]:
    return {name: text for name, text in worker_archive.sources("pymw_worker").items() if _is_compared(name)}


def _is_compared(name: str) -> bool:
    is_source = name.startswith("pymw_worker/") and name.endswith(".py")
    return is_source and name != worker_archive.PERMISSIONS  # that one has the owner's choices


def _has_other_launcher(platform: str, path: Path) -> bool:
    theirs, ours = path.read_bytes(), native_programs.launcher(platform).read_bytes()
    return in_launcher.text_in(theirs) is None or in_launcher.put(theirs, b"") != in_launcher.put(ours, b"")
