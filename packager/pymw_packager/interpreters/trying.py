"""Imports each package of a runtime in its own Python, if this computer can run that."""

import errno
import json
import pkgutil
import platform as host
import re
import tempfile
from collections.abc import Iterable, Iterator
from importlib import metadata
from pathlib import Path
from typing import NamedTuple

from packaging.utils import canonicalize_name
from pymw_platforms import Platform
from pymw_platforms.platform import SYSTEMS

from pymw_packager import process_environment, subprocesses
from pymw_packager.errors import InterpreterError
from pymw_packager.executables.missing_libraries import PACKAGES
from pymw_packager.interpreters.runtime import Runtime

# A package works if one of its modules can be imported: many also install scripts or tests at the top.
# `--try` sends this to any embedded Python, from 2.5 on. After a crash, stderr ends with the package's name.
IMPORTING = """
def import_failures(packages):
    import sys
    failures = {}
    for package, modules in sorted(packages.items()):
        sys.stderr.write("importing %s\\n" % package)
        sys.stderr.flush()
        for module in modules:
            try:
                __import__(module)
            except BaseException:
                kind, error = sys.exc_info()[:2]
                failures.setdefault(package, " ".join(("%s: %s" % (kind.__name__, error)).split()))
            else:
                failures.pop(package, None)
                break
    return failures
"""
PROGRAM = f"""{IMPORTING}
import json
failures = import_failures(json.loads(open("modules", encoding="utf-8").read()))
with open("failures", "w", encoding="utf-8") as file:
    json.dump(failures, file)
"""
# Folders that many packages install beside their code. They can be imported even if that code cannot.
_ACCESSORIES = frozenset({"benchmarks", "doc", "docs", "examples", "scripts", "test", "tests"})
_EXTENSION = re.compile(r"(\w+)\.cp[\w-]+\.(?:so|pyd)")
MODULE = re.compile(r"(\w+)(?:/.+\.(?:py|so|pyd)|(?:\.[\w-]+)?\.(?:py|so|pyd))")


class BuiltIn(NamedTuple):
    """The packages of a runtime.

    Attributes:
        modules: the outermost modules of each package, by its name.
        required: the packages that must work. The others may only be there for another one.
    """

    modules: dict[str, list[str]]
    required: set[str]


def built_in(tree: Path) -> BuiltIn:
    """Return the packages in a runtime's folder."""
    folders = [str(path) for path in tree.rglob("*-packages") if path.name in PACKAGES]
    installed = metadata.distributions(path=folders)
    packages = {str(canonicalize_name(package.name)): package for package in installed if package.name}
    modules = {name: _modules(name, package) for name, package in packages.items()}
    importable = {name: names for name, names in modules.items() if names}
    return BuiltIn(
        modules=_without_metadata(folders, packages.values()) | importable,
        required=packages.keys() - _dependencies(packages.values()),
    )


def import_packages(runtime: Runtime, platform: Platform) -> Iterator[str]:
    """Import the packages, and yield a note for each that fails but may only be there for another one.

    Raises:
        InterpreterError: another one fails, or Python crashes.
    """
    if platform.system != SYSTEMS.get(host.system()) or host.machine().lower() not in platform.machines:
        return
    packages = built_in(runtime.folder)
    if not packages.modules:
        return
    for name, reason in _failures(runtime, packages.modules).items():
        sentence = f"{name} cannot be imported on {platform.name} ({reason[:300]})"
        if name in packages.required:
            raise InterpreterError(f"{sentence}; add what it lacks, or name another version of it.")
        yield f"note: {sentence}; tasks that need it will fail"


def _dependencies(packages: Iterable[metadata.Distribution]) -> set[str]:
    """Return the names that packages require. Those of extras are there only if they were asked for."""
    needs = (need for package in packages for need in package.requires or () if "extra" not in need)
    return {canonicalize_name(re.split(r"[^\w.-]", need)[0]) for need in needs}


def _without_metadata(folders: list[str], packages: Iterable[metadata.Distribution]) -> dict[str, list[str]]:
    """Return the top-level modules that belong to no distribution, as many of Debian's do, by name."""
    names = {module.name for module in pkgutil.iter_modules(folders)}
    for folder in folders:  # pkgutil knows only the extension modules of this platform
        names |= {match[1] for file in Path(folder).iterdir() if (match := _EXTENSION.fullmatch(file.name))}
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
    """Return the modules that users import of a package; only the one with its name, if it has that."""
    modules = _top_level_modules(package)
    if named := [module for module in modules if canonicalize_name(module) == name]:
        return named
    own = (modules - _ACCESSORIES) or modules
    return [inner for module in sorted(own) for inner in _below_namespace(module, package)]


def _below_namespace(module: str, package: metadata.Distribution) -> list[str]:
    """Return a top-level module, or its outermost packages if it is a namespace such as `google`.

    Importing a namespace runs no code, so it always succeeds.
    """
    folders = {file.parent for file in package.files or () if file.name == "__init__.py"}
    inside = {folder for folder in folders if folder.parts[:1] == (module,)}
    outermost = [folder for folder in inside if inside.isdisjoint(folder.parents)]
    names = [".".join(folder.parts) for folder in outermost if _ACCESSORIES.isdisjoint(folder.parts)]
    return sorted(names) or [module]


def _failures(runtime: Runtime, modules: dict[str, list[str]]) -> dict[str, str]:
    """Return why packages cannot be imported, by their names."""
    with tempfile.TemporaryDirectory(prefix="pymw-imports-") as work:
        Path(work, "modules").write_text(json.dumps(modules), encoding="utf-8")
        inherited = {
            name: value
            for name, value in process_environment.copy().items()
            if not name.startswith(("LD_", "DYLD_"))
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
