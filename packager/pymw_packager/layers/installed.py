"""Finds the distributions that provide a task's imports in this Python, and the versions that they have."""

import json
import re
import sys
import zipfile
from collections.abc import Collection, Iterable, Iterator, Sequence
from functools import cached_property
from importlib import metadata
from pathlib import Path
from urllib.parse import urlparse
from urllib.request import url2pathname

from packaging.requirements import InvalidRequirement, Requirement
from packaging.utils import canonicalize_name

from pymw_packager.errors import UsageError
from pymw_packager.files import sha256_of
from pymw_packager.layers import store
from pymw_packager.layers.wanted import NO_LICENCE, NOT_PUBLIC, Wanted, is_open

_PYMW = "pymw-boinc"
# Extras for a package's developers: that pytest is loaded does not make it a plug-in of scipy.
_FOR_DEVELOPERS = re.compile(r"test|dev|doc|lint|typ|build|bench|example|check|cover|all|complete|full")
_EXTRA = re.compile(r"""extra\s*==\s*["']([^"']+)""")
_WRITTEN_BY_INSTALLERS = ("INSTALLER", "REQUESTED", "direct_url.json", "uv_cache.json", "uv_build.json")


class Package:
    """An installed distribution. Its files are read only when needed: an environment may have hundreds."""

    def __init__(self, name: str, distribution: metadata.Distribution) -> None:
        self.name = name
        self.distribution = distribution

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
        start = "\n" + module.replace(".", "/")
        if start not in self._paths:
            return False
        return f"{start}/" in self._paths or bool(re.search(rf"{start}\.(py|[\w.-]*(so|pyd)),", self._paths))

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
        if (self.distribution.read_text("INSTALLER") or "").strip() == "conda":
            return {}
        try:
            return dict(json.loads(self.distribution.read_text("direct_url.json") or "{}"))
        except (ValueError, TypeError):
            return {}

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
            packages.setdefault(name, Package(name, metadata.PathDistribution(path)))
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
    everything = _installed()
    packages = {name: each for name, each in everything.items() if not each.is_editable}
    own = _closure(everything, [Requirement(_PYMW)])
    named = {str(canonicalize_name(request.name)): request for request in map(_requirement, requests)}
    roots = {name: Requirement(name) for name, each in packages.items() if any(map(each.provides, modules))}
    roots.pop(_PYMW, None)
    roots |= named
    while plugins := _plugins(packages, _closure(packages, roots.values()), own):
        roots |= {name: Requirement(name) for name in plugins}
    # Other versions than the program's are the user's explicit wish.
    free = {name for name, request in named.items() if request.specifier or request.url}
    closure = _closure(packages, [request for name, request in roots.items() if name not in free])
    versions = {name: packages[name].distribution.version for name in sorted(closure - free)}
    direct = {name for name in versions if packages[name].origin}
    allowed = named.keys() | {name for name in direct if "dir_info" in packages[name].origin}
    withheld = dict.fromkeys(direct - allowed, NOT_PUBLIC)
    withheld |= {
        name: NO_LICENCE for name in roots.keys() - allowed if not is_open(packages[name].distribution)
    }
    arguments = []
    for name in sorted((roots.keys() | direct) - withheld.keys()):
        request = roots.get(name) or Requirement(name)
        extras = f"[{','.join(sorted(request.extras))}]" if request.extras else ""
        if name in direct:
            arguments.append(f"{_as_wheel(packages[name])}{extras}")
        elif name in versions:
            arguments.append(
                f"{name}{extras}=={versions[name]}" + (f"; {request.marker}" if request.marker else "")
            )
        else:
            arguments.append(str(request))
    is_fixed = all(name in versions for name in named)
    return Wanted(
        tuple(arguments), versions, frozenset(roots), frozenset(allowed), withheld, "" if is_fixed else None
    )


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
                pending += [needed for of, needed in packages[name].requirements if of == extra]
    return {name for name, _ in seen}


def _plugins(packages: dict[str, Package], closure: set[str], own: set[str]) -> set[str]:
    """Return further packages that the program has loaded, and that those of a closure may load themselves.

    These are their optional dependencies, and packages with an entry point for them. own: PyMW's
    dependencies, which are loaded anyway.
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


def _extended_by(package: Package) -> Iterator[str]:
    """Yield the first words of its groups of entry points: `xarray` for `xarray.backends`."""
    for group in re.findall(
        r"^\[(\w+)", package.distribution.read_text("entry_points.txt") or "", re.MULTILINE
    ):
        yield from (group, group.partition("_")[0])


def _as_wheel(package: Package) -> Path:
    """Pack the installed files of a distribution that no index has; its sources may have changed since."""
    distribution = package.distribution
    tags = re.findall(r"^Tag: (\S+)", distribution.read_text("WHEEL") or "", re.MULTILINE) or ["py3-none-any"]
    with store.new_file() as file:
        with zipfile.ZipFile(file, "w") as archive:
            for member in sorted(distribution.files or ()):
                path = Path(str(member.locate()))
                is_own = member.parent.suffix != ".dist-info" or member.name not in _WRITTEN_BY_INSTALLERS
                if is_own and member.parts[0] != ".." and member.suffix != ".pyc" and path.is_file():
                    info = zipfile.ZipInfo(member.as_posix())
                    info.external_attr = (0o100755 if path.stat().st_mode & 0o100 else 0o100644) << 16
                    archive.writestr(info, path.read_bytes())
        name = f"{package.name.replace('-', '_')}-{distribution.version}-{tags[-1]}.whl"
        wheel = store.folder() / sha256_of(file) / name
        wheel.parent.mkdir(exist_ok=True)
        return file.replace(wheel)


def metadata_of_projects(files: Collection[Path]) -> dict[str, bytes]:
    """Return the metadata of the editable projects that have some of these modules, by path beside them."""
    found: dict[str, bytes] = {}
    for package in _installed().values():
        if package.is_editable and package.name != _PYMW:
            folder = Path(url2pathname(urlparse(str(package.origin.get("url"))).path))
            if any(file.is_relative_to(folder) for file in files):
                notes = f"{package.name.replace('-', '_')}-{package.distribution.version}.dist-info"
                texts = {
                    name: package.distribution.read_text(name) for name in ("METADATA", "entry_points.txt")
                }
                found |= {f"{notes}/{name}": text.encode() for name, text in texts.items() if text}
    return found
