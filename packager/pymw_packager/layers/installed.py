"""Finds the distributions that provide a task's imports in this Python, and the versions that they have."""

import base64
import hashlib
import json
import os
import re
import sys
import sysconfig
import zipfile
from collections.abc import Collection, Iterable, Iterator, Sequence, Set
from contextlib import suppress
from dataclasses import replace
from functools import cached_property, partial
from importlib import metadata
from pathlib import Path
from urllib.parse import urlparse
from urllib.request import url2pathname

from packaging.requirements import InvalidRequirement, Requirement
from packaging.utils import canonicalize_name

from pymw_packager.errors import UsageError
from pymw_packager.files import sha256_of
from pymw_packager.layers import conda_meta, importers, store
from pymw_packager.layers.wanted import NO_LICENCE, NOT_PUBLIC, Wanted, is_open
from pymw_packager.names import PYMW

# Bytes of an undeclared plug-in and its dependencies. Larger ones mostly serve the screen, as Qt does.
_MOST_GUESSED = 10_000_000
# Extras for a package's developers: that pytest is loaded does not make it a plug-in of scipy.
_FOR_DEVELOPERS = re.compile(r"test|dev|doc|lint|typ|build|bench|example|check|cover|all|complete|full")
_EXTRA = re.compile(r"""extra\s*==\s*["']([^"']+)""")
_HASHED_MODULE = re.compile(r"\n(\w[^,\n]*\.py),sha256=([\w-]{43})=?,")  # a line of RECORD
_WRITTEN_BY_INSTALLERS = ("INSTALLER", "REQUESTED", "direct_url.json", "uv_cache.json", "uv_build.json")


class Package:
    """An installed distribution. Its files are read only when needed: an environment may have hundreds."""

    def __init__(self, name: str, folder: Path) -> None:
        self.name = name
        self.folder = folder
        self.distribution = metadata.PathDistribution(folder)

    @cached_property
    def _paths(self) -> str:
        """The paths of its files, each after a line feed; Debian's and conda's may only list top folders."""
        read = self.distribution.read_text
        return "\n" + (
            read("RECORD") or "".join(f"{top}/\n" for top in (read("top_level.txt") or self.name).split())
        )

    @cached_property
    def tops(self) -> set[str]:
        """The names of its top-level modules."""
        return set(re.findall(r"\n(\w+)(?:/|\.py,|\.[\w.-]*(?:so|pyd),)", self._paths)) - {"__pycache__"}

    def provides(self, module: str) -> bool:
        """Return whether it has this module, or a part of this namespace package."""
        starts = [f"\n{folder}{module.replace('.', '/')}" for folder in self._folders]
        ending = r"(/|\.(py|[\w.-]*(so|pyd)),)"
        return any(re.search(re.escape(one) + ending, self._paths) for one in starts if one in self._paths)

    @cached_property
    def _folders(self) -> list[str]:
        """The beginnings of its modules' paths: a .pth file may add folders, as pywin32's does."""
        site = os.path.join(self.folder.parent, "")  # noqa: PTH118  it ends with a separator
        below = [entry.removeprefix(site) for entry in map(str, sys.path) if entry.startswith(site)]
        return ["", *(f"{Path(folder).as_posix()}/" for folder in below)]

    @property
    def size(self) -> int:
        """The bytes of its files."""
        return sum(map(int, re.findall(r",(\d+)\r?$", self._paths, re.MULTILINE)))

    @cached_property
    def requirements(self) -> list[tuple[str, Requirement]]:
        """Its dependencies on any platform, each with the extra that it belongs to, or ""."""
        found = []
        for text in self.distribution.requires or ():
            try:
                requirement = Requirement(text)
            except InvalidRequirement:
                continue
            found += [(str(canonicalize_name(extra)), requirement) for extra in _EXTRA.findall(text) or [""]]
        return found

    @cached_property
    def origin(self) -> dict[str, object]:
        """Where it was installed from (PEP 610); empty for an index. Conda leaves its build folder there."""
        if self._is_from_conda:
            return {}
        try:
            return dict(json.loads(self.distribution.read_text("direct_url.json") or "{}"))
        except (ValueError, TypeError):
            return {}

    @property
    def address(self) -> str:
        """The URL from which pip installs it again; "" if it is from an index."""
        url, repository = self.origin.get("url", ""), self.origin.get("vcs_info")
        if isinstance(repository, dict):
            return f"{repository.get('vcs')}+{url}@{repository.get('commit_id')}"
        return str(url)

    @property
    def _is_from_conda(self) -> bool:
        return (self.distribution.read_text("INSTALLER") or "").strip() == "conda"

    @cached_property
    def edited(self) -> str:
        """The path of a module that differs from what was installed, or "". Conda changes some itself."""
        for path, digest in () if self._is_from_conda else _HASHED_MODULE.findall(self._paths):
            with suppress(OSError), open(f"{self.folder.parent}/{path}", "rb") as file:  # noqa: PTH123  faster
                if base64.urlsafe_b64encode(hashlib.sha256(file.read()).digest()).decode()[:43] != digest:
                    return str(path)
        return ""

    @property
    def tag(self) -> str:
        """The tag of its wheel, such as ``py3-none-any``."""
        tags = re.findall(r"^Tag: (\S+)", self.distribution.read_text("WHEEL") or "", re.MULTILINE)
        return str(tags[-1]) if tags else "py3-none-any"

    @property
    def is_editable(self) -> bool:
        """Whether its modules are in the user's folders; then they travel in the code bundle."""
        folder = self.origin.get("dir_info")
        return isinstance(folder, dict) and bool(folder.get("editable"))


