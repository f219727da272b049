"""Finds out where workunits are, and why they wait."""

from __future__ import annotations

import dataclasses
import math
import sqlite3
from collections.abc import Callable, Collection, Iterable, Sequence
from functools import cache, partial
from itertools import product

from pymw.boinc.protocol import jobs, waiting_reasons
from pymw.boinc.protocol.exit_statuses import UNSTARTED_LATE
from pymw.boinc.protocol.job_names import label_of
from pymw.boinc.protocol.statuses import Outcome, State, Validity
from pymw.boinc.protocol.waiting_reasons import Census, Reason, Share
from pymw.tasks import platform_names
from pymw_packager import names, releases
from pymw_packager.plurals import counted
from pymw_packager.releases import UNNAMED
from pymw_worker.stay.messages import SILENCE

from pymw_server.embedded import signing_key
from pymw_server.embedded.records import (
    app_versions,
    attendance,
    bans,
    builds,
    database,
    functions,
    hosts,
    last_requests,
    load_pauses,
    memory_kills,
    owners_builds,
    packaging,
    problems,
    programs,
    shared_disks,
    stays,
    streaks,
    tallies,
    undelivered,
)
from pymw_server.embedded.records.functions import FunctionSummary
from pymw_server.embedded.records.schema import program_of
from pymw_server.embedded.scheduling import cards, pauses, workload
from pymw_server.embedded.scheduling.forecast import Function, Predictor, Serving
from pymw_server.embedded.settings import Settings
from pymw_server.embedded.validation import deadlines
from pymw_server.embedded.validation.causes import Cause
from pymw_server.embedded.validation.transitions import Role
from pymw_server.protocol import waiting_causes
from pymw_server.protocol.waiting_causes import DAY, Holder, JobFacts, Shortfall, Situation, Stage, Taker

_ERRORS = (Outcome.CLIENT_ERROR, Outcome.VALIDATE_ERROR)

_WORKUNIT = """
SELECT id, min_quorum, delay_bound, job, release, calls, delivered, created FROM workunit WHERE name = ?"""
_RESULTS = f"""
SELECT result.*, host.last_rpc, host.period, host.paused_since, host.allocation_end,
    {load_pauses.IS_PAUSING} AS is_pausing,
    (SELECT max(progress) FROM message WHERE result = result.id) AS progress,
    (SELECT reason FROM pause WHERE result = result.id) AS postponed,
    (SELECT since FROM pause WHERE result = result.id AND reason = '') AS suspended,
    {stays.DUE} AS due, {stays.SUSPENDED_SINCE} AS guest_suspended
FROM result LEFT JOIN host ON host.id = result.host WHERE workunit = :workunit ORDER BY result.id"""
_CALL = """
SELECT id AS workunit, job, function, calls - delivered AS calls, delivered FROM workunit WHERE id = ?"""
_KILLS = f"""
SELECT host, program, function FROM result JOIN workunit ON workunit.id = result.workunit
WHERE workunit = ? AND cause = '{Cause.KILLED.value}' ORDER BY result.id"""
_LAST_REQUEST = "SELECT last_rpc FROM host WHERE id = ?"
_FIRST_UNSENT = f"""
SELECT card, program, priority FROM result INDEXED BY result_workunit
WHERE workunit = ? AND state = {State.UNSENT:d} LIMIT 1"""
# Of the computers with an idle processor, the one that asks next. Workers that stay would ask sooner.
_NEXT_IDLE = f"""
SELECT last_rpc, last_rpc + period AS due FROM host
WHERE last_rpc >= :since AND {attendance.IS_ON_TIME} AND paused_since IS NULL AND processors > (
    SELECT total(width) FROM result WHERE host = host.id AND state = {State.IN_PROGRESS:d} AND card = '')
    AND processors > (SELECT count(*) FROM stay WHERE host = host.id AND {stays.STAYING})
    AND {bans.IS_ADMITTED}
ORDER BY due LIMIT 1"""
_ARE_ALL_BANNED = f"""
SELECT EXISTS (SELECT 1 FROM host WHERE last_rpc >= ?1)
    AND NOT EXISTS (SELECT 1 FROM host WHERE last_rpc >= ?1 AND {bans.IS_ADMITTED})"""

_SAMPLE = 50  # workunits of each group whose reasons are looked up
_EXPLAINED = 25  # functions, among which these are shared
_OPEN = f"""
SELECT name, {program_of("workunit")} AS program, function, calls - delivered AS calls FROM workunit
WHERE canonical IS NULL AND error_mask = 0"""
_HELD = f"""{_OPEN} AND id IN (
    SELECT workunit FROM result WHERE state = {State.IN_PROGRESS:d} AND NOT ({functions.IS_RUNNING}))"""
