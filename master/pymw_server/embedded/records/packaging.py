"""The command that builds a project's next app versions, and which of the current ones need it."""

from __future__ import annotations

import sqlite3
from collections import defaultdict
from collections.abc import Collection, Iterable, Sequence

from pymw.boinc.protocol.project_releases import ProjectReleases
from pymw.terminal import typed
from pymw_packager import releases
from pymw_packager.names import normal_version, version_num, version_text
from pymw_platforms import BROWSER, all_platforms

from pymw_server.embedded.layout import Layout
from pymw_server.embedded.records import app_versions, builds, database
from pymw_server.embedded.records.app_versions import AppVersion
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

    versions = _outdated_versions(db, layout)
    if not versions or not usual.next_version(layout.apps):
        return []
    own = [
        each
        for each in versions
        if usual.is_usual(layout.apps, version_text(each.version_num), each.folder_name)
    ]
    order = [usual.own_platform(), *usual.BUILDS, *(version.folder_name for version in own)]
    return sorted((version.folder_name for version in own), key=order.index)


def project_releases(db: sqlite3.Connection, layout: Layout) -> ProjectReleases:
    """Return the releases of the server and of the app versions that volunteers get now."""
    current = app_versions.newest(app_versions.all_versions(db))
    problems = builds.problems(db) if layout.is_served() else {}
    return ProjectReleases(
        database.release_of(db),
        {version.folder_name: version.release for version in current},
        frozenset(name for name, problem in problems.items() if not problem),
    )


def remedy(db: sqlite3.Connection, layout: Layout, settings: Settings, folders: Collection[str]) -> str:
    """Return what replaces the outdated app versions with these folders' names, for a program's user."""
    versions = [each for each in _outdated_versions(db, layout) if each.folder_name in folders]
    remedies = _remedies(db, layout, settings, versions, renewable(db, layout))
    return "on the server, " + "; ".join(text for _, text in remedies)


def too_old(db: sqlite3.Connection, layout: Layout, settings: Settings) -> list[str]:
    """Return messages about the outdated app versions, each with its remedy."""
    own = renewable(db, layout)
    return _messages(_remedies(db, layout, settings, _outdated_versions(db, layout), own))


def of_others(db: sqlite3.Connection, layout: Layout, settings: Settings, own: Sequence[str]) -> list[str]:
    """Return a message for each kind of outdated app versions that the owner must build; not for `own`."""
    versions = [each for each in _outdated_versions(db, layout) if each.folder_name not in own]
    return _messages(_remedies(db, layout, settings, versions, own))


def _outdated_versions(db: sqlite3.Connection, layout: Layout) -> list[AppVersion]:
    return app_versions.outdated(layout, app_versions.all_versions(db))


def _remedies(
    db: sqlite3.Connection,
    layout: Layout,
    settings: Settings,
    versions: Sequence[AppVersion],
    own: Collection[str],
) -> list[tuple[list[AppVersion], str]]:
    """Group outdated app versions by their remedy. The server builds those in `own` itself."""
    problems = builds.problems(db) if layout.is_served() else {}
    by_server = defaultdict(list)
    by_owner = defaultdict(list)
    for version in versions:
        if version.folder_name in own:
            by_server[_remedy_of_server(layout, problems.get(version.folder_name))].append(version)
        else:
            by_owner[version.runtime, version.has_network].append(version)
    remedies = [(group, text) for text, group in by_server.items()]
    for (runtime, has_network), group in sorted(by_owner.items()):
        build = command(db, layout, settings, [version.platform for version in group], runtime)
        build += " --network" if has_network else ""
        remedies.append((group, f"build new ones with `{build}` and the other options of your last build"))
    return remedies


def _remedy_of_server(layout: Layout, problem: str | None) -> str:
    """Return the remedy for one of the server's own builds, given its entry in `builds.problems`."""
    if problem is None:
        return f"`pymw project serve {typed(layout.folder)}` builds new ones when it starts"
    return f"the server cannot build a new one: {problem}" if problem else "the server is building new ones"


def _messages(remedies: Iterable[tuple[list[AppVersion], str]]) -> list[str]:
    return [f"{_outdated(versions)} {text[0].upper()}{text[1:]}." for versions, text in remedies]


def _outdated(versions: Sequence[AppVersion]) -> str:
    """Return what outdated app versions cost: new tasks, or only corrections within this release."""
    consequence = "volunteers lack this one's corrections"
    if any(version.release < releases.CURRENT for version in versions):
        consequence = f"they get no tasks from programs of {releases.CURRENT.title}"
    folders = ", ".join(sorted(version.folder_name for version in versions))
    return f"The app versions for {folders} are from another release of PyMW, so {consequence}."