def _installed() -> dict[str, Package]:
    """Return all distributions by name; as for `import`, the first one on sys.path counts."""
    packages: dict[str, Package] = {}
    for folder in map(Path, sys.path):
        for path in sorted([*folder.glob("*.dist-info"), *folder.glob("*.egg-info")]):
            name = str(canonicalize_name(path.stem.partition("-")[0]))
            packages.setdefault(name, Package(name, path))
    return packages


def find(modules: Collection[str], requests: Sequence[str]) -> Wanted:
    """Return the packages for a task, at the versions that this program has.

    Args:
        modules: the installed modules that the task may import.
        requests: more packages, as the user has named them.

    Raises:
        UsageError: one of these is not a requirement.
        StorageError: the cache cannot be written.
    """
    needs = _Needs(modules, requests, guesses=True)
    if not needs.has_guessed:
        return needs.wanted()
    # A guess must not cost a platform its tasks.
    return needs.wanted().or_else(lambda: _Needs(modules, requests, guesses=False).wanted())


class _Needs:
    """The installed packages that a task needs, and the ways to get them for another computer.

    With `guesses`, they include the small ones that these have loaded without declaring it.
    """

    def __init__(self, modules: Collection[str], requests: Sequence[str], guesses: bool) -> None:
        everything = _installed()
        self._packages = packages = {name: each for name, each in everything.items() if not each.is_editable}
        self._named = {str(canonicalize_name(one.name)): one for one in map(_requirement, requests)}
        providers = {one: [name for name in packages if packages[name].provides(one)] for one in modules}
        self._unlisted = [module for module, names in providers.items() if not names]
        roots = {name: Requirement(name) for names in providers.values() for name in names if name != PYMW}
        roots |= self._named
        own = _closure(everything, [Requirement(PYMW)])
        self.has_guessed = False
        while True:
            closure = _closure(packages, roots.values())
            plugins = _plugins(packages, closure, own)
            if not plugins and guesses and (plugins := _undeclared(packages, closure, own)):
                self.has_guessed = True
            if not plugins:
                break
            roots |= {name: Requirement(name) for name in plugins}
        self._roots = roots
        # Other versions than the program's are the user's explicit wish.
        self._free = {name for name, request in self._named.items() if request.specifier or request.url}
        closure = _closure(packages, [request for name, request in roots.items() if name not in self._free])
        self._versions = {name: packages[name].distribution.version for name in sorted(closure - self._free)}

    def wanted(self) -> Wanted:
        """Return them from where this Python has them."""
        return self.from_conda() or self.from_pip()

    def from_conda(self) -> Wanted | None:
        """Take from conda-forge what conda has installed, and the rest from pip; None if that is all."""
        records = conda_meta.records()
        # A folder's name has the version, so a package that pip has replaced is no longer conda's.
        owners = {
            name: record
            for name in self._versions
            for record in records.values()
            if record.has(self._packages[name].folder.name)
        }
        # Programs, and modules without metadata for pip.
        paths = [module.replace(".", "/") for module in self._unlisted]
        names = self._named.keys() - self._free - self._versions.keys()
        others = {
            name: record
            for record in records.values()
            if (name := str(canonicalize_name(record.name))) in names or any(map(record.has, paths))
        }
        roots = {*others.values(), *(owners[name] for name in owners.keys() & self._roots.keys())}
        roots |= set(owners.values()) - conda_meta.closure(records, roots)  # what pip's packages need
        if not roots:
            return None
        # Compiled libraries have other names and versions on other systems: conda chooses them.
        pinned = [record for record in conda_meta.closure(records, roots) - roots if record.paths]
        needed = {
            canonicalize_name(one.name) for name in owners for _, one in self._packages[name].requirements
        }
        wanted = self.from_pip(owners.keys() | others.keys(), more=self._versions.keys() & needed)
        return replace(
            wanted,
            versions={**wanted.versions, **{name: record.version for name, record in others.items()}},
            roots=wanted.roots | others.keys(),
            conda=tuple(sorted(record.pin for record in roots)),
            conda_pins=tuple(sorted(record.pin for record in pinned)),
            instead=None if others else self.from_pip,
        )

    def from_pip(
        self, without: Set[str] = frozenset(), more: Set[str] = frozenset(), copied: Set[str] = frozenset()
    ) -> Wanted:
        """Take packages from pip's indexes, or as they are installed if they came from elsewhere.

        Args:
            without: packages that pip need not get.
            more: dependencies that it must get, although none of its own packages may need them.
            copied: packages that are taken as they are installed in any case.
        """
        packages, named = self._packages, self._named.keys() - without
        roots, installed = (self._roots.keys() | more) - without, self._versions.keys() - without
        edited = {name: file for name in installed if (file := packages[name].edited)}
        copied |= {name for name in installed if packages[name].origin} | (named & edited.keys())
        allowed = named | {name for name in copied if "dir_info" in packages[name].origin}
        withheld = dict.fromkeys(copied - allowed, NOT_PUBLIC)
        withheld |= {name: NO_LICENCE for name in roots - allowed if not is_open(packages[name].distribution)}
        # A package from `pip install --index-url …` has no trace of that index.
        spare = {name for name in (named & installed) - copied if packages[name].tag.endswith("-any")}
        addresses = {name: f"{name} @ {url}" for name in installed if (url := packages[name].address)}
        return Wanted(
            tuple(
                self._argument(name, name in copied) for name in sorted((roots | copied) - withheld.keys())
            ),
            self._versions,
            frozenset(self._roots),
            frozenset(allowed),
            withheld,
            key="" if named <= installed else None,
            edited={name: file for name, file in edited.items() if name not in copied},
            to_build={name: self._argument(name, False) for name in self._roots} | addresses,
            instead=partial(self.from_pip, without, more, copied | spare) if spare else None,
        )

    def _argument(self, name: str, is_copied: bool) -> str:
        """Return pip's argument that requests a package."""
        request = self._roots.get(name) or Requirement(name)
        extras = f"[{','.join(sorted(request.extras))}]" if request.extras else ""
        if is_copied:
            return f"{_as_wheel(self._packages[name])}{extras}"
        if name not in self._versions:
            return str(request)
        return f"{name}{extras}=={self._versions[name]}" + (f"; {request.marker}" if request.marker else "")


