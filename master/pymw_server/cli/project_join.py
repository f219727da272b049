"""The command `pymw project join-script`."""

from __future__ import annotations

import argparse
import os
import stat
import sys
from contextlib import suppress

from pymw.errors import ProjectError
from pymw.system import files
from pymw.terminal import typed
from pymw_packager.command import OK

from pymw_server.embedded import settings
from pymw_server.embedded.join import archives, script
from pymw_server.embedded.project import existing_project

_MODE = 0o700  # it has the volunteers' key, and srun runs only executable files


def join_script(options: argparse.Namespace) -> int:
    """Write the script with which a computer joins. Raises ProjectError."""
    layout, output = existing_project(options.folder), options.output
    url = settings.read(layout.settings).url
    if output is not None:
        with files.error_context(output, "written"):
            if output.exists() and not output.is_file():
                raise ProjectError(f"{output} is a directory or a device: name a file, such as join.sh")
    content = script.text(layout, url, archives.provide(layout, _say)).encode()
    if settings.is_loopback(url):
        _say(f"warning: only this computer can reach {url}. For others, change url in {layout.settings}.")
    if output is None:
        _print_privately(content)
        return OK
    with files.error_context(output, "written"):
        files.write(output, [content], _MODE)
    print(f"{output}: a script with the volunteers' key. While the server runs, computers join with:\n")
    print(f"    ssh COMPUTER sh < {typed(output)}")
    print(f"    sbatch --cpus-per-task=8 --time=2:00:00 {typed(output)}")
    return OK


def _say(text: str) -> None:
    print(text, file=sys.stderr)


def _print_privately(content: bytes) -> None:
    """Write to stdout. If the shell has redirected that to a file, close the file to other users first."""
    with suppress(OSError):
        if os.name == "posix" and stat.S_ISREG(os.fstat(sys.stdout.fileno()).st_mode):
            os.fchmod(sys.stdout.fileno(), _MODE)
    sys.stdout.buffer.write(content)  # as bytes, because Windows would change the line endings
    sys.stdout.flush()
