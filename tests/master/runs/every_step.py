"""Kills a program before each call by which it touches its run's folder, and starts it again.

python -m tests.master.runs.every_step FOLDER STRIDE OFFSET prints, as JSON, what each restarted program
had, and first what one had that was not disturbed. Programs are forks of this one, which start quickly.
"""

from __future__ import annotations

import itertools
import json
import os
import signal
import sqlite3
import sys
import traceback
from functools import partial
from pathlib import Path
from typing import Any

import pymw
import pymw.runs.run  # so that forks have it


def work(x: int) -> int:
    if x == 3:
        raise ValueError(x)
    Path("out.txt").write_text(str(x), encoding="utf-8")
    return x * x


def program(folder: Path) -> dict[str, Any]:
    """Finish some tasks, and return all that a scientist can see of them."""
    run, results = folder / "run", folder / "results"
    with pymw.Master("multicore", max_workers=1, run=run, files_to=results, outputs=["out.txt"]) as master:
        tasks = [master.submit(work, x) for x in range(4)]
        values = [repr(task.exception() or task.result()) for task in tasks]
        texts = [path.read_text("utf-8") for task in tasks for path in task.files.values()]
    return {
        "values": values,
        "texts": texts,
        "files": sorted(path.read_text("utf-8") for path in results.rglob("*") if path.is_file()),
        "run": sorted((task.args[0], task.state, repr(task.value)) for task in pymw.load_run(run)),
    }


class Killer:
    """Kills this process at one of the steps that it takes in a folder."""

    def __init__(self, folder: Path, last: int) -> None:
        self._folder = str(folder)
        self._left = last
        killer = self

        class Connection(sqlite3.Connection):
            """A connection that counts each statement as a step."""

        for name in ("execute", "executemany", "executescript", "close"):
            setattr(Connection, name, _stepping(killer, getattr(sqlite3.Connection, name)))
        # An assignment to sqlite3.connect would be a setting of the program, which its tasks get: the program
        # that is started again would have another function, and compute all anew.
        vars(sqlite3)["connect"] = partial(sqlite3.connect, factory=Connection)
        sys.addaudithook(self._heard)

    def _heard(self, event: str, arguments: tuple[Any, ...]) -> None:
        is_call = event == "open" or event.startswith(("os.", "shutil.", "sqlite3.connect"))
        if is_call and any(str(argument).startswith(self._folder) for argument in arguments):
            self.step()

    def step(self) -> None:
        self._left -= 1
        if self._left == 0:
            os.kill(os.getpid(), signal.SIGKILL)


def _stepping(killer: Killer, method: Any) -> Any:
    def call(connection: sqlite3.Connection, *arguments: Any) -> Any:
        killer.step()
        return method(connection, *arguments)

    return call


def in_a_fork(folder: Path, last: int = 0) -> bool:
    """Run the program in another process, killed at step `last`; return whether it survived."""
    child = os.fork()
    if child == 0:
        code = 1
        try:
            if last:
                Killer(folder, last)
            answer = json.dumps(program(folder))
            if not last:
                folder.with_suffix(".json").write_text(answer, encoding="utf-8")
            code = 0
        except BaseException:
            traceback.print_exc()
        finally:
            os._exit(code)
    status = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
    assert status in (0, -signal.SIGKILL), status
    return status == 0


def main() -> None:
    folder, stride, offset = Path(sys.argv[1]), int(sys.argv[2]), int(sys.argv[3])
    assert in_a_fork(folder / "whole")
    for last in itertools.count(1 + offset, stride):
        if in_a_fork(folder / str(last), last):
            break
        assert in_a_fork(folder / str(last))
    answers = sorted(folder.glob("*.json"), key=lambda path: (path.stem != "whole", path.stem))
    print(json.dumps({path.stem: json.loads(path.read_text("utf-8")) for path in answers}))


if __name__ == "__main__":
    main()
