"""Puts the runtime's files together, as they are in the folder `wasi/` of a payload.

pymw_task (.exe)    the native program
library.zip         the standard library
LICENSE.txt         of all that they are made of
"""

import gzip
import hashlib
import io
import shutil
import zipfile
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from pymw_platforms import Platform, load
from pymw_worker.system import durable

from pymw_packager import cache, payload
from pymw_packager.errors import FormatError, UsageError
from pymw_packager.files import error_context, sha256_of
from pymw_packager.interpreters import runtime
from pymw_packager.names import content_name
from pymw_packager.payload import Payload
from pymw_packager.progress import Progress
from pymw_packager.temporary_folder import work_folder
from pymw_packager.wasi import built, library, licences, native
from pymw_packager.wasi.facts import LIBRARY, PROGRAM

SUMS = "SHA256SUMS"
# Zig compiles for 32-bit Macs, but does not link.
WITHOUT = frozenset(["i686-apple-darwin"])


def exists(platform: Platform) -> bool:
    """Return whether the runtime can be built for a platform."""
    return platform.name not in WITHOUT


def require(platform: Platform) -> None:
    """Raise UsageError if the runtime cannot be built for a platform."""
    if not exists(platform):
        raise UsageError(f"the wasi runtime has no program for {platform.title}; leave out {platform.name}.")


def folder(platform: Platform, packages: Sequence[str], progress: Progress) -> Path:
    """Return the folder with a platform's runtime and these built-in packages; build it unless cached."""
    require(platform)
    wasm = built.unpacked(packages)
    files = [
        built.program(platform, wasm) or native.build(platform, wasm, progress),
        built.standard_library(packages) or library.build(wasm, packages, progress),
        built.LICENCES,
    ]
    digests = [sha256_of(file) for file in files]
    place = cache.folder(f"{cache.BUILT}/runtimes") / cache.digest(digests)
    if place.is_dir() and [sha256_of(place / file.name) for file in files] == digests:
        return place
    with work_folder(place.parent) as work:
        new = Path(work, "runtime")
        new.mkdir()
        for file in files:
            shutil.copyfile(file, new / file.name)
        (new / files[0].name).chmod(0o755)
        with suppress(OSError):  # a damaged one; or another build was quicker
            durable.rename(place, Path(work, "old"))
        with suppress(OSError):
            durable.rename(new, place)
    return place


def pack_for_browsers(tree: Path, stem: str, folder: Path, platform: Platform, progress: Progress) -> Payload:
    """Write a payload as `payload.pack` does, but with gzip, which web pages can unpack."""
    plain = io.BytesIO()
    size = payload.write_tar(tree, plain, platform, progress, f"compressing {stem}")
    packed = gzip.compress(plain.getvalue(), mtime=0)
    sha256 = hashlib.sha256(packed).hexdigest()
    path = folder / content_name(stem, sha256, ".tar.gz")
    path.write_bytes(packed)
    return Payload(path, sha256, size)


def write(platforms: Sequence[Platform], packages: Sequence[str], archive: Path, progress: Progress) -> None:
    """Write the runtime for several platforms into one file, for `read` on another machine."""
    with error_context(archive, "written"), work_folder(archive.parent) as work:
        tree = Path(work, "runtimes")
        sums = {}
        for platform in platforms:
            for file in sorted(folder(platform, packages, progress).iterdir()):
                name = f"{platform.name}/{file.name}" if file.name.startswith(PROGRAM) else file.name
                (tree / name).parent.mkdir(parents=True, exist_ok=True)
                shutil.copy(file, tree / name)
                sums[name] = sha256_of(file)
        lines = [f"{sums[name]}  {name}\n" for name in sorted(sums)]
        (tree / SUMS).write_text("".join(lines), encoding="utf-8", newline="\n")
        packed = payload.pack(tree, "wasi_runtimes", Path(work), load("x86_64-pc-linux-gnu"), progress)
        durable.rename(packed.path, archive)


def read(archive: Path, platform: Platform, packages: Sequence[str], destination: Path) -> None:
    """Unpack a platform's runtime from a file that `write` has made on another machine.

    Raises:
        FormatError: the file is damaged, or was not written by `write`.
        UsageError: it has no program for the platform.
    """
    require(platform)
    program = f"{platform.name}/{native.program_name(platform)}"
    files = {
        member.name: content.read()
        for member, content in payload.read(archive)
        if content and member.name in (program, LIBRARY, licences.NAME, SUMS)
    }
    sums = dict(
        line.split("  ")[::-1] for line in files.pop(SUMS, b"").decode("ascii", "replace").splitlines()
    )
    if not sums:
        raise FormatError(f"{archive} is not a file that pymw-package --runtime-to has written.")
    if program not in files:
        raise UsageError(
            f"{archive} has no runtime for {platform.name}: name this platform, too, where you write it."
        )
    destination.mkdir(parents=True)
    with zipfile.ZipFile(io.BytesIO(files[LIBRARY])) as modules:
        present = {name.partition("/")[0] for name in modules.namelist()}
    missing = [name for name in packages if name not in present]
    if missing:
        raise UsageError(
            f"the runtime in {archive} has no {missing[0]}: write it with --package {missing[0]}."
        )
    for name, content in files.items():
        if hashlib.sha256(content).hexdigest() != sums.get(name):
            raise FormatError(f"{archive} is damaged: {name} has another SHA-256 than it should.")
        runtime.write(destination / Path(name).name, content, executable=name == program)
