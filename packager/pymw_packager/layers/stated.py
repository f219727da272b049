"""Reads the files in which users state an environment, for `environment=` and `--requirement`."""

import re
import shlex
import sys
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

from packaging.markers import default_environment
from packaging.utils import canonicalize_name

from pymw_packager import cache
from pymw_packager.errors import FormatError, StorageError
from pymw_packager.files import read_text
from pymw_packager.interpreters import markers
from pymw_packager.layers import installed, store
from pymw_packager.layers.wanted import Wanted
from pymw_packager.names import PYMW

if sys.version_info >= (3, 11):
    import tomllib
else:
    import tomli as tomllib

# The specification's own expression (PEP 723).
_SCRIPT = re.compile(r"(?m)^# /// script$\s(?P<content>(^#(| .*)$\s)+)^# ///$")
_PINNED = re.compile(
    r"(?P<name>\w[\w.-]*)(\[.*?\])? *== *(?P<version>[\w.+!]+) *(?P<marker>;.*?)?( +--hash\S+)*"
)
_CONDA = (".yml", ".yaml")
_CHANNELS = ("conda-forge", "defaults", "nodefaults")
_EXPORTED = re.compile(r"^([\w.-]+)=([^=]+)=([^=]+)$")  # by `conda env export`; rattler needs spaces
_NAME = re.compile(r"\w[\w.-]*")
# No requirements file has such lines: those of TOML, JSON, YAML and conda's lists.
_FOREIGN = re.compile(r"^([\[{@]|\w[\w.-]*(:\s| ?=[^=]))", re.MULTILINE)
# A condition of pylock.toml that is not about the platform.
_CHOICE = re.compile(r"""["']([\w.-]+)["']\s+(not\s+)?in\s+(extras|dependency_groups)""")
_MOST_PATHS = 50  # from a project to one package


def as_requirements(file: Path) -> Path:
    """Return a requirements file that says the same as a file of any supported kind.

    Raises:
        StorageError: it does not exist, or the cache cannot be written.
        FormatError: it cannot be understood.
    """
    if not file.is_file():
        raise StorageError(f"the file {file} does not exist.")
    suffix = file.suffix.lower()
    if suffix in _CONDA:
        raise FormatError(f"{file} is for conda, whose packages only travel with tasks: set environment=.")
    text = read_text(file)
    unknown = FormatError(
        f"{file} does not state packages in a way that PyMW reads: name a requirements file, pylock.toml, "
        "uv.lock, a pyproject.toml with [project] dependencies, or a script with a `# /// script` block."
    )
    if not file.name.lower().endswith((".py", ".toml", "uv.lock", ".py.lock")):
        if _FOREIGN.search(text):
            raise unknown
        return file
    try:
        lines = list(_lines(text, suffix, file.parent))
    except tomllib.TOMLDecodeError as error:
        raise FormatError(f"{file} has invalid TOML: {error}.") from error
    except (KeyError, TypeError, AttributeError, IndexError) as error:
        raise unknown from error
    return _written(lines, file)


def _written(lines: Iterable[str], original: Path) -> Path:
    """Return a requirements file with these lines, whose name tells the user where they are from."""
    text = "".join(f"{line}\n" for line in lines)
    with store.new_file() as new:
        new.write_text(text, encoding="utf-8")
        return new.replace(store.folder() / f"{original.name}.{cache.digest([text])[:16]}.txt")


def read(file: Path, requests: Sequence[str]) -> Wanted:
    """Return the packages that a file states, and more that the user has named. Raises PackagerError."""
    conda = list[str]()
    if file.suffix.lower() in _CONDA:
        conda, for_pip = _of_conda(file.absolute())
        converted = _written(for_pip, file)
    else:
        converted = as_requirements(file.absolute())
    text = re.sub(r"(^|\s)#.*", "", read_text(converted)).replace("\\\n", " ")
    lines = [line for line in map(str.strip, text.splitlines()) if line and not markers.OF_PYMW.match(line)]
    lines += requests
    pins = [match for line in lines if (match := _PINNED.fullmatch(line))]
    versions = {str(canonicalize_name(pin["name"])): pin["version"] for pin in pins if not pin["marker"]}
    roots = {str(canonicalize_name(name[0])) for line in lines + conda if (name := _NAME.match(line))}
    # A range of versions may mean a newer release tomorrow, so only a file of exact ones is cached.
    key = "\n".join(lines) if len(pins) == len(lines) else None
    arguments = ("-r", str(converted), *requests) if lines else ()
    more = {str(canonicalize_name(name[0])): line for line in requests if (name := _NAME.match(line))}
    wanted = Wanted(
        arguments,
        versions,
        frozenset(roots),
        None,
        key=key,
        conda=tuple(conda),
        file=str(file),
        to_build=more,
    )
    return wanted if conda or key is not None else _as_installed(wanted)


