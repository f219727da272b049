"""With files=True, each call gets the files that it names in the program's folder, and no others."""

import argparse
import dataclasses
import datetime
import functools
import logging
import os
import random
import shutil
import subprocess
import sys
from pathlib import Path

import pymw
import pytest
from pymw.files import parcels, strings
from pymw.files.returning import file_hints
from pymw.files.returning.wanted_files import Named
from pymw.files.search import Search, endings_among
from pymw.programs.own_modules import named_modules
from pymw.tasks.options import Options
from pymw_worker import names
from pymw_worker.files import parcels as worker_parcels

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("yes_to_guesses")]

FILES = "a.txt a.json b.txt run_1.dat run_2.dat tables/x.csv tables/y.txt tables/.env results/old.txt"


@pytest.fixture(scope="module")
def generic():
    with pymw.Master("generic", max_workers=1, files=True, doubts="warn") as master:
        yield master


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    for name in [*FILES.split(), "../outside.txt"]:
        (tmp_path / "program" / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / "program" / name).write_text(name)
    monkeypatch.chdir(tmp_path / "program")
    return tmp_path / "program"


def function_of(text, **variables):
    """Return a function that is sent by value, without the strings of this file."""
    namespace = {"__name__": "__main__", "Path": Path, "os": os, **variables}
    exec(text, namespace)
    return namespace["task"]


LIST = """
def task(*arguments, **keywords):
    {}
    found = [path for path in Path().rglob("*") if path.is_file() and not path.name.startswith("pymw_")]
    return sorted(path.as_posix() for path in found)
"""
READ = "def task(path): return Path(path).read_text()"


@pytest.mark.usual
def test_a_call_gets_its_own_files_and_the_function_s(generic, caplog):
    task = function_of(LIST.format("open('b.txt'), TABLES"), TABLES=Path("tables"))
    shared = ["b.txt", "tables/x.csv", "tables/y.txt"]
    with caplog.at_level(logging.WARNING, "pymw"):
        values = list(generic.map(task, ["a.txt", {"path": Path("run_1.dat").resolve()}, "../outside.txt"]))
    assert values == [["a.txt", *shared], sorted(["run_1.dat", *shared]), shared]
    assert caplog.text.count("volunteers don't get tables/.env") == 1
    assert "wrote" not in caplog.text


@dataclasses.dataclass
class Config:
    tables: object


@pytest.mark.parametrize(
    ("value", "expected"),
    [
        (Config([Path("a.txt")]), ["a.txt"]),
        (argparse.Namespace(tables=("a.txt",)), ["a.txt"]),
        ({"tables": 1, "a.txt": {"b.txt"}}, ["a.txt", "b.txt"]),
        (functools.partial(print, file="a.txt"), ["a.txt"]),
        (logging.getLogger("tables"), []),
    ],
)
def test_the_names_of_fields_and_the_strings_of_libraries_are_not_paths(value, expected):
    assert sorted(strings.in_values([value])) == expected


@pytest.mark.parametrize(
    ("string", "expected"),
    [
        ("./tables/../a.txt", ["a.txt"]),
        ("tables/*.csv", ["tables/x.csv"]),
        ("**/*.csv", ["tables/x.csv"]),
        ("run_{n:d}.dat", ["run_1.dat", "run_2.dat"]),
        ("run_%03d.dat", ["run_1.dat", "run_2.dat"]),
        ("run_", ["run_1.dat", "run_2.dat"]),
        ("run", []),
        ("{}.txt", []),
        ("*", []),
        (".", []),
        ("..", []),
        ("../*.txt", []),
        ("/etc/passwd", []),
        ("results/", []),
    ],
)
def test_what_a_string_of_the_function_names(string, expected):
    search = Search(written=["results"])
    assert [name for named in search.of_function([string]) for name in search.files_of(named)] == expected


