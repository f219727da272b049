"""With files=True, a string counts only where the code uses it as a path."""

import functools
import itertools
import os
import random
from pathlib import Path
from unittest import mock

import pytest
from pymw.files import used_paths
from pymw.files.search import Search
from pymw.files.uses import reading

from tests.support.soak import rounds

FILES = "patients.csv patient_list.xlsx run_1.npy run_2.npy run_notes.doc results/old.txt tables/a.csv"
FILES += " tables/a.json tables/b.csv data/1.csv data/2.csv data/all.csv data/a.npy data/private/3.csv"
RUN, RUNS = ["run_1.npy"], ["run_1.npy", "run_2.npy"]
TABLES = ["tables/a.csv", "tables/b.csv"]
PROGRAM = """
import contextlib, dataclasses, fileinput, functools, glob, logging, os, random, shutil, sqlite3
import re, subprocess, sys
from pathlib import Path
import numpy as np
import pandas as pd

HERE = Path.cwd()
DEBUG = False
BY_NUMBER = {{1: "run_1.npy", 2: "run_2.npy"}}

@dataclasses.dataclass
class Config:
    table: str
    label: str = "patients.csv"

class Store:
    def __init__(self, folder):
        self.folder = Path(folder)
    def read(self, name):
        return (self.folder / name).read_text()

@functools.lru_cache
def load(name, folder="tables"):
    return open(os.path.join(folder, name + ".csv")).read()

def read(path):
    open(path)

@contextlib.contextmanager
def inside(folder):
    start = os.getcwd()
    os.chdir(folder)
    try:
        yield
    finally:
        os.chdir(start)

class Inside:
    def __init__(self, folder):
        self.folder = folder
    def __enter__(self):
        os.chdir(self.folder)

CONFIG = Config("tables/b.csv")
ROWS = [{{"run": "run_1.npy", "consent": "patients.csv"}}, {{"run": "run_2.npy", "consent": "patients.csv"}}]
FRAME = pd.DataFrame(ROWS)
FIRST = FRAME.iloc[0]

def task(folder, path, row, n):
    {}
"""
ARGUMENTS = "tables", Path("tables/a.csv"), {"keys": "results/old.txt", "name": "b"}, 1


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    for name in FILES.split():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(name)
    monkeypatch.chdir(tmp_path)


def function_of(body):
    source = Path("source.py").absolute()
    source.write_text(PROGRAM.format(body))
    names = {"__name__": "__main__"}
    exec(compile(source.read_text(), str(source), "exec"), names)
    return names["task"]


def uses_of(body):
    uses = reading.of_call(function_of(body), ARGUMENTS, {}, reading.FunctionUses())
    assert uses.is_complete
    return uses.own


def with_doubts(uses):
    """Return the names of the files that are sent as certain, and those of the guesses."""
    search = Search()
    named = used_paths.inputs(uses, search, are_of_function=False)
    every = {name for each in named for name in search.files_of(each)}
    certain = {name for each in named if not each.is_guess for name in search.files_of(each)}
    return sorted(certain), sorted(every - certain)


def sent(body, search=None):
    search = (search or Search()).with_old_outputs()
    named = used_paths.inputs(uses_of(body), search, are_of_function=False)
    return sorted({name for each in named for name in search.files_of(each)})


