"""The tables of a project's database, and what later releases have added to them.

A project that was made before an addition gets it when it is opened. So an addition never changes once it was
released: another one follows it.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Iterator

from pymw.boinc.protocol.exit_statuses import ABORTED_BY_PROJECT, ABORTED_VIA_GUI
from pymw.boinc.protocol.statuses import ErrorMask, Outcome, State

from pymw_server.embedded.records import time_schema

SCHEMA = 2
OLDEST = 1  # stores account keys as plain text: see database.upgrade
APPLICATION = 0x70796D70  # "pymp": PRAGMA application_id of a project
HOUR = 3600
KEPT_MINUTES = 480  # for which results are also counted by the minute
# Tasks a day, per processor: of a new computer, and the least after errors. Until its first result, a
# computer's reliability is unknown; each success doubles its quota.
LEAST_QUOTA = 24

ACCOUNT = """
CREATE TABLE account (
    id INTEGER PRIMARY KEY, email TEXT NOT NULL UNIQUE, name TEXT NOT NULL, password TEXT NOT NULL,
    created REAL NOT NULL, credit REAL NOT NULL DEFAULT 0
)"""
AUTHENTICATOR = """
CREATE TABLE authenticator (hash BLOB PRIMARY KEY, account INTEGER NOT NULL) WITHOUT ROWID"""
TABLES = f"""
BEGIN IMMEDIATE;
{ACCOUNT};
{AUTHENTICATOR};
CREATE TABLE host (
    id INTEGER PRIMARY KEY AUTOINCREMENT, account INTEGER NOT NULL, cpid TEXT NOT NULL,
    rpc_seqno INTEGER NOT NULL, created REAL NOT NULL, last_rpc REAL NOT NULL, domain_name TEXT NOT NULL,
    platform TEXT NOT NULL, os TEXT NOT NULL, client TEXT NOT NULL, ncpus INTEGER NOT NULL,
    fpops REAL NOT NULL, memory REAL NOT NULL, address TEXT NOT NULL,
    credit REAL NOT NULL DEFAULT 0, errors INTEGER NOT NULL DEFAULT 0, last_error REAL NOT NULL DEFAULT 0
);
CREATE INDEX host_identity ON host (account, cpid);
CREATE TABLE app_version (
    id INTEGER PRIMARY KEY, platform TEXT NOT NULL, version_num INTEGER NOT NULL,
    api_version TEXT NOT NULL, created REAL NOT NULL, UNIQUE (platform, version_num)
);
CREATE TABLE app_file (
    app_version INTEGER NOT NULL, position INTEGER NOT NULL, name TEXT NOT NULL, nbytes INTEGER NOT NULL,
    sha256 TEXT NOT NULL, signature TEXT NOT NULL, PRIMARY KEY (app_version, position)
) WITHOUT ROWID;
CREATE TABLE input_file (
    name TEXT PRIMARY KEY, nbytes INTEGER NOT NULL, md5 TEXT NOT NULL, created REAL NOT NULL
) WITHOUT ROWID;
CREATE TABLE input_use (
    file TEXT NOT NULL, workunit INTEGER NOT NULL, PRIMARY KEY (file, workunit)
) WITHOUT ROWID;
CREATE INDEX input_of_workunit ON input_use (workunit);
CREATE TABLE workunit (
    id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT NOT NULL UNIQUE, batch TEXT NOT NULL,
    content BLOB NOT NULL, job TEXT NOT NULL, created REAL NOT NULL,
    target_nresults INTEGER NOT NULL, min_quorum INTEGER NOT NULL, max_error_results INTEGER NOT NULL,
    max_total_results INTEGER NOT NULL, delay_bound REAL NOT NULL, memory_bound REAL NOT NULL,
    error_mask INTEGER NOT NULL DEFAULT 0, canonical INTEGER
);
CREATE INDEX workunit_batch ON workunit (batch);
CREATE INDEX workunit_failed ON workunit (id) WHERE error_mask != 0;
CREATE TABLE result (
    id INTEGER PRIMARY KEY AUTOINCREMENT, workunit INTEGER NOT NULL, name TEXT NOT NULL UNIQUE,
    retry INTEGER NOT NULL, created REAL NOT NULL, state INTEGER NOT NULL,
    outcome INTEGER NOT NULL DEFAULT 0, validity INTEGER NOT NULL DEFAULT 0, fault INTEGER NOT NULL DEFAULT 0,
    digest BLOB, host INTEGER, account INTEGER, app_version INTEGER, sent REAL, deadline REAL, received REAL,
    exit_status INTEGER, cpu REAL NOT NULL DEFAULT 0, elapsed REAL NOT NULL DEFAULT 0,
    credit REAL NOT NULL DEFAULT 0, stderr TEXT NOT NULL DEFAULT '', nonce INTEGER NOT NULL
);
CREATE INDEX result_workunit ON result (workunit);
CREATE INDEX result_unsent ON result (retry, id) WHERE state = 2;
CREATE INDEX result_deadline ON result (deadline) WHERE state = 4;
CREATE INDEX result_host ON result (host) WHERE state = 4;
CREATE TABLE finished (sequence INTEGER PRIMARY KEY AUTOINCREMENT, workunit INTEGER NOT NULL UNIQUE);
PRAGMA application_id = {APPLICATION};
PRAGMA user_version = {SCHEMA};
COMMIT;
"""

# Aborted results are neither good nor bad.
_COUNTED = f"exit_status NOT IN ({ABORTED_BY_PROJECT}, {ABORTED_VIA_GUI})"
_GOOD = f"outcome = {Outcome.SUCCESS:d}"
_UNSENT, _RUNNING = f"state = {State.UNSENT:d}", f"state = {State.IN_PROGRESS:d}"
_TALLIES = f"""
CREATE TABLE IF NOT EXISTS tally (
    workunits INTEGER NOT NULL, succeeded INTEGER NOT NULL, failed INTEGER NOT NULL,
    unsent INTEGER NOT NULL, in_progress INTEGER NOT NULL
);
CREATE TABLE IF NOT EXISTS hourly (hour INTEGER PRIMARY KEY, good INTEGER NOT NULL, bad INTEGER NOT NULL);
INSERT INTO tally SELECT * FROM (SELECT count(*), count(canonical), total(error_mask != 0),
    (SELECT count(*) FROM result WHERE {_UNSENT}), (SELECT count(*) FROM result WHERE {_RUNNING})
    FROM workunit) WHERE NOT EXISTS (SELECT 1 FROM tally);
