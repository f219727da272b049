"""Decides which platforms of a project get a task: those whose environment is complete.

    master.submit(fit, table)      # needs scipy; the index is down, or a platform has no wheel

A task that is sent without scipy is sure to fail, on a volunteer's computer, hours later. So it waits if the
obstacle can pass (PostponedError), and is refused at once if it cannot (IncompleteError).
"""

# A task that needs no layers should not wait for the modules that make them.
# ruff: noqa: PLC0415

from __future__ import annotations

import errno
import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from pymw_platforms import PlatformError
from pymw_worker.formats import bundle

from pymw_packager import cache
from pymw_packager.errors import (
    IncompleteError,
    NetworkError,
    PackagerError,
    PostponedError,
    StorageError,
    UsageError,
)
from pymw_packager.layers import without_layers
from pymw_packager.layers.plan import Environment, Plan
from pymw_packager.layers.targets import Target
from pymw_packager.layers.wanted import Request, Wanted
from pymw_packager.progress import PlainProgress, Progress
from pymw_packager.sizes import size
from pymw_packager.warn_once import WarnOnce

if TYPE_CHECKING:
    from pymw_packager.layers.recipes import Recipe

_OLDEST = (3, 8)  # Python that can unpack layers
_SHORTAGES = (errno.ENOSPC, errno.EDQUOT, errno.ENOMEM, errno.EMFILE, errno.ENFILE, errno.EAGAIN)


@dataclass
class Draft:
    """What is decided about each platform, by name, before anything large is packed.

    Attributes:
        as_it_is: the platforms whose tasks run in the app version, without layers.
        recipes: those that get layers.
        lacking: why a platform gets no tasks.
        hindered: why it gets none for now.
        app_bytes: what a computer downloads for its app version; 0 if that is unknown.
        needs_packages: whether the standard library is not enough for the task.
        needs_only_python: whether it needs no packages, and has not asked for layers. If no platform can be
            sent its Python, such as 2.5, it goes to all without layers, and launchers look for one that the
            volunteer has installed.
    """

    as_it_is: dict[str, Environment] = field(default_factory=dict)
    recipes: dict[str, Recipe] = field(default_factory=dict)
    lacking: dict[str, str] = field(default_factory=dict)
    hindered: dict[str, str] = field(default_factory=dict)
    app_bytes: dict[str, int] = field(default_factory=dict)
    needs_packages: bool = False
    needs_only_python: bool = False

    @contextmanager
    def attempt(self, platform: str) -> Iterator[None]:
        """Note a platform's error, which need not concern the others."""
        try:
            yield
        except UsageError:
            raise
        except (PackagerError, PlatformError) as error:
            reasons = self.hindered if _can_pass(error) else self.lacking
            reasons[platform] = str(error).rstrip(".")
            self.recipes.pop(platform, None)

    def require_a_platform(self) -> None:
        """Raise PostponedError or IncompleteError if no platform is left."""
        if self.as_it_is or self.recipes:
            return
        if self.hindered:
            raise PostponedError(next(iter(self.hindered.values())))
        if self.lacking and not self.needs_only_python:
            reasons = "; ".join(dict.fromkeys(self.lacking.values()))
            raise IncompleteError(
                f"{reasons}. If volunteers have the packages in their app version or their own Python, "
                "set environment=False."
            )


class _NoWarnings(WarnOnce):
    def warn(self, *_: object, **__: object) -> None:
        """Show nothing."""


