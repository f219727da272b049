"""Tasks with runtime="wasi" on this computer: they do what tasks do, and nothing else."""

import os
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pymw
import pytest
from pymw import errors

from tests.support.soak import more
from tests.support.waiting import wait_for
from tests.wasi.tasks import programs


@pytest.fixture(scope="module")
def master(tmp_path_factory: pytest.TempPathFactory) -> Iterator[pymw.Master]:
    folder = tmp_path_factory.mktemp("files")
    with pymw.Master("generic", max_workers=2, runtime="wasi", files_to=folder) as opened:
        yield opened


def test_a_task_computes_prints_reports_and_leaves_files(master: pymw.Master) -> None:
    future = master.options(outputs=["*.txt"]).submit(programs.walk, 60)
    value = future.result(60)
    lines = future.stdout.splitlines()
    assert [line.split()[1] for line in lines] == [str(step) for step in range(60)]
    assert float(lines[-1].split()[2]) == value
    assert future.files["walk.txt"].read_text().splitlines()[-1] == f"59 {value!r}"
    assert (future.reports, future.progress) == ([0, 20, 40], 1.0)
    assert (future.log["sandbox"], future.log["python"].startswith("3.13.")) == ("wasi", True)


def test_a_running_task_reports_progress_and_can_be_cancelled(master: pymw.Master) -> None:
    future = master.submit(programs.walk, 100_000)
    wait_for(lambda: 0 < future.progress < 1 and future.reports)
    assert future.cancel()


def test_two_computers_would_see_the_same(master: pymw.Master) -> None:
    first, second = (master.submit(programs.found).result(30) for _ in range(2))
    assert first == second
    assert first[:2] == ("wasi", 2**31 - 1)


IN_NEW_YORK = """
import pymw
def noon():
    import datetime, time
    return datetime.datetime(2026, 7, 1, 12).timestamp(), time.ctime(0)
with pymw.Master("generic", runtime="wasi") as master:
    assert master.submit(noon).result(60) == noon() == (1782921600, "Wed Dec 31 19:00:00 1969")
"""


@pytest.mark.slow
def test_a_task_has_the_time_zone_of_its_program(tmp_path: Path) -> None:
    (tmp_path / "program.py").write_text(IN_NEW_YORK)
    variables = {**os.environ, "TZ": "EST5EDT,M3.2.0,M11.1.0"}
    subprocess.run([sys.executable, "program.py"], cwd=tmp_path, env=variables, check=True, timeout=120)


def test_each_task_draws_other_numbers(master: pymw.Master) -> None:
    drawn = [master.submit(programs.drawn).result(30) for _ in range(3)]
    assert len(set(drawn)) == 3


def test_a_task_sees_only_its_own_folders(master: pymw.Master) -> None:
    seen = master.options(doubts="warn").submit(programs.seen).result(30)
    # Paths in the task's own folder come back as the program's.
    elsewhere = [path for path in seen if Path(path).parent != Path.cwd()]
    assert len(elsewhere) < len(seen)
    assert {path.split("/")[1] for path in elsewhere} == {"slot", "in", "lib"}
    assert "/in/arguments" in seen


@pytest.mark.parametrize(
    "path", ["/etc/passwd", "../../etc/passwd", "/proc/self/environ", "/slot/../../init_data.xml"]
)
def test_no_other_file_can_be_read(master: pymw.Master, path: str) -> None:
    with pytest.raises((FileNotFoundError, PermissionError)):
        master.submit(programs.opened, path).result(30)


def test_no_link_leads_out(master: pymw.Master, tmp_path: Path) -> None:
    secret = tmp_path / "secret"
    secret.write_text("secret")
    with pytest.raises(OSError, match="Not supported"):
        master.submit(programs.linked, str(secret)).result(30)


@pytest.mark.parametrize(
    ("function", "lacks"),
    [
        (programs.connected, "socket"),
        (programs.wrapped, "the module mmap:"),
        (programs.started, "subprocess"),
        (programs.threaded, "threading"),
        *more((programs.downloaded, "socket"), (programs.forked, "os.fork")),
    ],
)
def test_what_the_runtime_cannot_do_is_missing(
    master: pymw.Master, function: Callable[..., Any], lacks: str
) -> None:
    with pytest.raises(errors.ModuleMissing, match=f"the wasi runtime .*{lacks}"):
        master.submit(function).result(30)


def test_memory_is_limited(master: pymw.Master) -> None:
    with pytest.raises(errors.OutOfMemory):
        master.submit(programs.greedy).result(60)


def test_one_block_may_take_most_of_the_memory(master: pymw.Master) -> None:
    assert master.submit(programs.large).result(60) == 540_000_000


def test_a_time_limit_stops_it(master: pymw.Master) -> None:
    with pytest.raises(errors.TimeLimitExceeded):
        master.options(timeout=1).submit(programs.walk, 100_000).result(30)


def test_python_programs_run_unchanged(master: pymw.Master, tmp_path: Path) -> None:
    script = tmp_path / "sim.py"
    script.write_text("import sys\nprint(sys.platform, float(sys.argv[1]) * 2)\nsys.exit(int(sys.argv[2]))\n")
    program = pymw.command(["python3", script, "{}", "0"])
    assert master.submit(program, 21).result(30).stdout == "wasi 42.0\n"
    with pytest.raises(errors.CommandFailed, match="exit status 3"):
        master.submit(pymw.command(["python3", script, "{}", "3"]), 1).result(30)
    with pytest.raises(errors.ModuleMissing, match="lacks ls: it runs only Python programs"):
        master.submit(pymw.command("ls")).result(30)


def test_short_calls_of_a_map_come_in_order(master: pymw.Master) -> None:
    assert list(master.map(programs.floats, range(6))) == [
        master.submit(programs.floats, n).result(30) for n in range(6)
    ]


@pytest.mark.parametrize("options", [{"network": True}, {"cores": 2}, {"memory": 5e9}])
def test_unsupported_options_are_refused(options: dict[str, Any]) -> None:
    with pytest.raises(ValueError, match='cannot be used with runtime="wasi"'):
        pymw.Master("generic", runtime="wasi", **options)


def test_other_interfaces_say_that_they_have_no_runtime() -> None:
    with (
        pymw.Master(1, runtime="wasi") as master,
        pytest.raises(errors.FunctionError, match="leave it out here"),
    ):
        master.submit(programs.drawn)
