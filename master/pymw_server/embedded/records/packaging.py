"""The command that builds a project's next app versions, and which of the current ones need it."""

from __future__ import annotations

import sqlite3
from collections import defaultdict
from collections.abc import Iterable, Sequence

from pymw.terminal import typed
from pymw_packager.names import normal_version, version_num, version_text
from pymw_platforms import BROWSER, all_platforms

from pymw_server.embedded.layout import Layout
from pymw_server.embedded.records import app_versions, builds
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
    """Return the command that replaces all app versions with a Python. Tasks keep the network."""
    versions = [version for version in app_versions.all_versions(db) if not version.runtime]
    plain = command(db, layout, settings, [version.platform for version in versions])
    has_network = any(version.has_network for version in app_versions.newest(versions))
    return f"{plain} --network" if has_network else plain


def renewable(db: sqlite3.Connection, layout: Layout) -> list[str]:
    """Return the folders' names of the outdated app versions that the server has built itself."""
    from pymw_packager import usual  # noqa: PLC0415  most programs never ask

    versions = app_versions.outdated(layout, app_versions.all_versions(db))
    if not versions or not usual.next_version(layout.apps):
        return []
    own = [
        each
        for each in versions
        if usual.is_usual(layout.apps, version_text(each.version_num), each.folder_name)
    ]
    order = [usual.own_platform(), *usual.BUILDS, *(version.folder_name for version in own)]
    return sorted((version.folder_name for version in own), key=order.index)


def too_old(db: sqlite3.Connection, layout: Layout, settings: Settings) -> list[str]:
    """Return a message for app versions of an earlier PyMW, each with its remedy."""
    own = renewable(db, layout)
    return [*_of_own(db, layout, own), *of_others(db, layout, settings, own)]


def _of_own(db: sqlite3.Connection, layout: Layout, names: Sequence[str]) -> list[str]:
    problems = builds.problems(db) if layout.is_served() else {}
    sentences = [
        f"{_outdated([name])} The server cannot build a new one: {problems[name]}."
        for name in names
        if problems.get(name)
    ]
    if unattended := [name for name in names if name not in problems]:
        serve = f"pymw project serve {typed(layout.folder)}"
        sentences.append(f"{_outdated(unattended)} `{serve}` builds new ones when it starts.")
    return sentences


def of_others(db: sqlite3.Connection, layout: Layout, settings: Settings, own: Sequence[str]) -> list[str]:
    """Return a message for each kind of outdated app versions that the owner must build; not for `own`."""
    kinds = defaultdict(list)
    for version in app_versions.outdated(layout, app_versions.all_versions(db)):
        if version.folder_name not in own:
            kinds[version.runtime, version.has_network].append(version)
    sentences = []
    for (runtime, has_network), versions in sorted(kinds.items()):
        remedy = command(db, layout, settings, [version.platform for version in versions], runtime)
        remedy += " --network" if has_network else ""
        names = [version.folder_name for version in versions]
        sentences.append(
            f"{_outdated(names)} Build new ones with `{remedy}` and the other options of your last build."
        )
    return sentences


def _outdated(names: Iterable[str]) -> str:
    return (
        f"The app versions for {', '.join(sorted(names))} are from another release of PyMW, so volunteers "
        "lack this one's corrections."
    )
