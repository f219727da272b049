"""Where a module is, and whether it belongs to the user, an installed package, Python or PyMW.

    sys.path.append("/shared/lab/site-packages")
    import labtools                # the user's, whatever the folder is called: it is sent
    import numpy                   # installed: a worker needs its own
    master.submit(labtools.fit, numpy.ones(3))

Who put a module there decides whether it is installed, not its folder's name. The packages that this Python
finds in its own folders are. In a folder that the program adds, for example by PYTHONPATH, so are those that
an installer has listed, as for `pip install --target` and a cluster's environment modules. The rest is the
user's.
"""

from __future__ import annotations

import os
import re
import site
import sys
import sysconfig
from collections.abc import Mapping
from enum import Enum
from functools import lru_cache
from importlib.machinery import EXTENSION_SUFFIXES, ModuleSpec
from importlib.util import spec_from_file_location
from pathlib import Path
from typing import NamedTuple

from pymw_packager import record_file

_MASTER_PACKAGES = {"pymw", "pymw_packager", "pymw_platforms", "pymw_server"}
_IN_EVERY_WORKER = {"pymw_worker", "cloudpickle", "__main__", "__mp_main__"}
# An installer's folder has the version in its name; the one that setuptools leaves among sources has not.
_METADATA_FOLDER = re.compile(r".+-.+\.(dist|egg)-info")
_COMPILED_IN_RECORD = re.compile(r"\.(so|pyd),")


def _standard_library_folders() -> tuple[str, ...]:
    folders = [sysconfig.get_path("stdlib"), sysconfig.get_path("platstdlib")]
    archive = f"python{sys.version_info.major}{sys.version_info.minor}.zip"  # of an embedded Python
    folders += [entry for entry in sys.path if Path(entry).name == archive]
    return tuple(folder + os.sep for folder in folders)


_STANDARD_LIBRARY = _standard_library_folders()


def root_folder(name: str, file: str) -> str:
    """Return /project for the module a.b in /project/a/b.py or in /project/a/b/__init__.py."""
    depth = name.count(".") + 1
    if file.rpartition(os.sep)[2].startswith("__init__."):
        depth += 1
    return file.rsplit(os.sep, depth)[0]


def is_installed(name: str, file: str) -> bool:
    """Return whether a module was installed, given its full name and its file or `__init__`."""
    folder = root_folder(name, file)
    if _is_site_folder(folder):
        return True
    if top_of(name) in sys.stdlib_module_names and file.startswith(_STANDARD_LIBRARY):
        return False  # Python's own, so there is no installer's list to read
    return top_of(name) in _installed_in(folder).modules or _is_recorded(os.path.normpath(file))


def _is_recorded(file: str) -> bool:
    """Return whether an installer has listed a file, whatever name it was imported by.

    debugpy, which ipykernel imports, and setuptools put their folders of vendored packages on sys.path.
    """
    for entry in sys.path:
        try:
            folder = os.path.abspath(str(entry))  # noqa: PTH100  pathlib is slow, and keeps ".."
        except OSError:  # the current folder was removed
            continue
        if file.startswith(folder + os.sep):
            name = file.removeprefix(folder + os.sep).replace(os.sep, "/")
            installed = _installed_in(folder)
            if name.partition("/")[0] in installed.modules and f"\n{name}," in installed.records:
                return True
    return False


@lru_cache(maxsize=1024)
def _is_site_folder(folder: str) -> bool:
    """Return whether this is a folder of this Python for packages, or in one, as a .pth file may add."""
    site_folders = [*site.getsitepackages(), sysconfig.get_path("purelib"), sysconfig.get_path("platlib")]
    if site.ENABLE_USER_SITE:
        site_folders.append(site.getusersitepackages())
    real_folder = Path(os.path.realpath(folder))
    # Not just any parent: on Windows the list also has sys.prefix, which holds much else.
    parents = [parent for parent in real_folder.parents if parent.name.endswith("-packages")]
    candidates = [real_folder, *parents]
    return any(Path(os.path.realpath(site_folder)) in candidates for site_folder in site_folders)