@pytest.mark.parametrize(
    ("body", "expected"),
    [
        ("return row['results'], row.get('results'), {'results': n}, row['keys']", []),
        ("return n == 'patients.csv' or folder in ('results', 'tables')", []),
        ("print(f'patient_{n}', path); raise ValueError('patients.csv')", []),
        ("frame = np.table(); frame.groupby('results').plot(label='patients.csv'); frame.f('results')", []),
        ("return list(Path(folder).glob('*.csv'))", TABLES),
        ("return glob.glob(os.path.join(folder, '*.csv'))", TABLES),
        ("return list(np.somewhere().glob('*.csv'))", []),
        ("return list(HERE.glob('*.csv'))", ["patients.csv"]),
        ("return os.listdir('results'), os.listdir(), glob.glob('*')", ["results/old.txt"]),
        ("return np.load(f'run_{n}.npy'), np.load('run_%d.npy' % n), np.load('run_{}.npy'.format(n))", RUN),
        ("return np.load(f'run_{n + 1:d}.npy')", ["run_2.npy"]),
        ("for i in range(3): np.load('run_' + str(i) + '.npy')", RUNS),
        ("i = 1\n    while i < 3: open(f'run_{i}.npy'); i += 1", RUNS),
        ("return open(BY_NUMBER[n])", RUN),
        ("return open(random.choice(list(BY_NUMBER.values())))", RUNS),
        ("name = 'run_1.npy'\n    if np.odd(): name = 'run_2.npy'\n    open(name)", RUNS),
        ("names = []; names.append('run_1.npy'); return [open(each) for each in names]", RUN),
        ("return path.with_suffix('.json').read_text()", ["tables/a.json"]),
        ("return open(f'tables/{np.name()}.csv')", TABLES),
        ("return load(row['name']), CONFIG.label", ["tables/b.csv"]),
        ("return list(map(load, ['a', 'b']))", TABLES),
        ("return list(map(np.load, BY_NUMBER.values()))", RUNS),
        ("match path:\n        case Path() as found: open(found)", ["tables/a.csv"]),
        ("return np.loadtxt(CONFIG.table)", ["tables/b.csv"]),
        ("return Store(folder).read('a.csv')", ["tables/a.csv"]),
        ("subprocess.run(f'./sim --in={path} run_1.npy', shell=True)", [*RUN, "tables/a.csv"]),
        ("return glob.glob('run_[0-9].npy')", RUNS),
        ("os.chdir('results'); open('patients.csv'); open('../run_1.npy')", ["results/old.txt", *RUN]),
        ("with inside('results'): open('patients.csv')\n    open('run_1.npy')", ["results/old.txt", *RUN]),
        ("with Inside('results'): open('patients.csv')\n    open('run_1.npy')", ["results/old.txt", *RUN]),
        ("p = Path('run_1.npy').resolve(); os.chdir(np.temporary()); open(p); open('patients.csv')", RUN),
        ("if np.odd(): os.chdir('results')\n    open('run_1.npy')", ["results/old.txt", *RUN]),
        ("return [open(row['run']) for _, row in FRAME.iterrows()]", RUNS),
        ("return [open(row.run) for row in FRAME.itertuples()], list(map(open, FRAME.run))", RUNS),
        ("return open(FIRST.run)", RUN),
        ("pd.read_csv('run_1.npy').dropna().assign(source='patients.csv').to_csv('new.csv')", RUN),
        ("return pd.DataFrame({'source': ['patients.csv']}), FRAME['run'].isin(['patients.csv'])", []),
        ("return [open(row['run']) for _, row in pd.DataFrame(ROWS).iterrows()]", RUNS),
        ("return pd.Series(['run_1.npy']).map(np.load)", RUN),
        ("copy = dict(ROWS[0]); copy['run'] = 'run_2.npy'; open(copy['run'])", RUNS),
        ("os.chdir(HERE); open(f'{np.name()}.csv'); open(os.path.abspath(f'{np.name()}.npy'))", []),
        ("os.chdir('tables/new'); os.chdir('..'); os.chdir('..'); open('run_1.npy')", RUN),
        ("return open(random.choice(ROWS)['run'])", RUNS),
        ("logging.getLogger().info('from %s', CONFIG.label); sys.stderr.write(CONFIG.label)", []),
        ("raise np.linalg.LinAlgError(CONFIG.label)", []),
        ("shutil.copyfile(dst='patients.csv', src='run_1.npy')", RUN),
        ("sqlite3.connect('file:run_1.npy?mode=ro', uri=True); np.engine('sqlite:///run_2.npy')", RUNS),
        ("""sqlite3.connect('').cursor().execute("ATTACH 'run_1.npy' AS other")""", RUN),
        ("""np.sql("SELECT * FROM 'tables/*.csv' WHERE source = 'patients.csv'")""", TABLES),
        ("logging.basicConfig(filename='run_1.npy'); logging.FileHandler('run_2.npy')", []),
        ("open('run_1.npy', 'w'); np.save('run_2.npy', 1); Path('results').mkdir(exist_ok=True)", []),
    ],
)
def test_what_is_sent(body, expected):
    assert sent(body) == expected


DATA = "data/1.csv data/2.csv data/a.npy data/all.csv data/private/3.csv"
EACH = "for name in os.listdir('data'):\n        "


