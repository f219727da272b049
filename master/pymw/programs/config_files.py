"""Reads the program's configuration files, which may name its data files and modules for `files=True`.

    # conf/model.yaml
    _target_: models.Ricker
    dark: frames/dark.fits

The program reads such a file itself, in an encoding of its choice. So bytes that are not UTF-8 are not an
error here: most names are ASCII, and are found all the same.
"""

from __future__ import annotations

from pathlib import Path

from pymw_packager.files import unix_lines

_SUFFIXES = (".cfg", ".conf", ".gin", ".ini", ".json", ".toml", ".yaml", ".yml")


def text_of(path: Path, max_bytes: int) -> str:
    """Return the text of a configuration file; "" for any other file, and for one over `max_bytes`."""
    if path.suffix.lower() not in _SUFFIXES:
        return ""
    try:
        with path.open("rb") as stream:
            content = stream.read(max_bytes + 1)
    except OSError:  # sending it reports that
        return ""
    if len(content) > max_bytes:
        return ""
    import webencodings  # noqa: PLC0415  few programs need it

    text, _ = webencodings.decode(content, "utf-8", errors="replace")
    return unix_lines(text)
