"""Chooses the files whose loss fails a call, among those that it has left in its own directory.

Path(f"result{seed}.csv").write_text(table)     # the program will miss this file
joblib.Memory("cache").cache(fit)(seed)         # but not this one
"""

from __future__ import annotations

import re
from collections.abc import Container
from pathlib import PurePosixPath

from pymw_worker.files import evidence

# Hidden files, the names of `tempfile`, those of locks and unfinished writes, and SQLite's working files.
_TEMPORARY = re.compile(
    r"(\A|/)(\.|tmp\w{8}(\.|/|\Z)|(tmp|temp)/)|(\.(tmp|temp|lock|swp)|~|-(wal|shm|journal))\Z", re.IGNORECASE
)


def among(names: list[str], incidental: Container[str]) -> list[str]:
    """Return the names that may have results: no empty directories, temporary files, logs or caches."""
    return [name for name in names if name not in incidental and _may_have_results(name)]


def _may_have_results(name: str) -> bool:
    is_in_cache = evidence.is_cache(str(PurePosixPath(name).parent))
    return not (name.endswith("/") or is_in_cache or _TEMPORARY.search(name))