INSERT OR REPLACE INTO hourly SELECT CAST(received / {HOUR} AS INTEGER), total({_GOOD}), total(NOT {_GOOD})
    FROM result WHERE received IS NOT NULL AND {_COUNTED} GROUP BY 1;
CREATE TRIGGER IF NOT EXISTS tally_workunit_made AFTER INSERT ON workunit BEGIN
    UPDATE tally SET workunits = workunits + 1;
END;
CREATE TRIGGER IF NOT EXISTS tally_workunit_ended AFTER UPDATE OF canonical, error_mask ON workunit BEGIN
    UPDATE tally SET
        succeeded = succeeded + (NEW.canonical IS NOT NULL) - (OLD.canonical IS NOT NULL),
        failed = failed + (NEW.error_mask != 0) - (OLD.error_mask != 0);
END;
CREATE TRIGGER IF NOT EXISTS tally_workunit_gone AFTER DELETE ON workunit BEGIN
    UPDATE tally SET workunits = workunits - 1, succeeded = succeeded - (OLD.canonical IS NOT NULL),
        failed = failed - (OLD.error_mask != 0);
END;
CREATE TRIGGER IF NOT EXISTS tally_result_made AFTER INSERT ON result BEGIN
    UPDATE tally SET unsent = unsent + (NEW.{_UNSENT}), in_progress = in_progress + (NEW.{_RUNNING});
END;
CREATE TRIGGER IF NOT EXISTS tally_result_moved AFTER UPDATE OF state ON result BEGIN
    UPDATE tally SET unsent = unsent + (NEW.{_UNSENT}) - (OLD.{_UNSENT}),
        in_progress = in_progress + (NEW.{_RUNNING}) - (OLD.{_RUNNING});
END;
CREATE TRIGGER IF NOT EXISTS tally_result_gone AFTER DELETE ON result BEGIN
    UPDATE tally SET unsent = unsent - (OLD.{_UNSENT}), in_progress = in_progress - (OLD.{_RUNNING});
END;
CREATE TRIGGER IF NOT EXISTS tally_result_received AFTER UPDATE OF received ON result
WHEN NEW.received IS NOT NULL AND OLD.received IS NULL AND NEW.{_COUNTED} BEGIN
    INSERT INTO hourly VALUES (CAST(NEW.received / {HOUR} AS INTEGER), NEW.{_GOOD}, NOT NEW.{_GOOD})
    ON CONFLICT (hour) DO UPDATE SET good = good + excluded.good, bad = bad + excluded.bad;
END;
CREATE INDEX IF NOT EXISTS workunit_failed ON workunit (id) WHERE error_mask != 0;
CREATE INDEX IF NOT EXISTS host_seen ON host (last_rpc, id, platform);
"""
# Everything in it follows from the workunits, except when the last of them ended: for that an older project
# begins with today.
_NOW = "CAST(strftime('%s', 'now') AS REAL)"
_BATCH_TALLIES = f"""
DROP TABLE IF EXISTS batch_tally;
DROP TRIGGER IF EXISTS batch_tally_made;
DROP TRIGGER IF EXISTS batch_tally_ended;
DROP TRIGGER IF EXISTS batch_tally_gone;
CREATE TABLE batch_tally (
    batch TEXT PRIMARY KEY, tasks INTEGER NOT NULL, done INTEGER NOT NULL, failed INTEGER NOT NULL,
    created REAL NOT NULL, ended REAL NOT NULL
) WITHOUT ROWID;
INSERT INTO batch_tally
    SELECT batch, count(*), count(canonical), total(error_mask != 0), min(created), {_NOW}
    FROM workunit GROUP BY batch;
