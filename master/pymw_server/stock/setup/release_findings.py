"""Tells the owner which parts of a project are too old for programs of this release."""

from __future__ import annotations

from collections.abc import Iterator

from pymw.boinc.protocol import job_names
from pymw.cli.findings import Finding, fault, repairable
from pymw_packager.names import folder_name, version_text
from pymw_packager.releases import CURRENT
from pymw_platforms import all_platforms

from pymw_server.stock import outdated_versions
from pymw_server.stock.database import Database
from pymw_server.stock.home import ASSIMILATOR, ServerHome
from pymw_server.stock.outdated_versions import Version
from pymw_server.stock.setup.installation import Installation

_REFUSED = f"so programs of {CURRENT.title} cannot submit tasks"


def check(home: ServerHome, database: Database, state: Installation) -> Iterator[Finding]:
    """Check the releases of the setup, the running assimilator and the app versions. Raises ProjectError."""
    if state.facts is None:
        return
    if state.facts.release < CURRENT:
        text = f"the project is set up for {state.facts.release.title}, {_REFUSED}"
        yield repairable(text, "--upgrade", "--restart")
        return
    status = home.read_status()
    if not status.is_stale() and status.release < CURRENT:
        yield repairable(f"the running {ASSIMILATOR} is from {status.release.title}, {_REFUSED}", "--restart")
    outdated: dict[tuple[str, str], Version] = {}
    for version in sorted(outdated_versions.current(outdated_versions.read(database))):
        if version.release < state.facts.release:
            # The lowest id is the original, of which an application for layers may have a copy.
            outdated.setdefault((version.platform, version.plan_class), version)
    yield from map(_outdated, outdated.values())


def _outdated(version: Version) -> Finding:
    folder = folder_name(version.platform, version.plan_class)
    effect = "gets no tasks" if version.is_blocked else f"gets tasks until {ASSIMILATOR} blocks it"
    name = f"version {version_text(version.number)} of {version.app} for {folder}"
    text = f"{name} is from {version.release.title}, and {effect}"
    is_known = version.platform in {platform.name for platform in all_platforms()}
    if is_known and job_names.is_plan_class(version.plan_class):
        return repairable(text, "--upgrade", "--restart")
    return fault(text, "pymw_setup cannot build it: add a higher version from pymw-package, or deprecate it")
