"""A run computes exactly those calls again whose files, listings or variables have changed."""

import glob
import hashlib
import json
import os
import pickle
import random
import shutil
import sqlite3
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from pathlib import Path

import pymw
import pytest
from pymw.programs.changes import fingerprint
from pymw.programs.pickles import pickling
from pymw.runs.input_files import Disk, Entry, Verdict
from pymw.tasks.findings import Findings
from pymw_worker.errors import FormatError
from pymw_worker.formats import file_times, input_list
from pymw_worker.reads import many_files, states
from pymw_worker.reads.job_report import JobReport

from tests.support import warm_python

pytestmark = pytest.mark.slow

PROGRAM = Path(__file__).with_name("reading_program.py")
MODULES = {
    "reading_module.py": (
        "tables = {}\n"
        "def table():\n"
        "    if not tables:\n"
        "        tables['rates'] = open('module.txt').read()\n"
        "    return tables['rates']\n"
    ),
    "reading_late.py": "TABLE = open('late.txt').read()\n",
    "steps/step.py": "RATE = 1\n",
}
SINGLE = "branch cached decorated class first second model module late sized updated threaded mesh bound"
FILES = [f"{name}.txt" for name in SINGLE.split()]
FILES += [
    f"{folder}/{number}.txt" for folder in ("own", "counted", "samples", "named") for number in range(3)
]
FILES += ["marks/notes.txt"]
FILES += ["listed/a", "globbed/a.csv", "tree/a/a.csv", "mixed/a.csv", "../temporary/temporary.txt"]
# None of these is an input.
IRRELEVANT = ["globbed/notes.txt", "tree/a/notes.txt", "listed/.a.swp", "results/7.json", "shared.log"]
IRRELEVANT += ["updated.txt", "output.txt", "solver.out", "../temporary/temporary.txt"]

ALL = [0, 1, 2]
# For each function, the file that is edited or created, and the calls that must be computed again.
EDITS = {
    "own_file": ("own/1.txt", [1]),
    "in_branch": ("branch.txt", [1]),
    "with_counter": ("counted/0.txt", [0]),
    "with_cache": ("cached.txt", ALL),
    "with_decorator": ("decorated.txt", ALL),
    "with_class": ("class.txt", ALL),
    "with_dictionary": ("first.txt", ALL),
    "with_model": ("samples/0.txt", [0]),
    "with_module_cache": ("module.txt", ALL),
    "with_late_import": ("late.txt", ALL),
    "with_default": ("override.txt", ALL),
    "with_caught_error": ("local.ini", ALL),
    "with_size": ("sized.txt", ALL),
    "with_listing": ("listed/b", ALL),
    "with_glob": ("globbed/b.csv", ALL),
    "with_tree": ("tree/b/c/d.csv", ALL),
    "beside_inputs": ("mixed/b.csv", ALL),
    "with_script": ("steps/step.py", ALL),
    "in_thread": ("threaded.txt", ALL),
    "by_argument": ("named/1.txt", [1]),
    "with_settings": ("mesh.txt", [0]),
    "with_bound_path": ("bound.txt", ALL),
}
ON_EACH_ROAD = ["own_file", "with_cache", "with_results", "with_variable", "by_argument"]


def append(path, text="# edited\n"):
    path.parent.mkdir(parents=True, exist_ok=True)
    with path.open("a") as file:
        file.write(text)


def add_rate(folder):
    with closing(sqlite3.connect(folder / "lab.db", isolation_level=None)) as database:
        database.executescript("CREATE TABLE IF NOT EXISTS rates (rate); INSERT INTO rates VALUES (1)")


@pytest.fixture
def folder(tmp_path):
    folder = tmp_path / "study"
    for name in FILES:
        append(folder / name, name)
    for name, source in MODULES.items():
        append(folder / name, source)
    shutil.copy(PROGRAM, folder)
    add_rate(folder)
    return folder


def start(folder, *words, **variables):
    """Return the values of the program's calls by function, and its stderr."""
    environment = {**os.environ, "TMPDIR": str(folder.parent / "temporary"), "STEPS": "hunter2", **variables}
    command = [sys.executable, PROGRAM.name, *words]
    ended = subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, check=False)
    assert ended.returncode == 0, ended.stderr
    return json.loads(ended.stdout), ended.stderr


