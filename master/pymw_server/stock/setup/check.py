"""`pymw_setup --check`: reports what works, what does not, and how to fix it. It changes nothing."""

from __future__ import annotations

import contextlib
import hashlib
import http.client
import os
import re
import shutil
import urllib.error
import urllib.request
import xml.etree.ElementTree as ET
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import urljoin

from pymw.boinc.protocol import job_names, project_facts
from pymw.boinc.remote.rpc import OUTPUT
from pymw.cli.findings import Finding, fault, ok, repairable
from pymw.errors import ProjectError
from pymw_packager import gzip_transfer, hashing, task_keys
from pymw_packager.check import check as check_version
from pymw_packager.errors import PackagerError
from pymw_packager.names import APP, BROWSER_PAGE, WASI, folder_name, platform_of, version_text
from pymw_packager.outdated import is_outdated
from pymw_packager.releases import CURRENT
from pymw_platforms import BROWSER

from pymw_server.stock import daemons, feeder, plan_classes, scheduler, transitioner
from pymw_server.stock.daemons import DaemonProcess, short_host
from pymw_server.stock.database import Database
from pymw_server.stock.home import ASSIMILATOR, ServerHome, is_assimilator
from pymw_server.stock.setup import (
    batch_table,
    old_variants,
    platform_apps,
    project_files,
    publishing,
    release_findings,
    scheduling,
    scripts,
    uploads,
)
from pymw_server.stock.setup.installation import Download, Installation, InstalledVersion, read_installation
from pymw_server.stock.setup.steps import read_xml
from pymw_server.stock.task_folder import TaskFolder

_KEYS = (publishing.PUBLIC_KEY, "upload_private", "upload_public")
_STOP_FILES = ("stop_daemons", "stop_sched")
# The feeder logs a critical message that its ordering options are ignored with --alike. The file_deleter logs
# two harmless conditions in the same way. A failed task, which never sent its output files, has none to
# delete, and perhaps no other file has created their folder: then the file_deleter ignores the outcome. And
# a job that web RPCs cancel, and later remove with its batch (abort_jobs, abort_batch), is passed to it
# twice: the second time, its arguments are already gone. A validator complains of a task that was much
# shorter than its estimate, which concerns only its credit. And other applications' assimilators, such as
# BOINC's sample, move their output files away, so that the file_deleter misses them.
_HARMLESS = re.compile(
    r".* \[CRITICAL\] (?:"
    r"Note: .*|"
    r" *Bad FLOP ratio .*|"
    rf"\[RESULT#\d+\] outcome=1 client_state=\d+ No file (?!{APP}_)\S+ to delete|"
    r"\[RESULT#\d+\] (?:missing dir for /.*/[0-9a-f]+|file deletion failed: opendir\(\) failed)"
    rf"|\[WU#\d+\] get_file_path: {job_names.REMOTE_PREFIX}arguments_[0-9a-f]{{32}}: not found)"
)


_TIMEOUT = 15  # seconds for one answer
_LARGEST = 4 << 20  # bytes
_PHP_ERROR = re.compile(r"(?:Fatal error|Parse error|Warning|Notice|Deprecated)(?:</b>)?: [^\n]{1,200}")
_SCHEDULER = re.compile(r"<scheduler>\s*([^<\s]+)\s*</scheduler>")
_LOOK = "see the web server's error log, and the project's *.httpd.conf"


