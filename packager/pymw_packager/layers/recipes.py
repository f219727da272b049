"""Puts together the environment of one platform: its Python, its packages, and a stated file's variables."""

# Most environments have neither conda's packages nor their own Python, and these are slow to import.
# ruff: noqa: PLC0415

from __future__ import annotations

import json
import sys
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, field
from functools import cached_property
from typing import TYPE_CHECKING

import pymw_platforms
from pymw_worker.layers.importing import PACKAGES

from pymw_packager import private_files
from pymw_packager.errors import IncompleteError, NoWheelError, UsageError
from pymw_packager.executables.missing_libraries import GLIBC
from pymw_packager.files import error_context
from pymw_packager.layers import archives, needs, pythons, store
from pymw_packager.layers.choosing import Choice, Chooser
from pymw_packager.layers.links import Links
from pymw_packager.layers.outage import Outage
from pymw_packager.layers.plan import Environment
from pymw_packager.layers.releases import Releases
from pymw_packager.layers.sources import Destination
from pymw_packager.layers.targets import Target
from pymw_packager.layers.task_python import TaskPython
from pymw_packager.layers.wanted import Request, Wanted
from pymw_packager.layers.without_layers import Remedy
from pymw_packager.progress import Progress

if TYPE_CHECKING:
    from pymw_packager.layers.conda.layer import CondaLayer

# On this computer, a Python that a task starts would find the program's site-packages. A volunteer has none.
_SITECUSTOMIZE = b'''"""Hides the packages of this computer from the Pythons that a task starts."""
import os, site, sys

own = [*site.getsitepackages(), site.getusersitepackages()]
layers = [path for path in os.environ.get("PYTHONPATH", "").split(os.pathsep) if path]
first = min((sys.path.index(path) for path in own if path in sys.path), default=len(sys.path))
del sys.path[first:]
sys.meta_path[:] = [finder for finder in sys.meta_path if "editable" not in repr(finder).lower()]
for path in layers:
    site.addsitedir(path)
'''


@dataclass
class Recipe:
    """The environment of one platform, before its packages are packed.

    Attributes:
        destination: its Python, and what that has.
        choice: its packages.
        conda: the layer with conda's packages and their Python.
        needs_python: whether it gets a layer with one of PyMW's Pythons.
        small_files: for one more layer, by path.
        warnings: how its tasks differ from the program.
        lacks_optional: why it cannot have a package that tasks may never import; "" if it has all.
        uses_volunteers_python: whether tasks may also find packages that a volunteer has installed.
        required: the names of the packages that tasks are sure to load.
        replaces_volunteers_python: as in Environment.
    """

    destination: Destination
    choice: Choice
    conda: CondaLayer | None = None
    needs_python: bool = False
    small_files: Mapping[str, bytes] = field(default_factory=dict)
    warnings: list[str] = field(default_factory=list)
    lacks_optional: str = ""
    uses_volunteers_python: bool = False
    required: Collection[str] = ()
    replaces_volunteers_python: bool = False

    @property
    def brings_python(self) -> bool:
        """Whether the task's Python is a layer."""
        return self.needs_python or self.conda is not None

    @cached_property
    def links(self) -> Links:
        """What its packages are linked to."""
        return Links(self.choice.packages, self.destination.python.platform)

    @property
    def has_layers(self) -> bool:
        """Whether computers download anything."""
        return bool(self.brings_python or self.choice.packages or self.small_files)

    def environment(self, progress: Progress) -> Environment:
        """Make the layers, or find them in the cache. Raises PackagerError."""
        python = self.destination.python
        versions = dict(self.destination.built_in)
        python_layer = None
        if self.conda is not None:
            python_layer = self.conda.layer
            versions = {**self.conda.versions, **versions}
        elif self.needs_python:
            python_layer, versions["python"], libraries = pythons.layer(
                python.platform, python.minor, progress
            )
            self.links.check(libraries, self.required)  # 32-bit Pythons lack some of the usual ones
        versions |= {name: source.version for name, source in self.choice.sources.items()}
        with error_context(store.folder(), "read"):
            layers = archives.of_packages(self.choice.packages, python.platform, progress)
        if self.small_files:
            layers.append(archives.of_files(self.small_files))
        private = [package.name for package in self.choice.packages if not package.is_public]
        return Environment(
            python.minor,
            python_layer,
            layers,
            versions,
            self.has_layers,
            tuple(sorted(private)),
            self.replaces_volunteers_python,
        )


