"""A kept process does not outlive the files that the program has changed, or that its calls have left."""

import os
import sqlite3
import sys
import types
from contextlib import closing
from pathlib import Path

import pymw
import pytest
from pymw_worker import names
from pymw_worker.task_process import left_files

from tests.master.programs import write
from tests.support.soak import more

HEAD = """
import ctypes, functools, os, shutil, sqlite3, tempfile
from pathlib import Path
"""


@pytest.fixture
def program(tmp_path, monkeypatch):
    """Return a function that makes a module which is sent by value, like __main__."""
    monkeypatch.chdir(tmp_path)

    def make(text, file="<string>"):
        module = types.ModuleType("script")
        monkeypatch.setitem(sys.modules, "script", module)
        exec(compile(HEAD + text, file, "exec"), vars(module))
        return module

    return make


def keeping(job_seconds=1):
    interface = pymw.GenericInterface(1)
    interface.job_seconds = job_seconds
    return interface


COUNTING = """
@functools.lru_cache
def connect(path):
    return sqlite3.connect(f"file:{path}?mode=ro", uri=True)
def count(path):
    open(path).close()
    return os.getpid(), connect(path).execute("SELECT count(*) FROM rows").fetchone()[0]
"""


@pytest.mark.slow
@pytest.mark.usefixtures("yes_to_guesses")
def test_a_process_serves_no_later_map_when_an_input_file_has_changed(program):
    script = program(COUNTING)

    def execute(statement):
        with closing(sqlite3.connect("lab.db")) as database, database:
            database.execute(statement)

    def mapped():
        (value,) = set(master.map(script.count, ["lab.db"] * 2))
        return value

    execute("CREATE TABLE rows (x)")
    with pymw.Master(keeping(), files=True) as master:
        first = mapped()
        Path("lab.db").write_bytes(Path("lab.db").read_bytes())
        assert mapped() == first
        execute("INSERT INTO rows VALUES (1)")
        second = mapped()
        assert (first[1], second[1], mapped()) == (0, 1, second)


LOOKING = """
import glob
@functools.cache
def index(folder):
    return {found}
def look(folder):
    return os.getpid(), index(folder)
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("found", "added"),
    [
        ("len(glob.glob(folder + '/**/*.fa', recursive=True))", "refs/human/2.fa"),
        *more(
            ("len(list(Path(folder).glob('*.fa')))", "refs/2.fa"),
            ("sum(len(names) for _, _, names in os.walk(folder))", "refs/human/2.fa"),
            ("os.path.exists(folder + '/mask.npy')", "refs/mask.npy"),
        ),
    ],
)
def test_a_process_serves_no_later_map_when_a_file_has_appeared_where_calls_look(
    program, tmp_path, found, added
):
    source = LOOKING.format(found=found)
    write(tmp_path, {"refs/1.fa": "A", "refs/human/1.fa": "C", "script.py": HEAD + source})
    script = program(source, file=tmp_path / "script.py")

    def mapped():
        (value,) = set(master.map(script.look, ["refs"] * 2))
        return value

    with pymw.Master(keeping(), files=True) as master:
        first = mapped()
        write(tmp_path, {"round_1.csv": ""})
        assert mapped() == first
        write(tmp_path, {added: "G"})
        assert mapped()[1] == first[1] + 1


LEAVING = """
def kernel(scale):
    path = Path({place}, "kernels", "3.txt")
    if not path.exists():
        path.parent.mkdir(exist_ok=True)
        path.write_text(str(scale))
    return os.getpid(), int(path.read_text())
"""


@pytest.mark.slow
@pytest.mark.parametrize("place", ["tempfile.gettempdir()", *more("'.'", "'..'")])
def test_the_files_that_calls_leave_serve_their_own_map_and_no_later_one(program, place):
    script = program(LEAVING.format(place=place))
    with pymw.Master(keeping(job_seconds=0.001)) as master:
        rounds = [set(master.map(script.kernel, [scale] * 3)) for scale in (1, 2)]
    assert [[value for _, value in each] for each in rounds] == [[1], [2]]


MOVING = """
def enter():
    os.chdir({place})
