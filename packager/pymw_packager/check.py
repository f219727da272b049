"""Verifies built app versions: every byte that a volunteer downloads, and what the files say of each other.

Nothing is run, so that an app version can be checked on any machine.
"""

import io
import os
import re
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path, PurePosixPath

from pymw_platforms import BROWSER, Platform, PlatformError, load

from pymw_packager import (
    in_launcher,
    launcher_config,
    licences,
    payload,
    version_xml,
    worker_archive,
)
from pymw_packager.errors import PackagerError, StorageError
from pymw_packager.executables import machine_types, macho_signature
from pymw_packager.executables.missing_libraries import LibrarySearch, MissingLibrary
from pymw_packager.files import error_context, sha256_of
from pymw_packager.launcher_config import MODULES, PYTHON_MIN, LauncherConfig
from pymw_packager.names import (
    APP,
    VERSION_XML,
    hash_in,
    launcher_name,
    normal_version,
    platform_of,
    runtime_of,
)
from pymw_packager.version_xml import API_VERSION, VersionXml
from pymw_packager.wasi import facts

# Interpreters and the native code that they load; other programs in a runtime may be of any machine.
NATIVE = re.compile(r"((bin/)?python[\d.]*|wasi/pymw_task)(\.exe)?|(?i:.*\.(dll|pyd|dylib|so(\.\d+)*))")

HEAD = 4096
_SEPARATE_CONFIGURATION = (
    "Its configuration is a separate file, as before PyMW 1.0, so only its hashes are checked. A compromised "
    "server can start this launcher with another one, and run anything on volunteers' computers: build a new "
    "version, and change the project's code signing key."
)


@dataclass(frozen=True)
class CheckedFile:
    """A file that was looked at: its name, size in bytes and hash."""

    name: str
    size: int
    sha256: str


@dataclass(frozen=True)
class Verdict:
    """The result of checking an app version.

    Attributes:
        folder: the app version.
        files: all of its files.
        faults: one sentence for each fault; empty: it is good.
        trust, revoked: as in LauncherConfig.
        warnings: one sentence for each part of a package that some tasks may miss, and for what is weaker in
            it than in one that is built today.
    """

    folder: Path
    files: tuple[CheckedFile, ...]
    faults: tuple[str, ...]
    trust: tuple[str, ...] = ()
    revoked: tuple[str, ...] = ()
    warnings: tuple[str, ...] = ()


@dataclass(frozen=True)
class _Subject:
    """The facts that the single checks need, and the warnings that they add."""

    folder: Path
    platform: Platform
    launcher: str
    listed: VersionXml
    config: LauncherConfig
    warnings: list[str] = field(default_factory=list)


def app_versions(folder: Path) -> list[Path]:
    """Return the app versions in an output folder or in its pymw/VERSION, or the folder itself if it is one.

    Raises:
        StorageError: there is none.
    """
    if not folder.is_dir():
        raise StorageError(f"{folder} is not a directory; name the --output of a build, or one app version.")
    if (folder / VERSION_XML).exists():
        return [folder.resolve()]
    pattern = "[!.]*" if any(folder.glob(f"*/{VERSION_XML}")) else f"{APP}/[!.]*/[!.]*"
    folders = sorted(path.resolve() for path in folder.glob(pattern) if path.is_dir())
    if not folders:
        raise StorageError(f"{folder} has no directory {APP}/VERSION/PLATFORM; name the --output of a build.")
    return folders


def check(folder: Path) -> Verdict:
    """Check one app version folder.

    Raises:
        StorageError: a file cannot be read.
    """
    with error_context(folder, "read"):
        # A Mac leaves `.DS_Store` in folders that were looked at, and `._NAME` on foreign disks.
        paths = sorted(path for path in folder.iterdir() if path.is_file() and path.name[0] != ".")
        files = tuple(CheckedFile(path.name, path.stat().st_size, sha256_of(path)) for path in paths)
    config = _config(folder)
    trust, revoked = (config.trust, config.revoked) if config else ((), ())
    warnings: list[str] = []
    faults = tuple(_faults(folder, files, warnings))
    return Verdict(folder, files, faults, trust, revoked, tuple(warnings))


