"""Reads the files in which users state an environment, for `environment=` and `--requirement`.

Each kind of file becomes a Statement, in which pip's packages are a requirements file. Only
`interpreters.markers.Selection` reads that. uv reads its own files. In the others, a part that PyMW
cannot follow is refused by its name.
"""

# Each program has at most one kind of file.
# ruff: noqa: PLC0415

from __future__ import annotations

import re
import shlex
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any
from urllib.parse import unquote

from pymw_worker.system import durable

from pymw_packager import cache
from pymw_packager.errors import FormatError, UsageError
from pymw_packager.files import error_context, read_text
from pymw_packager.interpreters import markers
from pymw_packager.layers import store
from pymw_packager.layers.stated.statement import Statement

if TYPE_CHECKING:
    from pymw_packager.layers.stated.conda_files import CondaFile

# The specification's own expression (PEP 723).
_SCRIPT = re.compile(r"(?m)^# /// script$\s(?P<content>(^#(| .*)$\s)+)^# ///$")
# No requirements file has such lines: those of TOML, JSON, YAML and conda's lists.
_FOREIGN = re.compile(r"^([\[{@]|\w[\w.-]*(:\s| ?=[^=]))", re.MULTILINE)
# Inside conda, `pip freeze` prints the folder in which each package was built.
_AT_A_PATH = re.compile(r"(?P<name>[\w.-]+) ?@ file://(/(?=\w:))?(?P<path>[^\s#;]+)")
_CONDA_LIST = re.compile(r"^(@EXPLICIT|# platform: \w+-\w+)\s*$", re.MULTILINE)
# The keys with which tools that PyMW does not run would choose other packages than pip.
_OTHER_RESOLVERS = {"pdm": {"source", "resolution"}, "rye": {"sources"}}
_WRONG_STRUCTURE = (KeyError, TypeError, AttributeError, IndexError)


def read(file: Path, installed: Mapping[str, str] | None = None) -> Statement:
    """Return what a file of any supported kind states.

    Args:
        installed: the versions that tasks should get where the file leaves a choice, by name.

    Raises:
        UsageError: it does not exist.
        FormatError: it cannot be understood, or not be followed.
        FetchError: uv needs an index that does not answer.
        StorageError: the cache cannot be written.
    """
    if not file.is_file():
        raise UsageError(f"the file {file} does not exist.")
    text = read_text(file)
    name = file.name.lower()
    try:
        if name.endswith((".yml", ".yaml", "pixi.lock")):
            return _of_yaml(text, file)
        if name.endswith(".py"):
            return _of_script(text, file)
        if name.endswith((".toml", "uv.lock", ".py.lock", "poetry.lock")):
            return _of_toml(text, file, installed or {})
    except _WRONG_STRUCTURE as error:
        raise _unknown(file) from error
    return _of_requirements(text, file)


def as_requirements(file: Path) -> Path:
    """Return a requirements file that says the same as a file without conda's packages. Raises as `read`."""
    statement = read(file)
    if statement.conda or statement.variables:
        raise FormatError(f"{file} is for conda, whose packages only travel with tasks: set environment=.")
    return statement.requirements or _written([], file)


def _unknown(file: Path) -> FormatError:
    return FormatError(
        f"{file} does not state packages in a way that PyMW reads: name a requirements file, pyproject.toml, "
        "pylock.toml, uv.lock, poetry.lock, pixi.toml, pixi.lock, an environment.yml with a list of "
        "dependencies, or a script with a `# /// script` block."
    )


def _of_requirements(text: str, file: Path) -> Statement:
    if _CONDA_LIST.search(text):
        raise FormatError(
            f"{file} is a list from `conda list`, which fits only one system: write an environment.yml with "
            "`conda env export --from-history`."
        )
    if _FOREIGN.search(text):
        raise _unknown(file)
    with error_context(file, "read"), store.new_file() as unused:
        selection = markers.Selection(["-r", str(file)], markers.here(), unused.parent)  # with nested files
    for match in filter(None, map(_AT_A_PATH.match, [*selection.projects, *selection.lines])):
        if not Path(unquote(match["path"])).exists():
            raise FormatError(
                f"{file} takes {match['name']} from {match['path']}, which does not exist. `pip freeze` "
                "writes such lines inside conda: use `pip list --format=freeze`, or leave out environment=."
            )
    return Statement(file, file.absolute())


