"""The user sees what leaves, formats arrive whole, and a run notices the files that change."""

import ctypes
import errno
import glob
import os
import re
import select
import sqlite3
import subprocess
import sys
import time
from contextlib import closing
from pathlib import Path

import pymw
import pytest
from pymw.files import answers, guesses, public_list, used_paths
from pymw.files.named_files import NamedFiles
from pymw.files.search import Search
from pymw.tasks.options import Options

pytestmark = pytest.mark.slow

SOON = 120  # seconds, on a busy machine


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    (tmp_path / "program").mkdir()
    (tmp_path / "cache").mkdir()
    monkeypatch.chdir(tmp_path / "program")
    monkeypatch.setattr(public_list, "KIND", str(tmp_path / "cache"))


def create(names):
    for name in names.split():
        Path(name).parent.mkdir(exist_ok=True)
        Path(name).write_text(name)


def function_of(text):
    """Return a function that is sent by value, without the strings of this file."""
    namespace = {"__name__": "__main__"}
    exec(f"import glob, os, sqlite3, time\nfrom pathlib import Path\n{text}", namespace)
    return namespace["task"]


@pytest.mark.parametrize(
    ("argument", "beside", "known", "guessed"),
    [
        ("study.dat", "study.sav study.doc study.hea study.xyz", "study.hea", "study.xyz"),
        ("collatz", "collatz.c collatz.notes", "", ""),
        ("Map.SHP", "Map.DBF Map.shx Map.csv", "Map.DBF Map.shx", ""),
        ("dem.tif", "dem.tfw dem.tif.aux.xml dem.xml", "dem.tfw dem.tif.aux.xml", ""),
        ("dem.png", "dem.pgw dem.xyz", "dem.pgw", ""),
        ("lab.db", "lab.db-wal lab.db-shm lab.db.old", "lab.db-wal", ""),
        ("History", "History-journal", "History-journal", ""),
    ],
)
def test_a_companion_is_known_or_a_guess_or_stays_here(argument, beside, known, guessed):
    create(f"{argument} {beside}")
    found = {named.name: named.is_guess for named in Search().of_call([argument], [], set())}
    expected = dict.fromkeys([argument, *known.split()], False) | dict.fromkeys(guessed.split(), True)
    assert found == expected


def test_an_hdf5_file_brings_the_files_that_it_links_to():
    create("parts/a.h5 b.h5 other.h5")
    Path("all.h5").write_bytes(b"\x89HDF\r\n\x1a\n\0\0parts/a.h5\0/data\0\x01Xb.h5\0")
    assert [named.name for named in Search().of_call(["all.h5"], [], set())] == [
        "all.h5",
        "b.h5",
        "parts/a.h5",
    ]


@pytest.mark.usefixtures("yes_to_guesses")
def test_a_database_that_is_open_in_wal_mode_arrives_whole_or_with_a_warning(caplog):
    count = function_of(
        "def task(path): return len(sqlite3.connect(path).execute('SELECT * FROM t').fetchall())"
    )
    with closing(sqlite3.connect("lab.db", isolation_level=None)) as database:
        database.executescript("CREATE TABLE t (n); INSERT INTO t VALUES (0); PRAGMA journal_mode=WAL")
        database.executemany("INSERT INTO t VALUES (?)", [(n,) for n in range(1, 100)])
        with pymw.Master("generic", max_workers=1) as master:
            assert master.options(files=True).submit(count, "lab.db").result(SOON) == 100
            assert "without lab.db-wal" not in caplog.text
            master.options(files=["lab.db"]).submit(count, "lab.db").result(SOON)
    assert "tasks get lab.db without lab.db-wal" in caplog.text


@pytest.mark.usual
@pytest.mark.usefixtures("yes_to_guesses")
def test_generic_lists_every_file_announces_additions_and_holds_secrets_back(capsys, caplog):
    letters = [f"{letter}.txt" for letter in "abcdefgh"]
    create(" ".join([*letters, "patients.csv", "inputs/.env", "inputs/cases.csv"]))
    task = function_of("def task(path): return len(glob.glob('*.txt')), os.listdir(path or 'inputs')")
    read = function_of("def task(path): return Path(path).read_text()")
    with pymw.Master("generic", max_workers=1, files=[True, "inputs"]) as master:
        assert master.submit(task, "").result(SOON) == (8, ["cases.csv"])
        master.submit(read, "a.txt").result(SOON)
        first = capsys.readouterr().err
        master.submit(read, "patients.csv").result(SOON)
    assert "inputs/.env" in caplog.text and "has guessed: a.txt" in first
    assert "  files: patients.csv;" in capsys.readouterr().err
    lines = Path(re.search("the whole list is in (.*)", first)[1]).read_text().splitlines()
    reasons = dict(line.split(": ", 1) for line in lines)
    assert reasons.keys() == {*letters, "inputs/cases.csv", "patients.csv"}
    assert reasons["h.txt"] == "a guess: it matches *.txt"
    assert reasons["patients.csv"] == f"a guess: {used_paths.WITHOUT_SOURCE}"


