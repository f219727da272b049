"""Explains why a task waits, in the same sentences for programs, commands and web pages."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import chain

from pymw_packager.names import BROWSER_PAGE
from pymw_packager.warn_once import WarnOnce
from pymw_platforms import BROWSER
from pymw_worker.gpu.cards import TITLES

from pymw.durations import duration
from pymw.errors import PyMWError
from pymw.terminal import in_a_line

DAY = 86_400.0
NATIVE = "native"
_FORGOTTEN_RUNTIME = (
    'the program does not say runtime="wasi", and the volunteers of this project run only such tasks, as all '
    'browsers do: use pymw.Master(..., runtime="wasi"), or build other app versions with pymw-package'
)
_ORDINALS = {2: "second", 3: "third"}
_LONGEST_PROBLEM = 200  # characters


_CHECK_PERIOD = 10.0  # seconds between checks, and until the first: a server may still be starting
_CHECKED_JOBS = 100  # jobs that are checked
_FRESH = 2.0  # seconds for which a reason is reused, so that a program may ask for each of its tasks


@dataclass(frozen=True, slots=True)
class Reason:
    """Why a task waits, or who has it.

    Attributes:
        kind: one word, the same for all reasons of this kind.
        text: for people; it continues the words "the task waits: ".
        is_fixable: whether the user or the project's owner should fix it.
        fraction: how much of this step is done, from 0 to 1; None if that is not measured.
    """

    kind: str
    text: str
    is_fixable: bool = False
    fraction: float | None = None


@dataclass(frozen=True, slots=True)
class Situation:
    """The facts about a project that explain why its tasks wait.

    Attributes:
        stopped: why nothing can happen at all, in a sentence; "" if it can.
        versions: platforms that have an app version.
        computers: the platforms for which each known computer asks, its own first.
        last_request: unix time at which a computer has asked for the last time; None if none has.
        silence: seconds without a request after which a computer counts as silent.
        next_try: unix time from which on a computer gets tasks again, if all have made many errors.
        runtime: which these app versions have, if only they count; NATIVE for a normal Python.
        url: of the project, as clients know it; "" if that is not known.
    """

    stopped: str = ""
    versions: Sequence[str] = ()
    computers: Sequence[Sequence[str]] = ()
    last_request: float | None = None
    silence: float = 600.0
    next_try: float | None = None
    runtime: str = ""
    url: str = ""


@dataclass(frozen=True, slots=True)
class Holder:
    """A computer that has a task, with unix times; `suspended` is since when, if at all."""

    computer: int
    deadline: float
    last_request: float
    suspended: float | None = None


@dataclass(frozen=True, slots=True)
class JobFacts:
    """The facts about an unfinished job that explain why it waits.

    Attributes:
        holders: computers that have it.
        successes: how many results have come.
        quorum: how many must agree.
        errors: how many attempts have failed.
        is_untried: whether a computer of the last day has not had it.
        until: unix time until which it waits for another computer, if all have had it.
        wrong_clocks: computers that gave it back unstarted, as if its deadline had passed.
        is_unchecked: whether enough results have come, and the project has not compared all of them yet.
        unmet: what it needs and no known computer has, in words; "" if one has it.
        problem: the cause of the last failure, as its computer reports it; "" if that is not known.
    """

    holders: Sequence[Holder] = ()
    successes: int = 0
    quorum: int = 1
    errors: int = 0
    is_untried: bool = True
    until: float | None = None
    wrong_clocks: Sequence[int] = ()
    is_unchecked: bool = False
    unmet: str = ""
    problem: str = ""


def no_computer(url: str) -> str:
    """Return the message that no computer has attached to the project at `url`, which may be ""."""
    return f"no computer has attached to the project yet; one that has tried without a server {_waits(url)}"


def _waits(url: str) -> str:
    """Return how to wake up a client, which waits for a day after it has found no server three times."""
    return (
        f"waits for up to a day, or until `boinccmd --project {url or 'URL'} update` there (in the BOINC "
        "Manager: Projects, Update)"
    )


def no_folder(folder: object) -> str:
    """Return the message that the project's folder is gone."""
    return f"the project's folder {folder} is gone"


