"""The life of a workunit: what to do after each report and deadline, and its credit.

    results made ──sent──► in progress ──┬─ success ─► enough that agree ─► canonical result
                                         ├─ error ───► another result elsewhere, or too many: failed
                                         └─ no reply ► another result elsewhere

`decide` is BOINC's transitioner and validator as one function, without any database. It looks at a workunit
and all its results and returns the next steps. It is called after each event and is idempotent, so repeated
and late events do no harm. The other functions carry out its decisions in the database: call each of them in
a transaction.

A result may also be moved to another computer, or get a copy there (scheduling/last_tasks.py). Neither uses
up an attempt. When the workunit has succeeded, its other copies are stopped.
"""

from __future__ import annotations

import json
import sqlite3
from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field, replace
from enum import Enum

from pymw.boinc.protocol import jobs
from pymw.boinc.protocol.exit_statuses import Fault
from pymw.boinc.protocol.statuses import ErrorMask, Outcome, State, Validity

from pymw_server.embedded.records.attendance import IS_COMPUTING
from pymw_server.embedded.records.schema import ACTIVE, LEAST_QUOTA
from pymw_server.embedded.validation.causes import IS_KILL, Cause

PER_OPERATION = 200 / (86_400 * 1e9)
LIMIT = 1e6  # for one result
# Up to this many computers that were unfit for a workunit do not count towards its max_total_results. Without
# a limit, a program that loads nowhere would visit every computer of a large project.
UNFIT_EXCUSED = 100
_CLAIMS = """
SELECT result.id, result.host, result.account, result.credit, result.elapsed, host.fpops,
    result.received - result.sent AS away
FROM result JOIN host ON host.id = result.host WHERE result.id IN ({})"""
# Unless a result is a guest, its `worked` is from the client's last request.
_CLAIM_OF_PARTS = """
SELECT result.id, result.host, result.account, result.credit, host.fpops, :now - result.sent AS away,
    worked + (stay = '') * (:now - max(abs(last_rpc), result.sent)) AS elapsed
FROM result JOIN host ON host.id = result.host WHERE result.id = :result"""
# A job of several calls is not repeated after a crash: its program sends the other calls out again at once.
_WORKUNIT = """
SELECT name, target_nresults, min_quorum, max_total_results, error_mask, canonical,
    CASE WHEN calls > 1 THEN 0 ELSE max_error_results END AS max_error_results
FROM workunit WHERE id = ?"""
_RESULTS = f"""
SELECT id, state, outcome, validity, fault, digest, role, cause, problem != '' AS has_raised,
    id IN (SELECT result FROM comparison) AS is_compared, delivered_work IS NOT NULL AS has_delivered,
    state = {State.IN_PROGRESS:d} AND {ACTIVE}
        AND (SELECT {IS_COMPUTING} FROM host WHERE host.id = result.host) AS is_running
FROM result WHERE workunit = :workunit ORDER BY id"""
_STOP = f"""
UPDATE result SET state = {State.OVER:d}, outcome = {Outcome.DIDNT_NEED:d}
WHERE id = ? AND state != {State.OVER:d}"""
_THESE = "IN (SELECT value FROM json_each(?))"
_OPEN = f"SELECT id FROM workunit WHERE id {_THESE} AND error_mask = 0 AND canonical IS NULL"
_NOT_NEEDED = f"""
UPDATE result SET state = {State.OVER:d}, outcome = {Outcome.DIDNT_NEED:d}
WHERE workunit {_THESE} AND state = {State.UNSENT:d}"""
_NEW = """
INSERT INTO result (workunit, name, retry, created, state, nonce) VALUES (?, ?, ?, ?, ?, ?)"""
_FORGIVE = """
UPDATE host SET errors = 0, failures = 0
WHERE id = (SELECT host FROM result WHERE id = ?) AND errors + failures > 0"""
_ORIGINAL = """
SELECT result.workunit, result.role, workunit.name,
    (SELECT count(*) FROM result WHERE workunit = workunit.id) AS results
FROM result JOIN workunit ON workunit.id = result.workunit WHERE result.id = ?"""