def locate(path):
    with open(path) as file:
        return os.getpid(), file.read(), os.path.abspath("b.txt"), os.fstat(file.fileno()).st_ino
"""


@pytest.mark.slow
def test_later_jobs_stay_in_the_directory_that_the_initializer_has_chosen(program, tmp_path):
    write(tmp_path, {"data/a.txt": "a"})
    script = program(MOVING.format(place="'data'"))
    with pymw.Pool(1, script.enter, interface=keeping(), files=["data/a.txt"]) as pool:
        (value,) = {value[:3] for _ in range(3) for value in pool.map(script.locate, ["a.txt"] * 2)}
    assert value[1:] == ("a", str(tmp_path / "data" / "b.txt"))


@pytest.mark.slow
def test_absolute_paths_lead_to_the_task_s_files_after_the_initializer_has_left(program, tmp_path):
    write(tmp_path, {"data/a.txt": "a"})
    original = tmp_path / "data" / "a.txt"
    script = program(MOVING.format(place="tempfile.mkdtemp()"))
    with pymw.Pool(1, script.enter, interface=keeping(), files=["data/a.txt"]) as pool:
        values = [value for _ in range(2) for value in pool.map(script.locate, [str(original)] * 2)]
    assert {value[:2] for value in values} == {(values[0][0], "a")}
    assert original.stat().st_ino not in [value[3] for value in values]  # a volunteer cannot open that


@pytest.fixture
def slot(tmp_path, monkeypatch):
    """The slot of a kept process under a client, in which the function has been loaded."""
    home = tmp_path / names.SCRATCH
    write(tmp_path, {f"{names.TASK_FOLDER}/table.txt": "sent", f"{names.SCRATCH}/model": "loaded"})
    monkeypatch.chdir(tmp_path / names.TASK_FOLDER)
    monkeypatch.setenv("HOME", str(home))
    monkeypatch.setenv("TMPDIR", str(home))
    monkeypatch.setattr(left_files, "_watches", [])
    watch = left_files.Watch(str(tmp_path))
    left_files.note_unpacked()
    left_files.accept()
    return types.SimpleNamespace(watch=watch, home=home, folder=tmp_path)


@pytest.mark.parametrize(
    ("action", "counts"),
    [
        ("write(home, {'3.npy': ''})", True),
        ("write(home, {'.cache/kernels/3.npy': ''})", True),
        ("write(home, {'json/3.json': ''})", True),
        ("import joblib; write(home, {'joblib/f/output.pkl': ''})", True),
        ("write(home, {'model': 'trained further'})", True),
        ("os.mkdir('done')", True),
        ("os.remove('table.txt')", True),
        ("write(Path(), {'table.txt': 'changed'})", True),
        ("write(folder, {'cache.npy': ''})", True),
        ("write(Path(), {'work.txt': ''}); os.remove('work.txt')", False),
        ("write(Path(), {'__pycache__/kernel.nbi': ''})", False),
        ("write(home, {'pytest/fonts.json': '', '.pytest/a': '', '.cache/pytest/b': ''})", False),
        ("write(folder, {'pymw_outcome': '', 'pymw_checkpoint.s00': ''})", False),
    ],
)
def test_which_files_count_as_left(slot, action, counts):
    exec(action, {"os": os, "Path": Path, "write": write, **vars(slot)})
    assert slot.watch.have_calls_left_files() == counts
    left_files.accept()  # as the next job does
    assert slot.watch.have_calls_left_files() == counts


def test_a_job_that_continues_from_a_checkpoint_may_have_left_files(slot):
    write(slot.folder, {names.CHECKPOINT: ""})
    assert left_files.Watch(str(slot.folder)).have_calls_left_files()
