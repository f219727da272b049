"""Finds the files that a library reads together with one that the program names.

    shapefile.Reader("stands.shp")      # also reads stands.dbf and stands.shx
    wfdb.rdrecord("records/100")        # reads records/100.hea and records/100.dat

A format that is known to span files gets these files. Any other file with the same stem is a guess.
Only these files decide, as a volunteer's report must never send a file.
"""

from __future__ import annotations

import functools
import os
import re
from pathlib import Path

from pymw.files import data_files

# Files of these formats are whole by themselves. Beside one with the same stem, they are usually its results,
# its source or someone's notes on it, which must not become public.
_WHOLE = frozenset(
    ".csv .tsv .txt .md .json .xml .yaml .yml .toml .ini .xls .xlsx .parquet .npy .npz .pkl .mat "  # noqa: SIM905
    ".nc .h5 .fits .sqlite .db .jpg .jpeg .png .gif .svg .pdf .wav .flac .mp3 .mp4 .zip .html .docx "
    ".log .out .bak .py .ipynb .so .dll .doc .odt .ods .rtf .ppt .pptx .tex .sav .dta .sas7bdat .rds .rdata "
    ".c .h .cc .cpp .hpp .f .f90 .rs .go .java .r .m .jl .sh .o".split()
)
_RASTER = (".aux.xml", ".ovr", ".msk")  # GDAL appends these to the whole name
# By a file's extension, the endings that take its place in the names of the format's other files.
_SIDE_FILES = {
    ".shp": ".shx .dbf .prj .cpg .qix .sbn .sbx",
    ".tif": ".tfw .tifw .wld .prj",
    ".tiff": ".tfw .tiffw .wld .prj",
    ".jpg": ".jgw .jpgw .wld",
    ".png": ".pgw .pngw .wld",
    ".jp2": ".j2w .wld",
    ".asc": ".prj",
    ".bil": ".hdr .prj",
    ".img": ".hdr .ige",
    ".dat": ".hea .hdr .dir",
    ".dir": ".dat .pag",  # of dbm and shelve
    "": ".hdr",
}
_JOURNALS = ("-wal", "-journal")  # SQLite appends these
_HDF5_START = b"\x89HDF\r\n\x1a\n"
_HDF5_ENDINGS = (".h5", ".hdf5", ".hdf", ".he5", ".nxs", ".nc")
_HDF5_ENDING = re.compile(rb"\.(?:h5|hdf5?|he5|nxs|nc)(?=\0)")
_CONTROL = re.compile(rb"[\x00-\x1f]")
_PIECE = 1 << 22  # bytes that are read at once
_LONGEST_LINK = 255  # bytes


def known(path: Path) -> list[Path]:
    """Return the other files of a format that is known to span files, given its main file."""
    endings = _SIDE_FILES.get(path.suffix.lower(), "").split()
    wanted = {path.stem + ending for ending in endings}
    wanted.update(path.name + ending for ending in (*_RASTER, *_JOURNALS))
    wanted = {name.lower() for name in wanted}
    return [path.parent / name for name in _names_like(path) if name.lower() in wanted]


def forms(name: str) -> list[str]:
    """Return a file's name, and those that it has with other Pythons if it is a shelf.

    Each Python creates a shelf with the best kind of dbm that it was built with, and these differ in suffix.
    """
    stem, suffix = os.path.splitext(name)  # noqa: PTH122
    if suffix not in (".db", ".dir"):
        stem = name
    return list(dict.fromkeys([name, stem, f"{stem}.db", f"{stem}.dat", f"{stem}.dir"]))


def has_journal(path: Path) -> bool:
    """Return whether a file is a database whose latest changes are in another file."""
    journals = [other for other in known(path) if other.name.endswith(_JOURNALS)]
    return any(map(data_files.size_of, journals))


def is_in_use(path: Path) -> bool:
    """Return whether a file is SQLite's log, or has one: that would be applied to any file of its name."""
    log = path.with_name(path.name.removesuffix("-wal") + "-wal")
    return log.exists() or has_journal(path)


def is_rebuilt(name: str) -> bool:
    """Return whether a file is the index of such a log, which even a reader creates."""
    return name.endswith("-shm")


def with_same_stem(path: Path) -> list[Path]:
    """Return the files that may be the rest of an unknown format, given one of them or their common stem."""
    is_file = os.path.isfile(path)  # noqa: PTH113  it may be any string
    if is_whole(path.name) or (is_file and not path.suffix):  # such as a program beside its source
        return []
    stem = path.stem if is_file else path.name
    names = [name for name in _names_like(path) if name.startswith(f"{stem}.") and name != path.name]
    return [path.parent / name for name in names if not is_whole(name)]


def linked(path: Path) -> list[Path]:
    """Return the files whose names an HDF5 file has, as it does for external links and virtual datasets."""
    if path.suffix.lower() not in _HDF5_ENDINGS:
        return []
    others = set()
    for text in _texts_before_hdf5_endings(path, data_files.stamp(path)):
        # The bytes before a name may look like text, too.
        candidates = (os.path.join(path.parent, text[start:]) for start in range(len(text)))  # noqa: PTH118
        if existing := next(filter(os.path.isfile, candidates), None):
            others.add(Path(os.path.normpath(existing)))
    return sorted(others - {path})


@functools.lru_cache(maxsize=1000)
def _texts_before_hdf5_endings(path: Path, stamp: object) -> frozenset[str]:
    """HDF5 stores the names of linked files as plain C strings, so no library is needed to find them."""
    texts = set()
    try:
        with path.open("rb") as stream:
            if stream.read(len(_HDF5_START)) != _HDF5_START:
                return frozenset()
            overlap = b""
            while piece := stream.read(_PIECE):
                piece = overlap + piece
                for ending in _HDF5_ENDING.finditer(piece):
                    before = piece[max(0, ending.start() - _LONGEST_LINK) : ending.end()]
                    texts.add(_CONTROL.split(before)[-1].decode("utf-8", "replace"))
                overlap = piece[-2 * _LONGEST_LINK :]
    except OSError:  # sending it reports that
        return frozenset()
    return frozenset(texts)


def _names_like(path: Path) -> list[str]:
    """Return the names beside a path that begin with the same word."""
    return _names_by_first_word(path.parent, data_files.stamp(path.parent)).get(_first_word(path.name), [])


def _first_word(name: str) -> str:
    return name.removesuffix("-wal").removesuffix("-journal").partition(".")[0]


def is_whole(name: str) -> bool:
    """Return whether a name has the suffix of a well-known format that needs no other files."""
    return os.path.splitext(name)[1].lower() in _WHOLE  # noqa: PTH122


@functools.lru_cache(maxsize=16)
def _names_by_first_word(folder: Path, stamp: object) -> dict[str, list[str]]:
    """Return the names in a folder by their parts before the first dot. A map asks for each of its files."""
    names: dict[str, list[str]] = {}
    try:
        listed = os.listdir(folder)  # noqa: PTH208
    except (OSError, ValueError):
        return {}
    for name in listed:
        if first_word := _first_word(name):
            names.setdefault(first_word, []).append(name)
    return names
