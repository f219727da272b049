"""pymw_setup reports a problem in one sentence, keeps the finished steps, and resumes if called again."""

from __future__ import annotations

import os
import signal
from collections.abc import Callable
from pathlib import Path

import pytest
from pymw.boinc.protocol import project_facts
from pymw_packager.cli import main as package
from pymw_server.protocol import code_signing
from pymw_server.stock.setup.plan import DEFAULT_PLATFORMS

from tests.master.interfaces.tasks import is_alive
from tests.stock.fresh_project import PLATFORMS, QUICK, FreshProject
from tests.support.mariadb import MariaDB
from tests.support.soak import more, only_soaking
from tests.support.waiting import wait_for

Spoil = Callable[[FreshProject], None]


def _config(old: str, new: str) -> Spoil:
    def change(project: FreshProject) -> None:
        path = project.folder / "config.xml"
        text = path.read_text(encoding="utf-8")
        assert old in text
        path.write_text(text.replace(old, new), encoding="utf-8")

    return change


def _give_away(project: FreshProject) -> None:
    if os.geteuid() != 0:
        pytest.skip("needs root, to make a file that is another user's")
    os.chown(project.folder / "project.xml", 12345, -1)


def _damaged_key(project: FreshProject) -> None:
    (project.folder / "keys" / "code_sign_private").write_text("garbage")


def _broken_project(project: FreshProject) -> None:
    (project.folder / "project.xml").write_text("<boinc>", encoding="utf-8")


SPOILT: dict[str, tuple[Spoil, str]] = {
    "no configuration": (
        lambda p: (p.folder / "config.xml").unlink(),
        "is not a project of the BOINC server",
    ),
    "something else": (_config("db_name", "name"), "it is not the configuration of a BOINC project"),
    "no XML": (_config("</boinc>", ""), "config.xml is not XML"),
    "no tools": (lambda p: (p.folder / "bin/xadd").unlink(), "lacks bin/xadd"),
    "no web pages": (lambda p: (p.folder / "html/user").rmdir(), "lacks html/user"),
    "no download folder": (lambda p: (p.folder / "download").rmdir(), "lacks download"),
    "no URL": (_config("download_url", "other_url"), "config.xml has no <download_url>"),
    "another's": (_give_away, "belongs to #12345: run pymw_setup as that user"),
    "a damaged key": (_damaged_key, "does not sign with"),
    "another public key": (
        lambda p: (p.folder / "keys/code_sign_public").write_text(code_signing.generate().public.text()),
        "does not belong to code_sign_public",
    ),
    "no key": (lambda p: (p.folder / "keys/code_sign_private").unlink(), "has no code_sign_private"),
    "broken project.xml": (_broken_project, "project.xml is not XML"),
}


@pytest.mark.parametrize("what", SPOILT)
def test_a_failed_precondition_is_one_sentence_and_changes_nothing(
    what: str,
    fresh_project: FreshProject,
    key: Path,
    tmp_path: Path,
) -> None:
    spoil, words = SPOILT[what]
    spoil(fresh_project)
    before = fresh_project.fingerprint()
    output = fresh_project.setup("-p", tmp_path / "tasks", "--key", key, *QUICK, status=2)
    assert words in output and output.count("\n") == 1
    assert fresh_project.fingerprint() == before
    assert not (tmp_path / "tasks").exists()
    assert fresh_project.database.rows("SELECT id FROM app UNION SELECT id FROM platform") == []


