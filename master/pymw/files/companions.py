"""Finds the files that a library reads together with one that the program names.

    shapefile.Reader("stands.shp")      # also reads stands.dbf and stands.shx
    wfdb.rdrecord("records/100")        # reads records/100.hea and records/100.dat
    config.read("pipeline.ini")         # has the line `dark = frames/dark.fits`

Only the names and the settings decide, as a volunteer's report must never send a file.
"""

from __future__ import annotations

import functools
import os
import re
from pathlib import Path

from pymw.files import data_files
from pymw.programs import config_files

# Files of these formats are whole by themselves. Beside one with the same stem, they are usually its results
# or someone's notes on it, which must not become public.
_WHOLE = frozenset(
    ".csv .tsv .txt .md .json .xml .yaml .yml .toml .ini .xls .xlsx .parquet .npy .npz .pkl .mat "  # noqa: SIM905
    ".nc .h5 .fits .sqlite .db .jpg .jpeg .png .gif .svg .pdf .wav .flac .mp3 .mp4 .zip .html .docx "
    ".log .out .bak .py .ipynb .so .dll".split()
)
_MAX_SETTINGS = 1 << 16  # bytes; a larger file holds data
_COMMENT = re.compile(r"(?:^|\s)[#;]")
_QUOTED_OR_WORD = re.compile(r""""([^"\n]+)"|'([^'\n]+)'|([^\s"'=,\[\]{}]+)""")


def with_same_stem(path: Path) -> list[Path]:
    """Return the other files of a format that has several, given one of them or their common stem."""
    if _is_whole(path.name):
        return []
    stem = path.stem if os.path.isfile(path) else path.name  # noqa: PTH113  it may be any string
    names_by_first_word = _names_by_first_word(path.parent, data_files.stamp(path.parent))
    others = []
    for name in names_by_first_word.get(stem.partition(".")[0], []):
        if name.startswith(f"{stem}.") and name != path.name and not _is_whole(name):
            others.append(path.parent / name)
    return others


def _is_whole(name: str) -> bool:
    return os.path.splitext(name)[1].lower() in _WHOLE  # noqa: PTH122


def in_settings(path: Path) -> list[str]:
    """Return the words in a file of settings, without those in comments; none for other files."""
    text = config_files.text_of(path, _MAX_SETTINGS)
    words = []
    for line in text.splitlines():
        setting = _COMMENT.split(line)[0]
        words += ["".join(groups) for groups in _QUOTED_OR_WORD.findall(setting)]
        value = re.split(r"[=:]", setting, maxsplit=1)[-1]  # it may have spaces, but no quotes
        words.append(value.strip())
    return words


@functools.lru_cache(maxsize=16)
def _names_by_first_word(folder: Path, stamp: object) -> dict[str, list[str]]:
    """Return the names in a folder by their parts before the first dot. A map asks for each of its files."""
    names: dict[str, list[str]] = {}
    try:
        listed = os.listdir(folder)  # noqa: PTH208
    except (OSError, ValueError):
        return {}
    for name in listed:
        if first_word := name.partition(".")[0]:
            names.setdefault(first_word, []).append(name)
    return names