@pytest.mark.parametrize("method", ["map", "starmap"])
def test_a_map_announces_all_of_its_files_at_once_but_no_labels(method, capsys):
    create("a.txt b.txt patients.csv private/notes.txt")

    def read(job):
        return Path(job["input"]).read_text()

    jobs = [{"input": name, "label": "patients.csv", "group": "private"} for name in ("a.txt", "b.txt")]
    with pymw.Master("generic", max_workers=1, files=True) as master:
        values = master.map(read, jobs) if method == "map" else master.starmap(read, list(zip(jobs)))
        assert list(values) == ["a.txt", "b.txt"]
    assert re.findall("files: (.*);", capsys.readouterr().err) == ["a.txt, b.txt"]


def test_a_map_announces_no_file_that_a_condition_rules_out(capsys):
    create("a.txt b.txt patients.csv")

    def read(path):
        return Path(path).read_text() if path.endswith(".txt") else None

    with pymw.Master("generic", max_workers=1, files=True) as master:
        assert list(master.map(read, ["a.txt", "patients.csv", "b.txt"])) == ["a.txt", None, "b.txt"]
    assert re.findall("files: (.*);", capsys.readouterr().err) == ["a.txt, b.txt"]


class Volunteers:
    on_volunteers = has_runtimes = completes_calls = True

    def will_publish(self, files):
        self.published = sorted(files)


def published(*arguments):
    interface = Volunteers()
    NamedFiles(interface).expect(open, zip(arguments), Options(), lambda name: False)
    return interface.published


@pytest.mark.parametrize(("answer", "sent"), [("y", True), ("a", True), ("n", False)])
def test_the_answer_about_guesses_is_remembered(answer, sent, monkeypatch):
    create("a.dat a.xyz b[1].dat b[1].xyz")
    Path(".pymwignore").write_text("raw/", encoding="utf-16")
    lines = ["what?\n", f"{answer}\n"]
    monkeypatch.setattr(answers, "_has_terminal", lambda: True)
    monkeypatch.setattr(answers, "_typed_line", lambda deadline: lines.pop(0))
    expected = ["a.dat", "a.xyz", "b[1].dat", "b[1].xyz"] if sent else ["a.dat", "b[1].dat"]
    assert published("a.dat", "b[1].dat") == published("a.dat", "b[1].dat") == expected
    assert lines == []
    create("raw/x.csv")
    assert published("raw/x.csv") == []


def test_without_a_terminal_guesses_stay_here(capsys):
    create("a.dat a.xyz")
    assert published("a.dat") == ["a.dat"] and "Send them?" not in capsys.readouterr().err


@pytest.mark.parametrize("reply", ["y", "silence", "no frontend", "stop button"])
def test_a_notebook_asks_through_input_but_not_for_ever(reply, monkeypatch):
    def kernel_input(question):
        while reply == "silence":
            time.sleep(0.01)
        if reply != "y":
            raise NotImplementedError if reply == "no frontend" else KeyboardInterrupt
        return reply

    create("a.dat a.xyz")
    monkeypatch.setitem(sys.modules, "ipykernel", sys)
    monkeypatch.setattr("builtins.input", kernel_input)
    monkeypatch.setattr(guesses, "_PATIENCE", 0.1 if reply == "silence" else SOON)
    if reply == "stop button":
        with pytest.raises(KeyboardInterrupt):
            published("a.dat")
    else:
        assert published("a.dat") == (["a.dat", "a.xyz"] if reply == "y" else ["a.dat"])


def reads(seed):
    return Path("patients.csv").read_text() if time.time() > seed else ""


def asks_for(path):
    return time.time() > 0 and Path(path).exists()


def catches(path):
    try:
        return Path(path).read_text() if time.time() > 0 else ""
    except Exception:
        return ""


def lists(seed):
    return [path.name for path in Path("data").iterdir()]


@pytest.mark.parametrize(
    ("task", "argument", "pasted"),
    [
        (reads, 0, "patients.csv"),
        (asks_for, "patients.csv", "patients.csv"),
        (catches, "patients.csv", "patients.csv"),
        (lists, 0, "data"),
        (catches, "{}/patients.csv", "patients.csv"),
    ],
)
def test_a_task_that_needs_a_guess_fails_with_the_line_to_paste(task, argument, pasted):
    create("patients.csv data/a.txt")
    argument = argument and argument.format(Path.cwd())
    with pymw.Master("generic", max_workers=1, files=True, run="./run") as master:
        with pytest.raises(RuntimeError, match=re.escape(f"files=[True, {pasted!r}]")):
            master.submit(task, argument).result(SOON)
        assert master.options(files=[True, pasted]).submit(task, argument).result(SOON) == task(argument)
    with pymw.Master(1, files=True, outputs="*.out") as master:
        assert master.submit(task, argument).result(SOON) == task(argument)