def test_a_stopped_database_and_a_folder_without_a_project_are_reported(
    fresh_project: FreshProject,
    mariadb: MariaDB,
    key: Path,
    tmp_path: Path,
) -> None:
    arguments = ("-p", tmp_path / "tasks", "--key", key)
    before = fresh_project.fingerprint()
    mariadb.stop()
    try:
        assert "cannot be reached as boincadm" in fresh_project.setup(*arguments, status=2)
    finally:
        mariadb.start()
    assert "nor its bin/: config.xml is missing" in fresh_project.setup(*arguments, status=2, cwd=tmp_path)
    assert "name a directory for results with -p" in fresh_project.setup(
        "--key", key, status=2, as_program=True
    )
    assert "--quorum 0: it must be from 1 to 100" in fresh_project.setup(*arguments, "--quorum", 0, status=2)
    assert "unknown platform" in fresh_project.setup(*arguments, "--platform", "windows_intel", status=2)
    assert "is not a version that BOINC takes" in fresh_project.setup(
        *arguments, "--app-version", "x", status=2
    )
    assert "which BOINC uses" in fresh_project.setup("-p", fresh_project.folder / "html/user/x", status=2)
    assert "is not a directory" in fresh_project.setup("-p", key, status=2)
    assert fresh_project.fingerprint() == before


def _differing_file(project: FreshProject) -> None:
    (project.folder / "download/pymw_1.00_windows_intelx86.exe").write_text("another program")


def _repair_file(project: FreshProject) -> None:
    (project.folder / "download/pymw_1.00_windows_intelx86.exe").unlink()


def _tool(name: str, script: str) -> tuple[Spoil, Spoil]:
    """Let a tool do something else; and give it back."""

    def spoil(project: FreshProject) -> None:
        (project.folder / "bin" / name).rename(project.folder / f"{name}.real")
        project.replace_tool(name, script)

    def repair(project: FreshProject) -> None:
        (project.folder / f"{name}.real").rename(project.folder / "bin" / name)

    return spoil, repair


PHP_ERROR = "echo \"PHP Fatal error:  Uncaught Error: Class 'mysqli' not found in boinc_db.inc:45\""
# What goes wrong: how, what the sentence says, and how it is repaired. Exit statuses are the real ones.
FAULTS: dict[str, tuple[tuple[Spoil, Spoil], str]] = {
    "xadd without PHP's MySQL": (_tool("xadd", f"{PHP_ERROR}; exit 255"), "Class 'mysqli' not found"),
    "xadd that does nothing": (_tool("xadd", "exit 0"), "bin/xadd, which puts"),
    "an unknown argument": (_tool("update_versions", "echo 'unknown arg --noconfirm'"), "unknown arg"),
    "a file of the same name": ((_differing_file, _repair_file), "differ"),
    "versions that only seem added": (
        _tool("update_versions", "echo '    App version added successfully; ID=1'"),
        "it did not add x86_64-pc-linux-gnu",
    ),
    "an assimilator that does not start": (
        (
            lambda p: (p.folder / "bin/pymw_assimilator").mkdir(),
            lambda p: (p.folder / "bin/pymw_assimilator").rmdir(),
        ),
        "bin/pymw_assimilator cannot be written",
    ),
}


@pytest.mark.parametrize("fault", [*list(FAULTS)[1::2], *more(*list(FAULTS)[::2])])
def test_a_tool_s_failure_with_status_0_is_detected_and_the_setup_can_be_repeated(
    fault: str,
    fresh_project: FreshProject,
    key: Path,
    tmp_path: Path,
) -> None:
    (spoil, repair), words = FAULTS[fault]
    spoil(fresh_project)
    arguments = ("-p", tmp_path / "tasks", "--key", key, *QUICK)
    output = fresh_project.setup(*arguments, status=2)
    assert words in output and output.count("\n") == 1
    assert "are done, and the same command continues from there" in output
    assert not fresh_project.home.facts.exists()
    repair(fresh_project)
    assert "version 1.00" in fresh_project.setup(*arguments)
    assert fresh_project.versions().keys() == {(100, platform) for platform in PLATFORMS}
    assert project_facts.read(fresh_project.home.facts).app == "pymw"


