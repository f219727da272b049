"""The distributions that are installed in this Python. A distribution is its files.

    pip install .          # lab 0.1.dev0
    python fit.py
    pip install .          # a corrected lab, still 0.1.dev0
    python fit.py          # tasks must run the corrected code

So layers, caches and runs know a distribution by its `digest`, and never by its name and version.
"""

from __future__ import annotations

import json
import os
import re
import stat
import sys
import time
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from functools import cached_property
from importlib import machinery, util
from importlib.metadata import EntryPoints, PathDistribution
from pathlib import Path
from typing import Any, NamedTuple

from packaging import tags
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

from pymw_packager import cache, hashing, record_file
from pymw_packager.errors import StorageError
from pymw_packager.files import error_context
from pymw_packager.interpreters import wheel_files
from pymw_packager.layers import store

# Many unrelated distributions have these folders by mistake, and overwrite each other's files there.
STRAY_FOLDERS = frozenset(["tests", "test", "docs", "doc", "examples", "__pycache__"])

_COMPILED = re.compile(r"\.(so(\.\d+)*|pyd|dll|dylib)$")
# Bytecode is in __pycache__, unless PYTHONPYCACHEPREFIX has named another folder during the installation.
_CACHED_BYTECODE = re.compile(r"\.\w+-\d+(\.opt-\d)?\.pyc$")
_SEEDS = ("pip", "setuptools", "wheel")
_DISTRIBUTORS = ("conda", "debian", "dpkg", "rpm")  # as they sign the file INSTALLER
# A file that was written this recently may be written again without getting another time.
_SETTLED_NS = 2_000_000_000


class File(NamedTuple):
    """An installed file, with the hash of its present content."""

    path: str
    size: int
    sha256: str


