"""Makes the smallest files that pass for native programs and libraries of a platform."""

import struct

from pymw_platforms import Platform


def native_program(platform: Platform) -> bytes:
    """Return a header with the platform's machine, and the text that BOINC looks for in a launcher."""
    machine = platform.executable_machine
    if platform.executable_format == "ELF":
        size = 1 if platform.bits == 32 else 2
        head = struct.pack("<4sBBB9xHHI", b"\x7fELF", size, 1, 1, 2, machine, 1)
    elif platform.executable_format == "PE":
        head = b"MZ".ljust(0x3C, b"\0") + struct.pack("<I4sH", 0x40, b"PE\0\0", machine)
        magic, size = (0x10B, 224) if platform.bits == 32 else (0x20B, 240)  # of the optional header
        head += struct.pack(f"<14xH2xH{size - 2}x", size, magic)
    else:
        head = struct.pack("<II", 0xFEEDFACE if platform.bits == 32 else 0xFEEDFACF, machine)
    return head.ljust(256, b"\0") + b"API_VERSION_7.20.0\0"


def linked(platform: Platform, *names: str) -> bytes:
    """Return an ELF or Mach-O library that is linked to these."""
    if platform.executable_format == "ELF":
        return _elf(platform, names)
    wide = platform.bits == 64
    commands = b""
    for name in names:
        text = name.encode().ljust(len(name.encode()) // 8 * 8 + 8, b"\0")
        commands += struct.pack("<6I", 0xC, 24 + len(text), 24, 0, 0, 0) + text
    magic = 0xFEEDFACF if wide else 0xFEEDFACE
    head = struct.pack("<7I", magic, platform.executable_machine, 0, 6, len(names), len(commands), 0)
    return head + bytes(4 * wide) + commands


def _elf(platform: Platform, names: tuple[str, ...]) -> bytes:
    """One part that is loaded, at another address than its place in the file, and the dynamic section."""
    wide, base = platform.bits == 64, 0x1000
    header, entry = (64, 56) if wide else (52, 32)
    dynamic = header + 2 * entry
    pair = "<qQ" if wide else "<iI"
    strings = dynamic + struct.calcsize(pair) * (len(names) + 2)
    table, text = b"", b"\0"
    for name in names:
        table += struct.pack(pair, 1, len(text))
        text += name.encode() + b"\0"
    table += struct.pack(pair, 5, base + strings) + struct.pack(pair, 0, 0)
    size = strings + len(text)

    def segment(kind: int, offset: int, length: int) -> bytes:
        if wide:
            return struct.pack("<IIQQQQQQ", kind, 4, offset, base + offset, 0, length, length, 8)
        return struct.pack("<8I", kind, offset, base + offset, 0, length, length, 4, 4)

    ident = struct.pack("<4s3B9x", b"\x7fELF", 2 if wide else 1, 1, 1)
    layout = "<HHIQQQIHHHHHH" if wide else "<HHIIIIIHHHHHH"
    ident += struct.pack(
        layout, 3, platform.executable_machine, 1, 0, header, 0, 0, header, entry, 2, 0, 0, 0
    )
    return ident + segment(1, 0, size) + segment(2, dynamic, len(table)) + table + text
