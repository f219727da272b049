"""Puts packages for the tasks into a runtime: the target platform's wheels, as pip finds them.

pip checks each file against the index's hash and keeps it in its own cache. It judges environment markers by
the machine that it runs on; `markers` judges them by the target platform, and requests the packages that pip
left out by name. Those without a wheel are built here.
"""

import tempfile
import zipfile
from collections.abc import Callable, Container, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from installer.exceptions import InstallerError
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name, parse_wheel_filename
from pymw_platforms import Platform

from pymw_packager.downloads import without_passwords
from pymw_packager.errors import FetchError, FormatError, NoWheelError
from pymw_packager.interpreters import installation, library, markers, pip, wheel_tags
from pymw_packager.interpreters.runtime import Prefix, minor_of
from pymw_packager.parsing import undisturbed

# Each round requests what the packages of the last one need only on the target platform; two are rare.
# Without resolving, a round adds one level of dependencies.
MOST_ROUNDS = 20


def install(
    platform: Platform,
    version: str,
    pip_arguments: Sequence[str],
    prefix: Prefix,
    progress: Callable[[str], None],
    *,
    glibc: str | None = None,
    free_threaded: bool = False,
) -> None:
    """Install packages and what they need into a runtime.

    Args:
        platform: the target of the wheels.
        version: of the runtime's Python, such as ``3.11.9``; packages may need a certain patch release.
        pip_arguments: pip's arguments, such as ``numpy>=2`` or ``-r FILE``; none: do nothing.
        prefix: where the runtime's Python looks for them.
        progress: called with each step, in a few words.
        glibc: the version of the C library that travels along, if one does.
        free_threaded: whether the runtime's Python is such a build.

    Raises:
        NoWheelError: the index has no such package for this platform and version.
        FetchError: pip has no network, or is not allowed to fetch it.
        MissingToolError: the running Python has no pip.
    """
    if not pip_arguments:
        return
    # Not in the output folder: requirements may hold passwords, and a killed build leaves them behind.
    with tempfile.TemporaryDirectory(prefix="pymw-packages-") as work:
        get = partial(fetch, platform, version, work=Path(work), glibc=glibc, free_threaded=free_threaded)
        try:
            wheels = get(pip_arguments, progress=progress)
        except NoWheelError:
            free = without_constraints(pip_arguments)
            if free == list(pip_arguments):
                raise
            wheels = get(free, progress=progress)
        unpack(wheels, platform, prefix)
    if prefix.packages.is_dir():
        installation.finish(prefix.packages, minor_of(version))


def fetch(
    platform: Platform,
    version: str,
    pip_arguments: Sequence[str],
    work: Path,
    progress: Callable[[str], None],
    *,
    glibc: str | None = None,
    free_threaded: bool = False,
    may_build: Container[str] | None = None,
) -> list[Path]:
    """Return the wheels of packages and of what they need, below `work`. See `install`.

    Building runs a package's code on this computer. `may_build` has the names of the packages for which that
    is allowed if the index has only their sources; None allows it for all.
    """
    minor = minor_of(version)
    package_list = without_passwords(" ".join(without_constraints(pip_arguments)))
    progress(f"fetching {package_list} for {platform.name}")
    problem = f"pip has no {package_list} for Python {minor} on {platform.name}"
    target = _Target(
        platform, version, wheel_tags.abi(minor, free_threaded), wheel_tags.accepted(platform, glibc)
    )
    return _Order(target, pip_arguments, problem, work, may_build).wheels(progress)


def unpack(wheels: Sequence[Path], platform: Platform, prefix: Prefix) -> None:
    """Install wheels. Raises FormatError."""
    for wheel in wheels:
        try:
            installation.unpack(wheel, platform, prefix)
        except (InstallerError, ValueError, KeyError, AttributeError, zipfile.BadZipFile) as error:
            raise FormatError(f"{wheel.name} is not a wheel as it should be: {error}.") from error


def without_constraints(pip_arguments: Sequence[str]) -> list[str]:
    """Return pip's arguments without `-c FILE`: versions to take if the platform has them."""
    return [
        argument
        for previous, argument in zip(("", *pip_arguments), pip_arguments, strict=False)
        if "-c" not in (previous, argument)
    ]


@dataclass(frozen=True)
class _Target:
    """The Python that wheels must fit: its version, and the tags of its ABI and its platform."""

    platform: Platform
    version: str
    abi: str
    tags: Sequence[str]


