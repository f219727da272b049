"""Builds one app version: the folder `OUTPUT/pymw/VERSION/PLATFORM/` that BOINC's update_versions takes.

    pymw_1.04_windows_intelx86.exe                      the launcher with its configuration; the main program
    pymw_worker_RELEASE_HASH.zip                        the worker (worker_archive.py)
    pymw_python3.11.9_windows_intelx86_HASH.tar.zst     the embedded Python (payload.py)
    version.xml                                         lists the others; not downloaded

Each name has the version or a hash of the content, so volunteers download a Python again only if it has
changed. The files have no logical names: the launcher opens them beside itself, in the project's folder.

It is assembled in a temporary folder beside and renamed when it is whole. A folder that is there already is
never changed: BOINC knows a file by its name and takes no second one of the same name.
"""

import filecmp
import hashlib
import shutil
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field, replace
from pathlib import Path

from pymw_platforms import BROWSER, Platform, PlatformError
from pymw_worker.system import durable

from pymw_packager import (
    cache,
    earlier_builds,
    gzip_transfer,
    in_launcher,
    interpreters,
    launcher_config,
    native_programs,
    payload,
    task_keys,
    worker_archive,
)
from pymw_packager.check import check
from pymw_packager.errors import FormatError, ImmutableError, InterpreterError, PackagerError, UsageError
from pymw_packager.executables import machine_types
from pymw_packager.files import error_context, sha256_of, write_bytes
from pymw_packager.interpreters import Runtime
from pymw_packager.interpreters.contents import is_not_lean
from pymw_packager.launcher_config import MODULES, PYTHON_MIN, LauncherConfig, PayloadEntry
from pymw_packager.names import APP, VERSION_XML, content_name, folder_name
from pymw_packager.progress import Progress
from pymw_packager.recipes import Recipe as Recipe  # noqa: PLC0414  released here
from pymw_packager.temporary_folder import work_folder
from pymw_packager.version_xml import VersionXml
from pymw_packager.wasi import facts
from pymw_packager.wasi import runtime as wasi_runtime
from pymw_packager.wasi.native import program_name


@dataclass(frozen=True)
class PackagedFile:
    """One file of an app version: what it is, its physical name, its size in bytes and its hash.

    `saved` is the number of bytes that BOINC's compressed transfer saves.
    """

    role: str
    name: str
    size: int
    sha256: str
    saved: int = 0


@dataclass(frozen=True)
class AppVersion:
    """A built app version.

    Attributes:
        recipe: what was asked for.
        folder: where it is.
        python: version of the embedded Python, such as ``3.11.9``; None: there is none.
        files: what a volunteer downloads.
        unchanged: whether the same app version was there already.
        packages: version of each package in the embedded Python, by name.
    """

    recipe: Recipe
    folder: Path
    python: str | None
    files: tuple[PackagedFile, ...]
    unchanged: bool
    packages: dict[str, str] = field(default_factory=dict)

    @property
    def download(self) -> int:
        """Bytes that each volunteer downloads, once."""
        return sum(map(self.download_of, self.files))

    def download_of(self, file: PackagedFile) -> int:
        """Return the bytes that a volunteer downloads for one of its files."""
        return file.size if self.recipe.platform.name == BROWSER else file.size - file.saved


def build(recipe: Recipe, output: Path, progress: Progress) -> AppVersion:
    """Build the app version `output/pymw/VERSION/PLATFORM/`.

    Raises:
        PackagerError: it cannot be built; `output` holds then what it held before.
    """
    own_name = recipe.folder_name or folder_name(recipe.platform.name, recipe.runtime)
    destination = output / APP / recipe.version / own_name
    _require_same_keys(recipe, destination)
    with progress.running(), _work_folder(destination) as work:
        new_folder = work / recipe.version / own_name  # `check` reads both names
        new_folder.mkdir(parents=True)
        requirements = _with_versions(recipe, destination, work / "versions.txt")
        runtime = _runtime(replace(recipe, requirements=requirements), work / "runtime", progress)
        packages = earlier_builds.versions_in_runtime(runtime.folder) if runtime else {}
        # To build an app version again where it stands stays harmless.
        if packages and not recipe.allow_different_versions and not destination.exists():
            earlier_builds.require_same_versions(packages, recipe.platform.name, destination.parent)
        if recipe.runtime:
            _add_task_runtime(recipe, work / "runtime", progress)
        entry = _pack(recipe, runtime, work / "runtime", new_folder, progress)
        python = runtime.version if runtime else None
        if entry and entry.version:
            worker = worker_archive.build_for(entry.version, progress.say, recipe.network)
        else:
            worker = worker_archive.build(network=recipe.network)
        files = _write_files(recipe, new_folder, python, entry, worker)
        _verify(recipe, new_folder, runtime, progress)
        unchanged = _install(new_folder, destination, recipe.launcher)
        if entry and not (destination / entry.name).exists():
            progress.say(
                f"note: {destination} stays as it was built, although this machine's Python was updated "
                "since; for the new one, give a higher --app-version"
            )
            files = _files_there(
                files, entry, launcher_config.of_app_version(destination).payload, destination
            )
        return AppVersion(recipe, destination, python, files, unchanged, packages)


