"""The triggers of a project's database, whose tables are in schema.py.

They keep counts and sums in the transaction that changes the counted rows, and remove what belongs to a row
that goes.
"""

from __future__ import annotations

from pymw.boinc.protocol.exit_statuses import ABORTED_BY_PROJECT, ABORTED_VIA_GUI
from pymw.boinc.protocol.statuses import ErrorMask, Validity

from pymw_server.embedded.records import earlier_releases
from pymw_server.embedded.records.schema import (
    DAY,
    ENDED_RUNS,
    HOUR,
    IN_PROGRESS,
    KEPT_MINUTES,
    OVER,
    SUCCESS,
    UNSENT,
    program_of,
)

NOW = "CAST(strftime('%s', 'now') AS REAL)"

# Conditions for a workunit, whose row takes the place of {0}.
HAS_VALUE = "({0}.canonical IS NOT NULL AND NOT {0}.raised)"
HAS_FAILED = "({0}.error_mask != 0 OR {0}.raised)"
IS_CANCELLED = f"({{0}}.error_mask & {ErrorMask.CANCELLED:d} != 0)"
HAS_FAILED_BY_ITSELF = f"({HAS_FAILED} AND NOT {IS_CANCELLED})"
# The same for a result that has come back. An aborted one is neither good nor bad.
IS_GOOD_OR_BAD = f"({{0}}.exit_status NOT IN ({ABORTED_BY_PROJECT}, {ABORTED_VIA_GUI}))"
IS_GOOD = f"({{0}}.{SUCCESS} AND {{0}}.problem = '')"
_IS_USED = f"({{0}}.{SUCCESS} AND {{0}}.validity NOT IN ({Validity.INVALID:d}, {Validity.NO_CHECK:d}))"
_IS_UNSENT, _IS_IN_PROGRESS = f"({{0}}.{UNSENT})", f"({{0}}.{IN_PROGRESS})"


def _change(condition: str) -> str:
    """Return the SQL that gives 1 if an update makes a condition true, -1 if it makes it false, or else 0."""
    return f"({condition.format('NEW')} - {condition.format('OLD')})"


def _of_function(row: str) -> str:
    return f"program = {program_of(row)} AND function = {row}.function"


_WORKUNITS = f"""
CREATE TRIGGER workunit_made AFTER INSERT ON workunit BEGIN
    UPDATE tally SET workunits = workunits + 1;
    INSERT INTO batch_tally (batch, tasks, done, failed, created, ended)
    VALUES (NEW.batch, 1, 0, 0, NEW.created, NEW.created)
    ON CONFLICT (batch) DO UPDATE SET tasks = tasks + 1;
    INSERT INTO function_tally
    VALUES ({program_of("NEW")}, NEW.function, NEW.batch, 1, NEW.calls, 0, 0, NEW.created, NEW.created, NULL)
    ON CONFLICT (program, function) DO UPDATE SET jobs = jobs + 1, tasks = tasks + NEW.calls;
END;

CREATE TRIGGER workunit_raised AFTER UPDATE OF canonical ON workunit
WHEN NOT NEW.raised AND (SELECT problem FROM result WHERE id = NEW.canonical) != '' BEGIN
    UPDATE workunit SET raised = 1 WHERE id = NEW.id;
END;

-- A result with values repeats the calls of its own parts.
CREATE TRIGGER parts_repeated AFTER UPDATE OF canonical ON workunit WHEN NEW.calls > 1 BEGIN
    DELETE FROM piece WHERE result = NEW.canonical
        AND first_call >= (SELECT first_call FROM result WHERE id = NEW.canonical AND problem = '');
END;

CREATE TRIGGER workunit_ended AFTER UPDATE OF canonical, raised, error_mask ON workunit BEGIN
    UPDATE tally SET succeeded = succeeded + {_change(HAS_VALUE)}, failed = failed + {_change(HAS_FAILED)};
    UPDATE batch_tally SET done = done + {_change(HAS_VALUE)}, failed = failed + {_change(HAS_FAILED)},
        ended = {NOW}
    WHERE batch = NEW.batch;
    UPDATE function_tally SET
        tasks = tasks - NEW.calls * {_change(IS_CANCELLED)},
        done = done + NEW.calls * {_change(HAS_VALUE)},
        failed = failed + NEW.calls * {_change(HAS_FAILED_BY_ITSELF)},
        ended = {NOW}
    WHERE {_of_function("NEW")};
END;

-- A function's calls remain counted until its last job is gone.
CREATE TRIGGER workunit_gone AFTER DELETE ON workunit BEGIN
    UPDATE tally SET workunits = workunits - 1, succeeded = succeeded - {HAS_VALUE.format("OLD")},
        failed = failed - {HAS_FAILED.format("OLD")};
    UPDATE batch_tally SET tasks = tasks - 1, done = done - {HAS_VALUE.format("OLD")},
        failed = failed - {HAS_FAILED.format("OLD")}
    WHERE batch = OLD.batch;
    DELETE FROM batch_tally WHERE batch = OLD.batch AND tasks = 0;
    UPDATE function_tally SET jobs = jobs - 1 WHERE {_of_function("OLD")};
    DELETE FROM function_tally WHERE {_of_function("OLD")} AND jobs = 0;
END;

CREATE TRIGGER batch_gone AFTER DELETE ON batch_tally BEGIN
    DELETE FROM batch_calls WHERE batch = OLD.batch;
END;

-- Its run times are kept under the name of its code bundle, as a first guess for later runs.
CREATE TRIGGER function_gone AFTER DELETE ON function_tally BEGIN
    INSERT INTO run_time
    SELECT '{ENDED_RUNS}', bundle, host, bundle, tasks, operations, variance, memory, day FROM run_time
    WHERE program = OLD.program AND function = OLD.function AND bundle != ''
    ON CONFLICT (program, function, host) DO UPDATE SET
        tasks = excluded.tasks, operations = excluded.operations, variance = excluded.variance,
        memory = max(memory, excluded.memory), day = excluded.day;
    DELETE FROM run_time WHERE program = OLD.program AND function = OLD.function;
    DELETE FROM function_time WHERE program = OLD.program AND function = OLD.function;
    DELETE FROM program
    WHERE name = OLD.program AND NOT EXISTS (SELECT 1 FROM function_tally WHERE program = OLD.program);
END;
"""

