"""The features that a project offers to programs, such as its task keys and its Pythons.

`pymw_setup` writes them to html/user/pymw.json. The file is public (URL/pymw.json): it tells a program on
another computer whose signatures volunteers accept.
"""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING

from pymw_packager import releases
from pymw_packager.layers import targets
from pymw_packager.layers.targets import Target
from pymw_worker.errors import FormatError
from pymw_worker.formats import bundle
from pymw_worker.formats.bundle import check_python

from pymw.boinc.protocol.job_defaults import MOST_CORES
from pymw.boinc.protocol.project_releases import parse_app_releases
from pymw.errors import ProjectError
from pymw.system import files

FORMAT = 1
ANY_CORES = 0
_COMMONEST_PLATFORM = "x86_64-pc-linux-gnu"
# Without these keys, a program before 2.0 would blame the project's age, or not fetch its tasks' files.
_FOR_EARLIER_PROGRAMS = {"output_files": True, "shared_disk": True}
_KEY = re.compile("[0-9a-f]{64}")


if TYPE_CHECKING:  # slow to import
    from pymw_packager.launcher_config import LauncherConfig


@dataclass(frozen=True, order=True)
class Pythons:
    """The Pythons that an app version runs tasks with.

    Attributes:
        embedded: minor version of the one that it contains; "" if it contains none.
        found: versions that it uses if volunteers have installed them, such as "2.5-".
    """

    embedded: str
    found: str

    @classmethod
    def of(cls, config: LauncherConfig) -> Pythons:
        """Return the Pythons that a launcher's configuration names."""
        embedded = (config.payload and config.payload.version) or ""
        return cls(embedded, f"{config.python_min}-{config.python_max or ''}")


@dataclass(frozen=True)
class Shortage:
    """No app version has a Python for a function.

    Attributes:
        certain: whether volunteers' own Pythons cannot run it either.
        text: the problem and its remedy, for the program's user.
    """

    certain: bool
    text: str


def shortage(
    function: str,
    needed: str,
    is_source: bool,
    pythons: Sequence[Pythons],
    get_targets: Callable[[], Sequence[Target]] = tuple,
) -> Shortage | None:
    """Return what prevents a function from running; None if nothing does, or without any app version.

    Args:
        function: its name.
        needed: the versions under which it runs, such as "3.12".
        is_source: whether it is sent as source.
        pythons: of the app versions that volunteers get.
        get_targets: returns these app versions, for the remedy; it may ask the server.
    """
    brought = sorted({each.embedded for each in pythons if each.embedded}, key=_number)
    if not pythons or any(bundle.accepts(needed, _number(version)) for version in brought):
        return None
    certain = not any(_overlap(needed, each.found) for each in pythons)
    if not brought and not certain:  # these app versions were built to use the volunteers' own Pythons
        return None
    cure = _cure(needed, [target.platform for target in get_targets()])
    if not is_source:
        cure += ", or send the function's source with portable=True"
    has = f"bring Python {' and '.join(brought)}" if brought else "bring no Python"
    who = "no volunteer can run it" if certain else "only volunteers who have installed one can run it"
    problem = f"{function} needs Python {needed}, and the project's app versions {has}"
    return Shortage(certain, f"{problem}: {who}. {cure}")


def _cure(needed: str, platforms: Sequence[str]) -> str:
    """Return how these platforms get one of the needed Pythons."""
    from pymw_packager.interpreters import offer  # noqa: PLC0415  slow to import

    platforms = platforms or [_COMMONEST_PLATFORM]
    suitable = (minor for minor in offer.minors(platforms[0]) if bundle.accepts(needed, _number(minor)))
    minor = next(suitable, "{}.{}".format(*bundle.check_python(needed)[0]))
    build = f"To change that, build app versions with pymw-package and its option --python-version {minor}"
    return offer.obstacle(platforms, minor) or build


def _number(version: str) -> tuple[int, ...]:
    return tuple(int(part) for part in version.split("."))


def _overlap(one: str, other: str) -> bool:
    (oldest, newest), (other_oldest, other_newest) = bundle.check_python(one), bundle.check_python(other)
    return (newest is None or other_oldest <= newest) and (other_newest is None or oldest <= other_newest)


