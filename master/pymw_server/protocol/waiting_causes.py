"""Finds the reason why a job waits, from what a server knows of its project, its computers and the job.

Programs, commands and web pages all show these sentences.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from enum import Enum
from itertools import chain

from pymw.boinc.protocol.waiting_reasons import BUILDING, NEW, RESTING, Reason
from pymw.durations import duration
from pymw.terminal import in_a_line
from pymw_packager.names import BROWSER_PAGE
from pymw_platforms import BROWSER

from pymw_server.protocol.kills import PATIENCE

DAY = 86_400.0
NATIVE = "native"
_FORGOTTEN_RUNTIME = (
    'the program does not say runtime="wasi", and the volunteers of this project run only such tasks, as all '
    'browsers do: use pymw.Master(..., runtime="wasi"), or build other app versions with pymw-package'
)
_WHY_SUSPENDED = (
    "by default BOINC pauses while a computer is busy or in use, or on battery, and its user can pause it"
)
_ALL_LEFT = (
    "all computers have left: start the script of the command `join-script` again, unless its batch jobs "
    "are still queued"
)
_CUT_OFF = (
    "it was cut off {times} times because its computer left, after at most {longest}: if that was the time "
    "limit of batch jobs, give them more time, or {remedy}"
)
_CUT_OFF_ON_SHARED_DISK = (
    "it was cut off {times} times because its computer left, after at most {longest}: it continues from its "
    "last checkpoint, but if it saves none, batch jobs need more time"
)
_TOO_LARGE = (
    "it needs more memory than the {megabytes:.0f} MB of a batch job that has ended while it ran: submit a "
    "job with more memory, as with sbatch --mem, or make the call use less"
)
_TOO_LONG = (
    "it may take {needed}, but its batch job had only {left} left, and no other computer had the time: "
    "submit jobs with a longer time limit, or make the calls shorter"
)
_CUT_OFF_TOGETHER = "pass chunksize=1 to the map, because {calls} calls begin again together each time"
_PAUSING = (
    "BOINC pauses again and again on {name}; if nobody uses that computer, the cause is its setting "
    '"Suspend when non-BOINC CPU usage is above", because BOINC takes short processes for other programs'
)
_KILLER = (
    "computer {computer} has killed several calls in a row: check whether a container or a service limits "
    "its memory, or state the calls' need with memory="
)
REFUSED = "the project has refused its upload: "
_WHY_UNDELIVERED = (
    "if a proxy is in front of the project, let it pass large uploads (nginx: client_max_body_size), and "
    "otherwise check that computer's connection"
)
_SECOND_UPLOAD = 10.0  # seconds in which a client delivers what its worker could not
_LEAST_REST = 15.0  # seconds until the next request, below which a client is quick anyway
_LEAST_CUT_OFF = 10.0  # seconds
_LEAST_TOO_LONG = 30.0  # seconds; the end of any batch job cuts off some shorter calls
_ORDINALS = {2: "second", 3: "third"}
_SLOW = "is slow"
_LONGEST_PROBLEM = 200  # characters
_NAMED_PROGRAMS = 5


@dataclass(frozen=True, slots=True)
class Build:
    """An app version that the server builds; `problem` is why that has failed, or ""."""

    platform: str
    problem: str = ""


class Stage(str, Enum):
    """The stage of a task on the computer that has it."""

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
        have_all_left: whether the last computers have left the project, as scripts' computers do.
        are_all_banned: whether only banned computers have asked lately.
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
    have_all_left: bool = False
    are_all_banned: bool = False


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
class Shortfall:
    """The seconds that a call is expected to need, and the fewer that its batch job had left for it."""

    needed: float
    left: float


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
        has_other_projects: whether its client is known to work for others, if the task is displaced.
        is_copy: whether it got the task because another computer is late with it.
        undelivered: None unless it has finished the task.
        shortfall: None unless its batch job is expected to end before the task.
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
    has_other_projects: bool = False
    is_copy: bool = False
    is_pausing: bool = False
    undelivered: Undelivered | None = None
    shortfall: Shortfall | None = None


@dataclass(frozen=True, slots=True)
class Taker:
    """A computer that could take a job, with the unix time of its last request."""

    computer: int
    last_request: float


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
        is_abandoned: whether no program can collect its value now, or none waits for it.
        is_per_account: whether only one computer of each account may have it.
        was_sent: whether any computer has had it.
        cut_offs: for how many seconds it had been computed, each time that its computer left.
        has_shared_disk: whether it has the option shared_disk.
        refusal: why a computer cannot use that disk; "" if all can.
        whole_calls: how many of its calls begin again after that.
        exceeded_memory: the bytes that a batch job has lent which was too small for it; 0 if none was.
        next_request: the unix time at which the next idle computer asks for work; 0 if that is not known.
        killer: a computer that has killed it, and several other calls without a success; None if none has.
        taker: if it has failed, a computer that has not had it: an active one, or else the last that was.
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
    is_per_account: bool = False
    was_sent: bool = True
    cut_offs: Sequence[float] = ()
    has_shared_disk: bool = False
    refusal: str = ""
    whole_calls: int = 1
    exceeded_memory: float = 0.0
    next_request: float = 0.0
    killer: int | None = None
    taker: Taker | None = None


def _no_computer(url: str) -> str:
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


def of_killer(computer: int) -> str:
    """Return the message that a computer kills one call after another."""
    return _KILLER.format(computer=computer)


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
        text = invitation if set(project.versions) == {BROWSER} else _no_computer(project.url)
        yield Reason("computers", text, True)
    else:
        yield from _obstacles_of_computers(project, project.last_request, now)


def _obstacles_of_computers(project: Situation, last_request: float, now: float) -> Iterator[Reason]:
    """Return why the computers that have joined get no tasks."""
    usable = set(chain(*project.computers))
    if project.versions and project.computers and usable.isdisjoint(project.versions):
        builds = [build for build in project.builds if build.platform in usable]
        yield _of_builds(builds) or _no_version(project)
    if not project.stopped and project.have_all_left:
        yield Reason("left", _ALL_LEFT, True)
    elif not project.stopped and now - last_request > project.silence:
        silence = duration(now - last_request)
        yield Reason("silence", f"no computer has asked for {silence}; {_for_silence(project.url)}", True)
    if project.are_all_banned:
        yield Reason("banned", "every active computer is banned: lift a ban, or add another computer", True)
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
    return Reason("version", f"{lack}: build one with {tool}", True)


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
    if job.exceeded_memory and all(holder.is_silent for holder in job.holders):
        return Reason("memory", _TOO_LARGE.format(megabytes=job.exceeded_memory / 2**20), True)
    reason = _of_holders(project, job.holders, now) or general or _of_unsent(project, job, now)
    if not job.has_shared_disk:  # otherwise its checkpoints outlast a batch job
        reason = _with_shortfall(reason, job.holders)
    reason = _with_cut_offs(reason, job)
    reason = _with_failures(reason, job)
    return _with_quorum(reason, job)


def _with_failures(reason: Reason, job: JobFacts) -> Reason:
    """Add why computers have refused a job, or have failed at it."""
    if job.refusal:
        text = f"{reason.text}; {job.refusal}"
        reason = replace(reason, kind=f"unshared-{reason.kind}", text=text, is_fixable=True)
    if job.killer is not None:
        return replace(reason, kind="killer", text=f"{reason.text}; {of_killer(job.killer)}", is_fixable=True)
    if job.errors and job.problem and reason.kind != "clock":
        problem = in_a_line(job.problem)[:_LONGEST_PROBLEM]
        text = f"{reason.text}; the last attempt failed: {problem}"
        # Programs warn once for each fixable kind, and must learn of a failure whatever they wait for.
        kind = reason.kind if reason.is_fixable else "failed"
        reason = replace(reason, kind=kind, text=text, is_fixable=True)
    return reason


def _with_quorum(reason: Reason, job: JobFacts) -> Reason:
    """Add that a job has a result already, with which another must agree."""
    if job.quorum > 1 and job.successes:
        ordinal = _ORDINALS.get(job.successes + 1, "further")
        text = f"waiting for a {ordinal} computer to agree: {reason.text}"
        return replace(reason, kind=f"agreement-{reason.kind}", text=text)
    return reason


def _with_shortfall(reason: Reason, holders: Sequence[Holder]) -> Reason:
    """Add advice if the last computer that has got a job lacks the time for it."""
    shortfall = holders[-1].shortfall if holders else None
    if shortfall is None or shortfall.needed < _LEAST_TOO_LONG:
        return reason
    advice = _TOO_LONG.format(needed=duration(shortfall.needed), left=duration(shortfall.left))
    return replace(reason, kind="time-limit", text=f"{reason.text}; {advice}", is_fixable=True)


def _with_cut_offs(reason: Reason, job: JobFacts) -> Reason:
    """Add advice if a job's computers keep leaving before it ends."""
    # A single cut-off is bad luck. Short ones come from many batch jobs that are cancelled at once.
    cut_offs = [seconds for seconds in job.cut_offs if seconds >= _LEAST_CUT_OFF]
    if len(cut_offs) < 2:
        return reason
    words = _CUT_OFF_ON_SHARED_DISK if job.has_shared_disk else _CUT_OFF
    remedy = "make the calls shorter, and a map's chunksize smaller"  # a chunk looks like one call
    if job.whole_calls > 1:
        remedy = _CUT_OFF_TOGETHER.format(calls=job.whole_calls)
    advice = words.format(times=len(cut_offs), remedy=remedy, longest=duration(max(cut_offs)))
    return replace(reason, kind="cut-off", text=f"{reason.text}; {advice}", is_fixable=True)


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
        cause = "may lack memory or a file for it"
        if holder.has_other_projects:
            cause = "also works for another project"
        return Reason("queued-there", f"queued on {name}, which {cause}")
    if holder.stage is Stage.QUEUED:
        return Reason("queued-there", f"queued on {name}, behind other tasks")
    if holder.stage is Stage.HELD:
        return Reason("computing", f"{name} has it; {deadline}", is_running=True)
    done = f", {100 * holder.progress:.0f} % done" if holder.progress else ""
    return Reason("computing", f"{name} is computing it{done}; {deadline}", is_running=True)


