"""Makes an ending for each call of a job with several, from its record and its share of the job's logs."""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple

from pymw_worker.formats.call_logs import LoggedCall

from pymw.interfaces.packing.parts import Parts
from pymw.results import Reader, call_record, grouped_calls
from pymw.results.call_record import CallLog, CallRecord
from pymw.tasks import ending
from pymw.tasks.ending import Ending

_WITHOUT_REPORT = (ending.UNRETURNABLE, ending.UNLOADABLE)


class FinishedCall(NamedTuple):
    """A call that a job has made, with its share of the job's facts."""

    position: int
    record: CallRecord
    facts: dict[str, str]
    logged: LoggedCall | None

    def own_facts(self, made: dict[object, dict[str, str]]) -> dict[str, str]:
        """Return its facts with its own times. Equal ones come from `made`: a map has millions of calls."""
        if self.logged is None:
            return self.facts
        elapsed = f"{self.logged.elapsed / 1e6:.3f}"
        own = {"elapsed": elapsed, "call": elapsed, "cpu": f"{self.logged.cpu / 1e6:.3f}"}
        own["stdout-cut"], own["stderr-cut"] = str(self.logged.stdout[1]), str(self.logged.stderr[1])
        key = id(self.facts), *own.values()
        if key not in made:
            made[key] = self.facts | own
        return made[key]


def delivered(parts: Parts, positions: Iterable[int], read: Reader) -> list[FinishedCall]:
    """Take those of these calls that have come in parts, except damaged ones."""
    finished = []
    for position, call in parts.take(positions).items():
        if (record := grouped_calls.of_part(call.record, read)) is not None:
            finished.append(FinishedCall(position, record, call.facts, call.logged))
    return finished


def endings_of(
    parts: Parts, finished: list[FinishedCall], started: float | None = None
) -> list[tuple[int, Ending]]:
    """Return the positions and endings of some calls, with the job's findings and its new output."""
    # Output outside of the records goes to one call. One that has failed may run again, and lose it.
    printer = min(finished, key=lambda call: call.record.status != ending.VALUE, default=None)
    silent = CallLog(findings=parts.findings)
    doubts: list[str] = []
    made_facts: dict[object, dict[str, str]] = {}
    ends = []
    # The first call takes the findings, and only one that has returned or raised reports its files.
    for call in sorted(finished, key=lambda call: call.record.status in _WITHOUT_REPORT):
        own = parts.own_log(call.logged) or silent
        call.record.log = parts.with_unshown(own) if call is printer else own
        if call.logged is not None and call.logged.traceback and call.record.status == ending.EXCEPTION:
            call.record.traceback = call.logged.traceback.decode(errors="replace")
        end = call_record.ending_of(call.record, call.own_facts(made_facts), call.position)
        end.own_findings = parts.findings.ranges.of_call(call.position)
        end.duration = None if call.logged is None else call.logged.elapsed / 1e6
        end.started, end.doubts = started, doubts
        ends.append((call.position, end))
    return ends
