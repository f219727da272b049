"""Unpacks the files of a package, as `dpkg-deb -x` does.

A package is an `ar` archive, whose member `data.tar.*` has the files; see deb(5).
"""

import io
import lzma
import os
import re
import shutil
import tarfile
import zlib
from pathlib import Path

import zstandard

from pymw_packager.errors import FormatError

_MAGIC = b"!<arch>\n"
# Between the name and the size are the time, the owner and the mode.
_HEADER = re.compile(rb"(?P<name>.{16}).{32}(?P<size>[\d ]{10})`\n")
_DAMAGE = (ValueError, EOFError, tarfile.TarError, lzma.LZMAError, zlib.error, zstandard.ZstdError)


def unpack(package: Path, folder: Path) -> None:
    """Add a package's files to a folder. Raises FormatError, OSError."""
    root = folder.resolve()
    try:
        with tarfile.open(fileobj=io.BytesIO(_data(package.read_bytes())), mode="r|*") as archive:
            for member in archive:
                _extract(archive, member, root)
    except _DAMAGE as error:
        raise FormatError(f"{package.name} cannot be unpacked: {error}.") from error


def _data(package: bytes) -> bytes:
    """Return the tar archive of a package's files, in a compression that tarfile reads."""
    position = len(_MAGIC)
    while package.startswith(_MAGIC) and (header := _HEADER.match(package, position)):
        end = header.end() + int(header["size"])
        if end > len(package):
            raise ValueError("it is cut off")
        content = package[header.end() : end]
        if header["name"].startswith(b"data.tar.zst"):  # Ubuntu's
            return zstandard.ZstdDecompressor().stream_reader(content).readall()
        if header["name"].startswith(b"data.tar"):
            return content
        position = end + end % 2
    raise ValueError("it is not a package of Debian")


def _extract(archive: tarfile.TarFile, member: tarfile.TarInfo, root: Path) -> None:
    """Write one member. tarfile's own safe filter refuses absolute links, and older Pythons lack it."""
    if member.isdir():
        _inside(root, member.name).mkdir(parents=True, exist_ok=True)
        return
    parent, name = os.path.split(member.name)
    path = _inside(root, parent) / name
    path.parent.mkdir(parents=True, exist_ok=True)
    path.unlink(missing_ok=True)  # writing would follow a link of this name
    if member.issym():
        path.symlink_to(member.linkname)
    elif member.islnk():
        shutil.copy(_inside(root, member.linkname), path)
    elif content := archive.extractfile(member):
        with path.open("wb") as file:
            shutil.copyfileobj(content, file)
        path.chmod(0o755 if member.mode & 0o100 else 0o644)


def _inside(root: Path, name: str) -> Path:
    """Return the path that a name leads to, through links; raise ValueError if it is outside of `root`."""
    path = Path(os.path.realpath(root / name))
    if not path.is_relative_to(root):
        raise ValueError(f"{name} would leave the directory")
    return path
