"""The tables and indexes of a project's database. triggers.py has its triggers.

Times are unix times, lengths of time are seconds, and sizes are bytes. A column that is named after a table
has the id of one of its rows, except `batch`, `program` and `stay`, which have names.

Any change to a table, an index or a trigger after a release needs a higher SCHEMA. `pymw project serve` then
copies the rows of an earlier database into these tables (migration.py). The only exceptions are the columns
and tables in earlier_releases.py, which says why.
"""

from __future__ import annotations

from pymw.boinc.protocol.statuses import Outcome, State, Validity

from pymw_server.embedded.records import earlier_releases

SCHEMA = 5  # PRAGMA user_version
APPLICATION = 0x70796D70  # "pymp": PRAGMA application_id of a project
HOUR = 3600
DAY = 86_400
KEPT_MINUTES = 480  # for which results are also counted by the minute
# Tasks a day, per processor: of a new computer, and the least after errors. Until its first result, a
# computer's reliability is unknown; each success doubles its quota.
LEAST_QUOTA = 24
ENDED_RUNS = "(ended)"  # in run_time, in place of a program

# Conditions for rows of `result`.
UNSENT = f"state = {State.UNSENT:d}"
IN_PROGRESS = f"state = {State.IN_PROGRESS:d}"
OVER = f"state = {State.OVER:d}"
SUCCESS = f"outcome = {Outcome.SUCCESS:d}"
ACTIVE = "stage IN ('', 'computing')"  # earlier releases have left the stage empty
HAS_LEFT = "last_rpc < 0"  # for rows of `host` (departures.py)
HAS_OPEN_PARTS = "delivered > 0 AND canonical IS NULL AND error_mask = 0"  # for rows of `workunit`


def program_of(row: str) -> str:
    """Return the SQL for the program of a workunit's row: a program's jobs are named PROGRAM_NUMBER."""
    return (
        f"CASE {row}.function WHEN '' THEN {row}.batch ELSE rtrim(rtrim({row}.name, '0123456789'), '_') END"
    )