CREATE TRIGGER batch_tally_made AFTER INSERT ON workunit BEGIN
    INSERT OR IGNORE INTO batch_tally VALUES (NEW.batch, 0, 0, 0, NEW.created, NEW.created);
    UPDATE batch_tally SET tasks = tasks + 1 WHERE batch = NEW.batch;
END;
CREATE TRIGGER batch_tally_ended AFTER UPDATE OF canonical, error_mask ON workunit BEGIN
    UPDATE batch_tally SET
        done = done + (NEW.canonical IS NOT NULL) - (OLD.canonical IS NOT NULL),
        failed = failed + (NEW.error_mask != 0) - (OLD.error_mask != 0),
        ended = {_NOW} WHERE batch = NEW.batch;
END;
CREATE TRIGGER batch_tally_gone AFTER DELETE ON workunit BEGIN
    UPDATE batch_tally SET tasks = tasks - 1, done = done - (OLD.canonical IS NOT NULL),
        failed = failed - (OLD.error_mask != 0) WHERE batch = OLD.batch;
    DELETE FROM batch_tally WHERE batch = OLD.batch AND tasks = 0;
END;
"""
_MESSAGES = """
CREATE TABLE IF NOT EXISTS message (
    id INTEGER PRIMARY KEY AUTOINCREMENT, workunit INTEGER NOT NULL, result INTEGER NOT NULL,
    progress REAL NOT NULL, records BLOB NOT NULL, stdout BLOB NOT NULL, stderr BLOB NOT NULL
);
CREATE INDEX IF NOT EXISTS message_result ON message (result);
CREATE INDEX IF NOT EXISTS message_workunit ON message (workunit);
CREATE TABLE IF NOT EXISTS suspension (result INTEGER PRIMARY KEY, since REAL NOT NULL);
CREATE TRIGGER IF NOT EXISTS suspension_over AFTER UPDATE OF state ON result BEGIN
    DELETE FROM suspension WHERE result = NEW.id;
END;
"""
_QUOTA = f"""
ALTER TABLE host ADD COLUMN quota REAL NOT NULL DEFAULT {LEAST_QUOTA};
ALTER TABLE host ADD COLUMN day INTEGER NOT NULL DEFAULT 0;
ALTER TABLE host ADD COLUMN sent_that_day INTEGER NOT NULL DEFAULT 0;
CREATE INDEX host_created ON host (account, created);
"""
# The indexes are for the front page: with many computers it would have to read them all.
_LENT = """
ALTER TABLE host ADD COLUMN processors INTEGER NOT NULL DEFAULT 0;
ALTER TABLE host ADD COLUMN lent_disk REAL NOT NULL DEFAULT 0;
ALTER TABLE host ADD COLUMN lent_memory REAL NOT NULL DEFAULT 0;
CREATE INDEX host_credit ON host (credit) WHERE credit > 0;
CREATE INDEX host_platform ON host (platform, last_rpc);
"""
_PROBLEMS = """
CREATE INDEX IF NOT EXISTS result_problem ON result (id) WHERE problem != '';
CREATE INDEX IF NOT EXISTS result_problem_of_host ON result (host, id) WHERE problem != '';
"""
# Results by the minute; and how far each program says it is, in calls, of which a workunit may have many.
_LIVE = f"""
CREATE TABLE IF NOT EXISTS minutely (minute INTEGER PRIMARY KEY, good INTEGER NOT NULL, bad INTEGER NOT NULL);
CREATE TABLE IF NOT EXISTS batch_calls (
    batch TEXT PRIMARY KEY, calls INTEGER NOT NULL, calls_ended INTEGER NOT NULL
) WITHOUT ROWID;
CREATE TRIGGER IF NOT EXISTS batch_calls_gone AFTER DELETE ON batch_tally BEGIN
    DELETE FROM batch_calls WHERE batch = OLD.batch;
END;
CREATE TRIGGER IF NOT EXISTS minutely_received AFTER UPDATE OF received ON result
WHEN NEW.received IS NOT NULL AND OLD.received IS NULL AND NEW.{_COUNTED} BEGIN
    INSERT INTO minutely VALUES (CAST(NEW.received / 60 AS INTEGER), NEW.{_GOOD}, NOT NEW.{_GOOD})
    ON CONFLICT (minute) DO UPDATE SET good = good + excluded.good, bad = bad + excluded.bad;
    DELETE FROM minutely WHERE minute < NEW.received / 60 - {KEPT_MINUTES};