class Distribution:
    """An installed distribution. Its files are read only when needed: an environment may have hundreds.

    Attributes:
        name: normalized.
        folder: its `.dist-info` or `.egg-info`. It need not exist: a module may have been copied by hand.
    """

    def __init__(self, name: str, folder: Path, neighbours: Mapping[str, Distribution]) -> None:
        self.name = name
        self.folder = folder
        self._neighbours = neighbours
        self._reader = PathDistribution(folder)

    def read(self, name: str) -> str:
        """Return the text of a file in its `folder`; "" if there is none."""
        try:
            return self._reader.read_text(name) or ""
        except UnicodeDecodeError:
            return (self.folder / name).read_text("utf-8", "replace")

    # What it says about itself.

    @cached_property
    def metadata_text(self) -> str:
        """Its METADATA. Old installers write it as PKG-INFO, or as the only file."""
        text = self.read("METADATA") or self.read("PKG-INFO") or self.read("")
        return text or f"Metadata-Version: 2.1\nName: {self.name}\nVersion: 0\n"

    @cached_property
    def metadata(self) -> wheel_files.Metadata:
        """Its METADATA, parsed."""
        return wheel_files.Metadata(self.metadata_text)

    @property
    def version(self) -> str:
        """Its version."""
        return self.metadata.version

    @cached_property
    def requirements(self) -> list[Requirement]:
        """Its dependencies on any platform and with any extra."""
        if self.folder.suffix == ".egg-info":  # they are in another file
            return wheel_files.parsed(self._reader.requires or ())
        return self.metadata.requirements

    @property
    def entry_points(self) -> EntryPoints:
        """Its plug-ins and commands."""
        return self._reader.entry_points

    @cached_property
    def tags(self) -> frozenset[tags.Tag]:
        """The tags of the wheel that it was installed from; none if that is unknown."""
        lines = re.findall(r"^Tag: (\S+-\S+-\S+)", self.read("WHEEL"), re.MULTILINE)
        return frozenset(tag for line in lines for tag in tags.parse_tag(line))

    @cached_property
    def is_pure(self) -> bool:
        """Whether the same files serve all platforms."""
        if self.tags and not self.is_editable:
            return all(tag.platform == "any" for tag in self.tags)
        return not any(map(is_compiled, self.files))

    # Where it is from.

    @cached_property
    def origin(self) -> dict[str, Any]:
        """Where it was installed from (PEP 610); empty for an index."""
        if self._installer in _DISTRIBUTORS:  # they leave their build folder there
            return {}
        try:
            return dict(json.loads(self.read("direct_url.json") or "{}"))
        except (ValueError, TypeError):
            return {}

    @property
    def address(self) -> str:
        """The URL from which pip installs it again; "" if it is from an index."""
        url = self.origin.get("url", "")
        repository = self.origin.get("vcs_info")
        if isinstance(repository, dict):
            return f"{repository.get('vcs')}+{url}@{repository.get('commit_id')}"
        return str(url)

    @property
    def is_own_project(self) -> bool:
        """Whether it was installed from a folder, as by `pip install .`."""
        return "dir_info" in self.origin

    @property
    def is_editable(self) -> bool:
        """Whether its modules are still in the user's folders."""
        folder = self.origin.get("dir_info")
        return isinstance(folder, dict) and bool(folder.get("editable"))

    @property
    def is_rebuilt(self) -> bool:
        """Whether a Linux distribution, conda or a cluster's administrator has built it for this computer."""
        if self.origin:
            return False
        has_local_tag = any(tag.platform.startswith("linux_") for tag in self.tags)
        return has_local_tag or self._installer in _DISTRIBUTORS or not self._record

    @property
    def is_seed(self) -> bool:
        """Whether a new environment may have come with it.

        Debian patches these wheels. That may leave their RECORD wrong, so that files look `edited`.
        """
        return self.name in _SEEDS and not self.origin

    @property
    def _installer(self) -> str:
        return self.read("INSTALLER").strip()

    # Its modules. These answers need no access to its files.

    @cached_property
    def _record(self) -> str:
        return self.read("RECORD")

    @cached_property
    def _listing(self) -> str:
        """The paths of its files, each after a line feed. Without a RECORD, only its top folders."""
        if self._record:
            return "\n" + self._record
        return "".join(f"\n{top}/" for top in self._declared_tops)

    @property
    def _declared_tops(self) -> list[str]:
        return self.read("top_level.txt").split() or [self.folder.stem.partition("-")[0]]

    @cached_property
    def tops(self) -> set[str]:
        """The names of its top-level modules."""
        return record_file.top_level_modules(self._listing)

    @property
    def lists_all_files(self) -> bool:
        """Whether its RECORD has all that was installed. It lacks what distributors add."""
        return bool(self._record) and not self.is_editable and self._installer not in _DISTRIBUTORS

    def lists(self, name: str) -> bool:
        """Return whether its RECORD has a file below site-packages."""
        return f"\n{name}," in self._listing or f'\n"{name}",' in self._listing

    def provides(self, module: str) -> bool:
        """Return whether it has this module, or a part of this namespace package."""
        for folder in self._import_folders:
            start = f"\n{folder}{module.replace('.', '/')}"
            # The plain search is much faster, and mostly fails.
            if start in self._listing and re.search(
                re.escape(start) + r"(/|\.(py|[\w.-]*(so|pyd)),)", self._listing
            ):
                return True
        return False

    @cached_property
    def _import_folders(self) -> list[str]:
        """The beginnings of its modules' paths: a .pth file may add folders, as pywin32's does."""
        site = f"{self.folder.parent}{os.sep}"
        below = [entry.removeprefix(site) for entry in map(str, sys.path) if entry.startswith(site)]
        return ["", *(f"{Path(folder).as_posix()}/" for folder in below)]

    @property
    def recorded_size(self) -> int:
        """The bytes of its files when they were installed."""
        return sum(map(int, re.findall(r",(\d+)\r?$", self._listing, re.MULTILINE)))

    # Its files. These raise StorageError.

    @cached_property
    def files(self) -> dict[str, File]:
        """Its files by `wheel_files.installed_name`, without metadata, bytecode and generated commands."""
        return {name: file for name, file in self._present.items() if name not in self._overwritten}

    @cached_property
    def digest(self) -> str:
        """A hash that changes with any of its files, and with its metadata."""
        lines = [f"{name} {file.sha256}" for name, file in sorted(self.files.items())]
        text = "\n".join([self.metadata_text, self.read("entry_points.txt"), *lines])
        return cache.digest([text.encode("utf-8", "surrogatepass")])

    @property
    def edited(self) -> list[str]:
        """The names of its files that have changed since they were installed."""
        return [name for name in self._differing if name not in self._overwritten]

    @property
    def has_edited_script(self) -> bool:
        """Whether one of its scripts has changed since it was installed."""
        return any(name.startswith(wheel_files.SCRIPTS) for name in self.edited)

    @property
    def overwritten_by(self) -> set[str]:
        """The distributions that have replaced some of its modules, as the variants of OpenCV do."""
        return {
            other
            for name, other in self._overwritten.items()
            if name.partition("/")[0] in self.tops - STRAY_FOLDERS
        }

    def require_unchanged(self) -> None:
        """Raise StorageError if a file has been written since `files` was read."""
        for file in self.files.values():
            if _stamp(file.path) != self._stamps[file.path]:
                raise ChangedError(f"{file.path} has changed while it was packed.")

    @cached_property
    def _recorded(self) -> dict[str, str]:
        return wheel_files.recorded_hashes(self._record)

    @cached_property
    def _installed_hashes(self) -> dict[str, str]:
        """The hashes in its RECORD, by the names of `files`."""
        hashes = dict(self._recorded)
        for entry, sha256 in self._recorded.items():
            if entry.startswith("../"):
                for name, _ in _outside_site_packages(str(self.folder.parent), entry, set()):
                    hashes[name] = sha256
        return hashes

    @cached_property
    def _differing(self) -> list[str]:
        return [
            name
            for name, file in self._present.items()
            if self._installed_hashes.get(name, "") not in ("", file.sha256)
        ]

    @cached_property
    def _overwritten(self) -> dict[str, str]:
        """The name of the distribution that has installed its own file over ours, by the file's name."""
        owners = {}
        for name in self._differing:
            for other in self._neighbours.values():
                if other.lists(name) and other._recorded.get(name) == self._present[name].sha256:
                    owners[name] = other.name
        return owners

    @cached_property
    def _paths(self) -> dict[str, str]:
        """The path of each file that it may have, by name."""
        if self.is_editable or not self._record:
            return dict(_walk(self._top_paths()))
        site = str(self.folder.parent)
        commands = {entry.name for entry in self.entry_points if entry.group.endswith("_scripts")}
        paths: dict[str, str] = {}
        for entry in self._recorded:
            if entry.startswith("../"):
                paths.update(_outside_site_packages(site, entry, commands))
            elif not entry.startswith(f"{self.folder.name}/") and _is_source(entry):
                paths[entry] = f"{site}/{entry}"
        return paths

    def _top_paths(self) -> Iterator[Path]:
        """Yield its top-level packages and modules, if no RECORD lists them."""
        folders = [str(self.folder.parent)]
        names = self._declared_tops
        if self.is_editable:  # a .pth file names the folder with its modules, or starts an importer
            folders = [line for line in self._pth_lines() if Path(line).is_dir()]
            sources = [folder for folder in map(Path, folders) if folder.name == "src"]
            names += [path.stem for folder in sources for path in folder.iterdir()]
        for name in sorted(set(filter(str.isidentifier, names))):
            spec = machinery.PathFinder.find_spec(name, folders)
            if spec is None and self.is_editable:
                with suppress(ImportError, ValueError):
                    spec = util.find_spec(name)
            if spec is not None:
                yield from map(Path, spec.submodule_search_locations or [str(spec.origin)])

    def _pth_lines(self) -> Iterator[str]:
        for entry in self._recorded:
            if entry.endswith(".pth"):
                with suppress(OSError):
                    text = (self.folder.parent / entry).read_text("utf-8", "replace")
                    yield from filter(os.path.isabs, text.splitlines())

    @cached_property
    def _stamps(self) -> dict[str, Stamp | None]:
        return {path: _stamp(path) for path in self._paths.values()}

    @cached_property
    def _present(self) -> dict[str, File]:
        """Hash its files. The hashes are cached for as long as no file's size or times change."""
        stamps = {path: stamp for path, stamp in self._stamps.items() if stamp is not None}
        key = cache.digest(["hashes", ascii(stamps)])
        hashes: dict[str, str] | None = store.recall(key)
        if hashes is None:
            newest = max((stamp.changed for stamp in stamps.values()), default=0)
            is_settled = time.time_ns() - newest > _SETTLED_NS
            with error_context(self.folder, "read"):
                hashes = {path: hashing.sha256(Path(path)) for path in stamps}
            if is_settled:
                with suppress(StorageError):  # a run on this computer needs no cache
                    store.remember(key, hashes)
        return {
            name: File(path, stamps[path].size, hashes[path])
            for name, path in self._paths.items()
            if path in stamps
        }


