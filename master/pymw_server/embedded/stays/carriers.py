"""Invites the jobs of clients to stay, and keeps other jobs from waiting in a client's queue behind them.

Only the server's writer changes these objects.
"""

from __future__ import annotations

import secrets
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field, replace

from pymw.boinc.protocol.jobs import Input
from pymw_worker.stay import messages

from pymw_server.embedded.records.hosts import Host
from pymw_server.embedded.scheduling.request import SchedulerRequest
from pymw_server.embedded.scheduling.work_choice import Assignment
from pymw_server.embedded.settings import Settings
from pymw_server.embedded.stays import fitting

MAX_STAYS = 2000  # each has a connection, and clients need the others
_RETRY_SECONDS = 60.0  # between two invitations for a computer whose workers have not asked
_ENDING_SECONDS = 60.0  # that a client may take to notice that a worker has ended
_FORGET_SECONDS = 3600.0  # after a computer's last request


@dataclass(eq=False)
class Volunteer:
    """A computer, as far as stays are concerned.

    Attributes:
        request: Its client's last request.
        seen: When that came, unix time.
        carriers: The invited jobs that its client has, by their results' names.
        stays: Whether its last job has stayed; None until one has ended.
        last_invitation: Unix time.
    """

    host: Host
    request: SchedulerRequest
    seen: float = 0.0
    carriers: dict[str, Carrier] = field(default_factory=dict)
    stays: bool | None = None
    last_invitation: float = 0.0

    @property
    def staying_cores(self) -> int:
        """The processors on which its workers stay now."""
        return sum(each.own.workunit.cores for each in self.carriers.values() if each.is_staying)


@dataclass(eq=False)
class Carrier:
    """A job of a client that may stay.

    Attributes:
        own: The job, with the bounds that the client was told.
        held: The last job that its worker got: at first its own.
        address: From which its worker asks.
        handed: When its worker got the last guest, unix time.
        began, last_ask, ended: Unix times of its stay; 0 until then.
        was_interrupted: Whether its worker has signed off in the middle of a guest.
    """

    secret: str
    volunteer: Volunteer
    own: Assignment
    held: Assignment
    address: str = ""
    handed: float = 0.0
    began: float = 0.0
    last_ask: float = 0.0
    ended: float = 0.0
    was_interrupted: bool = False

    @property
    def is_staying(self) -> bool:
        """Whether its worker has asked, and may ask again."""
        return bool(self.began) and not self.ended

    @property
    def kind(self) -> object:
        """What is equal for the stays that get the same guests."""
        own = self.own.workunit
        shared_files = tuple(file.file for file in own.inputs if file.sticky)
        return self.volunteer, self.own.version.id, shared_files, own.cores, own.memory_bound, own.disk_bound