_VOLUNTEERS = f"""
CREATE TABLE account (
    id INTEGER PRIMARY KEY,
    email TEXT NOT NULL UNIQUE,  -- or a role, such as accounts.OWNER
    name TEXT NOT NULL,
    password TEXT NOT NULL,  -- a salted hash; '' for the account of a role
    created REAL NOT NULL,
    credit REAL NOT NULL DEFAULT 0
);

-- The hashes of the accounts' keys.
CREATE TABLE authenticator (hash BLOB PRIMARY KEY, account INTEGER NOT NULL) WITHOUT ROWID;

-- Accounts and computers that get no work (bans.py).
CREATE TABLE ban (kind TEXT NOT NULL, id INTEGER NOT NULL, PRIMARY KEY (kind, id)) WITHOUT ROWID;

-- A volunteer's computer.
CREATE TABLE host (
    id INTEGER PRIMARY KEY AUTOINCREMENT,
    account INTEGER NOT NULL,
    created REAL NOT NULL,
    credit REAL NOT NULL DEFAULT 0,

    -- Its last request (hosts.py).
    last_rpc REAL NOT NULL,  -- when it came
    rpc_seqno INTEGER NOT NULL,  -- its number, by which a copy of a client's folder is noticed
    cpid TEXT NOT NULL,  -- the id that the client has given itself
    address TEXT NOT NULL,
    domain_name TEXT NOT NULL,
    os TEXT NOT NULL,
    client TEXT NOT NULL,  -- BOINC's version
    platform TEXT NOT NULL,  -- the first of `platforms`
    platforms TEXT NOT NULL DEFAULT '',  -- all that it can run, separated by spaces
    ncpus INTEGER NOT NULL,
    fpops REAL NOT NULL,  -- operations per second of one processor
    memory REAL NOT NULL,
    cards TEXT NOT NULL DEFAULT '',  -- its GPUs (scheduling/cards.py)
    processors INTEGER NOT NULL DEFAULT 0,  -- how many the volunteer lends
    lent_disk REAL NOT NULL DEFAULT 0,
    lent_memory REAL NOT NULL DEFAULT 0,

    -- How many tasks it may have (hosts.py).
    errors INTEGER NOT NULL DEFAULT 0,  -- in a row
    last_error REAL NOT NULL DEFAULT 0,
    quota REAL NOT NULL DEFAULT {LEAST_QUOTA},  -- tasks a day, per processor
    day INTEGER NOT NULL DEFAULT 0,  -- of its last task, counted from 1970
    sent_that_day INTEGER NOT NULL DEFAULT 0,

    -- Whether it computes (attendance.py).
    period REAL NOT NULL DEFAULT 300,  -- after which it must ask again
    paused_since REAL,  -- NULL unless the whole client is suspended
    clocks_read REAL,  -- when it has stated the next three, which are request.Clocks
    session REAL NOT NULL DEFAULT 0,
    uptime REAL NOT NULL DEFAULT 0,
    active_time REAL NOT NULL DEFAULT 0,
    usage REAL NOT NULL DEFAULT 1,  -- the share of processor time to which the volunteer throttles tasks
    short_pauses REAL NOT NULL DEFAULT 0,  -- the length of its latest series of them (load_pauses.py)
    last_short_pause REAL NOT NULL DEFAULT 0,

    -- Its join script, if one has started it (departures.py).
    script_heard REAL,  -- when that has last asked
    allocation_end REAL,  -- when its batch job reaches the time limit; NULL if it has none

    -- Its workers.
    sandbox TEXT NOT NULL DEFAULT '',  -- what its sandbox stops (sandboxes.py)
    invited REAL NOT NULL DEFAULT 0,  -- when one of its jobs was last invited to stay
    stays INTEGER,  -- whether its last invited job has stayed; NULL if that is not known
    stay_problem TEXT NOT NULL DEFAULT '',  -- why not

    -- Its processors' time (processor_time.py).
    accounted REAL,  -- until when that is in the account
    idle REAL NOT NULL DEFAULT 0,  -- the idle time that no program has been charged with yet
    downloading TEXT NOT NULL DEFAULT ''  -- the program for whose files its workers are waiting
);
CREATE INDEX host_identity ON host (account, cpid);
CREATE INDEX host_created ON host (account, created);
CREATE INDEX host_seen ON host (last_rpc, id, platform);
CREATE INDEX host_cards ON host (last_rpc) WHERE cards != '';
-- Without these two, the front page would read all computers.
CREATE INDEX host_credit ON host (credit) WHERE credit > 0;
CREATE INDEX host_platform ON host (platform, last_rpc);

-- What is needed of a computer's last request to choose jobs for its workers (last_requests.py).
CREATE TABLE last_request (host INTEGER PRIMARY KEY, request TEXT NOT NULL);

-- A layer that a computer has, or another input of which its copy is damaged (scheduling/volunteer_disk.py).
CREATE TABLE host_file (
    host INTEGER NOT NULL,
    file TEXT NOT NULL,
    disk INTEGER NOT NULL,  -- the size of the archive and its unpacked folder
    used REAL NOT NULL,  -- when a job that needs it was last sent
    is_damaged INTEGER NOT NULL DEFAULT 0,
    tidying TEXT NOT NULL DEFAULT '',  -- the name of the last task that was sent to remove its folder
    PRIMARY KEY (host, file)
) WITHOUT ROWID;
"""

