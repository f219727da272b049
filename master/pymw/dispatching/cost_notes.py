"""Says once when saving checkpoints takes most of a function's time. A volunteer can write any report."""

from __future__ import annotations

import re

from pymw_packager.warn_once import WarnOnce

_REPORT = re.compile(r"checkpoint\.save (?P<milliseconds>[0-9]{1,9}\.[0-9]{1,2})")


class CostNotes:
    """Logs the notes of one master. As warnings, they could make a program fail by its timing."""

    def __init__(self) -> None:
        self._notes = WarnOnce()

    def take(self, function_name: str, text: str) -> None:
        """Take a report of pymw_worker/task_api/saving_cost.py."""
        if report := _REPORT.fullmatch(text):
            self._notes.warn(
                f"{function_name} spends most of its time on saving checkpoints, which takes "
                f"{report['milliseconds']} ms each time, and longer the more files the task has: save only "
                "`if checkpoint.every(60)`",
                topic=function_name,
            )
