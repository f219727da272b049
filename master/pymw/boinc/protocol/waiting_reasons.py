"""Explains why a task waits, in the same sentences for programs, commands and web pages."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from enum import Enum
from itertools import chain
from typing import TypeVar

from pymw_packager.names import BROWSER_PAGE
from pymw_packager.warn_once import WarnOnce
from pymw_platforms import BROWSER
from pymw_worker.gpu.cards import TITLES

from pymw.durations import duration
from pymw.errors import PyMWError
from pymw.terminal import in_a_line

T = TypeVar("T")

DAY = 86_400.0
NATIVE = "native"
# Kinds of reasons that other modules look for.
BUILDING = "building"
NEW = "new"
_WITHOUT_COMPUTER = ("needs", "tried", "failed", "rejected")
_FORGOTTEN_RUNTIME = (
    'the program does not say runtime="wasi", and the volunteers of this project run only such tasks, as all '
    'browsers do: use pymw.Master(..., runtime="wasi"), or build other app versions with pymw-package'
)
_BUILD_ALL_FIRST = (
    "if computers of other types will join, first let `serve --build-all` finish, because serve adds no "
    "platform after your own build; then "
)
_WHY_SUSPENDED = "by default BOINC pauses while a computer is busy or in use, and its user can pause it"
_PAUSING = (
    "BOINC pauses again and again on {name}; if nobody uses that computer, the cause is its setting "
    '"Suspend when non-BOINC CPU usage is above", because BOINC takes short processes for other programs'
)
REFUSED = "the project has refused its upload: "
_WHY_UNDELIVERED = (
    "if a proxy is in front of the project, let it pass large uploads (nginx: client_max_body_size), and "
    "otherwise check that computer's connection"
)
_SECOND_UPLOAD = 10.0  # seconds in which a client delivers what its worker could not
_ORDINALS = {2: "second", 3: "third"}
_SLOW = "is slow"
_LONGEST_PROBLEM = 200  # characters
_NAMED_PROGRAMS = 5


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
        is_running: whether a computer is computing the task now; None if that is so whenever one has it.
    """

    kind: str
    text: str
    is_fixable: bool = False
    fraction: float | None = None
    is_running: bool | None = None

    @property
    def needs_other_computers(self) -> bool:
        """Whether none of the known computers is computing the task, or is going to."""
        return self.kind.removeprefix("agreement-") in _WITHOUT_COMPUTER and not self.is_running


# All that a stock server tells a program by URL about a job that a computer has, or has had.
SENT = Reason("computing", "a volunteer has it")


@dataclass(frozen=True, slots=True)
class Build:
    """An app version that the server builds; `problem` is why that has failed, or ""."""

    platform: str
    problem: str = ""