def obstacles(project: Situation, now: float) -> Iterator[Reason]:
    """Return all reasons why no tasks are being sent, in the order to fix them."""
    kind = f"{project.runtime} " if project.runtime else ""
    option = f" --runtime {project.runtime}" if project.runtime not in ("", NATIVE) else ""
    if project.stopped:
        yield Reason("stopped", project.stopped, True)
    has_only_browsers = {*chain(*project.computers)} == {BROWSER}
    if project.runtime == NATIVE and (not project.versions or has_only_browsers):
        yield Reason("runtime", _FORGOTTEN_RUNTIME, True)
    if not project.versions:
        text = f"the project has no {kind}app version: build one with pymw-package{option}"
        yield Reason("version", text, True)
    if project.last_request is None:
        invitation = f"no browser has joined yet: open {project.url}{BROWSER_PAGE} and press its button"
        text = invitation if set(project.versions) == {BROWSER} else no_computer(project.url)
        yield Reason("computers", text, True)
        return
    if project.versions and project.computers and set(project.versions).isdisjoint(chain(*project.computers)):
        platforms = ", ".join(sorted({platforms[0] for platforms in project.computers if platforms})[:5])
        text = (
            f"no {kind}app version for any known computer ({platforms}): build one with pymw-package{option}"
        )
        yield Reason("version", text, True)
    if not project.stopped and now - project.last_request > project.silence:
        text = (
            f"no computer has asked for {duration(now - project.last_request)}; one that has missed the "
            f"server {_waits(project.url)}"
        )
        yield Reason("silence", text, True)
    if project.next_try is not None and project.next_try > now:
        text = f"every computer has failed many tasks, and is tried again at {moment(project.next_try, now)}"
        yield Reason("errors", text, True)


def of_job(project: Situation, job: JobFacts | None, now: float) -> Reason:
    """Return why a job has not ended. `job` is None if the project does not have it yet."""
    general = next(obstacles(project, now), None)
    if general is not None and (general.kind == "stopped" or job is None):
        return general
    if job is None:
        return Reason("new", "it is on its way to the project")
    if job.is_unchecked:
        return Reason("comparison", "its results have come, and the project has yet to check them")
    rest = _of_holders(project, job.holders, now) if job.holders else general or _of_unsent(job, now)
    if job.errors and job.problem and rest.kind != "clock":
        problem = in_a_line(job.problem)[:_LONGEST_PROBLEM]
        text = f"{rest.text}; the last attempt failed: {problem}"
        # Programs warn once for each fixable kind, and must learn of a failure whatever they wait for.
        rest = Reason(rest.kind if rest.is_fixable else "failed", text, True)
    if job.quorum > 1 and job.successes:
        ordinal = _ORDINALS.get(job.successes + 1, "further")
        text = f"waiting for a {ordinal} computer to agree: {rest.text}"
        return Reason(f"agreement-{rest.kind}", text, rest.is_fixable)
    return rest


def _of_holders(project: Situation, holders: Sequence[Holder], now: float) -> Reason:
    """Return the reason that names the most recently seen of these computers."""
    holder = max(holders, key=lambda each: each.last_request)
    name, deadline = f"computer {holder.computer}", moment(holder.deadline, now)
    if now - holder.last_request > project.silence:
        silence = duration(now - holder.last_request)
        text = f"{name} has it and was not heard of for {silence}; its deadline is {deadline}"
        return Reason("vanished", text, True)
    if holder.suspended is not None:
        text = (
            f"suspended by the volunteer of {name} since {moment(holder.suspended, now)}; its deadline is "
            f"{deadline}"
        )
        return Reason("suspended", text, True)
    return Reason("computing", f"{name} has it; its deadline is {deadline}")


def _of_unsent(job: JobFacts, now: float) -> Reason:
    if job.unmet:
        return Reason("needs", f"no known computer can take it: it needs {job.unmet}", True)
    if job.wrong_clocks:
        names = ", ".join(map(str, sorted(set(job.wrong_clocks))))
        text = f"computer {names} gave it back unstarted, as its clock is wrong: set that clock"
        return Reason("clock", text, True)
    if job.is_untried:
        return Reason("queue", "a computer gets it when it has room for it")
    until = "" if job.until is None else f" until {moment(job.until, now)}"
    if job.errors:
        return Reason("failed", f"every computer has failed it; it waits for another one{until}", True)
    return Reason("tried", f"every computer has had it; it waits for another one{until}", True)


