"""How a job ended: from BOINC's results to a FinishedJob, for any kind of project, and to a task's end."""

from __future__ import annotations

import filecmp
import re
import reprlib
import time
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from pymw_worker.boinc import exit_codes
from pymw_worker.errors import Unloadable
from pymw_worker.formats import details
from pymw_worker.formats.outcome import TOO_MUCH_DISK

from pymw import results
from pymw.boinc.protocol.backend import FinishedJob, Replica
from pymw.boinc.protocol.exit_statuses import (
    CRASHES,
    DUMPED,
    EXCEEDED_DISK,
    EXCEEDED_MEMORY,
    EXIT_STATUSES,
    NOT_STARTED,
)
from pymw.boinc.protocol.markup import as_printed
from pymw.boinc.protocol.statuses import ErrorMask, Outcome
from pymw.errors import ResultsDisagree
from pymw.results import Reader, call_record
from pymw.results.call_record import CallLog, CallRecord
from pymw.results.worker_files import Outputs, digest_of_files, read_ending, read_record
from pymw.tasks import ending, log_facts
from pymw.tasks.ending import Ending

_REASONS = {
    ErrorMask.COULDNT_SEND: "no computer took it in time",
    ErrorMask.TOO_MANY_ERRORS: "it failed on too many computers",
    ErrorMask.TOO_MANY_SUCCESSES: "its results never agreed",
    ErrorMask.TOO_MANY_TOTAL: "it was tried too often",
    ErrorMask.CANCELLED: "it was cancelled",
    ErrorMask.NO_CANONICAL_RESULT: "none of its results is valid",
}
# A client puts these elements around a result's stderr, which need not be XML inside.
_STDERR_HEAD = re.compile(r"<core_client_version>[^<]*</core_client_version>\s*<!\[CDATA\[")
_STDERR_TAIL = "]]>"
# The client also inserts its own message, and marks around the task's output.
_MARKS = re.compile(
    r"<message>.*?</message>|</?stderr_txt>|^pymw (?:killed|unloadable|details|exit status): .*$",
    re.DOTALL | re.MULTILINE,
)
# A message of the launcher or the worker: YYYY-mm-dd HH:MM:SS (pid): text.
MESSAGE = re.compile(r"^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d \(\d+\): (.+)$", re.MULTILINE)
# Why a client has not started the launcher (client/app_start.cpp). If execv fails, the exit status is errno.
_NOT_PREPARED = re.compile(r"couldn(?:'|&apos;)t start app: ([^<\n]*)")
_NOT_EXECUTED = re.compile(r"^Process creation \([^\n]*\nexecv: ([^<\n]*)", re.MULTILINE)
# A client's message when it aborts a task for its memory (client/app_control.cpp).
_RAM_LIMIT = re.compile(r"client RAM limit: (\d{1,9})\.\d\dMB (?:>|&gt;) (\d{1,9})\.\d\dMB")
_LARGEST_ERRNO = 191  # BOINC's own statuses follow
_NOT_STARTED = (
    "BOINC could not start PyMW on this computer ({reason}): a virus scanner may have removed or blocked one "
    "of the project's files, or BOINC's disk does not allow programs"
)
# A task runs in a separate process, so a crash that the client sees is not the task's.
_SIGNALLED = re.compile(r"<message>\s*process got signal")
_CRASHES_ON_WINDOWS = range(0xC0000000, 0xC0010000)  # the system's own errors in ntstatus.h
_CRASHED = "PyMW crashed on this computer ({reason}): one of the project's files may be damaged"
_LONGEST_REASON = 120  # characters in those brackets
_LONGEST_CAUSE = 300  # characters
_MAX_STDERR = 4000  # characters of an attempt's stderr, from its end

# By the exit codes after which PyMW's worker has sent no result.
_STATUSES = {code: status for status, code in exit_codes.OF_STATUS.items() if code != exit_codes.OK}
_STATUSES[EXCEEDED_MEMORY] = _STATUSES[exit_codes.OUT_OF_MEMORY]
_SHOWN = 3  # disagreeing results in a message
_REMEDY = (
    "agreement=pymw.Close() allows small differences; a result must not contain times, unseeded random "
    "numbers or anything else that differs between computers"
)
# The last line that the launcher and the worker write before they exit with INIT_FAILURE
# (docs/contributors/worker.md).
_KIND = re.compile(r"^pymw unloadable: ([a-z]+)\s*$", re.MULTILINE)


@dataclass(frozen=True, slots=True)
class Attempt:
    """One of BOINC's results: one computer's attempt at a workunit.

    Attributes:
        name: the result's name.
        outcome: how it ended.
        exit_status: as the client reported it; None if it did not report.
        stderr: the output of the task and the client. It is untrusted.
        host: the computer's number.
        platform: that of its app version, in BOINC's words. A 64-bit computer may have run a 32-bit one.
        cpu, elapsed: seconds.
        sent, received: unix times.
        result: the returned file; None if there is none, or if it is not needed.
        processors, fpops: of the computer, and the operations a second of each by the client's benchmark; 0:
            unknown.
        is_scripts: whether a join script has started the computer.
    """

    name: str
    outcome: Outcome
    exit_status: int | None
    stderr: str
    host: int
    platform: str
    cpu: float
    elapsed: float
    sent: float
    received: float | None
    result: Path | None = None
    processors: int = 0
    fpops: float = 0.0
    is_scripts: bool = False


