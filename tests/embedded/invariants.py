"""What must hold in a project's database after every transaction, whatever computers and programs do."""

import sqlite3

from pymw.boinc.protocol.statuses import Outcome, State, Validity

_UNSENT, _IN_PROGRESS, _OVER = (
    f"state = {state:d}" for state in (State.UNSENT, State.IN_PROGRESS, State.OVER)
)
_VALID = f"validity = {Validity.VALID:d}"
_HAS_ENDED = "(canonical IS NOT NULL OR error_mask != 0)"
_ITS_RESULTS = "FROM result WHERE result.workunit = workunit.id"

# Each promise, with a query for the rows that break it.
_BREACHES = {
    "no computer has two attempts at a workunit; one that was moved, damaged or useful is none": """
        SELECT workunit, host FROM result WHERE host IS NOT NULL AND role != 'moved'
            AND cause NOT IN ('damaged', 'emptied') AND delivered_work IS NULL
        GROUP BY workunit, host HAVING count(*) > 1""",
    "a node with a script's computer has only one attempt at a workunit whose results must agree": """
        SELECT workunit, domain_name FROM result JOIN host ON host.id = result.host
        WHERE role != 'moved' AND cause NOT IN ('damaged', 'emptied') AND instr(cpid, 'pymw-')
            AND (SELECT min_quorum > 1 FROM workunit WHERE id = result.workunit)
        GROUP BY workunit, domain_name HAVING count(*) > 1""",
    "a computer that has left holds nothing": f"""
        SELECT id FROM host WHERE last_rpc < 0 AND id IN (
            SELECT host FROM result WHERE {_IN_PROGRESS} UNION SELECT host FROM stay
            UNION SELECT host FROM last_request UNION SELECT host FROM host_file)""",
    "a result that was cut off by leaving is no attempt": """
        SELECT name FROM result WHERE cause = 'left' AND role != 'moved'""",
    "a canonical result is one of a quorum of equal ones": f"""
        SELECT name FROM workunit WHERE canonical IS NOT NULL AND (
            error_mask != 0
            OR NOT EXISTS (SELECT 1 {_ITS_RESULTS} AND result.id = canonical AND {_VALID})
            OR (SELECT count(DISTINCT host) < min_quorum OR count(DISTINCT digest) != 1
                {_ITS_RESULTS} AND {_VALID}))""",
    "exactly the workunits that have ended are announced": f"""
        SELECT name FROM workunit WHERE {_HAS_ENDED} != (id IN (SELECT workunit FROM finished))""",
    "a workunit has no more attempts than it allows": f"""
        SELECT name FROM workunit
        WHERE max_total_results < (
            SELECT count(*) {_ITS_RESULTS} AND role = '' AND delivered_work IS NULL)""",
    "no attempt leaves out a call that the project lacks, and a call is left for the result": f"""
        SELECT name FROM workunit
        WHERE delivered >= calls OR EXISTS (SELECT 1 {_ITS_RESULTS} AND first_call > delivered)""",
    "a piece belongs to an attempt at a workunit without replicas": """
        SELECT id FROM piece WHERE NOT EXISTS (
            SELECT 1 FROM result JOIN workunit ON workunit.id = result.workunit
            WHERE result.id = piece.result AND workunit.id = piece.workunit AND target_nresults = 1)""",
    "an open workunit has an open result, and one that has ended has no unsent one": f"""
        SELECT name FROM workunit WHERE CASE WHEN {_HAS_ENDED}
            THEN EXISTS (SELECT 1 {_ITS_RESULTS} AND {_UNSENT})
            ELSE NOT EXISTS (SELECT 1 {_ITS_RESULTS} AND NOT {_OVER}) END""",
    "a result has an outcome when it is over, and only a success is judged": f"""
        SELECT name FROM result WHERE ({_OVER}) = (outcome = {Outcome.NONE:d})
            OR (outcome != {Outcome.SUCCESS:d} AND validity != {Validity.INIT:d})""",
    "a result in progress has a computer and a deadline": f"""
        SELECT name FROM result WHERE {_IN_PROGRESS}
            AND (deadline IS NULL OR NOT EXISTS (SELECT 1 FROM host WHERE id = result.host))""",
    "computers and accounts have the credit of their results": """
        SELECT credit FROM (SELECT total(credit) AS credit FROM result) AS earned
        WHERE abs(earned.credit - (SELECT total(credit) FROM host)) > 1e-6
            OR abs(earned.credit - (SELECT total(credit) FROM account)) > 1e-6""",
    "the tally counts what there is": f"""
        SELECT * FROM tally WHERE workunits != (SELECT count(*) FROM workunit)
            OR succeeded + failed != (SELECT count(*) FROM finished)
            OR unsent != (SELECT count(*) FROM result WHERE {_UNSENT})
            OR in_progress != (SELECT count(*) FROM result WHERE {_IN_PROGRESS})""",
    "a guest in progress is the guest of its stay": f"""
        SELECT name FROM result WHERE {_IN_PROGRESS} AND stay != ''
            AND NOT EXISTS (SELECT 1 FROM stay WHERE stay.name = result.stay AND guest = result.id)""",
    "only a stay that goes on has a guest, which was sent to it": """
        SELECT stay.name FROM stay LEFT JOIN result ON result.id = guest WHERE guest IS NOT NULL
            AND (began IS NULL OR ended IS NOT NULL OR result.stay != stay.name)""",
    "only one worker of a computer claims memory": """
        SELECT host FROM stay WHERE claim AND ended IS NULL GROUP BY host HAVING count(*) > 1""",
    "a stay has a computer, whose request is known": """
        SELECT name FROM stay WHERE host NOT IN (SELECT id FROM host)
            OR (ended IS NULL AND host NOT IN (SELECT host FROM last_request))""",
}

_MEMORY = """
SELECT total(memory * (guest IS NOT NULL)) + total(kept * (name != :name)),
    (SELECT lent_memory FROM host WHERE id = :host)
FROM stay WHERE host = :host AND began IS NOT NULL AND ended IS NULL"""


def check_new_guest(db: sqlite3.Connection, host: int, carrier: str) -> None:
    """Raise AssertionError unless a new guest fits beside all that its computer's other workers hold."""
    held, lent = db.execute(_MEMORY, {"host": host, "name": carrier}).fetchone()
    assert held <= lent or not lent, f"broken: workers hold {held:.0f} bytes of {lent:.0f}"


def check(db: sqlite3.Connection) -> None:
    """Raise AssertionError with the first promise that is broken."""
    for promise, query in _BREACHES.items():
        rows = db.execute(query).fetchall()
        assert not rows, f"broken: {promise}: {[tuple(row) for row in rows[:5]]}"
