"""Edits a program's functions, inputs and arguments between starts, kills some, and compares with a loop.

Each call returns its function's version, its argument, and all that it has read. So it is unchanged exactly
if the loop gives the value that the run has last returned for this version and argument.
"""

import itertools
import json
import os
import random
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support import warm_python
from tests.support.soak import rounds

pytestmark = [pytest.mark.slow, pytest.mark.soak]

SEEDS = range(rounds(3, 60))
STARTS = 7
NUMBERS = range(4)

# What each function returns, in the order of the program's maps.
READINGS = {
    "plain": "number",
    "own_file": "text(f'own/{number}.txt')",
    "odd_only": "number % 2 and text('odd.txt')",
    "cached": "table()",
    "lazy": "model(), text(f'own/{number}.txt')",
    "in_module": "helper.rates()",
    "optional": "os.path.exists('optional.txt') and text('optional.txt')",
    "listing": "sorted(glob.glob('samples/*.csv'))",
    "variable": "os.environ.get('RATE')",
    "by_path": "io.FileIO(number).read().decode()",
    "collects": "bool(os.listdir('results')), write(f'results/{number}.json', os.urandom(4).hex())",
    "in_rounds": "text('state.txt')",
    "prepare": "write(f'stage{number}.txt', f'{version} {text(\"raw.txt\")}'), text('raw.txt')",
    "solve": "text(f'stage{number}.txt')",
}
TABLES = ["odd.txt", "table.txt", "model.txt", "rates.txt", "start.txt", *(f"own/{n}.txt" for n in NUMBERS)]
HELPER = """
import pathlib
known = {}
def rates():
    if not known:
        known["rates"] = pathlib.Path("rates.txt").read_text()
    return known["rates"]
"""
HEAD = """
import functools, glob, io, json, os, pathlib, signal, sys
import helper
MODEL = None

def text(name):
    with open(name) as file:
        return file.read()

def write(name, contents):
    pathlib.Path(name).write_text(contents)

@functools.cache
def table():
    return text("table.txt")

def model():
    global MODEL
    if MODEL is None:
        MODEL = text("model.txt")
    return MODEL

def note(*call):
    with open("calls.log", "a") as log:
        log.write(json.dumps(call) + "\\n")
"""
FUNCTION = """
def {name}(number):
    version = {version}
    note({name!r}, version, number)
    return {name!r}, version, number, ({reading})
"""
MAIN = """
def main(map, arguments, values_until_kill):
    for name, numbers in arguments.items():
        for part in [[number] for number in numbers] if name == "in_rounds" else [numbers]:
            if name == "in_rounds":
                write("state.txt", f"{text('start.txt')} {part}")
            for value in map(globals()[name], part):
                print(json.dumps(value), flush=True)
                values_until_kill -= 1
                if values_until_kill == 0:
                    os.kill(os.getpid(), signal.SIGKILL)

if __name__ == "__main__":
    road, arguments, values_until_kill = json.loads(sys.argv[1])
    if road == "loop":
        main(map, arguments, -1)
    else:
        import concurrent.futures, pymw
        interface = concurrent.futures.ThreadPoolExecutor(1) if road == "threads" else road
        with pymw.Master(interface, run="study") as master:
            main(master.map, arguments, values_until_kill)
"""


