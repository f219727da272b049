"""Runs the tools that a build needs, always with a time limit."""

import os
import subprocess
from collections.abc import Mapping, Sequence

from pymw_packager.errors import MissingToolError, PackagerError

LIMIT = 900  # seconds; the longest is a download of some hundred megabytes


def run(
    command: Sequence[str | os.PathLike[str]],
    failure: type[PackagerError],
    problem: str,
    *,
    remedy: str = "",
    environment: Mapping[str, str] | None = None,
    folder: str | os.PathLike[str] | None = None,
    seconds: float = LIMIT,
) -> str:
    """Run a command to its end and return what it printed.

    Args:
        command: the program and its arguments.
        failure: raised if it fails. After an exit status, its cause has all of the command's stderr.
        problem: the beginning of the message, before the reason that the command prints.
        remedy: the end of the message: what to do.
        environment: its environment variables; None: ours.
        folder: its current folder; None: ours.
        seconds: after which it is killed.

    Raises:
        MissingToolError: the program is not installed.
    """
    process = finished(
        command, failure, problem, remedy=remedy, environment=environment, folder=folder, seconds=seconds
    )
    if process.returncode:
        reason = _reason(process.stderr) or f"exit status {process.returncode}"
        cause = subprocess.CalledProcessError(process.returncode, command[0], stderr=process.stderr)
        raise failure(f"{problem}: {reason}{remedy}.") from cause
    return process.stdout


def finished(
    command: Sequence[str | os.PathLike[str]],
    failure: type[PackagerError],
    problem: str,
    *,
    remedy: str = "",
    environment: Mapping[str, str] | None = None,
    folder: str | os.PathLike[str] | None = None,
    seconds: float = LIMIT,
) -> subprocess.CompletedProcess[str]:
    """Run a command as `run` does, but leave its exit status and its stderr to the caller."""
    try:
        return subprocess.run(
            command,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            errors="replace",
            env=environment,
            cwd=folder,
            timeout=seconds,
            check=False,
        )
    except FileNotFoundError as error:
        raise MissingToolError(f"the program {command[0]} is missing; install it first.") from error
    except OSError as error:
        raise failure(f"{problem}: {error.strerror or error}{remedy}.") from error
    except subprocess.TimeoutExpired as error:
        raise failure(f"{problem}: {command[0]} did not finish within {seconds:g} s{remedy}.") from error


def _reason(stderr: str) -> str:
    """Return the first line that is marked as an error, or else the last one."""
    lines = [line.strip() for line in stderr.splitlines() if line.strip()]
    errors = [line for line in lines if line.startswith(("ERROR:", "E:", "error:")) or ": error: " in line]
    if errors[:1] == ["ERROR: Exception:"]:  # pip's heading of a traceback, which ends with the cause
        errors = []
    line = (errors or lines[-1:] or [""])[0]
    return line.removeprefix("ERROR:").removeprefix("error:").removeprefix("E:").strip().rstrip(".")