class Stage(str, Enum):
    """What a computer does with a task that it has."""

    HELD = ""  # it may be computing it: the project does not know more
    DOWNLOADING = "downloading"
    QUEUED = "queued"
    COMPUTING = "computing"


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
        suspended: unix time since which all computers that ask are suspended; None if one is not.
        runtime: which these app versions have, if only they count; NATIVE for a normal Python.
        url: of the project, as clients know it; "" if that is not known.
        builds: the app versions that the server builds and has not added yet, in their order.
        packaging: returns the command that builds app versions, given platforms and a runtime.
        buildable: returns the platforms that the server would still build by itself.
    """

    stopped: str = ""
    versions: Sequence[str] = ()
    computers: Sequence[Sequence[str]] = ()
    last_request: float | None = None
    silence: float = 600.0
    next_try: float | None = None
    runtime: str = ""
    url: str = ""
    builds: Sequence[Build] = ()
    packaging: Callable[[Iterable[str], str], str] | None = None
    suspended: float | None = None
    buildable: Callable[[], Sequence[str]] = tuple


@dataclass(frozen=True, slots=True)
class Undelivered:
    """A result that its computer has finished, and that has not arrived.

    Attributes:
        since: the unix time at which the project has learned of that.
        error: of the last transfer; "" if its files are arriving.
    """

    since: float
    error: str = ""

    def is_stuck(self, now: float) -> bool:
        """Return whether a transfer has failed, and no other attempt has made up for that at once."""
        return bool(self.error) and now - self.since >= _SECOND_UPLOAD

    @property
    def explanation(self) -> str:
        """The error, with its likeliest cause unless the project has refused the upload itself."""
        return self.error if self.error.startswith(REFUSED) else f"{self.error}; {_WHY_UNDELIVERED}"


@dataclass(frozen=True, slots=True)
class Holder:
    """A computer that has a task, with unix times; `suspended` is since when, if at all.

    Attributes:
        progress: from 0 to 1, as the task has reported it.
        is_pausing: whether its client pauses again and again, as it does for other programs' load.
        postponed: why the computer cannot start it now, in its own words; "" if it can.
        paused: since when the whole computer is suspended; None if it is not.
        is_silent: whether it has missed several requests, though perhaps not for long.
        is_displaced: whether it does not run there, although none of the project's tasks is in its way.
        is_copy: whether it got the task because another computer is late with it.
        undelivered: None unless it has finished the task.
    """

    computer: int
    deadline: float
    last_request: float
    suspended: float | None = None
    stage: Stage = Stage.HELD
    progress: float = 0.0
    postponed: str = ""
    paused: float | None = None
    is_silent: bool = False
    is_displaced: bool = False
    is_copy: bool = False
    is_pausing: bool = False
    undelivered: Undelivered | None = None


@dataclass(frozen=True, slots=True)
class JobFacts:
    """The facts about an unfinished job that explain why it waits.

    Attributes:
        holders: computers that have it, in the order in which they got it.
        successes: how many results have come.
        quorum: how many must agree.
        errors: how many attempts have failed.
        is_untried: whether a computer of the last day has not had it.
        until: unix time until which it waits for another computer, if all have had it.
        wrong_clocks: computers that gave it back unstarted, as if its deadline had passed.
        is_unchecked: whether enough results have come, and the project has not compared all of them yet.
        unmet: what it needs and no known computer has, in words; "" if one has it.
        problem: the cause of the last failure, as its computer reports it; "" if that is not known.
        ahead: the labels of the other programs with which its program takes turns.
        has_more_urgent: whether tasks of its own program with a higher priority are waiting.
        is_abandoned: whether no program can collect its value now.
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
    ahead: Sequence[str] = ()
    has_more_urgent: bool = False
    is_abandoned: bool = False


def no_computer(url: str) -> str:
    """Return how a project gets its first computer. `url` is "" for a stock server."""
    remedy = "install BOINC on one, and choose Add project in its BOINC Manager"
    if url:
        remedy = (
            "add --compute to the command `serve`, so that the server's computer is a volunteer, or attach "
            f"another with `boinccmd --project_attach {url} KEY`, as `serve` prints it"
        )
    return f"no computer has attached to the project yet: {remedy}"


def _for_silence(url: str) -> str:
    """Return how to get computers back. A client that has found no server three times waits for a day."""
    own = ", or add --compute to the command `serve`" if url else ""
    return (
        f"switch one on and start BOINC there{own}. One that has missed the server waits for up to a day, or "
        f"until `boinccmd --project {url or 'URL'} update` there (in the BOINC Manager: Projects, Update)"
    )


def no_folder(folder: object) -> str:
    """Return the message that the project's folder is gone."""
    return f"the project's directory {folder} is gone"


def obstacles(project: Situation, now: float) -> Iterator[Reason]:
    """Return all reasons why no tasks are being sent, in the order to fix them."""
    if project.stopped:
        yield Reason("stopped", project.stopped, True)
    has_only_browsers = {*chain(*project.computers)} == {BROWSER}
    will_have_versions = project.versions or project.builds
    if project.runtime == NATIVE and (not will_have_versions or has_only_browsers):
        yield Reason("runtime", _FORGOTTEN_RUNTIME, True)
    if not project.versions:
        yield _of_builds(project.builds) or _no_version(project)
    if project.last_request is None:
        invitation = f"no browser has joined yet: open {project.url}{BROWSER_PAGE} and press its button"
        text = invitation if set(project.versions) == {BROWSER} else no_computer(project.url)
        yield Reason("computers", text, True)
    else:
        yield from _obstacles_of_computers(project, project.last_request, now)


def _obstacles_of_computers(project: Situation, last_request: float, now: float) -> Iterator[Reason]:
    """Return why the computers that have joined get no tasks."""
    usable = set(chain(*project.computers))
    if project.versions and project.computers and usable.isdisjoint(project.versions):
        builds = [build for build in project.builds if build.platform in usable]
        yield _of_builds(builds) or _no_version(project)
    if not project.stopped and now - last_request > project.silence:
        silence = duration(now - last_request)
        yield Reason("silence", f"no computer has asked for {silence}; {_for_silence(project.url)}", True)
    if project.suspended is not None:
        since = moment(project.suspended, now)
        yield Reason("suspended", f"every computer is suspended since {since}: {_WHY_SUSPENDED}", True)
    if project.next_try is not None and project.next_try > now:
        text = f"every computer has failed many tasks, and is tried again at {moment(project.next_try, now)}"
        yield Reason("errors", text, True)


