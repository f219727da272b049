"""Puts input files into a stock project's download folder, and removes them.

A code bundle is named after its content, and stays until no batch needs it; TASK_DIR has a marker for each
batch that does. An arguments file is named after its job, and BOINC's file_deleter removes it when the job
has ended. Layers and large data are staged as a bundle is.
"""

from __future__ import annotations

import contextlib
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from pymw.boinc.protocol.backend import Job
from pymw.errors import ProjectError
from pymw.system import files
from pymw.system.files import error_context
from pymw_packager import hashing
from pymw_packager.names import APP

from pymw_server.stock.home import ServerHome
from pymw_server.stock.task_folder import BUNDLES, TaskFolder

STAGING = "staging"  # in a batch's folder: names of jobs whose arguments are being staged, one per line
_DIGITS = 32  # of the SHA-256
_FEW = 8  # files; up to this number, syncing them individually is cheaper than syncing the file system


@dataclass(frozen=True)
class StagedFile:
    """A file in the download folder: name, URL, size in bytes, and MD5."""

    name: str
    url: str
    nbytes: int
    md5: str


class Staging:
    """Stages the input files of a project. Its methods raise ProjectError."""

    def __init__(self, home: ServerHome, folder: TaskFolder) -> None:
        self._home = home
        self._folder = folder

    def bundle(self, data: bytes | Path, batch: str) -> StagedFile:
        """Stage a code bundle for a batch, or a data file: its content or its path."""
        nbytes, md5, sha256 = hashing.hashes(data)
        name = _bundle_name(sha256)
        path = self._home.in_download(name)
        with self._folder.locked(), error_context(path, "written"):
            if not self._folder.batch(batch).exists():
                self._check_folder()
            # The marker comes first: before a batch is removed, the markers are checked under the same lock.
            (self._folder.create(batch).folder / BUNDLES / name).touch()
            if not path.is_file() or path.stat().st_size != nbytes:
                self._make_folder(path.parent, sync=True)
                files.write(path, hashing.pieces(data), files.PUBLIC)
                files.sync_folder(path.parent)
        return StagedFile(name, self._home.url_of(name), nbytes, md5)

    def has_bundle(self, path: Path) -> bool:
        """Return whether `bundle` has staged a file with this content. Raises OSError."""
        return self._home.in_download(_bundle_name(hashing.sha256(path))).is_file()

    def arguments(self, jobs: Sequence[Job], batch: str) -> None:
        """Stage the arguments of jobs. They survive a power failure, like the jobs' rows in the database.

        Call `created` when the jobs are in the database.
        """
        note = self._note(batch)
        with error_context(note, "written"):
            files.write_durably(note, "".join(f"{job.name}\n" for job in jobs).encode("ascii"), files.PUBLIC)
        few = len(jobs) <= _FEW
        for job in jobs:
            path = self._arguments_path(job.name)
            with error_context(path, "written"):
                self._make_folder(path.parent, few)
                files.write(path, [job.arguments], files.PUBLIC, sync=few)
                if few:
                    files.sync_folder(path.parent)
        if not few:
            with error_context(self._home.download_dir, "written"):
                files.sync(self._home.download_dir)

    def created(self, batch: str, missing: Sequence[str] = ()) -> None:
        """Record that the last staged jobs are in the database; remove the files of `missing` ones."""
        for job in missing:
            path = self._arguments_path(job)
            path.unlink(missing_ok=True)
            path.with_name(f"{path.name}.md5").unlink(missing_ok=True)  # created by create_work
        self._note(batch).unlink(missing_ok=True)

    def interrupted_jobs(self, batch: str) -> list[str]:
        """Return the jobs that a program was staging when it was killed."""
        try:
            return self._note(batch).read_text("ascii").split()
        except FileNotFoundError:
            return []

    def remove(self, batch: str) -> None:
        """Remove a batch's folder, and the bundles that no other batch needs."""
        with self._folder.locked(), error_context(self._folder.path / batch, "removed"):
            self._folder.remove(batch, self._drop)

    def release(self, names: Sequence[str], batch: str) -> None:
        """Note that a batch no longer needs these bundles, and remove those that no other batch needs."""
        with self._folder.locked(), error_context(self._folder.path / batch, "written"):
            for name in names:
                own = self._folder.batch(batch).folder / BUNDLES / name
                markers = set(self._folder.path.glob(f"[!.]*/{BUNDLES}/{name}"))
                if markers <= {own}:
                    self._drop(name)
                own.unlink(missing_ok=True)  # last: after a crash, it still leads to the file

    def _drop(self, name: str) -> None:
        """Remove a bundle that no batch needs any more."""
        self._home.in_download(name).unlink(missing_ok=True)

    @staticmethod
    def arguments_name(job: str) -> str:
        """Return the name of a job's arguments file."""
        return f"{job}_arguments"

    def _check_folder(self) -> None:
        """Check that results still arrive in this TASK_DIR. pymw_setup changes it under the same lock."""
        current = ServerHome.open(self._home.folder).task_dir
        if current != self._folder.path:
            raise ProjectError(
                f"results of the project {self._home.folder} have gone to {current} since pymw_setup was "
                "run: start this program again"
            )

    def _arguments_path(self, job: str) -> Path:
        return self._home.in_download(self.arguments_name(job))

    def _note(self, batch: str) -> Path:
        return self._folder.path / batch / STAGING

    def _make_folder(self, folder: Path, sync: bool) -> None:
        if not folder.is_dir():
            with contextlib.suppress(FileExistsError):
                folder.mkdir()
                # BOINC's programs remove files from it, perhaps as other users.
                folder.chmod(self._home.download_dir.stat().st_mode & 0o7777)
            if sync:
                files.sync_folder(folder.parent)


def _bundle_name(sha256: str) -> str:
    return f"{APP}_bundle_{sha256[:_DIGITS]}"