class _Installed(NamedTuple):
    """What installers have put into a folder.

    Attributes:
        modules: The top-level ones.
        has_compiled: Whether any module is compiled.
        records: Their lists of files, with a line feed before each path.
    """

    modules: frozenset[str]
    has_compiled: bool
    records: str


@lru_cache(maxsize=256)
def _installed_in(folder: str) -> _Installed:
    """Read the installers' lists of files; importlib.metadata is slow for a cluster's packages."""
    try:
        names = os.listdir(folder or os.curdir)  # noqa: PTH208  a folder of data may have very many
    except OSError:  # a zip file
        names = []
    modules = set()
    records = ""
    for name in filter(_METADATA_FOLDER.fullmatch, names):
        if record := _text_of(Path(folder, name, "RECORD")):
            modules.update(record_file.top_level_modules(record))
            records += f"\n{record}"
        else:  # `setup.py install` and Linux distributions write no such list
            modules.update(_text_of(Path(folder, name, "top_level.txt")).split())
    return _Installed(frozenset(modules), _COMPILED_IN_RECORD.search(records) is not None, records)


def _text_of(file: Path) -> str:
    try:
        return file.read_text("utf-8", "replace")
    except OSError:
        return ""


def added_package_folders(with_compiled: bool) -> list[str]:
    """Return the folders of sys.path that have installed packages, but that a new Python does not search.

    Args:
        with_compiled: Whether to include folders with compiled packages, which fit only this Python.
    """
    folders = []
    for entry in sys.path:
        if not isinstance(entry, str) or _is_site_folder(entry):
            continue
        installed = _installed_in(entry)
        if installed.modules and (with_compiled or not installed.has_compiled):
            folders.append(str(Path(entry).absolute()))
    return folders


def own_folders() -> list[str]:
    """Return the folders of sys.path in which the user's modules may be."""
    folders = [str(Path(entry).absolute()) for entry in sys.path if isinstance(entry, str)]
    others = (folder for folder in folders if not _is_site_folder(folder))
    return [folder for folder in others if not (folder + os.sep).startswith(_STANDARD_LIBRARY)]


class Owner(Enum):
    """The owner of a module, which decides whether it is sent."""

    USER = "sent along"
    INSTALLED = "required of the volunteer's Python"
    PYTHON = "part of every Python, or brought along by the worker"
    MASTER = "PyMW's own, which stays on this computer"


class Origin(NamedTuple):
    """Where a module comes from.

    Attributes:
        owner: Whose it is.
        base: The module or package that is sent or required as a whole because of it. That is the first of a,
            a.b and a.b.c that is not a namespace package: any distribution may add to those.
        spec: The spec of `base`; None if the owner is known without it.
    """

    owner: Owner
    base: str
    spec: ModuleSpec | None


def top_of(name: str) -> str:
    """Return the top-level part of a module's name."""
    return name.partition(".")[0]


def prefixes(name: str) -> list[str]:
    """Return a module's name and those of its packages, which its import imports: a, a.b, a.b.c of a.b.c."""
    parts = name.split(".")
    return [".".join(parts[:length]) for length in range(1, len(parts) + 1)]


def spec_of(name: str, user_paths: Mapping[str, Path] | None = None) -> ModuleSpec | None:
    """Return a module's spec, or None if it does not exist. Imports nothing.

    Modules that the user has named by their paths come first.
    """
    if user_paths and name in user_paths:
        return _spec_at(name, user_paths[name])
    if not _is_given_by_path(name, user_paths):
        loaded = getattr(sys.modules.get(name), "__spec__", None)
        if isinstance(loaded, ModuleSpec):
            return loaded
    parent = name.rpartition(".")[0]
    if not parent:
        return _search(name, None)
    folders = locations(parent, user_paths)
    return _search(name, folders) if folders else None


def _is_given_by_path(name: str, user_paths: Mapping[str, Path] | None) -> bool:
    return user_paths is not None and top_of(name) in user_paths


