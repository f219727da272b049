"""What the app version of a platform offers to tasks: its Python, its packages, and support for layers."""

import json
import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import asdict, dataclass, field, replace
from functools import lru_cache
from pathlib import Path
from typing import Any

import pymw_platforms

from pymw_packager.errors import PackagerError

_PAYLOAD = re.compile(r"pymw_python(?P<version>\d+\.\d+(\.\d+)?)")
_WORD = re.compile(r"[\w.+!-]{1,100}", re.ASCII)


@dataclass(frozen=True)
class Target:
    """The app version that the computers of one platform get.

    Attributes:
        platform: BOINC's name.
        python: the version of its Python, such as ``3.11.9``; "" if it uses the volunteer's.
        is_lean: whether that Python lacks modules which packages may need.
        takes_layers: whether its server can send it layers.
        packages: the version of each package in it, by normalized name.
        libraries: the file names of the shared libraries in it; none if they are unknown.
        goes_to_others: whether computers of a wider platform also get its jobs. It is not published.
        download: the bytes that a computer downloads for it; 0 if they are unknown.
    """

    platform: str
    python: str = ""
    is_lean: bool = False
    takes_layers: bool = False
    packages: Mapping[str, str] = field(default_factory=dict)
    libraries: Sequence[str] = ()
    goes_to_others: bool = False
    download: int = field(default=0, compare=False)

    @property
    def minor(self) -> str:
        """The minor version of its Python, such as ``3.11``; "" without one."""
        return ".".join(self.python.split(".")[:2])


def of_this_computer() -> list[Target]:
    """Return the target of tasks that run here, in the worker without an app version."""
    host = pymw_platforms.this_host()
    return [Target(host.name, takes_layers=True)] if host else []


@lru_cache(maxsize=100)
def read(platform: str, launcher: Path, *others: Path) -> Target:
    """Describe an app version by its files; a damaged one offers nothing."""
    from pymw_packager import launcher_config  # noqa: PLC0415  slow to import

    files = {file.name: file for file in others}
    try:
        config = launcher_config.of_launcher(launcher)
        entry, download = config.payload, _download([launcher, *others])
        if entry is None or entry.version is None:
            return Target(platform, takes_layers=True, download=download)
        named = _PAYLOAD.match(entry.name)
        packages, libraries = _contents(files[entry.name], entry.sha256, platform)
    except (PackagerError, OSError, KeyError):
        return Target(platform)
    python = named["version"] if named else entry.version
    is_lean = "_lean_" in entry.name
    return Target(platform, python, is_lean, True, packages, libraries, download=download)


def on_stock_server(version: Path, folders: Iterable[str]) -> tuple[Target, ...]:
    """Describe app versions in `apps/pymw/VERSION`. By that server's URL they take no layers."""
    from pymw_packager import names  # noqa: PLC0415

    targets = []
    for folder in sorted(folders):
        platform = pymw_platforms.load(names.platform_of(folder))
        launcher = version / folder / names.launcher_name(version.name, platform, "")
        target = read(platform.name, launcher, *sorted(launcher.parent.iterdir()))
        targets.append(replace(target, takes_layers=False))
    return tuple(targets)


def as_attended(targets: Iterable[Target], platforms: Collection[str]) -> list[Target]:
    """Describe the versions of a stock server that sends layers, and has computers with these platforms.

    Its scheduler gives a computer the jobs of every platform that the computer can run.
    """
    attended = [each for each in pymw_platforms.all_platforms() if each.name in platforms]
    narrower = {name for each in attended for name in each.also_runs}
    return [replace(each, takes_layers=True, goes_to_others=each.platform in narrower) for each in targets]


def _download(files: Sequence[Path]) -> int:
    """Return the bytes that a client downloads for an app version's files. They are cached, as below."""
    from pymw_packager import cache, gzip_transfer, names  # noqa: PLC0415
    from pymw_packager.layers import store  # noqa: PLC0415

    files = sorted({file for file in files if file.name != names.VERSION_XML and file.suffix != ".sig"})
    key = cache.digest(file.name for file in files) + "-download"  # the worker's name has its hash
    if isinstance(known := store.recall(key), int):
        return known
    nbytes = sum(map(gzip_transfer.size, files))
    with suppress(PackagerError):
        store.remember(key, nbytes)
    return nbytes


def _contents(path: Path, sha256: str, platform: str) -> tuple[Mapping[str, str], Sequence[str]]:
    """Return a payload's packages and libraries. They are cached: each program asks, and it takes seconds."""
    from pymw_packager.layers import store  # noqa: PLC0415

    key = f"{sha256}-contents"
    contents = store.recall(key)
    if contents is None:
        from pymw_packager import earlier_builds, payload  # noqa: PLC0415
        from pymw_packager.executables.missing_libraries import libraries_among  # noqa: PLC0415

        paths = [member.name for member, _ in payload.read(path)]
        libraries = libraries_among(paths, pymw_platforms.load(platform))
        contents = {"packages": earlier_builds.versions_in(paths), "libraries": libraries}
        with suppress(PackagerError):  # a server's user may have no cache
            store.remember(key, contents)
    return contents["packages"], tuple(contents["libraries"])


def as_json(targets: Iterable[Target]) -> dict[str, object]:
    """Return the keys under which a project publishes its targets.

    Libraries and downloads have their own keys, because programs before 2.0 refuse a target with
    other fields, and must still fetch their results.
    """
    entries = [asdict(each) for each in targets]
    libraries, downloads = {}, {}
    for entry in entries:
        del entry["goes_to_others"]
        if names := entry.pop("libraries"):
            libraries[entry["platform"]] = " ".join(names)
        if nbytes := entry.pop("download"):
            downloads[entry["platform"]] = nbytes
    content = {"targets": entries, "libraries": libraries, "downloads": downloads}
    return {key: value for key, value in content.items() if value}


def parse(content: Mapping[str, Any]) -> tuple[Target, ...]:
    """Read the targets among what a project has published as JSON. Raises ValueError."""
    try:
        libraries, downloads = content.get("libraries", {}), content.get("downloads", {})
        targets = tuple(
            Target(
                **entry,
                libraries=tuple(libraries.get(entry.get("platform"), "").split()),
                download=downloads.get(entry.get("platform"), 0),
            )
            for entry in content.get("targets", [])
        )
        for each in targets:
            words = [each.platform, *each.packages.keys(), *each.packages.values()]
            is_version = re.fullmatch(r"(\d\.\d{1,3}(\.\d{1,3})?)?", each.python, re.ASCII)
            is_size = isinstance(each.download, int) and 0 <= each.download < 2**53
            if not is_version or not is_size or not all(map(_WORD.fullmatch, words)):
                raise TypeError(json.dumps(words))
    except (TypeError, AttributeError) as error:
        raise ValueError("has targets that do not describe app versions") from error
    return targets
