"""Decides what each platform of a project gets for a task, and tells the user."""

# A task that needs no layers should not wait for the modules that make them.
# ruff: noqa: PLC0415

import shlex
import sys
from collections.abc import Callable, Collection, Sequence
from dataclasses import replace
from pathlib import Path

import pymw_platforms
from pymw_platforms import PlatformError
from pymw_worker import bundle

from pymw_packager.errors import FetchError, NoWheelError, PackagerError, StorageError
from pymw_packager.layers.plan import Environment, Plan
from pymw_packager.layers.targets import Target
from pymw_packager.layers.wanted import Wanted
from pymw_packager.progress import PlainProgress
from pymw_packager.warn_once import WarnOnce

_OLDEST = (3, 8)  # Python that can unpack layers


class Planner:
    """Makes the plans of one program, and prints each message once.

    Args:
        here: the program's minor version of Python.
        remedy: returns the command that builds packages into app versions; it may ask the server.
        warnings: knows the messages that earlier plans have shown.
    """

    def __init__(self, here: str, remedy: Callable[[], str], warnings: WarnOnce) -> None:
        self._here = here
        self._remedy = remedy
        self._warnings = warnings
        self._build_options = ""
        self.was_hindered = False  # by the network or the disk: a later plan may be better

    def plan(
        self,
        modules: Collection[str],
        packages: Sequence[str],
        environment: str | bool | None,
        pythons: str,
        targets: Sequence[Target],
    ) -> Plan:
        """Make the layers for a task; where that fails, warn.

        Args:
            modules: the installed ones that it may import.
            packages, environment: its options. Without them, app versions that have no Python get no layers:
                they were built to use what volunteers have installed.
            pythons: the versions of Python that can run it, as in its code bundle.
            targets: the app versions of the project's computers; none if they are unknown.

        Raises:
            PackagerError: an option is wrong.
        """
        wanted, is_asked = _wanted(modules, packages, environment), bool(packages or environment)
        platforms, lacking = {}, {}
        self._build_options = self._options_to_build(wanted, self._minor(pythons), targets)
        for name, file in sorted(wanted.edited.items()):
            self._warnings.warn(
                f"{file} has changed since {name} was installed, but tasks get the original. "
                f'To send yours, set packages=["{name}"]'
            )
        if not targets:
            self._go_without(
                wanted, Target("volunteers"), "the project has no app version yet, or does not describe it"
            )
        for target in targets:
            try:
                platforms[target.platform] = self._environment(wanted, pythons, target, is_asked)
            except NoWheelError as error:
                lacking[target.platform] = str(error).rstrip(".")
        plan = Plan(platforms)
        if plan.brings_python:  # the launcher then takes any Python, which only layers can make up for
            fitting = {each.platform for each in targets if each.python and _accepts(pythons, each.minor)}
            plan = Plan(
                {name: each for name, each in platforms.items() if each.all_layers or name in fitting}
            )
        for target in targets:
            if target.platform in lacking and not plan.platforms:
                self._go_without(wanted, target, lacking[target.platform])
            elif target.platform not in plan.platforms:
                why = lacking.get(target.platform, f"its app version lacks Python {pythons}")
                self._warnings.warn(f"{target.platform} gets no such tasks: {why}")
        self._compare(plan)
        if downloads := [_download(name, each) for name, each in plan.platforms.items() if each.all_layers]:
            self._warnings.warn(f"each computer downloads once: {'; '.join(downloads)}", show=self._say)
        return plan if lacking or any(each.is_made for each in plan.platforms.values()) else Plan()

    def _compare(self, plan: Plan) -> None:
        """Warn of packages whose version depends on the platform, as it may if nothing has fixed it."""
        made = [each.versions for each in plan.platforms.values() if each.is_made]
        for name in sorted({name for versions in made for name in versions}):
            if len(found := sorted({versions[name] for versions in made if name in versions})) > 1:
                self._warnings.warn(
                    f"{name} is {' or '.join(found)}, depending on the platform: name one version"
                )

    def _environment(self, wanted: Wanted, pythons: str, target: Target, is_asked: bool) -> Environment:
        """Return the environment of a platform. Raises NoWheelError if its tasks would be sure to fail."""
        fits = bool(target.python) and _accepts(pythons, target.minor)
        as_it_is = Environment(target.minor or self._here)
        has_all = wanted.roots <= wanted.versions.keys() and wanted.key is not None
        # The app version already has the program's versions, so its computers need no download.
        if fits and (
            (not wanted.arguments and not wanted.roots) or (has_all and not _differences(wanted, target))
        ):
            return replace(as_it_is, versions=target.packages)
        if not target.takes_layers or (target.python and _numbers(target.minor) < _OLDEST):
            self._go_without(wanted, target, "its server or its app version cannot send packages")
        elif not target.python and not is_asked:
            self._go_without(
                wanted, target, "tasks use the volunteer's Python, unless you set environment=True"
            )
        else:
            try:
                return self._made(wanted, pythons, target, fits)
            except (PackagerError, PlatformError) as error:
                if not isinstance(error, NoWheelError):
                    self.was_hindered |= isinstance(error, FetchError | StorageError)
                if wanted.instead:
                    self._warnings.warn(f"{str(error).rstrip('.')}; trying another way", show=self._say)
                    return self._environment(wanted.instead(), pythons, target, is_asked)
                if isinstance(error, NoWheelError) and not wanted.roots <= target.packages.keys():
                    raise
                self._go_without(wanted, target, str(error).rstrip("."), is_failure=True)
        return as_it_is

    def _made(self, wanted: Wanted, pythons: str, target: Target, fits: bool) -> Environment:
        from pymw_packager.layers import making

        platform = pymw_platforms.load(target.platform)
        minor = target.minor if fits else self._minor(pythons)
        python, version, built_in = making.Made(), target.python or minor, target.packages
        if version == "{}.{}".format(*sys.version_info):  # pip would assume .0, which some packages refuse
            version += f".{sys.version_info.micro}"
        if wanted.conda or (target.python and (not fits or target.is_lean)):
            python = making.python(wanted, platform, minor, self._say)
            version, built_in = python.versions["python"], python.for_pip
        made = making.Made()
        if wanted.arguments:
            made = making.packages(wanted, platform, version, built_in, self._say)
        for name, why in {**wanted.withheld, **made.withheld}.items():
            if built_in.get(name) != wanted.versions.get(name, ""):
                has = f"tasks get the app version's {built_in[name]}" if name in built_in else "tasks lack it"
                self._warnings.warn(
                    f"{name} is not sent, because {why}, and volunteers can read what they get: {has}. "
                    f'To send it, set packages=["{name}"]'
                )
        versions = {**python.versions, **built_in, **made.versions}
        return Environment(minor, next(iter(python.layers), None), made.layers, versions, is_made=True)

    def _go_without(self, wanted: Wanted, target: Target, why: str, is_failure: bool = False) -> None:
        """Warn that a platform gets no layers, if its packages differ or making the layers has failed."""
        differences = _differences(wanted, target)
        if not differences and not is_failure:
            return
        text = f"no layers for {target.platform}: {why}"
        if differences:
            text += f". {'; '.join(differences)}"
            if self._build_options:
                text += f". To build them in: {self._remedy()} {self._build_options}"
        self._warnings.warn(text)

    def _options_to_build(self, wanted: Wanted, minor: str, targets: Sequence[Target]) -> str:
        """Return the options of the command that builds the packages in; "" if it cannot."""
        if wanted.conda and not wanted.instead:
            return ""
        # A new app version has only what its command names, and other programs need the present packages.
        present = {name: number for target in targets for name, number in target.packages.items()}
        requests = {name: f"{name}=={wanted.versions.get(name, number)}" for name, number in present.items()}
        if wanted.file:
            requests = {name: pin for name, pin in requests.items() if name not in wanted.roots}
        requests |= wanted.to_build
        words = ["--python-version", minor, *(["--requirement", wanted.file] if wanted.file else [])]
        words += ["--package", *sorted(requests.values())] if requests else []
        return shlex.join(words)

    def _minor(self, pythons: str) -> str:
        """Return the version of Python to send: the program's, or else the oldest that can run the task."""
        return (
            self._here if _accepts(pythons, self._here) else "{}.{}".format(*bundle.check_python(pythons)[0])
        )

    def _say(self, text: str) -> None:
        PlainProgress().say(f"pymw: {text}")


