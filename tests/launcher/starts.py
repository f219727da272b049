"""Starts of the launcher that a test watches, and what they leave in the project's directory."""

import shutil
import subprocess
from collections.abc import Callable

from tests.launcher.application import Application

UNTIL_KILLED = {"TEST_WAIT": "600"}


def forget(application: Application) -> None:
    """Remove all runtimes, and what belongs to them."""
    for path in application.project.glob("pymw_runtime_*"):
        shutil.rmtree(path) if path.is_dir() else path.unlink()


Start = Callable[..., "subprocess.Popen[str]"]


def postponed(application: Application) -> str:
    """Return why the client must wait, and delete the request, as a client does before the next start."""
    path = application.slot / "boinc_temporary_exit"
    seconds, reason, end = path.read_text().split("\n")
    assert int(seconds) > 0 and reason and end == ""
    path.unlink()
    return reason