def _as_installed(wanted: Wanted) -> Wanted:
    """Where a file leaves a choice, take what the program has, on the platforms that can have it."""
    here = {name: str(value) for name, value in default_environment().items()}
    with store.new_file() as file:
        selection = markers.Selection(wanted.arguments, {**here, "extra": ""}, file.parent)
    versions, projects = installed.preferred(selection.requirements)
    if not selection.projects:  # pip refuses a second address for a project that the file names by its folder
        wanted = replace(wanted, arguments=(*wanted.arguments, *projects))
    return replace(wanted, preferred=versions, instead=lambda: wanted) if versions else wanted


def _of_conda(file: Path) -> tuple[list[str], list[str]]:
    """Return the requests of an environment.yml for conda and for pip; the task decides on the Python."""
    from pymw_packager import tools  # noqa: PLC0415  slow to import

    text, yaml = read_text(file), tools.load("pyyaml", "yaml")
    try:
        content = yaml.safe_load(text)
        entries = content["dependencies"]
        for_pip = [str(line) for entry in entries if isinstance(entry, dict) for line in entry["pip"]]
        specs = [entry.removeprefix("conda-forge::") for entry in entries if not isinstance(entry, dict)]
        channels = [
            *(content.get("channels") or ()),
            *(spec.split("::")[0] for spec in specs if "::" in spec),
        ]
    except (yaml.YAMLError, KeyError, TypeError, AttributeError) as error:
        raise FormatError(f"{file} is not a conda environment with a list of dependencies.") from error
    if others := [name for name in channels if str(name).rstrip("/").rpartition("/")[2] not in _CHANNELS]:
        raise FormatError(f"{file} names the channel {others[0]}, but only conda-forge is supported.")
    own = [
        _EXPORTED.sub(r"\1 ==\2 \3", spec) for spec in specs if not re.match(r"(python|pip)(?![\w.-])", spec)
    ]
    return own, [_beside(file, line) for line in for_pip]


def _beside(file: Path, line: str) -> str:
    """Make the path in a line for pip absolute: conda runs pip in the folder of its file."""
    if match := re.fullmatch(r"(-[rcf]) +(?!\w+://)(.*)", line):
        return f"{match[1]} {shlex.quote(str(file.parent / match[2]))}"
    if match := re.fullmatch(r"(?:(?:-e|--editable) +)?(\..*?)(\[.*\])?", line):
        return (file.parent / match[1]).resolve().as_uri() + (match[2] or "")
    return line


def _lines(text: str, suffix: str, folder: Path) -> Iterable[str]:
    if suffix == ".py":
        lines = [match["content"] for match in _SCRIPT.finditer(text)][0].splitlines()  # noqa: RUF015
        return list(tomllib.loads("\n".join(line[2:] for line in lines)).get("dependencies", ()))
    content = tomllib.loads(text)
    if suffix == ".lock":
        return _of_uv(content, folder)
    if "lock-version" in content:
        return _of_pylock(content, folder)
    if "dependencies" in content["project"].get("dynamic", ()):
        files = content["tool"]["setuptools"]["dynamic"]["dependencies"]["file"]
        names = [files] if isinstance(files, str) else files
        return [f"-r {shlex.quote(str(folder / name))}" for name in names]
    return list(content["project"].get("dependencies", ()))


