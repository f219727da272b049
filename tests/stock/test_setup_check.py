"""pymw_setup --check reports good and bad parts and remedies, also for the web server."""

from __future__ import annotations

import io
import re
import shutil
import subprocess
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest
from pymw.boinc.protocol import project_facts
from pymw.boinc.remote import account_key
from pymw.cli import main as pymw_command
from pymw.tasks import task_keys
from pymw_platforms import BROWSER
from pymw_server.protocol import code_signing
from pymw_server.stock import daemons, scheduler
from pymw_server.stock.setup import check, uploads
from pymw_server.stock.setup.installation import read_installation

from tests.stock import certificates
from tests.stock.fresh_project import QUICK, FreshProject
from tests.stock.web import DOWN, NO_FILE, NO_UPLOADS, Web
from tests.support.mariadb import MariaDB
from tests.support.packages import earlier_release
from tests.support.waiting import wait_for

# As PHP 8.2 shows it when the database does not answer.
PHP_ERROR = (
    "<br />\n<b>Fatal error</b>:  Uncaught Error: Call to undefined function error_page() in "
    "/srv/html/inc/boinc_db.inc:126\nStack trace:\n"
)
PHP_NOTE = "<b>Deprecated</b>:  trim(): Passing null to parameter #1 ($string) is deprecated<br />\n"


@pytest.fixture
def web(monkeypatch: pytest.MonkeyPatch) -> Iterator[Web]:
    certificates.leave_out(monkeypatch)
    server = Web()
    yield server
    server.close()


