"""Answers the script of `pymw project join-script` when it asks about its computer.

A script cannot read the replies that its client gets, so the scheduler notes here what they mean. All of it
is in memory: a client that is refused has no row in the database, and the time in which the server was away
must not count as idle.
"""

from __future__ import annotations

import logging
import sqlite3
from collections import OrderedDict
from dataclasses import dataclass, replace

from pymw.terminal import in_a_line
from pymw_worker.task_process import self_check

from pymw_server.embedded.records import bans, departures, studies
from pymw_server.embedded.records.departures import JoinedComputer
from pymw_server.embedded.records.hosts import Host
from pymw_server.embedded.records.memory_kills import End
from pymw_server.embedded.scheduling.crowd import SCRIPT_PAUSE, Crowd
from pymw_server.embedded.scheduling.last_tasks import SpeculationCache
from pymw_server.embedded.scheduling.request import IDENTITY_PREFIX

_REMEMBERED = 20_000  # computers; the one that has been quiet longest is forgotten
_LEFT = "state left\n"
_STAYS = "Another computer has fallen silent, so this one waits for its calls"

log = logging.getLogger("pymw.server")


@dataclass(slots=True)
class Standing:
    """How one computer stands with the project.

    Attributes:
        refusal: Why it will get no tasks, as of its last request; "" if it may.
        note: The reason why it waits, as of its last request.
        is_building: Whether that is its application, which it will have soon.
        has_left: Whether its script has said so, perhaps before its client's first request has arrived.
        tasks: The day and the number of tasks that it had got then, when its script last asked.
        busy: The unix time at which it was last seen to have a task, or to wait for its application.
        heard, allocation_end: When its script has last asked, and when its batch job ends; None if unknown.
    """

    refusal: str = ""
    note: str = ""
    is_building: bool = False
    has_left: bool = False
    tasks: tuple[int, int] | None = None
    busy: float = 0.0
    heard: float | None = None
    allocation_end: float | None = None


class Standings:
    """The standings of scripts' computers. Only the scheduler's thread may use it, in a transaction."""

    def __init__(self, speculations: SpeculationCache, crowd: Crowd) -> None:
        self._crowd = crowd
        self._speculations = speculations
        self._by_identity = OrderedDict[str, Standing]()

    def of(self, identity: str) -> Standing:
        """Return a computer's standing. It is not remembered unless the computer is a script's."""
        standing = self._by_identity.pop(identity, None) or Standing()
        if identity.startswith(IDENTITY_PREFIX):
            self._by_identity[identity] = standing
        if len(self._by_identity) > _REMEMBERED:
            self._by_identity.popitem(last=False)
        return standing

    def has_left(self, db: sqlite3.Connection, identity: str) -> bool:
        """Return whether a computer has left. A request of its client may still have been on its way."""
        if not identity.startswith(IDENTITY_PREFIX):
            return False
        return self.of(identity).has_left or any(each.has_left for each in departures.find(db, identity))

    def leave(self, db: sqlite3.Connection, identity: str, now: float, end: End = End.UNKNOWN) -> str:
        """Let a computer leave; return the answer for its script."""
        self.of(identity).has_left = True
        for computer in departures.find(db, identity):
            if not computer.has_left:
                tasks = departures.leave(db, computer.id, now, end)
                log.info("computer %d has left; tasks that go to others: %d", computer.id, tasks)
        return _LEFT

    def with_allocation(self, db: sqlite3.Connection, identity: str, host: Host) -> Host:
        """Record what a script has said before its client got a number; return the computer with that."""
        standing = self.of(identity)
        if not host.assigned or standing.heard is None:
            return host
        departures.note_script(db, host.id, standing.heard, standing.allocation_end)
        return replace(host, allocation_end=standing.allocation_end)

    def status(
        self,
        db: sqlite3.Connection,
        identity: str,
        now: float,
        time_left: float | None = None,
        age: float | None = None,
    ) -> str:
        """Return the lines that tell a script how its computer stands (docs/contributors/servers.md).

        Args:
            time_left: The seconds until its batch job ends; None if it knows of no limit.
            age: The seconds since that job was submitted; None if it should outlast its study.
        """
        if self.has_left(db, identity):
            return _LEFT
        standing = self.of(identity)
        standing.heard = now
        standing.allocation_end = None if time_left is None else now + time_left
        computer = next(iter(departures.find(db, identity)), None)
        study = "over" if age is not None and studies.is_over(db, now - age, now) else ""
        least = self._crowd.least_beat(db, now)
        pause = int(least) if least > SCRIPT_PAUSE else ""
        if computer is None:
            state = "refused" if standing.refusal else "waiting"
            return _lines(state=state, reason=standing.refusal, study=study, pause=pause)
        if refusal := bans.refusal(db, computer.id) or standing.refusal:
            return _lines(state="refused", computer=computer.id, reason=refusal)
        departures.note_script(db, computer.id, now, standing.allocation_end)
        self._speculations.note_request(now)
        note, idle = standing.note, _idle_seconds(standing, computer, now)
        if pause:  # its client may not have been allowed to ask for work yet
            idle = max(0, idle - int(self._crowd.least_pause(db, now)))
        if idle and self._speculations.get(db, now).expects_lost_tasks:
            note, idle = _STAYS, 0
        return _lines(
            state="joined",
            computer=computer.id,
            note=note,
            idle=idle,
            study=study,
            pause=pause,
            warning=_sandbox_warning(computer.sandbox),
        )


def _idle_seconds(standing: Standing, computer: JoinedComputer, now: float) -> int:
    """Return for how long a computer has had no task. Its count shows those between two looks."""
    tasks = (computer.day, computer.sent_that_day)
    if computer.has_task or standing.is_building or tasks != standing.tasks or now < standing.busy:
        standing.tasks, standing.busy = tasks, now
    return int(now - standing.busy)


def _sandbox_warning(sandbox: str) -> str:
    stopped = self_check.from_words(sandbox)
    if not sandbox or {self_check.READING, self_check.WRITING} <= set(stopped):
        return ""
    abilities = self_check.abilities([*stopped, self_check.NETWORK])
    return (
        f"Tasks can {abilities} of your account here, because this system's sandbox does not stop that: "
        "continue only if you trust everyone who submits tasks, and the packages that they use"
    )


def _lines(**facts: object) -> str:
    return "".join(f"{word} {in_a_line(str(rest))}\n" for word, rest in facts.items() if rest != "")
