"""The recipe of an app version, and the options for it that `pymw-package` and `pymw_setup` share."""

import argparse
import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path

from pymw_platforms import BROWSER, Platform

from pymw_packager.debian import named_mirror
from pymw_packager.errors import StorageError, UsageError
from pymw_packager.launcher_config import Prefer
from pymw_packager.names import WASI, launcher_name
from pymw_packager.user_path import user_path
from pymw_packager.wasi.facts import PACKAGES


@dataclass(frozen=True, kw_only=True)
class Recipe:
    """What to build.

    Attributes:
        platform: for which BOINC platform.
        version: of the application, as `normal_version` returns it.
        interpreter: ``auto``, ``none``, ``freeze``, ``debian``, or the path of a folder or archive.
        python_version: minor version of the embedded Python, such as ``3.11``; None: the source's choice.
        prefer: whether the launcher looks for a Python first, or unpacks the payload first.
        requirements: packages for the embedded Python, as pip's arguments.
        lean: leave out of it what tasks seldom need.
        modules: that the volunteer's Python must have, besides those that the worker needs.
        trust, revoked: as in LauncherConfig.
        network: whether tasks get the network that were submitted with ``network=True``.
        folder_name: its name beside the folders of other platforms; None: the platform's name.
        allow_different_versions: of packages, between the platforms of an app version.
        runtime: what tasks run in: ``wasi``, or "" for the volunteer's or the embedded Python.
        runtime_packages: with compiled parts, such as ``numpy``, that the runtime has.
        runtime_from: a file with built runtimes, written by another machine; None: it is built here.
    """

    platform: Platform
    version: str
    interpreter: str = "auto"
    python_version: str | None = None
    prefer: Prefer = "system"
    requirements: tuple[str, ...] = ()
    lean: bool = False
    modules: tuple[str, ...] = ()
    trust: tuple[str, ...] = ()
    revoked: tuple[str, ...] = ()
    network: bool = False
    folder_name: str | None = None
    allow_different_versions: bool = False
    runtime: str = ""
    runtime_packages: tuple[str, ...] = ()
    runtime_from: Path | None = None

    @property
    def launcher(self) -> str:
        """Name of the launcher."""
        return launcher_name(self.version, self.platform, self.runtime)


def add_python_options(parser: argparse.ArgumentParser) -> None:
    """Add the options for the embedded Python to a command line."""
    add = parser.add_argument_group("the Python in the app version").add_argument
    add(
        "--interpreter",
        metavar="auto|none|freeze|debian|PATH",
        default="auto",
        help="which Python to embed. auto: download one for the platform; none: embed no Python; freeze: "
        "the Python that runs this command, only for this computer's platform; debian: one from "
        "Debian's packages, only for Linux; PATH: the Python in this directory or archive "
        "(default: auto)",
    )
    named_mirror.add_option(add)
    add(
        "--python-version",
        metavar="X.Y",
        help="the version of the embedded Python, such as 3.11 (default: the version that runs this "
        "command, if it is available)",
    )
    add(
        "--requirement",
        metavar="FILE",
        action="append",
        default=[],
        help="install the packages that FILE lists into the embedded Python",
    )
    add(
        "--package",
        metavar="NAME",
        nargs="+",
        action="extend",
        default=[],
        help="install these packages into the embedded Python",
    )
    add(
        "--allow-different-versions",
        action="store_true",
        help="let platforms of one app version have different versions of a package",
    )
    add(
        "--lean",
        action="store_true",
        help="leave out modules that tasks seldom need: ssl, sqlite3, Asian codecs, developer tools, "
        "mail, servers (see docs/owners/packaging.md)",
    )
    add(
        "--module",
        metavar="NAME",
        nargs="+",
        action="extend",
        default=[],
        help="don't use volunteers' Pythons that lack these modules, such as lzma or sqlite3",
    )
    add(
        "--prefer",
        choices=["system", "embedded"],
        help="system: use the volunteer's Python, and unpack the embedded one only if needed; embedded: "
        "try the embedded Python first (default: system, or embedded if it has packages)",
    )


