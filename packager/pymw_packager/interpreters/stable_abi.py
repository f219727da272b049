"""Writes python3.dll, which packages with the stable ABI (abi3) are linked to on Windows.

It has no code: each export is forwarded to the same name in python311.dll, or another version's, as in
CPython's own (PC/python3dll.c). CPython's exports only the stable ABI; this one exports everything.
Offsets and numbers are those of Microsoft's PE format.
"""

import struct
from collections.abc import Mapping
from pathlib import Path

from pymw_packager.executables import pe
from pymw_packager.interpreters import runtime

NAME = "python3.dll"

HEADERS = 0x200  # in bytes: the alignment of sections in the file
PAGE = 0x1000
# Executable, a DLL, and for 32-bit machines, or with addresses above 2 GB.
KIND_32, KIND_64 = 0x2102, 0x2022
# Can be loaded at any address, has no code to execute; and for 64 bits, also above 4 GB.
PLACES_32, PLACES_64 = 0x140, 0x160
INITIALIZED, READABLE = 0x40, 0x40000000


def install(packages: Path, tree: Path, minor: str) -> None:
    """Add python3.dll beside CPython's own library, if a package needs it.

    Args:
        packages: the folder of the packages.
        tree: the runtime, with CPython's library at its root.
        minor: Python's version, such as ``3.11``.

    Raises:
        FormatError: CPython's library cannot be read.
    """
    files = [file for file in packages.rglob("*") if file.suffix in (".pyd", ".dll")]
    if any(NAME.encode() in file.read_bytes().lower() for file in files):
        library = tree / f"python{minor.replace('.', '')}.dll"
        runtime.write(tree / NAME, forwarder(library.read_bytes(), library.stem))


def forwarder(library: bytes, stem: str) -> bytes:
    """Return a DLL whose exports are forwarded to those of another, ``stem``.dll.

    Raises:
        FormatError: the other library cannot be read.
    """
    exports = pe.exports(library, f"{stem}.dll")
    return leading({name: f"{stem}.{name}" for name in exports.names}, exports.machine, NAME)


def leading(names: Mapping[str, str], machine: int, file_name: str) -> bytes:
    """Return a DLL that forwards each of the names to its target, such as ``python311.PyList_New``."""
    encoded = {name.encode("latin-1"): target.encode("latin-1") for name, target in names.items()}
    table = _table(encoded, file_name)
    return _headers(machine, len(table)).ljust(HEADERS, b"\0") + _aligned(table)


def _table(names: Mapping[bytes, bytes], file_name: str) -> bytes:
    """Return the section with the exported names, which begins at the second page."""
    count = len(names)
    functions = PAGE + pe.EXPORTS.size
    pointers, ordinals = functions + 4 * count, functions + 8 * count
    texts, texts_address = bytearray(file_name.encode() + b"\0"), functions + 10 * count
    targets, labels = [], []
    for name, target in sorted(names.items()):
        labels.append(texts_address + len(texts))
        texts += name + b"\0"
        targets.append(texts_address + len(texts))
        texts += target + b"\0"
    directory = pe.EXPORTS.pack(0, 0, 0, 0, texts_address, 1, count, count, functions, pointers, ordinals)
    return directory + struct.pack(f"<{2 * count}I{count}H", *targets, *labels, *range(count)) + texts


def _headers(machine: int, size: int) -> bytes:
    """Return the headers of a file with one section of this size."""
    wide = machine in pe.MACHINES_64_BIT
    kind, places = (KIND_64, PLACES_64) if wide else (KIND_32, PLACES_32)
    length = len(_aligned(bytes(size)))
    memory = PAGE + -(-size // PAGE) * PAGE
    base = struct.pack("<Q", 0x180000000) if wide else struct.pack("<II", PAGE, 0x10000000)
    optional = struct.pack("<HBBIIIII", 0x20B if wide else 0x10B, 14, 0, 0, length, 0, 0, PAGE) + base
    optional += struct.pack(
        "<IIHHHHHHIIIIHH", PAGE, HEADERS, 6, 0, 0, 0, 6, 0, 0, memory, HEADERS, 0, 2, places
    )
    optional += struct.pack("<4Q" if wide else "<4I", 1 << 20, PAGE, 1 << 20, PAGE)
    optional += struct.pack("<IIII", 0, 16, PAGE, size) + bytes(15 * 8)
    return (
        b"MZ".ljust(0x3C, b"\0")
        + struct.pack("<I", 0x40)
        + struct.pack("<4sHHIIIHH", b"PE", machine, 1, 0, 0, 0, len(optional), kind)
        + optional
        + struct.pack(
            "<8sIIIIIIHHI", b".rdata", size, PAGE, length, HEADERS, 0, 0, 0, 0, INITIALIZED | READABLE
        )
    )


def _aligned(content: bytes) -> bytes:
    return content + bytes(-len(content) % HEADERS)
