"""Actions and data that are out of a task's reach on a volunteer's computer."""

from __future__ import annotations

import os
import sys
from pathlib import Path
from typing import Any

import pytest
from pymw_worker.posix import short_path

from tests.worker.job import Job, Jobs

LOOK = """
import os
def task():
    facts = {"environment": dict(os.environ), "init_data": open("../init_data.xml").read()}
    open("made", "w").close()
    facts["mode"] = os.stat("made").st_mode & 511
    try:
        import resource
        facts["core"] = resource.getrlimit(resource.RLIMIT_CORE)
    except ImportError:
        pass
    try:
        stream = open("large", "wb")
        stream.seek(100000)
        stream.write("x".encode("ascii"))
        stream.close()
        facts["large"] = "written"
    except EnvironmentError:
        facts["large"] = "refused"
    return facts
"""
SECRETS = {"authenticator": "VERY<SECRET".replace("<", "_"), "rsc_disk_bound": 100000}


def look(jobs: Jobs, **options: Any) -> dict[str, Any]:
    job: Job = jobs(LOOK, **options)
    assert job.run() == 0, job.stderr()
    found: dict[str, Any] = job.value()
    return found


def test_the_volunteer_s_password_is_in_nothing_that_the_task_gets(jobs: Jobs) -> None:
    facts = look(jobs, fields=SECRETS)
    assert "VERY_SECRET" not in repr(facts)
    assert "<authenticator>***********</authenticator>" in facts["init_data"]


@pytest.mark.skipif(sys.platform == "win32", reason="needs resource limits")
def test_no_core_files_and_no_public_or_oversized_files_are_written(jobs: Jobs) -> None:
    facts = look(jobs, fields=SECRETS)
    assert facts["core"] == (0, 0)
    assert facts["mode"] == (0o660 if sys.platform == "darwin" else 0o600)
    assert facts["large"] == "refused"


def test_without_such_limits_it_writes_what_it_likes(jobs: Jobs) -> None:
    assert look(jobs)["large"] == "written"


@pytest.mark.skipif(sys.platform == "win32", reason="has no such links")
def test_a_neighbour_s_link_in_tmp_is_not_followed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The worker's own link has a name that others can guess."""
    folder, shared = tmp_path / ("long" * 20), tmp_path / "shared"
    for path in (folder, shared):
        path.mkdir()
    monkeypatch.setattr(short_path, "_FOLDER", str(shared))
    link = Path(short_path.of(str(folder)))
    assert link.parent == shared
    link.unlink()
    link.symlink_to(tmp_path)
    assert Path(short_path.of(str(folder))).resolve() == folder
    if os.geteuid() == 0:
        os.lchown(link, 65534, 65534)  # who owns a link can let it lead elsewhere later
        assert Path(short_path.of(str(folder))).lstat().st_uid == 0
