"""Decides whether a repeated call has seen the files that a direct call would have seen at its submission.

Otherwise an equal value proves nothing: the check may have read the volunteer's answer from where the program
saves it, or may lack the same optional file.
"""

from __future__ import annotations

import os
import re
import stat
from contextlib import suppress
from pathlib import Path

from pymw_worker import names, outputs

from pymw.files import data_files, file_names
from pymw.spot_checks import process, reasons, uses
from pymw.spot_checks.reasons import UncheckedError
from pymw.spot_checks.sampling import Sample


class Inputs:
    """The files of a sample's call, which is repeated in a slot."""

    def __init__(self, sample: Sample, slot: Path, is_in_place: bool) -> None:
        """With `is_in_place`, the call is made in the program's directory, not with copies of files."""
        self._sample, self._slot, self._is_in_place = sample, slot, is_in_place
        self._directory = Path(sample.surroundings.place.directory)
        sent = {file_names.path_of(name, self._directory): digest for name, digest in sample.inputs.items()}
        self._originals = {self._directory / file.path: file.sha256 for file in sample.bundle.beside}
        if is_in_place:
            self._originals |= sent
        self._sent = {each for path in sent for each in (path, *path.parents)}

    def check_sent(self) -> None:
        """Raise UncheckedError if the call would read a file that is not the one that was sent."""
        with suppress(OSError):
            if all(data_files.sha256(path) == digest for path, digest in self._originals.items()):
                return
        raise UncheckedError(reasons.CHANGED)

    def check_used(self, used: dict[str, list[str]]) -> None:
        """Raise UncheckedError if the call has seen a younger file, or has missed one of the program's."""
        self.check_sent()
        files = [Path(path) for path in used[uses.FOUND] if not self._is_own(path)]
        listed = (Path(path) for path in used[uses.LISTED] if not self._is_own(path))
        if any(map(self._has_changed, files)) or any(map(self._has_new_entry, listed)):
            raise UncheckedError(reasons.CHANGED)
        steps = {step for path in files if path not in self._originals for step in (path, *path.parents)}
        mapped = _mapped_for_writing()
        if any(map(self._is_new_link, steps)) or not mapped.isdisjoint(map(os.path.realpath, files)):
            raise UncheckedError(reasons.CHANGED)
        if not self._is_in_place:
            self._check_copy(used)

    def has_refused_writes(self, used: dict[str, list[str]]) -> bool:
        """Return whether the call has tried to write outside of its slot."""
        written = (os.path.realpath(path) for path in used[uses.WRITTEN] if "__pycache__" not in path)
        return any(not Path(path).is_relative_to(self._slot) for path in written)

    def _is_own(self, path: str) -> bool:
        return path.startswith(f"{self._slot.parent}/")

    def _is_young(self, status: os.stat_result) -> bool:
        # A file that is moved into place keeps its mtime. But each new hard link changes the ctime, too.
        changed = status.st_ctime if status.st_nlink == 1 else status.st_mtime
        return changed > self._sample.submitted

    def _has_changed(self, path: Path) -> bool:
        # The program writes .pyc files when it imports, and the contents of sent files have been compared.
        if path.suffix == ".pyc" or path in self._originals:
            return False
        try:
            status = path.stat()
        except OSError:  # it is gone
            return True
        return stat.S_ISREG(status.st_mode) and self._is_young(status)

    def _is_new_link(self, path: Path) -> bool:
        return path.is_symlink() and self._is_young(path.lstat())

    def _has_new_entry(self, directory: Path) -> bool:
        if not directory.is_dir() or not self._is_young(directory.stat()):
            return False
        others = (path for path in _entries(directory) if path not in self._originals)
        return any(self._is_young(path.lstat()) for path in others)

    def _check_copy(self, used: dict[str, list[str]]) -> None:
        """Raise UncheckedError if the program has a file that the call has looked for in its copy."""
        wanted = [name for name in map(self._name_in_copy, used[uses.MISSED]) if name]
        for name in filter(None, map(self._name_in_copy, used[uses.LISTED])):
            wanted += [str(Path(name, path.name)) for path in _entries(self._original(name))]
        created = set(map(self._name_in_copy, used[uses.WRITTEN]))
        for name in wanted:
            path = self._original(name)
            if path in self._sent or "__pycache__" in name or not os.access(path, os.F_OK):
                continue
            if name in created and (path.is_dir() or self._is_new_output(name, path)):
                continue
            raise UncheckedError(reasons.UNSENT.format(name=os.path.relpath(path, self._directory)))

    def _is_new_output(self, name: str, path: Path) -> bool:
        """Return whether the program's file has come from the call itself. Tools ask before they write."""
        is_output = bool(outputs.chosen({name: None}, self._sample.options.outputs, {}))
        return is_output and self._is_young(path.stat())

    def _name_in_copy(self, path: str) -> str:
        """Return a path as seen from the task's directory; "" if a direct call would not use another file."""
        if not self._is_own(path) or Path(path).is_relative_to(self._slot / names.SCRATCH):
            return ""
        return os.path.relpath(path, self._slot / process.FOLDER)

    def _original(self, name: str) -> Path:
        return Path(os.path.normpath(file_names.path_of(name, self._directory)))


def _mapped_for_writing() -> set[str]:
    """Return the files that the program can change through its memory, which may leave their times alone."""
    with suppress(OSError):  # only Linux tells
        table = os.fsdecode(Path("/proc/self/maps").read_bytes())
        return set(re.findall(r"(?m)^\S+ .w.s [^/\n]*(/.*)$", table))
    return set()


def _entries(directory: Path) -> list[Path]:
    """Return the user's data in a directory."""
    with suppress(FileNotFoundError, NotADirectoryError):
        paths = [path for path in sorted(directory.iterdir()) if path.name not in file_names.OUR_FOLDERS]
        return [path for path in paths if not file_names.has_mark_of_tool(path)]
    return []
