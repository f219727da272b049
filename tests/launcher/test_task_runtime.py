"""An application whose tasks run in a program of the payload, and not in a Python."""

import dataclasses
import sys
from pathlib import Path

import pytest
from pymw_packager.launcher_config import LauncherConfig

from tests.launcher.application import Application
from tests.launcher.conftest import MakeFake
from tests.launcher.embedded import FILES

PROGRAM = "wasi/pymw_task"
# A runtime that is started without arguments says that it lacks some, with this status.
LIBRARY = {PROGRAM: b"#!/bin/sh\nexit 71\n", "wasi/library.zip": b"library"}
FOUND = f"exec '{sys.executable}' \"$@\""


def with_runtime(application: Application, has_python: bool) -> Application:
    """Give an application a payload with a runtime for tasks, and perhaps a Python."""
    files = {**(FILES if has_python else {}), **LIBRARY}
    application.add_payload(files, python="python" if has_python else PROGRAM)
    if not has_python:
        entry = dataclasses.replace(application.settings["payload"], python=None, version=None)
        application.settings["payload"] = entry
    application.settings["task_runtime"] = PROGRAM
    application.configure()
    application.under_client()
    return application


def test_a_found_python_supervises_the_runtime(native: Application, fake: MakeFake) -> None:
    native.path = [fake("python3", FOUND).parent]
    native.settings["trust"] = ("12" * 32,)
    with_runtime(native, has_python=False)
    # What the job wants is for the Python in the runtime to judge.
    done = native.run("--python", "9.9", "--runtime", "/bin/sh")
    facts = native.started()
    assert facts is not None, done.stderr
    runtime = native.runtime()
    assert facts["argv"] == [
        "-c", "--runtime", str(runtime / PROGRAM), "--trust", "12" * 32, "--runtime", "/bin/sh"
    ]  # fmt: skip
    assert (runtime / "wasi/library.zip").read_bytes() == b"library"
    assert not (runtime / ".pymw_doubt").exists()
    again = native.run()
    assert (again.returncode, again.stderr) == (0, ""), "it is neither unpacked nor read through again"


def test_the_payload_s_python_supervises_where_there_is_no_other(native: Application) -> None:
    native.settings["prefer"] = "embedded"
    with_runtime(native, has_python=True)
    done = native.run()
    facts = native.started()
    assert facts is not None, done.stderr
    assert facts["argv"] == ["-c", "--runtime", str(native.runtime() / PROGRAM)]
    assert "PYTHONHASHSEED" not in facts["environment"], "a task in a runtime is not a fork"


# Hides the Pythons of the usual folders.
HIDE = """
PATH=/usr/bin:/bin
mount -t tmpfs none /usr/local/bin
for python in /usr/bin/python*; do mount --bind /dev/null "$python"; done
exec "$@"
"""


def test_without_any_python_one_sentence_says_so(native: Application, tmp_path: Path) -> None:
    with_runtime(native, has_python=False)
    nowhere = {"PATH": str(tmp_path)}
    done = native.run(environment=nowhere, before=["/usr/bin/unshare", "-rm", "/bin/sh", "-c", HIDE, "sh"])
    assert done.returncode == 206, done.stderr
    assert "failed to find a Python" in done.stderr


def test_a_runtime_that_does_not_start_fails_the_job_with_the_reason(
    native: Application, fake: MakeFake
) -> None:
    native.path = [fake("python3", FOUND).parent]
    broken = {**LIBRARY, PROGRAM: b"#!/bin/sh\necho 'no such processor' >&2\nexit 1\n"}
    native.add_payload(broken, python=PROGRAM)
    native.settings["payload"] = dataclasses.replace(native.settings["payload"], python=None, version=None)
    native.settings["task_runtime"] = PROGRAM
    native.configure()
    done = native.run()
    assert (done.returncode, native.started()) == (206, None)
    assert "failed to start the runtime of" in done.stderr
    assert "no such processor" in done.stderr


@pytest.mark.parametrize("entry", ["task_runtime = ../sh", "task_runtime = /bin/sh"])
def test_a_runtime_outside_the_payload_is_refused(native: Application, entry: str) -> None:
    with_runtime(native, has_python=True)
    usual = {"worker": "worker.zip", "worker_sha256": "0" * 64, "python_min": "2.5"}
    text = LauncherConfig(**{**usual, **native.settings}).text()
    native.configure(text.replace(f"task_runtime = {PROGRAM}", entry))
    done = native.run()
    assert done.returncode == 206
    assert "not a path within the payload" in done.stderr
