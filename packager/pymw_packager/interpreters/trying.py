"""Imports each package of a runtime in its own Python, if this computer can run that."""

import errno
import json
import os
import pkgutil
import platform as host
import re
import tempfile
from collections.abc import Iterable, Iterator
from importlib import metadata
from pathlib import Path

from packaging.utils import canonicalize_name
from pymw_platforms import Platform
from pymw_platforms.platform import SYSTEMS

from pymw_packager import subprocesses
from pymw_packager.errors import InterpreterError
from pymw_packager.executables.missing_libraries import PACKAGES
from pymw_packager.interpreters.runtime import Runtime

# A package works if one of its modules can be imported: many also install scripts or tests at the top.
PROGRAM = """
import importlib, json, sys
failures = {}
for package, modules in json.loads(open("modules", encoding="utf-8").read()).items():
    for module in modules:
        try:
            importlib.import_module(module)
        except BaseException as error:
            failures.setdefault(package, "%s: %s" % (type(error).__name__, error))
        else:
            failures.pop(package, None)
            break
with open("failures", "w", encoding="utf-8") as file:
    json.dump(failures, file)
"""
MODULE = re.compile(r"(\w+)(?:/.+\.(?:py|so|pyd)|(?:\.[\w-]+)?\.(?:py|so|pyd))")


def import_packages(runtime: Runtime, platform: Platform) -> Iterator[str]:
    """Import the packages, and yield a note for each that fails but may only be there for another one.

    Raises:
        InterpreterError: another one fails, or Python crashes.
    """
    if platform.system != SYSTEMS.get(host.system()) or host.machine().lower() not in platform.machines:
        return
    folders = [str(path) for path in runtime.folder.rglob("*-packages") if path.name in PACKAGES]
    installed = metadata.distributions(path=folders)
    packages = {str(canonicalize_name(package.name)): package for package in installed if package.name}
    modules = {name: _modules(name, package) for name, package in sorted(packages.items())}
    modules = _without_metadata(folders, packages.values()) | modules
    if not any(modules.values()):
        return
    dependencies = _dependencies(packages.values())
    for name, reason in _failures(runtime, modules).items():
        sentence = f"{name} cannot be imported on {platform.name} ({' '.join(reason.split())[:300]})"
        if name in packages and name not in dependencies:
            raise InterpreterError(f"{sentence}; add what it lacks, or name another version of it.")
        yield f"note: {sentence}; tasks that need it will fail"


def _dependencies(packages: Iterable[metadata.Distribution]) -> set[str]:
    """Return the names that packages require. Those of extras are there only if they were asked for."""
    needs = (need for package in packages for need in package.requires or () if "extra" not in need)
    return {canonicalize_name(re.split(r"[^\w.-]", need)[0]) for need in needs}


def _without_metadata(
    folders: Iterable[str], packages: Iterable[metadata.Distribution]
) -> dict[str, list[str]]:
    """Return the top-level modules that belong to no distribution, as many of Debian's do, by name."""
    names = {module.name for module in pkgutil.iter_modules(folders)}
    for package in packages:
        names -= _top_level_modules(package)
    return {name: [name] for name in sorted(names)}


def _top_level_modules(package: metadata.Distribution) -> set[str]:
    files = (MODULE.fullmatch(file.as_posix()) for file in package.files or ())
    modules = {match[1] for match in files if match}
    if not modules:  # Debian's packages have no list of files
        modules = set((package.read_text("top_level.txt") or "").split())
    return modules - {"__pycache__"}


def _modules(name: str, package: metadata.Distribution) -> list[str]:
    """Return the modules at the top of a package; only the one with its name, if it has that."""
    modules = _top_level_modules(package)
    return [module for module in modules if canonicalize_name(module) == name] or sorted(modules)


def _failures(runtime: Runtime, modules: dict[str, list[str]]) -> dict[str, str]:
    """Return why packages cannot be imported, by their names."""
    with tempfile.TemporaryDirectory(prefix="pymw-imports-") as work:
        Path(work, "modules").write_text(json.dumps(modules), encoding="utf-8")
        inherited = {
            name: value for name, value in os.environ.items() if not name.startswith(("LD_", "DYLD_"))
        }
        try:
            subprocesses.run(
                [runtime.folder.absolute() / runtime.executable, "-E", "-B", "-c", PROGRAM],
                InterpreterError,
                "the embedded Python fails when it imports its packages",
                environment={**inherited, "HOME": work},
                folder=work,
            )
        except InterpreterError as error:
            if getattr(error.__cause__, "errno", None) == errno.ENOEXEC:  # a kernel without 32-bit programs
                return {}
            raise
        return dict(json.loads(Path(work, "failures").read_text(encoding="utf-8")))
