"""Counts what a party keeps: its files, its rows, and what its processes hold."""

import os
import sqlite3
from collections.abc import Collection, Mapping
from contextlib import closing, suppress
from fnmatch import fnmatch
from pathlib import Path

import psutil
from pymw.system.files import sqlite_address

from benchmarks.endurance.verdict import Kind, key

Figures = dict[str, float]


def of_folder(party: str, folder: Path, named: Mapping[str, str]) -> Figures:
    """Count the files and bytes below a folder.

    Args:
        named: What the manual says to grow, by the patterns of its files' names.
    """
    figures = dict.fromkeys((key(Kind.NAMED, f"{party}: bytes of {each}") for each in named.values()), 0.0)
    files = nbytes = 0
    for parent, folders, names in os.walk(folder):
        files += len(folders) + len(names)
        for name in names:
            with suppress(FileNotFoundError):  # its owner is still running
                size = Path(parent, name).lstat().st_size
                subject = next((named[pattern] for pattern in named if fnmatch(name, pattern)), None)
                if subject is None:
                    nbytes += size
                else:
                    figures[key(Kind.NAMED, f"{party}: bytes of {subject}")] += size
    return {key(Kind.COUNT, f"{party}: files"): files, key(Kind.BYTES, f"{party}: bytes"): nbytes, **figures}


def of_database(party: str, path: Path, named: Collection[str]) -> Figures:
    """Count the rows of each table. The manual says that those in `named` grow."""
    with closing(sqlite3.connect(f"{sqlite_address(path)}?mode=ro", uri=True)) as db:
        names = [name for (name,) in db.execute("SELECT name FROM sqlite_master WHERE type = 'table'")]
        rows = {name: db.execute(f"SELECT count(*) FROM {name}").fetchone()[0] for name in names}
    kinds = {name: Kind.NAMED if name in named else Kind.COUNT for name in names}
    return {key(kinds[name], f"{party}: rows of `{name}`"): count for name, count in rows.items()}


def of_processes(party: str, pid: int) -> Figures:
    """Count what a process and its descendants hold."""
    root = psutil.Process(pid)
    processes = zombies = memory = descriptors = threads = 0
    for process in (root, *root.children(recursive=True)):
        with suppress(psutil.Error):
            if process.status() == psutil.STATUS_ZOMBIE:  # a worker keeps them until its stay ends
                zombies += 1
                continue
            memory += process.memory_info().rss
            threads += process.num_threads()
            processes += 1
            descriptors += process.num_fds()
    return {
        key(Kind.MEMORY, f"{party}: memory"): memory,
        key(Kind.COUNT, f"{party}: descriptors"): descriptors,
        key(Kind.COUNT, f"{party}: threads"): threads,
        key(Kind.COUNT, f"{party}: processes"): processes,
        key(Kind.COUNT, f"{party}: zombies"): zombies,
    }
