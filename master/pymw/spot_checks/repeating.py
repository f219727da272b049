"""Repeats a sample's call on this computer, each time in a new process.

A kept process would be faster. But a generator that a module creates at its import would then look seeded.
"""

from __future__ import annotations

import copy
import json
import os
import shutil
import signal
import subprocess
import tempfile
import threading
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from pymw_packager.temporary_folder import TemporaryFolder
from pymw_worker import names
from pymw_worker.formats import arguments
from pymw_worker.formats.shared_disk import Wish
from pymw_worker.supervisor import environment

from pymw.errors import ArgumentError
from pymw.files import data_files, file_names, parcels
from pymw.programs.large_data import blob_files
from pymw.spot_checks import process
from pymw.spot_checks.process import Reply, Request
from pymw.spot_checks.sampling import Sample
from pymw.system import files, forks

_START = "import sys;sys.path[1:]=sys.argv[2:];from pymw.spot_checks import process;process.main()"
STOPPED = "no check has finished"


class UncheckedError(Exception):
    """A call cannot be checked. The message is the reason, as a clause."""


class Repetition(NamedTuple):
    """The outcome of a call on this computer, and its pickled value."""

    reply: Reply
    data: bytes


class Repeater:
    """Runs one process at a time. Only `stop` is for other threads."""

    def __init__(self) -> None:
        self._folder = TemporaryFolder()
        self._blobs: set[Path] = set()  # those of the last call, which the next one usually needs, too
        self._lock = threading.Lock()
        self._process: subprocess.Popen[bytes] | None = None
        self._is_stopped = False

    def repeat(self, sample: Sample, probes_writing: bool = False) -> Repetition:
        """Make a sample's call. Raises UncheckedError, OSError."""
        if os.name != "posix":
            raise UncheckedError(process.NO_SANDBOX)
        _check_inputs(sample)
        if probes_writing:
            sample = copy.copy(sample)
            sample.is_in_place = False
        # A TemporaryDirectory would vanish at the program's exit, which may still wait for this check.
        slot = Path(tempfile.mkdtemp(dir=self._folder.path.resolve(), prefix=""))
        try:
            request = self._write_call(sample, slot, probes_writing)
            self._run(sample, slot, request)
            if not (slot / process.REPLY).exists():
                raise UncheckedError(STOPPED if self._is_stopped else "its process dies here")
            _check_inputs(sample)
            reply = Reply(**json.loads((slot / process.REPLY).read_bytes()))
            if reply.failure:
                raise UncheckedError(reply.failure)
            return Repetition(reply, (slot / process.VALUE).read_bytes())
        except ArgumentError:
            raise UncheckedError(process.CHANGED) from None
        finally:
            shutil.rmtree(slot, ignore_errors=True)

    def stop(self) -> None:
        """End the running call, and refuse later ones."""
        with self._lock:
            self._is_stopped = True
            self._kill()

    def close(self) -> None:
        """Remove the temporary files."""
        self._folder.remove()

    def _write_call(self, sample: Sample, slot: Path, probes_writing: bool) -> Request:
        """Fill a slot. Raises OSError; ArgumentError if a file has changed."""
        code, call, place = sample.bundle, sample.call, sample.surroundings.place
        (slot / names.SCRATCH).mkdir()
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
        options = arguments.WorkerOptions(wish=wish)
        of_call.write_bytes(arguments.write(digest, "check", blob_files.completed(code, call), options))
        return Request(
            str(bundle), str(of_call), place.directory, sample.form, sample.submitted, probes_writing
        )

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

    def _run(self, sample: Sample, slot: Path, request: Request) -> None:
        place = sample.surroundings.place
        with self._lock, forks.delayed:
            if self._is_stopped:
                raise UncheckedError(STOPPED)
            self._process = subprocess.Popen(
                [place.python, "-c", _START, json.dumps(request), *place.path],
                stdin=subprocess.PIPE,  # it ends with the program
                stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL,
                cwd=slot,
                env=_variables(sample, slot),
                start_new_session=True,
            )
        with self._process:
            try:
                self._process.wait(sample.time_limit)
            except subprocess.TimeoutExpired:
                self._kill()
                raise UncheckedError("it takes too long here") from None

    def _kill(self) -> None:
        if self._process is not None and self._process.poll() is None:
            with suppress(OSError):  # it has ended just now
                os.killpg(self._process.pid, signal.SIGKILL)


def _check_inputs(sample: Sample) -> None:
    """Raise UncheckedError if the call would read a file that is not the one that was sent."""
    directory = Path(sample.surroundings.place.directory)
    digests = {file_names.path_of(name, directory): digest for name, digest in sample.inputs.items()}
    digests |= {directory / file.path: file.sha256 for file in sample.bundle.beside}
    with suppress(OSError):
        if all(data_files.sha256(path) == digest for path, digest in digests.items()):
            return
    raise UncheckedError(process.CHANGED)


def _variables(sample: Sample, slot: Path) -> dict[str, str]:
    variables = dict.fromkeys(environment.THREAD_VARIABLES, str(sample.options.cores or 1))
    variables |= sample.surroundings.variables
    variables |= dict.fromkeys(["TMPDIR", "TEMP", "TMP", "NUMBA_CACHE_DIR"], str(slot / names.SCRATCH))
    variables["PYTHONHASHSEED"] = "0"  # sets have the same order as on a worker
    variables["PYTHONDONTWRITEBYTECODE"] = "1"
    variables[names.UNCONFINED_VARIABLE] = ""  # so the worker's code follows the Wish
    if not sample.is_in_place:  # only with a slot does a bundle redirect paths as it has on the worker
        variables[names.SLOT_VARIABLE] = str(slot)
    return variables
