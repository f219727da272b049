"""Writes and checks PyMW's scripts in a project's bin/.

bin/start puts bin/ first into PATH and starts daemons by name, but PyMW is installed elsewhere. So each
script names a Python and a module, and every setup writes them again.
"""

from __future__ import annotations

import os
import shlex
import sys
from collections.abc import Iterator

from pymw.cli.findings import Finding, repairable
from pymw.errors import ProjectError
from pymw.system import files

from pymw_server.stock import tools
from pymw_server.stock.home import AGREE, ASSIMILATOR, ServerHome

MODULES = {ASSIMILATOR: "pymw_server.stock.assimilator", AGREE: "pymw_server.comparison"}

_HELP_SECONDS = 60.0  # for an assimilator to print its --help
_TEMPLATES = {
    ASSIMILATOR: '#!/bin/sh\nexec {command} "$@"\n',
    # BOINC passes the result, the log and perhaps the output files of one computer, and then those of
    # another. Most results are equal.
    AGREE: """#!/bin/sh
[ $# = 4 ] && set -- "$1" "$3"
[ $# = 6 ] && set -- "$1" "$4"
cmp -s "$1" "$2" || exec {command} "$1" "$2"
""",
}


def put(home: ServerHome, name: str) -> str:
    """Write a script that every user may run, and describe the outcome. Raises ProjectError."""
    path = home.folder / "bin" / name
    command = f"{shlex.quote(sys.executable)} -m {MODULES[name]}"
    data = os.fsencode(_TEMPLATES[name].format(command=command))
    with files.error_context(path, "written"):
        exists = path.is_file() and path.read_bytes() == data and os.access(path, os.X_OK)
        if not exists:
            files.write_durably(path, data, 0o755)
    if name == ASSIMILATOR:
        check_assimilator(home)
    return f"{'exists' if exists else 'written'}; it runs {sys.executable}"


def needs_agree(home: ServerHome) -> bool:
    """Return whether a validator runs bin/pymw_agree."""
    return any(AGREE in command for command in home.daemons)


def check_assimilator(home: ServerHome) -> None:
    """Check that bin/pymw_assimilator starts. Raises ProjectError."""
    status, output = tools.run(home.folder, ASSIMILATOR, "--help", seconds=_HELP_SECONDS)
    if status != 0:
        raise ProjectError(f"{home.folder / 'bin' / ASSIMILATOR} does not run: {tools.error_line(output)}")


def check_agree(home: ServerHome) -> Iterator[Finding]:
    """Check bin/pymw_agree. If it fails, BOINC takes that for results that differ. Raises OSError."""
    if not needs_agree(home):
        return
    path = home.folder / "bin" / AGREE
    if not os.access(path, os.X_OK):
        yield repairable(f"there is no {path}, so that no results agree", "--agreement")
    elif MODULES[AGREE].encode() not in path.read_bytes().split():
        yield repairable(f"{path} is from an earlier PyMW, so that only equal results agree")