def _of_builds(builds: Sequence[Build]) -> Reason | None:
    """Return the state of the builds of which one would be enough; None if there are none."""
    for build in builds:
        if not build.problem:
            return Reason(BUILDING, f"the server is building the app version for {build.platform}")
    return Reason("build", failed_build(builds[0]), True) if builds else None


def failed_build(build: Build) -> str:
    """Return the message that a build has failed."""
    problem = build.problem.removeprefix(f"{build.platform}: ")  # pymw-package names it, too
    return f"the server could not build the app version for {build.platform}: {in_a_line(problem)}"


def _no_version(project: Situation) -> Reason:
    """Return that an app version is missing, and nothing is building it."""
    kind = f"{project.runtime} " if project.runtime else ""
    own_platforms = {platforms[0] for platforms in project.computers if platforms}
    lack = f"the project has no {kind}app version"
    if project.versions:
        lack = f"no {kind}app version for any known computer ({', '.join(sorted(own_platforms)[:5])})"
    runtime = "" if project.runtime == NATIVE else project.runtime
    tool = "pymw-package" if project.packaging is None else f"`{project.packaging(own_platforms, runtime)}`"
    first = _BUILD_ALL_FIRST if (project.versions or project.runtime) and project.buildable() else ""
    return Reason("version", f"{lack}: {first}build one with {tool}", True)


def of_job(project: Situation, job: JobFacts | None, now: float) -> Reason:
    """Return where a job is, and why. `job` is None if the project does not have it yet."""
    reason = _of_job(project, job, now)
    return replace(reason, is_running=bool(reason.is_running))


def _of_job(project: Situation, job: JobFacts | None, now: float) -> Reason:
    general = next(obstacles(project, now), None)
    if general is not None and (general.kind == "stopped" or job is None):
        return general
    if job is None:
        return Reason(NEW, "it is on its way to the project")
    if job.is_unchecked:
        return Reason("comparison", "its results have come, and the project has yet to check them")
    reason = _of_holders(project, job.holders, now) or general or _of_unsent(job, now)
    if job.errors and job.problem and reason.kind != "clock":
        problem = in_a_line(job.problem)[:_LONGEST_PROBLEM]
        text = f"{reason.text}; the last attempt failed: {problem}"
        # Programs warn once for each fixable kind, and must learn of a failure whatever they wait for.
        reason = replace(
            reason, kind=reason.kind if reason.is_fixable else "failed", text=text, is_fixable=True
        )
    if job.quorum > 1 and job.successes:
        ordinal = _ORDINALS.get(job.successes + 1, "further")
        text = f"waiting for a {ordinal} computer to agree: {reason.text}"
        return replace(reason, kind=f"agreement-{reason.kind}", text=text)
    return reason


def _of_holders(project: Situation, holders: Sequence[Holder], now: float) -> Reason | None:
    if not holders:
        return None
    # Of several computers, the one that is furthest, or else the most recently seen.
    ordered = sorted(holders, key=lambda each: (each.progress, each.last_request), reverse=True)
    reasons = [_of_holder(project, holder, now) for holder in ordered]
    # A copy that is running would meet the same proxy.
    if undelivered := next((each for each in reasons if each.kind == "undelivered"), None):
        return replace(undelivered, is_running=any(each.is_running for each in reasons))
    reason = max(reasons, key=lambda each: (bool(each.is_running), not each.is_fixable))
    if len(holders) == 1 or not holders[-1].is_copy:
        return reason
    late = max(holders[:-1], key=lambda each: _trouble(each) != _SLOW)
    copy = holders[-1]
    copied = f"computer {copy.computer} has a copy"
    text = f"computer {late.computer} {_trouble(late)}; {copied}"
    if reason.is_fixable:  # the copy does not advance either
        return replace(reason, text=f"{text}; {reason.text}")
    if _trouble(copy) != _SLOW:
        original = "has it" if _trouble(late) == _SLOW else _trouble(late)
        text = f"computer {late.computer} {original}; {copied}, but {_trouble(copy)}"
    return replace(reason, kind="copied", text=text)


def _trouble(holder: Holder) -> str:
    """Return why a computer is late with a task, in words that follow its name."""
    if holder.undelivered is not None:
        return "has not delivered its result"
    if holder.is_silent:
        return "is silent"
    if holder.paused is not None or holder.suspended is not None:
        return "is suspended"
    if holder.postponed:
        return "has postponed it"
    return "does not run it" if holder.is_displaced else _SLOW