class Role(Enum):
    """The values of the column result.role."""

    ATTEMPT = ""
    COPY = "copy"  # it runs beside another result, which was expected to end much later
    MOVED = "moved"  # it was taken from its computer, and another result has its place


@dataclass(frozen=True, slots=True)
class ResultFacts:
    """The facts about a result that `decide` needs.

    Attributes:
        id: Higher for later results.
        digest: The hash of its validated outputs, equal for results that agree; None without outputs.
        has_raised: Whether its output is an exception or a time-out, which for BOINC is a success.
        is_running: Whether a computer is computing it now.
        is_unstarted: Whether it failed because its computer's installation was damaged.
        has_delivered: Whether it has brought new calls in parts. Then it uses up no attempt.
    """

    id: int
    state: State
    outcome: Outcome = Outcome.NONE
    validity: Validity = Validity.INIT
    fault: Fault = Fault.NONE
    digest: bytes | None = None
    role: Role = Role.ATTEMPT
    has_raised: bool = False
    is_running: bool = False
    is_unstarted: bool = False
    has_delivered: bool = False


@dataclass(frozen=True, slots=True)
class WorkunitFacts:
    """The facts about a workunit that `decide` needs. The limits are those of jobs.Workunit.

    Attributes:
        canonical: The id of the canonical result.
        error_mask: Why it has failed.
    """

    target_nresults: int = 1
    min_quorum: int = 1
    max_error_results: int = 2
    max_total_results: int = 10
    error_mask: ErrorMask = ErrorMask.NONE
    canonical: int | None = None

    @property
    def over(self) -> bool:
        """Whether it has succeeded or failed."""
        return self.canonical is not None or self.error_mask != ErrorMask.NONE


@dataclass(slots=True)
class Decision:
    """The next steps for a workunit.

    Attributes:
        create: The number of new results.
        error_mask: Why it fails now.
        canonical: The id of the result with which it succeeds now.
        validity: New verdicts, by result.
        not_needed: Unsent results to drop, and copies to stop.
    """

    create: int = 0
    error_mask: ErrorMask = ErrorMask.NONE
    canonical: int | None = None
    validity: dict[int, Validity] = field(default_factory=dict)
    not_needed: list[int] = field(default_factory=list)

    def judged(self, validity: Validity) -> list[int]:
        """Return the results that have got this validity."""
        return [each for each, known in self.validity.items() if known == validity]


def decide(workunit: WorkunitFacts, results: Sequence[ResultFacts]) -> Decision:
    """Return the next steps for a workunit."""
    if workunit.over:
        return _after_the_end(workunit, results)
    decision = Decision()
    successes = [each for each in results if _counts(each)]
    has_copy = any(each.role is Role.COPY for each in results)
    if has_copy:  # a value beats an exception
        successes.sort(key=lambda each: each.has_raised)
    agreeing = _largest_group(successes)
    # One copy may fail for a reason of its own computer, such as a time limit. Then the other one decides.
    may_be_saved = has_copy and any(each.is_running for each in results)
    errors = sum(each.fault == Fault.TASK for each in results) - has_copy
    if len(agreeing) >= workunit.min_quorum:
        if may_be_saved and agreeing[0].has_raised and len(agreeing) == workunit.min_quorum:
            return decision
        decision.canonical = agreeing[0].id
    elif errors > workunit.max_error_results:
        if may_be_saved:
            return decision
        decision.error_mask = ErrorMask.TOO_MANY_ERRORS
    else:
        _ask_for_more(workunit, results, len(successes), len(agreeing), decision)
    _add_verdicts(workunit, results, successes, decision)
    return decision


