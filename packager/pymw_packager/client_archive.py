"""Packs BOINC's unmodified client from Debian's packages, so that it needs only a Linux kernel.

    bin/boinc     the client
    lib/          its libraries, with the C library and its loader, ld.so
    licenses/     the licences of all of these

The archive is a tar file with gzip, which every Linux can unpack. Equal packages give equal bytes.
"""

import gzip
import tarfile
from collections.abc import Callable, Sequence
from pathlib import Path

from pymw_packager import cache
from pymw_packager.client_programs import PROGRAM_FOLDERS
from pymw_packager.debian import choice, named_mirror
from pymw_packager.debian.source import Source
from pymw_packager.errors import FormatError
from pymw_packager.files import error_context
from pymw_packager.interpreters import debian
from pymw_packager.temporary_folder import work_folder

LAYOUT = 1  # raise it when a script could no longer use earlier archives
# What `uname -m` prints, and Debian's name for it.
ARCHITECTURES = {"x86_64": "amd64", "aarch64": "arm64"}
_PACKAGE = "boinc-client"
_GZIP_LEVEL = 6  # higher ones take several times as long, and save almost nothing


def made(machine: str, progress: Callable[[str], None]) -> Path:
    """Return the archive for one of ARCHITECTURES, in the user's cache.

    Raises:
        PackagerError: this machine has no source of the packages, or cannot fetch them.
    """
    name = f"boinc_client_{machine}.tar.gz"
    with error_context(cache.root(), "written"):
        source = choice.for_client(ARCHITECTURES[machine], progress)
        packages = source.closure([_PACKAGE, "libc6"])
        versions = sorted(f"{package.name} {package.version}" for package in packages)

        def make(file: Path) -> None:
            progress(f"packing BOINC's client for {machine}, once")
            _pack(source, [package.name for package in packages], file)

        archive = cache.made(name, cache.digest([name, str(LAYOUT), *versions]), make)
    cache.forget_older(name, archive)
    return archive


def _pack(source: Source, packages: Sequence[str], file: Path) -> None:
    with work_folder() as work:
        tree = work / "client"
        system = debian.System(source, work / "packages", tree)
        system.unpack(packages)
        loader = system.install_program(_program_in(work / "packages"), "bin/boinc")
        # The client loads the computer's GPU drivers, which need more parts of the C library than it does.
        system.install_libraries(loader, lean=True)
        system.install_licences()
        with (
            file.open("wb") as stream,
            gzip.GzipFile("", "wb", _GZIP_LEVEL, stream, mtime=0) as compressed,
            tarfile.open(fileobj=compressed, mode="w", format=tarfile.USTAR_FORMAT) as archive,
        ):
            for folder in sorted(tree.iterdir()):
                archive.add(folder, folder.name, filter=_anonymous)


def _program_in(packages: Path) -> str:
    """Return the client's path among unpacked packages. Raises FormatError."""
    for folder in PROGRAM_FOLDERS:
        program = packages / folder / "boinc"
        if program.is_file() and not program.is_symlink():
            return f"{folder}/boinc"
    raise FormatError(f"apt's package {_PACKAGE} lacks the program boinc; {named_mirror.ADVICE}.")


def _anonymous(member: tarfile.TarInfo) -> tarfile.TarInfo:
    """Remove the time, the owner and the umask of this computer from a member."""
    member.mtime = member.uid = member.gid = 0
    member.uname = member.gname = ""
    member.mode = 0o755 if member.mode & 0o100 else 0o644
    return member
