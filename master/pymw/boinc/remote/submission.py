"""Submits jobs so that the project has each of them exactly once, even if replies are lost."""

from __future__ import annotations

import threading
import time
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import Executor, wait
from contextlib import contextmanager
from functools import partial
from pathlib import Path

from pymw_packager.progress import Progress
from pymw_packager.sizes import size

from pymw.boinc.protocol import job_names
from pymw.boinc.protocol.backend import UPLOAD_TITLE, DiskFull, LimitExceeded, Unreachable
from pymw.boinc.protocol.jobs import Workunit
from pymw.boinc.remote import contents, limits
from pymw.boinc.remote.contents import Content, FileRange
from pymw.boinc.remote.http import Advance
from pymw.boinc.remote.limits import LARGEST_PIECE, SMALLEST_PIECE, FileTooLarge
from pymw.boinc.remote.replies import Rejected
from pymw.boinc.remote.rpc import INIT, Rpc
from pymw.errors import ProjectError

JOBS_IN_BATCH = 500  # in one BOINC batch: a request of 1 MB; PHP accepts 8 MB by default
KEPT = 90 * 86_400.0  # seconds: the minimum time after which the project may expire a batch and remove files
_STEP = 30 * 86_400.0  # the time until then grows in these steps, so that it rarely needs an update
_BRIEFLY = 1800.0  # seconds: both of these for the files with large data, which each round may replace
# A request whose reply was lost may still be running; sending it again meanwhile fails.
_PAUSE = 2.0  # seconds before asking the project how much of it was done
_BUSY = 30.0  # seconds for which rejections may have this reason
_NAMES = 1000  # names of files in a request
_SILENT = Progress()


