"""Reads the worker's messages about a running task, which pymw_worker/supervisor/live.py writes.

Volunteers' computers are not trusted: invalid or oversized parts of a message are skipped.
"""

from __future__ import annotations

import binascii
from dataclasses import dataclass

from pymw_worker.supervisor import live
from pymw_worker.task_api import reports

from pymw.boinc.protocol.markup import Fields, element

_LONGEST = 1e9  # seconds


@dataclass(frozen=True)
class TaskMessages:
    """The content of a message.

    Attributes:
        progress: from 0 to 1.
        records: of new reports (pymw_worker/task_api/reports.py).
        stdout, stderr: the end of the task's output, if the program asked for it.
        suspended: seconds since the volunteer suspended the task; 0 if it runs.
        postponed: why the worker has ended, to try again later; "" if it has not.
    """

    progress: float = 0.0
    records: bytes = b""
    stdout: bytes = b""
    stderr: bytes = b""
    suspended: float = 0.0
    postponed: str = ""

    @property
    def output(self) -> tuple[str, str]:
        """Return stdout and stderr as text."""
        return self.stdout.decode("utf-8", "replace"), self.stderr.decode("utf-8", "replace")


def joined(earlier: TaskMessages, later: TaskMessages) -> TaskMessages:
    """Combine two messages about a job, from one or several computers.

    The progress is the highest one. Each report comes from the first computer that sent it.
    """
    known = reports.unpack(earlier.records)
    new = reports.unpack(later.records, known[-1][0] if known else 0)
    records = earlier.records + b"".join(reports.pack(number, data) for number, data in new)
    return TaskMessages(
        max(earlier.progress, later.progress),
        records if len(records) <= reports.MOST else earlier.records,
        later.stdout,
        later.stderr,
    )


def read(message: str, most_reported: int = live.MOST_REPORTED) -> TaskMessages:
    """Read a message. Its records are dropped if they exceed `most_reported` bytes."""
    fields = Fields(message)
    return TaskMessages(
        fields.number("progress", high=1.0),
        _bytes(fields, "reports", most_reported),
        _bytes(fields, "stdout", live.MOST_PRINTED),
        _bytes(fields, "stderr", live.MOST_PRINTED),
        fields.number("suspended", high=_LONGEST),
        _bytes(fields, "postponed", live.MOST_REASON).decode("utf-8", "replace"),
    )


def text(message: TaskMessages) -> str:
    """Write a message in the format that `read` reads."""
    parts = {"reports": message.records, "stdout": message.stdout, "stderr": message.stderr}
    if message.postponed:
        parts["postponed"] = message.postponed.encode()
    written = [element(tag, binascii.b2a_base64(data, newline=False).decode()) for tag, data in parts.items()]
    suspended = [element("suspended", message.suspended)] if message.suspended else []
    return "".join([element("progress", message.progress), *written, *suspended])


def _bytes(fields: Fields, tag: str, most: int) -> bytes:
    try:
        data = binascii.a2b_base64(fields.get(tag, "").encode("ascii", "replace"))
    except binascii.Error:
        return b""
    return data if len(data) <= most else b""
