"""The command that builds a project's next app versions, and which of the current ones need it."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterable

from pymw.terminal import typed
from pymw_packager.names import normal_version, version_num, version_text
from pymw_platforms import BROWSER, all_platforms

from pymw_server.embedded.layout import Layout
from pymw_server.embedded.records import app_versions
from pymw_server.embedded.settings import Settings

_COMMON_PLATFORMS = ("x86_64-pc-linux-gnu", "windows_intelx86")  # 32-bit programs run on every Windows
_BEFORE_FIRST = 99  # pymw-package builds 1.00 by default; the server's own builds have a lower number


def last_version(db: sqlite3.Connection, layout: Layout) -> int:
    """Return the highest number of an app version, added or only built; 99, before 1.00, for none."""
    built = [version_num(normal_version(path.parent.name)) for path in layout.apps.glob("pymw/[0-9]*/[!.]*")]
    (added,) = db.execute("SELECT max(version_num) FROM app_version").fetchone()
    return max([*built, added or 0, _BEFORE_FIRST])


def command(
    db: sqlite3.Connection, layout: Layout, settings: Settings, platforms: Iterable[str], runtime: str = ""
) -> str:
    """Return the command that builds app versions for these platforms, or for the most common ones."""
    buildable = {platform.name for platform in all_platforms()}
    buildable = buildable | {BROWSER} if runtime else buildable - {BROWSER}
    words = ["pymw-package"]
    words += [f"--platform {name}" for name in sorted(buildable.intersection(platforms)) or _COMMON_PLATFORMS]
    if runtime:
        words.append(f"--runtime {runtime}")
    if not settings.unsigned:
        words.append(f"--key {typed(layout.task_key.with_suffix('.pub'))}")
    words.append(f"--output {typed(layout.apps)}")
    if (last := last_version(db, layout)) > _BEFORE_FIRST:
        words.append(f"--app-version {version_text(last + 1)}")
    return " ".join(words)


def replacing(db: sqlite3.Connection, layout: Layout, settings: Settings) -> str:
    """Return the command that replaces all app versions with a Python."""
    versions = app_versions.all_versions(db)
    return command(db, layout, settings, [version.platform for version in versions if not version.runtime])


def too_old(db: sqlite3.Connection, layout: Layout, settings: Settings) -> list[str]:
    """Return a message if the server or app versions are too old to send packages with tasks."""
    if layout.has_older_server():
        return ["The running server is from an earlier PyMW, and sends no packages with tasks. Restart it."]
    platforms = app_versions.without_layers(layout, app_versions.all_versions(db))
    if not platforms:
        return []
    remedy = command(db, layout, settings, platforms)
    return [
        f"The app versions for {', '.join(platforms)} are from an earlier PyMW, so packages do not travel "
        f"with tasks. Build new ones with `{remedy}` and your earlier options."
    ]