_GOOD_AND_BAD = f"{IS_GOOD.format('NEW')}, NOT {IS_GOOD.format('NEW')}"
_RESULTS = f"""
CREATE TRIGGER result_made AFTER INSERT ON result BEGIN
    UPDATE tally SET unsent = unsent + (NEW.{UNSENT}), in_progress = in_progress + (NEW.{IN_PROGRESS});
END;

-- Results for GPUs wait in a separate queue, so that neither kind hides the other.
CREATE TRIGGER result_queued AFTER INSERT ON result
WHEN EXISTS (SELECT 1 FROM workunit WHERE id = NEW.workunit) BEGIN
    UPDATE result SET (card, program, priority) = (
        SELECT CASE WHEN instr(job, '"gpu":') THEN '*' ELSE NEW.card END, {program_of("workunit")}, priority
        FROM workunit WHERE id = NEW.workunit)
    WHERE id = NEW.id;
    INSERT INTO program (name, lowest_priority) SELECT program, priority FROM result WHERE id = NEW.id
    ON CONFLICT (name) DO UPDATE SET
        overtaking = CASE WHEN excluded.lowest_priority != lowest_priority THEN NEW.id ELSE overtaking END,
        lowest_priority = min(lowest_priority, excluded.lowest_priority);
END;

CREATE TRIGGER result_moved AFTER UPDATE OF state ON result BEGIN
    UPDATE tally SET unsent = unsent + {_change(_IS_UNSENT)},
        in_progress = in_progress + {_change(_IS_IN_PROGRESS)};
    UPDATE program SET advance = advance + NEW.advance * {_change(_IS_IN_PROGRESS)}
    WHERE name = NEW.program AND NEW.advance > 0;
    DELETE FROM pause WHERE result = NEW.id;
END;

CREATE TRIGGER undelivered_over AFTER UPDATE OF state, nonce ON result BEGIN
    DELETE FROM undelivered WHERE result = NEW.id;
END;

CREATE TRIGGER result_received AFTER UPDATE OF received ON result
WHEN NEW.received IS NOT NULL AND OLD.received IS NULL AND {IS_GOOD_OR_BAD.format("NEW")} BEGIN
    INSERT INTO hourly VALUES (CAST(NEW.received / {HOUR} AS INTEGER), {_GOOD_AND_BAD})
    ON CONFLICT (hour) DO UPDATE SET good = good + excluded.good, bad = bad + excluded.bad;
    INSERT INTO minutely VALUES (CAST(NEW.received / 60 AS INTEGER), {_GOOD_AND_BAD})
    ON CONFLICT (minute) DO UPDATE SET good = good + excluded.good, bad = bad + excluded.bad;
    DELETE FROM minutely WHERE minute < NEW.received / 60 - {KEPT_MINUTES};
END;

CREATE TRIGGER result_gone AFTER DELETE ON result BEGIN
    UPDATE tally SET unsent = unsent - (OLD.{UNSENT}), in_progress = in_progress - (OLD.{IN_PROGRESS});
    UPDATE program SET advance = advance - OLD.advance WHERE name = OLD.program AND OLD.{IN_PROGRESS};
    DELETE FROM pause WHERE result = OLD.id;
    DELETE FROM undelivered WHERE result = OLD.id;
END;
"""