def _of_pylock(lock: Mapping[str, Any], folder: Path) -> Iterator[str]:
    """Yield the packages of a pylock.toml (PEP 751), with its default groups and without extras."""

    def decided(choice: re.Match[str]) -> str:
        is_in = choice[3] != "extras" and choice[1] in lock.get("default-groups", ())
        return "os_name != ''" if is_in != bool(choice[2]) else "os_name == ''"  # markers have no `True`

    for package in lock["packages"]:
        place = package.get("directory") or package.get("archive") or package.get("vcs")
        line = f"{package['name']}=={package.get('version')}"
        if place and place.get("editable"):
            continue  # its modules are the user's own, and travel with the function
        if place:
            url = place.get("url") or (folder / place["path"]).resolve().as_uri()
            if "vcs" in package:
                url = f"{place['type']}+{url}@{place['commit-id']}"
            line = f"{package['name']} @ {url}" + _subdirectory(place.get("subdirectory"))
        marker = f" ; {_CHOICE.sub(decided, package['marker'])}" if "marker" in package else ""
        yield line + marker + _hashes(package)


def _of_uv(lock: Mapping[str, Any], folder: Path) -> Iterator[str]:
    """Yield what the projects of a uv.lock need without their extras and groups, as `uv export --no-dev`.

    The markers are on the edges of the graph: a package is needed where those of any path to it hold.
    """
    packages = lock["package"]
    by_name = defaultdict[str, list[int]](list)
    for number, package in enumerate(packages):
        by_name[package["name"]].append(number)
    own = [each for each in packages if each["source"].keys() & {"editable", "virtual"}]
    members = lock.get("manifest", {}).get("members")
    projects = [each for each in own if each["name"] in members] if members else own[:]
    edges = [edge for project in projects for edge in project.get("dependencies", ())]
    pending = [(edge, frozenset[str]()) for edge in edges + lock.get("manifest", {}).get("requirements", [])]
    paths = defaultdict[tuple[int, str], list[frozenset[str]]](list)  # by package and extra
    while pending:
        edge, before = pending.pop(0)
        markers = before | {edge["marker"]} if "marker" in edge else before
        for number in () if edge["name"] == PYMW else by_name[edge["name"]]:
            package = packages[number]
            if any(edge.get(key, package.get(key)) != package.get(key) for key in ("version", "source")):
                continue
            for extra in ["", *edge.get("extra", edge.get("extras", ()))]:
                known = paths[number, extra]
                if not any(path <= markers for path in known):
                    known.append(markers if len(known) < _MOST_PATHS else frozenset())
                    needs = (
                        package.get("optional-dependencies", {}).get(extra)
                        if extra
                        else package.get("dependencies")
                    )
                    pending += [(need, known[-1]) for need in needs or ()]
    for (number, extra), known in sorted(paths.items()):
        if not extra and packages[number] not in own:
            either = " or ".join(" and ".join(f"({marker})" for marker in sorted(path)) for path in known)
            marker = f" ; {either}" if all(known) else ""
            yield _uv_requirement(packages[number], folder) + marker + _hashes(packages[number])


def _uv_requirement(package: Mapping[str, Any], folder: Path) -> str:
    source = package["source"]
    if "registry" in source:
        return f"{package['name']}=={package['version']}"
    if "git" in source:
        url, _, commit = source["git"].partition("#")
        below = re.search(r"subdirectory=([^&]+)", url)
        return f"{package['name']} @ git+{url.partition('?')[0]}@{commit}" + _subdirectory(below and below[1])
    url = source.get("url") or (folder / (source.get("path") or source["directory"])).resolve().as_uri()
    return f"{package['name']} @ {url}" + _subdirectory(source.get("subdirectory"))


def _hashes(package: Mapping[str, Any]) -> str:
    """Return pip's options for the hashes of a package's files, in either kind of lock file."""
    files = [*package.get("wheels", ()), package.get("sdist", {}), package.get("archive", {})]
    hashes = [file["hash"] for file in files if "hash" in file]
    hashes += [f"{kind}:{digits}" for file in files for kind, digits in file.get("hashes", {}).items()]
    return "".join(f" --hash={each}" for each in hashes if each.startswith(("sha256", "sha384", "sha512")))


def _subdirectory(path: str | None) -> str:
    return f"#subdirectory={path}" if path else ""
