"""Reads Mach-O files: one processor's part of a universal file, and the libraries that a file is linked to.

Layouts and numbers are those of `<mach-o/fat.h>` and `<mach-o/loader.h>`. Code signatures are inside the
parts of a universal file and stay valid.
"""

from pymw_packager.errors import FormatError
from pymw_packager.executables.reading import damage_context, stream_of

FAT_MAGIC = 0xCAFEBABE  # also of Java classes, whose next word is larger than any count of processors
FAT_MAGIC_64 = 0xCAFEBABF
HEADER_SIZES = {0xFEEDFACE: 28, 0xFEEDFACF: 32}  # MH_MAGIC, MH_MAGIC_64
# LC_LOAD_DYLIB, LC_REEXPORT_DYLIB and LC_LOAD_UPWARD_DYLIB; a file loads without its weak and lazy ones.
LOAD_LIBRARY = (0xC, 0x8000001F, 0x80000023)


def thin(content: bytes, cputype: int, name: str) -> bytes:
    """Return the part of a universal file for one CPU type; any other file is returned as it is.

    Args:
        content: the file's bytes.
        cputype: one of ``CPU_TYPE_*`` in ``<mach/machine.h>``.
        name: the file's name, for the error.

    Raises:
        FormatError: the file has no program for this processor, or is damaged.
    """
    from macholib import mach_o  # noqa: PLC0415  few programs need it

    magic = int.from_bytes(content[:4], "big")
    if magic not in (FAT_MAGIC, FAT_MAGIC_64):
        return content
    entry = mach_o.fat_arch if magic == FAT_MAGIC else mach_o.fat_arch64
    with damage_context(name, "universal Mach-O file"):
        stream = stream_of(content)
        header = mach_o.fat_header.from_fileobj(stream)
        parts = [entry.from_fileobj(stream) for _ in range(header.nfat_arch)]
    for part in parts:
        if part.cputype == cputype:
            if part.offset + part.size > len(content):
                raise FormatError(f"{name} is a truncated universal Mach-O file; fetch it again.")
            return content[part.offset : part.offset + part.size]
    raise FormatError(f"{name} has no program for CPU type {cputype:#x}; name an interpreter that has one.")


def needed(content: bytes, name: str) -> tuple[str, ...]:
    """Return the install names of the libraries that a file needs to load.

    Args:
        content: the bytes of a file for one processor.
        name: the file's name, for the error.

    Raises:
        FormatError: it is another kind of file, or damaged.
    """
    from macholib import mach_o  # noqa: PLC0415
    from macholib.MachO import MachOHeader  # noqa: PLC0415  its class MachO only opens paths

    layouts = {mach_o.MH_MAGIC: mach_o.mach_header, mach_o.MH_MAGIC_64: mach_o.mach_header_64}
    magic = int.from_bytes(content[:4], "little")
    with damage_context(name, "Mach-O file"):
        if magic not in layouts:
            raise ValueError("not little-endian Mach-O")
        stream = stream_of(content)
        header = MachOHeader(
            None, stream, 0, len(content), magic, layouts[magic], "<", allow_unknown_load_commands=True
        )
        if header.total_size > len(content):
            raise ValueError("it is cut off")
        return tuple(path for _, _, path in header.walkRelocatables(lambda command: command in LOAD_LIBRARY))
