"""Payloads for any platform include projects that pip would build for a virtual environment."""

import re
import sysconfig
from pathlib import Path

import pytest
from pymw_packager.errors import FetchError, NoWheelError
from pymw_packager.files import sha256_of

from tests.packager.interpreters import small_wheels
from tests.packager.interpreters.small_wheels import installed

pytestmark = pytest.mark.slow

WINDOWS, LINUX = "windows_x86_64", "x86_64-pc-linux-gnu"


def test_projects_in_folders_are_there_with_what_they_need(
    wheels: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    needs = ["everywhere", 'windowish ; sys_platform == "win32" and extra == "more"']
    here = small_wheels.make_project(tmp_path / "a project", "here", needs=needs)
    small_wheels.make_project(tmp_path / "beside", "beside")
    small_wheels.make_project(tmp_path / "elsewhere", "elsewhere")
    small_wheels.make_project(tmp_path / "on mac", "macish")
    wanted = tmp_path / "wanted.txt"
    wanted.write_text(
        f"-e .[more]\n../beside\nelsewhere @ {(tmp_path / 'elsewhere').as_uri()}\n"
        "-e ../on\\ mac ; sys_platform == 'darwin'\n"
    )
    monkeypatch.chdir(here)  # places are relative to it, as pip has it
    assert installed(tmp_path, WINDOWS, "-r", str(wanted)) == {
        "here",
        "everywhere",
        "windowish",
        "beside",
        "elsewhere",
    }


def test_a_lock_file_may_have_a_project_and_archives_of_sources(wheels: Path, tmp_path: Path) -> None:
    project = small_wheels.make_project(tmp_path / "project", "here", needs=["sourced", "everywhere"])
    sdist = small_wheels.make_sdist(wheels, "sourced")
    (everywhere,) = wheels.glob("everywhere-*")
    lock = tmp_path / "requirements.txt"
    lock.write_text(
        f"-e {project}\n"
        f"sourced==1.0 \\\n    --hash=sha256:{sha256_of(sdist)}\n"
        f"everywhere==1.0 \\\n    --hash=sha256:{sha256_of(everywhere)}\n"
    )
    assert installed(tmp_path, WINDOWS, "-r", str(lock)) == {"here", "sourced", "everywhere"}


def test_a_package_may_need_one_that_has_sources_only(wheels: Path, tmp_path: Path) -> None:
    small_wheels.make_sdist(wheels, "sourced", needs=["everywhere"])
    small_wheels.make(wheels, "needy", needs=["sourced"])
    assert installed(tmp_path, WINDOWS, "needy") == {"needy", "sourced", "everywhere"}


def test_compiled_parts_are_for_this_machine_only(wheels: Path, tmp_path: Path) -> None:
    tag = f"py3-none-{re.sub('[-.]', '_', sysconfig.get_platform())}"
    project = str(small_wheels.make_project(tmp_path / "project", "native", tag=tag))
    with pytest.raises(NoWheelError, match=r"native has compiled parts.*not run on windows_x86_64"):
        installed(tmp_path, WINDOWS, project)
    assert installed(tmp_path, LINUX, project) == {"native"}


def test_sources_are_built_beside_wheels_that_only_the_platform_has(wheels: Path, tmp_path: Path) -> None:
    """This machine can install neither of them."""
    small_wheels.make_sdist(wheels, "sourced")
    small_wheels.make(wheels, "needy", needs=['sourced ; sys_platform == "win32"'], tag="py3-none-win_amd64")
    assert installed(tmp_path, WINDOWS, "needy") == {"needy", "sourced"}


def test_sources_come_from_where_the_file_of_requirements_says(wheels: Path, tmp_path: Path) -> None:
    (tmp_path / "private").mkdir()
    small_wheels.make_sdist(tmp_path / "private", "sourced")
    (tmp_path / "wanted.txt").write_text("--find-links private\n--no-binary sourced\nsourced\n")
    assert installed(tmp_path, WINDOWS, "-r", str(tmp_path / "wanted.txt")) == {"sourced"}


def test_sources_with_another_hash_than_the_lock_file_s_are_refused(wheels: Path, tmp_path: Path) -> None:
    small_wheels.make_sdist(wheels, "sourced")
    (tmp_path / "lock.txt").write_text(f"sourced==1.0 --hash=sha256:{64 * '0'}\n")
    with pytest.raises(FetchError, match="DO NOT MATCH THE HASHES"):
        installed(tmp_path, WINDOWS, "-r", str(tmp_path / "lock.txt"))


def test_a_package_is_not_older_for_needing_one_with_sources_only(wheels: Path, tmp_path: Path) -> None:
    """pip would go back to the release that did without it. Other platforms' versions are constraints."""
    small_wheels.make_sdist(wheels, "sourced")
    small_wheels.make(wheels, "needy", "1.0")
    small_wheels.make(wheels, "needy", "2.0", needs=["sourced"])
    (tmp_path / "versions.txt").write_text("sourced==1.0\n")
    assert installed(tmp_path, WINDOWS, "needy", "-c", str(tmp_path / "versions.txt")) == {"needy", "sourced"}
