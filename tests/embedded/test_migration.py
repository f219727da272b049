"""The database of every earlier release becomes one of today's, and keeps what it has.

earlier/databases.tar.xz has the database of a project in use, as each release left it, named by its commit.
ead91b51 has the last additions to version 2, and f6b01b84 has converted that database to version 3.
c46dc655 has converted that one to version 4.
"""

import random
import re
import sqlite3
import tarfile
from collections import Counter
from contextlib import closing
from pathlib import Path

import pytest
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.records import database
from pymw_server.embedded.scheduling import paces
from pymw_server.embedded.upgrade import upgrade

from tests.embedded import invariants

pytestmark = pytest.mark.moderate

RELEASES = (
    "9bcab69",
    "a93e751",
    "1453d054",
    "5fd31074",
    "536ece46",
    "55ac0e7b",
    "e9a0bb05",
    "ead91b51",
    "f6b01b84",
    "c46dc655",
)
UNUSED = {"pace", "program.heard", "host.availability"}
# Other tests show where their values go.
REPLACED = {"learned", "suspension", "postponement", "account.authenticator", "account.weak"}


def stored(release: str, folder: Path) -> Layout:
    layout = Layout(folder)
    (folder / "keys").mkdir(parents=True)
    with tarfile.open(Path(__file__).parent / "earlier" / "databases.tar.xz") as archive:
        layout.database.write_bytes(archive.extractfile(f"{release}.sqlite").read())
    return layout


def opened(path: Path) -> closing:
    db = sqlite3.connect(path, isolation_level=None)
    db.execute("PRAGMA synchronous = OFF")
    return closing(db)


def columns(db: sqlite3.Connection) -> dict[str, dict[str, str]]:
    """The types of all columns, by table and name."""
    tables = [name for (name,) in db.execute("SELECT name FROM sqlite_master WHERE type = 'table'")]
    return {name: dict(db.execute("SELECT name, type FROM pragma_table_info(?)", (name,))) for name in tables}


def rows(db: sqlite3.Connection, table: str, names) -> Counter:
    """The rows, with the type of each value."""
    return Counter(map(repr, db.execute(f"SELECT {', '.join(names)} FROM {table}")))


def structure(db: sqlite3.Connection) -> list[object]:
    pragmas = [db.execute(f"PRAGMA {name}").fetchone() for name in ("application_id", "user_version")]
    return [*pragmas, *db.execute("SELECT type, name, tbl_name, sql FROM sqlite_master ORDER BY name")]


@pytest.mark.parametrize("release", RELEASES)
def test_an_upgraded_database_is_like_a_new_one(release, tmp_path):
    layout = stored(release, tmp_path / "earlier")
    upgrade(layout)
    database.create(tmp_path / "new.sqlite")
    with opened(layout.database) as db, opened(tmp_path / "new.sqlite") as new:
        assert structure(db) == structure(new)
        assert db.execute("PRAGMA integrity_check").fetchall() == [("ok",)]
        invariants.check(db)
        # The first two releases have not recorded exceptions; the next two have counted them as successes.
        values = 4 if release in RELEASES[:2] else 2
        tally = db.execute("SELECT workunits, succeeded, failed FROM tally").fetchone()
        assert tally[:2] == (8, values)
        assert db.execute("SELECT sum(tasks), sum(done), sum(failed) FROM batch_tally").fetchone() == tally
        assert db.execute("SELECT sum(jobs), sum(done) FROM function_tally").fetchone() == (8, values)
        assert db.execute("SELECT sum(good + bad) > 0 FROM hourly").fetchone() == (1,)
        programs = "SELECT DISTINCT program IN (SELECT name FROM program) FROM result WHERE state IN (2, 4)"
        assert db.execute(programs).fetchall() == [(1,)]


@pytest.mark.parametrize("release", RELEASES)
def test_every_value_is_kept(release, tmp_path):
    layout, chance = stored(release, tmp_path), random.Random(release)
    values = {
        "INTEGER": lambda: chance.randrange(1000, 2**40),
        "REAL": lambda: chance.uniform(0, 2e9),
        "TEXT": lambda: f"ü\0'{chance.random()}",
        "BLOB": lambda: chance.randbytes(20),
    }
    with opened(layout.database) as db:
        earlier = columns(db)
        for (trigger,) in db.execute("SELECT name FROM sqlite_master WHERE type = 'trigger'").fetchall():
            db.execute(f"DROP TRIGGER {trigger}")
        for table in sorted(earlier.keys() - {"sqlite_sequence", "tally"}):
            kinds = earlier[table].values()
            made_up = [[values[kind]() for kind in kinds] for _ in range(5)]
            db.executemany(f"INSERT INTO {table} VALUES ({', '.join('?' * len(kinds))})", made_up)
        db.execute("UPDATE sqlite_sequence SET seq = seq + 7")  # as if the last rows were removed
    with opened(upgrade(layout)) as before, opened(layout.database) as after:
        recounted = {"tally"} if "raised" in earlier["workunit"] else {"tally", "batch_tally"}
        for table in earlier.keys() - UNUSED - REPLACED - recounted:
            names = [name for name in earlier[table] if f"{table}.{name}" not in UNUSED | REPLACED]
            assert not rows(before, table, names) - rows(after, table, names), table


