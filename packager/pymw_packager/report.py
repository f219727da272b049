"""Prints results: tables for people, and the same facts as JSON for programs."""

from collections.abc import Sequence
from typing import Any

from pymw_platforms import BROWSER, Platform
from rich.console import Console
from rich.filesize import decimal
from rich.table import Table

from pymw_packager import task_keys
from pymw_packager.app_version import AppVersion
from pymw_packager.check import Verdict
from pymw_packager.names import WASI, version_num, version_text
from pymw_packager.plurals import counted
from pymw_packager.wasi import runtime

# By the newest Python that the system runs, as CPython's release notes have it.
_WINDOWS = (((3, 4), "Windows XP"), ((3, 8), "Windows 7"), ((3, 12), "Windows 8.1"), ((99, 0), "Windows 10"))
# What gives a Python to the platforms for which PyMW cannot download one: its title there, and its file.
_PYTHON_ORG = {
    "i686-apple-darwin": ("the source of Python 3.7.17", "Python-3.7.17.tgz"),
    "windows_arm64": ("an embeddable package for ARM64", "python-3.11.9-embed-arm64.zip"),
}


def _table(*columns: str) -> Table:
    table = Table(box=None, pad_edge=False, padding=(0, 2, 0, 0), header_style="bold")
    for column in columns:
        table.add_column(column, justify="right" if column.startswith("bytes") else "left", overflow="fold")
    return table


def _line(console: Console, text: str) -> None:
    console.print(text, soft_wrap=True, highlight=False, markup=False)


def print_built(built: AppVersion, console: Console) -> None:
    """Print what was built and what each volunteer downloads."""
    recipe = built.recipe
    state = "was there already, unchanged" if built.unchanged else "written"
    _line(console, f"{built.folder}: {state}")
    table = _table("what", "bytes to download", "file")
    for file in built.files:
        table.add_row(file.role, f"{built.download_of(file):,}", file.name)
    console.print(table)
    if built.packages:
        _line(console, f"Packages: {', '.join(map(' '.join, built.packages.items()))}.")
    _line(console, f"Once, a volunteer with {recipe.platform.title} downloads {decimal(built.download)}.")
    print_lines(_about_python(built), console)
    _line(console, f"{task_keys.in_words(recipe.trust, recipe.revoked)}\n")


def print_lines(lines: Sequence[str], console: Console) -> None:
    """Print lines as they are, so that a command among them can be copied."""
    for line in lines:
        _line(console, line)


def _about_python(built: AppVersion) -> list[str]:
    """Say what tasks run on, and how to embed a Python if PyMW has none for the platform."""
    recipe = built.recipe
    embedded = f"the embedded Python {built.python}"
    if system := _oldest_windows(built):
        embedded += f" ({system} or newer)"
    if not built.python:
        python = "the volunteer's own Python"
    elif recipe.prefer == "system":
        python = f"the volunteer's own Python, or else {embedded}"
    else:
        python = f"{embedded}, or else the volunteer's own"
    if recipe.runtime:
        parts = f" with {', '.join(recipe.runtime_packages)}" if recipe.runtime_packages else ""
        watched = "" if recipe.platform.name == BROWSER else f", watched by {python}"
        python = f"the {recipe.runtime} runtime{parts}{watched}"
    lines = [f"Tasks use {python}."]
    if not built.python and recipe.interpreter == "auto" and recipe.platform.name in _PYTHON_ORG:
        title, file = _PYTHON_ORG[recipe.platform.name]
        version = version_text(version_num(recipe.version) + 1)
        lines.append(f"To embed one, download {title} from python.org.")
        options = f"--platform {recipe.platform.name} --interpreter {file} --app-version {version}"
        lines.append(f"Then build only this platform again: {options}")
    return lines


def _oldest_windows(built: AppVersion) -> str:
    """Return the oldest Windows that the embedded Python runs on; "" for other systems or without one."""
    if built.recipe.platform.system != "windows" or not built.python:
        return ""
    if built.recipe.interpreter == "auto" and built.recipe.platform.interpreter == "conda":
        return "Windows 10"  # for the Visual C++ runtime that it is built with
    minor = tuple(int(part) for part in built.python.split(".")[:2])
    return next(system for newest, system in _WINDOWS if minor <= newest)


def built_facts(built: AppVersion) -> dict[str, Any]:
    """Return an app version's facts for JSON."""
    recipe = built.recipe
    return {
        "platform": recipe.platform.name,
        "version": recipe.version,
        "version_num": version_num(recipe.version),
        "folder": str(built.folder),
        "python": built.python,
        "packages": built.packages,
        "runtime": recipe.runtime,
        "prefer": recipe.prefer,
        "trust": [task_keys.id_of(key) for key in recipe.trust],
        "revoked": list(recipe.revoked),
        "unchanged": built.unchanged,
        "download": built.download,
        "files": [vars(file) for file in built.files],
    }


def print_platforms(platforms: Sequence[Platform], console: Console) -> None:
    """Print the platforms that can be built for, and the clients that accept each."""
    table = _table("platform", "embedded Python from", "accepted by")
    for platform in platforms:
        table.add_row(platform.name, sources(platform), platform.accepted_by)
    console.print(table)
    without = [platform.name for platform in platforms if not runtime.exists(platform)]
    _line(console, f"--runtime wasi builds for all of them but {' and '.join(without)}, and for {BROWSER}.")


def sources(platform: Platform) -> str:
    """Return the sources of the embedded Python of a platform, for people."""
    first = {
        "conda": "conda-forge",
        "wheels": "PyPI wheels",
        "debian": "Debian packages",
        "none": "none: volunteers need one",
    }[platform.interpreter]
    return first + (", freeze" if platform.is_this_host() else "")


def platform_facts(platform: Platform) -> dict[str, Any]:
    """Return a platform's facts for JSON."""
    return {
        "platform": platform.name,
        "title": platform.title,
        "bits": platform.bits,
        "launcher": "native",  # the same on every platform; scripts may read this key
        "interpreter": platform.interpreter,
        "freeze": platform.is_this_host(),
        "runtimes": [WASI] if runtime.exists(platform) else [],
        "python_search": platform.python_search,
        "accepted_by": platform.accepted_by,
    }


def print_verdict(verdict: Verdict, console: Console) -> None:
    """Print an app version's files and whether they are good."""
    state = counted(len(verdict.faults), "fault") if verdict.faults else "good"
    _line(console, f"{verdict.folder}: {state}")
    table = _table("bytes", "file and SHA-256")
    for file in verdict.files:
        table.add_row(f"{file.size:,}", f"{file.name}\n{file.sha256}")
    console.print(table)
    _line(console, f"{task_keys.in_words(verdict.trust, verdict.revoked)}\n")


def verdict_facts(verdict: Verdict) -> dict[str, Any]:
    """Return what was found, for JSON."""
    return {
        "folder": str(verdict.folder),
        "files": [vars(file) for file in verdict.files],
        "faults": list(verdict.faults),
        "warnings": list(verdict.warnings),
        "trust": [task_keys.id_of(key) for key in verdict.trust],
        "revoked": list(verdict.revoked),
    }