class Planner:
    """Makes the plans of one program. Threads may share it.

    Args:
        here: the program's minor version of Python.
        remedy: returns the command that builds packages into app versions; it may ask the server.
        warnings: shows how tasks differ from the program, unless earlier plans have.
        progress: shows the long steps.
        is_rehearsal: whether the tasks run on this computer, as on the interface `generic`.
        has_other_versions: whether computers may come whose app versions differ from the targets.
    """

    def __init__(
        self,
        here: str,
        remedy: Callable[[], str],
        warnings: WarnOnce,
        progress: Progress | None = None,
        is_rehearsal: bool = False,
        has_other_versions: bool = False,
    ) -> None:
        self._here = here
        self._remedy = remedy
        self._warnings = warnings
        self._told = WarnOnce()
        self._progress = progress or Progress()
        self._is_rehearsal = is_rehearsal
        self._has_other_versions = has_other_versions

    def plan(self, request: Request, targets: Sequence[Target]) -> Plan:
        """Return what each platform gets for a task: `draft`, and then `pack`."""
        return self.pack(self.draft(request, targets))

    def draft(self, request: Request, targets: Sequence[Target]) -> Draft:
        """Choose the packages of each platform, and download what is not installed.

        Args:
            request: of the task.
            targets: the app versions of the project's computers; none if they are unknown.

        Raises:
            PostponedError: no platform is complete, but one may be later.
            PackagerError: none can be, or an option is wrong.
        """
        wanted = _wanted(request)
        minor = self._minor(request, wanted)
        remedy = without_layers.Remedy(self._remedy, minor, targets)
        draft = Draft(needs_only_python=wanted.is_empty and not request.is_explicit)
        draft.needs_packages = not wanted.is_empty
        draft.app_bytes = {target.platform: target.download for target in targets}
        if not targets:
            why = "the project does not describe its app versions"
            self._warn(without_layers.warning(wanted, Target("volunteers"), why, remedy))
        with_layers = []
        for target in targets:
            why = why_no_layers(request, target)
            if wanted.is_empty and _has_python(target, request):
                draft.as_it_is[target.platform] = Environment(target.minor, versions=target.packages)
            elif not why:
                with_layers.append(target)
            elif request.is_explicit and (missing := without_layers.missing(wanted, target)):
                advice = remedy.sentence(wanted, target)
                draft.lacking[target.platform] = f"{why}, and it lacks {missing}{advice}"
            else:
                self._warn(without_layers.warning(wanted, target, why, remedy))
                draft.as_it_is[target.platform] = Environment(target.minor or minor, versions=target.packages)
        if with_layers:
            self._add_recipes(draft, request, wanted, with_layers, minor)
        self._require_python(draft, request, targets)
        draft.require_a_platform()
        return draft

    def pack(self, draft: Draft) -> Plan:
        """Make the layers of a draft, or find them in the cache. Raises as `draft`."""
        draft = replace(
            draft, recipes=dict(draft.recipes), lacking=dict(draft.lacking), hindered=dict(draft.hindered)
        )
        platforms = dict(draft.as_it_is)
        for name, recipe in list(draft.recipes.items()):
            with draft.attempt(name):
                platforms[name] = recipe.environment(self._progress)
        draft.require_a_platform()
        if not platforms:
            return Plan()
        for name, why in draft.lacking.items():
            self._warn(f"{name} gets no such tasks: {why}")
        for name, why in draft.hindered.items():
            self._warn(f"{name} gets no such tasks for now, and PyMW keeps trying: {why}")
        self._compare_platforms(platforms)
        self._tell_downloads(platforms, draft.app_bytes)
        if not (draft.lacking or draft.hindered or any(each.is_made for each in platforms.values())):
            # Another platform's app version may lack the packages that these have, or leave to volunteers.
            is_limited = draft.needs_packages and self._has_other_versions
            return Plan(
                without_layers=tuple(sorted(platforms)) if is_limited else (),
                uses_app_version=draft.needs_packages and any(each.versions for each in platforms.values()),
            )
        return Plan(dict(sorted(platforms.items())), is_provisional=bool(draft.hindered))

    def pack_ahead(self, request: Request, platform: str) -> None:
        """Fill the cache with the layers that a task will probably need, while its app version is built.

        That is only a guess, so the real plan has all warnings and errors.
        """
        planner = Planner(self._here, self._remedy, _NoWarnings(), self._progress)
        python = ".".join(map(str, sys.version_info[:3]))  # a server builds the version that runs it
        with suppress(PackagerError):
            draft = planner.draft(request, [Target(platform, python, takes_layers=True)])
            for recipe in draft.recipes.values():
                recipe.environment(self._progress)

    def _tell_downloads(self, platforms: dict[str, Environment], app_bytes: dict[str, int]) -> None:
        """Say what a new computer downloads, unless a program has said so of the same layers already."""
        from pymw_packager.layers import store

        with_layers = {name: each for name, each in platforms.items() if each.all_layers}
        if not with_layers:
            return
        downloads = [_download(name, each, app_bytes.get(name, 0)) for name, each in with_layers.items()]
        message = f"pymw: each computer downloads once: {'; '.join(downloads)}"
        hashes = [layer.sha256 for each in with_layers.values() for layer in each.all_layers]
        key = f"{cache.digest([message, *hashes])}-told"
        if not store.recall(key):
            self._told.warn(message, show=PlainProgress().say)
            with suppress(PackagerError):  # then the next program says it again
                store.remember(key, True)

    def _add_recipes(
        self, draft: Draft, request: Request, wanted: Wanted, targets: Sequence[Target], minor: str
    ) -> None:
        from pymw_packager.layers import recipes
        from pymw_packager.layers.releases import Releases

        remedy = without_layers.Remedy(self._remedy, minor, targets)
        with closing(Releases()) as releases:
            writer = recipes.RecipeWriter(
                request, wanted, releases, self._progress, self._is_rehearsal, remedy
            )
            for target in targets:
                fits = _has_python(target, request) and _is_stated_python(wanted, target.minor)
                with draft.attempt(target.platform):
                    draft.recipes[target.platform] = writer.recipe(target, target.minor if fits else minor)
        # An import that may never run is no reason to refuse a task. But if some platforms have its package,
        # the task goes only to those.
        complete = [name for name, recipe in draft.recipes.items() if not recipe.lacks_optional]
        for name, recipe in list(draft.recipes.items()):
            if recipe.lacks_optional and (complete or draft.hindered):
                draft.lacking[name] = recipe.lacks_optional
                del draft.recipes[name]
        for recipe in draft.recipes.values():
            for warning in recipe.warnings:
                self._warn(warning)

    def _require_python(self, draft: Draft, request: Request, targets: Sequence[Target]) -> None:
        """If some platforms get a Python, the launcher takes any; the others must then have the right one."""
        if not any(recipe.brings_python for recipe in draft.recipes.values()):
            return
        for target in targets:
            recipe = draft.recipes.get(target.platform)
            has_layers = recipe is not None and recipe.has_layers
            is_left = recipe is not None or target.platform in draft.as_it_is
            if is_left and not has_layers and not _has_python(target, request):
                draft.lacking[target.platform] = f"its app version lacks Python {request.pythons}"
                draft.as_it_is.pop(target.platform, None)
                draft.recipes.pop(target.platform, None)

    def _compare_platforms(self, platforms: dict[str, Environment]) -> None:
        """Warn of packages whose version depends on the platform, as it may if nothing has fixed it."""
        by_platform = [each.versions for each in platforms.values() if each.is_made]
        differences = []
        for name in sorted({name for versions in by_platform for name in versions}):
            distinct = sorted({versions[name] for versions in by_platform if name in versions})
            if len(distinct) > 1:
                differences.append(f"{name} is {' or '.join(distinct)}")
        if differences:  # in one message: a dozen of conda's libraries may differ
            self._warn(f"{'; '.join(differences)}, depending on the platform: name one version")

    def _minor(self, request: Request, wanted: Wanted) -> str:
        """Return the version of Python to send: the program's, or else the oldest that fits."""
        oldest = "{}.{}".format(*bundle.check_python(request.pythons)[0])
        newer = [f"3.{number}" for number in range(_OLDEST[1], 30)]
        usable = [minor for minor in (self._here, oldest, *newer) if _accepts(request.pythons, minor)]
        for minor in usable:
            if _is_stated_python(wanted, minor):
                return minor
        if wanted.statement is None:
            return oldest
        raise UsageError(wanted.statement.conflict_with(request.pythons))

    def _warn(self, text: str) -> None:
        if text:
            self._warnings.warn(text)