def test_an_ending_in_the_function_completes_the_arguments():
    endings = endings_among(["{}.json", ".dat", "no ending"])
    assert [named.name for named in Search().of_call(["a.txt", "run_2"], [], endings)] == [
        "a.json",
        "a.txt",
        "run_2.dat",
    ]


@pytest.mark.parametrize(
    ("argument", "others"),
    [
        ("maps/stands.shp", ["maps/stands.dbf"]),
        ("maps/stands", ["maps/stands.dbf", "maps/stands.shp"]),
        ("a.txt", []),
        ("maps/my.ini", ["a.txt", "maps/dark frame.fits"]),
        ("maps/result.json", []),
        ("out/fit-1/result.yaml", ["a.txt"]),  # PyMW has not made this folder, whatever its name
    ],
)
def test_a_file_brings_the_rest_of_its_format_and_what_its_settings_name(argument, others):
    settings = (
        "[frames]\ndark = dark frame.fits\nflat: 'a.txt'  # not b.txt\nkey = ../outside.txt\nkind = tables"
    )
    for name in ["stands.shp", "stands.dbf", "stands.csv", "stands.py", "stands2.dbf", "dark frame.fits"]:
        Path("maps").mkdir(exist_ok=True)
        Path("maps", name).touch()
    Path("out/fit-1").mkdir(parents=True)
    for name in ("maps/my.ini", "maps/result.json", "out/fit-1/result.yaml"):
        Path(name).write_text(settings, encoding="utf-16")
    assert [
        named.name for named in Search().of_call([argument], [], set()) if named.name != argument
    ] == others


def test_no_string_names_anything_outside_of_the_program_s_folder(folder):
    chance = random.Random(66)
    pieces = ["..", "/", "/", "*", "**", ".", "tables", "outside", ".txt", "{}", "\0", "~", "[", str(folder)]
    for _ in range(1000):
        string = "".join(chance.choices(pieces, k=chance.randint(1, 6)))
        for named in Search().of_function([string]):
            assert folder in named.path.resolve().parents, string


def test_environments_projects_and_circles_of_links_stay_out_of_a_folder():
    for name in ("tables/env/pyvenv.cfg", "tables/lab/pymw_project.toml", "tables/.git/config"):
        Path(name).parent.mkdir()
        Path(name).touch()
    Path("tables/again").symlink_to(".")
    (named,) = Search().of_function(["tables"])
    assert sorted(Search().files_of(named)) == ["tables/.env", "tables/x.csv", "tables/y.txt"]


def test_a_link_out_of_the_folder_is_followed_only_where_a_path_spells_it_out(generic, folder, caplog):
    shutil.copytree("results", "../scratch")
    Path("data").symlink_to("../scratch")
    Path("tables/far.csv").symlink_to("../../outside.txt")
    Path("tables/near.csv").symlink_to("../a.txt")
    task = function_of(LIST.format("len(('data', 'tables', 'tables/*.csv'))"))
    inside = ["tables/near.csv", "tables/x.csv", "tables/y.txt"]
    assert generic.submit(task, "data").result(60) == inside
    assert f"link to {folder.parent / 'scratch'}" in caplog.text and "files=[True, 'data/']" in caplog.text
    spelled = generic.submit(task, "data/", "tables/far.csv")
    assert spelled.result(60) == ["data/old.txt", "tables/far.csv", *inside]
    assert "data/old.txt" in generic.options(files=[True, "data/"]).submit(task).result(60)


def test_the_output_of_a_task_sends_no_module(generic, folder, monkeypatch):
    Path("private_model.py").write_text("KEY = 7")
    monkeypatch.syspath_prepend(folder)
    task = function_of("def task(path): exec('import ' + open(path).read()[10:-4])")
    errors = []
    for name in ("pymw_files/fit-1/out.yaml", "conf/own/model.yaml"):
        Path(name).parent.mkdir(parents=True)
        Path(name).write_text("_target_: private_model.KEY")
        errors.append(type(generic.submit(task, name).exception(60)))
    assert errors == [pymw.ModuleMissing, type(None)]


