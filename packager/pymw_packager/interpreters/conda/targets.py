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


def virtual_packages(rattler: Any, system: Mapping[str, str]) -> list[Any]:
    """Describe a system to the solver, by versions as in TARGETS."""
    return [
        rattler.GenericVirtualPackage(
            rattler.PackageName(name), rattler.Version(value), rattler.BuildString("0")
        )
        for name, value in system.items()
    ]
