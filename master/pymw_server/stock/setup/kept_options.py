"""Gives an upgrade the options with which the Python of the last version was built.

They are recorded in the project's directory, by version. The public pymw.json would not do, because they
name the owner's files and private packages.
"""

from __future__ import annotations

import argparse
import json
import os
import sys
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

from pymw.errors import ProjectError
from pymw.system import files
from pymw.terminal import typed
from pymw_packager import earlier_builds, launcher_config
from pymw_packager.errors import PackagerError
from pymw_packager.names import version_text
from pymw_packager.parsing import undisturbed
from pymw_packager.user_path import user_path

from pymw_server.stock.home import ServerHome
from pymw_server.stock.setup.installation import Installation

FILE = "pymw_setup.json"
FORGET = "--forget-options"
Options = dict[str, Any]  # by argparse's names; only those that the owner has given

_TYPES: dict[str, type] = {
    "interpreter": str,
    "python_version": str,
    "requirement": list,
    "package": list,
    "allow_different_versions": bool,
    "lean": bool,
    "module": list,
    "prefer": str,
    "runtime_from": str,
}
_SOURCES = ("auto", "none", "freeze", "debian")  # any other interpreter is a path
_NAMED = "--interpreter, --python-version, --package, --requirement, --lean, --module and --prefer"


def choose(
    arguments: argparse.Namespace, home: ServerHome, state: Installation, runtime: str
) -> tuple[Options, str]:
    """Return the options for a new version, and a sentence about the earlier ones, or "".

    Raises ProjectError.
    """
    given = _given(arguments)
    if arguments.forget_options or not state.versions:
        return given, ""
    version = version_text(max(each.version_num for each in state.versions))
    earlier = _read(home).get(version)
    if earlier is None:
        return given, _about_unknown(home, state, given) if state.installed else ""
    kept = _still_valid(earlier, given, runtime)
    chosen = kept | given
    for name in ("package", "module"):  # other programs' tasks still need the earlier ones
        if name in chosen:
            entries = [*kept.get(name, []), *given.get(name, [])]
            chosen[name] = list({_name_of(entry): entry for entry in entries}.values())
    if chosen == given:
        return given, ""
    return chosen, f"the options of version {version} are kept, unless you give {FORGET}: {_typed(chosen)}"


def applied(arguments: argparse.Namespace, options: Options) -> argparse.Namespace:
    """Return the command's arguments with these options."""
    runtime_from = Path(options["runtime_from"]) if "runtime_from" in options else None
    return argparse.Namespace(
        **vars(arguments) | {"interpreter": "auto", **options, "runtime_from": runtime_from}
    )


def record(home: ServerHome, version: str, options: Options) -> None:
    """Record the options of a version. Raises ProjectError."""
    path = home.folder / FILE
    try:
        versions = _read(home)
    except ProjectError:  # the owner has given --forget-options
        versions = {}
    text = json.dumps(versions | {version: options}, indent=2) + "\n"
    with files.error_context(path, "written"):
        files.write_durably(path, text.encode("ascii"), files.PRIVATE)  # a URL may have a password


def _read(home: ServerHome) -> dict[str, Options]:
    path = home.folder / FILE
    try:
        with files.error_context(path, "read"):
            versions = json.loads(path.read_bytes()) if path.exists() else {}
        return {version: _checked(options) for version, options in versions.items()}
    except (ValueError, AttributeError, RecursionError) as error:
        raise ProjectError(
            f"{path} is damaged: restore it, or give {FORGET} with those of {_NAMED} that you need"
        ) from error


def _checked(options: Mapping[str, Any]) -> Options:
    """Return recorded options. Raises ValueError for one that a later release or a hand has written."""
    for name, value in options.items():
        is_text = not isinstance(value, list) or all(isinstance(entry, str) for entry in value)
        if not isinstance(value, _TYPES.get(name, ())) or not is_text:
            raise ValueError(name)
    return dict(options)


def _given(arguments: argparse.Namespace) -> Options:
    """Return the options of this call, with paths that a call in another directory finds too."""
    given = {name: value for name in _TYPES if (value := getattr(arguments, name))}
    if given.get("interpreter", "auto") not in _SOURCES:
        given["interpreter"] = _absolute(given["interpreter"])
    if "runtime_from" in given:
        given["runtime_from"] = _absolute(given["runtime_from"])
    if "requirement" in given:
        given["requirement"] = list(map(_absolute, given["requirement"]))
    if "package" in given:
        given["package"] = [_absolute(each) if _is_local(each) else each for each in given["package"]]
    return given


