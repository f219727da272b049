"""A file is replaced only by a task that has succeeded, and had its contents or wrote it anew."""

import logging
import mmap
import sqlite3
from contextlib import closing
from pathlib import Path

import pymw
import pytest

from tests.master.in_place_tasks import SOON, task_of

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module", params=["multicore", "generic"])
def shared_master(request, tmp_path_factory):
    with pymw.Master(
        request.param, max_workers=1, doubts="warn", files_to=tmp_path_factory.mktemp("files")
    ) as master:
        yield master


@pytest.fixture
def master(shared_master):
    return shared_master.options(outputs="logs/", in_place=True)


@pytest.fixture(autouse=True)
def home(tmp_path, monkeypatch, caplog):
    (tmp_path / "logs").mkdir()
    (tmp_path / "logs/a.log").write_text("old\n")
    monkeypatch.chdir(tmp_path)
    caplog.set_level(logging.WARNING, "pymw")
    return tmp_path


def kept_in(text):
    return Path(text.partition(" in /")[2].split()[0].rstrip(",").join(["/", ""]))


def log():
    return Path("logs/a.log").read_text()


@pytest.mark.parametrize("files", [False, ["logs/a.log"]])
def test_the_lines_of_all_tasks_are_appended_to_the_old_ones(master, files, caplog):
    append = task_of("with open('logs/a.log', 'a') as file: file.write(line)", "line")
    list(master.options(files=files).map(append, ["1\n", "1\n", "old\n"]))
    assert (log(), caplog.text) == ("old\n1\n1\nold\n", "")


@pytest.mark.usual
@pytest.mark.parametrize(
    ("body", "files"),
    [
        ("Path('logs/a.log').write_text('new')", False),
        ("Path('part').write_text('new'); os.replace('part', 'logs/a.log')", False),
        ("Path('part').write_text('new'); shutil.copy('part', 'logs/a.log'); os.remove('part')", False),
        ("Path('logs/a.log').resolve().write_text('new')", False),
        ("subprocess.run('printf new > logs/a.log', shell=True)", False),
        ("subprocess.run(['sed', '-i', '-z', 's/old./new/', 'logs/a.log'])", ["logs/"]),
        ("p = Path('logs/a.log'); p.write_text(p.read_text().replace('old\\n', 'new'))", ["logs/"]),
    ],
)
def test_a_task_replaces_what_it_had_or_wrote_anew(master, body, files, caplog):
    Path("logs/a.log").chmod(0o600)
    master.options(files=files).submit(task_of(body)).result(SOON)
    assert (log(), caplog.text) == ("new", "")
    assert Path("logs/a.log").stat().st_mode & 0o777 == 0o600


@pytest.mark.parametrize(
    "body",
    [
        "p = Path('logs/a.log'); p.write_text((p.read_text() if p.exists() else '') + 'new')",
        "if not os.path.exists('logs/a.log'): Path('logs/a.log').open('a').write('new')",
        "if not os.path.lexists('logs/a.log'): Path('logs/a.log').write_text('new')",
        "if not os.access('logs/a.log', os.F_OK): Path('logs/a.log').write_text('new')",
        "os.system('printf new >> logs/a.log')",
        "Path('logs/a.log').open('x').write('new')",
    ],
)
def test_a_task_that_depended_on_a_file_it_lacked_leaves_both_versions(master, body, caplog):
    future = master.submit(task_of(body))
    future.result(SOON)
    assert (log(), future.files) == ("old\n", {})
    assert (kept_in(caplog.text) / "logs/a.log").read_text() == "new"


@pytest.mark.parametrize("files", [["sim"], ["sim", "logs/a.log"]])
def test_a_conflict_holds_back_only_that_file(master, files, caplog):
    Path("sim").write_text("#!/bin/sh\necho $1 > logs/result_$1; echo run $1 >> logs/a.log\n")
    Path("sim").chmod(0o755)
    simulate = task_of("return subprocess.call(['./sim', seed])", "seed")
    assert list(master.options(files=files).map(simulate, "123")) == [0, 0, 0]
    assert [Path(f"logs/result_{seed}").read_text() for seed in "123"] == ["1\n", "2\n", "3\n"]
    [conflict] = [message for message in caplog.messages if "a.log, which cannot be put in place" in message]
    kept = kept_in(conflict).parent.glob(f"{simulate.__name__}-*/logs/a.log")
    lines = {line for path in (*kept, Path("logs/a.log")) for line in path.read_text().splitlines()}
    assert lines == {"old", "run 1", "run 2", "run 3"}


def test_the_parts_of_a_format_are_held_back_together(master, caplog):
    Path("logs/wells.dbf").write_text("old")
    body = "for name in ('wells.shp', 'wells.dbf', 'wells.csv'): Path('logs', name).open('x').close()"
    master.submit(task_of(body)).result(SOON)
    assert sorted(path.name for path in Path("logs").glob("wells.*")) == ["wells.csv", "wells.dbf"]
    assert "wrote logs/wells.dbf, logs/wells.shp, which cannot" in caplog.text