_APP_VERSIONS = """
CREATE TABLE app_version (
    id INTEGER PRIMARY KEY,
    platform TEXT NOT NULL,  -- the name of its folder, which may include a runtime: PLATFORM__wasi
    version_num INTEGER NOT NULL,  -- 100 for 1.00
    api_version TEXT NOT NULL,
    created REAL NOT NULL,
    UNIQUE (platform, version_num)
);

CREATE TABLE app_file (
    app_version INTEGER NOT NULL,
    position INTEGER NOT NULL,
    name TEXT NOT NULL,
    nbytes INTEGER NOT NULL,
    sha256 TEXT NOT NULL,
    signature TEXT NOT NULL,  -- by the code signing key
    PRIMARY KEY (app_version, position)
) WITHOUT ROWID;

-- The app versions that the server builds, in the order of their rowids, and why one has failed (builds.py).
CREATE TABLE build (platform TEXT NOT NULL, problem TEXT NOT NULL);

-- The replacements of the code signing key (signing_key.py).
CREATE TABLE key_change (
    id INTEGER PRIMARY KEY,
    old TEXT UNIQUE,  -- NULL if that key was lost
    new TEXT NOT NULL,
    signature TEXT NOT NULL  -- of the new key, by the old one
);
"""

_WORKUNITS = f"""
-- A file in the folder `download` that jobs may name (input_files.py).
CREATE TABLE input_file (
    name TEXT PRIMARY KEY,
    nbytes INTEGER NOT NULL,
    md5 TEXT NOT NULL,
    created REAL NOT NULL,  -- from which its expiry is counted
    disk INTEGER NOT NULL DEFAULT 0,  -- the room that a layer takes on a volunteer's computer
    is_suspect INTEGER NOT NULL DEFAULT 0  -- whether a computer has found it damaged (damaged_inputs.py)
) WITHOUT ROWID;
CREATE INDEX input_file_suspect ON input_file (name) WHERE is_suspect;

CREATE TABLE input_use (
    file TEXT NOT NULL, workunit INTEGER NOT NULL, PRIMARY KEY (file, workunit)
) WITHOUT ROWID;
CREATE INDEX input_of_workunit ON input_use (workunit);

-- A batch that was submitted by URL (rpc/batches.py). Other batches are only names in `workunit`.
CREATE TABLE batch (
    id INTEGER PRIMARY KEY AUTOINCREMENT,
    name TEXT NOT NULL UNIQUE,
    created REAL NOT NULL,
    expires REAL NOT NULL,  -- 0 for never
    state INTEGER NOT NULL  -- batches.BatchState
);

-- A job.
CREATE TABLE workunit (
    id INTEGER PRIMARY KEY AUTOINCREMENT,
    name TEXT NOT NULL UNIQUE,
    batch TEXT NOT NULL,
    created REAL NOT NULL,

    delivered INTEGER NOT NULL DEFAULT 0,  -- how many of its first calls have come in parts (parts.py)

    -- How it has ended, which happens once.
    canonical INTEGER,  -- the id of the result that was accepted
    raised INTEGER NOT NULL DEFAULT 0,  -- whether that result is an exception: for BOINC, a success
    error_mask INTEGER NOT NULL DEFAULT 0,  -- statuses.ErrorMask: why no result was accepted

    -- A computer that lends at most this much does not get it (validation/causes.py).
    too_little_memory REAL NOT NULL DEFAULT 0,

    -- The attributes of `job` that queries need.
    target_nresults INTEGER NOT NULL,
    min_quorum INTEGER NOT NULL,
    max_error_results INTEGER NOT NULL,
    max_total_results INTEGER NOT NULL,
    delay_bound REAL NOT NULL,
    memory_bound REAL NOT NULL,
    function TEXT NOT NULL DEFAULT '',  -- '' if the program has not named it
    calls INTEGER NOT NULL DEFAULT 1,
    network INTEGER,  -- NULL if the program has not said whether it uses the network
    priority REAL NOT NULL DEFAULT 0,

    content BLOB NOT NULL,  -- a digest of `job`, by which a repeated submission is recognised
    job TEXT NOT NULL  -- jobs.Workunit as JSON
);
CREATE INDEX workunit_batch ON workunit (batch);
CREATE INDEX workunit_in_parts ON workunit (name) WHERE {HAS_OPEN_PARTS};
CREATE INDEX workunit_failed ON workunit (id) WHERE error_mask != 0;
CREATE INDEX workunit_without_value ON workunit (id) WHERE error_mask != 0 OR raised;

-- A workunit whose results must come from computers of one kind (scheduling/homogeneous.py).
CREATE TABLE alike (workunit INTEGER PRIMARY KEY, kind TEXT NOT NULL);

-- The order in which workunits have ended. A program remembers the last number that it has read.
CREATE TABLE finished (sequence INTEGER PRIMARY KEY AUTOINCREMENT, workunit INTEGER NOT NULL UNIQUE);

-- The latest workunits that their programs have collected, in that order (collected.py).
CREATE TABLE collected (
    sequence INTEGER PRIMARY KEY,
    workunit INTEGER NOT NULL UNIQUE,
    has_failure INTEGER NOT NULL  -- whether it has failed, or one of its results
);
CREATE INDEX collected_order ON collected (has_failure, sequence);
"""