END;
"""
# Results for graphics cards wait in a separate queue: neither kind must hide the other. `card` is "" for
# processors, cards.ANY until a result is sent, and then the type of its card.
_CARDS = f"""
ALTER TABLE host ADD COLUMN cards TEXT NOT NULL DEFAULT '';
CREATE INDEX host_cards ON host (last_rpc) WHERE cards != '';
ALTER TABLE result ADD COLUMN card TEXT NOT NULL DEFAULT '';
CREATE INDEX result_queue ON result (card, retry, id) WHERE {_UNSENT};
CREATE TRIGGER result_for_card AFTER INSERT ON result
WHEN (SELECT instr(job, '"gpu":') FROM workunit WHERE id = NEW.workunit) BEGIN
    UPDATE result SET card = '*' WHERE id = NEW.id;
END;
"""
# What a computer does with a result (waiting_reasons.Stage), and since when it computes it. An earlier server
# leaves the stage empty.
ACTIVE = "stage IN ('', 'computing')"
_STAGES = f"""
ALTER TABLE result ADD COLUMN stage TEXT NOT NULL DEFAULT '';
ALTER TABLE result ADD COLUMN started REAL;
CREATE INDEX result_active ON result (workunit) WHERE {_RUNNING} AND {ACTIVE};
CREATE INDEX result_received ON result (host, received) WHERE received IS NOT NULL;
"""
# For BOINC an exception is a successful result, and the earlier triggers count it so. These correct them.
_RAISED = f"""
ALTER TABLE workunit ADD COLUMN raised INTEGER NOT NULL DEFAULT 0;
CREATE INDEX workunit_without_value ON workunit (id) WHERE error_mask != 0 OR raised;
CREATE TRIGGER raised_found AFTER UPDATE OF canonical ON workunit
WHEN NOT NEW.raised AND (SELECT problem FROM result WHERE id = NEW.canonical) != '' BEGIN
    UPDATE workunit SET raised = 1 WHERE id = NEW.id;
END;
CREATE TRIGGER raised_counted AFTER UPDATE OF raised ON workunit BEGIN
    UPDATE tally SET succeeded = succeeded - 1, failed = failed + 1;
    UPDATE batch_tally SET done = done - 1, failed = failed + 1 WHERE batch = NEW.batch;
END;
CREATE TRIGGER raised_gone AFTER DELETE ON workunit WHEN OLD.raised BEGIN
    UPDATE tally SET succeeded = succeeded + 1, failed = failed - 1;
    UPDATE batch_tally SET done = done + 1, failed = failed - 1 WHERE batch = OLD.batch;
END;
CREATE TRIGGER raised_received AFTER UPDATE OF received ON result
WHEN NEW.received IS NOT NULL AND OLD.received IS NULL AND NEW.{_GOOD} AND NEW.problem != '' BEGIN
    INSERT INTO hourly VALUES (CAST(NEW.received / {HOUR} AS INTEGER), -1, 1)
    ON CONFLICT (hour) DO UPDATE SET good = good - 1, bad = bad + 1;
    INSERT INTO minutely VALUES (CAST(NEW.received / 60 AS INTEGER), -1, 1)
    ON CONFLICT (minute) DO UPDATE SET good = good - 1, bad = bad + 1;
END;
UPDATE workunit SET raised = 1 WHERE canonical IN (SELECT id FROM result WHERE problem != '');
"""


def program_of(row: str) -> str:
    """Return the SQL for the program of a workunit's row: a program's jobs are named PROGRAM_NUMBER."""
    return (
        f"CASE {row}.function WHEN '' THEN {row}.batch ELSE rtrim(rtrim({row}.name, '0123456789'), '_') END"
    )


def _of_function(row: str) -> str:
    return f"program = {program_of(row)} AND function = {row}.function"


# The counts are in calls. Cancelled jobs count nowhere: programs also cancel those that they replace.
_CANCELLED = f"error_mask & {ErrorMask.CANCELLED:d} != 0"
_FUNCTIONS = f"""
ALTER TABLE workunit ADD COLUMN function TEXT NOT NULL DEFAULT '';
ALTER TABLE workunit ADD COLUMN calls INTEGER NOT NULL DEFAULT 1;
CREATE TABLE function_tally (
    program TEXT NOT NULL, function TEXT NOT NULL, batch TEXT NOT NULL, jobs INTEGER NOT NULL,
    tasks INTEGER NOT NULL, done INTEGER NOT NULL, failed INTEGER NOT NULL, created REAL NOT NULL,
    ended REAL NOT NULL, reported INTEGER, PRIMARY KEY (program, function)
) WITHOUT ROWID;
INSERT INTO function_tally
    SELECT batch, '', batch, count(*), total(NOT {_CANCELLED}), total(canonical IS NOT NULL AND NOT raised),
        total(raised OR (error_mask != 0 AND NOT {_CANCELLED})), min(created), {_NOW}, NULL
    FROM workunit GROUP BY batch;