def test_a_database_that_the_task_lacked_is_not_replaced(master, caplog):
    with closing(sqlite3.connect("logs/all.db")) as database:
        database.execute("CREATE TABLE old (x)")
    before = Path("logs/all.db").read_bytes()
    future = master.submit(task_of("sqlite3.connect('logs/all.db').execute('CREATE TABLE new (x)')"))
    future.result(SOON)
    assert "cannot be put in place" in caplog.text and Path("logs/all.db").read_bytes() == before


def test_a_database_is_not_replaced_under_the_log_of_an_open_connection(master, caplog):
    insert = task_of(
        "c = sqlite3.connect('logs/all.db'); c.executescript('INSERT INTO t VALUES (1)'); c.close()"
    )
    with closing(sqlite3.connect("logs/all.db")) as database:
        database.executescript("PRAGMA journal_mode=WAL; CREATE TABLE t (x); PRAGMA wal_checkpoint(TRUNCATE)")
        future = master.options(files=["logs/all.db"]).submit(insert)
        future.result(SOON)
        assert "this database is open" in caplog.text
    with closing(sqlite3.connect(kept_in(caplog.text) / "logs/all.db")) as kept:
        assert kept.execute("SELECT x FROM t").fetchall() == [(1,)]


def test_a_program_that_has_mapped_a_file_sees_the_task_s_change_and_keeps_its_own(master, caplog):
    fill = task_of("with open('logs/a.log', 'r+') as file: file.write('T')")
    with Path("logs/a.log").open("r+b") as file, mmap.mmap(file.fileno(), 0) as mapped:
        master.options(files=["logs/a.log"]).submit(fill).result(SOON)
        mapped[1:2] = b"P"
        assert mapped[:] == b"TPd\n"
    assert (log(), caplog.text) == ("TPd\n", "")


def test_a_file_is_kept_if_the_task_may_have_written_it_because_a_listing_lacked_it(master, caplog):
    master.submit(task_of("if not os.listdir('logs'): Path('logs/a.log').write_text('new')")).result(SOON)
    assert log() == "new" and (kept_in(caplog.text) / "logs/a.log").read_text() == "old\n"


def test_a_task_that_has_failed_replaces_nothing(master, caplog):
    future = master.options(files=["logs/"]).submit(task_of("open('logs/a.log', 'w').write('half'); 1 / 0"))
    error = future.exception(SOON)
    assert isinstance(error, ZeroDivisionError) and log() == "old\n"
    said = "".join(getattr(error, "__notes__", ())) or caplog.text
    assert (kept_in(said) / "logs/a.log").read_text() == "half"


def test_a_change_since_the_task_got_the_file_is_not_lost(master, home, caplog):
    body = f"""
        os.system('echo edit | tee -a {home}/logs/a.log')  # as the user would in the meantime
        Path('logs/a.log').write_text(2 * Path('logs/a.log').read_text())
    """
    future = master.options(files=["logs/"]).submit(task_of(body))
    future.result(SOON)
    assert "has changed since" in caplog.text and log() == "old\nedit\n"


def test_the_old_version_is_kept_if_a_program_has_written_the_file(master, caplog):
    master.submit(task_of("subprocess.run(['tee', '-a', 'logs/a.log'], input=b'new')")).result(SOON)
    assert log() == "new" and (kept_in(caplog.text) / "logs/a.log").read_text() == "old\n"


def test_the_hidden_files_of_a_store_arrive_but_those_of_tools_do_not(master, caplog):
    body = (
        "os.mkdir('logs/z')\nfor name in ('.zarray', '.envrc', '0.0'): Path('logs/z', name).write_text('x')"
    )
    master.submit(task_of(body)).result(SOON)
    assert sorted(path.name for path in Path("logs/z").iterdir()) == [".zarray", "0.0"]
    assert "wrote logs/z/.envrc, which is kept" in caplog.text


def test_a_file_that_does_not_come_back_is_named_if_the_program_has_an_old_one(master, caplog):
    Path("last.txt").write_text("old")
    body = "for name in ('logs/b.log', 'last.txt', 'scratch'): Path(name).write_text('new')"
    master.submit(task_of(body)).result(SOON)
    assert "wrote last.txt to its current directory" in caplog.text


def test_a_removed_or_changed_input_is_named(shared_master, caplog):
    Path("b.txt").write_text("b")
    body = "os.remove('logs/a.log'); Path('b.txt').write_text('c')"
    shared_master.options(files=["logs/", "b.txt"]).submit(task_of(body)).result(SOON)
    assert "removed or renamed logs/a.log" in caplog.text and "wrote b.txt" in caplog.text
    assert log() == "old\n"