def test_compiled_code_that_misses_a_guess_gets_the_line_to_paste(caplog):
    def task(path):
        if time.time() > 0 and ctypes.CDLL(None).open(os.fsencode(path), 0) < 0:
            raise OSError(errno.ENOENT, "unable to open file", str(path))

    create("patients.csv")
    with pymw.Master("generic", max_workers=1, files=True) as master:
        error = master.submit(task, "patients.csv").exception(SOON)
    assert type(error) is FileNotFoundError and "files=[True, 'patients.csv']" in caplog.text


def test_what_a_literal_pattern_lists_is_no_guess(capsys):
    create("data/a.csv data/b.csv data/notes.txt run_1.csv patients.csv")

    def task(folder):
        texts = [Path(path).read_text() for path in sorted(glob.glob(f"{folder}/*.csv"))]  # noqa: PTH207
        for path in Path().glob("run_*.csv"):
            if path.stat().st_size:
                texts.append(path.read_text())
        return Path("patients.csv").read_text() if time.time() < 0 else texts

    with pymw.Master("generic", max_workers=1, files=True) as master:
        assert list(master.map(task, ["data"])) == [["data/a.csv", "data/b.csv", "run_1.csv"]]
    assert re.findall("files: (.*);", capsys.readouterr().err)[-1] == "data/ (2 files), run_1.csv"


ASKING = """
import fcntl, sys, termios
from pathlib import Path
from pymw.files import guesses, public_list, publishing
fcntl.ioctl(0, termios.TIOCSCTTY, 0)
public_list.KIND = str(Path.cwd())
consent = guesses.Consent()
for name, guesses._PATIENCE in ("a", 600), ("b", 0), ("c", 600):
    assert consent.refused({name: publishing.Outgoing(Path(name).absolute(), "it matches *")}) == {name}
"""


@pytest.mark.skipif(sys.platform != "linux", reason="needs a pseudo-terminal")
def test_a_real_terminal_is_asked_until_it_does_not_answer():
    user, program = os.openpty()
    try:
        os.write(user, b"no\n")
        streams = dict.fromkeys(("stdin", "stdout", "stderr"), program)
        subprocess.run(
            [sys.executable, "-c", ASKING], **streams, start_new_session=True, timeout=SOON, check=True
        )
        shown = b""
        while b"no answer" not in shown and select.select([user], [], [], SOON)[0]:
            shown += os.read(user, 4096)
    finally:
        os.close(user)
        os.close(program)
    assert shown.count(b"Send them?") == 2 and b"no answer" in shown
    assert Path(".pymwignore").read_text() == "/a\n"


def test_a_run_does_not_reuse_a_value_whose_file_has_changed_before_the_task_ended(caplog):
    task = function_of(
        "def task():\n"
        "    while os.path.exists('../hold'): time.sleep(0.01)\n"
        "    return Path('rate.txt').read_text()"
    )
    Path("../hold").touch()
    Path("rate.txt").write_text("1")
    with pymw.Master("multicore", max_workers=1, files=True, run="rates") as master:
        future = master.submit(task)
        Path("rate.txt").write_text("2")
        Path("../hold").unlink()
        assert future.result(SOON) == "2"
    assert "rate.txt has changed while task waited or ran" in caplog.text
    Path("rate.txt").write_text("1")
    values = []
    for _ in range(2):
        caplog.clear()
        with pymw.Master("multicore", max_workers=1, files=True, run="rates") as master:
            values.append(master.submit(task).result(SOON))
    assert values == ["1", "1"] and "again" not in caplog.text


def test_a_run_notices_a_change_in_a_directory_that_settings_name():
    create("frames/a.txt")
    Path("settings.ini").write_text("directory = frames")
    task = function_of(
        "def task(path):\n"
        "    return [each.read_text() for each in Path(Path(path).read_text().split()[-1]).iterdir()]"
    )
    for text in ("old", "new"):
        Path("frames/a.txt").write_text(text)
        with pymw.Master("multicore", max_workers=1, files=True, run="frames") as master:
            assert list(master.map(task, ["settings.ini"])) == [[text]]


def test_a_new_list_removes_those_of_long_ago(tmp_path, monkeypatch):
    monkeypatch.setattr(public_list, "KIND", str(tmp_path / "lists"))
    folder = tmp_path / "lists"
    folder.mkdir()
    for name, days in {"old.txt": 31, "recent.txt": 29, "allowed": 400}.items():
        (folder / name).touch()
        os.utime(folder / name, (0, time.time() - days * 86_400))
    public_list.ListFile().add(["data.csv"])
    names = {path.name for path in folder.iterdir()}
    assert len(names) == 3 and {"recent.txt", "allowed"} < names
