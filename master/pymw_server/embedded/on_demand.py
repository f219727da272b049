"""Builds a project's app versions while it is served: each one when the first computer needs it.

Strangers can claim any platform. But there are only a few usual ones, and each is built once, at low priority
(pymw_packager/usual.py).
"""

from __future__ import annotations

import logging
import sqlite3
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, contextmanager
from enum import Enum, auto
from functools import partial
from pathlib import Path

from pymw.errors import ProjectError
from pymw_packager import usual

from pymw_server.embedded.layout import Layout
from pymw_server.embedded.records import app_versions, builds, database, owners_builds, packaging
from pymw_server.protocol.waiting_causes import Build

# Gets a computer's platforms, the best first, and the best of them that has an app version with a Python, or
# "". Returns the build of a better one, if there is such a build. It is called in a transaction.
Awaited = Callable[[sqlite3.Connection, Sequence[str], str], Build | None]

log = logging.getLogger("pymw.server")


class Platforms(Enum):
    """For which platforms a server builds."""

    NONE = auto()
    OUTDATED = auto()  # those whose app version an earlier PyMW has built
    NEEDED = auto()  # also those of this computer and of the project's computers
    ALL = auto()  # all usual ones


def nothing_awaited(db: sqlite3.Connection, platforms: Sequence[str], available: str) -> None:
    """Build nothing: the `Awaited` of a server that only hands out existing app versions."""


@contextmanager
def building(layout: Layout, key: Path | None, platforms: Platforms) -> Iterator[Awaited]:
    """Build app versions while the block runs, and keep their state in the project for programs to read.

    Raises ProjectError.

    Args:
        key: the file of the public key that they trust; None if tasks are not signed.
    """
    with database.error_context("read"), closing(database.connect(layout.database)) as db:
        outdated = [] if platforms is Platforms.NONE else packaging.renewable(db, layout)
        buildable = (
            owners_builds.buildable(db, layout) if platforms in (Platforms.NEEDED, Platforms.ALL) else []
        )
        version = usual.next_version(layout.apps) if outdated else usual.current_version(layout.apps)
        builder = usual.Builder(layout.apps, key, version, partial(_is_buildable, layout))
        demand = _Demand(layout, builder)
        if buildable:
            demand.order_for_known_computers(db)
    for name in [*outdated, *(buildable if platforms is Platforms.ALL else ())]:
        builder.order(name)
    _tell_programs(layout, builds.record, builder.problems)
    with builder.running(partial(_tell_programs, layout, builds.note)):
        yield demand.awaited if buildable else nothing_awaited


class _Demand:
    """Orders the app versions that computers need."""

    def __init__(self, layout: Layout, builder: usual.Builder) -> None:
        self._layout = layout
        self._builder = builder
        self._unbuildable: set[str] = set()  # finding that out reads the disk, and clients ask often

    def order_for_known_computers(self, db: sqlite3.Connection) -> None:
        """Order the app versions that this computer and the project's computers lack."""
        versions = app_versions.all_versions(db)
        for platforms in [[usual.own_platform()], *app_versions.computers(db, time.time())]:
            python = app_versions.choose(app_versions.for_computer(versions, platforms))
            self._order(db, platforms, python.platform if python else "")

    def awaited(self, db: sqlite3.Connection, platforms: Sequence[str], available: str) -> Build | None:
        """Order a computer's best app version unless the project has it; see `Awaited`."""
        build = self._order(db, platforms, available)
        if build is not None:
            builds.note(db, build.platform, build.problem)
        return build

    def _order(self, db: sqlite3.Connection, platforms: Sequence[str], available: str) -> Build | None:
        for platform in platforms:
            if platform == available:
                break
            if self._can_come(db, platform):
                self._builder.order(platform, is_awaited=True)
                return Build(platform, self._builder.problems[platform])
        return None

    def _can_come(self, db: sqlite3.Connection, platform: str) -> bool:
        """Return whether the server builds for this platform, and has not given it up."""
        if (
            platform not in usual.BUILDS
            or platform in self._unbuildable
            or platform in self._builder.given_up
        ):
            return False
        if platform in self._builder.problems or platform in owners_builds.buildable(db, self._layout):
            return True
        self._unbuildable.add(platform)
        return False


def _is_buildable(layout: Layout, platform: str) -> bool:
    """Return whether a failed build is still wanted: the owner may have built something since."""
    try:
        with database.error_context("read"), closing(database.connect(layout.database)) as db:
            return platform in owners_builds.buildable(db, layout)
    except ProjectError:  # as on a full disk, which must not end the attempts
        return True


def _tell_programs(layout: Layout, write: Callable[..., None], *arguments: object) -> None:
    """Call write(db, *arguments) in a transaction. The builds continue without that, as on a full disk."""
    try:
        with closing(database.connect(layout.database)) as db, database.transaction(db):
            write(db, *arguments)
    except ProjectError as error:
        log.warning("programs cannot be told about the builds: %s", error)