CREATE TRIGGER function_tally_made AFTER INSERT ON workunit BEGIN
    INSERT INTO function_tally
    VALUES ({program_of("NEW")}, NEW.function, NEW.batch, 1, NEW.calls, 0, 0, NEW.created, NEW.created, NULL)
    ON CONFLICT (program, function) DO UPDATE SET jobs = jobs + 1, tasks = tasks + NEW.calls;
END;
CREATE TRIGGER function_tally_ended AFTER UPDATE OF canonical, error_mask ON workunit
WHEN OLD.canonical IS NULL AND OLD.error_mask = 0 AND (NEW.canonical IS NOT NULL OR NEW.error_mask != 0) BEGIN
    UPDATE function_tally SET
        tasks = tasks - NEW.calls * (NEW.{_CANCELLED}),
        done = done + NEW.calls * (NEW.canonical IS NOT NULL),
        failed = failed + NEW.calls * (NEW.canonical IS NULL AND NOT NEW.{_CANCELLED}),
        ended = {_NOW} WHERE {_of_function("NEW")};
END;
CREATE TRIGGER function_tally_raised AFTER UPDATE OF raised ON workunit BEGIN
    UPDATE function_tally SET done = done - NEW.calls, failed = failed + NEW.calls
    WHERE {_of_function("NEW")};
END;
CREATE TRIGGER function_tally_gone AFTER DELETE ON workunit BEGIN
    UPDATE function_tally SET jobs = jobs - 1 WHERE {_of_function("OLD")};
    DELETE FROM function_tally WHERE {_of_function("OLD")} AND jobs = 0;
END;
"""
# The layers on each computer (scheduling/volunteer_disk.py), and results that their computer has postponed.
_VOLUNTEERS_DISKS = """
ALTER TABLE input_file ADD COLUMN disk INTEGER NOT NULL DEFAULT 0;
ALTER TABLE input_file ADD COLUMN is_suspect INTEGER NOT NULL DEFAULT 0;
CREATE INDEX input_file_suspect ON input_file (name) WHERE is_suspect;
ALTER TABLE result ADD COLUMN cause TEXT NOT NULL DEFAULT '';
CREATE TABLE host_file (
    host INTEGER NOT NULL, file TEXT NOT NULL, disk INTEGER NOT NULL, used REAL NOT NULL,
    is_damaged INTEGER NOT NULL DEFAULT 0, tidying TEXT NOT NULL DEFAULT '', PRIMARY KEY (host, file)
) WITHOUT ROWID;
CREATE TRIGGER host_files_gone AFTER DELETE ON host BEGIN
    DELETE FROM host_file WHERE host = OLD.id;
END;
CREATE TABLE postponement (result INTEGER PRIMARY KEY, since REAL NOT NULL, reason TEXT NOT NULL);
CREATE TRIGGER postponement_over AFTER UPDATE OF state ON result BEGIN
    DELETE FROM postponement WHERE result = NEW.id;
END;
CREATE TRIGGER postponement_gone AFTER DELETE ON result BEGIN
    DELETE FROM postponement WHERE result = OLD.id;
END;
"""
# What predicts the end of a task (records/attendance.py, records/stages.py), and results
# that are no attempts of their own (transitions.Role). `network` is NULL if the program has not said it.
_FORECASTS = f"""
ALTER TABLE host ADD COLUMN clocks_read REAL;
ALTER TABLE host ADD COLUMN period REAL NOT NULL DEFAULT 300;
ALTER TABLE host ADD COLUMN paused_since REAL;
ALTER TABLE host ADD COLUMN session REAL NOT NULL DEFAULT 0;
ALTER TABLE host ADD COLUMN uptime REAL NOT NULL DEFAULT 0;
ALTER TABLE host ADD COLUMN active_time REAL NOT NULL DEFAULT 0;
ALTER TABLE host ADD COLUMN usage REAL NOT NULL DEFAULT 1;
ALTER TABLE host ADD COLUMN availability REAL NOT NULL DEFAULT 1;
ALTER TABLE workunit ADD COLUMN network INTEGER;
ALTER TABLE result ADD COLUMN role TEXT NOT NULL DEFAULT '';
ALTER TABLE result ADD COLUMN worked REAL NOT NULL DEFAULT 0;
ALTER TABLE result ADD COLUMN remaining REAL;
ALTER TABLE result ADD COLUMN stalled REAL;
CREATE INDEX result_raised ON result (workunit) WHERE {_GOOD} AND validity = 0 AND problem != '';
CREATE TABLE pace (
    program TEXT NOT NULL, function TEXT NOT NULL, host INTEGER NOT NULL, tasks INTEGER NOT NULL,
    mean REAL NOT NULL, variance REAL NOT NULL, PRIMARY KEY (program, function, host)
) WITHOUT ROWID;
CREATE TRIGGER pace_gone AFTER DELETE ON function_tally BEGIN
    DELETE FROM pace WHERE program = OLD.program AND function = OLD.function;
