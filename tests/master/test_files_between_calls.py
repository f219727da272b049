"""Calls that read a file which other calls change get a warning, whichever ends first."""

import logging
import time
from pathlib import Path

import pymw
import pytest

from tests.master.in_place_tasks import SOON
from tests.support.soak import more

pytestmark = pytest.mark.slow

WARNING = "has read journal.log, which other calls have changed meanwhile"


def count_and_append(_=None):
    number = len(Path("journal.log").read_text().splitlines())
    with Path("journal.log").open("a") as journal:
        journal.write(f"{number}\n")


def count_if_there_and_append(_):
    number = len(Path("journal.log").read_text().splitlines()) if Path("journal.log").exists() else 0
    with Path("journal.log").open("a") as journal:
        journal.write(f"{number}\n")


def append_and_count(_):
    with Path("journal.log").open("a") as journal:
        journal.write("begun\n")
    return len(Path("journal.log").read_text().splitlines())


def open_for_both(_):
    with Path("journal.log").open("a+") as journal:
        journal.seek(0)
        journal.write(f"{len(journal.readlines())}\n")


def append_size(_):
    size = Path("journal.log").stat().st_size
    with Path("journal.log").open("a") as journal:
        journal.write(f"{size}\n")


def count_up(_):
    Path("journal.log").write_text(str(int(Path("journal.log").read_text()) + 1))


def append(number):
    header = "" if Path("journal.log").exists() else "number\n"
    with Path("journal.log").open("a") as journal:
        journal.write(f"{header}{number}\n")


def rewrite(_):
    Path("journal.log").write_text(Path("journal.log").read_text())


def read(*others):
    return [Path(path).read_text() for path in others], Path("journal.log").read_text()


@pytest.fixture(autouse=True)
def journal(tmp_path, monkeypatch, caplog):
    monkeypatch.chdir(tmp_path)
    caplog.set_level(logging.WARNING, "pymw")
    Path("journal.log").write_text("0\n")


@pytest.fixture
def master():
    with pymw.Master("generic", max_workers=1, files=True) as master:
        yield master


def run_together(master, calls):
    """Make the calls in order, but submit all before the first can end."""
    occupant = master.submit(time.sleep, SOON)  # of the only worker
    futures = [master.submit(*call) for call in calls]
    occupant.stop()
    for future in futures:
        future.result(SOON)


@pytest.mark.parametrize(
    "function", [count_and_append, count_up, *more(append_and_count, open_for_both, append_size)]
)
def test_calls_that_read_what_the_others_change_get_one_warning(master, function, caplog):
    list(master.map(function, range(4)))
    (message,) = caplog.messages
    assert f"{function.__name__} {WARNING}" in message and "did not see each other's changes" in message


def test_so_do_calls_that_each_find_the_file_missing_and_begin_it_with_the_same_line(master, caplog):
    Path("journal.log").unlink()
    run_together(master, [(count_if_there_and_append, number) for number in range(3)])
    (message,) = caplog.messages
    assert WARNING in message


@pytest.mark.parametrize("function", [append, *more(rewrite)])
def test_calls_that_only_append_or_change_nothing_are_quiet(master, function, caplog):
    list(master.map(function, range(3)))
    assert caplog.messages == []


@pytest.mark.parametrize("reader_is_first", [True, False])
def test_a_call_that_only_reads_is_named(master, reader_is_first, caplog):
    calls = [(read,), (append, 1)]
    run_together(master, calls if reader_is_first else reversed(calls))
    (message,) = caplog.messages
    assert f"read {WARNING}" in message


def test_a_call_with_more_inputs_than_its_report_can_name_gets_the_warning(master, caplog):
    others = [Path(f"{number}.txt") for number in range(150)]
    for path in others:
        path.touch()
    run_together(master, [(append, 1), (read, *others)])
    assert f"read {WARNING}" in caplog.text


def test_calls_one_after_the_other_see_the_changes_and_are_quiet(master, caplog):
    for _ in range(2):
        master.submit(count_and_append).result(SOON)
    reading = master.submit(read)
    Path("journal.log").write_text("the program's own change")
    assert (reading.result(SOON), caplog.messages) == (([], "0\n1\n2\n"), [])