# A program is charged while its result runs, and the time in the report then replaces that charge.
_CHARGES = """
CREATE TRIGGER result_worked AFTER UPDATE OF worked ON result
WHEN NEW.worked > OLD.worked AND NEW.received IS NULL BEGIN
    UPDATE result SET charged = charged + width * (NEW.worked - OLD.worked) WHERE id = NEW.id;
END;

CREATE TRIGGER result_settled AFTER UPDATE OF received ON result
WHEN NEW.received IS NOT NULL AND OLD.received IS NULL AND NEW.sent IS NOT NULL BEGIN
    UPDATE result SET charged = width * max(0, min(elapsed, received - sent)) WHERE id = NEW.id;
END;

CREATE TRIGGER result_charged AFTER UPDATE OF charged ON result BEGIN
    UPDATE program SET used = used + NEW.charged - OLD.charged WHERE name = NEW.program;
END;
"""

_HOSTS = """
CREATE TRIGGER host_gone AFTER DELETE ON host BEGIN
    DELETE FROM host_file WHERE host = OLD.id;
    DELETE FROM stay WHERE host = OLD.id;
    DELETE FROM last_request WHERE host = OLD.id;
END;
"""


def _share(row: str) -> dict[str, str]:
    """Return the SQL for what a result adds to each column of time_account: nothing until it is over."""
    known = f"({row}.in_calls + {row}.starting + {row}.lost)"
    width, is_used = f"({row}.{OVER}) * {row}.width", _IS_USED.format(row)
    spent = f"max({row}.held, {known})"
    in_parts = f"min(coalesce({row}.delivered_work, 0), {spent})"
    return {
        "calls": f"{width} * CASE WHEN {is_used} THEN {row}.in_calls ELSE {in_parts} END",
        "starting": f"{width} * {is_used} * {row}.starting",
        "transferring": f"{width} * {is_used} * ({row}.held - {known})",
        "discarded": f"{width} * CASE WHEN {is_used} THEN {row}.lost ELSE {spent} - {in_parts} END",
        "attempts": f"({row}.{OVER})",
    }


def _add_time(row: str, amounts: dict[str, str]) -> str:
    """Return the statements that add to the time accounts of a result's program and of its computer."""
    now = f"coalesce((SELECT accounted FROM host WHERE id = {row}.host), {row}.sent)"
    sums = ", ".join(f"{column} = {column} + excluded.{column}" for column in amounts)
    keys = (f"{row}.program, 0, 0", f"'', {row}.host, CAST({now} / {DAY} AS INTEGER)")
    return "".join(
        f"""
    INSERT INTO time_account (program, host, day, began, updated, {", ".join(amounts)})
    VALUES ({key}, {row}.sent, {now}, {", ".join(amounts.values())})
    ON CONFLICT (host, day, program) DO UPDATE SET updated = max(updated, excluded.updated), {sums};"""
        for key in keys
    )


_CHANGE_OF_SHARE = {column: f"{new} - {_share('OLD')[column]}" for column, new in _share("NEW").items()}
_TIME_ACCOUNT = f"""
CREATE TRIGGER time_of_result AFTER UPDATE OF state, outcome, validity, in_calls ON result
WHEN NEW.{OVER} AND NEW.sent IS NOT NULL AND NEW.host IS NOT NULL AND (
    NOT OLD.{OVER} OR {_change(_IS_USED)} != 0
    OR (OLD.in_calls, OLD.starting, OLD.lost) != (NEW.in_calls, NEW.starting, NEW.lost)
) BEGIN{_add_time("NEW", _CHANGE_OF_SHARE)}
END;

CREATE TRIGGER time_of_removed AFTER DELETE ON result
WHEN NOT OLD.{OVER} AND OLD.held > 0 BEGIN{_add_time("OLD", {"discarded": "OLD.width * OLD.held"})}
END;
"""

_RELEASES = "".join(f"{guard};" for guard in earlier_releases.GUARDS)

TRIGGERS = _WORKUNITS + _RESULTS + _CHARGES + _HOSTS + _TIME_ACCOUNT + _RELEASES
