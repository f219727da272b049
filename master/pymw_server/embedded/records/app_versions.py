"""Reads app versions that pymw-package built, signs their files, and chooses one for a client."""

from __future__ import annotations

import functools
import sqlite3
import time
from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path

from pymw.boinc.protocol.jobs import Workunit
from pymw.boinc.protocol.project_facts import Pythons
from pymw.errors import ProjectConflict, ProjectError
from pymw.system import files
from pymw_packager import hashing, launcher_config, names, releases, task_keys, version_xml
from pymw_packager.errors import PackagerError
from pymw_packager.layers import targets as described
from pymw_packager.releases import UNNAMED, Release
from pymw_platforms import BROWSER, PlatformError, this_host

from pymw_server.embedded.layout import Layout
from pymw_server.embedded.records import bans
from pymw_server.embedded.records.schema import DAY
from pymw_server.embedded.scheduling import homogeneous
from pymw_server.protocol import code_signing
from pymw_server.protocol.code_signing import PrivateKey, PublicKey

KNOWN_SECONDS = 30 * 86_400.0  # for which a computer counts as one of the project's
# An earlier version has written no `platforms`. Computers that have left count: more like them may come.
_PLATFORMS = """
SELECT CASE platforms WHEN '' THEN platform ELSE platforms END AS names, count(*) AS computers FROM host
WHERE (last_rpc > ?1 OR last_rpc < -max(0, ?1)) AND {admitted} GROUP BY names LIMIT 100"""
_ALL_PLATFORMS = _PLATFORMS.format(admitted="1")
_ADMITTED_PLATFORMS = _PLATFORMS.format(admitted=bans.IS_ADMITTED)  # a banned computer goes on asking
_NEWEST = "SELECT id, version_num FROM app_version WHERE platform = ? ORDER BY version_num DESC LIMIT 1"


@dataclass(frozen=True, slots=True)
class AppFile:
    """A file of an app version; signature: of its bytes, with the project's key."""

    name: str
    nbytes: int
    sha256: str
    signature: str


@dataclass(frozen=True, slots=True)
class AppVersion:
    """An app version. Its first file is the main program; `runtime` is "" for a normal Python."""

    id: int
    platform: str
    version_num: int
    api_version: str
    files: tuple[AppFile, ...]
    runtime: str = ""
    release: Release = releases.CURRENT

    @property
    def can_stay(self) -> bool:
        """Whether its workers get guests. Those before 2.0 only finish what they have."""
        return self.release != UNNAMED

    @property
    def can_download(self) -> bool:
        """Whether its workers download their guests' large inputs. In a browser, the page stays instead."""
        return self.platform != BROWSER

    @property
    def folder_name(self) -> str:
        """The name of its folder, as pymw-package builds it."""
        return names.folder_name(self.platform, self.runtime)

    @property
    def has_network(self) -> bool:
        """Whether tasks may use the network."""
        return any(file.name.startswith(names.NETWORK_WORKER) for file in self.files)

    @property
    def plan_class(self) -> str:
        """The text that clients show after the version: the runtime, or `network` if tasks may use it."""
        if self.runtime:
            return self.runtime
        return "network" if self.has_network else ""


@dataclass(frozen=True, slots=True)
class CopiedFile:
    """A file of a new app version, with its hashes and the signature beside it (NAME.sig), if any."""

    source: Path
    hashes: hashing.Hashes
    signature: str


@dataclass(frozen=True, slots=True)
class NewVersion:
    """An app version that is not offered yet. Its platform includes the runtime (PLATFORM__wasi)."""

    platform: str
    version_num: int
    api_version: str
    files: tuple[CopiedFile, ...]


@dataclass(frozen=True, slots=True)
class Signer:
    """The project's code signing key, with its secret half unless that is kept elsewhere."""

    public: PublicKey
    secret: PrivateKey | None

    def signature(self, file: CopiedFile) -> str:
        """Return a signature of a file that clients accept. Raises ProjectError."""
        if code_signing.signed_digest(file.signature, self.public) == file.hashes.md5:
            return file.signature.strip() + "\n"
        if self.secret is None:
            raise ProjectError(
                f"{file.source} has no .sig of the project's code signing key, and keys/code_sign_private is "
                "not that key's secret half: sign the file, or put the right key there"
            )
        return code_signing.sign_digest(file.hashes.md5, self.secret)


def prepare(layout: Layout, folder: Path) -> NewVersion:
    """Check and copy the files of the app version in `…/pymw/VERSION/PLATFORM`. Raises ProjectError."""
    from pymw_packager import check  # noqa: PLC0415  slow to import, and most programs add no version

    try:
        version_num = names.version_num(names.normal_version(folder.parent.name))
        version = version_xml.read(folder / names.VERSION_XML)
        verdict = check.check(folder)
    except (PackagerError, PlatformError) as error:
        raise ProjectError(str(error).rstrip(".")) from error
    if verdict.faults:
        raise ProjectError(f"{folder} is not a good app version: {verdict.faults[0].rstrip('.')}")
    files = tuple(_copy(layout, folder / name) for name in version.files)
    return NewVersion(folder.name, version_num, version.api_version, files)