def _requirement(text: str) -> Requirement:
    try:
        return Requirement(text)
    except InvalidRequirement as error:
        raise UsageError(
            f'packages holds {text!r}: write a name such as "netCDF4" or "numba==0.61".'
        ) from error


def _closure(packages: dict[str, Package], requirements: Iterable[Requirement]) -> set[str]:
    """Return the names of the installed ones among requirements and their dependencies on any platform."""
    pending, seen = list(requirements), set[tuple[str, str]]()
    while pending:
        requirement = pending.pop()
        name = str(canonicalize_name(requirement.name))
        for extra in ["", *map(canonicalize_name, requirement.extras)] if name in packages else ():
            if (name, extra) not in seen:
                seen.add((name, extra))
                needs = [needed for of, needed in packages[name].requirements if of == extra]
                pending += [needed for needed in needs if canonicalize_name(needed.name) != PYMW]
    return {name for name, _ in seen}


def _plugins(packages: dict[str, Package], closure: set[str], own: set[str]) -> set[str]:
    """Return further packages that the program has loaded, and that those of a closure may load themselves.

    These are their optional dependencies, and packages with an entry point for them. PyMW's dependencies
    (`own`) don't count, as they are loaded anyway.
    """
    optional = {
        canonicalize_name(requirement.name)
        for name in closure
        for extra, requirement in packages[name].requirements
        if not _FOR_DEVELOPERS.match(extra)
    }
    hosts = {top for name in closure for top in packages[name].tops}
    return {
        name
        for name, each in packages.items()
        if name not in closure and name not in own
        if name in optional or not hosts.isdisjoint(_extended_by(each))
        if not each.tops.isdisjoint(sys.modules)
    }


def _undeclared(packages: dict[str, Package], closure: set[str], own: set[str]) -> set[str]:
    """Return further small packages that those of a closure have loaded."""
    hosts = {top for name in closure for top in packages[name].tops}
    loaded = importers.loaded_by(hosts) - hosts - sys.stdlib_module_names - {"__main__"}
    names = [name for name in packages.keys() - closure - own if any(map(packages[name].provides, loaded))]
    return {
        name
        for name in names
        if sum(packages[one].size for one in _closure(packages, [Requirement(name)]) - closure)
        <= _MOST_GUESSED
    }


