"""`pymw project serve`, `redirect` and `systemd`. The other commands start faster without the web server."""

from __future__ import annotations

import argparse
import io
import json
import logging
import os
import sys
import time
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from itertools import product
from logging.handlers import TimedRotatingFileHandler
from pathlib import Path
from urllib.parse import urlsplit

import segno
from pymw.boinc import missing_project
from pymw.boinc.protocol.backend import DiskFull
from pymw.cli import sandbox_check
from pymw.errors import ProjectError
from pymw.system import files, full_disks
from pymw.terminal import in_a_line, visible
from pymw_packager import client_programs, usual
from pymw_packager.command import OK
from pymw_packager.debian import named_mirror
from pymw_packager.errors import PackagerError
from pymw_packager.names import BROWSER_PAGE

from pymw_server.cli import attaching
from pymw_server.cli.project_commands import own_address
from pymw_server.embedded import on_demand, own_client, systemd_unit
from pymw_server.embedded.administration import Administration
from pymw_server.embedded.http import own_url
from pymw_server.embedded.http import serve as server
from pymw_server.embedded.http.serve import Listening
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.on_demand import Awaited, Platforms
from pymw_server.embedded.project import Project, app_versions_in, existing_project
from pymw_server.embedded.settings import Settings, is_loopback, normal_url
from pymw_server.embedded.upgrade import upgrade

_LOG_DAYS = 30
_REPETITION_SECONDS = 60.0
_WARNINGS = 1000  # distinct ones that the filter remembers

log = logging.getLogger("pymw.server")


class OneLineFormatter(logging.Formatter):
    """Writes each message on one line, and escapes what clients have sent."""

    def formatMessage(self, record: logging.LogRecord) -> str:
        return in_a_line(super().formatMessage(record))

    def format(self, record: logging.LogRecord) -> str:
        return visible(super().format(record))


class RepetitionFilter(logging.Filter):
    """Lets each warning through once a minute: a client may cause the same one a thousand times a second.

    A full disk fails each request and each periodic chore in other words. These count as one for each level.
    """

    def __init__(self) -> None:
        super().__init__()
        self._logged: dict[str, float] = {}  # when, by topic

    def filter(self, record: logging.LogRecord) -> bool:
        if any(map(_is_full_disk, record.args or ())):
            topic = f"a full disk, as {record.levelname}"
        elif record.levelno == logging.WARNING:
            topic = record.getMessage()
        else:
            return True
        now = time.monotonic()
        if now - self._logged.get(topic, -_REPETITION_SECONDS) < _REPETITION_SECONDS:
            return False
        if len(self._logged) >= _WARNINGS:
            self._logged.clear()
        self._logged[topic] = now
        return True


def _is_full_disk(error: object) -> bool:
    """Return whether a value is an error that a full disk, or its reserve, has caused."""
    if not isinstance(error, BaseException):
        return False
    return isinstance(error, DiskFull) or full_disks.is_cause(error) or _is_full_disk(error.__cause__)


def serve(options: argparse.Namespace) -> int:
    """Serve a project until a signal arrives."""
    with _logging(options.log):
        return _serve(options)


def _serve(options: argparse.Namespace) -> int:
    _check_tls(options)
    _check_combination(options)
    if not os.path.lexists(options.folder):
        raise ProjectError(missing_project.message(options.folder))
    Layout(options.folder.absolute()).require_access()
    if options.files:
        return _serve_files(options)
    if options.compute:
        _require_boinc()
    if earlier := upgrade(existing_project(options.folder)):
        log.info("the database is upgraded; %s is a copy from before, which you may delete", earlier)
    with Administration.open(options.folder) as project:
        layout, settings = Layout(project.folder), project.settings
        listening = _listening(settings.url, options)
        key = None if settings.unsigned else layout.task_key.with_suffix(".pub")
        if options.browser and options.build:
            if not settings.create_accounts:  # the owner should not learn it only after the build
                log.warning("%s", _closed_to_browsers(layout))
            with _advice_on_port(layout, listening, options):
                server.check_start(layout, listening)  # the build takes minutes
            if not usual.build_for_browsers(layout.apps, key):
                raise ProjectError("the app version for browsers could not be built: the log says why")
        _add_versions(project, layout)
        _warn_at_start(project, options)
    with _building(layout, key, options) as awaited, _advice_on_port(layout, listening, options):
        server.serve(layout, listening, options.browsers, awaited, _ready(layout, settings, options))
    return OK


