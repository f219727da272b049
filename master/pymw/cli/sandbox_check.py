"""For `pymw doctor`: finds out what a task's sandbox stops on this computer, and puts that into words."""

from __future__ import annotations

import os
import pickle
import subprocess
import sys
import tempfile
from pathlib import Path

from pymw_worker import names
from pymw_worker.errors import FormatError
from pymw_worker.formats import arguments, bundle, log
from pymw_worker.supervisor import environment
from pymw_worker.task_process import self_check

from pymw.cli.findings import Finding, fault, ok

_TIMEOUT = 60.0  # seconds for a task that does nothing


def finding(where: str, stopped: str) -> Finding:
    """Judge a sandbox, given the log's words for what it has stopped. All systems should stop writing."""
    known = self_check.from_words(stopped)
    if known == self_check.EVERYTHING:
        return ok(f"{where}, the sandbox stops tasks from reading and changing files, and from the network")
    text = f"{where}, the sandbox stops {stopped}: tasks can {self_check.abilities(known)}"
    return ok(text) if self_check.WRITING in known else fault(text, "")


def of_this_computer() -> Finding:
    """Run a task as under a BOINC client, and report what its sandbox has stopped."""
    stopped = _stopped_here()
    if stopped is None:
        return fault("a task that does nothing fails here in the sandbox", "")
    return finding("on this computer", stopped)


def hides(folder: Path) -> bool:
    """Return whether the sandbox is known to keep this user's tasks from reading a folder."""
    if sys.platform == "linux":
        from pymw_worker.posix import allowed_paths  # noqa: PLC0415

        if any(folder.resolve().is_relative_to(software) for software in allowed_paths.READABLE):
            return False
    return self_check.READING in self_check.from_words(_stopped_here() or self_check.NOTHING)


def _stopped_here() -> str | None:
    """Run a task as under a BOINC client; return its log's words for what was stopped; None if it fails."""
    with tempfile.TemporaryDirectory(prefix="pymw-doctor-", ignore_cleanup_errors=True) as folder:
        slot = _prepare_slot(Path(folder))
        command = [sys.executable, "-c", names.START % "__main__", environment.archive()]
        try:
            subprocess.run(command, cwd=slot, capture_output=True, timeout=_TIMEOUT, check=True)
            facts = log.read(os.fspath(slot / names.LOG)).facts
        except (OSError, subprocess.SubprocessError, FormatError):
            return None
    return str(facts.get(self_check.FACT, self_check.NOTHING))


def _prepare_slot(client: Path) -> Path:
    """Lay out a job in a client's folder, and return its slot."""
    slot, project = client / "slots" / "0", client / "projects" / "doctor"
    for folder in (slot, project):
        folder.mkdir(parents=True)
    code = bundle.pack("source", "task", "2.5-", b"def task():\n    pass\n")
    (project / names.BUNDLE).write_bytes(code)
    (slot / names.BUNDLE).write_bytes(f"<soft_link>../../projects/doctor/{names.BUNDLE}</soft_link>".encode())
    call = arguments.write(bundle.read(code).digest, "doctor", pickle.dumps(((), {}), 2))
    (slot / names.ARGUMENTS).write_bytes(call)
    (slot / "init_data.xml").write_bytes(b"<app_init_data>\n</app_init_data>\n")
    return slot
