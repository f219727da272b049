"""Runs the programs in a project's bin/. Most exit with status 0 even on failure: check their effect.

`create_work --stdin` reads one line for each workunit.
"""

from __future__ import annotations

import os
import re
import signal
import subprocess
from collections.abc import Iterable
from pathlib import Path

from pymw.boinc.protocol.templates import escape_command_line
from pymw.errors import ProjectError
from pymw_packager import process_environment
from pymw_packager.client_process import dies_with_us
from pymw_packager.names import APP

LIMIT = 300.0  # seconds; update_versions copies, hashes and signs some ten files of at most some ten MB
_ADDED = re.compile(r"App version added successfully; ID=(\d+)")
_ERROR = re.compile(r"error|warning|fail|couldn't|can't|not |no |differ|unknown|denied", re.IGNORECASE)

LONGEST = 4094  # bytes of a line, including its end
_SECONDS = 600.0  # for one call
# The output of failures that may succeed later.
_PASSING = re.compile("error opening database|server has gone away|Lost connection|Deadlock|Lock wait")
_SHOWN = 500  # characters of its output


def run(
    project: Path,
    program: str,
    *arguments: str,
    stdin: bytes = b"",
    seconds: float = LIMIT,
    folder: Path | None = None,
) -> tuple[int, str]:
    """Run bin/PROGRAM until it ends; return its exit status and its output.

    Raises ProjectError if it cannot be run, or is killed.

    Args:
        project: the project's folder.
        program, arguments: the command.
        stdin: its standard input.
        seconds: the time limit, after which it is killed.
        folder: its current folder; None for the project's.
    """
    path = project / "bin" / program
    environment = {
        **process_environment.copy(),
        "PATH": f"{project / 'bin'}{os.pathsep}{os.environ.get('PATH', os.defpath)}",
        "BOINC_PROJECT_DIR": str(project),  # it takes precedence over the current folder
    }
    try:
        process = subprocess.Popen(
            [*dies_with_us(), str(path), *arguments],
            cwd=folder or project,
            env=environment,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            start_new_session=True,  # so that the processes that it starts can be killed with it
        )
    except OSError as error:
        raise ProjectError(f"{path} cannot be run: {error.strerror}") from error
    try:
        output = process.communicate(stdin, seconds)[0]
    except subprocess.TimeoutExpired as error:
        raise ProjectError(f"{path} did not end within {seconds:g} s") from error
    finally:
        if process.poll() is None:
            os.killpg(process.pid, signal.SIGKILL)
            process.wait()
    return process.returncode, output.decode("utf-8", "replace")


def added_versions(output: str) -> set[int]:
    """Return the ids in app_version that update_versions reports as added."""
    return {int(number) for number in _ADDED.findall(output)}


def error_line(output: str) -> str:
    """Return the most helpful line of a tool's output: the first that looks like an error, or the last."""
    lines = [line.strip() for line in output.splitlines() if line.strip()]
    errors = [line for line in lines if _ERROR.search(line) and not _ADDED.search(line)]
    return (errors or lines[-1:] or ["it printed nothing"])[0][:300].rstrip(".")


# create_work splits a line at white space, and treats text between double quotes as one word, without
# escapes; it puts the word unchanged into an SQL statement, where ' and \ are special; and the client reads
# it as XML. So special characters are written as XML character references, which all three accept. Only the
# client decodes them, byte by byte.


def create_work_line(name: str, templates: tuple[str, str], command_line: str, files: Iterable[str]) -> bytes:
    """Write the line for a workunit. Raises ProjectError if it is too long.

    Args:
        name: the workunit's name.
        templates: paths of the input and the output template, in the project's folder.
        command_line: for the application.
        files: its inputs, in the template's order: the name of a file in the download folder, or the result
            of `remote_file`.
    """
    words = ["--wu_name", name, "--wu_template", templates[0], "--result_template", templates[1]]
    if command_line.strip():  # create_work reads past the end of an empty quoted word
        words += ["--command_line", f'"{escape_command_line(command_line)}"']
    data = " ".join([*words, *files]).encode("ascii") + b"\n"
    if len(data) > LONGEST:
        raise ProjectError(f"the command line of the workunit {name} is too long for BOINC's create_work")
    return data


def remote_file(url: str, nbytes: int, md5: str) -> str:
    """Name an input file by its URL. Otherwise create_work would read the file for each workunit."""
    return f"--remote_file {url} {nbytes} {md5}"


def create_work(project: Path, lines: Iterable[bytes], app: str = APP) -> str:
    """Create workunits; return the output of create_work. Raises ProjectError if it cannot be run.

    Neither the output nor the exit status shows which workunits were created: ask the database.
    """
    status, output = run(
        project, "create_work", "--appname", app, "--stdin", stdin=b"".join(lines), seconds=_SECONDS
    )
    return " ".join(output.split())[-_SHOWN:] or f"exit status {status}"


def may_work_later(output: str) -> bool:
    """Return whether create_work's output says that the database was unavailable or busy."""
    return _PASSING.search(output) is not None
