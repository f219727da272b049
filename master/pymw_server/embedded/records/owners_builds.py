"""Which usual platforms a server builds beside the app versions that the project's owner has built.

An owner's build replaces only its own platform. But if it offers tasks something that a usual build lacks,
such tasks would fail on every platform that the server adds. Then the server adds none.
"""

from __future__ import annotations

import sqlite3
from dataclasses import dataclass

from pymw_packager import launcher_config, names, task_keys
from pymw_packager.errors import PackagerError
from pymw_packager.layers import targets
from pymw_platforms import PlatformError, load

from pymw_server.embedded.layout import Layout
from pymw_server.embedded.records import app_versions, packaging
from pymw_server.embedded.records.app_versions import AppVersion
from pymw_server.embedded.settings import Settings

_OUTDATED = "is from another release of PyMW"


@dataclass(frozen=True)
class _Obstacle:
    """An owner's app version, and how it differs from a usual one, as in "has packages"."""

    version: AppVersion
    difference: str


def buildable(db: sqlite3.Connection, layout: Layout) -> list[str]:
    """Return the platforms that the server builds when they are needed."""
    return [] if _obstacle(db, layout) else _missing(db, layout)


def explanation(db: sqlite3.Connection, layout: Layout, settings: Settings) -> str:
    """Return which usual platforms the server does not build, why, and how to get them; "" for none."""
    missing = _missing(db, layout)
    obstacle = _obstacle(db, layout) if missing else None
    if obstacle is None:
        return ""
    number = names.version_text(obstacle.version.version_num)
    command = packaging.command(db, layout, settings, missing)
    sentences = (
        f"The server will not build for {', '.join(missing)}, because your app version {number} for "
        f"{obstacle.version.folder_name} {obstacle.difference}. Build those that you need with `{command}` "
        "and the other options of that build."
    )
    if obstacle.difference == _OUTDATED:
        sentences += " Or replace only that app version, and start the server again."
    return sentences


def _missing(db: sqlite3.Connection, layout: Layout) -> list[str]:
    from pymw_packager import usual  # noqa: PLC0415  most programs never ask

    added = {version.folder_name for version in app_versions.all_versions(db)}  # also from other folders
    return [name for name in usual.missing(layout.apps) if name not in added]


def _obstacle(db: sqlite3.Connection, layout: Layout) -> _Obstacle | None:
    """Return the first of the owner's current app versions that usual ones would not match."""
    from pymw_packager import usual  # noqa: PLC0415

    for version in app_versions.newest(app_versions.all_versions(db)):
        if usual.is_usual(layout.apps, names.version_text(version.version_num), version.folder_name):
            continue
        try:
            difference = _difference(layout, version)
        except (PackagerError, PlatformError) as error:
            difference = f"cannot be compared with the server's builds: {str(error).rstrip('.')}"
        if difference:
            return _Obstacle(version, difference)
    return None


def _difference(layout: Layout, version: AppVersion) -> str:
    """Return what tasks may rely on in an app version that a usual one lacks; "" for nothing."""
    if app_versions.outdated(layout, [version]):
        return _OUTDATED
    launcher, *others = (layout.download(file.name) for file in version.files)
    config = launcher_config.of_launcher(launcher)
    if set(config.valid_keys) - _own_keys(layout):
        return "trusts a key that the server's builds would not (--key)"
    if version.runtime:
        return ""  # its tasks never run in a usual app version
    if version.has_network:
        return "lets tasks use the network (--network)"
    if set(config.modules) - set(launcher_config.MODULES[load(version.platform).system]):
        return "asks for modules (--module)"
    if targets.read(version.platform, launcher, *others).packages:
        return "has packages built in (--package)"
    return ""


def _own_keys(layout: Layout) -> set[str]:
    """Return the project's public task key; an unsigned project has none."""
    file = layout.task_key.with_suffix(".pub")
    return {task_keys.read_public(file)} if file.exists() else set()
