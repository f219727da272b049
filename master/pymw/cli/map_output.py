"""What `pymw map` prints for each task."""

from __future__ import annotations

import base64
import json
import shutil
import sys
import threading
from contextlib import suppress
from pathlib import Path
from typing import Any, BinaryIO

from pymw_packager.temporary_folder import TemporaryFolder

from pymw import terminal
from pymw.errors import CommandFailed
from pymw.future import Future

_IN_MEMORY = 8192  # bytes; more output waits in a file


class Printer:
    """Holds the output of tasks until it is their turn, so that the tasks can be freed."""

    def __init__(self, is_raw: bool, keeps_order: bool) -> None:
        self._is_raw, self._keeps_order = is_raw, keeps_order
        self._streams: list[BinaryIO] = [sys.stdout.buffer, sys.stderr.buffer]
        self._folder = TemporaryFolder()
        self._lock = threading.Lock()
        self._held: dict[int, list[bytes | Path]] = {}
        self._next = 1

    def hold(self, task: Future[Any], number: int, arguments: dict[str, str]) -> None:
        """Take the output of a task that has ended. Any thread may call this."""
        outputs: list[bytes | Path] = []
        for stream, data in enumerate(
            _raw(task, number) if self._is_raw else [_line(task, number, arguments)]
        ):
            outputs.append(data)
            if len(data) > _IN_MEMORY:
                with self._lock, suppress(OSError):  # on a full disk it stays in memory
                    path = self._folder.path / f"{number}.{stream}"
                    path.write_bytes(data)
                    outputs[-1] = path
        self._held[number] = outputs

    def show(self, number: int) -> None:
        """Print the output of this task; with keeps_order, of all whose turn has come."""
        if not self._keeps_order:
            self._print(number)
        while self._keeps_order and self._next in self._held:
            self._print(self._next)
            self._next += 1

    def show_rest(self) -> None:
        """Print all that is held: the tasks before these will never end."""
        for number in sorted(self._held):
            self._print(number)

    def close(self) -> None:
        """Remove the temporary files."""
        with self._lock:
            self._folder.remove()

    def _print(self, number: int) -> None:
        for stream, output in zip(self._streams, self._held.pop(number), strict=False):
            if isinstance(output, Path):
                with output.open("rb") as file:
                    shutil.copyfileobj(file, stream)
                output.unlink()
            else:
                stream.write(output)
            stream.flush()


def _ended(task: Future[Any]) -> tuple[int | None, list[bytes], str | None]:
    """Return the program's exit status, its stdout and stderr, and why the task has failed."""
    error = task.exception()
    ended: Any = task
    if error is None:
        ended = task.result()  # a volunteer's value may be anything
    elif isinstance(error, CommandFailed):
        ended = error
    outputs = [getattr(ended, name, "") for name in ("stdout", "stderr")]
    if ended is task and not task.end.printed_stderr:
        outputs[1] = ""
    status = getattr(ended, "returncode", None)
    return (
        status if isinstance(status, int) else None,
        [each if isinstance(each, bytes) else str(each).encode("utf-8", "replace") for each in outputs],
        None if error is None else "\n".join([str(error), *getattr(error, "__notes__", ())]),
    )


def _raw(task: Future[Any], number: int) -> list[bytes]:
    status, (stdout, stderr), error = _ended(task)
    if error is not None:
        notes = getattr(task.exception(), "__notes__", [])
        reason = error if status is None else "; ".join([f"exit status {status}", *notes])
        stderr += f"pymw: task {number}: {terminal.visible(reason)}\n".encode("utf-8", "replace")
    return [stdout, stderr]


def _line(task: Future[Any], number: int, arguments: dict[str, str]) -> bytes:
    status, outputs, error = _ended(task)
    facts: dict[str, Any] = {"task": number, "arguments": arguments, "returncode": status}
    for name, output in zip(("stdout", "stderr"), outputs, strict=True):
        try:
            facts[name] = output.decode().replace("\r\n", "\n")
        except UnicodeDecodeError:  # JSON has no bytes
            facts[name] = output.decode("utf-8", "replace")
            facts[f"{name}_base64"] = base64.b64encode(output).decode()
    facts |= {
        "error": error,
        "files": {name: str(path) for name, path in task.files.items()},
        "worker": None if task.worker is None else str(task.worker),
        "seconds": _seconds(task),
    }
    return f"{json.dumps(facts)}\n".encode()


def _seconds(task: Future[Any]) -> float:
    try:
        return float(task.log.get("elapsed", 0))
    except ValueError:
        return 0.0