def _add_verdicts(
    workunit: WorkunitFacts,
    results: Sequence[ResultFacts],
    successes: Sequence[ResultFacts],
    decision: Decision,
) -> None:
    """Judge the results if the workunit ends now, or if there are enough of them but they disagree."""
    if decision.canonical is not None or decision.error_mask:
        ended = replace(workunit, error_mask=decision.error_mask, canonical=decision.canonical)
        after = _after_the_end(ended, results)
        decision.validity, decision.not_needed = after.validity, after.not_needed
    elif len(successes) >= workunit.min_quorum:
        unsure = [each.id for each in successes if each.validity != Validity.INCONCLUSIVE]
        decision.validity = dict.fromkeys(unsure, Validity.INCONCLUSIVE)


def _ask_for_more(
    workunit: WorkunitFacts, results: Sequence[ResultFacts], successes: int, agreeing: int, decision: Decision
) -> None:
    """Make enough results to complete the quorum; if that would be too many, the workunit has failed."""
    pending = sum(each.state != State.OVER for each in results)
    wanted = workunit.target_nresults - successes
    if successes >= workunit.min_quorum:  # they do not agree: more of the same kind may decide it
        wanted = workunit.min_quorum - agreeing
    needed = max(0, wanted - pending)
    excused = min(UNFIT_EXCUSED, sum(each.fault == Fault.UNFIT or each.is_unstarted for each in results))
    excused += sum(each.role is not Role.ATTEMPT or each.has_delivered for each in results)
    allowed = workunit.max_total_results + excused - len(results)
    if needed > 0 and allowed <= 0:
        # Those under way, or late, may still complete it.
        if pending + agreeing < workunit.min_quorum or pending == 0:
            decision.error_mask = ErrorMask.TOO_MANY_TOTAL
            if successes >= workunit.min_quorum:
                decision.error_mask |= ErrorMask.TOO_MANY_SUCCESSES
        return
    decision.create = min(needed, allowed)


def _after_the_end(workunit: WorkunitFacts, results: Sequence[ResultFacts]) -> Decision:
    """Return the last steps after its end: judge the results that have come, drop the needless ones."""
    decision = Decision()
    digests = {each.id: each.digest for each in results}
    # Replicas that the program has asked for may finish, and earn their credit.
    has_race = workunit.canonical is not None and any(each.role is not Role.ATTEMPT for each in results)
    for each in results:
        if each.state == State.UNSENT or (has_race and each.state == State.IN_PROGRESS):
            decision.not_needed.append(each.id)
        elif _counts(each) and workunit.canonical is None:
            decision.validity[each.id] = Validity.NO_CHECK
        elif _counts(each) and workunit.canonical is not None:
            same = each.digest == digests.get(workunit.canonical)
            # Without a quorum, the task need not return the same twice: neither computer is wrong.
            different = Validity.NO_CHECK if has_race and workunit.min_quorum == 1 else Validity.INVALID
            decision.validity[each.id] = Validity.VALID if same else different
    return decision


def _counts(result: ResultFacts) -> bool:
    """Return whether a result is a success without a final verdict."""
    undecided = result.validity in (Validity.INIT, Validity.INCONCLUSIVE)
    return result.outcome == Outcome.SUCCESS and undecided


def _largest_group(successes: Sequence[ResultFacts]) -> list[ResultFacts]:
    """Return the largest group of results that agree; of equally large ones, the earliest."""
    if not successes:
        return []
    sizes = Counter(each.digest for each in successes)
    most, _ = sizes.most_common(1)[0]  # of equals, the first met
    return [each for each in successes if each.digest == most]


# Credit: 200 for a day of a processor that does 1e9 floating-point operations a second.
#
# A result claims its run time times the speed that its computer measured. The run time is at most the time
# since the result was sent. Results that agree all get the lowest of their claims.


def grant(db: sqlite3.Connection, valid: Sequence[int], canonical: int) -> None:
    """Give credit to results that have become valid."""
    if not valid:
        return
    results = {*valid, canonical}
    rows = db.execute(_CLAIMS.format(",".join("?" * len(results))), tuple(results)).fetchall()
    # Late results get what the canonical result has got already.
    amount = min([LIMIT, *(_claim(row) if row["id"] in valid else row["credit"] for row in rows)])
    for row in rows:
        if row["id"] in valid:
            _raise_credit(db, row, amount)


