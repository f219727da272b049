"""Runs a program as a user does, with a time limit, and finds the processes that it leaves behind."""

import os
import signal
import subprocess
import sys
import time
import uuid
from pathlib import Path
from typing import NamedTuple

import psutil

TIMEOUT = 60  # seconds in which a program that ends at once has ended, on a busy machine
GRACE = 2  # seconds in which its other processes end after it, if they get a processor when they need one


class Done(NamedTuple):
    """How a program ended; `left` has the command lines of processes that still ran afterwards."""

    status: int
    out: str
    err: str
    left: list


def run(folder, source, *options, interrupt=None, cwd=None, environment=None, shell=""):
    """Run a program.

    Args:
        interrupt: A file. Once the program has made it, it gets Ctrl-C, as from its terminal.
        shell: Redirections, as a shell takes them.
    """
    path = folder / "program.py"
    path.write_text(source, encoding="utf-8")
    mark = f"PYMW_TEST_MARK={uuid.uuid4().hex}"
    name, value = mark.split("=")
    variables = {**os.environ, name: value, "PYTHONPATH": os.pathsep.join(sys.path), **(environment or {})}
    command = [sys.executable, *options, str(path)]
    if shell:
        command = ["sh", "-c", f'exec "$@" {shell}', "sh", *command]
    with subprocess.Popen(
        command,
        cwd=cwd or folder,
        env=variables,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
        start_new_session=True,
        # A test may run where SIGINT is ignored, as after `nohup make test &`.
        preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL),  # noqa: PLW1509
    ) as process:
        try:
            if interrupt is not None:
                wait_for_file(interrupt)
                os.killpg(process.pid, signal.SIGINT)
            out, err = process.communicate(timeout=TIMEOUT)
        except BaseException:
            kill(mark)
            process.kill()
            raise
    return Done(process.returncode, out, err, kill(mark))


def wait_for_file(path):
    """Wait until a program has made a file."""
    end = time.monotonic() + TIMEOUT
    while not path.exists():
        assert time.monotonic() < end, f"{path} never came"
        time.sleep(0.01)


def kill(mark):
    """Kill the processes with this variable; returns the command lines of those that were alive."""
    found = []
    start = time.monotonic()
    slept = 0.0
    while (left := list(marked(mark))) and slept < GRACE and time.monotonic() < start + TIMEOUT:
        is_excused = any(is_still_starting(pid) for pid, _ in left)
        time.sleep(0.01)
        if not is_excused:
            slept += 0.01
    for pid, words in left:
        found.append(words)
        os.kill(pid, signal.SIGKILL)
    return found


def is_still_starting(pid):
    """Return whether a process wants a processor and has had little: a busy machine delays Python's start."""
    try:
        process = psutil.Process(pid)
        times = process.cpu_times()
        is_asleep = process.status() in (psutil.STATUS_SLEEPING, psutil.STATUS_STOPPED)
    except psutil.NoSuchProcess:
        return False
    return not is_asleep and times.user + times.system < GRACE


def marked(mark):
    """Yield number and command line of each running process with this variable."""
    for folder in Path("/proc").iterdir():
        if folder.name.isdigit():
            try:
                if mark.encode() in (folder / "environ").read_bytes():
                    yield int(folder.name), (folder / "cmdline").read_text().replace("\0", " ")
            except OSError:  # it has ended
                pass