def _toml(text: str, file: Path) -> dict[str, Any]:
    import tomllib

    try:
        return dict(tomllib.loads(text))
    except tomllib.TOMLDecodeError as error:
        raise FormatError(f"{file} has invalid TOML: {error}.") from error


def _of_script(text: str, file: Path) -> Statement:
    from pymw_packager.layers.stated import uv

    block = _SCRIPT.search(text)
    if block is None:
        raise _unknown(file)
    content = _toml("\n".join(line[2:] for line in block["content"].splitlines()), file)
    of_user = _settings_of_user()
    needs_uv = uv.has_settings(content) or uv.user_has_settings(of_user)
    lines = uv.of_script([content, *of_user], file) if needs_uv else content.get("dependencies", ())
    return _for_pip(file, lines, content.get("requires-python", ""))


def _of_toml(text: str, file: Path, installed: Mapping[str, str]) -> Statement:
    from pymw_packager.layers.stated import conda_files, locks, uv

    content = _toml(text, file)
    name, folder = file.name.lower(), file.absolute().parent
    python = content.get("requires-python", "")
    if name.endswith("poetry.lock"):
        return _of_poetry_lock(content, file)
    if name.endswith(".lock"):
        return _for_pip(file, uv.of_lock(text, content, file), python)
    if "lock-version" in content:
        return _for_pip(file, locks.of_pylock(content, folder), python)
    if "workspace" in content or "channels" in content.get("project", {}):
        return _for_conda(file, conda_files.of_pixi(content, (), file))
    return _of_pyproject(content, file, installed)


def _of_poetry_lock(lock: Mapping[str, Any], file: Path) -> Statement:
    from pymw_packager.layers.stated import poetry

    if all("groups" in package for package in lock["package"]):
        return _for_pip(file, poetry.of_lock(lock, file), "")
    project = file.with_name("pyproject.toml")
    if not project.is_file():
        raise FormatError(
            f"{file} is from Poetry 1, and does not say which packages the project needs: put its "
            "pyproject.toml beside it, or run `poetry lock --regenerate` with Poetry 2."
        )
    table = _toml(read_text(project), project)["tool"]["poetry"]
    return _for_pip(file, poetry.of_lock(poetry.with_groups(lock, table), file), "")


def _of_pyproject(content: Mapping[str, Any], file: Path, installed: Mapping[str, str]) -> Statement:
    from pymw_packager.layers.stated import conda_files, known_keys, poetry, uv

    tools = content.get("tool", {})
    project = content.get("project", {})
    for tool, keys in _OTHER_RESOLVERS.items():
        table = tools.get(tool, {})
        known_keys.require(table, table.keys() - keys, f"tool.{tool}", file)
    if "poetry" in tools and "dependencies" not in project:
        return _for_pip(file, poetry.of_project(tools["poetry"], file), poetry.python_of(tools["poetry"]))
    lines = list(content["project"].get("dependencies", ()))
    warnings = []
    settings = [content, *_settings_around(file)]
    locked = _locked_versions(file.with_name("uv.lock"))
    # The user's settings for uv say nothing about a project that another tool manages.
    may_be_uv = not tools.keys() & {"poetry", "pixi"}
    of_user = _settings_of_user()
    if any(map(uv.has_settings, settings)) or (may_be_uv and (locked or uv.user_has_settings(of_user))):
        chosen = uv.of_project([*settings, *of_user], file, {**installed, **locked})
        warnings = list(_other_versions(uv.chosen_versions(chosen), installed, lines, file))
        lines = list(uv.without_hashes(chosen, installed))
    else:
        if "dependencies" in project.get("dynamic", ()):
            files = tools["setuptools"]["dynamic"]["dependencies"]["file"]
            names = [files] if isinstance(files, str) else files
            lines = [f"-r {shlex.quote(str(file.absolute().parent / name))}" for name in names]
        lines = list(poetry.with_sources(lines, tools.get("poetry", {}), file))
    if "pixi" in tools:
        return _for_conda(file, conda_files.of_pixi(tools["pixi"], lines, file))
    return replace(_for_pip(file, lines, project.get("requires-python", "")), warnings=warnings)


