"""Reads the files that a worker leaves, and returns how the task ended."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path

from pymw_worker import outputs
from pymw_worker.errors import FormatError
from pymw_worker.formats import log, outcome

from pymw.results import call_record
from pymw.results.call_record import CallLog, CallRecord
from pymw.tasks import ending
from pymw.tasks.ending import Ending


@dataclass(frozen=True)
class Outputs:
    """A task's output files.

    Attributes:
        container: the file from the worker.
        place: see Owner.place.
        limit: their maximum total bytes.
    """

    container: Path | None
    place: Path
    limit: int | None = None


def read_ending(
    result: Path, log_file: Path | None, limit: int | None = None, files: Outputs | None = None
) -> Ending:
    """Return how a task ended that has run without a project. The arguments are those of `read_record`."""
    return call_record.ending_of(read_record(result, log_file, limit, files), {})


def read_record(result: Path, log_file: Path | None, limit: int | None, files: Outputs | None) -> CallRecord:
    """Return the record in a task's result and its log, which may be missing.

    See docs/contributors/formats.md.

    Args:
        limit: maximum bytes of the value; None for no limit.
        files: if the task has output files; they are unpacked.
    """
    try:
        result_file = outcome.read(str(result), limit)
    except FormatError as error:
        return _unreadable("Error reading task result", error)
    data = result_file.value_bytes if result_file.status == outcome.VALUE else result_file.exception_bytes
    is_late = result_file.status == outcome.UNRETURNABLE and result_file.type == outcome.TOO_LATE
    status = ending.LATE if is_late else result_file.status
    record = CallRecord(status, data, result_file.type, result_file.message)
    if files is not None and status in (ending.VALUE, ending.EXCEPTION):
        try:
            _unpack(files, result_file.files)
        except FormatError as error:
            return _unreadable("Error reading the task's output files", error)
        except OSError as error:
            message = f"the task's output files cannot be written: {error.strerror or error}"
            return CallRecord(ending.LOST, message=message, is_local=True)
    try:
        written = log.read(str(log_file), log.LARGEST)
    except FormatError:
        return record
    record.traceback = written.traceback
    record.log = CallLog.of_file(written)
    return record


def _unreadable(what: str, error: FormatError) -> CallRecord:
    """Return the record for a file that is damaged, or that this computer cannot open now."""
    return CallRecord(
        ending.LOST, message=f"{what}: {error}", is_local=isinstance(error.__context__, OSError)
    )


def digest_of_files(result: Path) -> str:
    """Return the result's digest of the task's output files: equal for equal files. "" if there is none."""
    try:
        return str(outcome.read(str(result)).files)
    except FormatError:
        return ""


def _unpack(files: Outputs, digest: str) -> None:
    """Unpack output files, which must have the result's digest. Raises FormatError, OSError."""
    if files.container is None or not digest:
        raise FormatError("they are missing")
    folder = files.place / "files"
    folder.mkdir(parents=True)
    outputs.unpack(str(files.container), str(folder), digest, files.limit)
