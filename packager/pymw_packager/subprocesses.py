"""Runs the tools that a build needs, always with a time limit."""

import os
import subprocess
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager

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
    _require_success(process, failure, problem, remedy)
    return process.stdout


def run_side_by_side(
    commands: Sequence[Sequence[str]],
    failure: type[PackagerError],
    problem: str,
    *,
    environment: Mapping[str, str] | None = None,
    folder: str | os.PathLike[str] | None = None,
) -> None:
    """Run commands of one program at the same time, each as `run` does. After an error none runs any more."""
    with _explained(commands[0], failure, problem, "", LIMIT), ExitStack() as running:
        processes = []
        for command in commands:
            process = subprocess.Popen(
                command,
                stdin=subprocess.DEVNULL,
                stdout=subprocess.DEVNULL,
                stderr=subprocess.PIPE,
                text=True,
                errors="replace",
                env=environment,
                cwd=folder,
            )
            processes.append(running.enter_context(process))
            running.callback(process.kill)
        for command, process in zip(commands, processes, strict=True):
            _, stderr = process.communicate(timeout=LIMIT)
            ended = subprocess.CompletedProcess(command, process.returncode, "", stderr)
            _require_success(ended, failure, problem, "")


def _require_success(
    process: subprocess.CompletedProcess[str], failure: type[PackagerError], problem: str, remedy: str
) -> None:
    if process.returncode:
        reason = _reason(process.stderr) or f"exit status {process.returncode}"
        cause = subprocess.CalledProcessError(process.returncode, process.args[0], stderr=process.stderr)
        raise failure(f"{problem}: {reason}{remedy}.") from cause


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
    with _explained(command, failure, problem, remedy, seconds):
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


@contextmanager
def _explained(
    command: Sequence[str | os.PathLike[str]],
    failure: type[PackagerError],
    problem: str,
    remedy: str,
    seconds: float,
) -> Iterator[None]:
    """Turn the errors of starting a command, and of waiting for it, into ours."""
    try:
        yield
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