def computed(before, after):
    changed = {name: [n for n, value in enumerate(after[name]) if value != before[name][n]] for name in after}
    return {name: numbers for name, numbers in changed.items() if numbers}


@pytest.mark.parametrize(
    "road", ["multicore", "chunks", "pool", "joblib", "executor", "threads", "shared_disk"]
)
def test_only_calls_whose_inputs_have_changed_run_again(folder, road):
    words = [road, *([] if road in ("multicore", "threads") else ON_EACH_ROAD)]
    first, _ = start(folder, *words)
    for name in FILES:
        (folder / name).touch()
    for name in IRRELEVANT:
        append(folder / name)
    second, stderr = start(folder, *words, SLURM_JOB_ID="7", USER="other", UNREAD="1")
    assert computed(first, second) == {}
    assert "missing" not in stderr

    for name, _ in EDITS.values():
        append(folder / name)
    add_rate(folder)
    third, _ = start(folder, *words, STEPS="5")
    expected = {name: numbers for name, (_, numbers) in EDITS.items()}
    expected |= {"with_database": ALL, "with_variable": ALL}
    expected = {name: numbers for name, numbers in expected.items() if name in first}
    if road == "chunks":  # the first has two calls
        expected = {
            name: sorted({*numbers, *[0, 1][: len(first[name])]}) for name, numbers in expected.items()
        }
    assert computed(second, third) == expected
    assert "hunter2" not in "".join(facts_of(folder / "pymw_runs/reads/run.sqlite"))


def facts_of(path):
    with closing(sqlite3.connect(path)) as database:
        return [text for (text,) in database.execute("SELECT log FROM endings UNION SELECT text FROM inputs")]


def test_a_run_moves_without_its_raw_data(folder):
    names = "multicore", "own_file", "with_listing", "with_glob", "by_argument", "in_branch"
    first, _ = start(folder, *names)
    laptop = Path(shutil.copytree(folder, folder.with_name("laptop")))
    for name in ("own", "listed", "globbed", "named"):
        shutil.rmtree(laptop / name)
    append(folder / "own/0.txt")
    append(laptop / "branch.txt")
    second, stderr = start(laptop, *names)
    assert computed(first, second) == {"in_branch": [1]}
    (line,) = [line for line in stderr.splitlines() if "missing" in line]
    assert "own/0.txt is missing now" in line


# Pipelines, and other roads.

PIPELINE = """
import json, os, pathlib, signal, sys, pymw

def prepare(round):
    pathlib.Path("mesh.dat").write_text(f"mesh {round}")
    if round == 1 and os.path.lexists("kill"):
        os.remove("kill")
        os.kill(os.getppid(), signal.SIGKILL)
        signal.pause()
    return os.urandom(8).hex()

def solve(round):
    return open("mesh.dat").read() + open("rate.txt").read(), os.urandom(8).hex()

with pymw.Master(1, run="rounds") as master:
    for round in range(int(sys.argv[1])):
        print(json.dumps([master.submit(prepare, round).result(), *master.submit(solve, round).result()]))
"""


def run_script(folder, source, *words):
    """Return the JSON lines that a script prints, and its stderr."""
    (folder / "script.py").write_text(source)
    command = [sys.executable, "script.py", *words]
    ended = warm_python.run(command, cwd=folder, capture_output=True, text=True, timeout=300)
    assert ended.returncode in (0, -9), ended.stderr
    return list(map(json.loads, ended.stdout.splitlines())), ended.stderr


def test_rounds_that_share_a_file_resume_and_never_keep_another_rounds_value(tmp_path):
    append(tmp_path / "rate.txt", "")
    append(tmp_path / "kill", "")
    run_script(tmp_path, PIPELINE, "3")
    first, _ = run_script(tmp_path, PIPELINE, "3")
    assert [value for _, value, _ in first] == ["mesh 0", "mesh 1", "mesh 2"]
    assert run_script(tmp_path, PIPELINE, "3") == (first, "")

    append(tmp_path / "rate.txt", "!")
    stopped = warm_python.run(
        [sys.executable, "script.py", "3"], cwd=tmp_path, capture_output=True, text=True, timeout=300
    )
    assert "DoubtError: solve has read mesh.dat as a later call has left it" in stopped.stderr
    assert stopped.stdout == ""
    mended, stderr = run_script(tmp_path, PIPELINE, "3")
    assert [value for _, value, _ in mended] == ["mesh 0!", "mesh 1!", "mesh 2!"]
    assert "later call" not in stderr
    assert run_script(tmp_path, PIPELINE, "3") == (mended, "")