@pytest.mark.parametrize("portable", [False, True])
def test_a_file_is_as_it_was_at_submit(generic, folder, portable):
    Path("reading.py").write_text("def read(path):\n    with open(path) as file:\n        return file.read()")
    namespace = {"__name__": "__main__"}
    exec(compile(Path("reading.py").read_text(), str(folder / "reading.py"), "exec"), namespace)
    futures = []
    for text in ("one", "two"):
        Path("a.txt").write_text(text)
        futures.append(generic.options(portable=portable).submit(namespace["read"], "a.txt"))
    assert [future.result(60) for future in futures] == ["one", "two"]


def test_a_waiting_call_holds_no_large_contents_and_notices_a_change(monkeypatch):
    monkeypatch.setattr(parcels, "_MAX_IN_MEMORY", 0)
    Path("a.txt").write_bytes(bytes(100_000))
    call = parcels.added(b"\x80\x05N.", [parcels.Parcel({"a.txt": Path("a.txt")}, parcels.Memory())])
    assert len(call) < 200 and len(parcels.completed(call).call) > 100_000
    Path("a.txt").write_bytes(b"x" * 100_000)
    with pytest.raises(pymw.ArgumentError, match=r"a\.txt.* has changed"):
        parcels.completed(call)


def test_a_worker_syncs_a_file_before_it_gets_its_name(monkeypatch):
    parcel = parcels.Parcel({"new.txt": Path("a.txt")}, None)
    synced = []
    monkeypatch.setenv(names.SLOT_VARIABLE, ".")
    monkeypatch.setattr(
        os, "fsync", lambda file: synced.append((os.fstat(file).st_size, Path("new.txt").exists()))
    )
    monkeypatch.setattr(worker_parcels, "_made", [])
    worker_parcels.receive(parcel.key, worker_parcels.BYTES, parcel.data())
    worker_parcels.put(parcel.key)
    assert synced == [(5, False)] and Path("new.txt").read_text() == "a.txt"


def test_absolute_paths_and_large_files_work_where_the_originals_are_gone(generic, monkeypatch):
    monkeypatch.setattr("pymw.files.data_files.LARGE", 12)
    task = function_of("def task(path): return os.path.realpath(path) != str(path), path.read_text()")
    assert generic.submit(task, Path("tables/x.csv")).result(60) == (True, "tables/x.csv")
    task = function_of("def task(path, original):\n    os.system(original)\n    return path.read_text()")
    path = Path("a.txt").resolve()
    assert generic.submit(task, path, f"rm '{path}'").result(60) == "a.txt"
    assert not path.exists()


@pytest.mark.parametrize("interface", ["multicore", "generic"])
def test_only_changed_input_comes_back_as_output(interface):
    task = function_of("def task(source, target): Path(target).write_text(Path(source).read_text())")
    with pymw.Master(interface, max_workers=1, files=True, outputs="**") as master:
        future = master.submit(task, "tables/x.csv", "a.txt")
        future.result(60)
    assert {name: path.read_text() for name, path in future.files.items()} == {"a.txt": "tables/x.csv"}


def test_a_run_repeats_only_the_calls_whose_files_have_changed_on_any_interface():
    task = function_of(
        "def task(path): return Path(path).read_text() + open('run_1.dat').read(), os.urandom(8)"
    )

    def start(interface):
        with pymw.Master(interface, max_workers=1, files=True, run="r") as master:
            return list(master.map(task, ["a.txt", "b.txt"], chunksize=2))

    first = start("multicore")
    os.utime("a.txt", (1e9, 1e9))
    Path("b.txt").write_text("new")
    second = start("generic")
    assert second[0] == first[0] and second[1][0] == "newrun_1.dat"
    Path("run_1.dat").write_text("!")
    assert [text for text, _ in start("multicore")] == ["a.txt!", "new!"]