def _config(folder: Path) -> LauncherConfig | None:
    """Return the configuration if it can be read; if not, that is one of the faults."""
    try:
        return launcher_config.of_app_version(folder)
    except (PackagerError, PlatformError):
        return None


def _faults(folder: Path, files: tuple[CheckedFile, ...], warnings: list[str]) -> Iterator[str]:
    """Yield every fault, up to one that hides the others, and append the warnings."""
    try:
        platform = load(platform_of(folder.name))
        launcher = launcher_name(normal_version(folder.parent.name), platform, runtime_of(folder.name))
        listed = version_xml.read(folder / VERSION_XML)
        if any(name.endswith(".conf") for name in listed.files):  # stored projects may have such a version
            warnings.append(_SEPARATE_CONFIGURATION)
            yield from _name_faults(files, listed)
            return
        config = launcher_config.of_app_version(folder)
    except (PackagerError, PlatformError) as error:
        yield str(error)
        return
    yield from _name_faults(files, listed)
    subject = _Subject(folder, platform, launcher, listed, config, warnings)
    checks: list[Callable[[_Subject], Iterator[str]]] = [
        _version_xml_faults,
        _launcher_faults,
        _config_faults,
        _worker_faults,
        _payload_faults,
    ]
    for single in checks:
        try:
            yield from single(subject)
        except PackagerError as error:
            yield str(error)


def _name_faults(files: tuple[CheckedFile, ...], listed: VersionXml) -> Iterator[str]:
    """Compare the files with version.xml, and their hashes with their names."""
    # BOINC's signature of a file has that file's name, and so its hash, with .sig added.
    downloads = [file for file in files if not file.name.endswith(".sig")]
    present = {file.name for file in downloads} - {VERSION_XML}
    for name in sorted(set(listed.files) - present):
        yield f"{name} is listed in version.xml and missing."
    for name in sorted(present - set(listed.files)):
        yield f"{name} is not listed in version.xml, so that no volunteer would get it."
    for file in downloads:
        if not file.sha256.startswith(hash_in(file.name) or ""):
            yield f"{file.name} is damaged: its SHA-256 is {file.sha256}."


def _version_xml_faults(subject: _Subject) -> Iterator[str]:
    if len(set(subject.listed.files)) != len(subject.listed.files):
        yield "version.xml lists a file twice."
    if subject.listed.api_version != API_VERSION:
        yield f"version.xml has api_version {subject.listed.api_version!r} instead of {API_VERSION}."
    if subject.listed.main_program != subject.launcher:
        yield f"version.xml starts {subject.listed.main_program} instead of {subject.launcher}."
    needed = {subject.launcher, subject.config.worker}
    if subject.config.payload:
        needed.add(subject.config.payload.name)
    for name in sorted(needed - set(subject.listed.files)):
        yield f"version.xml does not list {name}, which the launcher needs."


def _launcher_faults(subject: _Subject) -> Iterator[str]:
    if subject.platform.name == BROWSER:
        return  # its launcher is the page
    path = subject.folder / subject.launcher
    with error_context(path, "read"):
        content = path.read_bytes()
        executable = os.name == "nt" or path.stat().st_mode & 0o100
    if not executable:
        yield f"{path.name} has no execute permission."
    if mismatch := machine_types.mismatch(machine_types.machines(path), subject.platform):
        yield f"{path.name} {mismatch}."
    if f"API_VERSION_{API_VERSION}".encode() not in content:
        yield f"{path.name} does not hold the text API_VERSION_{API_VERSION}."
    if in_launcher.is_damaged(content):
        yield f"{path.name} is damaged, and would crash on volunteers' computers."
    if macho_signature.renewed(content) != content:
        yield f"{path.name} does not fit its own signature, so that Macs with Apple's processors refuse it."


def _config_faults(subject: _Subject) -> Iterator[str]:
    config = subject.config
    name = subject.launcher
    if config.python_min != PYTHON_MIN:
        yield f"{name} has python_min {config.python_min} instead of {PYTHON_MIN}."
    for module in set(MODULES[subject.platform.system]) - set(config.modules):
        yield f"{name} does not ask for the module {module}, which the worker needs."
    if config.trust and not config.valid_keys:
        yield f"{name} trusts keys that are all revoked, so that no task would run."