@pytest.mark.parametrize(
    ("body", "certain", "guessed"),
    [
        ("open(f'data/{n + 1}.csv')", "data/2.csv", ""),
        (
            "open('data/%d.csv' % (n * 4 // 2)); open(f'data/{len(folder) - 5}.csv')",
            "data/1.csv data/2.csv",
            "",
        ),
        ("for i in range(n): open(f'data/{i + 1}.csv')", "data/1.csv", ""),
        ("for i in [k + 1 for k in (n, 2)]: open(f'data/{i}.csv')", "data/2.csv", ""),
        ("open(f'data/{np.number() + 1}.csv')", "", "data/1.csv data/2.csv"),
        ("open('data/' + str(random.randint(1, 9)).zfill(1) + '.csv')", "", "data/1.csv data/2.csv"),
        ("for i in range(10**9): open(f'data/{i}.csv')", "", "data/1.csv data/2.csv"),
        ("for i, _ in enumerate(np.rows()): open(f'data/{i}.csv')", "", "data/1.csv data/2.csv"),
        ("open(f'data/{np.name()}.csv')", "", "data/1.csv data/2.csv data/all.csv"),
        ("open(os.path.join('data', np.name()))", "", "data/1.csv data/2.csv data/a.npy data/all.csv"),
        ("open(HERE / np.name()); glob.glob(str(HERE / '*'))", "", ""),
        (EACH + "if name.endswith('.npy'): np.load(os.path.join('data', name))", "", "data/a.npy"),
        (
            EACH + "if name[-4:] != '.npy': print(name); continue\n        np.load('data/' + name)",
            "",
            "data/a.npy",
        ),
        (
            EACH + "p = Path('data', name)\n        if p.is_file() and p.suffix in ['.npy']: open(p)",
            "",
            "data/a.npy",
        ),
        (
            EACH + "if name.endswith('.npy'): open('data/' + name)\n        n += 1",
            "",
            DATA.rpartition(" ")[0],
        ),
        (
            "name = 'a.npy'\n    " + EACH + "if DEBUG: return\n    open('data/' + name)",
            "",
            DATA.rpartition(" ")[0],
        ),
        (
            EACH + "if name.endswith('.npy'): open('data/' + name)\n    open('data/' + name)",
            "",
            DATA.rpartition(" ")[0],
        ),
        (EACH + "if name.endswith('.npy'): last = name\n    open('data/' + last)", "data/a.npy", ""),
        ("return [p for p in sorted(Path('data').iterdir()) if p.match('*.npy')]", "", "data/a.npy"),
        ("return [open(e.path) for e in os.scandir('data') if e.name.startswith('1')]", "", "data/1.csv"),
        ("return [open(p) for p in glob.glob('data/*.csv') if 'all' in p]", "data/all.csv", ""),
        (
            "for top, _, names in os.walk('data'): [open(f'{top}/{x}') for x in names if 'npy' in x]",
            "",
            "data/a.npy",
        ),
        ("names = os.listdir('data'); [x for x in names if 'npy' in x]; return len(names)", "", DATA),
        ("return [open(x) for x in os.listdir() if x.endswith('.csv')]", "", ""),
        (
            EACH + "logging.info(name)\n        if re.match('a.n', name): open('data/' + name)",
            "",
            "data/a.npy",
        ),
        (EACH + "if np.wanted(name): open('data/' + name)", "", DATA.rpartition(" ")[0]),
        ("open(f'data/{max(n, 2)}.csv')\n    while DEBUG: open('patients.csv')", "data/2.csv", ""),
        ("if DEBUG: open('patients.csv')", "", ""),
        ("DEBUG and open('patients.csv'); open('run_1.npy' if n > 0 else 'patients.csv')", "run_1.npy", ""),
        ("if not row.get('debug'): return\n    open('patients.csv')", "", ""),
        (
            "match folder:\n        case 'x': open('patients.csv')\n        case _: open(path)",
            "tables/a.csv",
            "",
        ),
        ("if np.odd(): open('patients.csv')\n    open('run_1.npy')", "run_1.npy", "patients.csv"),
        ("if np.odd(): return\n    open('patients.csv')", "", "patients.csv"),
        ("if np.odd(): raise ValueError\n    open('run_1.npy')", "run_1.npy", ""),
        ("if sys.platform == 'other': open('run_1.npy')", "", "run_1.npy"),
        (
            "try: return open('run_1.npy')\n    except OSError: open('patients.csv')",
            "run_1.npy",
            "patients.csv",
        ),
        ("with contextlib.suppress(OSError): return np.f()\n    open('run_1.npy')", "", "run_1.npy"),
        ("open(random.choice(['run_1.npy', 'run_2.npy']))", "", "run_1.npy run_2.npy"),
        (
            "names = ['run_1.npy', 'run_2.npy']; random.shuffle(names); open(names[0])",
            "",
            "run_1.npy run_2.npy",
        ),
        (
            "for _ in np.f():\n        if row['name'] == 'x': open(path)\n        row['name'] = 'x'",
            "",
            "tables/a.csv",
        ),
        ("def down(k): return down(k - 1) if k else open(path)\n    down(9)", "", "tables/a.csv"),
    ],
)
def test_doubt_sends_less_and_only_as_a_guess(body, certain, guessed):
    assert with_doubts(uses_of(body)) == (certain.split(), guessed.split())


