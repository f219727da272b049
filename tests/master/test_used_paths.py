"""With files=True, a string counts only where the code uses it as a path."""

import os
from pathlib import Path

import pytest
from pymw.files import used_paths
from pymw.files.search import Search
from pymw.files.uses import reading

FILES = "patients.csv patient_list.xlsx run_1.npy run_2.npy run_notes.doc results/old.txt tables/a.csv"
FILES += " tables/a.json tables/b.csv"
RUN, RUNS = ["run_1.npy"], ["run_1.npy", "run_2.npy"]
TABLES = ["tables/a.csv", "tables/b.csv"]
PROGRAM = """
import contextlib, dataclasses, fileinput, functools, glob, logging, os, random, shutil, sqlite3
import subprocess, sys
from pathlib import Path
import numpy as np
import pandas as pd

HERE = Path.cwd()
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


def uses_of(body):
    source = Path("source.py").absolute()
    source.write_text(PROGRAM.format(body))
    names = {"__name__": "__main__"}
    exec(compile(source.read_text(), str(source), "exec"), names)
    uses = reading.of_call(names["task"], ARGUMENTS, {}, reading.Uses())
    assert uses.is_complete
    return uses.found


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
        ("return np.load(f'run_{n + 1:d}.npy')", RUNS),
        ("for i in range(3): np.load('run_' + str(i) + '.npy')", RUNS),
        ("i = 1\n    while i < 3: open(f'run_{i}.npy'); i += 1", RUNS),
        ("return open(BY_NUMBER[n])", RUN),
        ("return open(random.choice(list(BY_NUMBER.values())))", RUNS),
        ("name = 'run_1.npy'\n    if n: name = 'run_2.npy'\n    open(name)", RUNS),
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
        ("if n: os.chdir('results')\n    open('run_1.npy')", ["results/old.txt", *RUN]),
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