def test_versions_without_signatures_are_seen_and_replaced(
    fresh_project: FreshProject,
    key: Path,
    tmp_path: Path,
) -> None:
    # It signs the trial, then nothing more: update_versions says "added successfully" all the same.
    tool = fresh_project.folder / "bin/sign_executable"
    real = tool.rename(fresh_project.folder / "sign.real")
    fresh_project.replace_tool("sign_executable", f'case $1 in *project.xml) exec {real} "$@";; esac; exit 1')
    arguments = ("-p", tmp_path / "tasks", "--key", key, *QUICK)
    assert "without signatures" in fresh_project.setup(*arguments, status=2)
    real.rename(tool)
    assert "version 1.01" in fresh_project.setup(*arguments)


@pytest.mark.parametrize("tool", ["xadd", *more("update_versions")])
def test_killed_in_the_middle_the_same_call_continues(
    tool: str,
    fresh_project: FreshProject,
    key: Path,
    tmp_path: Path,
) -> None:
    spoil, repair = _tool(tool, "kill -9 $PPID")
    spoil(fresh_project)
    arguments = ("-p", tmp_path / "tasks", "--key", key, *QUICK)
    fresh_project.setup(*arguments, status=-signal.SIGKILL, as_program=True)
    repair(fresh_project)
    output = fresh_project.setup(*arguments)
    assert "version 1.00" in output and output.count("exists; ") == 1 + len(PLATFORMS)
    assert fresh_project.versions().keys() == {(100, platform) for platform in PLATFORMS}


def test_an_interrupted_setup_reports_its_progress_and_leaves_no_process(
    fresh_project: FreshProject, key: Path, tmp_path: Path
) -> None:
    begun = fresh_project.folder / "begun"
    fresh_project.replace_tool("xadd", f"echo $$ > {begun}.new; mv {begun}.new {begun}; exec sleep 60")
    with fresh_project.start_setup("-p", tmp_path / "tasks", "--key", key, *QUICK) as setup:
        try:
            wait_for(lambda: begun.exists() or setup.poll() is not None, "the tool", 60)
            assert setup.poll() is None
            setup.terminate()
            output, complaint = setup.communicate(timeout=30)
        finally:
            setup.kill()  # if it still runs
    assert setup.returncode == 130
    assert "interrupted; steps 1 to 11 of 15 are done, and the same command continues from there" in output
    assert complaint.count("Traceback") == 0
    wait_for(lambda: not is_alive(int(begun.read_text())))


@only_soaking("another test kills a first set-up")
def test_an_upgrade_killed_in_the_middle_continues(
    fresh_project: FreshProject, key: Path, tmp_path: Path
) -> None:
    fresh_project.setup("-p", tmp_path / "tasks", "--key", key, *QUICK)
    spoil, repair = _tool("update_versions", "kill -9 $PPID")
    spoil(fresh_project)
    fresh_project.setup("--upgrade", *QUICK, status=-signal.SIGKILL, as_program=True)
    repair(fresh_project)
    assert "version 1.01" in fresh_project.setup("--upgrade", *QUICK)
    assert "version 1.02" in fresh_project.setup("--upgrade", *QUICK)


def test_versions_that_were_signed_elsewhere_need_no_key(
    fresh_project: FreshProject,
    key: Path,
    tmp_path: Path,
) -> None:
    (fresh_project.folder / "keys/code_sign_private").rename(tmp_path / "offline")
    where = ["--output", str(fresh_project.folder / "apps"), "--key", str(key)]
    platforms = [word for platform in DEFAULT_PLATFORMS for word in ("--platform", platform)]
    assert package([*where, *platforms, *QUICK]) == 0
    arguments = ("-p", tmp_path / "tasks", "--key", key, *QUICK)
    assert "sign each file with bin/sign_executable" in fresh_project.setup(*arguments, status=2)
    fresh_project.sign("apps/pymw/1.00/*/pymw_*", tmp_path / "offline")
    assert "windows_intelx86 added with ID" in fresh_project.setup(*arguments)