def _of_holder(project: Situation, holder: Holder, now: float) -> Reason:
    name, deadline = f"computer {holder.computer}", f"its deadline is {moment(holder.deadline, now)}"
    if now - holder.last_request > project.silence:
        silence = duration(now - holder.last_request)
        return Reason("vanished", f"{name} has it and was not heard of for {silence}; {deadline}", True)
    if holder.undelivered is not None:
        if not holder.undelivered.is_stuck(now):
            return Reason("uploading", f"{name} has finished it, and is uploading its result")
        since, explanation = moment(holder.undelivered.since, now), holder.undelivered.explanation
        text = f"finished on {name}, but not delivered since {since}: {explanation}; it tries again"
        return Reason("undelivered", text, True)
    if holder.is_pausing:
        is_running = holder.paused is None and holder.stage in (Stage.HELD, Stage.COMPUTING)
        return Reason("pausing", _PAUSING.format(name=name), True, is_running=is_running)
    if holder.suspended is not None:
        since = moment(holder.suspended, now)
        # A task learns that it is suspended, but not why.
        return Reason("suspended", f"suspended on {name} since {since}: {_WHY_SUSPENDED}; {deadline}", True)
    if holder.paused is not None:
        since = moment(holder.paused, now)
        text = f"{name} is suspended since {since}: {_WHY_SUSPENDED}; an idle computer may take it"
        return Reason("suspended", text, True)
    if holder.postponed:
        cause = in_a_line(holder.postponed).rstrip(".")  # task_messages has limited its length
        return Reason("postponed", f"postponed on {name}: {cause}; an idle computer may take it", True)
    if holder.stage is Stage.DOWNLOADING:
        return Reason("downloading", f"{name} is downloading its packages or data")
    if holder.is_displaced:
        return Reason(
            "queued-there", f"queued on {name}, which works for another project, or lacks memory or a file"
        )
    if holder.stage is Stage.QUEUED:
        return Reason("queued-there", f"queued on {name}, behind other tasks")
    if holder.stage is Stage.HELD:
        return Reason("computing", f"{name} has it; {deadline}", is_running=True)
    done = f", {100 * holder.progress:.0f} % done" if holder.progress else ""
    return Reason("computing", f"{name} is computing it{done}; {deadline}", is_running=True)


def _of_unsent(job: JobFacts, now: float) -> Reason:
    if job.unmet:
        return Reason("needs", f"no known computer can take it: it needs {job.unmet}", True)
    if job.wrong_clocks:
        names = ", ".join(map(str, sorted(set(job.wrong_clocks))))
        text = f"computer {names} gave it back unstarted, as its clock is wrong: set that clock"
        return Reason("clock", text, True)
    if job.is_untried:
        return Reason("queue", _of_queue(job))
    until = "" if job.until is None else f" until {moment(job.until, now)}"
    if job.errors:
        return Reason("failed", f"every computer has failed it; it waits for another one{until}", True)
    return Reason("tried", f"every computer has had it; it waits for another one{until}", True)


def _of_queue(job: JobFacts) -> str:
    """Return what comes before a job that waits only for its turn."""
    if job.is_abandoned:
        return "its program no longer runs, or cannot reach the project, so all other tasks come first"
    ahead = ["this program's tasks with a higher priority"] if job.has_more_urgent else []
    if job.ahead:
        names = ", ".join(in_a_line(name) for name in job.ahead[:_NAMED_PROGRAMS])
        more = f" and {len(job.ahead) - _NAMED_PROGRAMS} more" if len(job.ahead) > _NAMED_PROGRAMS else ""
        ahead.append(f"tasks of the program{'s' * (len(job.ahead) > 1)} {names}{more}")
    if not ahead:
        return "a computer gets it when it has room for it"
    return f"it waits for its turn, behind {' and '.join(ahead)}"


@dataclass(frozen=True, slots=True)
class Share:
    """The tasks that have one kind of reason.

    Attributes:
        reason: that of one of them.
        is_estimate: whether `count` comes from a sample.
        is_example: whether the others' reasons have other texts, as with other computers.
    """

    reason: Reason
    count: int
    is_estimate: bool = False
    is_example: bool = False

    @property
    def line(self) -> str:
        """The number of tasks and their reason, for people."""
        tasks = f"{'about ' * self.is_estimate}{self.count} task{'s' * (self.count != 1)}"
        return f"{tasks}: {'for example, ' * self.is_example}{self.reason.text}"