class ChangedError(StorageError):
    """A distribution is being installed again: a later attempt finds the new one."""


class Stamp(NamedTuple):
    """What differs after a file has been written. Times are nanoseconds."""

    size: int
    modified: int
    changed: int


def _stamp(path: str) -> Stamp | None:
    try:
        status = os.stat(path)  # noqa: PTH116  pathlib takes three times as long, for thousands of files
    except OSError:  # slim installations remove tests
        return None
    if stat.S_ISDIR(status.st_mode):
        return None
    return Stamp(status.st_size, status.st_mtime_ns, max(status.st_mtime_ns, status.st_ctime_ns))


def is_compiled(name: str) -> bool:
    """Return whether a file is an extension module or a shared library."""
    return _COMPILED.search(name) is not None


def _is_source(entry: str) -> bool:
    """Return False for cached bytecode, and for paths that lead anywhere."""
    return "__pycache__/" not in entry and "/../" not in entry and not os.path.isabs(entry)  # noqa: PTH117


def _outside_site_packages(site: str, entry: str, commands: set[str]) -> Iterator[tuple[str, str]]:
    """Yield the name and path of a file such as `../../../share/table.txt`, unless it is generated."""
    below_prefix = re.sub(r"^(\.\./)+", "", entry)
    path = os.path.normpath(f"{site}/{entry}")
    if not Path(path).exists():  # `pip install --target` moves it, and does not correct the RECORD
        path = f"{site}/{below_prefix}"
    folder, _, rest = below_prefix.partition("/")
    if not _is_source(below_prefix) or _CACHED_BYTECODE.search(entry) or folder.lower() == "include":
        return
    if folder not in ("bin", "Scripts"):
        yield wheel_files.DATA + below_prefix, path
    elif rest.removesuffix(".exe") not in commands:
        yield wheel_files.SCRIPTS + rest, path


