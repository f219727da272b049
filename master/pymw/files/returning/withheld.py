"""Recognizes the output files that must not reach the program's folder unless `outputs` names them.

    def simulate(seed):
        save(f"results/{name_of(seed)}")    # a volunteer returns results/conftest.py, which pytest runs

The user has not asked for what `files=True` brings back, so that never includes code. And wildcards in
`outputs` never match the hidden files with which tools are configured.
"""

from __future__ import annotations

import fnmatch
import io
import pickletools
import re
from contextlib import suppress
from pathlib import Path

from pymw_worker import outputs

from pymw.files import companions
from pymw.files.task_folder import is_hidden

_HEAD = 512  # bytes
_SUFFIXES = """
    py pyc pyo pyw pyd pyx pxd pyi pyz ipy ipynb pth egg whl egg-link r rmd qmd rnw rprofile jl m mlx do ado
    sh bash zsh csh fish ksh command bat cmd ps1 psm1 vbs vbe wsf hta scr com exe msi dll so dylib o a lib jar
    class js mjs cjs ts rb pl pm php lua tcl el vim gdb c cc cpp cxx h hpp cu f f90 for rs go java mk cmake
    smk nf wdl cwl sbatch slurm pbs desktop lnk url scf reg service app docm xlsm pptm xlam code-workspace
    gp gnuplot sas sty cls rdata
"""
_OF_CODE = frozenset(_SUFFIXES.split())
_OF_PICKLES = frozenset(["pkl", "pickle", "pck", "dill", "joblib", "pt", "ckpt"])
# Tools run these, or the commands in them.
_NAMES = """
    makefile* gnumakefile snakefile dockerfile* justfile rakefile vagrantfile jenkinsfile cmakelists.txt
    pyproject.toml setup.cfg tox.ini pytest.ini mypy.ini pyvenv.cfg pixi.toml uv.toml pipfile* *.lock
    requirements*.txt environment.y*ml package.json *compose.y*ml dvc.yaml nextflow.config latexmkrc
    matplotlibrc desktop.ini autorun.inf pymw_project.toml
""".split()  # noqa: SIM905
_OF_PACKAGES = re.compile(r"(\A|/)(site-packages|node_modules|[^/]*\.(dist-info|egg-info|git|app))/")
# Scripts, and programs for Linux, Windows and macOS.
_STARTS = re.compile(rb"#! ?/|\x7fELF|MZ[\x00-\x1f\x7f-\xff]|[\xce\xcf]\xfa\xed\xfe|\xca\xfe\xba\xbe")
_PICKLE = re.compile(rb"\x80[\x02-\x05]")
_OPCODES = frozenset(ord(opcode.code) for opcode in pickletools.opcodes)
_ARRAY_OF_OBJECTS = re.compile(rb"\x93NUMPY.*?'\|O8?'", re.DOTALL)  # a pickle follows this header
_COMPRESSED = re.compile(r"\.(gz|bz2|xz|lzma|lz4|zst|z)\Z")  # pandas and joblib unpack these by themselves
_OLD_PICKLE = re.compile(rb"\A[(\]}0-9dlpq\n\x00-\x08]*c[\w.]+\n[\w.]+\n(p\d|q.|\()")
# The hidden files of formats that are folders: Zarr, and Hadoop's checksums beside Parquet.
_HIDDEN_DATA = re.compile(r"\.(zarray|zattrs|zgroup|zmetadata|[^/]+\.crc)")

HIDDEN = "tools read their settings from hidden files"
CODE = "a stranger may have written it, and it is code or would run some when it is loaded, as a pickle does"
PICKLES = "Loading a pickle runs code, so load one only if you trust the workers"


def reason(name: str, path: Path, patterns: tuple[str, ...], is_asked_for: bool) -> str:
    """Return why a file must stay out of the program's folder; "" if it need not. Raises OSError.

    Args:
        name: Its name in the task.
        path: Where it has arrived.
        patterns: Those that it may match.
        is_asked_for: Whether the user has written these patterns.
    """
    folder, _, last = name.rpartition("/")
    is_data = _HIDDEN_DATA.fullmatch(last) and folder
    if is_hidden(folder if is_data else name, patterns if is_asked_for else ()):
        return HIDDEN
    if is_asked_for:
        return ""
    return CODE if _is_code(name.lower(), path) or _is_pickle(name.lower(), path) else ""


def is_unexpected(name: str, path: Path, patterns: tuple[str, ...]) -> bool:
    """Return whether a file is code although no pattern has its name, or such a suffix. Raises OSError.

    Pickles don't count. They may have any name, so no pattern could show that the user expects them, and no
    tool loads them by itself. The advice to ask for them warns instead.
    """
    for pattern in patterns:
        is_explicit = pattern == name or _has_name_of_code(pattern.lower())
        if is_explicit and outputs.chosen({name: None}, [pattern], {}):
            return False
    return _is_code(name.lower(), path)


def may_name_pickle(name: str) -> bool:
    """Return whether programs save pickles under such a name."""
    return _suffix(name.lower()) in (*_OF_PICKLES, "npy", "db") or not companions.is_whole(_last_part(name))


def _last_part(name: str) -> str:
    return _COMPRESSED.sub("", name.rpartition("/")[2])


def _suffix(name: str) -> str:
    _, dot, suffix = _last_part(name).rpartition(".")
    return suffix if dot else ""


def _has_name_of_code(name: str) -> bool:
    if _suffix(name) in _OF_CODE:
        return True
    return any(fnmatch.fnmatchcase(_last_part(name), pattern) for pattern in _NAMES)


def _head(path: Path) -> bytes:
    with path.open("rb") as file:
        return file.read(_HEAD)


def _is_code(name: str, path: Path) -> bool:
    return bool(_has_name_of_code(name) or _OF_PACKAGES.search(name) or _STARTS.match(_head(path)))


def _is_pickle(name: str, path: Path) -> bool:
    if _suffix(name) in _OF_PICKLES:
        return True
    head = _head(path)
    if _PICKLE.match(head):
        return _may_be_pickle(head)
    return bool(_OLD_PICKLE.match(head) or _ARRAY_OF_OBJECTS.match(head))


def _may_be_pickle(head: bytes) -> bool:
    """Return False if loading would stop at an unknown opcode before it imports anything.

    Raw data may begin as a pickle does: its first two bytes are also 640, the width of many images.
    """
    stream = io.BytesIO(head)
    end = 0
    with suppress(ValueError):  # an unknown opcode, or an argument that is damaged or goes beyond the head
        for opcode, _, _ in pickletools.genops(stream):
            if re.search("GLOBAL|INST|EXT|PERSID|STOP", opcode.name):
                return True
            end = stream.tell()
    return end == len(head) or head[end] in _OPCODES
