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

from pymw.boinc.protocol.waiting_reasons import Build
from pymw.errors import ProjectError
from pymw_packager import usual

from pymw_server.embedded.layout import Layout
from pymw_server.embedded.records import app_versions, builds, database, packaging

# Gets a computer's platforms, the best first, and the best of them that has an app version with a Python, or
# "". Returns the build of a better one, if there is such a build. It is called in a transaction.
Awaited = Callable[[sqlite3.Connection, Sequence[str], str], Build | None]

log = logging.getLogger("pymw.server")


class Platforms(Enum):
    """For which of the usual platforms a server builds."""

    NONE = auto()
    NEEDED = auto()
    ALL = auto()


def nothing_awaited(db: sqlite3.Connection, platforms: Sequence[str], available: str) -> None:
    """Build nothing: the `Awaited` of a server that only hands out existing app versions."""


@contextmanager
def building(layout: Layout, key: Path | None, platforms: Platforms) -> Iterator[Awaited]:
    """Build app versions while the block runs, and keep their state in the project for programs to read.

    It begins with the platforms of this computer and of those that the project knows, and renews the app
    versions of an earlier PyMW. Raises ProjectError.

    Args:
        key: the file of the public key that they trust; None if tasks are not signed.
        platforms: for which it builds, besides those that it renews.
    """
    with _transaction(layout) as db:
        outdated = packaging.renewable(db, layout)
        buildable = [] if platforms is Platforms.NONE else packaging.buildable(db, layout)
        version = usual.next_version(layout.apps) if outdated else usual.current_version(layout.apps)
        builder = usual.Builder(layout.apps, key, version)
        awaited = _Demand(layout, builder).awaited if buildable else nothing_awaited
        if usual.own_platform() in buildable:
            builder.order(usual.own_platform(), is_awaited=True)
        for name in [*outdated, *(buildable if platforms is Platforms.ALL else ())]:
            builder.order(name)
        builds.record(db, builder.problems)
        versions = app_versions.all_versions(db)
        for computer in app_versions.computers(db, time.time()):
            python = app_versions.choose(versions, computer).get("")
            awaited(db, computer, python.platform if python else "")
    with builder.running(partial(_note_end, layout)):
        yield awaited


class _Demand:
    """Orders the app versions that computers need."""

    def __init__(self, layout: Layout, builder: usual.Builder) -> None:
        self._layout = layout
        self._builder = builder
        self._unbuildable: set[str] = set()  # finding that out reads the disk, and clients ask often

    def awaited(self, db: sqlite3.Connection, platforms: Sequence[str], available: str) -> Build | None:
        """Order a computer's best app version unless the project has it; see `Awaited`."""
        for platform in platforms:
            if platform == available:
                break
            if self._can_come(db, platform):
                self._builder.order(platform, is_awaited=True)
                problem = self._builder.problems[platform]
                builds.note(db, platform, problem)
                return Build(platform, problem)
        return None

    def _can_come(self, db: sqlite3.Connection, platform: str) -> bool:
        """Return whether the server builds for this platform, and has not given it up."""
        if (
            platform not in usual.BUILDS
            or platform in self._unbuildable
            or platform in self._builder.given_up
        ):
            return False
        if platform in self._builder.problems or platform in packaging.buildable(db, self._layout):
            return True
        self._unbuildable.add(platform)
        return False


def _note_end(layout: Layout, platform: str, problem: str) -> None:
    try:
        with _transaction(layout) as db:
            builds.note(db, platform, problem)
    except ProjectError as error:
        log.warning("programs cannot be told about the builds: %s", error)


@contextmanager
def _transaction(layout: Layout) -> Iterator[sqlite3.Connection]:
    with closing(database.connect(layout.database)) as db, database.transaction(db):
        yield db
