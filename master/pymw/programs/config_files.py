"""Reads the program's configuration files, which may name its data files and modules for `files=True`.

    # conf/model.yaml
    _target_: models.Ricker
    dark: frames/dark.fits

A file in any encoding is accepted.
"""

from __future__ import annotations

from pathlib import Path

from pymw_packager.files import decoded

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
    try:
        return decoded(content)
    except ValueError:
        # Most names are ASCII, so without the zeros of UTF-16 every other usual encoding reads alike.
        return content.replace(b"\0", b"").decode("latin-1")