def _extended_by(package: Package) -> Iterator[str]:
    """Yield the packages that its entry points may be for."""
    text = package.distribution.read_text("entry_points.txt") or ""
    for group in re.findall(r"^\[(\w+)", text, re.MULTILINE):
        yield from _hosts(group)


def _hosts(group: str) -> tuple[str, str]:
    """Return the packages that a group of entry points may belong to: `xarray` for `xarray.backends`."""
    first = group.partition(".")[0]
    return first, first.partition("_")[0]


def preferred(stated: Sequence[Requirement]) -> tuple[dict[str, str], list[str]]:
    """Return what this Python has of stated packages and their dependencies.

    That is nothing if it has other versions than the stated ones: the program runs in another environment.

    Returns:
        The versions of those from an index, by name; and the wheels of the user's projects among them.
    """
    packages = _installed()
    for one in stated:
        package = packages.get(canonicalize_name(one.name))
        if package and not one.specifier.contains(package.distribution.version, prereleases=True):
            return {}, []
    names = _closure(packages, stated) - {canonicalize_name(one.name) for one in stated if one.url}
    found = [packages[name] for name in sorted(names)]
    projects = [package for package in found if "dir_info" in package.origin]
    # The modules of an editable project travel only if the user's code imports them.
    of_projects = [one for project in projects for _, one in project.requirements]
    direct = {canonicalize_name(one.name) for one in (*stated, *of_projects)}
    return (
        {package.name: package.distribution.version for package in found if not package.origin},
        [str(_as_wheel(project)) for project in projects if project.name in direct],
    )


def _as_wheel(package: Package) -> Path:
    """Pack the installed files of a distribution that no index has; its sources may have changed since."""
    stem = f"{package.name.replace('-', '_')}-{package.distribution.version}"
    with store.new_file() as file:
        with zipfile.ZipFile(file, "w") as archive:
            for member, path in sorted(_members(package, stem)):
                info = zipfile.ZipInfo(member)
                info.external_attr = (0o100755 if path.stat().st_mode & 0o100 else 0o100644) << 16
                archive.writestr(info, path.read_bytes())
        wheel = store.folder() / sha256_of(file) / f"{stem}-{package.tag}.whl"
        wheel.parent.mkdir(exist_ok=True)
        return file.replace(wheel)


def _members(package: Package, stem: str) -> Iterator[tuple[str, Path]]:
    """Yield the files for a package's wheel, with their names there. An editable one has only metadata."""
    prefix, scripts = (Path(sysconfig.get_path(name)).resolve() for name in ("data", "scripts"))
    for member in package.distribution.files or ():
        path, is_note = Path(str(member.locate())), member.parts[0].endswith(".dist-info")
        is_left_out = member.name in _WRITTEN_BY_INSTALLERS if is_note else package.is_editable
        if is_left_out or member.suffix == ".pyc" or not path.is_file():
            continue
        real = path.parent.resolve() / path.name
        if member.parts[0] != "..":
            yield member.as_posix(), path
        elif real.is_relative_to(prefix) and not real.is_relative_to(scripts):
            yield f"{stem}.data/data/{real.relative_to(prefix).as_posix()}", path


def entry_modules(code: bytes, hosts: Set[str]) -> set[str]:
    """Return the modules of the entry points that a task may load, and that `find` would miss.

    These are all in the groups that its code names, and editable projects' loaded ones for its packages.

    Args:
        code: the task's code bundle.
        hosts: the top-level names of the installed modules that it imports.
    """
    reads_them = b"entry_points" in code
    return {
        one.module
        for package in _installed().values()
        if reads_them or package.is_editable
        for one in package.distribution.entry_points
        if not one.group.endswith("_scripts")
        if (reads_them and one.group.encode() in code)
        or (package.is_editable and one.module in sys.modules and not hosts.isdisjoint(_hosts(one.group)))
    }


def metadata_of_projects(files: Collection[Path]) -> dict[str, bytes]:
    """Return the metadata of the editable projects that have some of these modules, by path beside them."""
    found: dict[str, bytes] = {}
    for package in _installed().values():
        if package.is_editable and package.name != PYMW:
            folder = Path(url2pathname(urlparse(str(package.origin.get("url"))).path))
            if any(file.is_relative_to(folder) for file in files):
                notes = f"{package.name.replace('-', '_')}-{package.distribution.version}.dist-info"
                texts = {
                    name: package.distribution.read_text(name) for name in ("METADATA", "entry_points.txt")
                }
                found |= {f"{notes}/{name}": text.encode() for name, text in texts.items() if text}
    return found