_QUEUE = f"""
SELECT workunit FROM result INDEXED BY result_turn
WHERE state = {State.UNSENT:d} AND card = :card AND program = :program"""
# Retries and old jobs tend to be sent first: the sample takes both ends of a program's queue.
_UNSENT = f"""{_OPEN} AND function = :function AND id IN (
    SELECT workunit FROM ({_QUEUE} ORDER BY retry, priority DESC, id LIMIT {_SAMPLE})
    UNION SELECT workunit FROM ({_QUEUE} ORDER BY retry DESC, priority, id DESC LIMIT {_SAMPLE}))
AND NOT EXISTS (SELECT 1 FROM result WHERE workunit = workunit.id AND state = {State.IN_PROGRESS:d})"""


@dataclasses.dataclass(frozen=True, slots=True)
class TaskAccount:
    """Where the tasks of a project are.

    Attributes:
        functions: Their numbers, for each function of each program.
        waits: Why those that wait do so.
        running_jobs: The number of jobs that have the running tasks.
        results: The number of successful results of jobs, including those that programs have removed.
    """

    functions: Sequence[FunctionSummary]
    waits: Sequence[Share]
    running_jobs: int
    results: int

    @property
    def running_label(self) -> str:
        """The words after the number of running tasks. A job's calls take turns on one processor."""
        if self.count("running") <= self.running_jobs:
            return "running"
        return f"in {counted(self.running_jobs, 'running job')}"

    def count(self, state: str) -> int:
        """Return how many tasks are "waiting", "running", "done" or "failed"."""
        return sum(getattr(function, state) for function in self.functions)


def account(db: sqlite3.Connection, settings: Settings, now: float, stopped: str = "") -> TaskAccount:
    """Return where the project's tasks are. `stopped` is why the server does not run, or ""."""
    since = math.inf if stopped else active_since(settings, now)
    with database.snapshot(db):
        summaries = functions.with_programs(db, since, now)
        waiting = [each for each in summaries if each[0].waiting][:_EXPLAINED]
        held = db.execute(_HELD, {"since": since}).fetchall()
        groups = [group for each in waiting for group in _groups(db, *each, held)]
        most = 2 * _SAMPLE // max(1, len(waiting))
        samples = [(waiting_reasons.spread(rows, most), total) for rows, total in groups]
        names = [row["name"] for rows, _ in samples for row in rows]
        reasons = of_workunits(db, settings, names, now, stopped)
        successes, _ = tallies.totals(db)
        running_jobs = functions.running_jobs(db, since)
    census = Census()
    for rows, total in samples:
        sample = [(reasons[row["name"]], row["calls"]) for row in rows]
        census.add([(reason, calls) for reason, calls in sample if not reason.is_running], total)
    return TaskAccount([summary for summary, _ in summaries], census.shares(), running_jobs, successes)


def _groups(
    db: sqlite3.Connection, summary: FunctionSummary, names: Collection[str], held: Sequence[sqlite3.Row]
) -> list[tuple[list[sqlite3.Row], int]]:
    """Return a function's jobs that wait on computers and in the queue, each with their number of tasks.

    Only its own jobs explain a function: another one may need a GPU, or its program may be gone.

    Args:
        names: Of the programs that have submitted its jobs.
        held: All rows of _HELD.
    """
    own = [row for row in held if row["function"] == summary.function and row["program"] in names]
    held_calls = min(summary.waiting, sum(row["calls"] for row in own))
    unsent: list[sqlite3.Row] = []
    for program, card in product(names, ("", cards.ANY)):
        unsent += db.execute(_UNSENT, {"card": card, "program": program, "function": summary.function})
    if not unsent:  # a chunk of a map looks like one call
        return [(own, summary.waiting)]
    # The calls that are still in a program wait for the same as the jobs that no computer has.
    return [(own, held_calls), (unsent, summary.waiting - held_calls)]


