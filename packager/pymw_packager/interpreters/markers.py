"""Evaluates environment markers (PEP 508) for the Python of the target platform, not the running one.

Requirements are read from command lines, files in pip's format, and the metadata of what is installed.
"""

import copy
import re
import shlex
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path

from packaging.markers import InvalidMarker, Marker, default_environment
from packaging.requirements import InvalidRequirement, Requirement
from packaging.utils import canonicalize_name
from pymw_platforms import Platform

from pymw_packager.files import read_text, sha256_of, straight_quotes
from pymw_packager.interpreters import wheel_files
from pymw_packager.parsing import undisturbed

SYSTEMS = {
    "windows": {"os_name": "nt", "sys_platform": "win32", "platform_system": "Windows"},
    "macos": {"os_name": "posix", "sys_platform": "darwin", "platform_system": "Darwin"},
    "linux": {"os_name": "posix", "sys_platform": "linux", "platform_system": "Linux"},
}
# A line of the files that PyMW writes for a tool's own resolution, which may have overridden dependencies.
COMPLETE = "--no-deps"
WINDOWS_MACHINES = {"win32": "x86", "win_amd64": "AMD64", "win_arm64": "ARM64"}

# Options in a file that name another file of requirements or constraints, or a folder of wheels.
FILE_OPTION = re.compile(
    r"(?P<option>-r|--requirement|-c|--constraint|-f|--find-links)(?:\s*=\s*|\s+|(?<=-[rcf]))(?P<path>.+)"
)
SETTING = re.compile(r"-[if]|--(index-url|extra-index-url|no-index|find-links|trusted-host|pre|only-binary)")
PIPS_OPTIONS = re.compile(r"\s+(?=--?[a-z])")
EDITABLE = re.compile(r"(-e|--editable)(\s*=\s*|\s+|(?<=-e))")
ARCHIVE = re.compile(r"\.(whl|zip|tgz|tar\.\w+)$")
EXTRAS = re.compile(r"\[[^]]*\]$")
RELATIVE = re.compile(r"\.[^[;]*(?<!\s)")
OF_PYMW = re.compile(r"(.*#egg=)?pymw[-_.]boinc(?![\w.-])", re.IGNORECASE)
MARKER = re.compile(r"\s+;\s*|;\s+")


def environment(platform: Platform, version: str) -> dict[str, str]:
    """Return the values of markers for a Python such as ``3.11.9``; the release of the system is unknown."""
    tag = platform.wheel_tags[0]
    numbers = [*version.split("."), "0"]
    full, minor = ".".join(numbers[:3]), ".".join(numbers[:2])
    return {
        **SYSTEMS[platform.system],
        "platform_machine": WINDOWS_MACHINES.get(tag) or re.sub(r"^[a-z]+_?\d+(_\d+)?_", "", tag),
        "platform_release": "",
        "platform_version": "",
        "platform_python_implementation": "CPython",
        "implementation_name": "cpython",
        "implementation_version": full,
        "python_full_version": full,
        "python_version": minor,
        "extra": "",
    }


