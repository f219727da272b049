"""What a Mac requires of conda-forge's Python as we lay it out, as far as the files show it."""

import hashlib
import struct
from collections.abc import Iterator
from pathlib import Path

import pymw_platforms
import pytest
from pymw_packager.executables import machine_types, macho
from pymw_packager.executables.missing_libraries import IN_MACOS
from pymw_packager.interpreters import library
from pymw_packager.interpreters.conda import parts

from scripts import pin_pythons
from tests.support.soak import SOAKING

pytestmark = pytest.mark.slow

OLDEST_MACOS = {"x86_64-apple-darwin": (10, 13), "arm64-apple-darwin": (11, 0)}
# Of <mach-o/loader.h>, and of cs_blobs.h in Apple's kernel.
RPATH, CODE_SIGNATURE, VERSION_MIN, BUILD_VERSION = 0x8000001C, 0x1D, 0x24, 0x32
CODE_DIRECTORY = 0xFADE0C02
HASHES = {1: "sha1", 2: "sha256"}


@pytest.mark.soak
@pytest.mark.parametrize("minor", pin_pythons.MINORS if SOAKING else [library.RUNNING])
@pytest.mark.parametrize("name", OLDEST_MACOS)
def test_the_oldest_promised_mac_can_load_every_file(name: str, minor: str) -> None:
    platform = pymw_platforms.load(name)
    folder = parts.python(platform, minor, lambda step: None).folder
    assert (folder / "python").stat().st_mode & 0o100
    files = [folder / "python", *folder.rglob("*.so"), *folder.rglob("*.dylib")]
    assert folder / f"lib/libpython{minor}.dylib" in files and len(files) > 20
    for file in files:
        content = file.read_bytes()
        assert machine_types.fits(machine_types.machines(file), platform), file
        assert oldest_macos(content) <= OLDEST_MACOS[name], file
        assert list(unfound(file)) == [], file
        if name == "arm64-apple-darwin":
            assert is_signed(content), file
            assert not is_signed(content[:5000] + bytes([content[5000] ^ 1]) + content[5001:])


def commands(content: bytes, *kinds: int) -> Iterator[bytes]:
    """Yield the load commands of some kinds."""
    offset = 32
    for _ in range(struct.unpack_from("<I", content, 16)[0]):
        kind, size = struct.unpack_from("<II", content, offset)
        if kind in kinds:
            yield content[offset : offset + size]
        offset += size


def oldest_macos(content: bytes) -> tuple[int, int]:
    (command,) = commands(content, VERSION_MIN, BUILD_VERSION)
    (version,) = struct.unpack_from("<I", command, 8 if command[0] == VERSION_MIN else 12)
    return version >> 16, version >> 8 & 0xFF


def unfound(file: Path) -> Iterator[str]:
    """Yield the libraries that are not where dyld looks for them."""
    content = file.read_bytes()
    rpaths = [command[command[8] :].partition(b"\0")[0].decode() for command in commands(content, RPATH)]
    for name in macho.needed(content, file.name):
        places = [name.replace("@rpath", rpath) for rpath in rpaths] or [name]
        own = [place.removeprefix("@loader_path") for place in places if place.startswith("@loader_path")]
        if not name.startswith(IN_MACOS) and not any(Path(f"{file.parent}{end}").is_file() for end in own):
            yield name


def is_signed(content: bytes) -> bool:
    """Return whether a file has a signature with the hash of each of its pages."""
    verdicts = []
    for command in commands(content, CODE_SIGNATURE):
        (start,) = struct.unpack_from("<I", command, 8)
        for index in range(struct.unpack_from(">I", content, start + 8)[0]):
            blob = content[start + struct.unpack_from(">I", content, start + 16 + 8 * index)[0] :]
            if struct.unpack_from(">I", blob)[0] == CODE_DIRECTORY:
                hashes, end, _, kind, _, bits = struct.unpack_from(">I12xIBBBB", blob, 16)
                pages = (content[at : min(at + (1 << bits), end)] for at in range(0, end, 1 << bits))
                found = b"".join(hashlib.new(HASHES[kind], page).digest() for page in pages)
                verdicts.append(end == start and blob.startswith(found, hashes))
    return bool(verdicts) and all(verdicts)
