"""Unpacks an app version's payload, and finds the packages that were built in."""

import zipfile
from pathlib import Path

from pymw_packager import payload
from pymw_packager.errors import FormatError
from pymw_packager.files import error_context
from pymw_packager.interpreters import runtime, trying
from pymw_packager.interpreters.trying import BuiltIn
from pymw_packager.launcher_config import LauncherConfig
from pymw_packager.wasi import facts


def unpack(archive: Path, tree: Path) -> None:
    """Unpack a payload into a new folder. Raises FormatError, StorageError."""
    tree = tree.resolve()
    with error_context(tree, "written"):
        for member, content in payload.read(archive):
            path = (tree / member.name).resolve()
            if not path.is_relative_to(tree):
                raise FormatError(f"{archive.name} holds {member.name}, which is outside its directory.")
            if content is None:
                path.mkdir(parents=True, exist_ok=True)
            else:
                runtime.write(path, content.read(), executable=member.executable)


def packages(tree: Path, config: LauncherConfig) -> BuiltIn:
    """Return the packages that tasks find in an unpacked payload."""
    if not config.task_runtime:
        return trying.built_in(tree)
    with zipfile.ZipFile((tree / config.task_runtime).with_name(facts.LIBRARY)) as library:
        present = {name.partition("/")[0] for name in library.namelist()}
    names = present.intersection(facts.PACKAGES)
    return BuiltIn({name: [name] for name in names}, required=names)
