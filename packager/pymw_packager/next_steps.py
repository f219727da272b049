"""The commands with which a build ends: those that try its app versions, and those that deploy them."""

import argparse
import itertools
import os
import shlex
import shutil
import subprocess
import sys
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from pymw_platforms import BROWSER

from pymw_packager import project_folder
from pymw_packager.app_version import AppVersion
from pymw_packager.check import app_versions
from pymw_packager.names import FIRST_VERSION, version_num, version_text
from pymw_packager.project_folder import ProjectFolder
from pymw_packager.try_out import keys, runners


@dataclass(frozen=True)
class Build:
    """One run of `pymw-package`.

    Attributes:
        arguments: its command line, without the program.
        output, key_files: its --output and --key.
        versions: the app versions that it has built, at least one. They share their number and their keys.
    """

    arguments: Sequence[str]
    output: Path
    key_files: Sequence[Path]
    versions: Sequence[AppVersion]

    @property
    def trust(self) -> tuple[str, ...]:
        """The public keys that may sign tasks."""
        return self.versions[0].recipe.trust

    @property
    def pronoun(self) -> str:
        """The word for its app versions in a sentence."""
        return "it" if len(self.versions) == 1 else "them"


def lines(build: Build) -> list[str]:
    """Return the sentences and the indented commands."""
    return [*_trying(build), *_deploying(build)]


def _trying(build: Build) -> list[str]:
    first, folder = build.versions[0], _common_folder(build)
    command: list[str | Path] = ["--try", folder]
    needs = [runners.evident_need(version.recipe.platform) for version in build.versions]
    need = needs[0] if all(needs) else ""
    if build.trust and not keys.find(first.folder, ()):
        if key_file := keys.find(first.folder, build.key_files):
            command += ["--key", key_file]
        else:
            need = need or "the private key"
    trial = _command("pymw-package", *command)
    if not need:
        return [f"To try {build.pronoun} on this computer:", trial]
    if first.recipe.platform.name == BROWSER:
        return []  # only a project can give a task to a browser
    return [
        f"To try {build.pronoun}, you need {need}.",
        "Until then, this command only checks the files:",
        trial,
    ]


def _common_folder(build: Build) -> Path:
    """Return a folder with the new app versions, and as few others as possible."""
    if len(app_versions(build.output)) == len(build.versions):
        return build.output
    first = build.versions[0].folder
    return first if len(build.versions) == 1 else first.parent


def _deploying(build: Build) -> list[str]:
    if os.path.lexists(build.output.parent / "bin" / "update_versions"):
        return [f"To deploy {build.pronoun} on this stock server, run pymw_setup."]
    project = _project_for(build)
    is_for_browsers = all(version.recipe.platform.name == BROWSER for version in build.versions)
    serve = _command("pymw", "project", "serve", project.path, *(["--browser"] if is_for_browsers else []))
    it = build.pronoun
    if not project.exists():
        return [
            f"To deploy {it}, create a project, build with the project's key, and start its server:",
            _command("pymw", "project", "create", project.path, *(["--accounts"] if is_for_browsers else [])),
            _building_into(project, build),
            serve,
        ]
    is_inside = project.apps.resolve() == build.output.resolve()
    if is_inside and (project.is_unsigned() or project.has_key_among(build.trust)):
        return [f"To deploy {it}, start the server. A running server finds {it} by itself.", serve]
    if is_inside and build.trust:
        return [
            f"To deploy {it}, start the server. Programs must sign with your --key, not the project's.",
            serve,
        ]
    steps = [
        f"To deploy {it}, build for the project {project.path}, and start its server unless that is running:",
        _building_into(project, build),
        serve,
    ]
    if is_inside:
        folders = " and ".join(str(version.folder) for version in build.versions)
        steps.insert(0, f"The project refuses builds without a key, so remove {folders}.")
    return steps


def _project_for(build: Build) -> ProjectFolder:
    """Return the project that --output or --key belongs to, or else one nearby, or else a new one."""
    named = [build.output.parent, *(file.parent.parent for file in build.key_files)]
    for project in [*map(ProjectFolder, named), *project_folder.nearby()]:
        if project.exists():
            return project
    names = itertools.chain(["lab"], (f"lab{number}" for number in itertools.count(2)))
    return ProjectFolder(Path(next(name for name in names if not os.path.lexists(name))))


def _building_into(project: ProjectFolder, build: Build) -> str:
    """Return the command that repeats what has succeeded, with a project's key, folder and next version."""
    words: list[str | Path] = []
    for version in build.versions:
        words += ["--platform", version.recipe.platform.name]
    words += _other_options(build.arguments)
    if not project.is_unsigned() and not project.has_key_among(build.trust):
        words += ["--key", project.key_file]
    words += ["--output", project.apps]
    number = max(version_num(build.versions[0].recipe.version), project.last_version() + 1)
    if number > version_num(FIRST_VERSION):
        words += ["--app-version", version_text(number)]
    return _command("pymw-package", *words)


def _other_options(arguments: Sequence[str]) -> list[str]:
    """Return a command line without the options that `_building_into` sets."""
    parser = argparse.ArgumentParser(allow_abbrev=False)
    parser.add_argument("--all", action="store_true")
    for option in ("--platform", "--output", "--app-version"):
        parser.add_argument(option)
    _, others = parser.parse_known_args(arguments)
    return others


def _command(program: str, *arguments: str | Path) -> str:
    """Return an indented line for this system's shell."""
    if not shutil.which(program):  # the virtual environment is not activated
        program = shutil.which(program, path=Path(sys.argv[0]).parent) or program
    words = [program, *map(str, arguments)]
    return "  " + (subprocess.list2cmdline(words) if os.name == "nt" else shlex.join(words))