def test_an_edited_file_counts_for_the_next_step_and_not_for_its_writer(tmp_path):
    append(tmp_path / "rate.txt", "")
    ((prepared, _, _),), _ = run_script(tmp_path, PIPELINE, "1")
    append(tmp_path / "mesh.dat", " refined")
    ((prepared_again, solved, _),), _ = run_script(tmp_path, PIPELINE, "1")
    assert (prepared_again, solved) == (prepared, "mesh 0 refined")


def test_a_step_writes_its_file_again_after_an_edit_is_undone(tmp_path):
    append(tmp_path / "rate.txt", "")
    edited = PIPELINE.replace('f"mesh {round}"', '"finer"')
    solved = [run_script(tmp_path, source, "1")[0][0][1] for source in (PIPELINE, edited, PIPELINE)]
    assert solved == ["mesh 0", "finer", "mesh 0"]


MEANWHILE = """
import json, os, pathlib, sys, time, pymw

def slow():
    with open("table.txt") as file:
        os.mkdir("has read")
        while not os.path.lexists("has changed"):
            time.sleep(0.01)
        return file.read()

with pymw.Master(1, run="meanwhile") as master:
    future = master.submit(slow)
    while not (os.path.lexists("has read") or future.done()):
        time.sleep(0.01)
    pathlib.Path("table.txt").write_text(sys.argv[1])
    os.mkdir("has changed")
    print(json.dumps(future.result()))
os.rmdir("has read"), os.rmdir("has changed")
pathlib.Path("table.txt").write_text("old")
"""


def test_a_value_is_not_used_again_if_its_file_has_changed_during_the_call(tmp_path):
    append(tmp_path / "table.txt", "old")
    assert run_script(tmp_path, MEANWHILE, "newer")[0] == ["newer"]
    assert run_script(tmp_path, MEANWHILE, "old")[0] == ["old"]


CHANGING_GENERATOR = """
import json, os, sys, pymw

def rate(number):
    return os.environ["RATE"]

def numbers():
    for number in range(3):
        yield number
        os.environ["RATE"] = "later"

os.environ["RATE"] = sys.argv[1]
with pymw.Master(sys.argv[2], run="rates") as master:
    print(json.dumps(list(master.map(rate, numbers()))))
"""


@pytest.mark.parametrize("interface", ["multicore", "generic"])
def test_all_calls_of_a_map_are_saved_with_the_variables_that_they_have_got(tmp_path, interface):
    for rate in ("first", "later"):
        assert run_script(tmp_path, CHANGING_GENERATOR, rate, interface)[0] == [[rate] * 3]


GENERATOR_BEFORE_IMAP = """
import json, os, sys, pymw

def rate(number):
    return os.environ["RATE"]

def numbers():
    os.environ["RATE"] = "later"
    yield from range(3)

os.environ["RATE"] = sys.argv[1]
with pymw.Pool(1, run="rates") as pool:
    print(json.dumps(list(pool.imap(rate, numbers()))))
"""


def test_a_pool_saves_the_variables_from_before_its_generator_has_begun(tmp_path):
    run_script(tmp_path, GENERATOR_BEFORE_IMAP, "first")
    assert run_script(tmp_path, GENERATOR_BEFORE_IMAP, "later")[0] == [["later"] * 3]


MOVING_GENERATOR = """
import dataclasses, json, os, sys, pymw

First, Second = (dataclasses.make_dataclass(name, []) for name in ("First", "Second"))

def read(case):
    return open("table.txt").read()

def cases():
    yield First()
    os.chdir(sys.argv[1])
    yield Second()  # it needs another bundle, which has the present directory

with pymw.Master(1, run="tables") as master:
    print(json.dumps(list(master.map(read, cases()))))
"""