def grant_for_parts(db: sqlite3.Connection, result: int, now: float) -> None:
    """Give a running result the credit for the calls that it has delivered: it may never be reported."""
    row = db.execute(_CLAIM_OF_PARTS, {"now": now, "result": result}).fetchone()
    if row is not None:
        _raise_credit(db, row, min(LIMIT, _claim(row)))


def _raise_credit(db: sqlite3.Connection, row: sqlite3.Row, amount: float) -> None:
    """Give a result, its computer and its account what the result lacks of this amount."""
    more = amount - row["credit"]
    if more > 0:
        db.execute("UPDATE result SET credit = ? WHERE id = ?", (amount, row["id"]))
        db.execute("UPDATE host SET credit = credit + ? WHERE id = ?", (more, row["host"]))
        db.execute("UPDATE account SET credit = credit + ? WHERE id = ?", (more, row["account"]))


def _claim(row: sqlite3.Row) -> float:
    seconds = max(0.0, min(row["elapsed"], row["away"]))
    return float(seconds * row["fpops"] * PER_OPERATION)


def settle(db: sqlite3.Connection, workunit: int, now: float) -> None:
    """Take a workunit's next steps after something happened to it. Doing it twice is harmless."""
    row = db.execute(_WORKUNIT, (workunit,)).fetchone()
    results = [_facts(row) for row in db.execute(_RESULTS, {"workunit": workunit, "now": now})]
    facts = WorkunitFacts(
        target_nresults=row["target_nresults"],
        min_quorum=row["min_quorum"],
        max_error_results=row["max_error_results"],
        max_total_results=row["max_total_results"],
        error_mask=ErrorMask(row["error_mask"]),
        canonical=row["canonical"],
    )
    decision = decide(facts, results)
    _judge(db, decision, now)
    if decision.create:
        make_results(db, workunit, row["name"], len(results), decision.create, row["target_nresults"], now)
    if decision.canonical is not None:
        db.execute("UPDATE workunit SET canonical = ? WHERE id = ?", (decision.canonical, workunit))
        if any(result.fault in (Fault.TASK, Fault.UNFIT) for result in results):
            _count_task_errors(db, workunit, now)
    elif decision.error_mask:
        db.execute("UPDATE workunit SET error_mask = ? WHERE id = ?", (int(decision.error_mask), workunit))
    if decision.canonical is not None or decision.error_mask:
        db.execute("INSERT OR IGNORE INTO finished (workunit) VALUES (?)", (workunit,))
    canonical = decision.canonical if decision.canonical is not None else facts.canonical
    if canonical is not None:
        grant(db, decision.judged(Validity.VALID), canonical)


def give_up(db: sqlite3.Connection, result: sqlite3.Row, outcome: Outcome, now: float) -> None:
    """End a result in progress that will not be reported, given its `id` and `workunit`."""
    db.execute("UPDATE result SET state = ?, outcome = ? WHERE id = ?", (State.OVER, outcome, result["id"]))
    settle(db, result["workunit"], now)


def take_back(db: sqlite3.Connection, result: int, now: float) -> None:
    """Return a result in progress to the head of the queue, for any computer. It counts as no attempt."""
    if _withdraw(db, result):
        settle(db, db.execute(_ORIGINAL, (result,)).fetchone()["workunit"], now)