class Submission:
    """Uploads input files and submits jobs. Any thread may use it."""

    def __init__(
        self, rpc: Rpc, executor: Executor, closing: threading.Event, is_brief: bool = False
    ) -> None:
        """Upload several files at once through `executor`. Setting `closing` ends all waits.

        With `is_brief`, a stock project may remove its files soon after the end of the jobs that name them.
        """
        self._keep_files_until = _keep_briefly if is_brief else _keep_until
        self._rpc = rpc
        self._executor = executor
        self._closing = closing
        self._pieces: dict[
            str, list[tuple[str, FileRange]]
        ] = {}  # with their names, by that of the whole file
        self._largest_piece = 0  # bytes; 0 until the server was asked
        # Of one request. They fall if the server has lower limits than PHP's defaults.
        self._most_files = limits.MOST_FILES
        self._most_bytes = limits.LARGEST_UPLOAD

    def largest_piece(self) -> int:
        """Return the bytes up to which things may be combined into one file. Raises ProjectError.

        The first call tries it out, because only the whole way shows the limits of proxies, too.
        """
        nbytes = self._largest_piece
        if not nbytes:
            nbytes = LARGEST_PIECE
            while nbytes > SMALLEST_PIECE and not self._rpc.again(partial(self._rpc.accepts_file, nbytes)):
                nbytes //= 2
            self._largest_piece = nbytes
        return nbytes

    def upload(self, files: Mapping[str, Content], progress: Progress = _SILENT) -> None:
        """Upload the input files that the project lacks, and extend the lifetime of the others.

        A name must always mean the same content. Raises ProjectError.
        """
        # Small ones come first, so that a refusal tells of all files that are too large.
        names = sorted(self._absent(list(files)), key=lambda name: contents.size(files[name]))
        absent = {name: files[name] for name in names}
        with progress.bar(UPLOAD_TITLE, sum(map(contents.size, absent.values()))) as advance:
            upload_group = partial(self._upload, progress=progress, advance=advance)
            uploads = [self._executor.submit(upload_group, group) for group in self._groups(absent)]
            try:
                for upload in uploads:
                    upload.result()
            except DiskFull:  # the caller may take back what has arrived, so nothing must arrive later
                wait([upload for upload in uploads if not upload.cancel()])
                raise
            finally:
                for upload in uploads:
                    upload.cancel()

    def upload_in_pieces(
        self, files: Mapping[str, bytes | Path], progress: Progress = _SILENT
    ) -> dict[str, tuple[str, ...]]:
        """Upload files of any size, for pymw_assimilator to join; return the names of the large ones' pieces.

        Raises ProjectError.
        """
        paths = {name: data for name, data in files.items() if isinstance(data, Path)}
        large = {name: path for name, path in paths.items() if contents.size(path) > self.largest_piece()}
        for name in large.keys() - self._pieces.keys():
            pieces = contents.cut(large[name], self.largest_piece())
            self._pieces[name] = [(_name_of(piece), piece) for piece in pieces]
        parts: dict[str, Content] = {name: data for name, data in files.items() if name not in large}
        for name in self._absent(list(large)):
            parts.update(self._pieces[name])
        self.upload(parts, progress)
        return {name: tuple(piece_name for piece_name, _ in self._pieces[name]) for name in large}

    def submit(self, name: str, workunits: Sequence[Workunit], app: str) -> int:
        """Submit an application's workunits as a new batch, and return its id. Raises ProjectError."""
        try:
            return self._create(name, workunits, app)
        except Unreachable:
            # Only the reply may have been lost, and create_batch is not idempotent: ask what the project has.
            if self._closing.wait(_PAUSE):
                raise
        return self._rpc.again(lambda: self._complete(name, workunits, app), (Unreachable, Rejected), _BUSY)

    def _create(self, name: str, workunits: Sequence[Workunit], app: str) -> int:
        batch_id = self._rpc.create_batch(name, _keep_until())
        self._rpc.submit_batch(batch_id, workunits, app)
        return batch_id

    def _complete(self, name: str, workunits: Sequence[Workunit], app: str) -> int:
        """Submit the jobs that the project lacks of a batch."""
        batch = next((batch for batch in self._rpc.batches(name) if batch.name == name), None)
        if batch is None:
            return self._create(name, workunits, app)
        if batch.state == INIT:
            submitted = self._rpc.job_ids(batch.id)
            missing = [workunit for workunit in workunits if workunit.name not in submitted]
            if missing:
                self._rpc.submit_batch(batch.id, missing, app)
        return batch.id

    def _absent(self, names: list[str]) -> list[str]:
        until = self._keep_files_until()
        parts = [names[start : start + _NAMES] for start in range(0, len(names), _NAMES)]
        return [name for part in parts for name in self._rpc.absent_files(part, until)]

    def _upload(self, files: Mapping[str, Content], progress: Progress, advance: Advance) -> None:
        try:
            self._send(files, advance)
        except DiskFull:  # these files may never fit together
            raise
        except (Unreachable, Rejected) as error:
            with progress.interruption(str(error)):
                if self._closing.wait(_PAUSE):
                    raise
                self._absent(list(files))  # returns when the project answers again
            # The project may have accepted some of them, or another program has just sent the same ones.
            self._rpc.again(lambda: self._send_absent(files, advance), (Unreachable, Rejected), _BUSY)

    def _send_absent(self, files: Mapping[str, Content], advance: Advance) -> None:
        if absent := self._absent(list(files)):
            self._send({name: files[name] for name in absent}, advance)

    def _send(self, files: Mapping[str, Content], advance: Advance) -> None:
        """Send files in as few requests as the server accepts. Raises FileTooLarge."""
        for group in self._groups(files):
            try:
                with _taken_back_on_error(advance) as count:
                    self._rpc.upload_files(group, self._keep_files_until(), count)
            except LimitExceeded as error:
                nbytes = sum(map(contents.size, group.values()))
                if len(group) == 1:
                    if nbytes <= self._largest_piece:  # the owner has lowered a limit since it was tried out
                        self._largest_piece = 0
                    raise _too_large(error, nbytes) from error
                if limits.FILE_COUNT in str(error):
                    self._most_files = min(self._most_files, len(group) // 2)
                else:
                    self._most_bytes = min(self._most_bytes, nbytes // 2)
                self._send(group, advance)

    def _groups(self, files: Mapping[str, Content]) -> Iterator[dict[str, Content]]:
        """Divide files into groups that fit into a request. A larger file forms a separate group."""
        group: dict[str, Content] = {}
        nbytes = 0
        for name, data in files.items():
            if group and (len(group) >= self._most_files or nbytes + contents.size(data) > self._most_bytes):
                yield group
                group, nbytes = {}, 0
            group[name] = data
            nbytes += contents.size(data)
        if group:
            yield group


def _too_large(cause: LimitExceeded, nbytes: int) -> FileTooLarge:
    message = f"{cause}; the upload has {size(nbytes)}"
    if nbytes > LARGEST_PIECE and "upload_max_filesize" not in message:  # PHP's default would stop it next
        message += ", which upload_max_filesize must allow too"
    error = FileTooLarge(message)
    error.nbytes = nbytes
    return error


@contextmanager
def _taken_back_on_error(advance: Advance) -> Iterator[Advance]:
    """Yield a function that advances a bar. After an error the bar goes back: the bytes are sent again."""
    sent = 0

    def count(nbytes: int) -> None:
        nonlocal sent
        sent += nbytes
        advance(nbytes)

    try:
        yield count
    except ProjectError:
        advance(-sent)
        raise


def _name_of(piece: FileRange) -> str:
    return job_names.remote_name("bundle", piece.sha256())


def _keep_until() -> float:
    return (time.time() + KEPT) // _STEP * _STEP + _STEP


def _keep_briefly() -> float:
    return (time.time() + _BRIEFLY) // _BRIEFLY * _BRIEFLY + _BRIEFLY