def add_runtime_options(parser: argparse.ArgumentParser) -> None:
    """Add the options for the wasi runtime to a command line."""
    add = parser.add_argument_group("the runtime for tasks (docs/scientists/wasi.md)").add_argument
    add(
        "--runtime",
        choices=[WASI],
        help="wasi: run tasks in a Python that computes the same bits on all platforms; building it takes "
        "a few minutes, once. The embedded Python then only supervises the tasks",
    )
    add(
        "--runtime-to",
        metavar="FILE",
        type=user_path,
        help="build the runtime for the platforms, and write it to FILE, for --runtime-from",
    )
    add_runtime_sources(add)


def add_runtime_sources(add: Callable[..., argparse.Action]) -> None:
    """Add the options for the runtime's sources, with a group's `add_argument`."""
    add(
        "--runtime-source",
        metavar="FILE",
        type=user_path,
        action="append",
        default=[],
        help="build the runtime from this source archive instead of downloading it; may be repeated",
    )
    add(
        "--runtime-from",
        metavar="FILE",
        type=user_path,
        help="use a runtime that another computer has built with `pymw-package --runtime-to`",
    )


def read(
    options: argparse.Namespace,
    platforms: Sequence[Platform],
    *,
    version: str,
    runtime: str,
    trust: tuple[str, ...],
    revoked: tuple[str, ...],
) -> list[Recipe]:
    """Return a recipe for each platform.

    The keyword arguments are fields of Recipe that `pymw_setup` may take from the project's last version.

    Raises:
        StorageError: a file of requirements is missing.
        UsageError: a module has an impossible name, or options cannot be combined.
    """
    for name in options.module:
        if not re.fullmatch(r"[A-Za-z_]\w*(\.[A-Za-z_]\w*)*", name, re.ASCII):
            raise UsageError(f"--module {name}: this is not a valid module name.")
    if runtime and options.requirement:
        raise UsageError(
            "--requirement cannot be combined with --runtime wasi: name packages with --package."
        )
    requirements = _requirements(options)
    built_in: tuple[str, ...] = ()
    if runtime:
        _prepare_runtime(options, platforms)
        requirements, built_in = (), runtime_packages(requirements)
    elif BROWSER in [platform.name for platform in platforms]:
        raise UsageError("browsers run tasks in the wasi runtime only: add --runtime wasi.")
    elif options.runtime_from or options.runtime_source:
        raise UsageError("--runtime-from and --runtime-source need --runtime wasi: add it.")
    return [
        Recipe(
            platform=platform,
            version=version,
            interpreter=options.interpreter,
            python_version=options.python_version,
            prefer=options.prefer or ("embedded" if requirements else "system"),
            requirements=requirements,
            lean=options.lean,
            modules=tuple(dict.fromkeys(options.module)),
            trust=trust,
            revoked=revoked,
            network=options.network,
            allow_different_versions=options.allow_different_versions,
            runtime=runtime,
            runtime_packages=built_in,
            runtime_from=options.runtime_from,
        )
        for platform in platforms
    ]


def _requirements(options: argparse.Namespace) -> tuple[str, ...]:
    """Return the packages as pip's arguments."""
    arguments = list(options.package)
    for name in options.requirement:
        file = user_path(name).absolute()
        if not file.is_file():
            raise StorageError(f"--requirement {name}: this file does not exist.")
        from pymw_packager.layers import stated  # noqa: PLC0415  slow to import

        arguments += ["-r", str(stated.as_requirements(file))]
    return tuple(arguments)


def _prepare_runtime(options: argparse.Namespace, platforms: Sequence[Platform]) -> None:
    """Check that the wasi runtime can be built as asked, and cache the user's source archives."""
    if options.network:
        raise UsageError("tasks in the wasi runtime have no network: leave out --network.")
    from pymw_packager.wasi import runtime, sources  # noqa: PLC0415  they import all that builds a Python

    for platform in platforms:
        runtime.require(platform)
    for source in options.runtime_source:
        sources.take(source)


def runtime_packages(names: Sequence[str]) -> tuple[str, ...]:
    """Return the packages that are built into the runtime, in order.

    Raises:
        UsageError: the runtime does not support one of them.
    """
    from packaging.utils import canonicalize_name  # noqa: PLC0415  slow to import

    if unknown := [name for name in names if canonicalize_name(name) not in PACKAGES]:
        raise UsageError(
            f"the wasi runtime supports {' and '.join(PACKAGES)}, but not {unknown[0]}: leave it out. "
            "Packages without compiled parts travel with the functions that use them."
        )
    return tuple(sorted({str(canonicalize_name(name)) for name in names}))