def _worker_faults(subject: _Subject) -> Iterator[str]:
    path, expected = subject.folder / subject.config.worker, subject.config.worker_sha256
    if (sha256 := sha256_of(path)) != expected:
        yield f"{path.name} has the SHA-256 {sha256}, where the configuration says {expected}."
    worker_archive.verify(path)


def _payload_faults(subject: _Subject) -> Iterator[str]:
    """Check that the payload is as configured and holds a Python for the platform, with its libraries."""
    entry = subject.config.payload
    if entry is None:
        return
    path = subject.folder / entry.name
    if (sha256 := sha256_of(path)) != entry.sha256:
        yield f"{path.name} has the SHA-256 {sha256}, where the configuration says {entry.sha256}."
    size = 0
    members: dict[str, payload.Member] = {}
    licence_texts: list[tuple[str, bytes]] = []
    libraries = LibrarySearch(subject.platform)
    for member, content in payload.read(path):
        size += member.size
        if member.name.startswith("/") or ".." in PurePosixPath(member.name).parts:
            yield f"{path.name} holds the unsafe name {member.name}."
        if not member.is_folder:
            members[member.name] = member
        if content and subject.platform.name != BROWSER and NATIVE.fullmatch(member.name):
            head = content.read(HEAD)
            yield from _machine_faults(subject.platform, f"{path.name}: {member.name}", head)
            libraries.add(member.name, head + content.read())
        elif content and licences.FILE.fullmatch(member.name):
            licence_texts.append((member.name, content.read()))
    yield from _library_faults(subject, path.name, libraries)
    if unlicensed := list(licences.missing(members, licence_texts)):
        subject.warnings.append(
            f"{path.name} lacks the licence of {', '.join(unlicensed)}, which must go with it; build a new "
            "version, with a Python that has it."
        )
    if size != entry.size:
        yield f"{path.name} unpacks to {size} bytes, where the configuration says {entry.size}."
    yield from _program_faults(subject, path.name, members)


def _library_faults(subject: _Subject, payload_name: str, libraries: LibrarySearch) -> Iterator[str]:
    """Yield the libraries that are damaged or that Python lacks; warn of those that only a package lacks."""
    for sentence in libraries.damaged:
        yield f"{payload_name}: {sentence}"
    for library in libraries.missing():
        if library.optional:
            subject.warnings.append(_missing(payload_name, library))
        else:
            yield _missing(payload_name, library)


def _program_faults(
    subject: _Subject, payload_name: str, members: Mapping[str, payload.Member]
) -> Iterator[str]:
    """Check that a payload has the programs that the launcher and the worker start."""
    runtime = subject.config.task_runtime
    programs = [subject.config.payload.python if subject.config.payload else None, runtime]
    for name in filter(None, programs):
        if name not in members:
            yield f"{payload_name} lacks the interpreter {name}."
        elif subject.platform.system != "windows" and not members[name].executable:
            yield f"{payload_name}: {name} has no execute permission."
    if runtime and (library := str(PurePosixPath(runtime).with_name(facts.LIBRARY))) not in members:
        yield f"{payload_name} lacks {library}, without which {runtime} cannot start."


def _missing(payload_name: str, library: MissingLibrary) -> str:
    """Say which library a payload lacks, and what to do."""
    lacks = f"{payload_name} lacks {library.name}, which {library.user} is linked to"
    if library.optional:
        return f"{lacks}; tasks that import this file need a package that brings the library."
    return f"{lacks}; build a new version, with a Python and packages that are complete."


def _machine_faults(platform: Platform, name: str, head: bytes) -> Iterator[str]:
    """Check that a native program is for the platform; on Unix, `python` may be a script."""
    if platform.system != "windows" and head.startswith(b"#!/bin/sh\n"):
        return
    if mismatch := machine_types.mismatch(machine_types.machines_of(io.BytesIO(head)), platform):
        yield f"{name} {mismatch}."