def check(home: ServerHome, task_dir: Path | None) -> Iterator[Finding]:
    """Check a project.

    Args:
        task_dir: the assimilator's expected folder; None accepts any folder.
    """
    for findings in (
        _host(home),
        _daemons(home),
        _assimilator(home, task_dir),
        scripts.check_agree(home),
        project_files.check_sharing(home),
        _keys(home),
        _variants(home),
    ):
        yield from _errors_as_faults(findings)
    try:
        with contextlib.closing(Database(home.database)) as database:
            state = read_installation(home, database)
            cards = read_installation(home, database, job_names.CARD_APP)
            config = read_xml(home.folder / "config.xml")
            kinds = scheduling.read_kinds(config, database)
            facts = state.facts or project_facts.Facts(APP, (), 1)
            of_layers = list(platform_apps.check(database, config, facts.layer_apps, bool(facts.targets)))
            lacks_defaults = bool(batch_table.missing_defaults(home, database))
            of_batches = list(batch_table.check_retired(home, database))
            of_releases = list(release_findings.check(home, database, state))
            of_feeder = list(_errors_as_faults(_feeder(home, database)))
    except ProjectError as error:
        yield fault(str(error), "start it, and see db_host, db_user and db_passwd in config.xml")
        return
    yield ok(f"the database {home.database.name} answers")
    if lacks_defaults:
        yield repairable("programs cannot submit by URL: the table batch lacks defaults that BOINC expects")
    quorum = state.facts.min_quorum if state.facts else 1
    for findings in (
        _application(state),
        iter(of_releases),
        _versions(home, state),
        _cards(home, cards),
        _facts(home, state),
        iter(of_layers),
        iter(of_batches),
        iter(of_feeder),
        scheduling.check(config, quorum),
        scheduling.check_kinds(config, kinds),
        _web_server(home, state),
    ):
        yield from _errors_as_faults(findings)


def remedy(home: ServerHome, finding: Finding) -> str:
    """Return what to do about a fault. A command in it works as typed, from any folder."""
    if finding.options is None:
        return finding.remedy
    options = finding.options
    if "--upgrade" in options:
        with contextlib.suppress(ProjectError):
            options += project_facts.read(home.facts).trust_options
    return home.setup_command(*options)


def _errors_as_faults(findings: Iterator[Finding]) -> Iterator[Finding]:
    """Report a failed check as a fault, so that the other checks follow."""
    try:
        yield from findings
    except (ProjectError, PackagerError) as error:
        yield fault(str(error).rstrip("."), "repair this first")
    except OSError as error:
        yield fault(f"{error.filename}: {error.strerror}", "run this as the user that the project belongs to")


def _host(home: ServerHome) -> Iterator[Finding]:
    if home.host != short_host():
        yield fault(
            f"config.xml says <host>{home.host}</host>, but this computer is {short_host()}",
            f"write <host>{short_host()}</host>, without a dot: otherwise bin/start starts nothing",
        )
    for tool in ("php", "python"):
        if not shutil.which(tool):
            yield fault(f"there is no `{tool}` in PATH, which programs in bin/ need", "install it")
    for name in _STOP_FILES:
        if (home.folder / name).exists():
            yield fault(f"the project is stopped: the file {name} exists", home.start_command)


def _daemons(home: ServerHome) -> Iterator[Finding]:
    processes = daemons.local_daemons(home)
    programs = {process.daemon.program for process in processes}
    for program in ("feeder", "transitioner", "file_deleter", ASSIMILATOR):
        if program not in programs:
            yield repairable(f"config.xml has no {program} for this computer", "--restart")
    if not any(process.daemon.validates() for process in processes):
        quorum = project_facts.read(home.facts).min_quorum if home.facts.exists() else 1
        yield repairable(
            f"config.xml has no validator of the application {APP}", "--quorum", quorum, "--restart"
        )
    for process in processes:
        yield _daemon(home, process)


def _daemon(home: ServerHome, process: DaemonProcess) -> Finding:
    program, log = process.daemon.program, daemons.log_path(home, process.daemon)
    if process.pid is None:
        if program == transitioner.PROGRAM and _is_stopped_by_join_buffer(home):
            return fault(transitioner.CAUSE, transitioner.remedy(home.start_command))
        return fault(f"{program} does not run", f"run `{home.start_command}`; {log} may say why")
    if complaint := _last_complaint(daemons.last_log(home, process.daemon)):
        return fault(f"{program} runs, but reports: {complaint}", f"see {log}")
    return ok(f"{program} runs, process {process.pid}")


def _is_stopped_by_join_buffer(home: ServerHome) -> bool:
    try:
        with contextlib.closing(Database(home.database)) as database:
            return transitioner.is_stopped_by_join_buffer(home, database.rows)
    except ProjectError:  # a later check reports the database
        return False


