"""Makes plans for a program that imports some modules, and looks into their layers."""

from collections.abc import Sequence
from pathlib import Path

from pymw.tasks.options import HERE
from pymw_packager.layers.plan import Plan
from pymw_packager.layers.planner import Planner
from pymw_packager.layers.targets import Target
from pymw_packager.layers.wanted import Request
from pymw_packager.warn_once import WarnOnce

from tests.layers.index import files_in

LINUX = Target("x86_64-pc-linux-gnu", f"{HERE}.1", takes_layers=True)
WINDOWS = Target("windows_x86_64", f"{HERE}.1", takes_layers=True)
MAC = Target("arm64-apple-darwin", f"{HERE}.1", takes_layers=True)
FOR_LINUX, FOR_WINDOWS = "py3-none-manylinux_2_27_x86_64", "py3-none-win_amd64"


def plan(
    *targets: Target,
    imports: Sequence[str] = ("fitter",),
    optional: Sequence[str] = (),
    packages: Sequence[str] = (),
    file: Path | None = None,
    command: str = "pymw_setup --upgrade",
    minor: str = HERE,
) -> Plan:
    """Return the plan of a new program."""
    request = Request(minor, frozenset(imports), frozenset(optional), tuple(packages), file and str(file))
    return Planner(minor, lambda: command, WarnOnce()).plan(request, targets)


def files_for(made: Plan, target: Target) -> dict[str, bytes]:
    """Return the files that a platform's tasks get, by path in their layer."""
    return files_in(made.platforms[target.platform].all_layers)


def packages_for(made: Plan, target: Target) -> set[str]:
    """Return the packages in a platform's layers, as NAME-VERSION."""
    folders = (name.split("/")[1] for name in files_for(made, target) if name.endswith("/METADATA"))
    return {folder.removesuffix(".dist-info") for folder in folders}
