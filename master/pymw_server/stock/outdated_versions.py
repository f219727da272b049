"""Keeps jobs from the app versions that are older than the project's release.

BOINC's scheduler cannot choose an app version by the job. So the project has one release, which
`pymw_setup --upgrade` writes into pymw.json. Programs of later releases do not submit, and the scheduler must
not send an earlier app version.

Such a version gets a `max_core_version` that every client exceeds, which the scheduler obeys in silence
(get_app_version in sched/sched_version.cpp). It is not deprecated: so the next upgrade still builds its
platform, and `--check` names it until the owner replaces or deprecates it.

Results that computers already have are unaffected. Homogeneous redundancy also keeps sending a version to the
jobs that are tied to it, which are older than the block.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import NamedTuple

from pymw.boinc.protocol.job_names import CARD_APP
from pymw.boinc.protocol.statuses import Outcome, State
from pymw_packager.names import APP, WASI, folder_name, release_of
from pymw_packager.releases import Release

from pymw_server.stock import applications
from pymw_server.stock.database import Database

BLOCKED = 1  # as max_core_version: only for clients up to version 0.1

_FILE_NAME = re.compile(r"<file_name>\s*([^<\s]+)\s*</file_name>")
_VERSIONS = """
SELECT v.id, a.name, p.name, v.plan_class, v.version_num, v.create_time, v.deprecated OR a.deprecated,
    v.max_core_version, v.xml_doc
FROM app_version v JOIN app a ON a.id = v.appid JOIN platform p ON p.id = v.platformid
WHERE a.id IN %s ORDER BY v.version_num"""
_BLOCK = f"UPDATE app_version SET max_core_version = {BLOCKED} WHERE id IN %s"
_IN_PROGRESS = f"""
SELECT id, workunitid FROM result WHERE server_state = {State.IN_PROGRESS:d} AND app_version_id IN %s"""
# The scheduler ignores a report of such a result. Without the computer's numbers, it may get the job again.
_TAKE_BACK = f"""
UPDATE result SET server_state = {State.OVER:d}, outcome = {Outcome.DIDNT_NEED:d}, hostid = 0, userid = 0
WHERE id = %s AND server_state = {State.IN_PROGRESS:d}"""
_SEND_AGAIN = """
UPDATE workunit SET max_total_results = max_total_results + 1, transition_time = UNIX_TIMESTAMP(),
    app_version_id = IF(app_version_id IN %s, 0, app_version_id)
WHERE id = %s"""


class Version(NamedTuple):
    """A version of one of PyMW's applications.

    Attributes:
        number: its version_num.
        created: a unix time.
        is_deprecated: whether it or its application is.
    """

    id: int
    app: str
    platform: str
    plan_class: str
    number: int
    created: int
    is_deprecated: bool
    is_blocked: bool
    release: Release


def read(database: Database) -> list[Version]:
    """Return the versions of all of PyMW's applications, the lowest first. Raises ProjectError."""
    apps = [id_ for name, id_ in applications.ids(database).items() if applications.is_ours(name)]
    rows = database.rows(_VERSIONS, (apps,)) if apps else []
    versions = []
    for id_, app, platform, plan_class, number, created, deprecated, newest_client, document in rows:
        file_names = _FILE_NAME.findall((document or b"").decode("latin-1"))
        flags = bool(deprecated), newest_client == BLOCKED
        versions.append(
            Version(id_, app, platform, plan_class, number, created, *flags, release_of(file_names))
        )
    return versions


def current(versions: Iterable[Version]) -> list[Version]:
    """Return the versions that the scheduler chooses from: the highest of each platform and plan class."""
    offered = (version for version in versions if not version.is_deprecated)
    return list({(each.app, each.platform, each.plan_class): each for each in offered}.values())


def app_releases(versions: Iterable[Version]) -> dict[str, Release]:
    """Return ProjectReleases.app_versions. A program knows no plan classes for processors, except wasi."""
    releases: dict[str, Release] = {}
    for version in current(versions):
        if version.app not in (APP, CARD_APP):
            continue
        has_class = version.app == CARD_APP or version.plan_class == WASI
        folder = folder_name(version.platform, version.plan_class if has_class else "")
        releases[folder] = max(version.release, releases.get(folder, version.release))
    return releases


def block(database: Database, versions: Iterable[Version], release: Release) -> bool:
    """Block the versions before a release; return whether the feeder must be told. Raises ProjectError.

    That includes superseded and deprecated ones, because an owner can bring them back at any time.
    """
    ids = [version.id for version in versions if version.release < release and not version.is_blocked]
    if ids:
        database.change(_BLOCK, (ids,))
    return bool(ids)


def take_back(database: Database, versions: Iterable[Version], release: Release, since: float) -> None:
    """Send the jobs again that outdated versions have got before their block. Raises ProjectError.

    BOINC's update_versions offers a version at once. This concerns only the versions that were added after
    `since`, the unix time of the last setup: earlier ones still compute the jobs of earlier programs.
    """
    ids = [version.id for version in versions if version.release < release and version.created > since]
    if not ids:
        return
    for result, workunit in database.rows(_IN_PROGRESS, (ids,)):
        with database.transaction():
            if database.change(_TAKE_BACK, (result,)):
                database.change(_SEND_AGAIN, (ids, workunit))