def _last_complaint(log: str) -> str:
    """Return the last critical line of a daemon's log; "" if there is none."""
    lines = log.splitlines()
    complaints = [line for line in lines if "[CRITICAL]" in line or line.startswith("Traceback")]
    complaints = [line for line in complaints if not _HARMLESS.fullmatch(line)]
    return complaints[-1].strip()[:300] if complaints else ""


def _assimilator(home: ServerHome, task_dir: Path | None) -> Iterator[Finding]:
    try:
        scripts.check_assimilator(home)
        folder = home.task_dir
    except ProjectError as error:
        yield repairable(str(error), "--restart")
        return
    if task_dir is not None and folder != task_dir.resolve():
        yield repairable(f"the assimilator's directory is {folder}, not {task_dir}", "-p", task_dir.resolve())
    try:
        TaskFolder(folder).check()
    except ProjectError as error:
        yield repairable(str(error))
        return
    if not os.access(folder, os.W_OK | os.X_OK):
        yield fault(f"this user may not write to the task directory {folder}", "change its mode or owner")
    else:
        yield ok(f"the task directory is {folder}")


def _keys(home: ServerHome) -> Iterator[Finding]:
    missing = [name for name in _KEYS if not (home.key_dir / name).exists()]
    for name in missing:
        yield fault(f"{home.key_dir} has no {name}", "restore the project's keys")
    if not missing:
        yield ok("the project's keys exist")


def _variants(home: ServerHome) -> Iterator[Finding]:
    if old_variants.are_present(home):
        yield repairable(
            f"PyMW 1.1.0's variants in {old_variants.FOLDER} can crash the scheduler, and are still in use",
            "--upgrade",
            "--restart",
        )


def _feeder(home: ServerHome, database: Database) -> Iterator[Finding]:
    if lost := feeder.lost_classes(home, database):
        sample = f"BOINC's sched/{plan_classes.NAME}.sample"
        yield fault(feeder.describe(lost), f"add each to {plan_classes.NAME}, as {sample} shows")
    jam = feeder.jam(home, database)
    remedy = "cancel them, or attach a computer that fits; with <debug_send/>, scheduler.log has its reasons"
    if jam.problem:
        yield fault(jam.problem, remedy)
    elif jam.stuck:
        job, cause = next(iter(jam.stuck.items()))
        yield fault(f"no computer gets {len(jam.stuck)} of the feeder's jobs, such as {job}: {cause}", remedy)


def _application(state: Installation) -> Iterator[Finding]:
    if not state.app:
        yield repairable(f"the database has no application {APP}", "--restart")
    elif state.deprecated:
        yield repairable(f"the application {APP} is deprecated, so that volunteers get no tasks of it")
    else:
        yield ok(f"the application {APP} is in the database")


def _versions(home: ServerHome, state: Installation) -> Iterator[Finding]:
    current = state.current()
    if not current:
        yield repairable(
            "volunteers have no version of the application to download", "--upgrade", "--restart"
        )
    if state.unpublished:
        yield repairable(f"{state.unpublished}; give its upgrade the options that built it", "--upgrade")
    trusted = set(state.facts.task_keys) if state.facts else None
    for platform, version in sorted(current.items()):
        if version.release >= CURRENT:  # release_findings.py reports the others
            yield _version(home, platform, version, trusted)