def warnings(db: sqlite3.Connection, settings: Settings, now: float) -> list[str]:
    """Return the problems that the owner should fix, a sentence or two each."""
    layout = database.layout_of(db)
    failed = [waiting_causes.failed_build(build) for build in builds.unfinished(db) if build.problem]
    killers = [waiting_causes.of_killer(computer) for computer in streaks.killers(db, now)]
    texts = [*failed, *killers] if layout.is_served() else killers
    sentences = [f"{text[0].upper()}{text[1:]}." for text in texts]
    if database.release_of(db) == UNNAMED:
        sentences.append(f"{database.needs_upgrade(layout)}.")
    return [
        *problems.notices(db, now),
        *undelivered.warnings(db, now),
        *sentences,
        *signing_key.problems(db, layout),
        *packaging.too_old(db, layout, settings),
    ]


def active_since(settings: Settings, now: float) -> float:
    """Return the unix time before which a computer's last request counts as too long ago."""
    return now - pauses.silence(settings.next_rpc_delay)


def of_project(db: sqlite3.Connection, settings: Settings, now: float) -> Reason | None:
    """Return why a running server sends no tasks at all; None if it does."""
    return next(iter(obstacles(db, settings, now)), None)


def obstacles(db: sqlite3.Connection, settings: Settings, now: float, stopped: str = "") -> list[Reason]:
    """Return all reasons why no tasks are being sent, in the order to fix them.

    Args:
        stopped: Why the server does not run; "" if it does.
    """
    situation = _situation(db, settings, now, stopped)
    reasons = list(waiting_causes.obstacles(situation, now))
    if stopped and _will_be_built(situation):
        # Its advice is a build by hand, which the next start makes unnecessary.
        return [reason for reason in reasons if reason.kind != "version"]
    return reasons


def _will_be_built(situation: Situation) -> bool:
    """Return whether the next server builds an app version that the project's computers can use."""
    buildable = set(situation.buildable())
    if not situation.computers:
        return bool(buildable)
    return any(buildable.intersection(platforms) for platforms in situation.computers)


def of_workunits(
    db: sqlite3.Connection, settings: Settings, names: Iterable[str], now: float, stopped: str = ""
) -> dict[str, Reason]:
    """Return why workunits have not ended, by name; those that have are left out."""
    # A job that is sent or ends between two queries would seem to be one that no computer can take.
    with database.snapshot(db):
        return _of_workunits(db, settings, names, now, stopped)


def _of_workunits(
    db: sqlite3.Connection, settings: Settings, names: Iterable[str], now: float, stopped: str
) -> dict[str, Reason]:
    situation, reasons = _situation(db, settings, now, stopped), dict[str, Reason]()
    with_work = cache(partial(programs.with_work, db, now=now, fits=partial(_fits, db, now=now)))
    streaks_of = cache(partial(streaks.of_kills, db))
    next_idle = db.execute(_NEXT_IDLE, {"since": active_since(settings, now), "now": now}).fetchone()
    for name in names:
        row = db.execute(f"{_WORKUNIT} AND canonical IS NULL AND error_mask = 0", (name,)).fetchone()
        if row is not None:
            for_runtime = _for_runtime(db, situation, jobs.read(row["job"]).runtime)
            job = _with_turn(db, _job(db, settings, row, now), row["id"], with_work, now)
            job = _with_killer(db, job, row["id"], streaks_of)
            if jobs.read(row["job"]).shared_disk:
                job = _with_shared_disk(db, job, row["id"], active_since(settings, now))
            if next_idle and next_idle["last_rpc"] < row["created"]:  # otherwise it has declined the job
                job = dataclasses.replace(job, next_request=next_idle["due"])
            reasons[name] = waiting_causes.of_job(for_runtime, job, now)
        elif stopped or db.execute(_WORKUNIT, (name,)).fetchone() is None:
            reasons[name] = waiting_causes.of_job(situation, None, now)
    return reasons


def _situation(db: sqlite3.Connection, settings: Settings, now: float, stopped: str) -> Situation:
    return Situation(
        stopped,
        versions=_platforms(db),
        computers=app_versions.computers(db, now),
        last_request=hosts.last_request(db),
        have_all_left=hosts.have_all_left(db, active_since(settings, now)),
        are_all_banned=bool(db.execute(_ARE_ALL_BANNED, (active_since(settings, now),)).fetchone()[0]),
        silence=pauses.silence(settings.next_rpc_delay),
        next_try=hosts.next_try(db, settings, now - DAY),
        url=settings.url,
        builds=() if stopped else builds.unfinished(db),
        packaging=partial(packaging.command, db, database.layout_of(db), settings),
        suspended=attendance.all_paused_since(db, active_since(settings, now), now),
        buildable=partial(owners_builds.buildable, db, database.layout_of(db)),
    )