def summary(reasons: Iterable[Reason], total: int = 0) -> str:
    """Return why tasks wait, a line for each kind of reason: fixable ones first, then frequent ones.

    If the reasons are a sample, `total` is the number of all tasks.
    """
    kinds: dict[str, list[Reason]] = {}
    for reason in reasons:
        kinds.setdefault(reason.kind, []).append(reason)
    lines = []
    for same in sorted(kinds.values(), key=lambda same: (not same[0].is_fixable, -len(same))):
        count = max(total, len(same)) if len(kinds) == 1 else len(same)
        example = "" if len({reason.text for reason in same}) == 1 else "for example, "
        lines.append(f"{count} task{'s' if count != 1 else ''}: {example}{same[0].text}")
    return "\n".join(lines)


def size(nbytes: float) -> str:
    """Return a number of bytes in its largest unit."""
    for unit, name in ((1e12, "TB"), (1e9, "GB")):
        if nbytes >= unit:
            return f"{nbytes / unit:.3g} {name}"
    return f"{nbytes / 1e6:.0f} MB"


def card(gpu: str, memory: int) -> str:
    """Describe the graphics card that the options gpu and gpu_memory ask for."""
    return f"a graphics card for {TITLES.get(gpu, gpu)}" + (
        f" with {size(memory)} of memory" if memory else ""
    )


def with_card(reason: Reason, needed: tuple[str, int] | None) -> Reason:
    """Explain why a queued task with this Options.card waits. Clients don't say why they don't ask."""
    if not needed or reason.kind != "queue":
        return reason
    text = (
        f"it goes to the next computer that asks for work for {card(*needed)}; clients don't ask while "
        "their cards are busy, excluded, or suspended, as they are by default while the computer is in use"
    )
    return Reason("card", text)


def moment(then: float, now: float) -> str:
    """Return a time, with its day if that is not near. In UTC, because the reader may be anywhere."""
    form = "%H:%M UTC" if abs(then - now) < DAY / 2 else "%Y-%m-%d %H:%M UTC"
    return time.strftime(form, time.gmtime(min(max(then, 0.0), 4e9)))


class Delays:
    """Finds out why a program's jobs are waiting, and warns once of each fixable reason.

    Attributes:
        summary: The fixable reasons as of the last check; "" if there are none.
    """

    def __init__(self, ask: Callable[[Sequence[str]], dict[str, Reason]]) -> None:
        """Use `ask` to get the project's reasons for jobs by name."""
        self._ask = ask
        self._warnings = WarnOnce()
        self._next = time.monotonic() + _CHECK_PERIOD
        self._known: dict[str, Reason] = {}
        self._until = 0.0
        self.summary = ""

    def look(self, names: Sequence[str]) -> None:
        """Check some of the jobs that have not ended, if the last check is old enough."""
        now = time.monotonic()
        if not names:
            self._next, self.summary = now + _CHECK_PERIOD, ""
        elif now >= self._next:
            self._next = now + _CHECK_PERIOD
            reasons = self.of(names[:_CHECKED_JOBS])
            fixable = [reason for reason in reasons.values() if reason.is_fixable]
            self.summary = summary(fixable, len(names) if len(fixable) == len(reasons) else 0)
            for reason in fixable:
                self._warnings.warn(f"tasks are waiting: {reason.text}", topic=reason.kind)

    def of(self, names: Sequence[str]) -> dict[str, Reason]:
        """Return why these jobs are waiting, as far as the project knows."""
        now = time.monotonic()
        if now > self._until:
            self._known, self._until = {}, now + _FRESH
        known = self._known
        if new := [name for name in names if name not in known]:
            try:
                known.update(self._ask(new))
            except PyMWError as error:
                known.update(dict.fromkeys(new, Reason("unreachable", str(error), True)))
        return {name: known[name] for name in names if name in known}
