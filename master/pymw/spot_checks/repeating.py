"""Repeats a sample's call on this computer, each time in a new process.

A kept process would be faster. But a generator that a module creates at its import would then look seeded.
"""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import tempfile
import threading
import time
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from pymw_packager.temporary_folder import TemporaryFolder
from pymw_worker import names
from pymw_worker.formats import arguments
from pymw_worker.formats.shared_disk import Wish
from pymw_worker.supervisor import environment
from pymw_worker.task_process import confinement

from pymw.errors import ArgumentError
from pymw.files import parcels
from pymw.programs.large_data import blob_files
from pymw.spot_checks import process, reasons, uses
from pymw.spot_checks.inputs import Inputs
from pymw.spot_checks.process import Reply, Request
from pymw.spot_checks.reasons import UncheckedError
from pymw.spot_checks.sampling import Sample
from pymw.system import files, forks

_START = "import sys;sys.path[1:]=sys.argv[2:];from pymw.spot_checks import process;process.main()"
_END_TIMEOUT = 10.0  # seconds for the guard to end a call's processes


class Repetition(NamedTuple):
    """The outcome of a call on this computer, and its pickled value."""

    reply: Reply
    data: bytes


class Repeater:
    """Runs one process at a time. Only the methods that stop it are for other threads.

    Attributes:
        seconds: How long the last process has run.
    """

    def __init__(self) -> None:
        self._folder = TemporaryFolder()
        self._blobs: set[Path] = set()  # those of the last call, which the next one usually needs, too
        self._lock = threading.Lock()
        self._process: subprocess.Popen[bytes] | None = None
        self._is_stopped = self._is_optional = self._stops_optional = False
        self.seconds = 0.0

    def repeat(self, sample: Sample, is_optional: bool = False, variation: int = 0) -> Repetition:
        """Make a sample's call; `stop_optional` ends an optional one. Raises UncheckedError, OSError.

        Each `variation` but 0 has another hash seed than a worker, and some have the program's threads.
        """
        if os.name != "posix":
            raise UncheckedError(reasons.NO_SANDBOX)
        with self._lock:
            self._is_optional, self.seconds = is_optional, 0.0
        slot = new_slot(self._folder)
        try:
            inputs = Inputs(sample, slot, sample.is_in_place)
            inputs.check_sent()
            status = self._run(sample, slot, self._write_call(sample, slot), variation)
            if self._must_stop():
                raise UncheckedError(reasons.STOPPED)
            return Repetition(_read_reply(slot, status, inputs), (slot / process.VALUE).read_bytes())
        except ArgumentError:
            raise UncheckedError(reasons.CHANGED) from None
        finally:
            shutil.rmtree(slot, ignore_errors=True)

    def stop(self) -> None:
        """End the running call, and refuse later ones."""
        with self._lock:
            self._is_stopped = True
            self._end_call()

    def stop_optional(self) -> None:
        """Do what `stop` does, but only to optional calls."""
        with self._lock:
            self._stops_optional = True
            if self._is_optional:
                self._end_call()

    def _must_stop(self) -> bool:
        return self._is_stopped or (self._is_optional and self._stops_optional)

    def close(self) -> None:
        """Remove the temporary files."""
        self._folder.remove()

    def _write_call(self, sample: Sample, slot: Path) -> Request:
        """Fill a slot. Raises OSError; ArgumentError if a file has changed."""
        code, call, place = sample.bundle, sample.call, sample.surroundings.place
        (slot / process.FOLDER).mkdir()
        data = self._write_blobs(sample) | {file.name: file.path for file in code.beside}
        if sample.is_in_place:
            call = parcels.left_out(call)
        call, separate = parcels.completed(call, may_stream=True)
        for position, (name, parcel) in enumerate(separate.items()):
            data[name] = slot / f"parcel{position}"
            files.write(data[name], parcel.file.pieces(), sync=False)
        for name, path in data.items():
            # Never a hard link: through that, the call could write to the user's file.
            link = slot / process.FOLDER / name
            link.parent.mkdir(parents=True, exist_ok=True)
            link.symlink_to(Path(place.directory, path))
        bundle, of_call = slot / "bundle", slot / names.ARGUMENTS
        digest = code.unbound().write(bundle)
        wish = Wish(**place._asdict(), calls=[""], data=[], is_in_place=sample.is_in_place)
        options = sample.options.for_worker(wish=wish)
        of_call.write_bytes(arguments.write(digest, "check", blob_files.completed(code, call), options))
        return Request(str(bundle), str(of_call), place.directory, sample.form, sample.is_in_place)

    def _write_blobs(self, sample: Sample) -> dict[str, Path]:
        """Write a call's large data in place of the last one's; return the paths by their names in a task."""
        paths = {}
        for file in blob_files.of_job(sample.bundle, sample.call):
            path = paths[file.name] = self._folder.path / Path(file.name).name
            if not path.exists():
                files.write(path, file.pieces(), sync=False)
        for path in self._blobs.difference(paths.values()):
            path.unlink(missing_ok=True)
        self._blobs = set(paths.values())
        return paths

    def _run(self, sample: Sample, slot: Path, request: Request, variation: int) -> int:
        """Run the process; return the exit status of its guard."""
        place = sample.surroundings.place
        with self._lock, forks.delayed:
            if self._must_stop():
                raise UncheckedError(reasons.STOPPED)
            guard = self._process = subprocess.Popen(
                [place.python, "-c", _START, json.dumps(request), *place.path],
                bufsize=0,
                stdin=subprocess.PIPE,  # it ends with the program
                stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL,
                cwd=slot,
                env=_variables(sample, slot, variation),
                start_new_session=True,
            )
        began = time.monotonic()
        with guard:
            try:
                return guard.wait(sample.time_limit)
            except subprocess.TimeoutExpired:
                self._end_call()
                with suppress(subprocess.TimeoutExpired):
                    guard.wait(_END_TIMEOUT)
                guard.kill()
                raise UncheckedError(reasons.TOO_LONG) from None
            finally:
                self.seconds = time.monotonic() - began
                with self._lock:  # no other thread may write to the pipe while it is closed
                    self._process = None

    def _end_call(self) -> None:
        """Ask the guard to end all processes. Closing its pipe is not enough: the program's forks have it."""
        if self._process is not None and self._process.stdin and self._process.poll() is None:
            with suppress(OSError):  # it has ended just now
                self._process.stdin.write(b"\n")