def _platforms(db: sqlite3.Connection, runtime: str | None = None) -> list[str]:
    """Return the platforms that have app versions with this runtime, or with any."""
    platforms = [row["platform"] for row in db.execute("SELECT DISTINCT platform FROM app_version")]
    return [names.platform_of(each) for each in platforms if runtime in (None, names.runtime_of(each))]


def _for_runtime(db: sqlite3.Connection, situation: Situation, runtime: str) -> Situation:
    """Return the situation of jobs with this runtime; "" for a Python."""
    versions = _platforms(db, runtime)
    if runtime:  # the server only builds app versions with a Python
        situation = dataclasses.replace(situation, builds=(), runtime=runtime if situation.builds else "")
    if len(versions) == len(situation.versions):
        return situation
    return dataclasses.replace(situation, versions=versions, runtime=runtime or waiting_causes.NATIVE)


def _job(db: sqlite3.Connection, settings: Settings, workunit: sqlite3.Row, now: float) -> JobFacts:
    rows = db.execute(_RESULTS, {"workunit": workunit["id"], "now": now}).fetchall()
    successes = sum(row["outcome"] == Outcome.SUCCESS and row["validity"] != Validity.INVALID for row in rows)
    holders = [_holder(db, row, now) for row in rows if row["state"] == State.IN_PROGRESS]
    time_limit = workunit["delay_bound"] if successes else settings.retry_patience
    unsent = [row["created"] + time_limit for row in rows if row["state"] == State.UNSENT]
    return JobFacts(
        holders,
        successes,
        workunit["min_quorum"],
        errors=sum(row["outcome"] in _ERRORS for row in rows),
        is_untried=not deadlines.is_tried_by_all(db, settings, workunit["id"], now),
        is_per_account=settings.one_result_per_account,
        was_sent=any(row["host"] is not None for row in rows),
        cut_offs=_cut_offs(rows, workunit["delivered"]),
        whole_calls=1 if workunit["delivered"] else workunit["calls"],
        exceeded_memory=memory_kills.exceeded(db, workunit["id"]),
        until=max(unsent, default=None),
        wrong_clocks=_wrong_clocks(rows),
        problem=next(
            (row["problem"] for row in reversed(rows) if row["outcome"] in _ERRORS and row["problem"]), ""
        ),
        unmet="" if holders else _unmet(db, jobs.read(workunit["job"], workunit["release"]), now),
        taker=None if holders or successes else _taker(db, settings, workunit["id"], rows, now),
    )


def _taker(
    db: sqlite3.Connection, settings: Settings, workunit: int, results: Sequence[sqlite3.Row], now: float
) -> Taker | None:
    """Return JobFacts.taker, given a workunit's rows of _RESULTS."""
    failed_on = {row["host"] for row in results if row["outcome"] in _ERRORS}
    if not failed_on:
        return None
    latest = None
    for host in deadlines.possible_takers(db, settings.one_result_per_account, workunit, now, DAY):
        if host in failed_on:
            continue
        taker = Taker(host, db.execute(_LAST_REQUEST, (host,)).fetchone()["last_rpc"])
        if taker.last_request >= active_since(settings, now):
            return taker
        if latest is None or taker.last_request > latest.last_request:
            latest = taker
    return latest


def _with_shared_disk(db: sqlite3.Connection, job: JobFacts, workunit: int, since: float) -> JobFacts:
    """Add what keeps a workunit with the option shared_disk from the computers that have asked since then."""
    unmet = job.unmet if job.holders or shared_disks.takers(db, workunit, since) else shared_disks.NEEDED
    refusal = shared_disks.last_refusal(db, workunit, since)
    return dataclasses.replace(job, unmet=unmet, has_shared_disk=True, refusal=refusal)


def _with_killer(
    db: sqlite3.Connection,
    job: JobFacts,
    workunit: int,
    streaks_of: Callable[[int], Collection[tuple[str, str]]],
) -> JobFacts:
    """Add the computer that kills a workunit among others; `streaks_of` is streaks.of_kills."""
    for kill in db.execute(_KILLS, (workunit,)).fetchall() if job.errors else ():
        if (kill["program"], kill["function"]) in streaks_of(kill["host"]):
            return dataclasses.replace(job, killer=kill["host"])
    return job


def _with_turn(
    db: sqlite3.Connection, job: JobFacts, workunit: int, with_work: Callable[[str], list[str]], now: float
) -> JobFacts:
    """Add what comes before a workunit in the queue; `with_work` is programs.with_work, for a queue."""
    result = None if job.holders else db.execute(_FIRST_UNSENT, (workunit,)).fetchone()
    if result is None:
        return job
    return dataclasses.replace(
        job,
        ahead=[
            label_of(name) or "(unnamed)" for name in with_work(result["card"]) if name != result["program"]
        ],
        has_more_urgent=programs.has_more_urgent(db, result),
        is_abandoned=any(program.is_abandoned for program in programs.named(db, [result["program"]], now)),
    )