def generated(seed):
    """Return the body of a function in which only `coin()` cannot be computed."""
    chance = random.Random(seed)

    def number():
        return chance.choice(["n", "n + 1", "k", "k % 3", "2", "len(folder) - 4", 'row.get("size", 1)'])

    def condition():
        plain = chance.choice([f"{number()} > 1", "DEBUG", "name.endswith('.npy')", "name in ('1.csv', 'x')"])
        plain = chance.choice([plain, plain, "coin()"])
        return chance.choice([plain, plain, f"not ({plain})", f"{plain} and k != 1", f"{plain} or k == 1"])

    def block(depth, is_in_loop):
        lines = []
        for _ in range(chance.randint(1, 3)):
            heads = [f"if {condition()}:"] * 3 + [f"for k in range({number()}):"]
            heads += ["for name in ('a.npy', '1.csv'):", "for name in sorted(os.listdir('data')):"]
            if depth < 3 and chance.random() < 0.5:
                head = chance.choice(heads)
                lines += [head, *block(depth + 1, is_in_loop or head.startswith("for"))]
                if head.startswith("if") and chance.random() < 0.4:
                    lines += ["else:", *block(depth + 1, is_in_loop)]
                continue
            simple = [f"read(f'data/{{{number()}}}.csv')", "read('data/' + name)", f"k = {number()}"] * 2
            simple += [f"read('run_1.npy' if {condition()} else 'patients.csv')", "name = 'all.csv'"]
            exits = ["return"] * (depth > 1) + ["break", "continue"] * is_in_loop
            lines.append(chance.choice(simple + exits))
        return [f"    {line}" for line in lines]

    return "\n".join(["k, name = 0, '2.csv'", *block(0, False), *block(0, False)])


@pytest.mark.slow
def test_a_task_gets_all_that_it_opens_and_opens_all_that_is_certain():
    for seed in range(rounds(50, 2000)):
        body = generated(seed)
        task = function_of(body)
        certain, guessed = with_doubts(reading.of_call(task, ARGUMENTS, {}, reading.FunctionUses()).own)
        for flips in ([False], [True], [True, False], [False, False, True]):
            opened = []
            names = {"open": opened.append, "coin": functools.partial(next, itertools.cycle(flips))}
            with mock.patch.dict(task.__globals__, names):
                task(*ARGUMENTS)
            opened = set(filter(os.path.isfile, opened))
            assert set(certain) <= opened <= {*certain, *guessed}, f"{seed}\n    {body}"


def test_an_object_that_breaks_the_reading_is_named_in_a_warning(caplog):
    class Proxy:
        @property
        def __class__(self):
            raise RuntimeError("not connected")

    uses = used_paths.Reader().of_call(function_of("open(path)"), [0, Proxy()], {}, reading.FunctionUses())
    assert not uses.is_complete and "through task (RuntimeError: not connected)" in caplog.text


def test_files_that_outputs_matches_are_sent_if_the_code_reads_them():
    assert sent("return os.listdir('results')", Search(["results"])) == ["results/old.txt"]
    assert sent("return np.simulate('results/')", Search(["results"])) == []


@pytest.mark.parametrize(
    ("body", "certain", "possible"),
    [
        ("open(path).read(); np.load('new.npy'); np.analyze(path)", [], []),
        ("open(f'results/{path.stem}_{n:02d}.txt', 'a')", ["results/a_01.txt"], []),
        ("np.save(str(path).replace('tables', 'results'), 1)", ["results/a.csv", "results/a.csv.*"], []),
        ("Path('results', np.name()).write_text('patients.csv')", ["results/*"], []),
        ("shutil.copy(path, HERE / 'copy.csv')", ["copy.csv"], []),
        ("open(np.name() + '.png', 'wb'); open(np.name() + '/a.txt', 'w')", [], ["*.png"]),
        ("os.system(f'sim 1.5 > out_{n}.dat')", [], ["out_1.dat"]),
        (
            "with inside(folder): open('new.txt', 'w')\n    open('last.txt', 'w')",
            ["last.txt", "tables/new.txt"],
            [],
        ),
        ("open(mode='w', file='new.txt'); logging.FileHandler('run_1.npy')", ["new.txt", *RUN], []),
        (
            "os.open('run_1.npy', os.O_WRONLY | os.O_CREAT); os.open('run_2.npy', os.O_RDONLY | os.O_EXCL)",
            RUN,
            [],
        ),
        ("fileinput.input(path, inplace=True, backup='.bak')", ["tables/a.csv", "tables/a.csv.bak"], []),
        ("shutil.make_archive(f'all_{n}', 'zip', folder)", ["all_1.*"], []),
        ("sqlite3.connect('run_1.npy').execute('INSERT INTO t VALUES (1)')", RUN, []),
        ("pd.read_csv(path).plot().figure.savefig('a')", ["a", "a.*"], []),
        ("FRAME.to_sql('t', sqlite3.connect('run_1.npy'))", RUN, []),
        ("sqlite3.connect('run_1.npy').execute('SELECT updated FROM t')", [], []),
        (f"open('{os.pardir}/outside.txt', 'w')", [], []),
    ],
)
def test_what_may_come_back(body, certain, possible):
    written = used_paths.outputs(uses_of(body), Search())
    assert (sorted(written.certain), sorted(written.possible)) == (certain, possible)