@contextmanager
def _advice_on_port(layout: Layout, listening: Listening, options: argparse.Namespace) -> Iterator[None]:
    """Say what to do if the URL's port is taken. With another --port, clients would ask the other program."""
    try:
        yield
    except server.PortInUse as error:
        if options.port is not None:
            raise
        raise ProjectError(
            f"another program listens at port {listening.port}, perhaps the server of another project: stop "
            "it. If no other computer has attached yet, you can instead change the port of url in "
            f"{layout.settings}"
        ) from error


def _check_combination(options: argparse.Namespace) -> None:
    """Raise ProjectError if one option would take away what another asks for."""
    given = {
        "--compute": options.compute,
        "--build-all": options.build_all,
        "--browser": options.browser,
        "--files": options.files,
    }
    for wish, obstacle in product(("--compute", "--build-all"), ("--browser", "--files")):
        if given[wish] and given[obstacle]:
            raise ProjectError(f"{wish} does not work with {obstacle}: leave one of them out")


def _require_boinc() -> None:
    try:
        client_programs.require()
    except PackagerError as error:
        lack = "does not work here" if sys.platform == "darwin" else "needs BOINC"
        raise ProjectError(f"--compute {lack}. {str(error).rstrip('.')}") from error


def _warn_at_start(project: Administration, options: argparse.Namespace) -> None:
    for sentence in project.problems_at_start():
        log.warning("%s", sentence)
    if outdated := project.renewable():
        action = "building new ones" if options.build else "serve builds new ones unless you give --no-build"
        log.warning(
            "the app versions for %s are from another release of PyMW: %s", ", ".join(outdated), action
        )
    if options.compute and not options.build and not project.counts().app_versions:
        log.warning("no task can run, because the project has no app version: leave out --no-build")
    if options.build and not options.browser and (withheld := project.withheld_builds()):
        log.warning("%s", withheld)


def _building(
    layout: Layout, key: Path | None, options: argparse.Namespace
) -> AbstractContextManager[Awaited]:
    """Return the block during which the server builds what the options ask for."""
    if layout.is_served():  # this server is about to be refused: the builds belong to the running one
        return nullcontext(on_demand.nothing_awaited)
    if not options.build:
        return on_demand.building(layout, key, Platforms.NONE)
    if options.browser:
        return on_demand.building(layout, key, Platforms.OUTDATED)
    return on_demand.building(layout, key, Platforms.ALL if options.build_all else Platforms.NEEDED)


@contextmanager
def _ready(layout: Layout, settings: Settings, options: argparse.Namespace) -> Iterator[None]:
    """Say how to use a server that has begun to listen; with --compute, run its client during the block."""
    url = settings.url
    print(f"ready: {url} is served until you press Ctrl-C", flush=True)
    _check_url(url, layout, options)
    if options.browser and not settings.create_accounts:
        print(_closed_to_browsers(layout), flush=True)
    elif options.browser:
        _invite(url)
    else:
        folder = json.dumps(str(options.folder), ensure_ascii=False)
        print(f'programs use it with: pymw.Master("boinc", project={folder})')
        _say_how_to_attach(layout, url, options.compute)
    if not options.compute:
        yield
        return
    with own_client.computing(layout, url, options.compute):
        _check_sandbox(layout)
        yield


def _say_how_to_attach(layout: Layout, url: str, computes: bool) -> None:
    with suppress(ProjectError):  # the key's file may be lost
        key = layout.read_key("volunteer_key")
        command = f"boinccmd --project_attach {url} {key}"
        if is_loopback(url):
            print(f"a BOINC client on this computer attaches with: {command}", flush=True)
        else:
            print(f"other computers install BOINC, and attach with: {command}", flush=True)
        print(attaching.on_other_systems(url, key), flush=True)
    if not computes:
        print("to let this computer run tasks too, start the server with --compute", flush=True)


def _check_sandbox(layout: Layout) -> None:
    """Warn if the tasks of --compute could read the project's keys: they run as the user who owns them."""
    if not sandbox_check.hides(layout.keys):
        log.warning(
            "tasks on this computer can read the keys in %s, because the sandbox does not stop that here: "
            "use --compute only if you trust everyone who submits tasks, and the packages that they use",
            layout.keys,
        )


def _add_versions(project: Administration, layout: Layout) -> None:
    """Add the app versions in the project's folder that it does not have yet."""
    for folder in app_versions_in(layout):
        try:
            if project.add_version(folder):
                print(f"added {folder}", flush=True)
        except ProjectError as error:  # the server tries new ones again, but not those that it has
            log.warning("%s", error)


