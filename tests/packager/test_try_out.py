"""`pymw-package --try`: a real BOINC client runs a task with a built app version."""

import json
from pathlib import Path

import pytest
from pymw_packager import app_version
from pymw_packager.app_version import Recipe
from pymw_packager.progress import Progress
from pymw_platforms import load, this_host

from tests.packager.command import run
from tests.support.require import require

pytestmark = pytest.mark.moderate


@pytest.fixture
def apps(tmp_path: Path) -> Path:
    """An output folder with an app version for this machine, whose tasks run on a Python of this machine."""
    host = this_host()
    require(host is not None, "a host that BOINC has a name for")
    assert host is not None
    output = tmp_path / "apps"
    app_version.build(Recipe(platform=host, version="1.04", interpreter="none"), output, Progress())
    return output


def test_the_client_of_this_machine_runs_a_task(boinc_client: None, apps: Path) -> None:
    other = apps / "pymw" / "1.04" / "windows_arm64"
    other.mkdir()
    done = run("--try", apps)
    assert done.returncode == 0, done.stderr
    (line,) = done.stdout.splitlines()
    assert "BOINC client" in line and "with this machine's Python 3." in line
    assert str(other) not in line
    (facts,) = json.loads(run("--try", apps, "--json").stdout)
    assert (facts["succeeded"], facts["exit_status"], facts["embedded"]) == (True, 0, False)


def test_a_task_that_fails_ends_with_1_and_the_reason(boinc_client: None, apps: Path) -> None:
    (worker,) = apps.glob("pymw/1.04/*/pymw_worker_*.zip")
    worker.write_bytes(b"damaged")
    done = run("--try", apps)
    assert (done.returncode, done.stdout) == (1, "")
    (line,) = done.stderr.splitlines()
    assert "the task failed in BOINC client" in line and "exit status" in line


def test_without_a_client_it_says_what_to_install(apps: Path, tmp_path: Path) -> None:
    done = run("--try", apps, env={"PATH": str(tmp_path)})
    assert (done.returncode, done.stdout) == (2, "")
    assert (
        "boinccmd is not installed: install the BOINC client (Debian and Ubuntu: boinc-client)" in done.stderr
    )


def test_an_app_version_only_for_other_machines_is_refused(apps: Path) -> None:
    (folder,) = apps.glob("pymw/1.04/*")
    folder.rename(folder.with_name("windows_arm64"))
    done = run("--try", apps)
    assert done.returncode == 2
    assert "holds no app version for this machine; build one with --platform" in done.stderr


def test_an_app_version_for_signed_tasks_is_refused(tmp_path: Path) -> None:
    host = this_host() or load("x86_64-pc-linux-gnu")
    recipe = Recipe(platform=host, version="1.04", interpreter="none", trust=("0" * 64,))
    app_version.build(recipe, tmp_path, Progress())
    done = run("--try", tmp_path)
    assert done.returncode == 2
    assert "runs signed tasks only" in done.stderr
