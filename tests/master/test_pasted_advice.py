"""Each note or warning that has a line to paste is tested by pasting it."""

import dbm.dumb
import functools
import logging
import os
import re
import shelve
import shutil
import subprocess
from pathlib import Path

import pymw
import pytest
from hypothesis.database import DirectoryBasedExampleDatabase
from pymw.files import strings
from pymw.files.returning import file_hints
from pymw.tasks.options import Options

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore::ResourceWarning")]

SOON = 120
FILES = "data/a.txt data/b.txt results/old.txt private.txt src/tables/t.txt src/out/old.txt src/test.zarr/0"


@pytest.fixture(scope="module")
def master(tmp_path_factory):
    with pymw.Master(
        "generic", max_workers=1, files_to=tmp_path_factory.mktemp("to"), doubts="warn"
    ) as master:
        yield master


@pytest.fixture(autouse=True)
def study(tmp_path, monkeypatch, caplog):
    for name in FILES.split():
        (tmp_path / "study" / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / "study" / name).write_text(name)
    monkeypatch.chdir(tmp_path / "study/src")
    caplog.set_level(logging.WARNING, "pymw")
    return tmp_path / "study"


def function_of(body, study, name="task"):
    source = (
        f"import glob, os, pickle, shelve, subprocess\nfrom pathlib import Path\ndef {name}(n):\n    {body}"
    )
    (study.parent / f"{name}.py").write_text(source)
    names = {"__name__": "__main__", "ROOT": study}
    exec(compile(source, str(study.parent / f"{name}.py"), "exec"), names)
    return names[name]