def _wanted(request: Request) -> Wanted:
    if not request.has_packages:
        return Wanted()
    from pymw_packager.layers import needs

    try:
        return needs.find(request)
    except PackagerError as error:
        if _can_pass(error):
            raise PostponedError(str(error)) from error
        raise


def _can_pass(error: Exception) -> bool:
    """Return whether waiting may help. A file that we may not read, or pip's complaint, needs the user."""
    if isinstance(error, StorageError):
        return not isinstance(error.__cause__, OSError) or error.__cause__.errno in _SHORTAGES
    return isinstance(error, NetworkError)


def why_no_layers(request: Request, target: Target) -> str:
    """Return why a task cannot send packages to an app version; "" if it can."""
    if not target.takes_layers or (target.python and _numbers(target.minor) < _OLDEST):
        return "its server or its app version cannot send packages"
    if not target.python and not request.is_explicit:
        return "tasks use the volunteer's Python, unless you set environment=True"
    return ""


def _has_python(target: Target, request: Request) -> bool:
    return bool(target.python) and _accepts(request.pythons, target.minor)


def _is_stated_python(wanted: Wanted, minor: str) -> bool:
    return wanted.statement is None or wanted.statement.accepts_python(minor)


def _download(platform: str, environment: Environment, app_bytes: int) -> str:
    layers = sum(layer.size for layer in environment.all_layers)
    packages = f"packages and Python {environment.minor}" if environment.python else "packages"
    if not app_bytes:
        return f"{size(layers)} of {packages} for {platform}, besides the app version"
    return f"{size(layers + app_bytes)} for {platform}, of which {size(layers)} are the task's {packages}"


def _numbers(minor: str) -> tuple[int, ...]:
    return tuple(map(int, minor.split(".")))


def _accepts(pythons: str, minor: str) -> bool:
    return bool(bundle.accepts(pythons, _numbers(minor)))