def test_each_call_of_a_map_is_saved_with_the_directory_that_it_has_got(tmp_path):
    append(tmp_path / "table.txt", "home")
    for name in ("a", "b"):
        append(tmp_path / name / "table.txt", name)
        assert run_script(tmp_path, MOVING_GENERATOR, name)[0] == [["home", name]]


OTHER_WAYS = """
import json, os, sys, pandas, pymw

def load():
    global TABLE
    TABLE = open("initial.txt").read()

def token(*read):
    return os.urandom(8).hex()

def with_pandas(name):
    return token(pandas.read_csv(f"{name}.csv"))

values = {}
with pymw.Executor(1, initializer=load, run="pool") as executor:
    values["initializer"] = list(executor.map(lambda _: token(TABLE), range(2)))
with pymw.Master(1, run="master") as master:
    values["pandas"] = list(master.map(with_pandas, "abc"))
    command = pymw.command("cat {}.csv; echo $RANDOM$RANDOM $UNIT", shell=True)
    values["command"] = [ended.stdout for ended in master.map(command, "ab")]
    values["variable"] = [master.submit(pymw.command("echo $RATE", shell=True)).result().stdout]
with pymw.Master("generic", max_workers=1, run="generic") as master:
    paths = [os.path.abspath("a.csv"), os.path.abspath("b.csv")]
    values["generic"] = list(master.map(lambda path: token(open(path).read()), paths))
print(json.dumps(values))
"""


def test_initializers_libraries_commands_and_generic(tmp_path, monkeypatch):
    for name in ("a.csv", "b.csv", "c.csv", "initial.txt"):
        append(tmp_path / name, "x\n")
    (first,), _ = run_script(tmp_path, OTHER_WAYS)
    append(tmp_path / "a.csv", "1\n")
    append(tmp_path / "initial.txt")
    monkeypatch.setenv("RATE", "2")
    (second,), _ = run_script(tmp_path, OTHER_WAYS)
    of_first_calls = {name: [0] for name in ("pandas", "command", "variable", "generic")}
    assert computed(first, second) == {"initializer": [0, 1], **of_first_calls}


def test_a_stamp_that_was_recent_does_not_spare_reading_the_file(tmp_path, monkeypatch):
    monkeypatch.setattr(file_times, "may_change_unnoticed", lambda status, now: True)
    path = tmp_path / "rates.csv"
    path.write_bytes(b"corrected")
    stamp = states.stamp_of(path.stat())
    entry = Entry(input_list.FILE, str(path), "the digest before the correction", stamp, 0)
    assert Disk(None, None).verdict(entry, [entry.name]) is Verdict.CHANGED


def test_a_digest_covers_the_whole_file_whatever_size_it_had_before(tmp_path, monkeypatch):
    chance, path, read_at = random.Random(165), tmp_path / "data", states._read_at
    monkeypatch.setattr(states, "_PIECE", 8)
    for number in range(300):
        path.write_bytes(bytes(chance.randrange(20)))
        status = path.stat()
        contents = chance.randbytes(chance.choice([status.st_size, chance.randrange(20)]))
        path.write_bytes(contents)
        most = chance.randrange(1, 9) if len(contents) == status.st_size else 8  # a share may give less
        monkeypatch.setattr(
            states, "_read_at", lambda file, size, at, most=most: read_at(file, min(size, most), at)
        )
        assert states.digest_of(str(path), status, f"{number}") == hashlib.sha256(contents).hexdigest()[:32]


def test_a_script_counts_that_a_library_loads_as_the_task(tmp_path):
    source = """
import importlib.machinery, json, pymw
loader = importlib.machinery.SourceFileLoader("model", "plugins/model.py")
with pymw.Master(1, run="plugins") as master:
    code = master.submit(loader.get_code, "model")
    print(json.dumps(code.result().co_names))
"""
    for name in ("first", "second"):
        (tmp_path / "plugins").mkdir(exist_ok=True)
        (tmp_path / "plugins" / "model.py").write_text(f"{name} = 1")
        assert run_script(tmp_path, source)[0] == [[name]]