def locations(name: str, user_paths: Mapping[str, Path] | None = None) -> list[str]:
    """Return the folders where a package's modules are searched; empty if it is not a package."""
    spec = spec_of(name, user_paths)
    if spec is None:
        return []
    return list(spec.submodule_search_locations or ())


def origin_of(name: str, user_paths: Mapping[str, Path] | None = None) -> Origin | None:
    """Return a module's origin; None if the module does not exist, or has no file."""
    top = top_of(name)
    if top in _MASTER_PACKAGES:
        return Origin(Owner.MASTER, top, None)
    if top in _IN_EVERY_WORKER:
        return Origin(Owner.PYTHON, top, None)
    spec = None
    for prefix in prefixes(name):
        spec = spec_of(prefix, user_paths)
        if spec is None:
            if top in sys.stdlib_module_names:  # importing `winreg` outside Windows is not a mistake
                return Origin(Owner.PYTHON, top, None)
            return None
        if not is_namespace(spec):
            owner = Owner.USER if _is_given_by_path(name, user_paths) else _owner(prefix, spec)
            return Origin(owner, prefix, spec)
    return Origin(Owner.USER, name, spec)


def is_owned_by(name: str, owner: Owner) -> bool:
    """Return whether a module exists, and has this owner."""
    origin = origin_of(name)
    return origin is not None and origin.owner is owner


def is_of_pymw(name: str) -> bool:
    """Return whether a module belongs to the master, which volunteers don't have."""
    return top_of(name) in _MASTER_PACKAGES


def is_namespace(spec: ModuleSpec) -> bool:
    """Return whether a package is a namespace package, which has no `__init__` file."""
    return spec.submodule_search_locations is not None and spec.origin is None


def _owner(name: str, spec: ModuleSpec) -> Owner:
    if spec.origin is None or not spec.has_location:
        return Owner.PYTHON if spec.origin in ("built-in", "frozen") else Owner.USER
    if is_installed(name, spec.origin):
        return Owner.INSTALLED
    return Owner.PYTHON if spec.origin.startswith(_STANDARD_LIBRARY) else Owner.USER


def _spec_at(name: str, path: Path) -> ModuleSpec | None:
    if path.is_dir():
        return spec_from_file_location(name, path / "__init__.py", submodule_search_locations=[str(path)])
    return spec_from_file_location(name, path)


def _search(name: str, folders: list[str] | None) -> ModuleSpec | None:
    """Ask Python's finders for a module. importlib.util.find_spec would import the packages around it."""
    for finder in sys.meta_path:
        if not hasattr(finder, "find_spec"):
            continue
        try:
            spec = finder.find_spec(name, folders, None)
        except (ImportError, ValueError):
            continue
        except KeyError:  # a namespace package, in one that has not been imported
            spec = _namespace_spec(name, folders or [])
        if isinstance(spec, ModuleSpec):
            return spec
    return None


def _namespace_spec(name: str, parent_folders: list[str]) -> ModuleSpec:
    folders = [Path(parent, name.rpartition(".")[2]) for parent in parent_folders]
    spec = ModuleSpec(name, None, is_package=True)
    spec.submodule_search_locations = [str(folder) for folder in folders if folder.is_dir()]
    return spec


@lru_cache(maxsize=4096)
def is_own(name: str | None) -> bool:
    """Return whether a module, which need not be importable, belongs to the program; so does __main__."""
    if not name or name == "__main__":
        return True
    origin = origin_of(name)
    return origin is None or origin.owner is Owner.USER


def is_extension(spec: ModuleSpec) -> bool:
    """Return whether a module's own file is a compiled one."""
    return spec.origin is not None and spec.origin.endswith(tuple(EXTENSION_SUFFIXES))


@lru_cache(maxsize=1000)
def is_compiled(name: str) -> bool:
    """Return whether an installed package has compiled parts."""
    spec = spec_of(name)
    if spec is None:
        return False
    if is_extension(spec):
        return True
    folders = spec.submodule_search_locations or ()
    return any(path.suffix in (".so", ".pyd") for folder in folders for path in Path(folder).rglob("*.*"))