def _verify(recipe: Recipe, folder: Path, runtime: Runtime | None, progress: Progress) -> None:
    """Check a new app version as a server will, and import its packages; raise PackagerError for a fault."""
    from pymw_packager.interpreters import trying  # noqa: PLC0415  slow to import

    verdict = check(folder)
    if verdict.faults:
        raise InterpreterError(f"the app version would not work: {verdict.faults[0]}")
    notes = [f"note: {warning.removesuffix('.')}" for warning in verdict.warnings]
    # After packing, since packages may write into their own folders when they are imported.
    for note in [*notes, *(trying.import_packages(runtime, recipe.platform) if runtime else ())]:
        progress.say(note)


def _require_same_keys(recipe: Recipe, destination: Path) -> None:
    """Raise UsageError if other platforms of an app version trust other keys.

    A task is signed once: it would run on some of them only, or unsigned ones on some.
    """
    for folder in sorted(destination.parent.glob("[!.]*/")):
        if folder == destination:
            continue
        try:
            config = launcher_config.of_app_version(folder)
        except (PackagerError, PlatformError):
            continue  # --check says what is wrong with it
        if (set(config.trust), set(config.revoked)) != (set(recipe.trust), set(recipe.revoked)):
            theirs = task_keys.in_words(config.trust, config.revoked).removesuffix(".")
            raise UsageError(
                f"{folder.name} of version {recipe.version} has other keys: {theirs}; give every platform "
                "the same --key and --revoked, or another --app-version."
            )


def _with_versions(recipe: Recipe, destination: Path, constraints: Path) -> tuple[str, ...]:
    """Return the requirements, with the versions of packages that the app version has already.

    So a build can be repeated, or continued with other platforms, after a new release of a package.
    """
    if not recipe.requirements:
        return ()
    chosen = earlier_builds.chosen_versions(destination.parent, destination, recipe.allow_different_versions)
    constraints.write_text(
        "".join(f"{name}=={version}\n" for name, version in chosen.items()), encoding="utf-8"
    )
    return (*recipe.requirements, "-c", str(constraints)) if chosen else recipe.requirements


@contextmanager
def _work_folder(destination: Path) -> Iterator[Path]:
    """Yield a folder for intermediate files, on the destination's file system, and remove it afterwards.

    It is in the application's folder, where update_versions ignores names that are not version numbers.
    """
    home = destination.parents[1]
    with error_context(home, "written"), no_empty_folders(home):
        home.mkdir(parents=True, exist_ok=True)
        with work_folder(home) as folder:
            yield folder


@contextmanager
def no_empty_folders(home: Path) -> Iterator[None]:
    """Remove the application's folder and the one above in the end, if they are new and still empty."""
    new = [folder for folder in (home, home.parent) if not folder.exists()]
    try:
        yield
    finally:
        for empty in new:  # rmdir leaves one in which something was built
            with suppress(OSError):
                empty.rmdir()


def _runtime(recipe: Recipe, folder: Path, progress: Progress) -> Runtime | None:
    """Make the runtime that comes along, if there is to be one.

    Raises:
        UsageError: the options ask for a Python that this platform cannot have.
    """
    platform, source = recipe.platform, recipe.interpreter
    if source == "none" or (source == "auto" and platform.interpreter == "none"):
        if recipe.requirements or recipe.lean or recipe.prefer == "embedded":
            raise UsageError(
                f"the app version for {platform.name} has no Python, so --prefer embedded, --lean and "
                "packages make no sense; leave these out, or --interpreter none."
            )
        return None
    lacking = [name for name in recipe.modules if recipe.lean and is_not_lean(name)]
    if lacking:
        raise UsageError(f"a lean Python has no {lacking[0]}; leave out --lean, or --module {lacking[0]}.")
    version, requirements = recipe.python_version, recipe.requirements
    # Beside a runtime for tasks, a Python only runs the worker.
    lean = recipe.lean or (recipe.runtime != "" and source == "auto")
    return interpreters.build(platform, source, version, requirements, folder, progress.say, lean=lean)


def _add_task_runtime(recipe: Recipe, tree: Path, progress: Progress) -> None:
    """Put the runtime for tasks into the folder `wasi/` of what becomes the payload."""
    destination, packages = tree / recipe.runtime, recipe.runtime_packages
    with error_context(destination, "written"):
        if recipe.runtime_from:
            wasi_runtime.read(recipe.runtime_from, recipe.platform, packages, destination)
        else:
            shutil.copytree(wasi_runtime.folder(recipe.platform, packages, progress), destination)


def _pack(
    recipe: Recipe, runtime: Runtime | None, tree: Path, folder: Path, progress: Progress
) -> PayloadEntry | None:
    """Write the payload, and return what the launcher must know of it; None if there is nothing to pack."""
    if not tree.exists():
        return None
    kind = f"python{runtime.version}{'_lean' if recipe.lean else ''}" if runtime else ""
    if recipe.runtime:
        kind = f"{recipe.runtime}{facts.VERSION}"
    packed = _compressed(tree, f"{APP}_{kind}_{recipe.platform.name}", folder, recipe.platform, progress)
    return PayloadEntry(
        name=packed.path.name,
        sha256=packed.sha256,
        size=packed.size,
        python=runtime.executable if runtime else None,
        version=runtime.minor if runtime else None,
    )


