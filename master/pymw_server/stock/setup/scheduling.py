"""Adds and checks the settings in config.xml that control how BOINC's scheduler sends tasks.

One of them is homogeneous redundancy (sched/hr.cpp), which sends all results of a task to computers of one
kind. BOINC's feeder reads it when it starts, and exits if applications differ in it, unless it was started
with --allapps; or if one of them has it and config.xml sets it for all. Then no application gets any tasks.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pymw.cli.findings import Finding, fault, ok, repairable
from pymw.errors import ProjectError
from pymw_packager.names import APP

from pymw_server.stock.applications import is_ours
from pymw_server.stock.daemons import daemons_of
from pymw_server.stock.database import Database
from pymw_server.stock.home import APPS, split_command
from pymw_server.stock.xml_edit import New, Node, XmlText

# With either, the results of a task go to different computers; with neither, one could confirm its own error.
_PER_HOST, _PER_USER = "one_result_per_host_per_wu", "one_result_per_user_per_wu"
_RESEND = "resend_lost_results"
_QUOTA = "daily_result_quota"
_DAY = 86400


_ALL_APPS = "--allapps"
_FINE = 1  # by operating system and processor; 2 is coarser
_LEVELS = """
SELECT name, homogeneous_redundancy, homogeneous_app_version FROM app WHERE deprecated = 0 OR name = %s"""
_CHANGE = "UPDATE app SET homogeneous_redundancy = %s, homogeneous_app_version = %s WHERE name IN %s"


def add_settings(config: XmlText, quorum: int | None) -> list[str]:
    """Add the settings that PyMW needs to config.xml. Raises ProjectError.

    Args:
        config: changed in memory.
        quorum: equal results that a task needs; None leaves the related settings unchanged.

    Returns a description of the changes.
    """
    changes = []
    # Without it, a task whose reply was lost stays assigned to that computer until its deadline.
    if setting(config, _RESEND) is None:
        _turn_on(config, _RESEND)
        changes.append(f"{_RESEND} is on")
    if (quorum or 1) > 1 and not is_on(config, _PER_HOST) and not is_on(config, _PER_USER):
        _turn_on(config, _PER_HOST)
        changes.append(f"{_PER_HOST} is on, for all applications")
    return changes


def check(config: XmlText, quorum: int) -> Iterator[Finding]:
    """Check that the scheduler's settings suit the tasks' quorum and length."""
    settings = [name for name in (_PER_HOST, _PER_USER) if is_on(config, name)]
    if settings:
        yield ok(f"{settings[0]}: the results of a task come from different computers")
    elif quorum > 1:
        yield repairable(
            f"one computer may compute all {quorum} results of a task, and confirm its own error",
            "--quorum",
            quorum,
        )
    if not is_on(config, _RESEND):
        yield fault(
            "a task that is lost on its way to a computer waits for its deadline",
            f"write <{_RESEND}>1</{_RESEND}> into the <config> of config.xml",
        )
    quota = setting(config, _QUOTA) or ""
    if quota.isdecimal() and int(quota):
        seconds = _DAY / int(quota)
        yield ok(
            f"{_QUOTA} {quota}: with tasks shorter than {seconds:.0f} s a processor has none left at the "
            "end of a day"
        )


def _entry(config: XmlText, name: str) -> Node | None:
    """Return a setting. If a name occurs several times, the last one counts, as for BOINC."""
    nodes = [node for parent in config.root.all("config") for node in parent.all(name)]
    return nodes[-1] if nodes else None


def setting(config: XmlText, name: str) -> str | None:
    """Return the text of a setting in config.xml; None if it is missing."""
    node = _entry(config, name)
    return None if node is None else config.text(node).strip()


def is_on(config: XmlText, name: str) -> bool:
    """Return whether a setting is on. As in BOINC's parse_bool, <name/> means on, too."""
    node = _entry(config, name)
    return node is not None and (node.empty or setting(config, name) not in ("", "0"))


