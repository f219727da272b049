"""Reads which parts of PyMW a project has: in its database, in apps/, and in its files."""

from __future__ import annotations

import re
from dataclasses import dataclass
from pathlib import Path

from pymw.boinc.protocol import job_names, project_facts
from pymw.boinc.protocol.project_facts import Facts
from pymw.system.files import error_context
from pymw_packager.errors import PackagerError
from pymw_packager.names import APP, WASI, folder_name, normal_version, release_of, version_num, version_text
from pymw_packager.releases import Release

from pymw_server.stock.database import Database
from pymw_server.stock.home import ServerHome

_COMMON = "x86_64-pc-linux-gnu"  # some other platforms never have a Python
_NAME = re.compile(r"<file_name>\s*([^<\s]+)\s*</file_name>")
_FILE_INFO = re.compile(r"<file_info>(.*?)</file_info>", re.DOTALL)


@dataclass(frozen=True)
class Download:
    """What the scheduler tells clients about a file of an app version, as it was when that was published.

    Attributes:
        gzipped_url: what clients download instead of `url`; "" if the file is not compressed.
    """

    name: str
    url: str
    gzipped_url: str
    signature: str


@dataclass(frozen=True)
class InstalledVersion:
    """A row of app_version.

    Attributes:
        id, version_num, deprecated: as in the database.
        folder: its name in apps/pymw/VERSION: the platform's, followed by the plan class's if it has one.
        created: unix time.
        files: names of its files in the download folder.
        signed: whether each file has a signature. Clients reject unsigned ones, but update_versions adds
        them.
        downloads: those files, as clients know them.
    """

    id: int
    version_num: int
    folder: str
    created: int
    deprecated: bool
    files: frozenset[str]
    signed: bool
    downloads: tuple[Download, ...]

    @property
    def release(self) -> Release:
        """Return the release of PyMW that has built it."""
        return release_of(self.files)


@dataclass(frozen=True)
class Installation:
    """The parts of PyMW that a project has.

    Attributes:
        app: whether the database has the application.
        deprecated: whether volunteers get no more tasks of the application.
        versions: its versions in the database.
        folders: those in apps/pymw/VERSION, as pairs of version number and name.
        platforms: names in the database.
        facts: the features installed by the last complete setup; None if there was none.
        facts_time: its unix time.
    """

    app: bool
    deprecated: bool
    versions: tuple[InstalledVersion, ...]
    folders: frozenset[tuple[int, str]]
    platforms: frozenset[str]
    facts: Facts | None
    facts_time: float

    @property
    def installed(self) -> bool:
        """Return whether a setup was completed, and its versions have not been retired since."""
        return self.app and bool(self.current()) and self.facts is not None

    @property
    def runtime(self) -> str:
        """Return the runtime of the project's tasks; "" is a normal Python."""
        return WASI if self.facts and self.facts.runtimes == (WASI,) else ""

    @property
    def gpu(self) -> str:
        """Return what the project's graphics cards are for; "" if it uses none."""
        return self.facts.gpu if self.facts else ""

    @property
    def newest(self) -> int:
        """Return the highest version number in the database and in apps/; 0 if there is none."""
        numbers = {version.version_num for version in self.versions} | {number for number, _ in self.folders}
        return max(numbers, default=0)

    @property
    def unpublished(self) -> str:
        """Return a sentence about a version in apps/ that is newer than the database's; "" without one."""
        if not self.versions or self.newest <= max(version.version_num for version in self.versions):
            return ""
        return f"volunteers do not get version {version_text(self.newest)}, which is in apps/{APP}"

    def newest_folder(self, home: ServerHome) -> Path:
        """Return a folder of the newest current version, if possible for the most common platform."""
        newest = max(
            self.current().values(), key=lambda each: (each.version_num, each.folder.startswith(_COMMON))
        )
        return home.folder / "apps" / APP / version_text(newest.version_num) / newest.folder

    def version(self, number: int, folder: str) -> InstalledVersion | None:
        """Return the version with this number in a folder of this name."""
        matches = (each for each in self.versions if (each.version_num, each.folder) == (number, folder))
        return next(matches, None)

    def current(self) -> dict[str, InstalledVersion]:
        """Return the volunteers' current versions, by the names of their folders.

        That is the highest version of each folder that is not deprecated.
        """
        offered = (version for version in self.versions if not version.deprecated)
        return {version.folder: version for version in sorted(offered, key=lambda each: each.version_num)}


def read_installation(home: ServerHome, database: Database, name: str = APP) -> Installation:
    """Read the state of a project, and of the application with this name. Raises ProjectError."""
    app = next(iter(database.rows("SELECT id, deprecated FROM app WHERE name = %s", (name,))), None)
    facts = project_facts.read(home.facts) if home.facts.exists() else None
    return Installation(
        app=app is not None,
        deprecated=bool(app and app[1]),
        versions=_versions(database, app[0]) if app else (),
        folders=frozenset(_folders(home.folder / "apps" / name)),
        platforms=frozenset(name for (name,) in database.rows("SELECT name FROM platform")),
        facts=facts,
        facts_time=home.facts.stat().st_mtime if facts else 0.0,
    )


def _versions(database: Database, app: int) -> tuple[InstalledVersion, ...]:
    rows = database.rows(
        "SELECT v.id, v.version_num, p.name, v.create_time, v.deprecated, v.xml_doc, v.plan_class "
        "FROM app_version v JOIN platform p ON p.id = v.platformid WHERE v.appid = %s ORDER BY v.id",
        (app,),
    )
    versions = []
    for version_id, number, platform, created, deprecated, xml, plan_class in rows:
        if not job_names.is_plan_class(plan_class):
            continue
        text = (xml or b"").decode("utf-8", "replace")
        files = frozenset(_NAME.findall(text))
        downloads = tuple(map(_download, _FILE_INFO.findall(text)))
        signed = sum(bool(each.signature) for each in downloads) >= len(files) > 0
        versions.append(
            InstalledVersion(
                version_id,
                number,
                folder_name(platform, plan_class),
                created,
                bool(deprecated),
                files,
                signed,
                downloads,
            )
        )
    return tuple(versions)


def _download(file_info: str) -> Download:
    def text_of(tag: str) -> str:
        element = re.search(f"<{tag}>([^<]*)</{tag}>", file_info)
        return element[1].strip() if element else ""

    return Download(text_of("name"), text_of("url"), text_of("gzipped_url"), text_of("file_signature"))


def _folders(app: Path) -> set[tuple[int, str]]:
    with error_context(app, "read"):
        folders = [(path.parent.name, path.name) for path in app.glob("[!.]*/[!.]*") if path.is_dir()]
    versions = set()
    for version, platform in folders:
        try:
            versions.add((version_num(normal_version(version)), platform))
        except PackagerError:
            continue  # BOINC skips it, too
    return versions