class Carriers:
    """The invited jobs of all computers.

    Attributes:
        staying: Those that stay now.
    """

    def __init__(self, settings: Settings) -> None:
        self._settings = settings
        self._volunteers: dict[int, Volunteer] = {}  # the one that has been silent longest first
        self._by_secret: dict[str, Carrier] = {}
        self.staying: set[Carrier] = set()
        self._addresses = Counter[str]()  # of those that stay

    def find(self, secret: str) -> Carrier | None:
        """Return the job that may stay with this secret now. Any thread may call it."""
        return self._by_secret.get(secret)

    def any_on(self, host: Host) -> bool:
        """Return whether a client still has an invited job, which `for_scheduler` may hide."""
        volunteer = self._volunteers.get(host.id)
        return volunteer is not None and bool(volunteer.carriers)

    def for_scheduler(self, request: SchedulerRequest, host: Host, now: float) -> SchedulerRequest:
        """Note a client's request, and return it as the scheduler must see it.

        A job that stays is over for the scheduler, which would abort it. And a client starts no other job on
        that processor, so a computer whose jobs stay gets work only for its free processors.
        """
        if not self._settings.stay_seconds:
            return request
        volunteer = self._note_request(request, host, now)
        if request.others is None:
            return request
        carriers = [each for each in volunteer.carriers.values() if each.began]
        hidden = {each.own.name for each in carriers if not each.ended or now < each.ended + _ENDING_SECONDS}
        # A client that stops a worker is usually suspended, which its clocks show only later.
        interrupted = {each.own.name for each in carriers if each.was_interrupted}
        others = request.others - hidden
        request = replace(request, others=others)
        if not volunteer.stays and not volunteer.staying_cores:
            return request
        busy = volunteer.staying_cores + sum(_cores(volunteer, name) for name in others | interrupted)
        return replace(request, free_processors=max(0, request.computer.processors - busy))

    def invite(self, assigned: Sequence[Assignment], host: Host, now: float) -> list[Assignment]:
        """Return a client's new jobs, with invitations and room for guests in those that may stay."""
        volunteer = self._volunteers.get(host.id)
        if volunteer is None:
            return list(assigned)
        return [self._invited(volunteer, assignment, now) for assignment in assigned]

    def begin(self, carrier: Carrier, address: str, now: float) -> bool:
        """Begin a stay; return False if it must end at once, because there are too many."""
        carrier.began, carrier.address = now, address
        self.staying.add(carrier)
        self._addresses[address] += 1
        most_of_address = self._settings.connections_per_address // 2
        return len(self.staying) <= MAX_STAYS and self._addresses[address] <= most_of_address

    def end(self, carrier: Carrier, now: float) -> None:
        """End a stay or an invitation, and with it the secret."""
        self._by_secret.pop(carrier.secret, None)
        carrier.ended = carrier.ended or now
        if carrier in self.staying:
            self.staying.remove(carrier)
            self._addresses[carrier.address] -= 1
            if not self._addresses[carrier.address]:
                del self._addresses[carrier.address]

    def _note_request(self, request: SchedulerRequest, host: Host, now: float) -> Volunteer:
        kept = replace(request, reports=[], messages=[], others=None, files=[], taken=0)
        volunteer = self._volunteers.pop(host.id, None) or Volunteer(host, kept)
        volunteer.host, volunteer.request, volunteer.seen = host, kept, now
        self._forget_silent(now)
        self._volunteers[host.id] = volunteer
        for report in request.reports:
            carrier = volunteer.carriers.get(report.name)
            if report.exit_status == 0 and not (carrier and carrier.began) and volunteer.stays is not False:
                # Without an invitation, or with large outputs, no job stays on any computer.
                nbytes = sum(file.nbytes for file in report.files.values())
                volunteer.stays = False if carrier and nbytes <= messages.MOST_INLINE else None
        if request.others is not None:
            for name in volunteer.carriers.keys() - request.others:
                self._remove(volunteer.carriers.pop(name), now)
        return volunteer

    def _forget_silent(self, now: float) -> None:
        while self._volunteers:
            oldest = next(iter(self._volunteers.values()))
            if now - oldest.seen < _FORGET_SECONDS:
                return
            del self._volunteers[oldest.host.id]
            for carrier in oldest.carriers.values():
                self._remove(carrier, now)

    def _remove(self, carrier: Carrier, now: float) -> None:
        """End the secret of a job that its client no longer has."""
        self._by_secret.pop(carrier.secret, None)
        if carrier.is_staying:
            carrier.last_ask = 0.0  # the next look for silent workers takes its guest back
        else:
            self.end(carrier, now)

    def _invited(self, volunteer: Volunteer, assignment: Assignment, now: float) -> Assignment:
        # Each worker behind a firewall would lose seconds.
        must_wait = volunteer.stays is False and 0 <= now - volunteer.last_invitation < _RETRY_SECONDS
        if must_wait or not fitting.may_carry(assignment.workunit, volunteer.host.fpops):
            return assignment
        volunteer.last_invitation = now
        workunit = fitting.with_room(assignment.workunit, volunteer.request.computer)
        own = replace(assignment, workunit=workunit)
        carrier = Carrier(secrets.token_hex(16), volunteer, own, held=own)
        volunteer.carriers[own.name] = carrier
        self._by_secret[carrier.secret] = carrier
        # It names a file that the job has anyway, so that nothing is downloaded.
        invitation = Input(workunit.inputs[0].file, messages.invitation(carrier.secret))
        return replace(own, workunit=replace(workunit, inputs=(*workunit.inputs, invitation)))


def _cores(volunteer: Volunteer, name: str) -> int:
    """Return the processors of a client's job; 1 if that is not known here."""
    carrier = volunteer.carriers.get(name)
    return carrier.own.workunit.cores if carrier else 1