def new_slot(folder: TemporaryFolder) -> Path:
    """Return a new directory for the processes of a check. Raises OSError."""
    # A TemporaryDirectory would vanish at the program's exit, which may still wait for this check.
    slot = Path(tempfile.mkdtemp(dir=folder.path.resolve(), prefix=""))
    (slot / names.SCRATCH).mkdir()
    (slot / uses.FILE).touch()
    return slot


def read_fork(sample: Sample, slot: Path) -> Repetition:
    """Return the outcome of a fork that has ended. Raises UncheckedError unless its value counts."""
    reply = _read_reply(slot, 0, Inputs(sample, slot, is_in_place=True))
    return Repetition(reply, (slot / process.VALUE).read_bytes())


def has_worked(slot: Path) -> bool:
    """Return whether the call of a program's fork that has ended has returned a value."""
    with suppress(UncheckedError, OSError, ValueError):
        return not _bare_reply(slot, 0, uses.read(slot / uses.FILE)).failure
    return False


def _bare_reply(slot: Path, status: int, used: dict[str, list[str]]) -> Reply:
    """Raises UncheckedError if the process has not got as far as its reply."""
    if used[uses.REFUSED]:
        raise UncheckedError(used[uses.REFUSED][0])
    if status or not (slot / process.REPLY).exists():
        raise UncheckedError("its process dies here")
    return Reply(**json.loads((slot / process.REPLY).read_bytes()))


def _read_reply(slot: Path, status: int, inputs: Inputs) -> Reply:
    """Return the reply of a process that has ended. Raises UncheckedError unless its value counts."""
    used = uses.read(slot / uses.FILE)
    reply = _bare_reply(slot, status, used)
    reply.writes = inputs.has_refused_writes(used)
    if reply.failure and reply.writes:
        raise UncheckedError(reasons.WRITES)
    inputs.check_used(used)
    if reply.failure:
        raise UncheckedError(reply.failure)
    return reply


def _variables(sample: Sample, slot: Path, variation: int) -> dict[str, str]:
    own = confinement.OFFLINE_VARIABLES | sample.surroundings.variables
    if not variation:
        variables = dict.fromkeys(environment.THREAD_VARIABLES, str(sample.options.cores or 1)) | own
    elif variation % 2:
        variables = dict(own)
    else:  # as in a fork, whose BLAS and OpenMP have one thread
        variables = own | dict.fromkeys(environment.THREAD_VARIABLES, "1")
    variables |= dict.fromkeys(process.SCRATCH_VARIABLES, str(slot / names.SCRATCH))
    variables["PYTHONHASHSEED"] = str(variation)  # with 0, sets have the same order as on a worker
    variables["PYTHONDONTWRITEBYTECODE"] = "1"
    variables[names.UNCONFINED_VARIABLE] = ""  # so the worker's code follows the Wish
    if not sample.is_in_place:  # only with a slot does a bundle redirect paths as it has on the worker
        variables[names.SLOT_VARIABLE] = str(slot)
    return variables
