"""A task in another folder finds and leaves files by its program's paths, or one hint says how it would."""

import logging
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import pymw
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from pymw.files.returning import file_hints
from pymw.files.returning.differences import Differences, Workers
from pymw.files.returning.file_report import FileReport
from pymw.files.returning.in_place import ProgramFolder
from pymw.files.returning.output_files import OutputFiles
from pymw.future import Future, Owner
from pymw.tasks import ending
from pymw.tasks.options import Options

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module", params=["multicore", "generic"])
def master(request, tmp_path_factory):
    with pymw.Master(request.param, max_workers=1, files_to=tmp_path_factory.mktemp("files")) as master:
        yield master


@pytest.fixture(scope="module")
def generic():
    with pymw.Master("generic") as master:
        yield master


@pytest.fixture(autouse=True)
def home(tmp_path, monkeypatch):
    for name in ("home/a/x.txt", "home/b/x.txt", "home/data/raw/1.csv", "home/figures/old/0.png", "up/y.txt"):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(name.removeprefix("home/"))
    monkeypatch.chdir(tmp_path / "home")
    return tmp_path / "home"


def tasks():
    """Return functions that are sent by value: workers need not import this file."""

    def read(*paths):
        return [Path(path).read_text() for path in paths]

    def write(path, text, fails=False):
        with open(path, "w") as file:  # noqa: PTH123
            file.write(text)
        if fails:
            raise ValueError

    def count(folder):
        return len(list(Path(folder).rglob("*.csv")))

    return read, write, count


read, write, count = tasks()


def hint_of(future):
    return "".join(getattr(future.exception(60), "__notes__", ()))


def test_inputs_have_the_paths_of_the_program_and_their_short_names(master):
    files = ["a/x.txt", "b/x.txt", "data/raw/", "../up/y.txt"]
    names = ["a/x.txt", "b/x.txt", "data/raw/1.csv", "../up/y.txt", "x.txt", "raw/1.csv", "y.txt"]
    future = master.options(files=files, outputs="**").submit(read, *names)
    assert future.result(60) == [*names[:3], "up/y.txt", "b/x.txt", "data/raw/1.csv", "up/y.txt"]
    assert future.files == {} and future.stderr == ""


def test_a_short_name_never_hides_the_file_that_has_it_in_the_program(master):
    Path("x.txt").write_text("top")
    assert master.options(files=["x.txt", "b/x.txt"]).submit(read, "x.txt").result(60) == ["top"]


def test_absolute_paths_work_on_a_computer_that_lacks_them(home):
    folder = Path("data").resolve()

    def task(file):
        shown = subprocess.check_output(["cat", file], text=True)
        (folder.parent / "figures" / "new.png").write_text("new")
        with os.scandir(folder / "raw") as entries:
            assert [(entry.path, entry.is_file()) for entry in entries] == [(str(file), True)]
        assert Path(shutil.copytree(folder, "copy"), "raw", "1.csv").exists()
        return file, shown, [str(path) for path in folder.rglob("*.csv")]

    with pymw.Master("generic", files=[folder], outputs="figures/", in_place=True) as master:
        many = master.for_many_calls()  # which reads the files once
        file = folder / "raw" / "1.csv"
        many.submit(task, file).result(60)
        shutil.rmtree(folder)
        future = many.submit(task, file)
        assert future.result(60) == (file, "data/raw/1.csv", [str(file)])
        assert future.files == {"figures/new.png": home / "figures" / "new.png"}


def test_outputs_arrive_after_the_folder_where_workers_began_is_removed(home):
    with pymw.Master(max_workers=1) as master:
        master.submit(int).result(60)
        shutil.rmtree(home)
        home.mkdir()
        os.chdir(home)
        master.options(outputs="new.txt", in_place=True).submit(write, "new.txt", "new").result(60)
    assert (home / "new.txt").read_text() == "new"


def test_outputs_arrive_in_place_unless_two_differ_or_a_link_is_in_the_way(master, home, caplog):
    Path("figures/link").symlink_to(home / "a")
    in_place = master.options(outputs="figures/", in_place=True)
    for _ in range(2):
        assert in_place.submit(write, "figures/old/0.png", "new").exception(60) is None
    in_place.submit(write, "figures/old/0.png", "x").result(60)
    assert "another task has written it" in caplog.text
    in_place.submit(write, "figures/link/x.txt", "new").result(60)
    assert "link is a link" in caplog.text
    failed = in_place.options(retries=1).submit(write, "figures/half.png", "half", fails=True)
    assert isinstance(failed.exception(60), ValueError)
    assert read("figures/old/0.png", "a/x.txt", "figures/half.png") == ["new", "a/x.txt", "half"]


def test_outputs_may_be_named_by_absolute_paths_in_the_program_s_folder(home):
    assert Options().changed(outputs=[home / "figures", home / "*.csv"]).outputs == ("figures", "*.csv")
    assert Options(outputs=home.parent / "up").outputs == Options(outputs="../up/").outputs
    for anywhere in ("..", "../**", "../*/a.txt", "../*", home.parent):
        with pytest.raises(ValueError, match="anywhere around"):
            Options(outputs=anywhere)