def _version(home: ServerHome, platform: str, version: InstalledVersion, trusted: set[str] | None) -> Finding:
    name = f"version {version_text(version.version_num)} for {platform}"
    folder = home.folder / "apps" / APP / version_text(version.version_num) / platform
    verdict = check_version(folder)
    keys = {key for key in verdict.trust if task_keys.id_of(key) not in verdict.revoked}
    if verdict.faults:
        problem = f"{name}: {verdict.faults[0].rstrip('.')}"
    elif not version.signed:
        problem = f"{name} is not signed, so that clients refuse it"
    elif damaged := [
        copy for file in sorted(version.files) if (copy := publishing.damaged_download(home, folder / file))
    ]:
        problem = f"{name}: {damaged[0]} is missing or damaged"
    elif not all(
        publishing.is_signed(home, folder / each.name, each.signature) for each in version.downloads
    ):
        problem = f"{name} is signed with another key than {publishing.PUBLIC_KEY}, so that clients refuse it"
    elif trusted is not None and keys != trusted:
        problem = f"{name} runs tasks of other keys than html/user/pymw.json says"
    elif is_outdated(platform_of(platform), [folder / file for file in version.files]):
        problem = f"{name} is from another release of PyMW, so volunteers lack this one's corrections"
    else:
        key_ids = ", ".join(sorted(task_keys.id_of(key) for key in keys))
        return ok(f"{name}; {'tasks signed with ' + key_ids if key_ids else 'UNSIGNED tasks'}")
    return repairable(problem, "--upgrade")


def _cards(home: ServerHome, state: Installation) -> Iterator[Finding]:
    """Check the application for graphics cards, whose files are those of the other one."""
    if not state.gpu:
        return
    app, entries = job_names.CARD_APP, daemons.daemons_of(read_xml(home.folder / "config.xml"))
    if state.deprecated or not state.current():
        yield repairable(
            f"the application {app} is deprecated or has no version", "--upgrade", "--gpu", state.gpu
        )
    elif not any(each.validates(app) for each in entries) or not any(
        is_assimilator(each.command, [app]) for each in entries
    ):
        yield repairable(f"config.xml lacks a validator or an assimilator of {app}", "--restart")
    else:
        yield ok(f"the application {app} gives tasks with gpu= a GPU for {state.gpu}")


def _facts(home: ServerHome, state: Installation) -> Iterator[Finding]:
    if state.facts is None:
        yield fault(f"there is no {home.facts}: a setup was not completed", "run it again")
    else:
        agreements = "".join(f", agreement {word}" for word in state.facts.agreements)
        runtime = f", all tasks in the {state.runtime} runtime" if state.runtime else ""
        yield ok(f"{home.facts.name}: quorum {state.facts.min_quorum}{agreements}{runtime}")


def _web_server(home: ServerHome, state: Installation) -> Iterator[Finding]:
    """Send the requests of clients, and of programs on other computers, to the web server."""
    base = home.master_url
    if not base:
        yield fault("config.xml has no <master_url>", "write the URL of html/user into it")
        return
    checks = [_page(home), _configuration(urljoin(base, "get_project_config.php")), _download(home, state)]
    checks += [uploads.check(base), _outputs(urljoin(base, OUTPUT))]
    if home.upload_url:
        checks.append(uploads.check_results(home.upload_url))
    if state.facts:
        checks.append(_served_facts(urljoin(base, home.facts.name), state.facts))
    if folder_name(BROWSER, WASI) in state.current():
        checks.append(_browser_page(home, urljoin(base, BROWSER_PAGE)))
    for findings in checks:
        try:
            yield from findings
        except ProjectError as error:
            yield fault(str(error), _LOOK)


def _page(home: ServerHome) -> Iterator[Finding]:
    """Check the page at the master URL, and the scheduler that it names."""
    url = home.master_url
    text = _get(url)
    # Older releases of BOINC use what newer ones of PHP deprecate. Clients skip such notes in this page.
    php_errors = [line for line in _PHP_ERROR.findall(text) if not line.startswith("Deprecated")]
    if php_errors:
        yield fault(f"{url} shows an error of PHP: {php_errors[0].strip()}", _LOOK)
    address = _SCHEDULER.search(text)
    if not address:
        yield fault(f"{url} names no scheduler, so that no client can attach", "see html/user/index.php")
        return
    health = scheduler.probe_url(address[1])
    if health.error:
        yield fault(health.error, home.start_command if health.replies else _LOOK)
    elif not health.replies:
        yield fault(f"{address[1]} cannot be reached", _LOOK)
    else:
        yield ok(f"{url} and its scheduler answer")