def _wanted(modules: Collection[str], packages: Sequence[str], environment: str | bool | None) -> Wanted:
    if isinstance(environment, str):
        from pymw_packager.layers import stated

        return stated.read(Path(environment), packages)
    if not modules and not packages:
        return Wanted()
    from pymw_packager.layers import installed

    return installed.find(modules, packages)


def _differences(wanted: Wanted, target: Target) -> list[str]:
    """Return a phrase for each package that an app version lacks, or has in another version."""
    absent = "missing" if target.python else "unknown"
    return [
        f"{name} is {wanted.versions.get(name, 'wanted')} here and {target.packages.get(name, absent)} there"
        for name in sorted(wanted.roots | (wanted.versions.keys() & target.packages.keys()))
        if name not in target.packages
        or target.packages[name] != wanted.versions.get(name, target.packages[name])
    ]


def _download(platform: str, environment: Environment) -> str:
    python = f" with Python {environment.minor}" if environment.python else ""
    return f"{sum(layer.size for layer in environment.all_layers) / 1e6:.1f} MB{python} for {platform}"


def _numbers(minor: str) -> tuple[int, ...]:
    return tuple(map(int, minor.split(".")))


def _accepts(pythons: str, minor: str) -> bool:
    return bool(bundle.accepts(pythons, _numbers(minor)))