def _of_unsent(project: Situation, job: JobFacts, now: float) -> Reason:
    if job.unmet:
        return Reason("needs", f"no known computer can take it: it needs {job.unmet}", True)
    if job.wrong_clocks:
        names = ", ".join(map(str, sorted(set(job.wrong_clocks))))
        text = f"computer {names} gave it back unstarted, as its clock is wrong: set that clock"
        return Reason("clock", text, True)
    if job.taker is not None and now - job.taker.last_request > project.silence:
        return _of_absent(job.taker, now)
    if job.is_untried and not job.is_abandoned and job.next_request > now + _LEAST_REST:
        wait = duration(job.next_request - now)
        text = f"the idle computers pause between requests; the next asks for work within {wait}"
        return Reason(RESTING, text)
    if job.is_untried:
        return Reason("queue", _of_queue(job))
    if not job.was_sent:
        text = "every active computer is banned or cannot run it; it waits for another one"
        return Reason("needs", text, True)
    until = "" if job.until is None else f" until {moment(job.until, now)}"
    taker = "account" if job.is_per_account else "computer"
    if job.errors:
        return Reason("failed", f"every {taker} has failed it; it waits for another one{until}", True)
    return Reason("tried", f"every {taker} has had it; it waits for another one{until}", True)


def _of_absent(taker: Taker, now: float) -> Reason:
    """Return that a job has failed on the active computers, which may be faulty, and waits for this one."""
    silence = duration(now - taker.last_request)
    until = moment(taker.last_request + PATIENCE, now)
    text = (
        f"it has failed on every active computer, and may wait until {until} for computer {taker.computer}, "
        f"which has not asked for {silence}: switch that on, or correct the program"
    )
    return Reason("absent", text, True)


def _of_queue(job: JobFacts) -> str:
    """Return what comes before a job that waits only for its turn."""
    if job.is_abandoned:
        return "its program no longer waits for it, or cannot reach the project, so other tasks come first"
    ahead = ["this program's tasks with a higher priority"] if job.has_more_urgent else []
    if job.ahead:
        names = ", ".join(in_a_line(name) for name in job.ahead[:_NAMED_PROGRAMS])
        more = f" and {len(job.ahead) - _NAMED_PROGRAMS} more" if len(job.ahead) > _NAMED_PROGRAMS else ""
        ahead.append(f"tasks of the program{'s' * (len(job.ahead) > 1)} {names}{more}")
    if not ahead:
        return "a computer gets it when it has room for it"
    return f"it waits for its turn, behind {' and '.join(ahead)}"


def moment(then: float, now: float) -> str:
    """Return a time, with its day if that is not near. In UTC, because the reader may be anywhere."""
    form = "%H:%M UTC" if abs(then - now) < DAY / 2 else "%Y-%m-%d %H:%M UTC"
    return time.strftime(form, time.gmtime(min(max(then, 0.0), 4e9)))