def _absolute(path: str | Path) -> str:
    return str(user_path(path).absolute())


def _is_local(package: str) -> bool:
    """Return whether pip takes a package for a path; a plain name is on the index, whatever files exist."""
    looks_like_path = (
        "/" in package or package.startswith(".") or package.endswith((".whl", ".tar.gz", ".zip"))
    )
    return looks_like_path and os.access(package.partition("[")[0], os.F_OK)


def _name_of(package: str) -> str:
    """Return what two requests for one package have in common."""
    from packaging.requirements import InvalidRequirement, Requirement  # noqa: PLC0415  slow to import
    from packaging.utils import canonicalize_name  # noqa: PLC0415

    if package.endswith(".whl") and "@" not in package:
        return canonicalize_name(Path(package).name.partition("-")[0])
    try:
        return canonicalize_name(undisturbed(Requirement, package).name)
    except InvalidRequirement:
        return package


def _still_valid(earlier: Options, given: Options, runtime: str) -> Options:
    """Return the earlier options, except those that this call contradicts."""
    of_python = {"python_version", "requirement", "lean", "prefer"} | (set() if runtime else {"package"})
    needs_python = (of_python - {"prefer"}) & given.keys() or given.get("prefer") == "embedded"
    dropped = set[str]()
    if given.get("interpreter") == "none":
        dropped |= of_python
    if earlier.get("interpreter") == "none" and needs_python:
        dropped.add("interpreter")
    # The runtime is the same wherever it is built, so a file that is gone loses nothing.
    if not runtime or not os.access(earlier.get("runtime_from", ""), os.F_OK):
        dropped.add("runtime_from")
    return {name: value for name, value in earlier.items() if name not in dropped}


def _typed(options: Options) -> str:
    """Return options as the owner would type them."""
    words = []
    for name, value in options.items():
        flag = f"--{name.replace('_', '-')}"
        if value is True:
            words.append(flag)
        else:
            words += [f"{flag} {typed(each)}" for each in (value if isinstance(value, list) else [value])]
    return " ".join(words)


def _about_unknown(home: ServerHome, state: Installation, given: Options) -> str:
    """Return that an earlier release has not recorded its options.

    Raises ProjectError if the version shows one that this call would lose.
    """
    folder = state.newest_folder(home)
    problem = f"the options with which version {folder.parent.name} was built are unknown"
    stated = given.keys() | ({"package"} if "requirement" in given else set())
    visible = _still_valid(dict(_visible_options(folder)), given, state.runtime)
    lost = {name: value for name, value in visible.items() if name not in stated}
    if lost:
        raise ProjectError(
            f"{problem}, but it looks like `{_typed(lost)}`: give those of {_NAMED} that you still need, "
            f"and {FORGET} to drop the others"
        )
    if state.runtime and "package" not in given:  # the runtime's files do not list its packages
        raise ProjectError(f"{problem}: give --package numpy if tasks use it, or else {FORGET}")
    return f"{problem}: if it had {_NAMED.replace(' and ', ' or ')}, press Ctrl-C and repeat them"


def _visible_options(folder: Path) -> Iterator[tuple[str, Any]]:
    """Yield the options that an app version's files give away. Its Python's source is not among them."""
    try:
        config = launcher_config.of_app_version(folder)
    except PackagerError:  # an upgrade is the remedy for a damaged version
        return
    payload = config.payload
    if modules := [name for name in config.modules if name not in launcher_config.MODULES["windows"]]:
        yield "module", modules
    if payload is None or payload.version is None:
        yield "interpreter", "none"
        return
    if payload.version != "{}.{}".format(*sys.version_info):
        yield "python_version", payload.version
    if "_lean_" in payload.name:
        yield "lean", True
    packages = earlier_builds.chosen_versions(folder.parent, folder, may_differ=True)
    if packages:
        yield "package", [f"{name}=={version}" for name, version in packages.items()]
    if config.prefer != ("embedded" if packages else "system"):
        yield "prefer", config.prefer
