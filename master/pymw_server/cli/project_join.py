"""The command `pymw project join-script`."""

from __future__ import annotations

import argparse
import os
import stat
import sys
from contextlib import suppress

from pymw.errors import ProjectError
from pymw.system import files
from pymw.tasks import task_keys
from pymw.terminal import typed
from pymw_packager.command import OK

from pymw_server.embedded import settings
from pymw_server.embedded.join import archives, script
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import existing_project

_MODE = 0o700  # it has the volunteers' key, and srun runs only executable files
_WITHOUT_SANDBOX = (
    "warning: this script runs calls that have shared_disk=True under your account, without a sandbox. "
    "Anyone who can read the project's keys, as its server and your colleagues usually can, can then act as "
    "you on those computers."
)
_REPLAY = "warning: anyone who controls the network can repeat such a call, because {url} does not use HTTPS."


def join_script(options: argparse.Namespace) -> int:
    """Write the script with which a computer joins. Raises ProjectError."""
    layout, output = existing_project(options.folder), options.output
    url = settings.read(layout.settings).url
    if output is not None:
        with files.error_context(output, "written"):
            if output.exists() and not output.is_file():
                raise ProjectError(f"{output} is a directory or a device: name a file, such as join.sh")
    shared_key = _shared_key(layout) if options.shared_disk else b""
    content = script.text(layout, url, archives.provide(layout, _say), shared_key).encode()
    if shared_key:
        _say(_WITHOUT_SANDBOX)
        if not url.startswith("https:"):
            _say(_REPLAY.format(url=url))
    if settings.is_loopback(url):
        _say(f"warning: only this computer can reach {url}. For others, change url in {layout.settings}.")
    if output is None:
        _print_privately(content)
        return OK
    with files.error_context(output, "written"):
        files.write(output, [content], _MODE)
    print(f"{output}: a script with the volunteers' key. While the server runs, computers join with:\n")
    ssh = f"ssh COMPUTER sh < {typed(output)}"
    if sys.platform == "win32":  # PowerShell has no <, and its pipes change the line endings
        ssh = f"cmd /c '{ssh}'    # in PowerShell"
    print(f"    {ssh}")
    print(f"    sbatch --cpus-per-task=8 --time=2:00:00 {typed(output)}")
    return OK


def _shared_key(layout: Layout) -> bytes:
    """Return the public key whose tasks may leave the sandbox. Raises ProjectError, KeyFileError."""
    if settings.read(layout.settings).unsigned:
        raise ProjectError(
            f"--shared-disk needs signed tasks, but {layout.settings} has unsigned = true: create a project "
            "without --unsigned"
        )
    return task_keys.read_public(layout.task_key).public


def _say(text: str) -> None:
    print(text, file=sys.stderr)


def _print_privately(content: bytes) -> None:
    """Write to stdout. If the shell has redirected that to a file, close the file to other users first."""
    with suppress(OSError):
        if os.name == "posix" and stat.S_ISREG(os.fstat(sys.stdout.fileno()).st_mode):
            os.fchmod(sys.stdout.fileno(), _MODE)
    sys.stdout.buffer.write(content)  # as bytes, because Windows would change the line endings
    sys.stdout.flush()