def _closed_to_browsers(layout: Layout) -> str:
    return (
        "no new browser can join, because each creates an account, and this project allows none: set "
        f"create_accounts = true in {layout.settings}, and restart the server"
    )


def _invite(url: str) -> None:
    """Print the address of the page for browsers, and its QR code."""
    code = io.StringIO()
    segno.make_qr(url + BROWSER_PAGE).terminal(code, compact=True)
    with suppress(UnicodeEncodeError):  # the output has no block characters
        # Its blocks are the light parts, whatever the terminal's own colours are.
        print(f"\x1b[97;40m{code.getvalue()}\x1b[0m" if sys.stdout.isatty() else code.getvalue())
    print(f"volunteers open {url}{BROWSER_PAGE}\nthe code for a projector is at {url}owner")
    print('programs need pymw.Master(..., runtime="wasi")', flush=True)


def _check_url(url: str, layout: Layout, options: argparse.Namespace) -> None:
    """Warn soon if the project's URL does not lead here."""
    listening, parts = _listening(url, options), urlsplit(url)
    has_its_port = listening.port == server.default_port(url)
    if has_its_port and listening.host == parts.hostname:
        return
    if options.host and not has_its_port:  # it is set up for a proxy, which may start later
        return

    def remedy() -> str:
        own = f"{parts.scheme}://{own_address()}:{listening.port}{parts.path}"
        return (
            f"If computers cannot reach it either, start the server on {parts.hostname}. Or set "
            f'url = "{own}" in {layout.settings}, restart, and run `join-script` or attach them again'
        )

    own_url.check_in_background(url, remedy)


def _serve_files(options: argparse.Namespace) -> int:
    with Project.open(options.folder) as project:
        layout, url = Layout(project.folder), project.settings.files_url
    if not url and options.port is None:
        raise ProjectError(
            f"set files_url in {layout.settings}, or give the --port to which a proxy passes it"
        )
    server.serve_files(layout, _listening(url or project.settings.url, options))
    return OK


def redirect(options: argparse.Namespace) -> int:
    """Redirect clients to the project's new URL until a signal arrives."""
    _check_tls(options)
    old, new = normal_url(options.old), normal_url(options.new)
    with _logging(None):
        server.redirect(old, new, _listening(old, options))
    return OK


def systemd(options: argparse.Namespace) -> int:
    """Print a unit for systemd."""
    _check_tls(options)
    names = ("host", "port", "certificate", "key")
    given = {name: value for name in names if (value := getattr(options, name)) is not None}
    if mirror := named_mirror.url():  # a service has none of the user's environment variables
        given["debian-mirror"] = mirror
    words = [
        word
        for name, value in given.items()
        for word in (f"--{name}", str(value.absolute() if isinstance(value, Path) else value))
    ]
    with Project.open(options.folder, to_read=True) as project:
        port = _listening(project.settings.url, options).port
        print(systemd_unit.text(project.folder, project.settings, port, words), end="")
    return OK


@contextmanager
def _logging(path: Path | None) -> Iterator[None]:
    """Log to the terminal, or to one file per day, during the block."""
    handler: logging.Handler = logging.StreamHandler(sys.stderr)
    if path is not None:
        with files.error_context(path, "written"):
            handler = TimedRotatingFileHandler(
                path, when="midnight", backupCount=_LOG_DAYS, encoding="utf-8", errors="replace"
            )
    handler.setFormatter(OneLineFormatter("%(asctime)s %(levelname)s %(message)s"))
    handler.addFilter(RepetitionFilter())
    uvicorn = logging.getLogger("uvicorn.error")
    levels = {logger: logger.level for logger in (logging.root, uvicorn)}
    logging.basicConfig(level=logging.INFO, handlers=[handler])
    uvicorn.setLevel(logging.WARNING)  # it reports each step of its start and end
    try:
        yield
    finally:
        logging.root.removeHandler(handler)
        handler.close()
        for logger, level in levels.items():
            logger.setLevel(level)


def _check_tls(options: argparse.Namespace) -> None:
    if (options.certificate is None) != (options.key is None):
        raise ProjectError("give --certificate and --key together")


def _listening(url: str, options: argparse.Namespace) -> Listening:
    port = server.default_port(url) if options.port is None else options.port
    host = server.default_host(url, port) if options.host is None else options.host
    return Listening(host, port, options.certificate, options.key)