class Study:
    """A folder with a program, and what its run should know."""

    def __init__(self, folder: Path, seed: int) -> None:
        self.folder = folder
        self.random = random.Random(seed)
        self.road = [1, 2, "threads"][seed % 3]
        self.versions = dict.fromkeys(READINGS, 0)
        self.numbers = {name: [0, 1, 2] for name in READINGS}
        self.variables: dict[str, str] = {}
        self.history: list[str] = []
        self.saved: dict[str, object] = {}  # the last value of each call, as far as it is certainly saved
        self.may_undo = True
        self._serial = itertools.count(1)
        for name in [*TABLES, "raw.txt", "samples/0.csv", "results/README"]:
            self._write(name, "0")
        self._write("helper.py", HELPER)

    def _write(self, name: str, text: str) -> None:
        (self.folder / name).parent.mkdir(parents=True, exist_ok=True)
        (self.folder / name).write_text(text)

    def edit(self) -> None:
        edits = [self._edit_table] * 4 + [self._edit_function, self._edit_arguments] * 2
        edits += [self._edit_samples, self._edit_variable, self._edit_pipeline, self._touch, self._move]
        edit = self.random.choice(edits)
        self.history.append(f"{edit.__name__} {edit()}")

    def _edit_table(self) -> str:
        name = self.random.choice([*TABLES, "optional.txt"])
        self._write(name, self.random.choice("012"))  # so some edits change nothing, or undo an earlier one
        return name

    def _edit_function(self) -> str:
        name = self.random.choice([name for name in READINGS if name != "prepare"])
        self.versions[name] = self.random.randrange(3)
        return name

    def _edit_pipeline(self) -> str:
        # A killed call's file cannot be told from one that the user has edited, and that must stay.
        if self.may_undo and self.random.random() < 0.7:
            self.versions["prepare"] = int(not self.versions["prepare"])
        else:
            self._write("raw.txt", str(next(self._serial)))
        return str(self.versions["prepare"])

    def _edit_arguments(self) -> str:
        name = self.random.choice([name for name in READINGS if name != "solve"])
        self.numbers[name] = self.random.sample(NUMBERS, self.random.randint(1, len(NUMBERS)))
        self.numbers["solve"] = self.numbers["prepare"]
        return name

    def _edit_samples(self) -> str:
        path = self.folder / "samples" / self.random.choice(["1.csv", "2.csv", "notes.txt"])
        if path.exists():
            path.unlink()
        else:
            path.touch()
        return path.name

    def _edit_variable(self) -> str:
        self.variables = self.random.choice([{}, {"RATE": "1"}, {"RATE": "2"}, {"UNREAD": "1"}])
        return str(self.variables)

    def _touch(self) -> str:
        for name in TABLES:
            self._write(name, (self.folder / name).read_text())
        return ""

    def _move(self) -> str:
        self.folder = self.folder.rename(self.folder.with_name(f"study{next(self._serial)}"))
        return ""

    def _run(self, folder: Path, road: object, values_until_kill: int) -> dict[str, object]:
        """Start the program, and return its values by their calls."""
        arguments = {**self.numbers, "by_path": [f"own/{n}.txt" for n in self.numbers["by_path"]]}
        command = [sys.executable, "study.py", json.dumps([road, arguments, values_until_kill])]
        run = subprocess.run if road == "loop" else warm_python.run
        environment = {**os.environ, **self.variables}
        ended = run(command, cwd=folder, env=environment, capture_output=True, text=True, timeout=300)
        assert ended.returncode == (-9 if values_until_kill > 0 else 0), ended.stderr
        return {json.dumps(value[:3]): value[3] for value in map(json.loads, ended.stdout.splitlines())}

    def start(self, is_killed: bool) -> None:
        functions = [
            FUNCTION.format(name=name, version=self.versions[name], reading=reading)
            for name, reading in READINGS.items()
        ]
        self._write("study.py", "".join([HEAD, *functions, MAIN]))
        self._write("calls.log", "")
        copy = self.folder.with_name("loop")
        shutil.rmtree(copy, ignore_errors=True)
        shutil.copytree(self.folder, copy, ignore=shutil.ignore_patterns("pymw_runs"))
        right = self._run(copy, "loop", -1)

        values = self._run(self.folder, self.road, self.random.randint(1, len(right)) if is_killed else -1)
        computed = (self.folder / "calls.log").read_text().splitlines()
        self.history.append("killed" if is_killed else "start")
        assert is_killed or values.keys() == right.keys()
        stale = {call: value for call, value in values.items() if value != right[call]}
        assert not stale, self.history
        repeated = [call for call in computed if call in self.saved and self.saved[call] == right[call]]
        # An undone edit finds the files of the other version, so that the pipeline must run again.
        assert not [call for call in repeated if not self._was_overwritten(call)], self.history
        assert len(set(computed)) == len(computed), self.history
        for call in computed:
            self.saved.pop(call, None)
        self.saved |= values
        self.may_undo &= not is_killed

    def _was_overwritten(self, call: str) -> bool:
        name, version, number = json.loads(call)
        return name == "prepare" and json.dumps([name, 1 - version, number]) in self.saved


@pytest.mark.parametrize("seed", SEEDS)
def test_no_value_is_stale_and_no_unchanged_call_runs_twice(tmp_path: Path, seed: int) -> None:
    study = Study(tmp_path / "study", seed)
    for number in range(STARTS):
        study.start(is_killed=number < STARTS - 1 and study.random.random() < 0.3)
        for _ in range(study.random.randint(2, 7)):
            study.edit()
