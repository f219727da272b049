"""The command line of `pymw_assimilator`, similar to those of BOINC's own assimilators."""

from __future__ import annotations

import argparse
import os
import re
import sys
from collections.abc import Sequence
from pathlib import Path

from pymw.errors import ProjectError
from pymw_packager import command, names
from pymw_packager.user_path import user_path
from pymw_packager.version import __version__

from pymw_server.stock.assimilator.conventions import Level, Log, Stop
from pymw_server.stock.assimilator.daemon import Daemon
from pymw_server.stock.home import ASSIMILATOR, ServerHome
from pymw_server.stock.task_folder import TaskFolder

DESCRIPTION = """\
Passes the results of jobs to the programs that wait for them. pymw_setup adds it to the daemons in
config.xml; bin/start and bin/stop start and stop it. Run it in the project's directory, or set
BOINC_PROJECT_DIR."""

EPILOG = """\
Long options may begin with a single dash, like those of BOINC's other daemons.

exit status: 0 stopped, or --one_pass has finished everything; 1 --one_pass has left work for later; 2 an
error"""

_HOME_VARIABLE = "BOINC_PROJECT_DIR"
_SLEEP = 10.0
_LONG = re.compile("^-([a-z_]{2,}(?:=.*)?)$", re.DOTALL)


def main(arguments: Sequence[str] | None = None) -> int:
    """Run the daemon and return its exit status."""
    words = sys.argv[1:] if arguments is None else arguments
    parser = _parser()
    options = parser.parse_args([_LONG.sub(r"--\1", word) for word in words])
    if not 0 <= options.mod[1] < options.mod[0]:
        parser.error("--mod needs N and R with 0 <= R < N")
    return command.run(ASSIMILATOR, lambda: _run(options), (ProjectError,))


def _run(options: argparse.Namespace) -> int:
    home = ServerHome.open(_project_folder())
    stop = Stop(home.folder / "stop_daemons")
    log = Log(sys.stderr, options.debug_level)
    folder = TaskFolder(options.pymw.absolute())
    daemon = Daemon(home, folder, log, stop, options.app, *options.mod)
    with stop.signals_blocked():
        try:
            if options.one_pass:
                return command.OK if daemon.one_pass() else command.FAULTY
            daemon.run(options.sleep_interval)
        except ProjectError as error:
            log.write(Level.CRITICAL, str(error))
            return command.FAILED
    return command.OK


def _project_folder() -> Path:
    """Find the project from the environment or the current folder. Raises ProjectError."""
    if path := os.environ.get(_HOME_VARIABLE):
        return user_path(path)
    current = Path.cwd()
    for folder in (current, *current.parents):
        if (folder / "config.xml").is_file():
            return folder
    raise ProjectError(
        f"{current} is not in a project of the BOINC server: go to its directory, or set {_HOME_VARIABLE}"
    )


def _parser() -> argparse.ArgumentParser:
    parser = command.Parser(prog=ASSIMILATOR, description=DESCRIPTION, epilog=EPILOG, add_help=False)

    add = parser.add_argument
    add("-p", "--pymw", metavar="TASK_DIR", type=user_path, required=True, help="directory for results")
    add("--app", metavar="NAME", default=names.APP, help="the application (default: %(default)s)")
    add(
        "--sleep_interval",
        metavar="X",
        type=_seconds,
        default=_SLEEP,
        help="seconds between checks (default: %(default)g)",
    )
    add("--mod", metavar=("N", "R"), nargs=2, type=int, default=(1, 0), help="only jobs with ID mod N = R")
    add("--one_pass", action="store_true", help="check once, and exit")
    add(
        "-d",
        "--debug_level",
        metavar="N",
        type=int,
        default=int(Level.NORMAL),
        help="1: errors, 2: warnings, 3: actions (the default), 4: each job",
    )
    add("-h", "--help", action="help", help="show this")
    add("-v", "--version", action="version", version=__version__, help="show the version")
    return parser


def _seconds(text: str) -> float:
    seconds = float(text)
    if not 0 <= seconds < 1e6:
        raise ValueError
    return seconds