def _holder(db: sqlite3.Connection, result: sqlite3.Row, now: float) -> Holder:
    last_request = result["last_rpc"] or result["sent"]
    is_silent = now - last_request > attendance.patience(result["period"] or 0)
    if result["due"] is not None:  # the worker of a guest speaks for itself
        # Only the server knows whether a crowd has stretched its pause.
        is_silent = now - result["due"] > SILENCE and result["stalled"] is not None
    is_displaced = result["stalled"] is not None and not result["stay"]
    request = last_requests.find(db, result["host"]) if is_displaced else None
    return Holder(
        computer=result["host"],
        deadline=result["deadline"],
        last_request=last_request,
        suspended=result["suspended"] or result["guest_suspended"],
        stage=Stage(result["stage"]),
        progress=result["progress"] or 0.0,
        postponed=result["postponed"] or "",
        paused=result["paused_since"],
        is_silent=is_silent,
        is_displaced=is_displaced,
        has_other_projects=request is not None and request.has_other_projects,
        is_pausing=bool(result["is_pausing"]),
        is_copy=result["role"] == Role.COPY.value,
        undelivered=undelivered.of_result(db, result["id"], now),
        shortfall=_shortfall(db, result, now),
    )


def _shortfall(db: sqlite3.Connection, result: sqlite3.Row, now: float) -> Shortfall | None:
    """Return the two times if a result's batch job had too little left for it; otherwise None."""
    if result["allocation_end"] is None:
        return None
    call = db.execute(_CALL, (result["workunit"],)).fetchone()
    function = Function(result["program"], call["function"], bool(result["card"]))
    predictor = Predictor(db, Serving(now, now), now)
    needed = predictor.call_seconds(predictor.computer(result["host"]), function, call)
    left = max(0.0, result["allocation_end"] - result["sent"])
    return Shortfall(needed, left) if needed > left else None


def _unmet(db: sqlite3.Connection, workunit: jobs.Workunit, now: float) -> str:
    """Return what a workunit needs and no known computer has; "" if one has it."""
    return _unmet_app_version(db, workunit, now) or workload.unmet(
        db, workunit, now - app_versions.KNOWN_SECONDS
    )


def _unmet_app_version(db: sqlite3.Connection, workunit: jobs.Workunit, now: float) -> str:
    """Return the release or the platforms that a workunit needs, if no known computer has them; or ""."""
    if workunit.release > releases.CURRENT:
        return f"a server of {workunit.release.title} or later"
    versions = app_versions.all_versions(db)
    if not workunit.platforms and all(version.release >= workunit.release for version in versions):
        return ""
    computers = [app_versions.for_computer(versions, each) for each in app_versions.computers(db, now)]
    if not computers or any(app_versions.for_workunit(own, workunit) for own in computers):
        return ""
    of_any_release = dataclasses.replace(workunit, release=UNNAMED)
    if any(app_versions.for_workunit(own, of_any_release) for own in computers):
        remedy = "the project's status says how to get one"
        return f"an app version of {workunit.release.title} or later; {remedy}"
    if any(file.platforms for file in workunit.inputs):
        return f"{' or '.join(workunit.platforms)}, for which its packages were prepared"
    return f"a {platform_names.in_words(workunit.platforms)} computer" if workunit.platforms else ""


def _fits(db: sqlite3.Connection, row: sqlite3.Row, now: float) -> bool:
    """Return whether a known computer has what a workunit needs, given its columns `job` and `release`."""
    return not _unmet(db, jobs.read(row["job"], row["release"]), now)


def _cut_offs(results: Sequence[sqlite3.Row], delivered: int) -> list[float]:
    """Return JobFacts.cut_offs. Those before the job's last progress do not count."""
    in_vain = [row for row in results if row["first_call"] == delivered]
    return [row["worked"] for row in in_vain if row["cause"] == Cause.LEFT.value]


def _wrong_clocks(results: Sequence[sqlite3.Row]) -> list[int]:
    """Return the computers that reported a missed deadline before that deadline."""
    return [
        row["host"]
        for row in results
        if row["exit_status"] == UNSTARTED_LATE and row["received"] < row["deadline"]
    ]