def require_trust(folder: Path) -> None:
    """Raise ProjectError if the app version in this folder would run unsigned tasks."""
    try:
        config = launcher_config.of_app_version(folder)
    except (PackagerError, PlatformError) as error:
        raise ProjectError(str(error).rstrip(".")) from error
    if not config.trust:
        raise ProjectError(
            f"the app version in {folder} trusts no task key: a compromised server could run anything on "
            "volunteers' computers. Remove this directory, and build it again with the project's "
            "keys/task.pub as --key, or set unsigned = true in pymw_project.toml"
        )


def record(db: sqlite3.Connection, version: NewVersion, signer: Signer, now: float) -> bool:
    """Sign an app version, and offer it; return False if it exists already. Call it in a transaction."""
    existing = db.execute(
        "SELECT id FROM app_version WHERE platform = ? AND version_num = ?",
        (version.platform, version.version_num),
    ).fetchone()
    if existing is not None:
        rows = db.execute("SELECT name, sha256 FROM app_file WHERE app_version = ?", (existing["id"],))
        if {(row["name"], row["sha256"]) for row in rows} != {
            (file.source.name, file.hashes.sha256) for file in version.files
        }:
            raise ProjectConflict(
                f"the project has another app version {version.version_num} for {version.platform} already: "
                "build with a higher --app-version"
            )
        return False
    previous = db.execute(_NEWEST, (version.platform,)).fetchone()
    identity = db.execute(
        "INSERT INTO app_version (platform, version_num, api_version, created) VALUES (?, ?, ?, ?)",
        (version.platform, version.version_num, version.api_version, now),
    ).lastrowid
    for position, file in enumerate(version.files):
        nbytes, _, sha256 = file.hashes
        values = (identity, position, file.source.name, nbytes, sha256, signer.signature(file))
        db.execute("INSERT INTO app_file VALUES (?, ?, ?, ?, ?, ?)", values)
    if identity is not None and previous is not None and previous["version_num"] < version.version_num:
        homogeneous.follow_upgrade(db, previous["id"], identity)
    db.execute("UPDATE host SET errors = 0 WHERE errors > 0")  # the earlier one may have caused them
    return True


def all_versions(db: sqlite3.Connection) -> list[AppVersion]:
    """Return all app versions, the newest first."""
    files: dict[int, list[AppFile]] = {}
    for row in db.execute("SELECT * FROM app_file ORDER BY app_version, position"):
        file = AppFile(row["name"], row["nbytes"], row["sha256"], row["signature"])
        files.setdefault(row["app_version"], []).append(file)
    rows = db.execute("SELECT * FROM app_version ORDER BY version_num DESC")
    return [
        AppVersion(
            row["id"],
            names.platform_of(row["platform"]) if names.runtime_of(row["platform"]) else row["platform"],
            row["version_num"],
            row["api_version"],
            tuple(files.get(row["id"], ())),
            names.runtime_of(row["platform"]),
            names.release_of(file.name for file in files.get(row["id"], ())),
        )
        for row in rows
    ]


def for_computer(versions: Sequence[AppVersion], platforms: Sequence[str]) -> list[AppVersion]:
    """Return the newest versions for a computer's platforms, in the order in which it prefers them."""
    current = newest(versions)
    return [version for platform in platforms for version in current if version.platform == platform]


def choose(own: Sequence[AppVersion], runtime: str = "", release: Release = UNNAMED) -> AppVersion | None:
    """Return the first of a computer's app versions that has this runtime, and at least this release."""
    return next((each for each in own if each.runtime == runtime and each.release >= release), None)


def for_workunit(own: Sequence[AppVersion], workunit: Workunit) -> AppVersion | None:
    """Return which of a computer's app versions runs a workunit; None if none can."""
    if workunit.release > releases.CURRENT:  # the server was replaced by an older one
        return None
    version = choose(own, workunit.runtime, workunit.release)
    return version if version and version.platform in (workunit.platforms or [version.platform]) else None


def pythons(layout: Layout, versions: Sequence[AppVersion], release: Release) -> list[Pythons]:
    """Return the Pythons that run a release's jobs in each platform's newest version.

    Empty if a configuration is unreadable: what volunteers can run is then unknown.
    """
    available = set[Pythons]()
    for version in _able(versions, release):
        try:
            available.add(_pythons(layout.download(version.files[0].name)))
        except PackagerError:
            return []
    return sorted(available)