def _settings_around(file: Path) -> Iterator[Mapping[str, Any]]:
    """Yield the other files with uv's settings for a project: a uv.toml, and the root of its workspace."""
    own_folder = file.absolute().parent
    for folder in (own_folder, *own_folder.parents):
        settings, project = folder / "uv.toml", folder / "pyproject.toml"
        if settings.is_file():
            yield {"tool": {"uv": _toml(read_text(settings), settings)}}
        if folder != own_folder and project.is_file():
            content = _toml(read_text(project), project)
            if "workspace" in content.get("tool", {}).get("uv", {}):
                yield content
            return


def _settings_of_user() -> list[Mapping[str, Any]]:
    from pymw_packager.layers.stated import uv

    return [{"tool": {"uv": _toml(read_text(file), file)}} for file in uv.user_files()]


def _locked_versions(lock: Path) -> dict[str, str]:
    """Return the versions in a project's uv.lock, by name. uv keeps them as long as they fit."""
    if not lock.is_file():
        return {}
    packages = _toml(read_text(lock), lock).get("package", ())
    return {each["name"]: each["version"] for each in packages if "registry" in each["source"]}


def _other_versions(
    chosen: Mapping[str, list[str]], installed: Mapping[str, str], asked: Iterable[str], file: Path
) -> Iterator[str]:
    """Yield a warning for each package of which uv has chosen another version than the program's."""
    demanded = {re.sub(r"[\s_.-]", "", line.partition(";")[0]).lower() for line in asked}
    for name, versions in chosen.items():
        is_demanded = re.sub(r"[_.-]", "", f"{name}=={versions[0]}") in demanded
        if name in installed and installed[name] not in versions and not is_demanded:
            yield f"{name} is {installed[name]} here, but {file} gives tasks {' or '.join(versions)}"


def _of_yaml(text: str, file: Path) -> Statement:
    from pymw_packager import tools
    from pymw_packager.layers.stated import conda_files

    yaml = tools.load("pyyaml", "yaml")
    try:
        content = yaml.load(text, yaml.BaseLoader)  # all values stay strings: 3.10 is not 3.1
    except yaml.YAMLError as error:
        mark = getattr(error, "problem_mark", None)
        place = f" in line {mark.line + 1}" if mark else ""
        cause = getattr(error, "problem", None) or str(error).partition("\n")[0]
        raise FormatError(f"{file} has invalid YAML{place}: {cause}.") from error
    if file.name.lower().endswith(".lock"):
        return _for_conda(file, conda_files.of_pixi_lock(content, file))
    if not isinstance(content, dict):
        raise _unknown(file)
    return _for_conda(file, conda_files.of_environment(content, file))


def _for_pip(file: Path, lines: Iterable[str], python: str) -> Statement:
    return Statement(file, _written(lines, file), python=str(python))


def _for_conda(file: Path, content: CondaFile) -> Statement:
    requirements = _written(content.lines, file)
    return Statement(
        file,
        requirements,
        conda=content.conda,
        python=content.python,
        variables=content.variables,
        warnings=content.warnings,
        without_python=content.without_python,
    )


def _written(lines: Iterable[str], original: Path) -> Path:
    """Return a requirements file with these lines, whose name tells the user where they are from."""
    text = "".join(f"{line}\n" for line in dict.fromkeys(lines))
    with store.new_file() as new:
        new.write_text(text, encoding="utf-8")
        kept = store.folder() / f"{original.name}.{cache.digest([text])[:16]}.txt"
        durable.rename(new, kept)
        return kept