_RESULTS = f"""
-- An attempt at a workunit on one computer.
CREATE TABLE result (
    id INTEGER PRIMARY KEY AUTOINCREMENT,
    workunit INTEGER NOT NULL,
    name TEXT NOT NULL UNIQUE,
    nonce INTEGER NOT NULL,  -- a random part of its files' names; a new one begins the result again
    created REAL NOT NULL,
    state INTEGER NOT NULL,  -- statuses.State
    role TEXT NOT NULL DEFAULT '',  -- transitions.Role

    -- Its place in the queue (scheduling/turns.py). The index needs copies of the workunit's values.
    card TEXT NOT NULL DEFAULT '',  -- '' for processors; for a GPU, cards.ANY, and its type once it is sent
    program TEXT NOT NULL DEFAULT '',
    retry INTEGER NOT NULL,  -- whether it was made after the workunit's first results
    priority REAL NOT NULL DEFAULT 0,

    -- Where it was sent.
    host INTEGER,
    account INTEGER,
    app_version INTEGER,
    sent REAL,
    deadline REAL,
    stay TEXT NOT NULL DEFAULT '',  -- the stay whose worker has asked for it; '' if the client has
    width INTEGER NOT NULL DEFAULT 1,  -- the number of its processors

    -- What its computer does with it (stages.py).
    stage TEXT NOT NULL DEFAULT '',  -- waiting_causes.Stage
    started REAL,  -- since when it is computed
    worked REAL NOT NULL DEFAULT 0,  -- for how long it has been computed
    remaining REAL,  -- the client's last estimate of the time that it still takes
    stalled REAL,  -- since when it should run, and does not

    -- The calls that it delivers while it runs (parts.py).
    first_call INTEGER NOT NULL DEFAULT 0,  -- the position at which it begins
    part_bytes INTEGER NOT NULL DEFAULT 0,
    delivered_work REAL,  -- `worked` when it has last delivered new calls; NULL if it never has

    -- Its parts of program.used, and of program.advance while it is in progress.
    charged REAL NOT NULL DEFAULT 0,
    advance REAL NOT NULL DEFAULT 0,

    -- Its processors' time (processor_time.py). The last three are from its log.
    held REAL NOT NULL DEFAULT 0,  -- for how long it has had them
    held_until REAL,
    in_calls REAL NOT NULL DEFAULT 0,
    starting REAL NOT NULL DEFAULT 0,
    lost REAL NOT NULL DEFAULT 0,  -- before it began again

    -- How it has ended.
    received REAL,
    outcome INTEGER NOT NULL DEFAULT 0,  -- statuses.Outcome
    validity INTEGER NOT NULL DEFAULT 0,  -- statuses.Validity
    fault INTEGER NOT NULL DEFAULT 0,  -- exit_statuses.Fault: who is to blame for a failure
    cause TEXT NOT NULL DEFAULT '',  -- causes.Cause: what a failure means for other attempts
    digest BLOB,  -- of its outputs; equal for results that agree
    exit_status INTEGER,
    cpu REAL NOT NULL DEFAULT 0,
    elapsed REAL NOT NULL DEFAULT 0,
    credit REAL NOT NULL DEFAULT 0,
    problem TEXT NOT NULL DEFAULT '',  -- its failure or exception in a line (problems.py)
    stderr TEXT NOT NULL DEFAULT ''
);
CREATE INDEX result_workunit ON result (workunit);
CREATE INDEX result_unsent ON result (retry, id) WHERE {UNSENT};
CREATE INDEX result_turn ON result (card, program, retry, priority DESC, id) WHERE {UNSENT};
CREATE INDEX result_deadline ON result (deadline) WHERE {IN_PROGRESS};
CREATE INDEX result_host ON result (host) WHERE {IN_PROGRESS};
CREATE INDEX result_active ON result (workunit) WHERE {IN_PROGRESS} AND {ACTIVE};
CREATE INDEX result_unreported ON result (host, held_until) WHERE {OVER} AND received IS NULL AND held > 0;
CREATE INDEX result_received ON result (host, received) WHERE received IS NOT NULL;
CREATE INDEX result_problem ON result (id) WHERE problem != '';
CREATE INDEX result_problem_of_host ON result (host, id) WHERE problem != '';
CREATE INDEX result_raised ON result (workunit)
WHERE {SUCCESS} AND validity = {Validity.INIT:d} AND problem != '';

-- A result in progress that has left its processor to others, as its last message says (messages.py).
CREATE TABLE pause (
    result INTEGER PRIMARY KEY,
    since REAL NOT NULL,
    reason TEXT NOT NULL  -- why its worker has postponed it; '' if it is suspended
);

-- What a running task has reported and printed (messages.py).
CREATE TABLE message (
    id INTEGER PRIMARY KEY AUTOINCREMENT,
    workunit INTEGER NOT NULL,
    result INTEGER NOT NULL,
    progress REAL NOT NULL,  -- from 0 to 1
    records BLOB NOT NULL,  -- its reports
    stdout BLOB NOT NULL,
    stderr BLOB NOT NULL
);
CREATE INDEX message_result ON message (result);
CREATE INDEX message_workunit ON message (workunit);

-- Some bytes of a part (parts.py). A program remembers the last id that it has read of each workunit.
CREATE TABLE piece (
    id INTEGER PRIMARY KEY AUTOINCREMENT,
    workunit INTEGER NOT NULL,
    result INTEGER NOT NULL,
    part TEXT NOT NULL,  -- the name that its worker has given the part
    first_call INTEGER NOT NULL,  -- of the part
    is_last INTEGER NOT NULL,
    data BLOB NOT NULL
);
CREATE INDEX piece_workunit ON piece (workunit);
CREATE INDEX piece_part ON piece (result, part);

-- A file that has not arrived, although its result is finished (undelivered.py).
CREATE TABLE undelivered (
    result INTEGER NOT NULL,
    file TEXT NOT NULL,  -- '' if the error is not known for a single file
    since REAL NOT NULL,
    error TEXT NOT NULL,
    PRIMARY KEY (result, file)
) WITHOUT ROWID;
CREATE INDEX undelivered_file ON undelivered (file);

-- A result that waits to be compared with earlier ones (validation/comparisons.py).
CREATE TABLE comparison (
    sequence INTEGER PRIMARY KEY AUTOINCREMENT,
    result INTEGER NOT NULL UNIQUE,
    by_program INTEGER NOT NULL  -- whether its program compares it, and not the server
);
CREATE INDEX comparison_waiting ON comparison (by_program, sequence);

-- A job that is invited to stay. stays.Carrier explains the columns that have no comment.
CREATE TABLE stay (
    name TEXT PRIMARY KEY,
    secret BLOB NOT NULL UNIQUE,  -- the hash of the secret by which its worker is known
    nonce INTEGER NOT NULL,
    app_version INTEGER NOT NULL,
    host INTEGER NOT NULL,
    deadline REAL NOT NULL,
    time_limit REAL NOT NULL,
    active_time REAL NOT NULL,
    remaining REAL,
    started REAL,
    began REAL,
    ended REAL,
    heard REAL,
    address TEXT NOT NULL,
    is_lasting INTEGER NOT NULL,
    guest INTEGER,
    was_interrupted INTEGER NOT NULL,
    memory REAL NOT NULL,

    -- The account of its computer's memory (scheduling/volunteer_memory.py).
    kept REAL NOT NULL DEFAULT 0,  -- what its worker's paused processes have
    lent REAL NOT NULL DEFAULT 0,  -- what the volunteer lends now, as a worker has last said
    claim REAL NOT NULL DEFAULT 0,  -- what a guest needs that waits until other workers keep less

    job TEXT NOT NULL
);
CREATE INDEX stay_host ON stay (host);
CREATE INDEX stay_staying ON stay (address) WHERE began IS NOT NULL AND ended IS NULL;
CREATE INDEX stay_connected ON stay (address) WHERE address != '' AND ended IS NULL;
"""