def test_a_command_gets_the_files_that_its_strings_name_except_secrets():
    with pymw.Master("generic", max_workers=1, files=True, run="r") as master:
        assert master.submit(pymw.command("cat"), "a.txt").result(60).stdout == "a.txt"
        assert isinstance(master.submit(pymw.command("cat"), "tables/.env").exception(60), pymw.CommandFailed)
    assert [task.args for task in pymw.load_run("r")] == [("a.txt",), ("tables/.env",)]


def test_too_much_at_once_is_refused_with_a_remedy(generic, monkeypatch):
    monkeypatch.setattr("pymw.files.data_files._MAX_SMALL_FILES", 10)
    with pytest.raises(pymw.ArgumentError, match=r"the directory tables.*paths of its own files"):
        generic.submit(function_of(READ), "tables")


def test_listed_files_go_with_named_ones(generic):
    assert Options(files=False).files == () and Options(files=[True]).sends_named_files
    both = generic.options(files=[True, "tables/x.csv", "../outside.txt"])
    task = function_of("def task(path): return [open(each).read() for each in (path, '../outside.txt')]")
    assert both.submit(task, "a.txt").result(60) == ["a.txt", "../outside.txt"]


def note_of(future):
    return "".join(getattr(future.exception(60), "__notes__", ()))


def test_a_missed_file_gets_its_line_although_a_string_names_its_directory(generic):
    def read(day):
        return Path(f"tables/{day:%Y-%m-%d}.csv").read_text()

    Path("tables/2020-01-31.csv").write_text("rain")
    day = datetime.date(2020, 1, 31)
    assert note_of(generic.submit(read, day)).strip().endswith("files=[True, 'tables/']")
    assert generic.options(files=[True, "tables/"]).submit(read, day).result(60) == "rain"


def test_any_exception_gets_the_line_for_the_files_that_the_task_lacks(generic):
    # As with cv2.imread, Python does not see the file being opened, and the exception does not name it.
    blind = function_of("def task(path): assert os.system(f'test -e {path}') == 0")
    plain = generic.options(files=False)
    assert note_of(plain.submit(blind, Path("tables/x.csv"))).strip().endswith("files=True")
    assert note_of(generic.submit(blind, "../outside.txt")).strip().endswith("True, '../outside.txt']")
    reworded = function_of(
        "def task(word):\n    try: open(word[::-1])\n    except OSError: raise KeyError('no settings')"
    )
    other = generic.submit(reworded, "vsc.x/selbat")
    assert note_of(other).strip().endswith("files=[True, 'tables/']")
    assert not hasattr(
        generic.submit(function_of("def task(path): 1 / 0"), "a.txt").exception(60), "__notes__"
    )


@pytest.mark.parametrize(
    ("missed", "line"),
    [
        ("~/nltk_data", "files=['~/nltk_data/']"),
        ("~/hub/models--a/refs/main", "files=['~/.cache/hub/models--a/']"),
        ("~/.cache/hub/models--a/blobs/weights", "files=['~/.cache/hub/models--a/blobs/weights']"),
        ("~/hub/version.txt ~/hub/models--a/refs/main", "files=['~/.cache/hub/models--a/']"),
        ("~/Documents/study/a.csv", "files=['~/Documents/study/']"),
        ("~/Documents/b.csv", "files=['~/Documents/b.csv']"),
        ("~/.numpy/table", "files=['~/.numpy/']"),
        ("~/.lab/table", "files=['~/.lab/']"),
        ("~/.other/table", ""),
        ("~/.config/other/table", ""),
        ("~/.ssh/id_rsa", ""),
        ("~/.ssh", ""),
        ("~/.cache", ""),
        ("~/.cache/hub/token", ""),
        ("~/.bash_history", ""),
        ("~/nltk_data/../.bash_history", ""),
        ("~/", ""),
    ],
)
def test_a_miss_in_the_task_s_home_names_a_library_s_data_and_no_secret(missed, line, tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path / "program/../me"))
    models = ["models--a/refs/main", "models--a/blobs/weights", "models--b/weights", "token", "version.txt"]
    for name in [
        "nltk_data/words",
        ".ssh/id_rsa",
        ".bash_history",
        *("Documents/study/a.csv", "Documents/b.csv"),
        *(f"{folder}/table" for folder in (".numpy", ".lab", ".other", ".config/other")),
        *(f".cache/hub/{each}" for each in models),
    ]:
        (tmp_path / "me" / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / "me" / name).write_bytes(bytes(1_000_000 if "weights" in name else 1))
    error = LookupError()
    of_call = Named(words=frozenset([".lab", ".ssh"]))
    hint = file_hints.explain(error, "", Options(), missed.split(), of_call=of_call) + "".join(
        getattr(error, "__notes__", ())
    )
    assert hint.rpartition(" ")[2] == line