def failed(job: str, mask: int, attempts: Sequence[Attempt]) -> FinishedJob:
    """Describe a job that has failed.

    Args:
        job: its name.
        mask: its error_mask.
        attempts: all of them, oldest first.
    """
    return _without_result(job, failure_reason(job, mask), attempts, bool(mask & ErrorMask.CANCELLED))


def lost(job: str, reason: str, attempts: Sequence[Attempt]) -> FinishedJob:
    """Describe a job that succeeded, but whose result is lost for this reason."""
    return _without_result(job, _no_result(job, reason), attempts)


def failure_reason(job: str, mask: int) -> str:
    """Return a sentence that says why a job with this error_mask has failed."""
    reasons = [reason for bit, reason in _REASONS.items() if mask & bit] or ["it failed"]
    return _no_result(job, " and ".join(reasons))


def facts(attempt: Attempt, quorum: Sequence[int] = ()) -> dict[str, str]:
    """Return which computer did the work, and how long it took, for FinishedJob.by.

    `quorum` has the computers of all valid results.
    """
    by = log_facts.of_computer(attempt.host, attempt.platform, attempt.is_scripts)
    by |= log_facts.of_quorum(quorum)
    if attempt.processors:
        by |= {log_facts.PROCESSORS: str(attempt.processors), log_facts.FPOPS: f"{attempt.fpops:.3e}"}
    return by | {"cpu": f"{attempt.cpu:.3f}", "elapsed": f"{attempt.elapsed:.3f}"}


def describe(result: str, host: int, outcome: str, exit_status: int | None, stderr: str) -> str:
    """Describe one attempt: a line with the result's name, its computer and its outcome, then its stderr."""
    return (
        f"{result} on computer {host}: {outcome}, exit status {exit_status}\n{stderr.strip()[-_MAX_STDERR:]}"
    )


def cause(exit_status: int | None, stderr: str) -> str:
    """Explain in one line why an attempt failed: the last message of PyMW, or the last printed line."""
    if reason := _client_s_reason(exit_status, stderr):
        return reason
    text = _MARKS.sub("", unwrap_stderr(stderr))
    lines = MESSAGE.findall(text) or [line.strip() for line in text.splitlines() if line.strip()]
    if lines:
        return str(lines[-1])[:_LONGEST_CAUSE]
    known = EXIT_STATUSES.get(exit_status or 0)
    return known.meaning if known else f"exit status {exit_status}"


def has_damaged_installation(exit_status: int | None, stderr: str) -> bool:
    """Return whether an attempt failed before the worker had started, because of the app version's files."""
    if exit_status == exit_codes.INIT_FAILURE:
        return unloadable_kind(stderr) == Unloadable.INSTALLATION
    return bool(_not_started(exit_status, stderr))


def _client_s_reason(exit_status: int | None, stderr: str) -> str:
    """Explain an end of which the worker knows nothing, or only that it was stopped; otherwise return ""."""
    if exit_status == EXCEEDED_DISK:
        return "the task wrote more than its limit to files, and BOINC stopped it"
    return _not_started(exit_status, stderr) or _exceeded_memory(exit_status, stderr)


def _not_started(exit_status: int | None, stderr: str) -> str:
    """Explain why the launcher has not started, or has crashed without a word; otherwise return ""."""
    crash = _crash(exit_status or 0, stderr)
    if crash and not MESSAGE.search(stderr):
        return _CRASHED.format(reason=crash)
    if exit_status == NOT_STARTED:
        reasons = _NOT_PREPARED.findall(stderr) or ["it does not say why"]
    else:
        reasons = _NOT_EXECUTED.findall(stderr) if 0 < (exit_status or 0) <= _LARGEST_ERRNO else []
    return _NOT_STARTED.format(reason=reasons[-1].strip()[:_LONGEST_REASON]) if reasons else ""


def _exceeded_memory(exit_status: int | None, stderr: str) -> str:
    """Explain that a client has aborted a task for its memory; otherwise return ""."""
    if exit_status != EXCEEDED_MEMORY:
        return ""
    sizes = "".join(f" ({used} MB, of {lent} MB)" for used, lent in _RAM_LIMIT.findall(stderr)[-1:])
    return (
        f"the task used more memory than the computer lends{sizes}: state its need with memory=, or use less"
    )


def _crash(exit_status: int, stderr: str) -> str:
    """Return the signal or the error with which the system has ended a job; "" if it has not."""
    unsigned = exit_status & 0xFFFFFFFF
    if unsigned in _CRASHES_ON_WINDOWS:
        return f"Windows error 0x{unsigned:X}"
    signalled = _SIGNALLED.search(stderr)
    if not signalled or not 0 < exit_status <= _LARGEST_ERRNO:
        return ""
    return CRASHES.get(exit_status % DUMPED, "")