def _turn_on(config: XmlText, name: str) -> None:
    node, parent = _entry(config, name), next(config.root.all("config"), None)
    if node is not None:
        config.set_text(node, "1")
    elif parent is not None:
        config.append(parent, New(name, "1"))


class Kinds(NamedTuple):
    """The rules by which a project sends results to computers of one kind.

    Attributes:
        everywhere: The level in config.xml, for all applications; 0 for none.
        ours: The level of PyMW's application.
        version: Whether its results also come from one app version.
        others: The levels of the other applications.
    """

    everywhere: int
    ours: int
    version: bool
    others: frozenset[int]

    @property
    def are_alike(self) -> bool:
        """Return whether all results of a PyMW task come from computers of one kind."""
        return bool(self.everywhere or self.ours) and self.version

    def changed(self, alike: bool | None) -> Kinds:
        """Return the required rules.

        Args:
            alike: None leaves them unchanged, unless the feeder would exit.
        """
        if alike is None and not (self.everywhere and self.ours):
            return self
        if alike is False:
            return self._replace(ours=0, version=False)
        return self._replace(ours=0 if self.everywhere else self.ours or _FINE, version=True)

    @property
    def differ(self) -> bool:
        """Return whether the feeder needs --allapps."""
        return not self.everywhere and len({self.ours, *self.others}) > 1


def read_kinds(config: XmlText, database: Database) -> Kinds:
    """Read a project's rules from config.xml and the database. Raises ProjectError."""
    everywhere = setting(config, "homogeneous_redundancy") or ""
    rows = database.rows(_LEVELS, (APP,))
    levels = {str(name): (int(level), bool(version)) for name, level, version in rows}
    ours, version = levels.pop(APP, (0, False))
    others = frozenset(level for name, (level, _) in levels.items() if not is_ours(name))
    return Kinds(int(everywhere) if everywhere.isdecimal() else 0, ours, version, others)


def let_differ(config: XmlText) -> list[str]:
    """Give the feeders --allapps, without which they exit; return a description of the changes."""
    changes = []
    for daemon in daemons_of(config):
        if daemon.program == "feeder" and not _takes_all(daemon.command):
            config.set_text(next(daemon.node.all("cmd")), f"{daemon.command} {_ALL_APPS}")
            changes.append(f"feeder now has {_ALL_APPS}")
    return changes


def _takes_all(command: str) -> bool:
    return _ALL_APPS.lstrip("-") in (word.lstrip("-") for word in split_command(command))


def write_kinds(database: Database, kinds: Kinds) -> None:
    """Write the rules into the database: bin/xadd does not read them from project.xml.

    Raises ProjectError.
    """
    values = kinds.ours, int(kinds.version)
    database.change(_CHANGE, (*values, APPS))
    if (APP, *values) not in database.rows(_LEVELS, (APP,)):
        raise ProjectError(f"the database does not have what was written for {APP}")


def check_kinds(config: XmlText, kinds: Kinds) -> Iterator[Finding]:
    """Check that the feeder can run, and report which computers get tasks."""
    if kinds.everywhere and (kinds.ours or any(kinds.others)):
        problem = (
            "the feeder exits, and no volunteer gets a task: homogeneous redundancy is set both in "
            "config.xml and for an application"
        )
        if any(kinds.others):
            yield fault(problem, "remove <homogeneous_redundancy> from config.xml")
        else:
            yield repairable(problem, "--restart")
    elif kinds.differ and not all(
        _takes_all(daemon.command) for daemon in daemons_of(config) if daemon.program == "feeder"
    ):
        yield repairable(
            "the feeder exits, and no volunteer gets a task: applications differ in homogeneous redundancy, "
            f"and it has no {_ALL_APPS}",
            "--restart",
        )
    if kinds.everywhere or kinds.ours:
        yield ok(
            "homogeneous redundancy: a task's results come from computers with one system and one name of "
            "the processor; Macs with Apple's processors get none"
        )
