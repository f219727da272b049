"""The files through which a user-written interface runs a task: its program, input and output.

They are in the folder `tasks` of the current folder, as in the original. The program is a zip file that any
Python can run (pymw_worker/single_file.py).
"""

from __future__ import annotations

import contextlib
import io
import re
import threading
import uuid
import zipfile
from dataclasses import dataclass
from pathlib import Path

from pymw_packager import worker_archive
from pymw_worker import names
from pymw_worker.system import durable

from pymw.programs.code_bundle import CodeBundle
from pymw.results.worker_files import read_ending
from pymw.tasks.ending import Ending

FOLDER = "tasks"
_MAIN = "from pymw_worker import single_file\n\nsingle_file.main()\n"

_lock = threading.Lock()  # so that no master removes the folder while another one writes into it


@dataclass(frozen=True)
class Files:
    """Absolute paths of a task's program, input and output."""

    program: Path
    input: Path
    output: Path

    def remove_data(self) -> None:
        """Remove all but the program, which other tasks may share."""
        for path in (self.input, self.output, log_of(self.output)):
            path.unlink(missing_ok=True)


class TaskFiles:
    """The files of one master's tasks. Other masters and programs may use the same folder."""

    def __init__(self) -> None:
        self._token = uuid.uuid4().hex[:12]
        self._written: list[Files] = []

    def write(self, bundle: CodeBundle, arguments: bytes, name: str) -> Files:
        """Write the program and input of a task; equal bundles share their program. Raises OSError."""
        folder = Path(FOLDER).absolute()
        with _lock:
            # All tasks from `submit` have the same name, so each also gets a number.
            file_name = re.sub(r"[^\w.-]", "_", f"{name}_{self._token}_{len(self._written)}")
            files = Files(
                folder / f"{bundle.entry.strip('<>')}_{bundle.digest[:16]}_{self._token}.py",
                folder / f"in_{file_name}.dat",
                folder / f"out_{file_name}.dat",
            )
            self._written.append(files)
            folder.mkdir(exist_ok=True)
            if not files.program.exists():
                durable.write_bytes(str(files.program), _program(bundle))
        durable.write_bytes(str(files.input), arguments)
        return files

    def remove(self) -> None:
        """Remove all these files, and their folder when it is empty."""
        with _lock:
            for files in self._written:
                files.remove_data()
                files.program.unlink(missing_ok=True)
            for folder in {files.input.parent for files in self._written}:
                with contextlib.suppress(OSError):  # it still contains other files
                    folder.rmdir()


def log_of(output: Path) -> Path:
    """Return the log file that the program leaves beside its output."""
    return output.with_name(output.name + names.LOG_SUFFIX)


def read(output: Path) -> Ending:
    """Return how a task ended, from its program's output."""
    mark = names.STREAM_MARK.encode()
    with contextlib.suppress(OSError), output.open("rb") as stream:
        first = stream.readline(100)
        if first.startswith(mark):  # the program wrote to its stdout, including its log
            result = stream.read(int(first[len(mark) :]))
            log_of(output).write_bytes(stream.read())
            output.write_bytes(result)
    return read_ending(output, log_of(output))


def _program(bundle: CodeBundle) -> bytes:
    """Return the worker archive with a bundle and another main program in it."""
    _, archive = worker_archive.build()
    buffer = io.BytesIO()
    with (
        zipfile.ZipFile(io.BytesIO(archive)) as source,
        zipfile.ZipFile(buffer, "w", zipfile.ZIP_STORED) as target,
    ):
        for member in source.infolist():
            if member.filename != "__main__.py":
                target.writestr(member, source.read(member))
        target.writestr(zipfile.ZipInfo("__main__.py"), _MAIN)
        target.writestr(zipfile.ZipInfo(names.BUNDLE), bundle.data)
    return buffer.getvalue()