def unwrap_stderr(stderr: str) -> str:
    """Return what a task printed to stderr, without the client's additions."""
    stderr = stderr.strip()
    head = _STDERR_HEAD.match(stderr)
    return as_printed(stderr[head.end() if head else 0 :].removesuffix(_STDERR_TAIL).strip())


def _no_result(job: str, reason: str) -> str:
    return f"the job {job} has no result: {reason}"


def _without_result(
    job: str, reason: str, attempts: Sequence[Attempt], cancelled: bool = False
) -> FinishedJob:
    last = attempts[-1] if attempts else None
    return FinishedJob(
        job,
        reason=reason,
        exit_status=last.exit_status if last else None,
        stderr="\n".join(
            describe(each.name, each.host, each.outcome.name.lower(), each.exit_status, each.stderr)
            for each in attempts
        ),
        cancelled=cancelled,
        by=facts(last) if last else {},
        disagreeing=tuple(Replica(str(each.host), each.result) for each in attempts if each.result),
    )


def ending_of(
    job: FinishedJob,
    limit: int,
    read: Reader = results.read_untrusted,
    files: Outputs | None = None,
) -> Ending:
    """Return how the task of a job ended.

    Args:
        limit: The maximum bytes of a result.
        read: Reads an untrusted value.
        files: Where its output files go; None without any.
    """
    disagreement = _disagreement(job, limit, read) if _disagree(job.disagreeing) else None
    if disagreement is not None:
        record = CallRecord(ending.LOST, message=str(disagreement))
    else:
        record = _failed(job) if job.result is None else read_record(job.result, job.log, limit, files)
    end = call_record.ending_of(record, job.by)
    end.error = disagreement
    end.is_local = end.is_local or job.is_unreachable
    if job.cancelled:  # by the project's owner: callers do not retry after this error
        end.error = results.failure(end)
    with suppress(KeyError, ValueError):
        end.elapsed = float(record.log.facts["elapsed"])  # without the time for starting the worker
    if "elapsed" in job.by:
        # The computer's clock may be wrong: only the duration counts.
        end.started = time.time() - max(0.0, float(job.by["elapsed"]))
    return end


def _disagree(replicas: Sequence[Replica]) -> bool:
    """Return whether several results differ: too few equal ones are not a disagreement."""
    return any(not filecmp.cmp(replicas[0].result, each.result, shallow=False) for each in replicas[1:])


def _disagreement(job: FinishedJob, limit: int, read: Reader) -> ResultsDisagree:
    values = list[Any]()
    for replica in job.disagreeing:
        value, error = results.value_of(read_ending(replica.result, None, limit), read)
        values.append(value if error is None else error)
    computers = [replica.computer for replica in job.disagreeing]
    returned = ", ".join(
        f"computer {computer} {'raised' if isinstance(value, BaseException) else 'returned'} {_short(value)}"
        for computer, value in zip(computers[:_SHOWN], values[:_SHOWN], strict=True)
    )
    remedy = _REMEDY
    if len({digest_of_files(replica.result) for replica in job.disagreeing}) > 1:
        remedy = f"their output files must be equal, byte for byte, and are not; {_REMEDY}"
    message = f"{job.reason}: {returned}{', …' if len(values) > _SHOWN else ''}; {remedy}"
    return ResultsDisagree(message, values, computers)


def _short(value: Any) -> str:
    """Show any value in a few words."""
    try:
        return reprlib.repr(value)
    except Exception:
        return f"an instance of {type(value).__name__}"


def _failed(job: FinishedJob) -> CallRecord:
    status = ending.LOST
    if not job.cancelled and job.exit_status is not None:
        status = _STATUSES.get(job.exit_status, ending.LOST)
    if status == ending.UNLOADABLE and exit_codes.stated_kill(job.stderr):
        status = ending.MEMORY
    messages = MESSAGE.findall(job.stderr)
    if reason := _client_s_reason(job.exit_status, job.stderr):
        messages.append(reason)
    kind = unloadable_kind(job.stderr) if status == ending.UNLOADABLE else ""
    if job.exit_status == EXCEEDED_DISK and not job.cancelled:
        kind = TOO_MUCH_DISK
    if kind == ending.DIED:  # the worker died under every Python of the computer
        status, kind = ending.DIED, ""
    message = f"{job.reason}; the last computer said: {messages[-1]}" if messages else job.reason
    codes = details.in_stderr(job.stderr)
    log = CallLog.of_streams({details.FACT: codes} if codes else {}, "", job.stderr)
    return CallRecord(status, type=kind, message=message, log=log)


def unloadable_kind(stderr: str) -> str:
    """Return the kind of Unloadable in the last computer's report."""
    stated = _KIND.findall(stderr)
    return str(stated[-1]) if stated else Unloadable.OTHER