def test_suspended_and_postponed_results_remain_paused(tmp_path):
    layout = stored("e9a0bb05", tmp_path)
    with opened(layout.database) as db:
        db.execute("DELETE FROM suspension")
        db.execute("INSERT INTO suspension VALUES (1, 10), (3, 30)")
        db.execute("INSERT INTO postponement VALUES (2, 20, 'no memory'), (3, 31, 'no disk')")
    upgrade(layout)
    with opened(layout.database) as db:
        pauses = db.execute("SELECT result, since, reason FROM pause").fetchall()
    assert pauses == [(1, 10, ""), (2, 20, "no memory"), (3, 31, "no disk")]


def test_what_an_earlier_release_has_learned_is_kept(tmp_path):
    layout = stored("536ece46", tmp_path)
    with opened(layout.database) as db:
        db.execute("INSERT INTO learned VALUES ('bundle', 1, 500, 4e11, 1e9, 10, 0)")
    upgrade(layout)
    with closing(database.connect(layout.database)) as db:
        pace = paces.read_for(db, 1, "program", "function", "bundle")
    assert (pace.operations, pace.memory(1)) == (pytest.approx(4e11), 1e9)


_OPEN = "canonical IS NULL AND error_mask = 0"
# What the server does to rows. A list in braces stands for one of its values.
_STEPS = (
    """INSERT OR IGNORE INTO workunit (name, batch, content, job, created, target_nresults, min_quorum,
        max_error_results, max_total_results, delay_bound, memory_bound, function, calls, priority)
    VALUES ('{p|q}_' || :n, '{a|b}', x'', '{|"gpu":}', :n, 1, 1, 1, 1, 1, 1, '{|f|g}', {1|5}, {0|0|1})""",
    """INSERT INTO result (workunit, name, retry, created, state, nonce)
    SELECT id, :n, 0, :n, 2, 0 FROM workunit WHERE id = :workunit""",
    """UPDATE result SET state = 4, host = 1, sent = :n, advance = {0|8}, width = {1|2}
    WHERE id <= :result AND state = 2""",
    "UPDATE result SET worked = worked + 2, held = held + 4 WHERE id = :result AND state = 4",
    """UPDATE result SET state = 5, received = :n * 100, elapsed = 16, in_calls = 1, starting = 0.5,
        (outcome, exit_status) = ({1, 0|1, 0|3, 202|3, 1}),
        problem = '{|ValueError}' WHERE id <= :result AND state = 4""",
    "UPDATE result SET validity = {1|2} WHERE id = :result AND outcome = 1",
    f"""UPDATE workunit
    SET canonical = (SELECT max(id) FROM result WHERE workunit = workunit.id AND outcome = 1)
    WHERE {_OPEN} AND id IN (SELECT workunit FROM result WHERE outcome = 1)""",
    f"UPDATE workunit SET error_mask = {{2|16}} WHERE id = :workunit AND {_OPEN} AND :n % 4 = 0",
    "INSERT OR IGNORE INTO undelivered SELECT id, '', 0, '' FROM result WHERE id = :result",
    "INSERT OR IGNORE INTO batch_calls SELECT batch, 1, 1 FROM batch_tally",
    "INSERT OR IGNORE INTO function_time (program, function) SELECT program, function FROM function_tally",
    "INSERT OR IGNORE INTO run_time SELECT program, function, 1, 'code', :n, 1, 1, :n, 1 FROM function_tally",
    """DELETE FROM result WHERE workunit = :workunit AND :n % 2;
    DELETE FROM workunit WHERE id = :workunit AND :n % 2""",
)


def test_the_triggers_count_as_those_of_version_2(tmp_path):
    layout, chance = stored("ead91b51", tmp_path), random.Random(0)
    with opened(upgrade(layout)) as earlier, opened(layout.database) as db:
        old, new = columns(earlier), columns(db)
        in_both = {table: old[table].keys() & new[table].keys() for table in old.keys() & new.keys()}
        db.execute("DROP TRIGGER job_of_earlier_program")  # the same statements must run on both
        for number in range(1500):
            step = re.sub(r"{(.*?)}", lambda found: chance.choice(found[1].split("|")), chance.choice(_STEPS))
            values = {"n": number}
            for table in ("workunit", "result"):
                ids = [row[0] for row in db.execute(f"SELECT id FROM {table} ORDER BY id")]
                values[table] = chance.choice(ids[-6:] if number % 5 else ids) if ids else 0
            for statement in step.split(";"):
                earlier.execute(statement, values)
                db.execute(statement, values)
            if number % 50 == 49:
                for table in in_both if number % 500 == 499 else ("tally", "program"):
                    names = sorted(in_both[table] - {"ended"})  # from the real clock
                    assert rows(db, table, names) == rows(earlier, table, names), table
        assert db.execute("SELECT count(*) FROM workunit WHERE raised").fetchone()[0] > 1
