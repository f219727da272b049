"""`pymw project serve`, `redirect` and `systemd`. The other commands start faster without the web server."""

from __future__ import annotations

import argparse
import io
import logging
import os
import sys
import time
from collections.abc import Sequence
from contextlib import AbstractContextManager, nullcontext, suppress
from logging.handlers import TimedRotatingFileHandler
from pathlib import Path
from urllib.parse import urlsplit

import segno
from pymw.errors import ProjectError
from pymw.system import files
from pymw.terminal import in_a_line, typed, visible
from pymw_packager import usual
from pymw_packager.command import OK
from pymw_packager.names import BROWSER_PAGE

from pymw_server.cli.project_commands import own_address
from pymw_server.embedded import systemd_unit
from pymw_server.embedded.administration import Administration
from pymw_server.embedded.http import serve as server
from pymw_server.embedded.http.serve import Listening
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project, app_versions_in
from pymw_server.embedded.settings import normal_url

_LOG_DAYS = 30
_REPETITION_SECONDS = 60.0
_WARNINGS = 1000  # distinct ones that the filter remembers


class OneLineFormatter(logging.Formatter):
    """Writes each message on one line, and escapes what clients have sent."""

    def formatMessage(self, record: logging.LogRecord) -> str:
        return in_a_line(super().formatMessage(record))

    def format(self, record: logging.LogRecord) -> str:
        return visible(super().format(record))


class RepetitionFilter(logging.Filter):
    """Lets each warning through once a minute: a client may cause the same one a thousand times a second."""

    def __init__(self) -> None:
        super().__init__()
        self._logged: dict[str, float] = {}  # when, by text

    def filter(self, record: logging.LogRecord) -> bool:
        text, now = record.getMessage(), time.monotonic()
        if record.levelno != logging.WARNING:
            return True
        if now - self._logged.get(text, -_REPETITION_SECONDS) < _REPETITION_SECONDS:
            return False
        if len(self._logged) >= _WARNINGS:
            self._logged.clear()
        self._logged[text] = now
        return True


def serve(options: argparse.Namespace) -> int:
    """Serve a project until a signal arrives."""
    _start_log(options.log)
    _check_tls(options)
    if not os.path.lexists(options.folder):
        raise ProjectError(
            f"{options.folder} does not exist: run `pymw project create {typed(options.folder)}`"
        )
    Layout(options.folder.absolute()).require_access()
    if options.files:
        return _serve_files(options)
    with Administration.open(options.folder) as project:
        layout, settings = Layout(project.folder), project.settings
        key = None if settings.unsigned else layout.task_key.with_suffix(".pub")
        if options.browser and options.build and not usual.build_for_browsers(layout.apps, key):
            raise ProjectError("the app version for browsers could not be built: the log says why")
        _add_versions(project, layout)
        has_versions, outdated = project.counts().app_versions > 0, project.renewable()
        for sentence in project.problems_at_start():
            logging.getLogger("pymw.server").warning("%s", sentence)
    missing = usual.missing(layout.apps, has_versions=has_versions) if options.build else []
    listening = _listening(settings.url, options)
    if options.browser:
        missing = []
        _invite(settings.url)
        _check_address(settings.url, listening.port, layout)
    if outdated:
        _warn_of_outdated(outdated, options.build)
    renewed = outdated if options.build else []
    version = usual.next_version(layout.apps) if renewed else usual.VERSION
    with _building([*renewed, *missing], layout, key, version):
        server.serve(layout, listening, options.browsers)
    return OK


def _add_versions(project: Administration, layout: Layout) -> None:
    """Add the app versions in the project's folder that it does not have yet."""
    for folder in app_versions_in(layout):
        try:
            if project.add_version(folder):
                print(f"added {folder}", flush=True)
        except ProjectError as error:  # the server tries new ones again, but not those that it has
            logging.getLogger("pymw.server").warning("%s", error)


def _warn_of_outdated(platforms: Sequence[str], builds: bool) -> None:
    action = "building new ones" if builds else "serve builds new ones unless you give --no-build"
    text = "the app versions for %s are from another release of PyMW: %s"
    logging.getLogger("pymw.server").warning(text, ", ".join(platforms), action)


def _building(
    platforms: Sequence[str], layout: Layout, key: Path | None, version: str
) -> AbstractContextManager[None]:
    """Build app versions while the block runs, and keep their state in the project for programs to read."""
    if layout.is_served():  # this server is about to be refused: the builds belong to the running one
        return nullcontext()
    problems = dict.fromkeys(platforms, "")

    def record() -> None:
        try:
            with Project.open(layout.folder) as project:
                project.note_builds(problems)
        except ProjectError as error:
            logging.getLogger("pymw.server").warning("programs cannot be told about the builds: %s", error)

    def on_end(platform: str, problem: str) -> None:
        problems[platform] = problem
        record()

    record()
    return usual.building(platforms, layout.apps, key, on_end, version)


def _invite(url: str) -> None:
    """Print the address of the page for browsers, and its QR code."""
    code = io.StringIO()
    segno.make_qr(url + BROWSER_PAGE).terminal(code, compact=True)
    with suppress(UnicodeEncodeError):  # the output has no block characters
        # Its blocks are the light parts, whatever the terminal's own colours are.
        print(f"\x1b[97;40m{code.getvalue()}\x1b[0m" if sys.stdout.isatty() else code.getvalue())
    print(f"volunteers open {url}{BROWSER_PAGE}\nthe code for a projector is at {url}owner")
    print('programs need pymw.Master(..., runtime="wasi")', flush=True)


def _check_address(url: str, port: int, layout: Layout) -> None:
    """Warn if a URL may not lead here, as after the laptop has joined another network."""
    if url.startswith("http:") and (port != server.default_port(url) or not server.default_host(url, port)):
        own = f"http://{own_address()}:{port}{urlsplit(url).path}"
        print(f'if {url} does not lead here, set url = "{own}" in {layout.settings} and restart', flush=True)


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
    _start_log(None)
    _check_tls(options)
    old, new = normal_url(options.old), normal_url(options.new)
    server.redirect(old, new, _listening(old, options))
    return OK


def systemd(options: argparse.Namespace) -> int:
    """Print a unit for systemd."""
    _check_tls(options)
    names = ("host", "port", "certificate", "key")
    given = {name: value for name in names if (value := getattr(options, name)) is not None}
    words = [
        word
        for name, value in given.items()
        for word in (f"--{name}", str(value.absolute() if isinstance(value, Path) else value))
    ]
    with Project.open(options.folder) as project:
        port = _listening(project.settings.url, options).port
        print(systemd_unit.text(project.folder, project.settings, port, words), end="")
    return OK


def _start_log(path: Path | None) -> None:
    """Log to the terminal, or to one file per day."""
    handler: logging.Handler = logging.StreamHandler(sys.stderr)
    if path is not None:
        with files.error_context(path, "written"):
            handler = TimedRotatingFileHandler(
                path, when="midnight", backupCount=_LOG_DAYS, encoding="utf-8", errors="replace"
            )
    handler.setFormatter(OneLineFormatter("%(asctime)s %(levelname)s %(message)s"))
    handler.addFilter(RepetitionFilter())
    logging.basicConfig(level=logging.INFO, handlers=[handler])


def _check_tls(options: argparse.Namespace) -> None:
    if (options.certificate is None) != (options.key is None):
        raise ProjectError("give --certificate and --key together")


def _listening(url: str, options: argparse.Namespace) -> Listening:
    port = server.default_port(url) if options.port is None else options.port
    host = server.default_host(url, port) if options.host is None else options.host
    return Listening(host, port, options.certificate, options.key)