FOLDERS = """
import functools, io, json, os, pathlib, sys, pymw

def load(folder):
    return [io.FileIO(f"{folder}/k=1/0.parquet").read()]

cached = functools.cache(load)

def unseen(settings, number):
    return os.urandom(8).hex() if load(settings["data"]) else None

def with_cache(settings, number):
    return os.urandom(8).hex() if cached(settings["data"]) else None

def seen(settings, number):
    return os.urandom(8).hex() + open(f"{settings['data']}/k=1/{number}.parquet").read()

def sometimes_writing(folder, number):
    if number:
        io.FileIO(f"{folder}/{os.urandom(8).hex()}.json", "w").write(*load("data"))
    return os.urandom(8).hex()

data, results = os.path.abspath("data"), os.path.abspath("results")
functions = {"unseen": unseen, "with_cache": with_cache, "seen": seen}
calls = {name: functools.partial(each, {"data": data}) for name, each in functions.items()}
calls["results"] = functools.partial(sometimes_writing, results)
with pymw.Master(sys.argv[1], max_workers=1, run="folders") as master:
    print(json.dumps({name: list(master.map(each, range(2))) for name, each in calls.items()}))
pathlib.Path("results/0.json").write_text(os.urandom(8).hex())
"""


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux tells how much a process has read")
def test_a_directory_counts_for_the_calls_that_read_it_unseen(tmp_path):
    for name in ("data/k=1/0.parquet", "data/k=1/1.parquet", "results/0.json"):
        append(tmp_path / name)
    starts = run_script(tmp_path, FOLDERS, "multicore")[0]
    readers = {"unseen": [0, 1], "with_cache": [0, 1]}
    for name, expected in [
        ("data/plot.png", {}),
        ("data/k=2/0.parquet", readers),
        ("data/k=1/1.parquet", {**readers, "seen": [1]}),
    ]:
        append(tmp_path / name)
        starts += run_script(tmp_path, FOLDERS, "multicore")[0]
        assert computed(*starts[-2:]) == expected


MANY = """
import json, os, pathlib, pymw

def total(folder):
    return sum(len(path.read_bytes()) for path in pathlib.Path(folder).iterdir()), os.urandom(8).hex()

with pymw.Master("generic", max_workers=1, run="many") as master:
    print(json.dumps(master.submit(total, os.path.abspath("data")).result()))
"""


def test_a_job_may_read_more_files_than_its_report_has_room_for(tmp_path):
    for number in range(2000):
        append(tmp_path / "data" / f"{number:0150}", "1")
    first, _ = run_script(tmp_path, MANY)
    (tmp_path / "data" / f"{7:0150}").touch()
    assert run_script(tmp_path, MANY)[0] == first
    append(tmp_path / "data" / f"{7:0150}", "1")
    ((total, _),), stderr = run_script(tmp_path, MANY)
    assert total == 2001 and "because the directory data has changed" in stderr


def test_damaged_names_of_many_files_are_refused():
    entries = [(input_list.FILE, f"/data/{number}", "digest", "1 2 3 4", 1) for number in range(40)]
    ((_, folder, _, detail, _),) = input_list.read(*many_files.condensed(input_list.write(entries)))
    paths = many_files.paths_in(folder, detail)
    assert paths == sorted(entry[1] for entry in entries)
    for position in range(len(detail)):
        for damage in ("", "A", " ", "é"):
            with suppress(FormatError):
                assert (
                    many_files.paths_in(folder, detail[:position] + damage + detail[position + 1 :]) == paths
                )


ORIGINAL = """
import pathlib, pymw

def read(path):
    return pathlib.Path(path).read_text()

master = pymw.PyMW_Master(pymw.MulticoreInterface(1), run="original")
print(master.get_result(master.submit_task(read, ("rate.txt",)))[1])
"""


def test_the_originals_master_says_why_calls_run_again(tmp_path):
    append(tmp_path / "rate.txt", "1")
    assert run_script(tmp_path, ORIGINAL) == ([1], "")
    append(tmp_path / "rate.txt", "2")
    values, stderr = run_script(tmp_path, ORIGINAL)
    assert values == [12] and "computing read again, because the file rate.txt has changed" in stderr


