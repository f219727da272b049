"""numpy, scipy and pandas for each platform that has a source of Python, run wherever that can be."""

from collections.abc import Callable
from pathlib import Path

import pymw_platforms
import pytest
from pymw_packager import app_version, check
from pymw_packager.app_version import Recipe
from pymw_packager.progress import Progress

from tests.reach import roots, running, tasks
from tests.reach.plugin import Reached
from tests.support.chroot import Chroot
from tests.support.soak import only_soaking

# numpy uses `crealf` from 2.1 on, which Wine's C runtime lacks. For 32-bit Windows scipy has no wheels, and
# those of pandas are for numpy 1.
WANTED = {"windows_x86_64": ("numpy<2.1", "scipy", "pandas"), "windows_intelx86": ("numpy<2", "pandas")}
with_old_numpy = pytest.mark.python311(reason="that numpy has no wheels for the latest versions")
PLATFORMS = [
    pytest.param(platform.name, marks=with_old_numpy if platform.name in WANTED else ())
    for platform in pymw_platforms.all_platforms()
    if platform.interpreter != "none"
]

pytestmark = only_soaking("downloads much")


@pytest.mark.timeout(3000)
@pytest.mark.parametrize("platform", PLATFORMS)
def test_they_are_packaged_and_run(
    platform: str, tmp_path: Path, empty_chroot: Chroot, python_for: Callable[[str], Path], reached: Reached
) -> None:
    reached(table="packages", platform=platform)
    wanted = WANTED.get(platform, ("numpy", "scipy", "pandas"))
    names = [name.partition("<")[0] for name in wanted]
    recipe = Recipe(
        platform=pymw_platforms.load(platform), version="1.00", requirements=wanted, prefer="embedded"
    )
    built = app_version.build(recipe, tmp_path / "apps", Progress())
    assert check.check(built.folder).faults == ()
    reached(versions=", ".join(f"{name} {built.packages[name]}" for name in names), run_on="not run")
    if platform in roots.LINUX:
        root = roots.within(empty_chroot.path, roots.LINUX[platform])
        ran = running.on_linux(root, root.path / "tmp", built.folder, tasks.line, names)
        reached(run_on="QEMU" if roots.LINUX[platform] in roots.FOREIGN else "Linux")
    elif platform in roots.WINDOWS:
        system = roots.wine("trixie", roots.WINDOWS[platform])
        ran = running.on_windows(system, python_for(platform), built.folder, tasks.line, names)
        reached(run_on="Wine 10")
    else:
        reached(result="built")
        return
    assert ran.value == {name: [0.5, 2.5, 4.5] if name == "pandas" else [3.0, 1.0] for name in names}