def _configuration(url: str) -> Iterator[Finding]:
    text = _get(url)
    try:
        is_right = ET.fromstring(text.encode("latin-1", "replace")).tag == "project_config"
    except ET.ParseError:
        is_right = False
    if not is_right:
        php_error = _PHP_ERROR.search(text)
        answer = php_error[0].strip() if php_error else text.strip()[:100] or "nothing"
        yield fault(f"{url} says {answer!r} where clients expect the project's configuration", _LOOK)


def _outputs(url: str) -> Iterator[Finding]:
    """Ask for a result that does not exist. The page of BOINC's release 1.2 crashes under PHP 8."""
    query = "cmd=result_file&result_name=pymw_check&file_num=0&auth_str=0"
    try:
        php_error = _PHP_ERROR.search(_get(f"{url}?{query}"))
    except ProjectError as error:
        cause = str(error).replace(f"?{query}", "")
    else:
        cause = f"{url} shows an error of PHP: {php_error[0].strip()}" if php_error else ""
    if cause:
        yield fault(
            f"programs cannot fetch results by URL: {cause}",
            "see the web server's error log; BOINC's release 1.2 needs PHP 7",
        )


def _served_facts(url: str, expected: project_facts.Facts) -> Iterator[Finding]:
    try:
        is_right = project_facts.parse(_get(url).encode()) == expected
    except ValueError:
        is_right = False
    if is_right:
        yield ok(f"{url} tells programs on other computers about the project")
    else:
        yield fault(f"{url} is not the file that pymw_setup has written", _LOOK)


def _browser_page(home: ServerHome, url: str) -> Iterator[Finding]:
    closed = publishing.closed_to_browsers(read_xml(home.folder / "config.xml"))
    with _opened(url):  # a closed project is not a fault: browsers that have joined continue
        yield ok(f"{url} answers, but {closed}" if closed else f"{url} lets browsers take part")


def _download(home: ServerHome, state: Installation) -> Iterator[Finding]:
    """Download the application as volunteers do. The web server may refuse or change some kinds of files."""
    downloads = {each.url: each for version in state.current().values() for each in version.downloads}
    for url, download in sorted(downloads.items()):
        try:
            _compare_download(home, download)
        except ProjectError as error:
            if url.startswith(f"{home.download_url}/"):
                raise
            yield repairable(f"{error}; the app versions have an earlier <download_url>", "--upgrade")
            return
    if state.versions:
        yield ok(f"{home.download_url} gives volunteers the application")


def _compare_download(home: ServerHome, download: Download) -> None:
    """Raise ProjectError unless the web server sends a file of the download folder as it is."""
    url, path = download.url, home.download_dir / download.name
    if download.gzipped_url:
        with _opened(url):  # browsers take no compressed files
            pass
        url, path = download.gzipped_url, path.with_name(path.name + gzip_transfer.SUFFIX)
    digest = hashlib.sha256()
    with _opened(url) as response:
        while piece := response.read(_LARGEST):
            digest.update(piece)
    with contextlib.suppress(OSError):  # the check of the versions reports missing files
        if digest.hexdigest() != hashing.sha256(path):
            raise ProjectError(f"{url} is not the file {path}, so that clients refuse it")


def _get(url: str) -> str:
    """Return the content of a URL. Raises ProjectError."""
    with _opened(url) as response:
        return str(response.read(_LARGEST).decode("latin-1"))


@contextlib.contextmanager
def _opened(url: str) -> Iterator[http.client.HTTPResponse]:
    """Open a URL. Raises ProjectError, also if the response is cut off."""
    request = urllib.request.Request(url, headers={"User-Agent": "pymw_setup"})
    try:
        with urllib.request.urlopen(request, timeout=_TIMEOUT) as response:
            yield response
    except urllib.error.HTTPError as error:
        error.close()
        raise ProjectError(f"{url} answers {error.code} {error.reason}") from error
    except (OSError, ValueError, http.client.HTTPException) as error:
        reason = getattr(error, "reason", error)
        raise ProjectError(f"{url} cannot be reached: {reason}") from error