def _walk(tops: Iterable[Path]) -> Iterator[tuple[str, str]]:
    """Yield the name and path of each file of packages and modules."""
    for top in tops:
        if not top.is_dir():
            yield top.name, str(top)
        for folder, folders, names in os.walk(top, followlinks=True):
            folders[:] = sorted(name for name in folders if name != "__pycache__" and name[0] != ".")
            for name in sorted(names):
                path = Path(folder, name)
                yield path.relative_to(top.parent).as_posix(), str(path)


def installed() -> dict[str, Distribution]:
    """Return all distributions by name; as for `import`, the first one on sys.path counts."""
    return in_folders(map(Path, sys.path))


def in_folders(folders: Iterable[Path]) -> dict[str, Distribution]:
    """Return the distributions of some folders by name; the first one of each name counts."""
    distributions: dict[str, Distribution] = {}
    for folder in folders:
        for path in sorted([*folder.glob("*.dist-info"), *folder.glob("*.egg-info")]):
            # A private last part marks a distributor's variant, as Debian's h5py._debian_h5py_serial.
            name = str(canonicalize_name(path.stem.partition("-")[0].partition("._")[0]))
            if not _is_left_by_build(path):
                distributions.setdefault(name, Distribution(name, path.absolute(), distributions))
    return distributions


def is_satisfied(requirement: Requirement, distribution: Distribution | None) -> bool:
    """Return whether an installed distribution is what a user's requirement asks for."""
    if distribution is None or requirement.url:
        return False
    return not requirement.specifier or requirement.specifier.contains(distribution.version, prereleases=True)


def _is_left_by_build(folder: Path) -> bool:
    """Return whether setuptools has written this `.egg-info` into a project's sources."""
    is_installed = folder.parent.name.endswith("-packages") or "-" in folder.stem
    return folder.suffix == ".egg-info" and not is_installed


def without_metadata(module: str) -> Distribution | None:
    """Return a distribution for a top-level module that was copied into site-packages, or None."""
    spec = machinery.PathFinder.find_spec(module)
    if spec is None or spec.origin is None:
        return None
    place = Path(spec.origin).parent
    site = place.parent if spec.submodule_search_locations else place
    name = str(canonicalize_name(module))
    if name != name.strip("-"):  # a requirement cannot name `_solver` like that
        name = f"{name.strip('-')}-private"
    return Distribution(name, site / f"{module}-0.dist-info", {})