@dataclass(frozen=True)
class Facts:
    """The features that a project offers to programs.

    Attributes:
        app: name of the application.
        task_keys: public keys that volunteers trust, 64 hexadecimal digits each. If there are none, they run
            unsigned tasks.
        min_quorum: results that must agree by default.
        agreements: what it offers besides equal results: CLOSE, ALIKE or FUNCTION (tasks/agreement.py).
        pythons: those of the volunteers' app versions; empty if the project does not report them.
        cores: of each task; ANY_CORES if programs choose.
        runtimes: where tasks may run; "" is a normal Python.
        targets: the app versions that its computers get.
        gpus: the values that the option gpu may have; "" is no card.
        gpu_memory: bytes that each task's card has at least; None if programs choose.
        layer_apps: a stock server's applications for single platforms, which send layers (layer_list.py).
        release: of the server's PyMW.
        app_releases, renewing: as `app_versions` and `renewing` of ProjectReleases.
    """

    app: str
    task_keys: tuple[str, ...]
    min_quorum: int
    agreements: tuple[str, ...] = ()
    pythons: tuple[Pythons, ...] = ()
    cores: int = 1
    runtimes: tuple[str, ...] = ("",)
    targets: tuple[Target, ...] = ()
    gpus: tuple[str, ...] = ("",)
    gpu_memory: int | None = None
    layer_apps: tuple[str, ...] = ()
    release: releases.Release = releases.CURRENT
    app_releases: Mapping[str, releases.Release] = field(default_factory=dict)
    renewing: tuple[str, ...] = ()

    @property
    def gpu(self) -> str:
        """Return the kind of card that a stock project's computers must have for the option gpu, or ""."""
        return next(filter(None, self.gpus), "")

    def text(self) -> str:
        """Return the content of the file."""
        content = {"format": FORMAT, **_FOR_EARLIER_PROGRAMS, **asdict(self), "release": str(self.release)}
        content["app_releases"] = {folder: str(release) for folder, release in self.app_releases.items()}
        usual = {"pythons": (), "cores": 1, "runtimes": ("",), "gpus": ("",), "gpu_memory": None}
        usual |= {"layer_apps": (), "renewing": ()}
        for name, value in usual.items():
            if content[name] == value:
                del content[name]
        del content["targets"]
        content |= targets.as_json(self.targets)
        return json.dumps(content, indent=2) + "\n"

    @property
    def trust_options(self) -> tuple[str, ...]:
        """The options with which `pymw_setup --upgrade` trusts the same tasks as now."""
        return () if self.task_keys else ("--unsigned",)

    def write(self, path: Path) -> None:
        """Write the file. Raises ProjectError."""
        with files.error_context(path, "written"):
            files.write_durably(path, self.text().encode("ascii"), files.PUBLIC)


def read(path: Path) -> Facts:
    """Read the file. Raises ProjectError."""
    try:
        with files.error_context(path, "read"):
            if not path.exists():
                raise ProjectError(
                    f"there is no {path}: run `pymw_setup -p pymw_tasks` in this project first"
                )
            return parse(path.read_bytes())
    except ValueError as error:
        raise ProjectError(f"{path} {error}: run pymw_setup --upgrade again") from error


def parse(data: bytes) -> Facts:
    """Read the file's content. Raises ValueError with a message that continues a sentence about the file."""
    try:
        content = json.loads(data)
    except RecursionError as error:
        raise ValueError("is nested too deeply") from error
    if not isinstance(content, dict) or content.get("format") != FORMAT:
        raise ValueError("is from another version of PyMW")
    app, keys = content.get("app"), content.get("task_keys")
    if not isinstance(app, str) or not re.fullmatch(r"\w{1,64}", app, re.ASCII):
        raise ValueError("names no application")
    if not isinstance(keys, list) or not all(isinstance(key, str) and _KEY.fullmatch(key) for key in keys):
        raise ValueError("has task_keys that are not keys")
    gpus = _words("gpus", content.get("gpus", [""]))
    if not gpus:
        raise ValueError("has gpus that are not words")
    gpu_memory = content.get("gpu_memory")
    if not isinstance(gpu_memory, int | None):
        raise ValueError("has a gpu_memory that is not a number of bytes")
    return Facts(
        app=app,
        task_keys=tuple(keys),
        min_quorum=_integer("a min_quorum", content.get("min_quorum"), 1, 100),
        agreements=_words("agreements", content.get("agreements", [])),
        pythons=_pythons(content.get("pythons", [])),
        cores=_integer("cores", content.get("cores", 1), 0, MOST_CORES),
        runtimes=_words("runtimes", content.get("runtimes", [""])),
        targets=targets.parse(content),
        gpus=gpus,
        gpu_memory=gpu_memory,
        layer_apps=_words("layer_apps", content.get("layer_apps", [])),
        release=releases.parse(content["release"]) if "release" in content else releases.UNNAMED,
        app_releases=parse_app_releases(content.get("app_releases", {})),
        renewing=_words("renewing", content.get("renewing", [])),
    )


def _words(name: str, content: object) -> tuple[str, ...]:
    """Read a list of strings. Raises ValueError."""
    if not isinstance(content, list) or not all(isinstance(word, str) for word in content):
        raise ValueError(f"has {name} that are not words")
    return tuple(content)


def _integer(name: str, content: object, least: int, most: int) -> int:
    """Read an integer within limits. Raises ValueError."""
    if not isinstance(content, int) or isinstance(content, bool) or not least <= content <= most:
        raise ValueError(f"has {name} outside {least} to {most}")
    return content


def _pythons(content: object) -> tuple[Pythons, ...]:
    """Read the Pythons. Raises ValueError."""
    try:
        pythons = tuple(Pythons(**entry) for entry in content)  # type: ignore[attr-defined]
        for each in pythons:
            check_python(each.found)
            if not re.fullmatch(r"(\d{1,3}\.\d{1,3})?", each.embedded, re.ASCII):
                raise FormatError(each.embedded)
    except (TypeError, FormatError) as error:
        raise ValueError("has pythons that are not versions of Python") from error
    return pythons