class Selection:
    """The requested packages that apply to the target platform.

    Attributes:
        arguments: pip's, without markers; files are copies in the folder.
        requirements: all packages that are requested by name.
        projects: requested folders, repositories and archives of sources that have no wheel yet, as lines
            of a file of requirements.
        settings: the files' lines that say where packages are, and which kinds of release are allowed.
        constraints: a line for each file of constraints.
        lines: the line that requests each of the `requirements`, with its hashes.
        limits: the versions that the files of constraints allow.
        fixed: the names of the `requirements` that mean certain files, by an address or by hashes.
        unread: lines that only pip can follow or reject, such as `-r URL`.
        is_complete: whether a file lists all dependencies of its packages, and nothing is added to it.
    """

    def __init__(
        self,
        pip_arguments: Sequence[str],
        environment: dict[str, str],
        folder: Path,
        built: Mapping[str, Path] | None = None,
    ) -> None:
        """Read pip's arguments. `built` has the wheels of `projects`, and of packages by name."""
        self.arguments: list[str] = []
        self.requirements: list[Requirement] = []
        self.projects: list[str] = []
        self.settings: list[str] = []
        self.constraints: list[str] = []
        self.lines: list[str] = []
        self.limits: list[Requirement] = []
        self.fixed: set[str] = set()
        self.unread: list[str] = []
        self.is_complete = False
        self._environment = environment
        self._folder = folder
        self._built = built or {}
        self._copies: dict[Path, Path] = {}
        arguments = iter(pip_arguments)
        has_additions = False
        for argument in arguments:
            if argument in ("-r", "-c"):
                file = Path(next(arguments))
                self.arguments += [argument, str(self._copy(file, is_requested=argument == "-r"))]
            elif applicable := self._applicable(argument, "", is_requested=True):
                self.arguments.append(applicable)
                has_additions = True
        if has_additions or pip_arguments.count("-r") > 1:
            self.is_complete = False

    def _applicable(self, text: str, options: str, is_requested: bool) -> str:
        """Return a requirement without its marker; "" if the marker excludes the platform."""
        try:
            requirement = undisturbed(Requirement, text)
        except InvalidRequirement:
            return self._in_place(text, options, is_requested)
        if ARCHIVE.search(text) and Path(text).is_file():  # as in pip
            return self._in_place(text, options, is_requested)
        if requirement.marker and not requirement.marker.evaluate(self._environment):
            return ""
        requirement.marker = None
        extras = f"[{','.join(sorted(requirement.extras))}]" if requirement.extras else ""
        if requirement.url and not _is_wheel(requirement.url):
            return self._project(str(requirement), options, extras)
        wheel = self._built.get(canonicalize_name(requirement.name)) if is_requested else None
        if wheel and requirement.specifier.contains(wheel.name.split("-")[1], prereleases=True):
            return self._reference(wheel, extras)
        line = f"{requirement} {options}".rstrip()
        if is_requested:
            self.requirements.append(requirement)
            self.lines.append(line)
            if requirement.url or "--hash" in options:
                self.fixed.add(canonicalize_name(requirement.name))
        else:
            self.limits.append(requirement)
        return line

    def _in_place(self, text: str, options: str, is_requested: bool) -> str:
        """Return a requirement that is a path or URL; pip reports what is wrong with any other text."""
        place, *condition = MARKER.split(text, maxsplit=1)
        try:
            if condition and not undisturbed(Marker, condition[0]).evaluate(self._environment):
                return ""
        except InvalidMarker:
            self.unread.append(text)
            return text
        extras = EXTRAS.search(place)
        path = EXTRAS.sub("", place)
        if not _is_wheel(path) and ("://" in path or Path(path).exists()):
            return self._project(place, options, extras[0] if extras else "")
        if _is_wheel(path) and is_requested:
            self.requirements.append(Requirement(_name(path) + (extras[0] if extras else "")))
            self.fixed.add(canonicalize_name(_name(path)))
        else:
            self.unread.append(text)
        return f"{place} {options}".rstrip()

    def _project(self, place: str, options: str, extras: str) -> str:
        """Return the reference to a project's wheel; "" if it has none yet."""
        line = f"{place} {options}".rstrip()
        if line in self._built:
            return self._reference(self._built[line], extras)
        self.projects.append(line)
        return ""

    def _reference(self, wheel: Path, extras: str) -> str:
        """Return a requirement of one wheel, with the hash that a lock file must name."""
        self.requirements.append(Requirement(_name(wheel.name) + extras))
        return f"{_name(wheel.name)}{extras} @ {wheel.as_uri()}#sha256={sha256_of(wheel)}"

    def _copy(self, file: Path, is_requested: bool) -> Path:
        """Write a copy of a file of requirements (``is_requested``) or constraints, and return its path."""
        if file in self._copies:
            return self._copies[file]
        target = self._copies[file] = self._folder / f"{len(self._copies)}-{file.name}"
        lines = [
            self._line(line, file.parent, is_requested)
            for line in logical_lines(straight_quotes(read_text(file)))
        ]
        target.write_text("\n".join(lines) + "\n", encoding="utf-8")
        if is_requested:
            self.settings += filter(SETTING.match, lines)
        else:
            self.constraints.append(f"-c {shlex.quote(str(target))}")
        return target

    def _line(self, line: str, folder: Path, is_requested: bool) -> str:
        if line == COMPLETE:
            self.is_complete = True
            return ""
        if match := FILE_OPTION.fullmatch(line):
            (name,) = shlex.split(match["path"]) or [""]
            path = folder / name
            if not path.exists():
                if match["option"] not in ("-f", "--find-links"):
                    self.unread.append(line)
                return line  # a URL, or a missing file, which pip reports
            if match["option"] not in ("-f", "--find-links"):
                path = self._copy(path, is_requested and match["option"] in ("-r", "--requirement"))
            return f"{match['option']} {shlex.quote(str(path.absolute()))}"
        # Packages for tasks are copied into the runtime, which an editable installation is not.
        line = EDITABLE.sub("", line) if EDITABLE.match(line) else line
        if line.startswith("--no-binary"):
            return ""  # pip would fetch sources, which cannot be compiled for another platform
        if line.startswith("-"):
            return line
        requirement, *options = PIPS_OPTIONS.split(line, maxsplit=1)
        if OF_PYMW.match(requirement):
            return ""
        return self._applicable(_located(requirement, folder), " ".join(options), is_requested)


