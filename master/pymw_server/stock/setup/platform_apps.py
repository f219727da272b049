"""Adds an application for each platform, through which jobs get that platform's layers.

Their versions are copies of rows in the database, with the same files and signatures, so volunteers download
nothing twice, and the code signing key is not needed.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterator
from dataclasses import dataclass
from typing import NamedTuple

import pymw_platforms
from pymw.boinc.protocol.layer_list import LAYERS_APP, platform_app
from pymw.cli.findings import Finding, fault, ok, repairable

from pymw_server.stock import applications, computers, daemons
from pymw_server.stock.applications import MOST_APPS, MOST_VERSIONS
from pymw_server.stock.database import Database
from pymw_server.stock.home import APPS
from pymw_server.stock.setup import app_choices
from pymw_server.stock.setup.project_files import FRIENDLY_NAMES
from pymw_server.stock.xml_edit import XmlText

# Without room for all, these come first: most volunteers have them, and most packages have wheels for them.
_COMMON = ("x86_64-pc-linux-gnu", "windows_x86_64", "arm64-apple-darwin", "aarch64-unknown-linux-gnu")
NO_ROOM = (
    "deprecate applications that the project no longer needs, or build packages in with --package; then run "
    "`pymw_setup --restart` in the project's directory"
)
_CURRENT = """
SELECT a.name, p.name, v.id, v.plan_class FROM app_version v JOIN app a ON a.id = v.appid
JOIN platform p ON p.id = v.platformid WHERE a.name IN %s AND a.deprecated = 0 AND v.deprecated = 0
ORDER BY v.version_num"""
_COPY_VERSION = """
INSERT IGNORE INTO app_version (create_time, appid, version_num, platformid, plan_class, xml_doc, deprecated)
SELECT UNIX_TIMESTAMP(), %s, version_num, platformid, plan_class, REPLACE(xml_doc, %s, %s), 1
FROM app_version WHERE id = %s"""
_OFFER_VERSIONS = """
UPDATE app_version copy LEFT JOIN app_version v ON v.id IN %s
    AND v.version_num = copy.version_num AND v.plan_class = copy.plan_class
SET copy.deprecated = v.id IS NULL WHERE copy.appid = %s"""
_OFFER = """
UPDATE app copy JOIN app a ON a.name = %s SET copy.deprecated = 0,
    copy.homogeneous_redundancy = a.homogeneous_redundancy,
    copy.homogeneous_app_version = a.homogeneous_app_version
WHERE copy.id = %s"""


class Candidate(NamedTuple):
    """An application for one platform, with the ids of the current versions that it copies."""

    app: str
    platform: str
    versions: tuple[int, ...]

    @property
    def name(self) -> str:
        """Return its name."""
        return platform_app(self.app, self.platform)


@dataclass(frozen=True)
class Choice:
    """The applications for which the feeder has room, and the others."""

    chosen: tuple[Candidate, ...]
    left_out: tuple[Candidate, ...]


def choose(database: Database, platforms: Collection[str], apps: Collection[str]) -> Choice:
    """Choose among the platforms of these applications; those with computers first. Raises ProjectError."""
    current: dict[tuple[str, str], dict[str, int]] = {}
    for app, platform, version, plan_class in database.rows(_CURRENT, (APPS,)):
        if app in apps and platform in platforms:
            current.setdefault((app, platform), {})[plan_class] = version
    candidates = [Candidate(*key, tuple(versions.values())) for key, versions in current.items()]
    attended = Counter(name for each in computers.active(database, platforms) for name in each.platforms)

    def rank(candidate: Candidate) -> tuple[int, int, str]:
        commonness = (*_COMMON, candidate.platform).index(candidate.platform)
        return -attended[candidate.platform], commonness, candidate.name

    free_apps = MOST_APPS - _others(applications.offered(database))
    free_versions = MOST_VERSIONS - _others(applications.offered_versions(database))
    chosen, left_out = list[Candidate](), list[Candidate]()
    for candidate in sorted(candidates, key=rank):
        if len(chosen) < free_apps and len(candidate.versions) <= free_versions:
            chosen.append(candidate)
            free_versions -= len(candidate.versions)
        else:
            left_out.append(candidate)
    return Choice(tuple(chosen), tuple(left_out))


def _others(apps: list[str]) -> int:
    return sum(not applications.is_platform_app(app) for app in apps)


def offer(database: Database, chosen: Collection[Candidate]) -> None:
    """Make these the project's applications for platforms, with current versions. Raises ProjectError."""
    withdraw(database, keep={candidate.name for candidate in chosen})
    if chosen:
        applications.add_layers_app(database)
    for candidate in chosen:
        title = pymw_platforms.load(candidate.platform).title
        app = applications.add(
            database, candidate.name, f"{FRIENDLY_NAMES[candidate.app]} with packages, {title}"
        )
        names = f"<app_name>{candidate.app}</app_name>", f"<app_name>{candidate.name}</app_name>"
        for version in candidate.versions:
            database.change(_COPY_VERSION, (app, *names, version))
        database.change(_OFFER_VERSIONS, (candidate.versions, app))
        if candidate.name not in applications.offered(database):
            app_choices.extend(database, applications.ids(database)[candidate.app], app)
        database.change(_OFFER, (candidate.app, app))


def withdraw(database: Database, keep: Collection[str] = ()) -> None:
    """Deprecate applications for platforms. The assimilator moves their jobs. Raises ProjectError."""
    for name in applications.offered(database):
        if applications.is_platform_app(name) and name not in keep:
            database.change("UPDATE app SET deprecated = 1 WHERE name = %s", (name,))


def check(
    database: Database, config: XmlText, promised: Collection[str], has_targets: bool
) -> Iterator[Finding]:
    """Check the room in the feeder, and the applications that pymw.json names. Raises ProjectError."""
    offered = applications.offered(database)
    if not applications.fit_the_feeder(database):
        versions = len(applications.offered_versions(database))
        # A setup withdraws PyMW's applications for the rarest platforms.
        yield repairable(
            f"the project has {len(offered)} applications with {versions} versions, and the feeder exits "
            f"with more than {MOST_APPS} or {MOST_VERSIONS}",
            "--restart",
        )
    entries = daemons.daemons_of(config)
    checked = [LAYERS_APP, *promised] if promised else []
    for name in checked:
        if (name in offered) == (name == LAYERS_APP) or not any(each.validates(name) for each in entries):
            yield repairable(f"the application {name} or its validator has changed", "--restart")
    if promised:
        yield ok(f"layers, by {', '.join(promised)}; {len(offered)} of {MOST_APPS} applications")
    elif has_targets and len(offered) >= MOST_APPS:
        yield fault(f"tasks cannot bring packages: the feeder has room for {MOST_APPS} applications", NO_ROOM)
