"""Measures how fast results move from a stock project to TASK_DIR, with a real MariaDB.

python benchmarks/assimilator.py [JOBS [BYTES]]     (10000 jobs; results and logs of 1000 bytes each)

Compares this with the alternatives: a script for each workunit, as in BOINC's script_assimilator, and a
program that handles one workunit after the other. Both our batches and the second program's workunits are
synced to the disk before the database is updated; the script syncs nothing.
"""

from __future__ import annotations

import argparse
import io
import os
import shlex
import sys
import tempfile
import time
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from pathlib import Path

from pymw_server.stock.assimilator.conventions import Log, Stop
from pymw_server.stock.assimilator.daemon import Daemon
from pymw_server.stock.assimilator.finished_workunits import FinishedWorkunit, FinishedWorkunits
from pymw_server.stock.assimilator.handover import Handover
from rich.console import Console
from rich.table import Table

sys.path.insert(0, str(Path(__file__).parent.parent))
from tests.stock.stock_project import Attempt, StockProject
from tests.support import mariadb

BATCH = "pymw_0123456789ab"
SLICE = 2000  # workunits per insert
FEW = 20  # the slow ways handle one workunit in this many


def ready(project: StockProject, jobs: int, size: int) -> list[FinishedWorkunit]:
    """Workunits with a canonical result each, ready to be assimilated."""
    project.database.change("UPDATE workunit SET assimilate_state = 2")
    project.tasks.create(BATCH)
    ids: list[int] = []
    kind = f"{time.time_ns():x}"
    names = [f"{BATCH}_{kind}{number}" for number in range(jobs)]
    files = {"pymw_result": os.urandom(size), "pymw_log": os.urandom(size)}
    for start in range(0, jobs, SLICE):
        ids += project.finished(dict.fromkeys(names[start : start + SLICE], Attempt(files=files)))
    os.sync()
    rows = project.database.rows("SELECT id, name, error_mask, canonical_resultid FROM workunit")
    found = {row[0]: FinishedWorkunit(*row) for row in rows}
    return [found[number] for number in ids]


def ours(project: StockProject, workunits: Sequence[FinishedWorkunit]) -> None:
    """pymw_assimilator."""
    stop = Stop(project.home.folder / "stop_daemons")
    with stop.signals_blocked():
        assert Daemon(project.home, project.tasks, Log(io.StringIO()), stop, "pymw").one_pass()


def one_by_one(project: StockProject, workunits: Sequence[FinishedWorkunit]) -> None:
    """The same steps for one workunit after the other."""
    stop = Stop(project.home.folder / "stop_daemons")
    queue = FinishedWorkunits(project.home.database, "pymw")
    handover = Handover(project.home, queue, project.tasks, Log(io.StringIO()), stop)
    handover.begin_sweep(completed=True)
    with stop.signals_blocked():
        for workunit in workunits:
            assert handover.round([workunit]) == (1, 1)
    queue.close()


def a_script_each(project: StockProject, workunits: Sequence[FinishedWorkunit]) -> None:
    """A shell with cp for each workunit, its results selected and its row updated one by one."""
    target = project.task_dir / BATCH
    for workunit in workunits:
        project.database.rows("SELECT * FROM result WHERE workunitid = %s", (workunit.id,))
        files = [str(project.upload(workunit.name, output)) for output in (0, 1)]
        assert os.system(f"cp {shlex.join(files)} {shlex.quote(str(target))}") == 0
        done = "UPDATE workunit SET assimilate_state = 2, transition_time = UNIX_TIMESTAMP() WHERE id = %s"
        project.database.change(done, (workunit.id,))


WAYS: list[tuple[str, Callable[[StockProject, Sequence[FinishedWorkunit]], None], int, str]] = [
    ("pymw_assimilator", ours, 1, "yes"),
    ("one workunit after the other", one_by_one, FEW, "yes"),
    ("a script for each workunit", a_script_each, FEW, "no"),
]


def main() -> None:
    """Print results assimilated per second."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter, usage=argparse.SUPPRESS
    )
    parser.add_argument("jobs", nargs="?", type=int, default=10_000, help="workunits")
    parser.add_argument("bytes", nargs="?", type=int, default=1000, help="of a result, and of a log")
    options = parser.parse_args()
    program = mariadb.find()
    if program is None:
        parser.exit(2, "there is no MariaDB here: apt-get install mariadb-server-core.\n")
    table = Table(title=f"results of {options.bytes:,} bytes, and as large logs")
    for heading in ("", "workunits", "seconds", "a second", "durable"):
        table.add_column(heading, justify="right" if heading else "left")
    with ExitStack() as stack:
        server = mariadb.MariaDB(program)
        stack.callback(server.remove)
        os.environ.update(server.environment)
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="pymw-assimilator-")))
        project = StockProject(folder, server.create_database())
        stack.callback(project.close)
        for name, work, part, durable in WAYS:
            workunits = ready(project, options.jobs // part, options.bytes)
            began = time.perf_counter()
            work(project, workunits)
            took = time.perf_counter() - began
            assert set(project.states().values()) == {2}
            rate = f"{len(workunits) / took:,.0f}"
            table.add_row(name, f"{len(workunits):,}", f"{took:.2f}", rate, durable)
    Console().print(table)


if __name__ == "__main__":
    main()
