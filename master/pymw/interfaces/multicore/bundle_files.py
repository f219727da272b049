"""Gives worker processes a bundle with spooled data files as one file, which all of them read.

    master.map(embed, texts, files=["model/"])      # 500 MB

Sent through their sockets, such a bundle would be in the memory of the program and of each process.
"""

from __future__ import annotations

import shutil
from collections import Counter
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from pymw_packager.temporary_folder import TemporaryFolder

from pymw.interfaces.pool.code import ALWAYS_KEPT, BundleFile
from pymw.programs.code_bundle import CodeBundle
from pymw.system.files import write


class BundleFiles:
    """The files of one pool, whose lock must be held.

    A process may read a bundle's file whenever it runs one of its tasks, so each batch holds its files. A
    file that is written again has the same path as before, which processes may still know.
    """

    def __init__(self, scratch: TemporaryFolder, workers: int) -> None:
        self._scratch = scratch
        self._workers = workers
        self._gets_file: dict[str, bool] = {}  # by digest
        self._paths: dict[str, Path] = {}  # by digest; the least recently used is first
        self._holders: Counter[str] = Counter()

    def is_for(self, code: CodeBundle) -> bool:
        """Return whether a bundle gets a file. The answer stays, as processes rely on it. Raises OSError."""
        if not code.spooled_size:
            return False
        if code.digest not in self._gets_file:
            # The file only saves memory, so it must not take the space in which the processes unpack.
            copies = 1 + ALWAYS_KEPT * self._workers
            free = shutil.disk_usage(self._scratch.path).free
            self._gets_file[code.digest] = free > copies * code.spooled_size
        return self._gets_file[code.digest]

    def hold(self, code: CodeBundle) -> BundleFile:
        """Return a bundle's file, which stays until `release`. Raises OSError."""
        path = self._paths.pop(code.digest, None)
        if path is None or not path.exists():  # systems remove old temporary files
            self._remove_all_but(ALWAYS_KEPT - 1)
            path = self._scratch.path.absolute() / f"bundle-{code.digest}"
            write(path, code.streamed(is_local=True).pieces(), sync=False)
        self._paths[code.digest] = path
        self._holders[code.digest] += 1
        return BundleFile(str(path), code.data)

    def release(self, digests: Iterable[str]) -> None:
        """Undo `hold` for these bundles. The latest files stay, as many as a process keeps loaded."""
        for digest in digests:
            self._holders -= Counter([digest])
            self._remove_all_but(ALWAYS_KEPT)

    def _remove_all_but(self, count: int) -> None:
        """Remove the files that no batch holds, unless they are among the `count` latest."""
        latest_first = list(reversed(self._paths))
        for digest in latest_first[count:]:
            if digest not in self._holders:
                with suppress(OSError):  # Windows keeps it for a dying process; the folder is removed later
                    self._paths.pop(digest).unlink()