def tree(folder):
    return {path.relative_to(folder): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def pasted(advice):
    """Return the options of the lines in some advice."""
    lines = re.findall(r"(?:set|with) ((?:files|outputs)=(?:True|\[.*?\])(?:, in_place=True)?)", advice)
    assert lines, advice
    return {name: value for line in lines for name, value in eval(f"dict({line})").items()}


HIDDEN = "bytes.fromhex('7461626c65732f742e747874').decode()"  # tables/t.txt
CASES = {
    "input": ({}, "return open('tables/t.txt').read()"),
    "hidden_input": ({"files": True}, f"return open({HIDDEN}).read()"),
    "output": ({}, "Path(f'new_{n}.txt').write_text('new')"),
    "pickled": (
        {"files": True},
        "Path(f'out/{n}.pkl').write_bytes(pickle.dumps(n)); Path(f'new_{n}.txt').write_text('new')",
    ),
    "pickled_without_suffix": ({"files": True}, "Path(f'state_{n}').write_bytes(pickle.dumps(n))"),
    "pickled_without_options": ({}, "Path(f'state_{n}.dat').write_bytes(pickle.dumps(n))"),
    "input_as_bytes": ({"files": True}, f"return os.path.exists({HIDDEN}.encode())"),
    "listing_above_as_bytes": ({"files": True}, "return sorted(os.listdir(b'../data'))"),
    "hidden_output": ({"files": True}, "Path('out/.done').touch(); Path('new.txt').write_text('new')"),
    "outputs_in_hidden_directory": (
        {"files": True},
        "os.makedirs(f'.parts/{n}', exist_ok=True)\n"
        "    for k in range(5): Path(f'.parts/{n}/{k}.txt').write_text('new')",
    ),
    "input_above": ({"files": True}, "return [open(p).read() for p in sorted(glob.glob('../data/*.txt'))]"),
    "absolute_input_above": ({"files": True}, "return (ROOT / 'data/a.txt').read_text()"),
    "output_above": ({"files": True}, "open(f'../results/{n}.txt', 'w').close(); Path('new.txt').touch()"),
    "input_and_output_above": (
        {"files": True},
        "Path(f'new_{n}.txt').write_text(open('../data/a.txt').read())\n"
        "    open(f'../results/{n}.txt', 'w').close()",
    ),
    "absolute_output_above": (
        {"files": True},
        "os.makedirs(ROOT / 'results', exist_ok=True); (ROOT / 'results' / f'{n}.txt').write_text('new')",
    ),
}


@pytest.mark.parametrize("name", CASES)
def test_one_paste_gives_what_a_direct_call_does(name, master, study, caplog):
    options, body = CASES[name]
    task = function_of(body, study, name)
    shutil.copytree(study, study.parent / "before")
    value, files = task(1), tree(study)

    def attempt(**options):
        for path in tree(study).keys() - tree(study.parent / "before").keys():
            (study / path).unlink()
        caplog.clear()
        future = master.options(**options).submit(task, 1)
        return future, "\n".join([*getattr(future.exception(SOON), "__notes__", ()), caplog.text])

    _, advice = attempt(**options)
    future, warnings = attempt(**options | pasted(advice))
    assert (future.result(), tree(study), warnings) == (value, files, ""), advice
    assert "'new" not in advice or not options, "the outputs of one call do not suit the others"
    assert "a pickle" in advice or not name.startswith("pickled")


@pytest.mark.parametrize(
    ("name", "options", "flag"),
    [
        ("named", {"files": True}, "c"),
        ("read_only", {"files": True}, "r"),
        ("no_options", {}, "c"),
        ("as_output", {"files": True, "outputs": [True, "*.dat", "*.dir"]}, "c"),
    ],
)
def test_a_shelf_is_first_of_all_an_input(name, options, flag, master, study, caplog):
    with shelve.Shelf(dbm.dumb.open("masses")) as masses:
        masses["H"] = 1.008
    before = tree(study)
    task = function_of(f"with shelve.open('masses', {flag!r}) as masses: return masses.get(n)", study, name)
    master.options(**options).submit(task, "H").exception(SOON)
    assert tree(study) == before
    advice = pasted(caplog.text)
    assert next(iter(advice)) == "files" and ("outputs" not in advice or not options), caplog.text
    caplog.clear()
    assert master.options(**options | advice).submit(task, "H").result(SOON) == 1.008
    assert (tree(study), caplog.text) == (before, "")


@pytest.mark.parametrize(("here", "there"), [("dir", "db"), ("db", "dir"), ("", "dir"), ("dir", "")])
def test_a_shelf_is_an_input_although_the_task_s_python_names_it_otherwise(
    here, there, master, study, caplog
):
    ours, theirs = (f"masses.{suffix}".rstrip(".") for suffix in (here, there))
    Path(ours).write_text("the program's shelf")
    task = function_of("open(n, 'a').close()", study, f"from_{here}_to_{there}")
    master.submit(task, theirs).result(SOON)
    assert pasted(caplog.text)["files"] == [ours]


def test_a_hidden_directory_that_the_code_does_not_name_gets_no_wildcard():
    line = file_hints.line_for_withheld(["out/.vscode/tasks.json"], Options(files=True), of_code=("out/*",))
    assert pasted(f"set {line}") == {"outputs": [True, "out/.vscode/tasks.json"]}


@pytest.mark.parametrize("interface", ["generic", "multicore"])
def test_a_listed_directory_is_read_and_written_wherever_it_is(interface, study, caplog):
    task = function_of(
        "os.makedirs('../new/deep', exist_ok=True); "
        "Path('../new/deep/x').write_text(open('../data/a.txt').read())\n"
        "    Path('../data/b.txt').write_text(Path('../data/b.txt').read_text() + '!'); return os.urandom(4)",
        study,
    )
    options = {"files": [True, study / "data"], "outputs": [True, "../new/", "../data/"], "run": "r"}
    with pymw.Master(interface, max_workers=1, **options) as master:
        master.submit(task, 1).result(SOON)
    assert [(study / name).read_text() for name in ("new/deep/x", "data/b.txt")] == [
        "data/a.txt",
        "data/b.txt!",
    ]
    assert study / "new/deep/x" in pymw.load_run("r")[0].files.values() and caplog.text == ""


def test_a_shell_finds_the_listed_directories_beside_the_program_s(master, study, caplog):
    def show():
        return subprocess.check_output("cat ../data/a.txt", shell=True)

    advice = master.options(files=True).submit(show).exception(SOON) and caplog.text
    assert master.options(**pasted(advice)).submit(show).result(SOON) == b"data/a.txt"
    caplog.clear()

    def convert():
        Path("../results/new").mkdir()
        os.system("cat ../data/a.txt > ../results/new/a.txt; cp ../data/b.txt ../results")

    master.options(files=[True, "../data/"], outputs=[True, "../results/"]).submit(convert).result(SOON)
    assert [(study / "results" / name).read_text() for name in ("new/a.txt", "b.txt")] == FILES.split()[:2]
    assert caplog.text == ""


def test_code_that_a_directory_brings_back_is_named(master, study, caplog):
    task = function_of(
        "Path('out/conftest.py').touch(); Path('out/fit.pkl').touch(); Path('out/a.csv').touch()", study
    )
    master.options(files=True, outputs=[True, "out/", "out/*.pkl"]).submit(task, 1).result(SOON)
    assert "task brought back out/conftest.py, which is code" in caplog.text


def test_a_path_in_a_library_s_object_gets_a_warning_with_its_line(master, study, caplog):
    store = DirectoryBasedExampleDatabase(Path("test.zarr").resolve())
    task = function_of("return sorted(path.name for path in getattr(n[0], 'path').glob('*'))", study)
    master.options(files=True).submit(task, [store]).result(SOON)
    (warning,) = [line for line in caplog.text.splitlines() if "Database that has the path test.zarr" in line]
    caplog.clear()
    assert master.options(**pasted(warning)).submit(task, [store]).result(SOON) == ["0"] and caplog.text == ""


def test_what_an_argument_drops_from_its_pickle_is_not_advised(study, caplog):
    source = (
        "class Model:\n    def __getstate__(self): return {'size': 1}\n    def fail(self): raise ValueError\n"
    )
    names = {"__name__": "__main__"}
    exec(source, names)
    model = names["Model"]()
    model.log, model.table = str(study / "private.txt"), "tables/t.txt"
    with pymw.Master("generic", max_workers=1, files=True) as model.pool:
        error = model.pool.submit(model.fail).exception(SOON)
    assert not hasattr(error, "__notes__") and caplog.text == ""
    assert list(strings.in_values([model])) == []


def test_the_announcement_has_the_function_s_name_and_the_files_of_all_calls(study, capsys):
    for number in range(4):
        Path(f"tables/{number}.csv").touch()
    task = function_of("return open(f'tables/{n}.csv').read()", study, "count")
    with pymw.Master("generic", max_workers=1, files=True) as master:
        list(master.map(functools.partial(task), range(4)))
    announcement = capsys.readouterr().err
    assert "could read count with" in announcement
    listing = Path(re.search("the whole list is in (.*)", announcement)[1]).read_text()
    assert all(f"tables/{number}.csv" in listing for number in range(4))


@pytest.mark.parametrize(
    ("written", "pattern"),
    [
        ("trace-0-f689eec4", "trace-*"),
        ("trace-abcdef12-done", "trace-*-done"),
        ("job_3f2504e0-4f89-11d3-9a0c-0305e82c3301", "job_*"),
        ("state-2031-01-02T03", "state-*"),
        ("run12", "run*"),
        ("rate-0.5", "rate-*"),
        ("core.1234", "core.*"),
        ("trace.f689eec4", "trace.*"),
        ("model-f689eec4.h5", "*.h5"),
        ("all.7z", "*.7z"),
        ("run-0-f689eec4/out.txt", "run-*/"),
        ("test.zarr/1", "test.zarr/"),
    ],
)
def test_the_pattern_for_an_output_fits_those_of_other_calls(written, pattern):
    assert pasted("set " + file_hints.outputs_line([written], Options(), False))["outputs"] == [pattern]


def test_the_advice_for_a_name_with_a_hash_comes_once_and_brings_back_all(master, study, caplog):
    body = "import hashlib; d = Path(f'run-{n}'); d.mkdir(); (d / 'x').touch(); "
    task = function_of(body + "Path(f'trace-{n}-{hashlib.md5(bytes(n)).hexdigest()[:8]}').touch()", study)
    for n in range(2):
        master.submit(task, n).result(SOON)
    (advice,) = caplog.messages
    master.options(**pasted(advice)).submit(task, 77).result(SOON)
    assert len([*Path().glob("trace-77-*"), *Path().glob("run-77/x")]) == 2