@pytest.fixture
def project(
    web: Web, mariadb: MariaDB, key: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> Iterator[FreshProject]:
    """A project that was set up and whose daemons run."""
    for name, value in mariadb.environment.items():
        monkeypatch.setenv(name, value)
    project = FreshProject(tmp_path / "sandbox", mariadb.create_database(), web.port)
    web.folder = project.folder
    project.setup("-p", tmp_path / "tasks", "--key", key, "--restart", *QUICK)
    yield project
    project.close()


def test_a_project_that_is_set_up_and_runs_has_no_faults(
    project: FreshProject, web: Web, tmp_path: Path
) -> None:
    web.pages[""] += PHP_NOTE  # as from BOINC 1.2.1 under PHP 8
    before = project.fingerprint()
    output = project.setup("--check", "-p", tmp_path / "tasks", as_program=True)
    assert project.fingerprint() == before
    for words in (
        "pymw_assimilator runs, process",
        "sample_trivial_validator runs",
        f"the task directory is {tmp_path / 'tasks'}",
        "version 1.00 for windows_intelx86; tasks signed with ",
        "/sandbox/ and its scheduler answer",
        "/sandbox/download gives volunteers the application",
        "/sandbox/job_file.php answers programs. upload_max_filesize in its php.ini limits each input file",
        "/sandbox_cgi/file_upload_handler answers clients that upload results",
        "/sandbox/pymw.json tells programs on other computers about the project",
    ):
        assert words in output
    assert "  ok     pymw_assimilator runs" in output and "FAULT" not in output


@pytest.mark.parametrize(("status", "setting"), [(200, "post_max_size"), (413, "client_max_body_size")])
def test_the_setting_that_stops_uploads_is_named(web: Web, status: int, setting: str) -> None:
    web.upload_answer = status, "can't parse request message: "
    (finding,) = uploads.check(f"http://127.0.0.1:{web.port}/sandbox/")
    assert not finding.good and finding.remedy.startswith(f"raise {setting}")


def test_the_limit_on_one_file_is_tried_as_a_program_tries_it(
    web: Web, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    monkeypatch.delenv(account_key.VARIABLE, raising=False)
    web.pages["pymw.json"] = project_facts.Facts("pymw", (), 1).text()
    url = f"http://127.0.0.1:{web.port}/sandbox/"
    (finding,) = uploads.check(url)
    assert "7 MB" not in finding.text
    monkeypatch.setattr("sys.stdin", io.StringIO("0" * 32))
    assert pymw_command.main(re.search("`pymw (.+)`", finding.text)[1].split()) == 0
    (finding,) = uploads.check(url)
    assert "input files of 2 MB, but not of 4 MB; for larger ones, raise upload_max_filesize" in finding.text
    web.limits.upload_max_filesize = 8 << 20
    (finding,) = uploads.check(url)
    assert finding.good and finding.text.endswith("accepts input files of 7 MB")
    web.refused = "submit_rpc_handler.php"
    (finding,) = uploads.check(url)
    assert not finding.good and "cannot submit by URL" in finding.text


def test_results_that_cannot_be_uploaded_are_a_fault(web: Web) -> None:
    url = f"http://127.0.0.1:{web.port}/sandbox_cgi/file_upload_handler"
    web.result_answer = NO_UPLOADS
    (finding,) = uploads.check_results(url)
    assert not finding.good and finding.text.endswith("can't write to upload_dir")
    web.result_answer, web.largest_result = NO_FILE, 1 << 20
    (finding,) = uploads.check_results(url)
    assert finding.remedy.startswith("raise client_max_body_size")


def test_only_redirections_that_keep_a_client_s_request_are_followed(web: Web) -> None:
    url = f"http://127.0.0.1:{web.port}/old"
    web.moved["/old"] = 301, "/sandbox_cgi/cgi"
    assert scheduler.probe_url(url) == scheduler.Health(replies=True)
    web.moved["/old"] = 302, "/sandbox_cgi/cgi"
    assert "302 Found, a redirection that loses the request" in scheduler.probe_url(url).error
    web.moved["/old"] = 301, "/sandbox_cgi/file_upload_handler"
    assert all(finding.good for finding in uploads.check_results(url))
    web.moved["/old"] = 301, "/old"
    assert "301" in scheduler.probe_url(url).error


def test_the_check_transfers_what_clients_do(project: FreshProject, web: Web) -> None:
    def faults() -> str:
        state = read_installation(project.home, project.database)
        return "\n".join(each.text for each in check._web_server(project.home, state) if not each.good)

    assert faults() == ""
    for web.refused in (".gz", "file_upload_handler", "job_file.php"):
        assert f"{web.refused} answers 403 Forbidden" in faults()
    web.refused = ""
    web.pages["download/pymw_1.00_windows_intelx86.exe.gz"] = "MZ, as a proxy has unpacked it"
    assert "pymw_1.00_windows_intelx86.exe.gz is not the file" in faults()
    del web.pages["download/pymw_1.00_windows_intelx86.exe.gz"]
    project.database.change("UPDATE app_version SET xml_doc = REPLACE(xml_doc, '/download/', '/old/')")
    assert "404 Not Found; the app versions have an earlier <download_url>" in faults()
    (project.folder / "keys" / "code_sign_public").write_text(code_signing.generate().public.text())
    assert sum("signed with another key" in each for each in project.faults()) == len(project.versions())


def test_a_fresh_project_has_all_faults(fresh_project: FreshProject) -> None:
    faults = "\n".join(fresh_project.faults())
    for words in (
        "feeder does not run",
        "config.xml has no pymw_assimilator",
        "config.xml has no validator",
        "the database has no application pymw",
        "no version of the application",
        "a task that is lost on its way to a computer waits for its deadline",
        "pymw.json: a setup was not completed",
        "cannot be reached: [Errno 111] Connection refused",
    ):
        assert words in faults
    config = fresh_project.folder / "config.xml"
    text = config.read_text(encoding="utf-8")
    config.write_text(text.replace(f"<host>{fresh_project.host}<", "<host>other<"), encoding="utf-8")
    assert (
        f"config.xml says <host>other</host>, but this computer is {fresh_project.host}"
        in fresh_project.faults()
    )


def test_app_versions_of_another_release_are_named(project: FreshProject) -> None:
    with earlier_release():  # here the release of the check differs
        faults = [each for each in check.check(project.home, None) if each.text.startswith("version")]
    assert len(faults) == len(project.versions())
    for finding in faults:
        assert not finding.good
        assert re.match(r"version 1\.00 for \S+ is from another release of PyMW", finding.text)
        assert "--upgrade" in check.remedy(project.home, finding)


def test_the_remedies_work_as_typed(project: FreshProject, tmp_path: Path) -> None:
    shutil.rmtree(tmp_path / "tasks")
    (project.folder / "download" / "pymw_1.00_windows_intelx86.exe").unlink()
    facts = project_facts.read(project.home.facts)
    replace(facts, min_quorum=2).write(project.home.facts)
    project.database.change("UPDATE app SET deprecated = 1 WHERE name = 'pymw'")
    remedies = re.findall(r"remedy: (pymw_setup .*)\)", project.setup("--check", status=1))
    assert len(set(remedies)) == 3
    for remedy in dict.fromkeys(remedies):
        # Without a Python in the new versions, only to keep the test short.
        project.run_typed(" ".join([remedy, *QUICK]) if "--upgrade" in remedy else remedy)
    assert project.faults() == []


def test_the_remedy_for_a_fresh_project_installs_pymw(fresh_project: FreshProject) -> None:
    task_keys.create(task_keys.path_of())
    report = fresh_project.setup("--check", status=1)
    (remedy,) = re.findall(r"the database has no application pymw\n +\(remedy: (.*)\)", report)
    fresh_project.run_typed(" ".join([remedy, *QUICK]))
    assert fresh_project.home.task_dir == fresh_project.folder / "pymw_tasks"
    assert fresh_project.versions()


def test_harmless_critical_lines_of_the_file_deleter_are_not_faults(
    project: FreshProject, tmp_path: Path
) -> None:
    log = project.folder / f"log_{project.host}" / "file_deleter.log"
    log.write_text(
        "[2026/11/25 06:41:10] Executing command: file_deleter\n"
        "2026-11-25 06:41:21.7439 UTC [CRITICAL] [RESULT#4] missing dir for /srv/projects/lab/upload/30b\n"
        "2026-11-25 06:41:21.7439 UTC [CRITICAL] [RESULT#4] file deletion failed: opendir() failed\n"
        "2026-11-25 06:41:21.7826 [CRITICAL]  Bad FLOP ratio (0.000096): check workunit.rsc_fpops_est\n"
        "2026-11-25 06:41:21.7901 [CRITICAL] [RESULT#5] outcome=1 client_state=5 No file example_0_r1_0 "
        "to delete\n"
        "2026-11-25 10:02:08.0695 UTC [CRITICAL] [WU#4] get_file_path: pymw_remote_arguments_"
        "a258cce14cfc4f0e82fd7c4bbafcf142: not found\n",
        encoding="utf-8",
    )
    output = log.read_text(encoding="utf-8")
    assert not [line for line in project.faults() if "but reports" in line]
    for grave in (
        "[WU#1] file deletion failed: opendir() failed",
        "[RESULT#4] file deletion failed: unlink() failed",
        "[RESULT#4] outcome=1 client_state=5 No file pymw_30b_1_0_r1_0 to delete",
        "[WU#4] get_file_path: pymw_remote_bundle_a258cce14cfc4f0e82fd7c4bbafcf142: not found",
        "[WU#4] get_file_path: pymw_30b_1_arguments: not found",
        "[WU#4] missing dir for pymw_remote_arguments_a258cce14cfc4f0e82fd7c4bbafcf142",
    ):
        log.write_text(f"{output}2026-11-25 06:41:22.0012 UTC [CRITICAL] {grave}\n", encoding="utf-8")
        (faults,) = [line for line in project.faults() if "file_deleter runs, but reports" in line]
        assert grave in faults


def test_damage_after_the_setup_is_found(project: FreshProject, web: Web, tmp_path: Path) -> None:
    log = project.folder / f"log_{project.host}" / "pymw_validator.log"
    log.write_text(
        "2026-11-20 [CRITICAL] long ago\n[2026/11/25 10:00:00] Executing command: sample_trivial_validator\n"
        "2026-11-25 10:00:01.0 [CRITICAL]  check_set: out of memory\n",
        encoding="utf-8",
    )
    facts = project.home.facts.read_text(encoding="ascii")
    project.home.facts.write_text(facts.replace('"min_quorum": 1', '"min_quorum": 2'), encoding="ascii")
    web.pages["pymw.json"] = facts
    web.pages["/sandbox_cgi/cgi"] = DOWN
    web.pages["get_project_config.php"] = web.pages["get_output.php"] = PHP_ERROR
    launcher = "pymw_1.00_windows_intelx86.exe"
    web.pages[""] += PHP_ERROR
    program = project.folder / "apps/pymw/1.00/i686-pc-linux-gnu/pymw_1.00_i686-pc-linux-gnu"
    content = program.read_bytes()
    middle = len(content) // 2
    program.write_bytes(content[:middle] + bytes([content[middle] ^ 1]) + content[middle + 1 :])
    (project.folder / "download" / launcher).unlink()
    (project.folder / "keys/upload_public").unlink()
    project.database.change("UPDATE app SET deprecated = 1")
    shutil.rmtree(tmp_path / "tasks")
    faults = "\n".join(project.faults("-p", tmp_path / "other"))
    for words in (
        "sample_trivial_validator runs, but reports: 2026-11-25 10:00:01.0 [CRITICAL]  check_set: out of",
        f"the assimilator's directory is {tmp_path / 'tasks'}, not {tmp_path / 'other'}",
        "tasks is not a directory that pymw_setup has made",
        "keys has no upload_public",
        "the application pymw is deprecated",
        "one computer may compute all 2 results of a task",
        "version 1.00 for i686-pc-linux-gnu: pymw_1.00_i686-pc-linux-gnu is damaged, and would crash",
        f"version 1.00 for windows_intelx86: {project.folder / 'download' / launcher} is missing or damaged",
        "shows an error of PHP: Fatal error</b>:  Uncaught Error: Call to undefined function error_page()",
        "the scheduler gives no tasks: Server error: feeder not running",
        "get_project_config.php says 'Fatal error</b>:  Uncaught Error",
        "programs cannot fetch results by URL",
        "pymw.json is not the file that pymw_setup has written",
        "download/" + launcher + " answers 404",
    ):
        assert words in faults, faults


def test_the_page_for_browsers_is_checked(project: FreshProject, web: Web) -> None:
    project.database.change("INSERT INTO platform (name) VALUES (%s)", (BROWSER,))
    project.database.change(
        "INSERT INTO app_version (appid, version_num, platformid, plan_class, xml_doc) "
        "SELECT app.id, 100, platform.id, 'wasi', '' FROM app, platform WHERE platform.name = %s",
        (BROWSER,),
    )
    assert any(fault.endswith("/sandbox/browser/ answers 404 Not Found") for fault in project.faults())
    web.pages["browser/"] = "<html></html>"
    assert "/sandbox/browser/ lets browsers take part" in project.setup("--check", status=None)
    upgrade = project.setup("--upgrade", "--runtime", "wasi", "--dry-run")
    assert "html/user/browser/, the page for browsers" in upgrade
    config = project.folder / "config.xml"
    settings = "<disable_account_creation>0</disable_account_creation><disable_account_creation_rpc/>"
    config.write_text(config.read_text().replace("<config>", f"<config>{settings}", 1))
    report = " ".join(project.setup("--check", status=None).split())
    assert "lets browsers take part" not in report
    assert "each creates an account: set <disable_account_creation_rpc> to 0" in report


def test_daemons_that_died_and_a_stopped_project_are_found(project: FreshProject) -> None:
    project.close()
    # bin/stop only tells them to end.
    wait_for(lambda: not any(daemon.pid for daemon in daemons.local_daemons(project.home)))
    faults = project.faults()
    assert "the project is stopped: the file stop_sched exists" in faults
    assert sum("does not run" in each for each in faults) == 10
    # Another process has got the number of one of them.
    with subprocess.Popen(["sleep", "60"]) as other:
        (project.folder / f"pid_{project.host}" / "feeder.pid").write_text(f"{other.pid}\n")
        assert sum("does not run" in each for each in project.faults()) == 10
        other.kill()


def test_a_stopped_database_ends_the_check_cleanly(project: FreshProject, mariadb: MariaDB) -> None:
    mariadb.stop()
    try:
        assert any("cannot be reached as boincadm" in each for each in project.faults())
    finally:
        mariadb.start()
