"""No frequent query reads a whole table, however many workunits there are."""

import re
from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path

import pytest
from pymw.boinc.protocol.jobs import Workunit
from pymw_server.embedded.http.uploads import Digest
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.records import database, job_queries, submission
from pymw_server.embedded.rpc import batches
from pymw_server.embedded.scheduling.request import Computer, ReportedResult, SchedulerRequest, UploadedFile
from pymw_server.embedded.scheduling.scheduler import Scheduler
from pymw_server.embedded.settings import Settings
from pymw_server.embedded.validation import deadlines
from pymw_server.embedded.web import figures

from tests.embedded.server_core import empty_project

SETTINGS = Settings(name="Lab", url="http://127.0.0.1:8080/pymw/")
# What may be read whole: an index (or a table as small) to be counted; what has few rows, the last of which
# is what housekeeping cuts off at 10,000.
COUNTED = re.compile(r"SCAN (finished|\w+ USING (COVERING )?INDEX \w+): SELECT count\(\*\) FROM")
# These indexes hold only results in progress, and undecided exceptions.
PARTIAL = re.compile(r"SCAN result USING INDEX result_(deadline|raised): .* LIMIT \d+$", re.DOTALL)
SMALL = (
    "tally",
    "sqlite_sequence",
    "app_version",
    "app_file",
    "host",
    "account",
    "(subquery-1)",
    "waiting",
    "own",  # the last few results of one computer
    "json_each",
    "CONSTANT",
)


@pytest.fixture
def statements(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Callable[..., list[str]]]:
    """Record the statements that the database executes."""
    monkeypatch.setattr("secrets.randbits", lambda bits: 1)  # part of the names of output files
    db = database.connect(empty_project(tmp_path))
    workunits = [Workunit(name=f"wu{number}", inputs=(), batch="b") for number in range(20)]
    with database.transaction(db):
        submission.submit(db, workunits, 0)
    queries = list[str]()
    db.set_trace_callback(queries.append)
    scheduler = Scheduler(SETTINGS, "key", b"secret", str)

    def do(reports: list[ReportedResult], digests: dict[str, Digest], now: float) -> list[str]:
        request = SchedulerRequest(
            *("0" * 32, int(bool(reports)), 1, "7", ("p",), True, 1.0, 4.0, "key"),
            computer=Computer("cpid", "", "", 1, 1e9, 1e9),
            reports=reports,
            others={"wu9_0"},
            files=["bundle"],
        )
        scheduler.answer(db, request, digests, "", now)
        deadlines.tidy(db, SETTINGS, 1e6, now)
        job_queries.counts(db)
        job_queries.hosts(db)
        job_queries.progress(db, ["wu1"])
        job_queries.reported(db, ["wu1"])
        job_queries.finished_since(db, Layout(tmp_path), 0, 10)
        job_queries.last_sequence(db)
        return [text for text in queries if re.match(r"\s*(SELECT|UPDATE|DELETE|INSERT)", text)]

    def plans(*about: object) -> list[str]:
        return [
            f"{row['detail']}: {text}"
            for text in dict.fromkeys(do(*about))  # type: ignore[arg-type]
            for row in db.execute(f"EXPLAIN QUERY PLAN {text}").fetchall()
        ]

    with closing(db):
        yield plans


def test_no_hot_query_reads_a_whole_table(statements: Callable[..., list[str]]) -> None:
    statements([], {}, 0.0)
    output = UploadedFile(1, "a", False)
    success = ReportedResult("wu0_0", 0, 5, 1.0, 1.0, "", {"wu0_0_r1_0": output})
    failure = ReportedResult("wu1_0", 1, 3, 1.0, 1.0, "", {})
    plans = statements([success, failure], {"wu0_0_r1_0": Digest(1, "a", b"a" * 32)}, 1e6)
    assert len(plans) > 30
    scans = [plan for plan in plans if plan.startswith("SCAN") and not PARTIAL.match(plan)]
    wrong = [plan for plan in scans if plan.split()[1].rstrip(":") not in SMALL and not COUNTED.match(plan)]
    assert wrong == []


def test_bulk_operations_take_few_statements(tmp_path: Path) -> None:
    """Cancelling a hundred thousand workunits, or listing batches, must not ask for each of them."""
    names = [f"wu{number}" for number in range(300)]
    with closing(database.connect(empty_project(tmp_path))) as db:
        with database.transaction(db):
            submission.submit(db, [Workunit(name=name, inputs=(), batch="b7") for name in names], 0)
            for number in range(30):
                batches.create(db, f"b{number}", 0, 0)
        statements = list[str]()
        db.set_trace_callback(statements.append)
        assert submission.cancel(db, names) == 300
        assert [(each.jobs, each.failed) for each in batches.every(db)].count((300, 300)) == 1
        assert len(set(statements)) < 10  # a trigger repeats that of the statement


def test_the_front_page_does_not_read_all_computers(tmp_path: Path) -> None:
    with closing(database.connect(empty_project(tmp_path))) as db:
        for query, index, values in (
            (figures._BY_CREDIT, "host_credit", ()),
            (figures._BY_PLATFORM, "host_platform", (0,)),
        ):
            plan = [row["detail"] for row in db.execute(f"EXPLAIN QUERY PLAN {query}", values)]
            assert any(index in line for line in plan), plan