class Census:
    """Counts tasks by their kind of reason. Finding a reason costs time, so large groups are sampled."""

    def __init__(self) -> None:
        self._shares: dict[tuple[str, bool], Share] = {}

    def add(self, sample: Sequence[tuple[Reason, int]], total: int) -> None:
        """Count a group of `total` tasks, given some of its reasons, each with its number of tasks."""
        sampled = sum(count for _, count in sample)
        is_estimate = sampled != total and len({reason.kind for reason, _ in sample}) > 1
        seen = counted = 0
        for reason, count in sample:
            seen += count
            # Rounding the sum so far, and not each part, keeps the total.
            part = round(seen * total / sampled) - counted
            counted += part
            self._add(Share(reason, part, is_estimate))

    def _add(self, new: Share) -> None:
        key = new.reason.kind, bool(new.reason.is_running)
        known = self._shares.get(key)
        if known is not None:
            is_example = known.is_example or known.reason.text != new.reason.text
            new = Share(
                known.reason, known.count + new.count, known.is_estimate or new.is_estimate, is_example
            )
        self._shares[key] = new

    def shares(self) -> list[Share]:
        """Return the counts: fixable reasons first, then frequent ones."""
        shares = [share for share in self._shares.values() if share.count]
        return sorted(shares, key=lambda share: (not share.reason.is_fixable, -share.count))


def spread(items: Sequence[T], most: int) -> Sequence[T]:
    """Return at most `most` of the items, at even distances."""
    return items[:: -(-len(items) // most) or 1]


def size(nbytes: float) -> str:
    """Return a number of bytes in its largest unit."""
    for unit, name in ((1e12, "TB"), (1e9, "GB")):
        if nbytes >= unit:
            return f"{nbytes / unit:.3g} {name}"
    return f"{nbytes / 1e6:.0f} MB"


def card(gpu: str, memory: int) -> str:
    """Describe the graphics card that the options gpu and gpu_memory ask for."""
    return f"a GPU for {TITLES.get(gpu, gpu)}" + (f" with {size(memory)} of memory" if memory else "")


def with_card(reason: Reason, needed: tuple[str, int] | None) -> Reason:
    """Explain why a queued task with this Options.card waits. Clients don't say why they don't ask."""
    if not needed or reason.kind != "queue":
        return reason
    text = (
        f"it goes to the next computer that asks for work for {card(*needed)}; clients don't ask while "
        "their GPUs are busy, excluded, or suspended, as they are by default while the computer is in use"
    )
    return replace(reason, kind="card", text=text)


def moment(then: float, now: float) -> str:
    """Return a time, with its day if that is not near. In UTC, because the reader may be anywhere."""
    form = "%H:%M UTC" if abs(then - now) < DAY / 2 else "%Y-%m-%d %H:%M UTC"
    return time.strftime(form, time.gmtime(min(max(then, 0.0), 4e9)))


class Delays:
    """Finds out why a program's jobs are waiting, and warns once of each fixable reason.

    Attributes:
        fixable: The fixable reasons as of the last check, a line for each kind; "" if there are none.
    """

    def __init__(self, ask: Callable[[Sequence[str]], dict[str, Reason]]) -> None:
        """Use `ask` to get the project's reasons for jobs by name."""
        self._ask = ask
        self._warnings = WarnOnce()
        self._next = time.monotonic() + _CHECK_PERIOD
        self._known: dict[str, Reason] = {}
        self._until = 0.0
        self.fixable = ""

    def look(self, names: Sequence[str]) -> dict[str, Reason]:
        """Check some unfinished jobs, if the last check is old enough, and return their reasons."""
        now, checked = time.monotonic(), {}
        if not names:
            self._next = now + _CHECK_PERIOD
            self.fixable = ""
        elif now >= self._next:
            self._next = now + _CHECK_PERIOD
            checked = self.of(names[:_CHECKED_JOBS])
            reasons = checked.values()
            texts_by_kind = {reason.kind: reason.text for reason in reasons if reason.is_fixable}
            self.fixable = "\n".join(texts_by_kind.values())
            for reason in reasons:
                # A program that seems to hang must say why, even if waiting is all that helps.
                if reason.is_fixable or reason.kind == BUILDING:
                    self._warnings.warn(f"tasks are waiting: {reason.text}", topic=reason.kind)
        return checked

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
                known.update(dict.fromkeys(new, Reason("unreachable", str(error), True, is_running=False)))
        return {name: known[name] for name in names if name in known}
