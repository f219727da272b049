"""The tables and triggers of the account of processors' time, which processor_time.py explains.

Like each addition in schema.py, it never changes once it was released.
"""

from __future__ import annotations

from pymw.boinc.protocol.statuses import Outcome, State, Validity

DAY = 86_400
_OVER = f"{State.OVER:d}"


def _is_used(row: str) -> str:
    refused = f"{Validity.INVALID:d}, {Validity.NO_CHECK:d}"
    return f"({row}.outcome = {Outcome.SUCCESS:d} AND {row}.validity NOT IN ({refused}))"


def _share(row: str) -> dict[str, str]:
    """Return the SQL for what a result adds to each column of the account: nothing until it is over."""
    known = f"({row}.in_calls + {row}.starting + {row}.lost)"
    width, is_used = f"({row}.state = {_OVER}) * {row}.width", _is_used(row)
    return {
        "calls": f"{width} * {is_used} * {row}.in_calls",
        "starting": f"{width} * {is_used} * {row}.starting",
        "transferring": f"{width} * {is_used} * ({row}.held - {known})",
        "discarded": f"{width} * CASE WHEN {is_used} THEN {row}.lost ELSE max({row}.held, {known}) END",
        "attempts": f"({row}.state = {_OVER})",
    }


def _add(row: str, amounts: dict[str, str]) -> str:
    """Return the statements that add to the rows of a result's program and of its computer."""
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


_CHANGE = {column: f"{new} - {_share('OLD')[column]}" for column, new in _share("NEW").items()}
ADDITION = f"""
ALTER TABLE host ADD COLUMN accounted REAL;
ALTER TABLE host ADD COLUMN idle REAL NOT NULL DEFAULT 0;
ALTER TABLE result ADD COLUMN held REAL NOT NULL DEFAULT 0;
ALTER TABLE result ADD COLUMN held_until REAL;
ALTER TABLE result ADD COLUMN in_calls REAL NOT NULL DEFAULT 0;
ALTER TABLE result ADD COLUMN starting REAL NOT NULL DEFAULT 0;
ALTER TABLE result ADD COLUMN lost REAL NOT NULL DEFAULT 0;
CREATE INDEX result_unreported ON result (host, held_until)
WHERE state = {_OVER} AND received IS NULL AND held > 0;
CREATE TABLE time_account (
    host INTEGER NOT NULL, day INTEGER NOT NULL, program TEXT NOT NULL, began REAL NOT NULL,
    updated REAL NOT NULL, calls REAL NOT NULL DEFAULT 0, starting REAL NOT NULL DEFAULT 0,
    transferring REAL NOT NULL DEFAULT 0, waiting REAL NOT NULL DEFAULT 0, discarded REAL NOT NULL DEFAULT 0,
    attempts INTEGER NOT NULL DEFAULT 0, PRIMARY KEY (host, day, program)
) WITHOUT ROWID;
CREATE TRIGGER time_of_result AFTER UPDATE OF state, outcome, validity, in_calls ON result
WHEN NEW.state = {_OVER} AND NEW.sent IS NOT NULL AND NEW.host IS NOT NULL AND (
    OLD.state != {_OVER} OR {_is_used("OLD")} != {_is_used("NEW")}
    OR (OLD.in_calls, OLD.starting, OLD.lost) != (NEW.in_calls, NEW.starting, NEW.lost)
) BEGIN{_add("NEW", _CHANGE)}
END;
CREATE TRIGGER time_of_removed AFTER DELETE ON result
WHEN OLD.state != {_OVER} AND OLD.held > 0 BEGIN{_add("OLD", {"discarded": "OLD.width * OLD.held"})}
END;
"""