def make_substitute(db: sqlite3.Connection, original: int, is_move: bool, now: float) -> sqlite3.Row:
    """Create an unsent result in place of one in progress, or as its copy; return its id, name and nonce."""
    row = db.execute(_ORIGINAL, (original,)).fetchone()
    if is_move:
        _withdraw(db, original)
    make_results(db, row["workunit"], row["name"], row["results"], 1, 0, now)
    name = f"{row['name']}_{row['results']}"
    db.execute(
        "UPDATE result SET role = ? WHERE name = ?", (row["role"] if is_move else Role.COPY.value, name)
    )
    query = "SELECT id, name, nonce FROM result WHERE name = ?"
    substitute: sqlite3.Row = db.execute(query, (name,)).fetchone()
    return substitute


def _withdraw(db: sqlite3.Connection, result: int) -> bool:
    """Take a result from its computer; return whether it was in progress."""
    if not db.execute(_STOP, (result,)).rowcount:
        return False
    db.execute("UPDATE result SET role = ? WHERE id = ?", (Role.MOVED.value, result))
    return True


def make_results(
    db: sqlite3.Connection, workunit: int, name: str, first: int, count: int, target: int, now: float
) -> None:
    """Create `count` unsent results, numbered from `first`. Those beyond `target` count as retries."""
    rows = [
        (workunit, f"{name}_{number}", number >= target, now, State.UNSENT, jobs.new_nonce())
        for number in range(first, first + count)
    ]
    db.executemany(_NEW, rows)


def fail(db: sqlite3.Connection, workunits: Iterable[int], mask: ErrorMask) -> int:
    """Fail those of the workunits that have not ended; return how many. Clients abort what they have."""
    open_ = [row["id"] for row in db.execute(_OPEN, (json.dumps(list(workunits)),))]
    these = json.dumps(open_)
    if open_:
        db.execute(f"UPDATE workunit SET error_mask = ? WHERE id {_THESE}", (int(mask), these))
        db.execute(_NOT_NEEDED, (these,))
        db.execute("INSERT OR IGNORE INTO finished (workunit) SELECT value FROM json_each(?)", (these,))
    return len(open_)


def _facts(row: sqlite3.Row) -> ResultFacts:
    if row["is_compared"]:  # it is not known yet whether it is valid
        return ResultFacts(row["id"], State.IN_PROGRESS, role=Role(row["role"]))
    return ResultFacts(
        row["id"],
        State(row["state"]),
        Outcome(row["outcome"]),
        Validity(row["validity"]),
        Fault(row["fault"]),
        row["digest"],
        Role(row["role"]),
        bool(row["has_raised"]),
        bool(row["is_running"]),
        row["cause"] == Cause.INSTALLATION.value,
        bool(row["has_delivered"]),
    )


def _judge(db: sqlite3.Connection, decision: Decision, now: float) -> None:
    for result, validity in decision.validity.items():
        db.execute("UPDATE result SET validity = ? WHERE id = ?", (validity, result))
    for result in decision.not_needed:
        db.execute(_STOP, (result,))
    # Only valid results make up for errors: a computer that invents results reports successes too.
    for result in decision.judged(Validity.VALID):
        db.execute(_FORGIVE, (result,))
    if invalid := decision.judged(Validity.INVALID):
        marks = ",".join("?" * len(invalid))
        hosts = db.execute(f"SELECT host FROM result WHERE id IN ({marks})", invalid).fetchall()
        count_errors(db, [row["host"] for row in hosts], now)


def _count_task_errors(db: sqlite3.Connection, workunit: int, now: float) -> None:
    """Count the failures of a task against their computers, now that another computer has done it."""
    query = f"SELECT host FROM result WHERE workunit = ? AND fault IN (?, ?) AND NOT {IS_KILL}"
    rows = db.execute(query, (workunit, Fault.TASK, Fault.UNFIT)).fetchall()
    count_errors(db, [row["host"] for row in rows], now)


def count_errors(db: sqlite3.Connection, hosts: Iterable[int], now: float) -> None:
    """Count an error for each of these computers, and halve their quotas."""
    db.executemany(
        "UPDATE host SET errors = errors + 1, last_error = ?, "
        f"quota = max(quota / 2, {LEAST_QUOTA}) WHERE id = ?",
        [(now, host) for host in hosts],
    )
