"""The wheel: installed into an empty environment, with no compiler in reach, it packages for Windows."""

import json
import os
import shutil
import subprocess
import sys
import zipfile
from pathlib import Path

import platformdirs
import pytest
from pymw_packager import interpreters
from pymw_packager.cache import BUILT
from pymw_platforms import all_platforms, load

from tests.packager.conda_mirror import mirror
from tests.support.chroot import ENVIRONMENT, Chroot
from tests.support.packages import QUICK_PACKAGE
from tests.support.soak import only_soaking

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[2]
WINDOWS = ["--platform", "windows_intelx86"]


def run(command: list[str | Path], **environment: str) -> str:
    """Run a command that must end well; with no other variables if any are given."""
    done = subprocess.run(
        command, capture_output=True, text=True, timeout=1200, check=False, env=environment or None
    )
    assert done.returncode == 0, done.stderr
    return done.stdout


@pytest.fixture(scope="module")
def installed(wheel: Path, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The folder of programs of an environment that holds the wheel and what it needs, and nothing else."""
    home = tmp_path_factory.mktemp("environment")
    run([sys.executable, "-m", "venv", "--without-pip", home])
    programs = home / ("Scripts" if os.name == "nt" else "bin")
    install: list[str | Path] = [sys.executable, "-m", "pip", "--python", programs / "python", "install"]
    run([*install, "--quiet", "--disable-pip-version-check", "--no-compile", wheel])
    return programs


@pytest.fixture(scope="module")
def environment(installed: Path, tmp_path_factory: pytest.TempPathFactory) -> dict[str, str]:
    """Variables with no compiler on PATH, and a new cache that shares what other tests fetch and pack."""
    cache = tmp_path_factory.mktemp("cache")
    (cache / "pymw").mkdir()
    for kind in ("wheels", "conda", "tools", BUILT):
        fetched = platformdirs.user_cache_path("pymw", appauthor=False) / kind
        fetched.mkdir(parents=True, exist_ok=True)
        (cache / "pymw" / kind).symlink_to(fetched)
    return {"PATH": str(installed), "XDG_CACHE_HOME": str(cache), "HOME": str(cache)}


def test_the_wheel_carries_the_programs_of_every_platform(wheel: Path) -> None:
    with zipfile.ZipFile(wheel) as archive:
        names = set(archive.namelist())
    for platform in all_platforms():
        assert f"pymw_platforms/{platform.name}.toml" in names
        assert f"pymw_platforms/programs/launcher-{platform.name}{platform.suffix}" in names
        assert f"pymw_platforms/programs/python-{platform.name}{platform.suffix}" in names
    native = ROOT / "platforms"
    files = [path for path in (native / "wasi").rglob("*") if path.is_file() and path.suffix != ".pyc"]
    assert files
    assert {f"pymw_platforms/{path.relative_to(native).as_posix()}" for path in files} <= names
    packages = {name.split("/")[0] for name in names if ".dist-info" not in name}
    assert packages == {"pymw", "pymw_packager", "pymw_platforms", "pymw_server", "pymw_worker"}


def test_it_finds_the_built_wasi_runtime(installed: Path, environment: dict[str, str]) -> None:
    code = "from pymw_packager.wasi import built; print(built.stored(built.MODULE).is_file())"
    assert run([installed / "python", "-c", code], **environment) == "True\n"


def test_no_compiler_is_in_reach(installed: Path, environment: dict[str, str]) -> None:
    code = "import importlib.util as u; print(u.find_spec('ziglang'))"
    assert run([installed / "python", "-c", code], **environment) == "None\n"
    for compiler in ("zig", "cc", "gcc", "clang"):
        assert shutil.which(compiler, path=environment["PATH"]) is None


def test_it_packages_for_windows(installed: Path, environment: dict[str, str], tmp_path: Path) -> None:
    quick = [installed / "python", "-c", QUICK_PACKAGE]
    facts = json.loads(run([*quick, *WINDOWS, "--output", tmp_path, "--json"], **environment))
    (built,) = facts["app_versions"]
    assert built["python"].startswith("{}.{}.".format(*sys.version_info[:2]))
    assert "good" in run([installed / "pymw-package", "--check", tmp_path], **environment)
    assert not Path(environment["XDG_CACHE_HOME"], "pymw", "programs").exists()


@only_soaking("builds without a cache; test_debian.py hides apt instead")
def test_it_packages_for_linux_in_a_root_without_apt(wheel: Path, empty_chroot: Chroot) -> None:
    linux = load("x86_64-pc-linux-gnu")
    interpreters.build(linux, "auto", None, [str(wheel)], empty_chroot.path / "python", lambda step: None)
    mirror(empty_chroot.path / "mirror", linux.name)
    command = ["/python/python", "-c", QUICK_PACKAGE, "--platform", linux.name, "--output", "/tmp/apps"]
    done = empty_chroot.run(command, None, {**ENVIRONMENT, "CONDA_CHANNEL_ALIAS": "file:///mirror"}, 500)
    assert f"{linux.name}: written" in done.stdout, done.stderr