_PROGRAMS = """
-- A program that has jobs in the project (programs.py).
CREATE TABLE program (
    id INTEGER PRIMARY KEY AUTOINCREMENT,
    name TEXT NOT NULL UNIQUE,
    used REAL NOT NULL DEFAULT 0,  -- the processor time for which its results are known to have run
    advance REAL NOT NULL DEFAULT 0,  -- further time, for its results in progress
    lease REAL,  -- when it counts as abandoned; NULL if it may come back at any time, as with a run
    lowest_priority REAL NOT NULL DEFAULT 0,  -- of its results so far
    overtaking INTEGER NOT NULL DEFAULT 0  -- the id of its last result that may precede earlier ones
);
CREATE INDEX program_lease ON program (lease) WHERE lease IS NOT NULL;

-- The counts of a program's function (functions.py). Programs also cancel the jobs that they replace, so
-- cancelled jobs count only in `jobs`.
CREATE TABLE function_tally (
    program TEXT NOT NULL,
    function TEXT NOT NULL,
    batch TEXT NOT NULL,  -- of its first job
    jobs INTEGER NOT NULL,  -- that the project has now
    tasks INTEGER NOT NULL,  -- the calls in all its jobs so far
    done INTEGER NOT NULL,  -- calls
    failed INTEGER NOT NULL,  -- calls
    created REAL NOT NULL,
    ended REAL NOT NULL,  -- when one of its jobs has last ended
    reported INTEGER,  -- the program's own count of `tasks`, with the calls that it has not sent yet
    PRIMARY KEY (program, function)
) WITHOUT ROWID;

-- What estimates a function's remaining time (functions.py).
CREATE TABLE function_time (
    program TEXT NOT NULL,
    function TEXT NOT NULL,
    busy REAL NOT NULL DEFAULT 0,  -- for how long any computer has worked on it
    busy_until REAL NOT NULL DEFAULT 0,  -- the end of the last result that was counted in `busy`
    is_open INTEGER NOT NULL DEFAULT 0,  -- whether the program has more calls than it has reported
    noted REAL,  -- when the program has last reported its counts
    successor TEXT,  -- the program that has adopted its jobs
    PRIMARY KEY (program, function)
) WITHOUT ROWID;

-- What a function's calls take on a computer (scheduling/paces.py).
CREATE TABLE run_time (
    program TEXT NOT NULL,  -- ENDED_RUNS once the function's last job is gone
    function TEXT NOT NULL,  -- and then the name of its code bundle
    host INTEGER NOT NULL,
    bundle TEXT NOT NULL,
    tasks INTEGER NOT NULL,  -- how many count
    operations REAL NOT NULL,  -- of a call: the geometric mean
    variance REAL NOT NULL,  -- of their logarithms
    memory INTEGER NOT NULL,  -- the most that a task has used
    day INTEGER NOT NULL,  -- of the last task, counted from 1970
    PRIMARY KEY (program, function, host)
) WITHOUT ROWID;

-- Where the processors' time went; processor_time.py explains the five parts. A row belongs either to a
-- program, with host and day 0, or to a computer and a day, with the program ''.
CREATE TABLE time_account (
    host INTEGER NOT NULL,
    day INTEGER NOT NULL,
    program TEXT NOT NULL,
    began REAL NOT NULL,
    updated REAL NOT NULL,
    calls REAL NOT NULL DEFAULT 0,
    starting REAL NOT NULL DEFAULT 0,
    transferring REAL NOT NULL DEFAULT 0,
    waiting REAL NOT NULL DEFAULT 0,
    discarded REAL NOT NULL DEFAULT 0,
    attempts INTEGER NOT NULL DEFAULT 0,  -- the number of results that are over
    PRIMARY KEY (host, day, program)
) WITHOUT ROWID;
"""

