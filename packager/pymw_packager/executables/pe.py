"""Reads the imports and exports of a Windows program or library (Microsoft's PE format)."""

import struct
from typing import Any, NamedTuple

from pymw_packager.executables.reading import damage_context

MACHINES_64_BIT = (0x8664, 0xAA64)  # machines with addresses of 64 bits: AMD64 and ARM64
EXPORTS = struct.Struct("<IIHHIIIIIII")  # the directory of exported names
_KIND = "Windows program"
_EXPORT_DIRECTORY, _IMPORT_DIRECTORY = 0, 1


class Exports(NamedTuple):
    """What a library offers.

    Attributes:
        machine: ``Machine``, such as 0x14C for 32-bit x86.
        names: the names that it exports, in order.
    """

    machine: int
    names: tuple[str, ...]


def needed(content: bytes, name: str) -> tuple[str, ...]:
    """Return the names of the libraries that are loaded with a PE file.

    Args:
        content: the file's bytes.
        name: the file's name, for the error.

    Raises:
        FormatError: it is another kind of file, or damaged.
    """
    with damage_context(name, _KIND):
        image = _parsed(content, _IMPORT_DIRECTORY)
        return tuple(entry.dll.decode("latin-1") for entry in getattr(image, "DIRECTORY_ENTRY_IMPORT", ()))


def exports(content: bytes, name: str) -> Exports:
    """Return what a PE file exports by name. For the arguments and errors see `needed`."""
    with damage_context(name, _KIND):
        image = _parsed(content, _EXPORT_DIRECTORY)
        symbols = image.DIRECTORY_ENTRY_EXPORT.symbols if hasattr(image, "DIRECTORY_ENTRY_EXPORT") else ()
        names = tuple(symbol.name.decode("latin-1") for symbol in symbols if symbol.name)
        return Exports(image.FILE_HEADER.Machine, names)


def _parsed(content: bytes, directory: int) -> Any:
    """Return a file of which pefile has read the headers and one directory."""
    import pefile  # noqa: PLC0415  few programs need it

    image = pefile.PE(data=content, fast_load=True, max_symbol_exports=1 << 16)  # ordinals have 16 bits
    # pefile only notes this, and then finds no libraries.
    if any(section.PointerToRawData + section.SizeOfRawData > len(content) for section in image.sections):
        raise ValueError("it is cut off")
    image.parse_data_directories([directory], import_dllnames_only=True)
    return image
