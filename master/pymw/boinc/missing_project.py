"""Explains that a directory is not a project.

The likeliest cause is another current directory. A new project would then be a second one, with other keys
and without volunteers, so that advice comes last, and only if there is no project nearby.
"""

from __future__ import annotations

import os
import re
import sys
from collections.abc import Iterator
from contextlib import suppress
from itertools import islice
from pathlib import Path

from pymw_packager import project_paths

from pymw.terminal import typed, visible

_MOST_ENTRIES = 200  # of one directory; it may hold a million data files
# A path has lost one slash of "://". Without a scheme, a single dot may well be in a directory's name.
_URL = re.compile(
    r"([a-z]{2,}:/+(?P<rest>.+))"
    r"|([\w.-]{2,}:[0-9]+|localhost|([\w-]+\.){2,}[\w-]+|[\w-]+\.[a-z]{2,}(?=/))(/.*)?",
    re.IGNORECASE,
)


def as_url(typed: str) -> str:
    """Return the URL that the user probably means by this text; "" if it looks like a directory."""
    match = _URL.fullmatch(typed)
    if match is None or os.path.lexists(typed.partition("/")[0]):
        return ""
    scheme = "https" if typed.lower().startswith("https:") else "http"
    return visible(f"{scheme}://{(match['rest'] or typed).rstrip('/')}/")


def message(folder: Path, takes_url: bool = False) -> str:
    """Return where a project was looked for, and where it probably is.

    Args:
        folder: As the user gave it.
        takes_url: Whether the user may give a URL instead.
    """
    place = Path(os.path.abspath(folder))  # noqa: PTH100  it removes "..", and leaves links
    exists = os.path.lexists(place)
    lack = f"{place} is not a PyMW project: it has no {project_paths.SETTINGS}"
    if not exists:
        lack = f"the directory {place} does not exist"
    if url := as_url(folder.as_posix()):
        if takes_url:
            return f"{lack}: if you mean a URL, begin it with http:// or https://, as in {url}"
        return f"{lack}: this command takes no URL, so run it on the server, with the project's directory"
    if project := next(filter(_is_project, _nearby(folder, place)), None):
        return f"{lack}, but {visible(str(project))} is a project: if you mean that one, give its path"
    remedy = "check the path"
    if not folder.is_absolute():
        remedy = "change to the directory in which you created the project, or give its full path"
    if exists:
        return f"{lack}; {remedy}"
    return f"{lack}: {remedy}. If you have no project yet, `pymw project create {typed(folder)}` creates one"


def _nearby(folder: Path, place: Path) -> Iterator[Path]:
    """Yield the directories that the user may have meant, the likeliest first."""
    yield from place.parents  # the user is inside the project
    if not folder.is_absolute():
        script = Path(os.path.abspath(sys.argv[0] if sys.argv else "")).parent  # noqa: PTH100
        home = Path(os.path.expanduser("~"))  # noqa: PTH111  Path.home raises an error without one
        for start in (script, *Path.cwd().parents, *_entries(Path.cwd()), home):
            yield Path(os.path.normpath(start / folder))
    yield from _entries(place)
    yield from _entries(place.parent)  # the name is misspelt


def _entries(folder: Path) -> list[Path]:
    with suppress(OSError), os.scandir(folder) as entries:
        return sorted(Path(entry.path) for entry in islice(entries, _MOST_ENTRIES))
    return []


def _is_project(folder: Path) -> bool:
    return os.path.isfile(folder / project_paths.SETTINGS)  # noqa: PTH113  Path's raises an error without permission
