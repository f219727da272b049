"""`pymw doctor`: checks a computer, a project or an app version, and prints commands that fix problems.

It only repeats checks that other commands and programs make too, so that it cannot disagree with them.
"""

from __future__ import annotations

import argparse
import platform
import sys
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

from pymw_packager import project_paths
from pymw_packager.command import FAULTY, OK
from pymw_packager.errors import PackagerError, StorageError
from pymw_packager.user_path import user_path
from pymw_packager.version import __version__

from pymw.boinc import missing_project, servers
from pymw.cli.findings import Finding, fault, ok
from pymw.errors import InterfaceError, KeyFileError, ProjectError, PyMWError
from pymw.terminal import in_a_line, typed

DESCRIPTION = """\
Checks this computer, a project or app versions, and shows how to fix the problems that it finds."""

EXAMPLES = """\
examples:
  pymw doctor
      Check that tasks run on this computer, and list the projects in the current directory.
  pymw doctor lab
      Find out why the volunteers of the project lab get no tasks, and how to fix that.
  pymw doctor lab/apps
      Check that the app versions are complete.

exit status: 0 no problems, 1 something is missing, 2 the check could not run"""

_TIMEOUT = 60.0  # seconds for a task that does nothing


def add_to(commands: Any) -> None:
    """Add the command `doctor` to the subparsers of `pymw`."""
    doctor = commands.add_parser(
        "doctor",
        help="find problems, and show how to fix them",
        description=DESCRIPTION,
        epilog=EXAMPLES,
    )
    doctor.add_argument(
        "what",
        metavar="WHAT",
        nargs="?",
        help="a project's directory or URL, or a directory with one or more app versions (default: check "
        "this computer)",
    )
    doctor.set_defaults(command=_run)


def _run(options: argparse.Namespace) -> int:
    status = OK
    for finding in _findings(options.what):
        print(f"  {'ok     ' if finding.good else 'missing'}  {in_a_line(finding.text)}", flush=True)
        if finding.remedy:
            print(f"           type: {finding.remedy}", flush=True)
        status = status if finding.good else FAULTY
    return status


def _findings(what: str | None) -> Iterator[Finding]:
    if what is None:
        return _this_computer()
    if "://" in what:
        return _remote(what)
    folder = user_path(what)
    if (folder / project_paths.SETTINGS).exists():
        return _project("embedded", folder)
    if any((each / "config.xml").exists() for each in (folder, folder.absolute().parent)):
        return _project("stock", folder)
    return _app_versions(folder)


def _this_computer() -> Iterator[Finding]:

    import pymw  # noqa: PLC0415  other checks do without the master
    from pymw.cli import sandbox_check  # noqa: PLC0415

    yield ok(f"PyMW {__version__}, Python {platform.python_version()}, {platform.system()}")
    try:
        with pymw.Master("generic", max_workers=1, progress=False) as master:
            master.submit(pow, 2, 5).result(_TIMEOUT)
        yield ok("tasks run here, in the worker that volunteers have")
    except (PyMWError, TimeoutError) as error:
        yield fault(f"a task that does nothing fails here: {error}", "")
    yield sandbox_check.of_this_computer()
    yield _boinc_client()
    for settings in sorted(Path().glob(f"*/{project_paths.SETTINGS}")):
        yield ok(f"there is a project here, which `pymw doctor {typed(settings.parent)}` checks")


def _boinc_client() -> Finding:
    from pymw_packager import client_programs  # noqa: PLC0415

    if client_programs.is_installed():
        return ok("a BOINC client is installed, so that this computer can take part in projects")
    if sys.platform == "darwin":
        return ok("`serve --compute` does not work on a Mac, but BOINC's Manager can add your project")
    try:
        client_programs.require()
    except PackagerError as error:
        return fault(f"this computer cannot take part in projects: {str(error).rstrip('.')}", "")
    return ok("no BOINC client is installed, but `serve --compute` fetches one for your project")


def _remote(url: str) -> Iterator[Finding]:
    from pymw.interfaces.boinc import backends, signing_key  # noqa: PLC0415

    with closing(backends.open_backend(url, None)) as backend:
        try:
            signing_key.load_key(backend, None)
        except (InterfaceError, KeyFileError) as error:
            yield ok(f"{url} answers, and knows your account key")
            yield fault(f"a program without key= cannot sign its tasks: {error}", "")
        else:
            yield ok(f"{url} answers, and takes your tasks")


def _project(kind: str, folder: Path) -> Iterator[Finding]:
    yield from servers.find(f"cli.doctor:check_{kind}")(folder)


def _app_versions(folder: Path) -> Iterator[Finding]:
    from pymw_packager import check as package  # noqa: PLC0415

    try:
        versions = package.app_versions(folder)
    except StorageError as error:  # far more people check projects than app versions
        raise ProjectError(missing_project.message(folder, takes_url=True)) from error
    for version in versions:
        yield from check_app_version(version)


def check_app_version(folder: Path) -> Iterator[Finding]:
    """Check that the app version in this directory is complete."""
    from pymw_packager import check as package  # noqa: PLC0415

    name = f"the app version {folder.parent.name} for {folder.name}"
    try:
        verdict = package.check(folder)
    except PackagerError as error:
        yield fault(f"{name}: {str(error).rstrip('.')}", "")
        return
    for problem in (*verdict.faults, *verdict.warnings):
        yield fault(f"{name}: {problem.rstrip('.')}", "")
    if not verdict.faults:
        yield ok(f"{name} is whole")