END;
"""
# For estimates of the time left: the seconds in which computers worked on a function, the end of the last
# result that was counted in them, and whether the program has more calls than it has told. The pauses of
# work from before this addition are not known.
_TIME_LEFT = """
CREATE TABLE function_time (
    program TEXT NOT NULL, function TEXT NOT NULL, busy REAL NOT NULL DEFAULT 0,
    busy_until REAL NOT NULL DEFAULT 0, is_open INTEGER NOT NULL DEFAULT 0, PRIMARY KEY (program, function)
) WITHOUT ROWID;
INSERT INTO function_time (program, function, busy, busy_until)
SELECT program, function, ended - created, ended FROM function_tally WHERE ended > created;
CREATE TRIGGER function_time_gone AFTER DELETE ON function_tally BEGIN
    DELETE FROM function_time WHERE program = OLD.program AND function = OLD.function;
END;
"""
# The run times of functions (scheduling/paces.py); `operations` is the geometric mean of a computer's calls.
# It replaces the tables `learned` and `pace`, which remain because earlier releases expect them.
ENDED_RUNS = "(ended)"  # in place of a program; `function` is then the name of a code bundle
_RUN_TIMES = f"""
CREATE TABLE run_time (
    program TEXT NOT NULL, function TEXT NOT NULL, host INTEGER NOT NULL, bundle TEXT NOT NULL,
    tasks INTEGER NOT NULL, operations REAL NOT NULL, variance REAL NOT NULL, memory INTEGER NOT NULL,
    day INTEGER NOT NULL, PRIMARY KEY (program, function, host)
) WITHOUT ROWID;
INSERT INTO run_time
SELECT '{ENDED_RUNS}', function, host, function, tasks, operations, 0, memory, day FROM learned;
CREATE TRIGGER run_time_kept AFTER DELETE ON function_tally BEGIN
    INSERT INTO run_time
    SELECT '{ENDED_RUNS}', bundle, host, bundle, tasks, operations, variance, memory, day FROM run_time
    WHERE program = OLD.program AND function = OLD.function AND bundle != ''
    ON CONFLICT (program, function, host) DO UPDATE SET
        tasks = excluded.tasks, operations = excluded.operations, variance = excluded.variance,
        memory = max(memory, excluded.memory), day = excluded.day;
    DELETE FROM run_time WHERE program = OLD.program AND function = OLD.function;
END;
"""
# Jobs that may stay (records/stays.py), and their computers' requests (records/last_requests.py). Of a host:
# whether its last invited job has stayed, NULL if that is not known; why not; and its last invitation's time.
_STAYS = """
CREATE TABLE stay (
    name TEXT PRIMARY KEY, secret BLOB NOT NULL UNIQUE, nonce INTEGER NOT NULL, app_version INTEGER NOT NULL,
    host INTEGER NOT NULL, deadline REAL NOT NULL, time_limit REAL NOT NULL, active_time REAL NOT NULL,
    started REAL, began REAL, ended REAL, heard REAL, address TEXT NOT NULL, is_lasting INTEGER NOT NULL,
    guest INTEGER, was_interrupted INTEGER NOT NULL, memory REAL NOT NULL, remaining REAL,
    job TEXT NOT NULL
);
CREATE INDEX stay_host ON stay (host);
CREATE INDEX stay_staying ON stay (address) WHERE began IS NOT NULL AND ended IS NULL;
CREATE TABLE last_request (host INTEGER PRIMARY KEY, request TEXT NOT NULL);
ALTER TABLE host ADD COLUMN stays INTEGER;
ALTER TABLE host ADD COLUMN stay_problem TEXT NOT NULL DEFAULT '';
ALTER TABLE host ADD COLUMN invited REAL NOT NULL DEFAULT 0;
CREATE TRIGGER stays_gone AFTER DELETE ON host BEGIN
    DELETE FROM stay WHERE host = OLD.id;
    DELETE FROM last_request WHERE host = OLD.id;
