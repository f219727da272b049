"""Launcher, worker and embedded Python on systems without a Python: old, new, and nothing but a kernel."""

from collections.abc import Callable, Iterable
from itertools import product
from pathlib import Path
from typing import Any

import pymw_platforms
import pytest
from pymw_packager import app_version
from pymw_packager.interpreters import library
from pymw_packager.progress import Progress
from pymw_packager.recipes import Recipe

from scripts import pin_pythons
from tests.reach import roots, running, tasks
from tests.reach.plugin import Reached
from tests.support.chroot import Chroot
from tests.support.packages import Packages
from tests.support.soak import only_soaking

SYSTEMS = {
    "bullseye": "Debian 11's C library",
    "trixie": "Debian 13's C library",
    "": "a kernel and nothing else",
}
WINE = {"bookworm": "Wine 8", "trixie": "Wine 10"}

SOAK = only_soaking("unpacks whole systems")
# Other tests run the Pythons for x86 Linux and 32-bit Windows; only these run the others.
USUAL = [("bookworm", "windows_x86_64"), ("", "aarch64-unknown-linux-gnu")]

pytestmark = pytest.mark.slow


def pairs(suites: Iterable[str], platforms: Iterable[str]) -> list[Any]:
    return [pytest.param(*pair, marks=[] if pair in USUAL else SOAK) for pair in product(suites, platforms)]


@pytest.mark.parametrize(("suite", "platform"), pairs(SYSTEMS, roots.LINUX))
def test_linux(suite: str, platform: str, empty_chroot: Chroot, packages: Packages, reached: Reached) -> None:
    reached(table="payloads", system=SYSTEMS[suite], platform=platform)
    version = packages.get(platform, prefer="embedded")
    architecture = roots.LINUX[platform]
    if suite:
        root = roots.debian(suite, architecture, "libc6", "libstdc++6")
    else:
        root = roots.within(empty_chroot.path, architecture)
    with root.folder() as folder:
        ran = running.on_linux(root, folder, version, tasks.width)
    assert ran.value == (64 if "64" in platform else 32)
    reached(python=ran.python)


@pytest.mark.parametrize(("suite", "platform"), pairs(WINE, roots.WINDOWS))
def test_windows(
    suite: str, platform: str, packages: Packages, python_for: Callable[[str], Path], reached: Reached
) -> None:
    reached(table="payloads", system=WINE[suite], platform=platform)
    system = roots.wine(suite, roots.WINDOWS[platform])
    ran = running.on_windows(
        system, python_for(platform), packages.get(platform, prefer="embedded"), tasks.width
    )
    assert ran.value == (64 if "64" in platform else 32)
    reached(python=ran.python)


OTHER_VERSIONS = [
    *product(
        [minor for minor in pin_pythons.MINORS if minor != library.RUNNING],
        ["x86_64-pc-linux-gnu", "aarch64-unknown-linux-gnu", "windows_x86_64"],
    ),
    *product(pin_pythons.NEW_MINORS, ["x86_64-pc-linux-gnu"]),
]


@pytest.mark.parametrize(("minor", "platform"), [pytest.param(*pair, marks=SOAK) for pair in OTHER_VERSIONS])
def test_other_versions(
    minor: str,
    platform: str,
    empty_chroot: Chroot,
    python_for: Callable[[str], Path],
    tmp_path: Path,
    reached: Reached,
) -> None:
    is_linux = platform in roots.LINUX
    reached(table="payloads", system=SYSTEMS[""] if is_linux else WINE["bookworm"], platform=platform)
    recipe = Recipe(
        platform=pymw_platforms.load(platform), version="1.00", python_version=minor, prefer="embedded"
    )
    version = app_version.build(recipe, tmp_path / "apps", Progress()).folder
    if is_linux:
        root = roots.within(empty_chroot.path, roots.LINUX[platform])
        ran = running.on_linux(root, root.path / "tmp", version, tasks.width)
    else:
        ran = running.on_windows(roots.wine("bookworm", "amd64"), python_for(platform), version, tasks.width)
    assert ran.value == 64 and ran.python.startswith(f"{minor}.")
    reached(python=ran.python)