def _compressed(
    tree: Path, stem: str, folder: Path, platform: Platform, progress: Progress
) -> payload.Payload:
    """Write a payload into a folder, from the cache if it is there.

    Compressing takes most of a build's time, and the next app version usually has the same payload.
    """
    is_browser = platform.name == BROWSER
    pack, suffix = (wasi_runtime.pack_for_browsers, ".tar.gz") if is_browser else (payload.pack, ".tar.zst")

    def make(result: Path) -> None:
        durable.rename(pack(tree, stem, result.parent, platform, progress).path, result)

    kept = cache.made(stem + suffix, cache.digest([stem, *payload.inputs(tree)]), make)
    cache.forget_older(stem + suffix, kept)
    sha256 = kept.parent.name
    path = folder / content_name(stem, sha256, suffix)
    with error_context(path, "written"), kept.open("rb") as source, path.open("wb") as file:
        shutil.copyfileobj(source, file)
        file.flush()
        durable.sync_descriptor(file.fileno())
        path.chmod(0o644)
    return payload.Payload(
        path, sha256, sum(file.stat().st_size for file in tree.rglob("*") if file.is_file())
    )


def _write_files(
    recipe: Recipe, folder: Path, python: str | None, entry: PayloadEntry | None, worker: tuple[str, bytes]
) -> tuple[PackagedFile, ...]:
    """Write everything but the payload, and return what a volunteer downloads."""
    worker_file, archive = worker
    config = LauncherConfig(
        worker=worker_file,
        worker_sha256=hashlib.sha256(archive).hexdigest(),
        python_min=PYTHON_MIN,
        modules=tuple(dict.fromkeys(MODULES[recipe.platform.system] + recipe.modules)),
        prefer=recipe.prefer,
        payload=entry,
        task_runtime=f"{recipe.runtime}/{program_name(recipe.platform)}" if recipe.runtime else None,
        trust=recipe.trust,
        revoked=recipe.revoked,
    )
    text = config.text().encode("ascii")
    is_browser = recipe.platform.name == BROWSER
    launcher = (
        in_launcher.unsealed(text) if is_browser else in_launcher.sealed(_launcher(recipe.platform), text)
    )
    roles = {"launcher": recipe.launcher, "worker": worker_file}
    write_bytes(folder / roles["launcher"], launcher, 0o755)
    write_bytes(folder / roles["worker"], archive)
    if entry:
        roles[_role(recipe, python)] = entry.name
    main, *others = roles.values()
    write_bytes(folder / VERSION_XML, VersionXml(main, tuple(others)).text().encode("ascii"))
    return tuple(_packaged(role, folder / name) for role, name in roles.items())


def _packaged(role: str, path: Path) -> PackagedFile:
    size = path.stat().st_size
    return PackagedFile(role, path.name, size, sha256_of(path), size - gzip_transfer.size(path))


def _files_there(
    files: Sequence[PackagedFile], new: PayloadEntry, old: PayloadEntry | None, folder: Path
) -> tuple[PackagedFile, ...]:
    """Return what a volunteer downloads of an app version that was built before, with another payload."""
    names = {new.name: old.name} if old else {}
    return tuple(_packaged(file.role, folder / names.get(file.name, file.name)) for file in files)


def _role(recipe: Recipe, python: str | None) -> str:
    """Return what the payload is, in a few words."""
    return f"{recipe.runtime} runtime, Python {facts.VERSION}" if recipe.runtime else f"Python {python}"


def _launcher(platform: Platform) -> bytes:
    """Return the launcher that all applications share, after a look at whether it is of the platform."""
    path = native_programs.launcher(platform.name)
    mismatch = machine_types.mismatch(machine_types.machines(path), platform)
    if mismatch:
        raise FormatError(f"the launcher {path} {mismatch}.")
    with error_context(path, "read"):
        return path.read_bytes()


def _install(new_folder: Path, destination: Path, launcher: str) -> bool:
    """Rename the new folder to its destination; return True if one is there already that will do.

    Raises:
        ImmutableError: a different one is there.
    """
    if not destination.exists():
        destination.parent.mkdir(exist_ok=True)
        cache.settle(new_folder, destination)
        if not new_folder.exists():  # else another build of the same version was faster
            return False
    files = {path.name for folder in (new_folder, destination) for path in folder.glob("[!.]*")}
    files = {name for name in files if not name.endswith(".sig")}  # BOINC's signatures come in later
    _, differing, missing = filecmp.cmpfiles(new_folder, destination, files, shallow=False)
    others = sorted(differing + missing)
    if others and not earlier_builds.differ_only_in_python(destination, new_folder, launcher, others):
        raise ImmutableError(
            f"{destination} holds another build of this version (it differs in {', '.join(others)}), "
            "and BOINC never takes a second file of the same name: give a higher --app-version."
        )
    return True
