"""The messages that a client sends about a running task."""

from __future__ import annotations

import pickle

from pymw.boinc.protocol import task_messages
from pymw.boinc.protocol.task_messages import TaskMessages
from pymw_worker.task_api import reports


def records(*numbers: int, size: int = 0) -> bytes:
    """Records of reports with these numbers."""
    return b"".join(reports.pack(number, pickle.dumps(number) + b"x" * size) for number in numbers)


def message(result: str, content: TaskMessages, time: int = 1, variety: str = "pymw") -> str:
    """A trickle-up message as a client sends it."""
    head = f"      <result_name>{result}</result_name>\n      <time>{time}</time>\n"
    body = task_messages.text(content)
    return f"  <msg_from_host>\n{head}<variety>{variety}</variety>\n{body}\n  </msg_from_host>\n"
