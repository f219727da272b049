"""Finds directories of the system that Debian's compiled code reads, and that no runtime can bring along.

    pymw-package --platform i686-pc-linux-gnu --package openbabel

Debian's libopenbabel loads its file formats from /usr/lib/i386-linux-gnu/openbabel and its tables from
/usr/share/openbabel. Volunteers have neither, so `import openbabel` would succeed and then know no molecule.
"""

import re
from pathlib import Path

# A string in a program, such as "/usr/share/openbabel" or "/usr/lib/i386-linux-gnu/openbabel/3.1.1".
_DIRECTORY = re.compile(rb"/(usr/(?:share|lib/[\w-]+-linux-\w+)/\w[\w./+-]*)(?=\0)")
# Translations and manuals, which change no result.
_OPTIONAL = ("usr/share/locale", "usr/share/doc", "usr/share/man")


def needed_directory(program: bytes, unpacked: Path) -> str | None:
    """Return a directory that a compiled file names and that Debian's packages fill with plug-ins or data.

    Args:
        program: the content of an extension module or a shared library.
        unpacked: the folder into which those packages are unpacked.
    """
    for match in _DIRECTORY.finditer(program):
        path = match[1].decode("ascii")
        if not path.startswith(_OPTIONAL) and _has_more_than_libraries(unpacked / path):
            return f"/{path}"
    return None


def _has_more_than_libraries(directory: Path) -> bool:
    # Libraries travel if something is linked to them, wherever Debian keeps them.
    return any(file.is_file() and not file.match("lib*.so*") for file in directory.rglob("*"))
