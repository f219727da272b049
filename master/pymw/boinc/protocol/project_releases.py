"""Which releases of PyMW a project runs.

A job goes only to a server and an app version of its program's release, or of a later one. Each server keeps
a job from the app versions that are older than `Job.release`. The program compares the releases, too, but
only to tell its user (interfaces/boinc/release_check.py).
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass, field

from pymw_packager import releases
from pymw_packager.releases import Release

# Of a request for pymw.json or the status: an embedded project describes what it offers to this release.
HEADER = "PyMW-Release"
_FOLDER = re.compile(r"[\w.+-]{1,200}", re.ASCII)


@dataclass(frozen=True)
class ProjectReleases:
    """The releases of a project's server and app versions.

    Attributes:
        server: that of the server.
        app_versions: that of the newest app version of each kind, by its folder's name: PLATFORM,
            PLATFORM__wasi or PLATFORM__PLAN_CLASS.
        renewing: the folders' names for which the server is building a newer app version.
    """

    server: Release = releases.CURRENT
    app_versions: Mapping[str, Release] = field(default_factory=dict)
    renewing: frozenset[str] = frozenset()


def parse_app_releases(content: object) -> dict[str, Release]:
    """Read the field app_releases of pymw.json. Raises ValueError."""
    if not isinstance(content, dict) or not all(map(_FOLDER.fullmatch, content)):
        raise ValueError("has app_releases that do not name app versions")
    return {folder: releases.parse(release) for folder, release in content.items()}
