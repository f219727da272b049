"""The record of a finished call, and the one function that makes the call's ending from it.

A call comes back in a worker's files, in the report of a pool's process, in the value of a task with several
calls, or in a part. The reader of each form only makes a CallRecord, so nothing after it depends on the form.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, NamedTuple

from pymw_worker.formats import log

from pymw.programs.own_modules import code_files
from pymw.tasks import findings, log_facts
from pymw.tasks.ending import Ending
from pymw.tasks.findings import Findings


class CallLog(NamedTuple):
    """A worker's account of a call, besides its outcome.

    Attributes:
        facts: As the worker states them.
        stdout, stderr: The call's printed output.
        findings: How it differs from its program, and what it has done to files.
        reports: The records of pymw_worker.report.
        calls: As in Ending.
    """

    facts: Mapping[str, str] = {}
    stdout: str = ""
    stderr: str = ""
    findings: Findings | None = None
    reports: bytes = b""
    calls: bytes = b""

    @classmethod
    def of_streams(cls, facts: Mapping[str, str], stdout: str, stderr: str, reports: bytes = b"") -> CallLog:
        """Return the log for streams as they travel, with the findings in stderr."""
        printed, its_findings = findings.separate(stderr)
        return cls(facts, stdout, printed, its_findings, reports)

    @classmethod
    def of_file(cls, written: log.Log) -> CallLog:
        """Return the log for the contents of a worker's log file."""
        stdout = written.stdout.decode(errors="replace")
        stderr = written.stderr.decode(errors="replace")
        return cls.of_streams(written.facts, stdout, stderr, written.reports)._replace(calls=written.calls)


_NO_LOG = CallLog()


@dataclass(slots=True)
class CallRecord:
    """All that a worker says about a finished call. Ending describes the fields other than `log`."""

    status: str
    data: bytes | None = None
    type: str = ""
    message: str = ""
    traceback: str = ""
    log: CallLog = _NO_LOG
    value: Any = None
    is_local: bool = False
    is_provisional: bool = False


def ending_of(record: CallRecord, known: dict[str, str], position: int | None = None) -> Ending:
    """Return how a call has ended.

    Args:
        known: The facts that the project or the program knows of its computer.
        position: The call's, if it is one of a group.
    """
    end = Ending(record.status, record.data, record.type, record.message)
    end.value = record.value
    end.is_local = record.is_local
    end.is_provisional = record.is_provisional
    if record.traceback:
        end.traceback = code_files.with_lines(record.traceback)
    logged, end.stdout, end.stderr, end.findings, end.records, end.calls = record.log
    if end.findings is not None and end.findings.modules:
        known = {**known, log_facts.MODULES: end.findings.modules}
    if end.findings is not None and (reads := end.findings.reads.of_call(position)):
        known = {**known, log_facts.READS: reads}
    end.facts = log_facts.joined(logged, known) if logged else known
    return end