def _located(requirement: str, folder: Path) -> str:
    """Look for a relative path, as in `-e .`, beside its file if the current folder has no project there."""
    match = RELATIVE.match(requirement)
    if match and not _is_project(Path(match[0])) and _is_project(folder / match[0]):
        return (folder / match[0]).resolve().as_uri() + requirement[match.end() :]
    return requirement


def _is_project(path: Path) -> bool:
    return any(file.is_file() for file in (path, path / "pyproject.toml", path / "setup.py"))


def _is_wheel(place: str) -> bool:
    return re.sub(r"[?#].*", "", place).endswith(".whl")


def _name(wheel: str) -> str:
    """Return the name of the package in a wheel, from the wheel's path or URL."""
    return wheel.rpartition("/")[2].split("-")[0]


def logical_lines(text: str) -> Iterator[str]:
    """Yield lines as pip reads them: joined where one ends with a backslash, without comments.

    A backslash at the end of a comment joins nothing.
    """
    joined = ""
    for line in [*text.splitlines(), ""]:
        is_comment = line.lstrip().startswith("#")
        if line.endswith("\\") and not is_comment:
            joined += line.strip("\\")
            continue
        if bare := re.sub(r"(^|\s+)#.*", "", f"{joined} {line}" if is_comment else joined + line).strip():
            yield bare
        joined = ""


def choose(
    wheels: Sequence[Path], requirements: Sequence[Requirement], environment: dict[str, str]
) -> tuple[list[Path], list[str]]:
    """Correct what pip has fetched, since it evaluates the markers of dependencies for this machine.

    Returns:
        The wheels without those that only this machine needs, and the requirements that they do not satisfy.
    """
    packages = {str(canonicalize_name(_name(wheel.name))): wheel_files.metadata_of(wheel) for wheel in wheels}
    needed, missing = _closure(packages, requirements, environment)
    needed_here, _ = _closure(packages, requirements, here())
    unneeded = needed_here - needed
    return [wheel for wheel in wheels if canonicalize_name(_name(wheel.name)) not in unneeded], missing


def _closure(
    packages: Mapping[str, wheel_files.Metadata],
    requirements: Sequence[Requirement],
    environment: dict[str, str],
) -> tuple[set[str], list[str]]:
    """Return the names of all that requirements need on a platform, and the requirements that are not met."""
    names, missing, pending, seen = set[str](), [], list(requirements), set()
    while pending:
        requirement = pending.pop()
        if str(requirement) in seen:
            continue
        seen.add(str(requirement))
        names.add(name := canonicalize_name(requirement.name))
        package = packages.get(name)
        if package is None or not requirement.specifier.contains(package.version, prereleases=True):
            missing.append(str(requirement))
            continue
        pending += applicable(package.requirements, requirement.extras, environment)
    return names, sorted(missing)


def applicable(
    dependencies: Iterable[Requirement], extras: Iterable[str], environment: Mapping[str, str]
) -> list[Requirement]:
    """Return the dependencies that a package with these extras has on a platform, without their markers."""
    environments = [{**environment, "extra": extra} for extra in ("", *extras)]
    needed = []
    for dependency in dependencies:
        if dependency.marker is None or any(_holds(dependency.marker, values) for values in environments):
            unconditional = undisturbed(copy.copy, dependency)  # this parses its marker again
            unconditional.marker = None
            needed.append(unconditional)
    return needed


def _holds(marker: Marker, environment: dict[str, str]) -> bool:
    try:
        return marker.evaluate(environment)
    except ValueError:  # it compares the release of the system, which is unknown, with a version
        return False


def here() -> dict[str, str]:
    """Return the values of markers for the running Python."""
    return {name: str(value) for name, value in default_environment().items()} | {"extra": ""}