def test_links_in_a_folder_arrive_and_their_contents_are_sent_once(generic):
    Path("tables/x.csv").write_bytes(bytes(100_000))
    Path("tables/latest.csv").symlink_to("x.csv")
    shutil.copytree("results", "tables/2020")
    Path("tables/more").symlink_to("2020")
    Path("tables/again").symlink_to(".")
    Path("tables/out").symlink_to("../results")
    task = function_of("def task(): return os.path.getsize('tables/latest.csv'), os.listdir('tables/more')")
    future = generic.options(files=["tables"]).submit(task)
    assert future.result(60) == (100_000, ["old.txt"]) and future.bundle.data.count(bytes(100_000)) == 1
    task = function_of("def task(): return open('tables/out/old.txt').read()")
    note = note_of(generic.options(files=["tables"]).submit(task))
    assert note.strip().endswith("files=['tables', 'tables/out/']")
    assert generic.options(files=["tables", "tables/out/"]).submit(task).result(60) == "results/old.txt"


def test_a_file_that_a_sent_one_refers_to_is_suggested(generic):
    Path("tables/index.h5").write_bytes(b"\x89HDF\0y.txt\0/energy")
    task = function_of("def task(path): raise KeyError('unable to open object')")
    assert "has tables/y.txt" in note_of(generic.submit(task, "tables/index.h5"))


def test_a_module_is_found_among_any_number_of_other_names(folder, monkeypatch):
    Path("late_models.py").write_text("RICKER = 7")
    monkeypatch.syspath_prepend(folder)
    others = [f"photo{number}.jpg" for number in range(2500)]
    assert named_modules.find([*others, "late_models.RICKER"]) == {"late_models"}


PROGRAM = """
import importlib, pathlib, pymw, units

DATA = pathlib.Path(__file__).parent / "tables"

def task(name):
    module, _, model = (DATA / "model.yaml").read_text().split()[1].partition(".")
    return getattr(importlib.import_module(module), model), units.TEXT, (DATA / name).read_text()

if __name__ == "__main__":
    with pymw.Master("generic", max_workers=1, files=True) as master:
        print(*master.submit(task, "x.csv").result())
"""


def test_a_script_in_another_folder_and_its_modules_find_the_files_and_modules_that_they_name(folder):
    Path("code").mkdir()
    shutil.move("tables", "code")
    Path("code/units.py").write_text("TEXT = open('a.json').read()")
    Path("code/tables/model.yaml").write_text("_target_: models.RICKER")
    Path("code/models.py").write_text("RICKER = 7")
    Path("code/program.py").write_text(PROGRAM)
    done = subprocess.run(
        [sys.executable, "code/program.py"], capture_output=True, text=True, check=False, timeout=200
    )
    assert done.stdout.split() == ["7", "a.json", "tables/x.csv"], done.stderr
