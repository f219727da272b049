"""A run computes exactly those calls again whose files, listings or variables have changed."""

import json
import os
import shutil
import sqlite3
import subprocess
import sys
from contextlib import closing
from pathlib import Path

import pytest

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
