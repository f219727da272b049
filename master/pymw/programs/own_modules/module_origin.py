"""Where a module is, and whether it belongs to the user, an installed package, Python or PyMW.

Not a folder's name decides whether a module is installed, but who put it there. The packages that this Python
finds in its own folders are. A folder that the program adds, for example by PYTHONPATH, belongs to the user:
its modules are sent. There, only a package with compiled parts that an installer put there, such as a
cluster's numpy, counts as installed: it is large, and runs on few other computers.
"""

from __future__ import annotations

import os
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

from pymw.system import interrupts

_MASTER = {"pymw", "pymw_packager", "pymw_platforms"}
_WORKER = {"pymw_worker", "cloudpickle", "__main__", "__mp_main__"}
_ZIPPED = "python{}{}.zip".format(*sys.version_info[:2])  # the standard library of an embedded Python
_STANDARD = tuple(
    folder + os.sep
    for folder in (
        sysconfig.get_path("stdlib"),
        sysconfig.get_path("platstdlib"),
        *(entry for entry in sys.path if Path(entry).name == _ZIPPED),
    )
)


def is_installed(name: str, file: str) -> bool:
    """Return whether a module was installed, given its full name and its file or `__init__`."""
    is_package = file.rpartition(os.sep)[2].startswith("__init__.")
    folder = file.rsplit(os.sep, name.count(".") + 1 + is_package)[0]
    return _is_site(folder) or name.partition(".")[0] in _compiled(folder)


@lru_cache(maxsize=1024)
def _is_site(folder: str) -> bool:
    """Return whether this is a folder of this Python for packages, or in one, as a .pth file may add."""
    site_folders = [*site.getsitepackages(), sysconfig.get_path("purelib"), sysconfig.get_path("platlib")]
    if site.ENABLE_USER_SITE:
        site_folders.append(site.getusersitepackages())
    real = Path(os.path.realpath(folder))
    # On Windows the list also has sys.prefix, which holds much else.
    around = [real, *(parent for parent in real.parents if parent.name.endswith("-packages"))]
    return any(Path(os.path.realpath(site_folder)) in around for site_folder in site_folders)


@lru_cache(maxsize=256)
def _compiled(folder: str) -> frozenset[str]:
    """Return the top-level names of packages with compiled parts that an installer put into a folder."""
    packages = set()
    with interrupts.delayed:  # Python drops a Ctrl-C that comes when an import ends
        from importlib import metadata  # noqa: PLC0415  slow to import, and most programs never ask

        for distribution in metadata.distributions(path=[folder]):
            files = distribution.files or () if distribution.read_text("RECORD") else ()
            if any(file.name.endswith(tuple(EXTENSION_SUFFIXES)) for file in files):
                packages |= {file.parts[0].partition(".")[0] for file in files}
    return frozenset(packages)


class Owner(Enum):
    """The owner of a module, which decides whether it is sent."""

    USER = "sent along"
    INSTALLED = "required of the volunteer's Python"
    PYTHON = "part of every Python, or brought along by the worker"
    MASTER = "PyMW's own, which stays on this computer"


class Origin(NamedTuple):
    """The owner of a module, and the module or package that is sent or required as a whole because of it.

    That is the first of a, a.b and a.b.c that is not a namespace package: any distribution may add to those.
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
    if user_paths and top_of(name) in user_paths:
        if name in user_paths:
            return _spec_at(name, user_paths[name])
    else:
        loaded = getattr(sys.modules.get(name), "__spec__", None)
        if isinstance(loaded, ModuleSpec):
            return loaded
    parent = name.rpartition(".")[0]
    if not parent:
        return _search(name, None)
    folders = locations(parent, user_paths)
    return _search(name, folders) if folders else None


def locations(name: str, user_paths: Mapping[str, Path] | None = None) -> list[str]:
    """Return the folders where a package's modules are searched; empty if it is not a package."""
    spec = spec_of(name, user_paths)
    return list(spec.submodule_search_locations or ()) if spec else []


def origin_of(name: str, user_paths: Mapping[str, Path] | None = None) -> Origin | None:
    """Return a module's origin; None if the module does not exist, or has no file."""
    top = top_of(name)
    if top in _MASTER:
        return Origin(Owner.MASTER, top, None)
    if top in _WORKER:
        return Origin(Owner.PYTHON, top, None)
    spec = None
    for prefix in prefixes(name):
        spec = spec_of(prefix, user_paths)
        if spec is None:  # importing `winreg` outside Windows is not a mistake
            return Origin(Owner.PYTHON, top, None) if top in sys.stdlib_module_names else None
        if not is_namespace(spec):
            return Origin(Owner.USER if top in (user_paths or ()) else _owner(prefix, spec), prefix, spec)
    return Origin(Owner.USER, name, spec)


def is_owned_by(name: str, owner: Owner) -> bool:
    """Return whether a module exists, and has this owner."""
    origin = origin_of(name)
    return origin is not None and origin.owner is owner


def is_of_pymw(name: str) -> bool:
    """Return whether a module belongs to the master, which volunteers don't have."""
    return top_of(name) in _MASTER


def is_namespace(spec: ModuleSpec) -> bool:
    """Return whether a package is a namespace package, which has no `__init__` file."""
    return spec.submodule_search_locations is not None and spec.origin is None


def _owner(name: str, spec: ModuleSpec) -> Owner:
    if spec.origin is None or not spec.has_location:
        return Owner.PYTHON if spec.origin in ("built-in", "frozen") else Owner.USER
    if is_installed(name, spec.origin):
        return Owner.INSTALLED
    return Owner.PYTHON if spec.origin.startswith(_STANDARD) else Owner.USER


def _spec_at(name: str, path: Path) -> ModuleSpec | None:
    if path.is_dir():
        return spec_from_file_location(name, path / "__init__.py", submodule_search_locations=[str(path)])
    return spec_from_file_location(name, path)


def _search(name: str, folders: list[str] | None) -> ModuleSpec | None:
    for finder in sys.meta_path:
        find = getattr(finder, "find_spec", None)
        try:
            spec = find and find(name, folders, None)
        except (ImportError, ValueError):
            continue
        except KeyError:  # a namespace package, in one that has not been imported
            spec = ModuleSpec(name, None, is_package=True)
            subfolders = [Path(folder, name.rpartition(".")[2]) for folder in folders or ()]
            spec.submodule_search_locations = [str(folder) for folder in subfolders if folder.is_dir()]
        if isinstance(spec, ModuleSpec):
            return spec
    return None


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