class _Order:
    """The wheels that a platform needs of what was asked for."""

    def __init__(
        self,
        target: _Target,
        pip_arguments: Sequence[str],
        problem: str,
        work: Path,
        may_build: Container[str] | None,
    ) -> None:
        self._may_build = may_build
        self._target = target
        self._platform = target.platform
        self._pip_arguments = list(pip_arguments)
        self._tags = list(target.tags)
        self._problem = problem
        self._work = work
        self._built: dict[str, Path] = {}
        self._dependencies: list[str] = []  # that the last `_fetch` has requested by name
        self._environment = markers.environment(target.platform, target.version)
        # pip would judge their markers by this machine.
        constraints = pip.settings().get("PIP_CONSTRAINT", "").split()
        self._constraints = [file for file in constraints if Path(file).is_file()]
        self._variables = {"PIP_CONSTRAINT": " ".join(set(constraints) - set(self._constraints))}

    def wheels(self, progress: Callable[[str], None]) -> list[Path]:
        """Return the wheels of all packages, fetched or built.

        Raises:
            NoWheelError: one has none for the platform.
            FetchError: pip failed, or did not fetch what it was asked for.
        """
        selection = self._selection()
        for project in selection.projects:
            self._build(project, [project], selection, progress)
        if not without_constraints(self._selection().arguments):
            return []
        self._fetch_locked(progress)
        if selection.is_complete:
            return self._download(self._selection(), ["--no-deps"])[0]
        if selection.lines and all(map(_has_hash, selection.lines)):  # then dependencies need hashes, too
            return self._fetch(self._selection(), "--no-deps", "--require-hashes")[0]
        while True:  # each turn builds another package, or is the last
            selection = self._selection()
            wheels, failure = list[Path](), None
            try:
                wheels, has_backtracked = self._fetch(selection)
                if not has_backtracked:
                    return wheels
            except NoWheelError as error:
                failure = error
            # A package has only sources, or only this machine needs it. pip then fails, or goes back to
            # releases of others that did without it. Requesting each one by name shows which it is.
            try:
                newest, _ = self._fetch(selection, "--no-deps")
                return wheels or newest
            except NoWheelError as error:
                lacking = error
            try:
                self._build_from_index(lacking, selection, progress)
            except NoWheelError as error:
                if failure is None:
                    return wheels
                raise (failure if error.package else error) from None

    def _fetch_locked(self, progress: Callable[[str], None]) -> None:
        """Fetch the packages that have hashes; from then on they are requested as files.

        In one run with the others, pip would demand hashes of all: also of those that the user adds to a lock
        file, and of dependencies that only this machine has.
        """
        while lines := list(filter(_has_hash, (selection := self._selection()).lines)):
            folder, wanted = self._folder(), self._file([*selection.settings, *lines, *selection.constraints])
            options = _options(self._tags, self._target.version, self._target.abi)
            command = ["download", "--no-deps", "--dest", str(folder), *options, "-r", str(wanted)]
            try:
                pip.run(command, self._problem, self._variables)
            except NoWheelError as lacking:
                self._build_from_index(lacking, selection, progress)
            else:
                self._built |= {parse_wheel_filename(wheel.name)[0]: wheel for wheel in folder.glob("*.whl")}
                return

    def _folder(self) -> Path:
        return Path(tempfile.mkdtemp(dir=self._work))

    def _file(self, lines: Sequence[str]) -> Path:
        """Return a new requirements file with these lines."""
        file = self._folder() / "wanted.txt"
        file.write_text("\n".join([*lines, ""]), encoding="utf-8")
        return file

    def _selection(self) -> markers.Selection:
        own = [part for file in self._constraints for part in ("-c", file)]
        return markers.Selection([*self._pip_arguments, *own], self._environment, self._folder(), self._built)

    def _build_from_index(
        self, lacking: NoWheelError, selection: markers.Selection, progress: Callable[[str], None]
    ) -> None:
        """Build the package for which pip has found no wheel; raise NoWheelError if that does not help."""
        name = canonicalize_name(lacking.package)
        lines = [
            line
            for line in (*selection.lines, *self._dependencies)
            if canonicalize_name(undisturbed(Requirement, line.partition(" -")[0]).name) == name
        ]
        is_allowed = self._may_build is None or name in self._may_build
        if not lines or name in self._built or not is_allowed:
            raise lacking
        self._build(name, [*lines, *selection.constraints], selection, progress)

    def _build(
        self, project: str, lines: list[str], selection: markers.Selection, progress: Callable[[str], None]
    ) -> None:
        """Build the wheel of a project or package that these lines of a file of requirements name.

        Raises:
            NoWheelError: it cannot be built, or has compiled parts and the platform is another one.
        """
        shown = without_passwords(project)
        progress(f"building {shown}")
        folder, wanted = self._folder(), self._file([*selection.settings, *lines])
        command = ["wheel", "--no-deps", "--wheel-dir", str(folder), "-r", str(wanted)]
        pip.run(command, f"pip could not build {shown}", self._variables)
        (wheel,) = folder.glob("*.whl")
        tags = sorted({tag.platform for tag in parse_wheel_filename(wheel.name)[3]} - {"any"})
        own_abi = wheel_tags.abi(library.RUNNING, library.FREE_THREADED)
        if tags and not (self._platform.is_this_host() and self._target.abi == own_abi):
            raise NoWheelError(
                f"{self._problem}: {wheel.name.split('-')[0]} has compiled parts, and what is built here "
                f"does not run on {self._platform.name}; name a wheel of it, as cibuildwheel makes them, "
                "or leave out this platform."
            )
        self._built[project] = wheel
        self._tags += tags

    def _fetch(self, selection: markers.Selection, *more_options: str) -> tuple[list[Path], bool]:
        """Fetch the wheels that the platform needs; also return whether pip rejected a newest version."""
        self._dependencies = []
        for _ in range(MOST_ROUNDS):
            fetched, has_backtracked = self._download(selection, [*more_options, *self._dependencies])
            wheels, missing = markers.choose(fetched, selection.requirements, self._environment)
            if not missing:
                return wheels, has_backtracked
            if set(missing) <= set(self._dependencies):
                break
            self._dependencies += missing
        raise FetchError(
            f"{self._problem}: it ended well and left out {', '.join(missing)}; see `pip config list`."
        )

    def _download(self, selection: markers.Selection, more: Sequence[str]) -> tuple[list[Path], bool]:
        """Run pip once, with more arguments. Returns as `_fetch`."""
        options = _options(self._tags, self._target.version, self._target.abi)
        for built in {wheel.parent for wheel in self._built.values()}:  # for the packages that need them
            options += ["--find-links", str(built)]
        folder = self._folder()
        command = ["download", "--dest", str(folder), *options, *selection.arguments, *more]
        has_backtracked = pip.run(command, self._problem, self._variables)
        return sorted(folder.glob("*.whl")), has_backtracked


