"""Compares one entry of a call's inputs (pymw_worker/formats/input_list.py) with the disk as it is now."""

from __future__ import annotations

import os
from contextlib import suppress
from enum import Enum
from typing import NamedTuple

from pymw_worker.errors import FormatError
from pymw_worker.formats import input_list
from pymw_worker.reads import many_files, states

from pymw.runs.recorder import Recorder
from pymw.runs.store import Change, Store, sqlite_text

# ruff: noqa: PTH118  this runs for each saved call, and pathlib is slow

_WORTH_SAVING = 1 << 20  # bytes of a file from which the run remembers its digest


class Verdict(Enum):
    """What has become of an input."""

    SAME = "same"
    CHANGED = "changed"
    MISSING = "missing"


class Entry(NamedTuple):
    """One input or output of a call; input_list.py describes the fields of each kind."""

    kind: str
    name: str
    state: str
    detail: str
    is_relative: int

    def names_after_move(self, old_folder: str, new_folder: str) -> list[str]:
        """Return the paths or patterns that the call would use now, given the program's current folders.

        An absolute path may be written in the program, or may follow its folder. So both count.
        """
        if old_folder == new_folder or not (old_folder and new_folder):
            return [self.name]
        is_pattern = self.kind == input_list.LISTED
        path, parts = states.split_pattern(self.name) if is_pattern else (self.name, [])
        relative = relative_to(path, old_folder)
        moved = os.path.normpath(os.path.join(new_folder, relative))
        if is_pattern:
            moved = os.path.join(states.escaped(moved), *parts)
        has_followed = self.is_relative and not relative.startswith(os.pardir)
        return [moved] if has_followed or moved == self.name else [moved, self.name]


def relative_to(path: str, folder: str) -> str:
    """Return the way from a folder to a path; the path itself if there is none, as to another drive."""
    try:
        return os.path.relpath(path, folder)
    except ValueError:
        return path


class Disk:
    """The program's disks, for one run. Its methods raise RunError."""

    def __init__(self, kept: Store, recorder: Recorder) -> None:
        self._store = kept
        self._recorder = recorder

    def verdict(self, entry: Entry, names: list[str]) -> Verdict:
        """Return what has become of an input, given its `names_after_move`."""
        if len(names) == 1:
            return self._verdict(entry, names[0])
        verdicts = [self._verdict(entry, name) for name in names]
        if Verdict.CHANGED in verdicts:
            return Verdict.CHANGED
        return Verdict.SAME if Verdict.SAME in verdicts else Verdict.MISSING

    def _verdict(self, entry: Entry, name: str) -> Verdict:
        if entry.kind == input_list.UNKNOWN:
            return Verdict.CHANGED
        if entry.kind == input_list.LISTED:
            digest = _digest_of_listing(entry, name)
            if digest == entry.state:
                return Verdict.SAME
            return Verdict.CHANGED if digest else Verdict.MISSING
        if entry.kind == input_list.FILES:
            return self._verdict_of_many(entry, name)
        status = states.status_of(name)
        if entry.kind == input_list.ABSENT:  # the program may have made a folder for its results since
            return Verdict.CHANGED if states.is_file(status) or _has_files(name) else Verdict.SAME
        if status is None:
            return Verdict.SAME if entry.kind == input_list.CONSUMED else Verdict.MISSING
        if not states.is_file(status):
            return Verdict.CHANGED
        try:
            is_same = entry.kind == input_list.FOUND or self._has_contents(entry, name, status)
        except OSError:  # the call could not read it either
            return Verdict.MISSING
        return Verdict.SAME if is_same else Verdict.CHANGED

    def _verdict_of_many(self, entry: Entry, folder: str) -> Verdict:
        """One digest cannot tell whether the other files are unchanged if only some are missing."""
        try:
            now = self._many_now(entry, folder)
        except (FormatError, OSError):
            return Verdict.CHANGED
        if now is None:
            return Verdict.MISSING
        return Verdict.SAME if now.state == entry.state else Verdict.CHANGED

    def _many_now(self, entry: Entry, folder: str) -> Entry | None:
        """Return the present entry for the same files; None if all are gone. Raises FormatError, OSError."""
        statuses = [(path, states.status_of(path)) for path in many_files.paths_in(folder, entry.detail)]
        files = [
            (path, status, states.stamp_of(status)) for path, status in statuses if states.is_file(status)
        ]
        if not files:
            return None
        detail = many_files.detail_of([stamp for *_, stamp in files], entry.detail)
        if detail == entry.detail and not detail.startswith(states.RECENT):
            return entry._replace(name=folder)
        digest = states.digest_of_names([self._digest(*file) for file in files])
        return entry._replace(name=folder, state=digest, detail=detail)

    def _has_contents(self, entry: Entry, path: str, status: os.stat_result) -> bool:
        stamp = states.stamp_of(status)
        if not entry.state:  # it is too large to read
            return bool(states.is_same_stamp(stamp, entry.detail))
        if stamp == entry.detail and not stamp.endswith(states.RECENT):
            return True
        return self._digest(path, status, stamp) == entry.state

    def _digest(self, path: str, status: os.stat_result, stamp: str) -> str:
        """Return a file's digest. After a `touch` or a move, only the first start reads a large one."""
        if status.st_size < _WORTH_SAVING or stamp.endswith(states.RECENT):
            return str(states.digest_of(path, status, stamp))
        row = sqlite_text(f"file {path}")
        saved_stamp, _, digest = self._store.input_text(row).rpartition(" ")
        if saved_stamp != stamp:
            digest = states.digest_of(path, status, stamp)
            self._recorder.write((Change.INPUT, (row, f"{stamp} {digest}")))
        return digest

    def renewed(self, entry: Entry, names: list[str]) -> Entry | None:
        """Return the entry that a call would make now; None if it would make none."""
        if entry.kind in (input_list.VARIABLE, input_list.HOLDER):
            return entry
        if entry.kind == input_list.WROTE:
            return entry._replace(name=names[0])
        changed = [name for name in names if self._verdict(entry, name) is Verdict.CHANGED]
        name = (changed or names)[0]
        if not changed:
            return entry._replace(name=name)
        if entry.kind == input_list.LISTED:
            return entry._replace(name=name, state=_digest_of_listing(entry, name))
        if entry.kind == input_list.FILES:
            with suppress(FormatError, OSError):
                return self._many_now(entry, name)
        status = states.status_of(name)
        if not states.is_file(status):
            return None
        stamp = states.stamp_of(status)
        try:
            return Entry(input_list.FILE, name, self._digest(name, status, stamp), stamp, entry.is_relative)
        except OSError:
            return None


def _digest_of_listing(entry: Entry, pattern: str) -> str:
    ignored = set(entry.detail.split("\n"))
    return str(states.digest_of_names(states.counted_names(states.matches(pattern), ignored)))


def _has_files(path: str) -> bool:
    return states.status_of(path) is not None and bool(
        states.matches(os.path.join(states.escaped(path), "*"))
    )