_PAGES = """
-- One row with the current numbers of workunits, and of unfinished results (tallies.py). Here and in the next
-- tables, an exception counts as a failure.
CREATE TABLE tally (
    workunits INTEGER NOT NULL,
    succeeded INTEGER NOT NULL,
    failed INTEGER NOT NULL,
    unsent INTEGER NOT NULL,
    in_progress INTEGER NOT NULL
);
INSERT INTO tally VALUES (0, 0, 0, 0, 0);

-- The current numbers of a batch's workunits.
CREATE TABLE batch_tally (
    batch TEXT PRIMARY KEY,
    tasks INTEGER NOT NULL,
    done INTEGER NOT NULL,
    failed INTEGER NOT NULL,
    created REAL NOT NULL,
    ended REAL NOT NULL,  -- when one of them has last ended

    -- The collected workunits that are gone. They count in the batch of their function's first job.
    removed_done INTEGER NOT NULL DEFAULT 0,
    removed_failed INTEGER NOT NULL DEFAULT 0
) WITHOUT ROWID;
CREATE INDEX batch_tally_removed ON batch_tally (removed_done + removed_failed);

-- No longer used, like `further_calls`. Both can go when SCHEMA is raised for another reason.
CREATE TABLE batch_calls (
    batch TEXT PRIMARY KEY, calls INTEGER NOT NULL, calls_ended INTEGER NOT NULL
) WITHOUT ROWID;

-- The results that came back in each hour and minute, counted from 1970.
CREATE TABLE hourly (hour INTEGER PRIMARY KEY, good INTEGER NOT NULL, bad INTEGER NOT NULL);
CREATE TABLE minutely (minute INTEGER PRIMARY KEY, good INTEGER NOT NULL, bad INTEGER NOT NULL);

CREATE TABLE further_calls (
    unit INTEGER NOT NULL, period INTEGER NOT NULL, calls INTEGER NOT NULL, PRIMARY KEY (unit, period)
) WITHOUT ROWID;

-- The server's latest notice of each kind for the owner (problems.py).
CREATE TABLE notice (kind TEXT PRIMARY KEY, text TEXT NOT NULL, at REAL NOT NULL) WITHOUT ROWID;
"""

TABLES = f"""
PRAGMA application_id = {APPLICATION};
PRAGMA user_version = {SCHEMA};
{_VOLUNTEERS}{_APP_VERSIONS}{_WORKUNITS}{_RESULTS}{_PROGRAMS}{_PAGES}
{";".join(earlier_releases.ADDITIONS)};"""