class RecipeWriter:
    """Writes the recipes of one task. Its methods raise PackagerError."""

    def __init__(
        self,
        request: Request,
        wanted: Wanted,
        releases: Releases,
        progress: Progress,
        is_rehearsal: bool,
        remedy: Remedy,
    ) -> None:
        self._remedy = remedy
        self._request = request
        self._wanted = wanted
        self._releases = releases
        self._progress = progress
        self._is_rehearsal = is_rehearsal
        self._conda_outage = Outage()

    def recipe(self, target: Target, minor: str) -> Recipe:
        """Return the complete recipe for an app version and a version of Python."""
        with error_context(store.folder(), "read"):
            recipe = self._chosen(target, minor)
            recipe.uses_volunteers_python = not (target.python or recipe.brings_python or self._is_rehearsal)
            self._require_complete(recipe.choice, target)
            recipe.warnings += self._differences(recipe)
            recipe.required = needs.certain(self._wanted)
            if libraries := self._libraries(recipe, target):
                recipe.warnings += recipe.links.check(libraries, recipe.required)
        recipe.lacks_optional = next(
            (why for failed in recipe.choice.left_out.values() for why in failed.lacking.values()), ""
        )
        recipe.small_files = dict(self._small_files(recipe))
        return recipe

    @cached_property
    def _with_conda(self) -> Wanted | None:
        return self._wanted if self._wanted.conda else needs.with_conda(self._wanted)

    def _chosen(self, target: Target, minor: str) -> Recipe:
        if self._with_conda is None or self._has_built_in(target, minor):
            return self._with_wheels(target, minor)
        try:
            return self._in_conda(self._with_conda, target, minor)
        except NoWheelError:
            # Wheels can stand in for what conda has installed, but not for a stated file or a program.
            if self._wanted.statement or self._with_conda.of_conda - self._wanted.installed.keys():
                raise
        return self._with_wheels(target, minor)

    def _has_built_in(self, target: Target, minor: str) -> bool:
        """Return whether an app version has the versions that conda has installed here."""
        assert self._with_conda is not None
        installed = self._wanted.installed
        if self._wanted.statement or target.minor != minor:
            return False
        return all(
            name in installed and target.packages.get(name) == installed[name].version
            for name in self._with_conda.of_conda
        )

    def _in_conda(self, wanted: Wanted, target: Target, minor: str) -> Recipe:
        from pymw_packager.layers.conda import layer

        assert wanted.conda is not None
        platform = pymw_platforms.load(target.platform)
        conda = layer.make(wanted.conda, platform, minor, self._conda_outage, self._progress)
        destination = Destination(
            TaskPython(platform, conda.versions["python"]), conda.for_pip, self._is_rehearsal
        )
        return Recipe(destination, self._choice(wanted, destination), conda)

    def _with_wheels(self, target: Target, minor: str) -> Recipe:
        platform = pymw_platforms.load(target.platform)
        glibc = pythons.glibc(platform) if target.python else None
        if target.minor == minor:
            destination = Destination(TaskPython(platform, target.python, glibc), target.packages)
            recipe = Recipe(destination, self._choice(self._wanted, destination))
            if not recipe.choice.packages or _is_enough(target, recipe):
                return recipe
        destination = Destination(TaskPython(platform, _release_of(minor), glibc), {}, self._is_rehearsal)
        choice = self._choice(self._wanted, destination)
        if target.python:
            return Recipe(destination, choice, needs_python=True)
        # A 64-bit computer's own Python cannot load the compiled packages of a 32-bit job.
        may_misfit = target.goes_to_others and not all(package.is_pure for package in choice.packages)
        return Recipe(destination, choice, needs_python=may_misfit, replaces_volunteers_python=may_misfit)

    def _choice(self, wanted: Wanted, destination: Destination) -> Choice:
        return Chooser(wanted, destination, self._releases, self._progress).choose()

    def _libraries(self, recipe: Recipe, target: Target) -> Collection[str]:
        """Return the shared libraries that a task's Python has; none if it has the computer's."""
        python = recipe.destination.python
        usual = pythons.usual_libraries(python.platform, python.minor)
        if self._is_rehearsal or recipe.uses_volunteers_python:
            return ()
        if recipe.conda is not None:  # on Linux it uses the volunteer's C library, with what belongs to that
            return {*recipe.conda.libraries, *(usual if python.platform.system == "linux" else ())}
        if recipe.needs_python or not target.libraries:
            return usual
        return () if _uses_system(target) else target.libraries

    def _require_complete(self, choice: Choice, target: Target) -> None:
        if choice.withheld:
            raise IncompleteError(f"the task needs {self._withheld(choice)}")
        if choice.lacking:
            advice = (
                "" if self._is_rehearsal else self._remedy.from_debian(self._wanted, target, choice.lacking)
            )
            raise NoWheelError("; ".join(choice.lacking.values()) + advice)

    def _withheld(self, choice: Choice) -> str:
        """Return the names of withheld packages with the reasons, and the option that sends them."""
        names = sorted(choice.withheld)
        reasons = " and ".join(f"{name} ({choice.withheld[name]})" for name in names)
        option = json.dumps([*self._request.packages, *names], ensure_ascii=False)
        return f"{reasons}. Volunteers can read what they get; to send it anyway, set packages={option}"

    def _differences(self, recipe: Recipe) -> Iterator[str]:
        """Yield a warning for each difference from the program that the user has not asked for."""
        choice = recipe.choice
        yield from filter(None, (source.warning for source in choice.sources.values()))
        for name, failed in choice.left_out.items():
            why = self._withheld(failed) if failed.withheld else "; ".join(failed.lacking.values())
            lead = "it needs " if failed.withheld else ""
            yield f"tasks lack {name}, and fail if they import it: {lead}{why}"
        for package in choice.packages:
            if package.kept_back:
                yield private_files.warning(package.kept_back)
        if self._wanted.statement is not None:
            yield from self._wanted.statement.warnings
            yield from self._differences_of_statement(recipe)

    def _differences_of_statement(self, recipe: Recipe) -> Iterator[str]:
        """Compare the task's imports with what a stated file gives it. Raises UsageError if one must fail."""
        wanted = self._wanted
        assert wanted.statement is not None
        file = wanted.statement.file
        built_in = recipe.destination.built_in
        modules = {name.partition("/")[0] for package in recipe.choice.packages for name in package.sizes}
        for name in wanted.imported:
            distribution = wanted.installed[name]
            if name in recipe.choice.sources or not modules.isdisjoint(distribution.tops):
                continue
            if name in built_in:
                if built_in[name] != distribution.version and not wanted.statement.fixes_for_conda(name):
                    yield f"{name} is {distribution.version} here, but {file} gives tasks {built_in[name]}"
            elif recipe.conda is not None:  # its modules may be in a package with another name
                if name not in recipe.conda.versions:
                    yield f"the task imports {name}, which {file} does not seem to list"
            elif recipe.uses_volunteers_python:
                yield self._unlisted(name).rstrip(".")
            else:
                raise UsageError(self._unlisted(name))

    def _unlisted(self, name: str) -> str:
        assert self._wanted.statement is not None
        option = json.dumps([*self._request.packages, name], ensure_ascii=False)
        file = self._wanted.statement.file
        return f"the task imports {name}, which {file} does not list: add it there, or set packages={option}."

    def _small_files(self, recipe: Recipe) -> Iterator[tuple[str, bytes]]:
        statement = self._wanted.statement
        if statement is not None and statement.variables:
            # Every worker that knows layers runs their .pth files before the task.
            line = f"import os; os.environ.update({dict(statement.variables)!a})\n"
            yield f"{PACKAGES}/pymw_variables.pth", line.encode()
        if self._is_rehearsal and not recipe.brings_python:
            yield f"{PACKAGES}/sitecustomize.py", _SITECUSTOMIZE


def _is_enough(target: Target, recipe: Recipe) -> bool:
    """Return whether packages can run in an app version's Python, or need a layer with a better one."""
    if target.is_lean:  # it lacks modules that packages may need
        return False
    if not target.libraries or _uses_system(target):
        return True
    # Earlier releases of PyMW have built Pythons with fewer libraries.
    usual = pythons.usual_libraries(recipe.destination.python.platform, target.minor)
    return recipe.links.lacking(target.libraries) <= recipe.links.lacking(usual)


def _uses_system(target: Target) -> bool:
    """Return whether it has a Python for Linux that uses the volunteer's libraries, as from --interpreter."""
    return pymw_platforms.load(target.platform).system == "linux" and GLIBC not in target.libraries


def _release_of(minor: str) -> str:
    """Return the version of a Python of which only the minor one is known: the program's, or a late one."""
    if minor == "{}.{}".format(*sys.version_info):
        return f"{minor}.{sys.version_info.micro}"
    return f"{minor}.99"  # pip would assume .0, which some packages refuse