END;
"""
# The order of the queue (records/programs.py, scheduling/turns.py). A result repeats its workunit's program
# and priority for the index. It adds `charged` to its program's `used`, and while it is in progress `advance`
# to its program's. `width` is the number of its processors.
# A computer that lends at most `too_little_memory` does not get the workunit (validation/causes.py).
_PLACE_IN_QUEUE = f"""(program, priority) = (
    SELECT {program_of("workunit")}, priority FROM workunit WHERE id = result.workunit)"""
_TURNS = f"""
ALTER TABLE workunit ADD COLUMN priority REAL NOT NULL DEFAULT 0;
ALTER TABLE workunit ADD COLUMN too_little_memory REAL NOT NULL DEFAULT 0;
ALTER TABLE result ADD COLUMN program TEXT NOT NULL DEFAULT '';
ALTER TABLE result ADD COLUMN priority REAL NOT NULL DEFAULT 0;
ALTER TABLE result ADD COLUMN width INTEGER NOT NULL DEFAULT 1;
ALTER TABLE result ADD COLUMN charged REAL NOT NULL DEFAULT 0;
ALTER TABLE result ADD COLUMN advance REAL NOT NULL DEFAULT 0;
CREATE TABLE program (
    id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT NOT NULL UNIQUE, used REAL NOT NULL DEFAULT 0, lease REAL,
    advance REAL NOT NULL DEFAULT 0, lowest_priority REAL NOT NULL DEFAULT 0,
    overtaking INTEGER NOT NULL DEFAULT 0, heard REAL
);
CREATE INDEX program_lease ON program (lease) WHERE lease IS NOT NULL;
INSERT INTO program (name) SELECT program FROM function_tally GROUP BY program ORDER BY min(created);
DROP INDEX result_queue;
UPDATE result SET {_PLACE_IN_QUEUE} WHERE {_UNSENT} OR {_RUNNING};
CREATE INDEX result_turn ON result (card, program, retry, priority DESC, id) WHERE {_UNSENT};
CREATE TRIGGER result_in_turn AFTER INSERT ON result
WHEN EXISTS (SELECT 1 FROM workunit WHERE id = NEW.workunit) BEGIN
    UPDATE result SET {_PLACE_IN_QUEUE} WHERE id = NEW.id;
    INSERT INTO program (name, lowest_priority) SELECT program, priority FROM result WHERE id = NEW.id
    ON CONFLICT (name) DO UPDATE SET
        overtaking = CASE WHEN excluded.lowest_priority != lowest_priority THEN NEW.id ELSE overtaking END,
        lowest_priority = min(lowest_priority, excluded.lowest_priority);
END;
CREATE TRIGGER result_advanced AFTER UPDATE OF state ON result WHEN NEW.advance > 0 BEGIN
    UPDATE program SET advance = advance + NEW.advance * ((NEW.{_RUNNING}) - (OLD.{_RUNNING}))
    WHERE name = NEW.program;
END;
CREATE TRIGGER result_withdrawn AFTER DELETE ON result WHEN OLD.{_RUNNING} BEGIN
    UPDATE program SET advance = advance - OLD.advance WHERE name = OLD.program;
END;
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
CREATE TRIGGER program_gone AFTER DELETE ON function_tally
WHEN NOT EXISTS (SELECT 1 FROM function_tally WHERE program = OLD.program) BEGIN
    DELETE FROM program WHERE name = OLD.program;
END;
"""
# The name of something that exists after an addition (for a column TABLE.COLUMN), and its statements.
ADDED = {
    "host_seen": _TALLIES,
    "batch_tally.ended": _BATCH_TALLIES,
    "ban": """
CREATE TABLE IF NOT EXISTS ban (
    kind TEXT NOT NULL, id INTEGER NOT NULL, PRIMARY KEY (kind, id)
) WITHOUT ROWID;
""",
    "batch": """
CREATE TABLE IF NOT EXISTS batch (
    id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT NOT NULL UNIQUE, created REAL NOT NULL,
    expires REAL NOT NULL, state INTEGER NOT NULL
);
""",
    "comparison_waiting": """
CREATE TABLE IF NOT EXISTS comparison (
    sequence INTEGER PRIMARY KEY AUTOINCREMENT, result INTEGER NOT NULL UNIQUE, by_program INTEGER NOT NULL
);
CREATE INDEX IF NOT EXISTS comparison_waiting ON comparison (by_program, sequence);
""",
    "alike": "CREATE TABLE alike (workunit INTEGER PRIMARY KEY, kind TEXT NOT NULL);",
    "learned": """
CREATE TABLE IF NOT EXISTS learned (
    function TEXT NOT NULL, host INTEGER NOT NULL, tasks INTEGER NOT NULL, operations REAL NOT NULL,
    memory INTEGER NOT NULL, nbytes INTEGER NOT NULL, day INTEGER NOT NULL, PRIMARY KEY (function, host)
) WITHOUT ROWID;
""",
    "host_created": _QUOTA,
    "host.platforms": "ALTER TABLE host ADD COLUMN platforms TEXT NOT NULL DEFAULT '';",
    "host.lent_memory": _LENT,
    "suspension_over": _MESSAGES,
    "notice": """
