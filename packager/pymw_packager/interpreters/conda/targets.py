"""The platforms for which conda-forge has Pythons, and the systems that conda's solver assumes for them."""

from collections.abc import Mapping, Sequence
from typing import Any

# The oldest C library whose loader has --argv0, which our `python` needs. The next one, 2.39, is compiled
# for x86-64-v3, which many volunteers' processors lack; this one for v2 (see `parts.GLIBC_FOLDERS`).
LINUX = ("sysroot_{subdir} 2.34.*", "libstdcxx", "libgomp")
MACOS = ("llvm-openmp",)
# BOINC's platform -> conda's, its oldest system, and the packages besides Python.
TARGETS: dict[str, tuple[str, dict[str, str], Sequence[str]]] = {
    "x86_64-pc-linux-gnu": ("linux-64", {"__glibc": "2.34", "__linux": "3.10", "__unix": "0"}, LINUX),
    "aarch64-unknown-linux-gnu": (
        "linux-aarch64",
        {"__glibc": "2.34", "__linux": "3.10", "__unix": "0"},
        LINUX,
    ),
    "windows_x86_64": ("win-64", {"__win": "10"}, ()),
    "x86_64-apple-darwin": ("osx-64", {"__osx": "10.13", "__unix": "0"}, MACOS),
    "arm64-apple-darwin": ("osx-arm64", {"__osx": "11.0", "__unix": "0"}, MACOS),
}
# ICU, which some builds of SQLite are linked to, is larger than all of Python.
CONSTRAINTS = ("icu <0",)
# fmt: off
UNUSED = (
    "_openmp_mutex", "ca-certificates", "kernel-headers_", "ld_impl_", "libedit", "libgcc-ng", "libnsl",
    "ncurses", "python_abi", "readline", "tk", "tzdata", "ucrt",
)
# fmt: on


def python_specs(platform: str, python: str) -> list[str]:
    """Return what the solver is asked for, for a runtime with a Python such as ``3.11.*``."""
    subdir, _, more = TARGETS[platform]
    return [f"python {python}", *(spec.format(subdir=subdir) for spec in more)]


def is_used(platform: str, package: str) -> bool:
    """Return whether a runtime needs a package of the solver's answer."""
    # On Linux the program has all of CPython in it.
    unused = (*UNUSED, "libpython") if "linux" in platform else UNUSED
    return not package.startswith(unused) and package != "vc"


def virtual_packages(rattler: Any, system: Mapping[str, str]) -> list[Any]:
    """Describe a system to the solver, by versions as in TARGETS."""
    return [
        rattler.GenericVirtualPackage(
            rattler.PackageName(name), rattler.Version(value), rattler.BuildString("0")
        )
        for name, value in system.items()
    ]