def test_a_stranger_can_write_only_what_outputs_names(home):
    files = OutputFiles(home / "pymw_files")
    options = Options().changed(outputs=["*.csv", "*/config", "*/*.txt", "../up/"], in_place=True)
    task = Future(SimpleNamespace(name="write"), None, None, options, Owner())
    files.count(task)
    for name in ("good.csv", "program.py", ".git/config", "pymw_runs/config", "pymw_parent/evil.txt"):
        (files.place(task) / "files" / name).parent.mkdir(parents=True, exist_ok=True)
        (files.place(task) / "files" / name).touch()
    end = files.keep(task, ending.Ending(ending.VALUE), FileReport())
    assert end.files == {"good.csv": home / "good.csv"} and not (home.parent / "evil.txt").exists()
    files.close()
    assert {path.name for path in Path("pymw_files").rglob("*") if path.is_file()} == {"config.untrusted"}
    shutil.rmtree("pymw_files")
    assert sorted(path.name for path in home.iterdir()) == ["a", "b", "data", "figures", "good.csv"]


def test_a_run_repeats_a_task_whose_files_it_asks_for_only_now_and_remembers_who_wrote_them(caplog):
    with pymw.Master("generic", run="r") as master:
        error = master.submit(write, "out_1.txt", "1").exception(60)
    assert "outputs=['*.txt'], in_place=True" in str(error)
    for _ in range(2):
        with pymw.Master("generic", run="r", outputs=["*.txt"], in_place=True) as master:
            master.submit(write, "out_1.txt", "1").result(60)
            master.submit(write, "out_1.txt", "2").result(60)
            assert "another task has written it" in caplog.text
            caplog.clear()
    assert read("out_1.txt") == ["1"] and pymw.load_run("r")[0].version == 2


def test_the_hint_has_the_whole_line(generic, caplog):
    sending = generic.options(files=["a/x.txt"])
    assert hint_of(sending.submit(read, "data/raw/1.csv")).endswith("files=['a/x.txt', 'data/']")
    assert hint_of(generic.submit(write, "figures/old/0.png", "")).endswith("['figures/'], in_place=True")
    assert hint_of(generic.submit(pymw.command("cat b/x.txt.missing {}/x.txt"), "b")).endswith("files=['b/']")
    assert hint_of(generic.submit(read, "data/missing.csv")) == ""
    with caplog.at_level(logging.WARNING, "pymw"):
        future = generic.options(doubts="warn").submit(count, "data")
        assert (future.result(60), future.stderr) == (0, "")
    assert caplog.text.count("send it with files=True") == 1


@pytest.mark.parametrize(("name", "lines"), [("a/x.txt", ["files", "outputs"]), ("a/new.txt", ["outputs"])])
def test_a_path_that_a_volunteer_s_sandbox_refuses_gives_the_hint(home, name, lines, caplog):
    Path("sandbox").write_text("only a word of the message")
    error = pymw.LoadError(
        f"its sandbox does not allow: {PermissionError(13, 'Permission denied', str(home / name))}"
    )
    task = Future(
        SimpleNamespace(name="read", function=read, shares_jobs=False), None, None, Options(), Owner()
    )
    differences = Differences(Workers(may_be_here=False, on_volunteers=False), ProgramFolder())
    differences.tell(task, ending.Ending(ending.LOST), error, FileReport(), [])
    assert re.findall(r"(\w+)=\['a/'\]", caplog.text) == lines


@pytest.mark.parametrize(
    ("error", "expected"),
    [
        (lambda home: PermissionError(13, "", str(home / "data/raw/1.csv")), "files=['data/']"),
        (lambda home: FileNotFoundError(2, "", "/slots/0/task/data/raw/1.csv"), "files=['data/']"),
        (lambda home: FileNotFoundError("data/raw/1.csv not found."), "files=['data/']"),
        (lambda home: OSError("Unable to open file (name = '../up/y.txt')"), "files=['../up/']"),
        (lambda home: FileNotFoundError(2, "", ".secret/key"), ""),
        (lambda home: OSError("Cannot save file into a non-existent directory: 'figures'"), "in_place=True"),
        (lambda home: ValueError("data is wrong"), ""),
    ],
)
def test_any_way_to_name_the_file_gives_the_hint(home, error, expected):
    Path(".secret").mkdir()
    Path(".secret/key").touch()
    raised = error(home)
    trace = '  File "generic.py", line 9, in to_csv' * ("save" in str(raised))
    hint = file_hints.explain(raised, trace, Options())
    assert hint.rpartition(" ")[2] == expected


@settings(max_examples=100, deadline=None, derandomize=True)
@given(st.text(max_size=30) | st.text("./\\a\0'*", max_size=8))
def test_no_name_from_a_task_raises_an_error(name):
    file_hints.explain(FileNotFoundError(2, "", name), name, Options(), [name])
    file_hints.explain(OSError(f"cannot open {name}"), "open(x, 'w')", Options())
    assert file_hints.outputs_line([name], Options(), False).isprintable()


PROGRAM = """
import multiprocessing, os, sys, pymw, conf
from concurrent.futures import ProcessPoolExecutor

def read(name):
    assert not os.path.exists("absent")
    return conf.TEXT + open(name).read()

def task(depth):
    if depth:
        return task(depth - 1)
    with ProcessPoolExecutor(1, multiprocessing.get_context(sys.argv[1])) as pool:
        return list(pool.map(read, ["a/x.txt"]))

if __name__ == "__main__":
    for interface in ("multicore", "generic"):
        with pymw.Master(interface, files=["a/x.txt"]) as master:
            print(*master.submit(task, 1).result())
"""


@pytest.mark.parametrize("method", ["spawn", "forkserver"])
def test_modules_and_new_processes_of_a_task_find_the_files_too(method):
    Path("conf.py").write_text("TEXT = open('a/x.txt').read()")
    Path("program.py").write_text(PROGRAM)
    done = subprocess.run(
        [sys.executable, "program.py", method], capture_output=True, text=True, check=False, timeout=200
    )
    assert done.stdout.split() == ["a/x.txta/x.txt"] * 2, done.stderr