def test_above_a_gigabyte_the_stamp_decides(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    append(tmp_path / "large.bin")
    os.truncate("large.bin", 1 << 40)  # reading it would take an hour

    def computed_at():
        with pymw.Master(ThreadPoolExecutor(1), run="large") as master:
            return master.submit(lambda path: os.urandom(8), "large.bin").result()

    first = computed_at()
    assert computed_at() == first
    os.utime("large.bin", (1, 1))
    assert computed_at() != first


def test_functions_that_are_watched_in_the_program_keep_their_keys_and_still_travel(tmp_path, monkeypatch):
    def functions():
        return [open, os.listdir, os.stat, glob.iglob, sqlite3.connect, Path.glob]

    monkeypatch.chdir(tmp_path)
    originals = functions()
    key = fingerprint.of_value(originals)
    with pymw.Master(ThreadPoolExecutor(1), run="watched") as master:
        master.submit(abs, 1).result()
        watchers = functions()
        assert not set(map(id, watchers)) & set(map(id, originals))
        assert fingerprint.of_value(originals) == fingerprint.of_value(watchers) == key
        data, _ = pickling.dumps(originals + watchers)
    assert list(map(id, pickle.loads(data))) == list(map(id, originals * 2))
    # A module that was imported meanwhile still has them.
    assert list(map(id, pickle.loads(pickle.dumps(watchers)))) == list(map(id, originals))


def test_a_module_that_keeps_open_from_its_import_may_return_and_pickle_it(tmp_path):
    module = """
import pickle
def choose(_, opener=open):
    return pickle.loads(pickle.dumps(opener))
"""
    source = """
import pymw, readers
with pymw.Master("multicore", max_workers=1) as master:
    print([master.submit(readers.choose, n).result() is open for n in range(3)])
"""
    (tmp_path / "readers.py").write_text(module)
    (tmp_path / "script.py").write_text(source)
    words = [sys.executable, "script.py"]
    printed = subprocess.check_output(words, cwd=tmp_path, text=True, stderr=subprocess.STDOUT)
    assert printed == "[True, True, True]\n"


def test_a_run_works_beside_own_modules_with_the_names_of_standard_ones(tmp_path):
    source = """
import email, resource, pymw
with pymw.Master("multicore", max_workers=1, run="names") as master:
    print(master.submit(lambda: email.SIZE + getattr(resource, "SIZE", 2)).result())  # it may be built in
"""
    for name, text in {"script.py": source, "email.py": "SIZE = 1", "resource.py": "SIZE = 2"}.items():
        (tmp_path / name).write_text(text)
    assert subprocess.check_output([sys.executable, "script.py"], cwd=tmp_path, text=True) == "3\n"


def test_a_program_without_a_run_watches_nothing(tmp_path):
    source = """
import json, os, sys, pymw
def look(_):
    loaded = [name for name in sys.modules if name.startswith("pymw_worker.reads")]
    return loaded, type(os.stat).__name__ == "Watched"
for interface in ("multicore", "generic"):
    with pymw.Master(interface, max_workers=1) as master:
        print(json.dumps([*master.map(look, [1]), look(0)]))
"""
    (tmp_path / "script.py").write_text(source)
    printed = subprocess.check_output([sys.executable, "script.py"], cwd=tmp_path, text=True)
    unwatched = [[], False]
    assert list(map(json.loads, printed.splitlines())) == [[unwatched, unwatched]] * 2


def test_damaged_reports_are_refused_or_count_as_incomplete():
    lines = []
    entries = [(input_list.FILE, f"/data/{number}", "digest", "1 2 3 4", 1) for number in range(40)]
    JobReport(lines.extend).add(3, input_list.write(entries))
    assert Findings(lines).reads.of_call(2) == ""
    blocks = Findings(lines).reads.of_call(3).split("\n")
    assert [tuple(entry) for block in blocks for entry in input_list.read(block)] == entries
    assert Findings(lines[1:]).reads.of_call(3).startswith(input_list.INCOMPLETE)
    chance = random.Random(163)
    for _ in range(500):
        position = chance.randrange(len(blocks[1]))
        damaged = (
            blocks[1][:position]
            + chance.choice(['"', "[", "]", "1,", "", "[" * 5000])
            + blocks[1][position + 1 :]
        )
        with suppress(FormatError):
            assert all(Entry(*fields).kind == input_list.FILE for fields in input_list.read(damaged))