def computers(db: sqlite3.Connection, now: float, seconds: float = KNOWN_SECONDS) -> list[list[str]]:
    """Return the platforms for which each kind of computer has asked in the last `seconds`, its own first."""
    return [row["names"].split() for row in db.execute(_ALL_PLATFORMS, (now - seconds,))]


def attended(db: sqlite3.Connection, now: float, release: Release) -> dict[str, int]:
    """Count the computers of the last day by the platforms of the Pythons that run a release's jobs."""
    versions = all_versions(db)
    counts = Counter[str]()
    for kind in db.execute(_ADMITTED_PLATFORMS, (now - DAY,)).fetchall():
        for version in _with_python(versions, [kind["names"].split()], release):
            counts[version.platform] += kind["computers"]
    return dict(sorted(counts.items()))


def _with_python(
    versions: Sequence[AppVersion], kinds: Iterable[Sequence[str]], release: Release
) -> list[AppVersion]:
    """Return the app versions with a Python that these kinds of computers get for a release's jobs."""
    chosen = (choose(for_computer(versions, platforms), "", release) for platforms in kinds)
    return [version for version in chosen if version is not None]


def _able(versions: Sequence[AppVersion], release: Release) -> list[AppVersion]:
    """Return each platform's newest version with a Python, unless it is older than a release."""
    return [each for each in newest(versions) if not each.runtime and each.release >= release]


def targets(db: sqlite3.Connection, layout: Layout, release: Release) -> tuple[described.Target, ...]:
    """Describe the app versions that the project's computers get for a release's jobs.

    While no computer gets any, that is the one for this computer; all, if there is none for it either.
    """
    versions = all_versions(db)
    used = _with_python(versions, computers(db, time.time()), release)
    if not used and (host := this_host()):
        used = _with_python(versions, [[host.name, *host.also_runs]], release)
    paths = {
        each.platform: [layout.download(file.name) for file in each.files]
        for each in used or _able(versions, release)
    }
    return tuple(described.read(platform, *paths[platform]) for platform in sorted(paths))


def outdated(layout: Layout, versions: Sequence[AppVersion]) -> list[AppVersion]:
    """Return the versions that volunteers get now, and whose worker or launcher this PyMW would correct."""
    return [version for version in newest(versions) if _is_outdated(layout, version)]


@functools.lru_cache(maxsize=100)
def _is_outdated(layout: Layout, version: AppVersion) -> bool:
    from pymw_packager.outdated import is_outdated  # noqa: PLC0415  most programs never ask

    return is_outdated(version.platform, [layout.download(file.name) for file in version.files])


def distrusting(layout: Layout, versions: Sequence[AppVersion], public: bytes) -> list[AppVersion]:
    """Return each platform's newest version that refuses this task key. Raises ProjectError."""
    affected = []
    for version in newest(versions):
        try:
            config = launcher_config.of_launcher(layout.download(version.files[0].name))
        except PackagerError as error:
            if version.release == UNNAMED:  # it gets no new jobs, whichever key signs them
                continue
            raise ProjectError(str(error).rstrip(".")) from error
        trusted = set(config.trust) - {key for key in config.trust if task_keys.id_of(key) in config.revoked}
        if config.trust and public.hex() not in trusted:
            affected.append(version)
    return affected


def newest(versions: Sequence[AppVersion]) -> list[AppVersion]:
    """Return each platform's and runtime's newest version. `versions` is ordered as by all_versions."""
    newest: dict[tuple[str, str], AppVersion] = {}
    for version in versions:
        newest.setdefault((version.platform, version.runtime), version)
    return list(newest.values())


@functools.lru_cache(maxsize=100)
def _pythons(launcher: Path) -> Pythons:
    """Read a launcher's configuration, once: what clients download never changes under its name."""
    return Pythons.of(launcher_config.of_launcher(launcher))


def _copy(layout: Layout, source: Path) -> CopiedFile:
    """Copy a file to where clients get it."""
    target = layout.download(source.name)
    try:
        hashes = hashing.hashes(source)
        sha256 = hashes.sha256
        is_other = target.exists() and hashing.hashes(target).sha256 != sha256
        # Under a name with this hash, other bytes can only be a damaged copy.
        if not target.exists() or (is_other and sha256[:16] in source.name):
            files.write(target, hashing.pieces(source), source.stat().st_mode & 0o700)  # keeps it executable
        elif is_other:
            raise ProjectConflict(
                f"the project has another file {source.name} already, and BOINC never accepts two files "
                "of one name: build with a higher --app-version"
            )
        signature_file = source.with_name(source.name + ".sig")
        signature = signature_file.read_text("ascii") if signature_file.exists() else ""
    except (OSError, ValueError) as error:
        raise ProjectError(f"{source} cannot be added to the project: {error}") from error
    return CopiedFile(source, hashes, signature)