CREATE TABLE IF NOT EXISTS notice (
    kind TEXT PRIMARY KEY, text TEXT NOT NULL, at REAL NOT NULL
) WITHOUT ROWID;
""",
    "result.problem": "ALTER TABLE result ADD COLUMN problem TEXT NOT NULL DEFAULT '';",
    "result_problem_of_host": _PROBLEMS,
    "minutely_received": _LIVE,
    "result.card": _CARDS,
    "build": "CREATE TABLE build (platform TEXT NOT NULL, problem TEXT NOT NULL);",
    # The replacements of the code signing key (signing_key.py). `old` is NULL if that key was lost.
    "key_change": """
CREATE TABLE key_change (id INTEGER PRIMARY KEY, old TEXT UNIQUE, new TEXT NOT NULL, signature TEXT NOT NULL);
""",
    "result.stage": _STAGES,
    "workunit.raised": _RAISED,
    "function_tally": _FUNCTIONS,
    # What a computer's sandbox stops (records/sandboxes.py), and its pauses (records/load_pauses.py).
    "host.sandbox": """
ALTER TABLE host ADD COLUMN sandbox TEXT NOT NULL DEFAULT '';
ALTER TABLE host ADD COLUMN short_pauses REAL NOT NULL DEFAULT 0;
ALTER TABLE host ADD COLUMN last_short_pause REAL NOT NULL DEFAULT 0;
""",
    "host_file": _VOLUNTEERS_DISKS,
    # The name of the client's task whose worker has asked for the result; "" if the client has.
    "result.stay": "ALTER TABLE result ADD COLUMN stay TEXT NOT NULL DEFAULT '';",
    "pace": _FORECASTS,
    "function_time": _TIME_LEFT,
    "stay_staying": _STAYS,
    "run_time": _RUN_TIMES,
    "result_turn": _TURNS,
    "time_account": time_schema.ADDITION,
    # When a program has last told its counts, and the program that has adopted its jobs (functions.py).
    "function_time.noted": """
ALTER TABLE function_time ADD COLUMN noted REAL;
ALTER TABLE function_time ADD COLUMN successor TEXT;
""",
    # The program for whose files a computer's workers are waiting (processor_time.py); "" for none.
    "host.downloading": "ALTER TABLE host ADD COLUMN downloading TEXT NOT NULL DEFAULT '';",
    # The account of a computer's memory (scheduling/volunteer_memory.py).
    "stay.claim": """
ALTER TABLE stay ADD COLUMN kept REAL NOT NULL DEFAULT 0;
ALTER TABLE stay ADD COLUMN lent REAL NOT NULL DEFAULT 0;
ALTER TABLE stay ADD COLUMN claim REAL NOT NULL DEFAULT 0;
""",
    # Finished results whose files have not arrived (undelivered.py). A new nonce begins a result again.
    "undelivered": """
CREATE TABLE undelivered (
    result INTEGER NOT NULL, file TEXT NOT NULL, since REAL NOT NULL, error TEXT NOT NULL,
    PRIMARY KEY (result, file)
) WITHOUT ROWID;
CREATE INDEX undelivered_file ON undelivered (file);
CREATE TRIGGER undelivered_over AFTER UPDATE OF state, nonce ON result BEGIN
    DELETE FROM undelivered WHERE result = NEW.id;
END;
CREATE TRIGGER undelivered_gone AFTER DELETE ON result BEGIN
    DELETE FROM undelivered WHERE result = OLD.id;
END;
""",
    # The calls of successes besides their first, in periods of `unit` seconds (tallies.py).
    "further_calls": """
CREATE TABLE further_calls (
    unit INTEGER NOT NULL, period INTEGER NOT NULL, calls INTEGER NOT NULL, PRIMARY KEY (unit, period)
) WITHOUT ROWID;
""",
}
_NAMES = """
SELECT name FROM sqlite_master UNION ALL
SELECT made.name || '.' || field.name FROM sqlite_master AS made JOIN pragma_table_info(made.name) AS field
WHERE made.type = 'table'"""


def complete(db: sqlite3.Connection) -> None:
    """Make the additions that a project's database lacks. Raises sqlite3.Error."""
    existing = _names(db)
    for name, script in ADDED.items():
        if name in existing:
            continue
        with db:  # all of it or nothing, as on a full disk
            db.execute("BEGIN IMMEDIATE")
            if name not in _names(db):  # another program may have added it meanwhile
                for statement in _statements(script):
                    db.execute(statement)


def _names(db: sqlite3.Connection) -> set[str]:
    return {row[0] for row in db.execute(_NAMES)}


def _statements(script: str) -> Iterator[str]:
    """Split a script at the ends of its statements; triggers have semicolons inside."""
    statement = ""
    for line in script.splitlines(keepends=True):
        statement += line
        if sqlite3.complete_statement(statement):
            yield statement
            statement = ""
