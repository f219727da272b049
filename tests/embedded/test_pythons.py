"""A program's Python, and those in the app versions of its project."""

import logging
import sys
from collections.abc import Sequence
from pathlib import Path

import pymw
import pytest
from pymw import errors
from pymw.boinc.protocol import project_facts
from pymw.boinc.protocol.project_facts import Pythons, shortage
from pymw.interfaces.boinc import BOINCInterface
from pymw_packager import in_launcher
from pymw_packager.names import launcher_name
from pymw_platforms import load
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project

from tests.support.packages import VERSION, Packages
from tests.support.waiting import wait_for

LINUX = "x86_64-pc-linux-gnu"
OWN = "{}.{}".format(*sys.version_info[:2])
OTHER = "3.7"
PAYLOAD = f"""payload = python.tar.zst
payload_sha256 = {"0" * 64}
payload_size = 1
payload_python = python3
payload_version = {OTHER}
"""


def bring(project: Project, packages: Packages, *lines: str) -> None:
    """Let the project have an app version with these lines in its launcher's configuration, too."""
    project.add_version(packages.get(LINUX, "none"))
    launcher = Layout(project.folder).download(launcher_name(VERSION, load(LINUX)))
    text = in_launcher.read(launcher)
    assert text
    launcher.write_bytes(in_launcher.put(launcher.read_bytes(), text + "".join(lines).encode()))


@pytest.mark.parametrize(
    ("needed", "is_source", "pythons", "certain"),
    [
        ("3.12", False, [], None),
        ("3.12", False, [Pythons("3.11", "2.5-"), Pythons("3.12", "2.5-")], None),
        ("3.12", False, [Pythons("3.11", "2.5-"), Pythons("", "2.5-")], False),
        ("3.12", False, [Pythons("", "2.5-")], None),
        ("3.12", False, [Pythons("3.11", "2.5-3.11")], True),
        ("3.12", False, [Pythons("3.11", "2.5-3.11"), Pythons("3.9", "2.5-3.12")], False),
        ("2.5-", True, [Pythons("3.11", "2.5-")], None),
        ("3.12-", True, [Pythons("", "2.5-")], None),
        ("3.12-", True, [Pythons("3.9", "2.5-"), Pythons("3.11", "2.5-")], False),
        ("2.5-2.7", True, [Pythons("3.9", "3.0-")], True),
    ],
)
def test_a_shortage_is_certain_only_if_no_volunteer_s_python_can_fit(
    needed: str, is_source: bool, pythons: Sequence[Pythons], certain: bool | None
) -> None:
    found = shortage("simulate", needed, is_source, pythons)
    assert (found and found.certain) == certain


def test_a_function_that_no_volunteer_can_run_is_refused_at_once(
    project: Project, packages: Packages
) -> None:
    bring(project, packages, PAYLOAD, f"python_max = {OTHER}\n")
    with pymw.Master(BOINCInterface(project.folder)) as master:
        with pytest.raises(errors.VersionMismatch, match=f"--python-version {OWN}.*portable=True"):
            master.submit(lambda: 1).result(60)
        assert project.counts().results_unsent == 0


def test_a_function_that_few_volunteers_can_run_warns_once(
    project: Project, packages: Packages, caplog: pytest.LogCaptureFixture
) -> None:
    bring(project, packages, PAYLOAD)
    with caplog.at_level(logging.WARNING), pymw.Master(BOINCInterface(project.folder)) as master:
        for number in range(2):
            master.submit(lambda number=number: number)
        wait_for(lambda: project.counts().results_unsent == 2)
        master.cancel()
    (warning,) = [record.getMessage() for record in caplog.records if "needs Python" in record.getMessage()]
    assert f"bring Python {OTHER}: only volunteers who have installed one" in warning


def test_remote_programs_learn_the_project_s_pythons(tmp_path: Path) -> None:
    facts = project_facts.Facts("pymw", (), 1, (), (Pythons("", "2.5-"), Pythons("3.11", "2.5-")))
    assert project_facts.parse(facts.text().encode()) == facts
    for wrong in (b"3.x", b"3.11-", b"3.11 "):
        with pytest.raises(ValueError, match="pythons"):
            project_facts.parse(facts.text().encode().replace(b"3.11", wrong))