def _has_hash(line: str) -> bool:
    return "--hash" in line


def download_release(lines: Sequence[str], tags: Sequence[str], version: str, abi: str, work: Path) -> Path:
    """Download one wheel without its dependencies, with the user's indexes and logins.

    Args:
        lines: of a requirements file: its settings, and last the release.
        tags, version, abi: describe the Python that the wheel must fit.
        work: an empty folder.

    Raises:
        NoWheelError: no index has such a wheel.
        FetchError: pip failed.
    """
    wanted = work / "wanted.txt"
    wanted.write_text("\n".join(lines), encoding="utf-8")
    command = ["download", "--no-deps", "--dest", str(work), *_options(tags, version, abi), "-r", str(wanted)]
    pip.run(command, f"pip has no {lines[-1]} for {tags[0]}", {"PIP_CONSTRAINT": ""})
    (wheel,) = work.glob("*.whl")
    return wheel


def download(pinned: Path, tag: str, minor: str, folder: Path) -> None:
    """Download the wheels that a file names, with their hashes, for one platform tag.

    Raises:
        FetchError: a wheel could not be found, fetched or verified.
        MissingToolError: the running Python has no pip.
    """
    arguments = ["--no-deps", "--require-hashes", "-r", str(pinned), "--dest", str(folder)]
    pip.run(
        ["download", *arguments, *_options([tag], minor, wheel_tags.abi(minor))],
        f"pip could not fetch the wheel of Python {minor} for {tag}",
    )


def _options(tags: Sequence[str], version: str, abi: str) -> list[str]:
    options = ["--only-binary", ":all:", "--implementation", "cp", "--python-version", version, "--abi", abi]
    return options + [option for tag in tags for option in ("--platform", tag)]
