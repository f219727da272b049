"""A task gets its own paths for the program's absolute ones, and its results get the program's back."""

import functools
import itertools
import json
import logging
import os
import random
import shutil
import sys
from pathlib import Path
from types import ModuleType, SimpleNamespace

import pymw
import pytest
from pymw_worker.files import moved_paths

from tests.master.programs import write
from tests.support.soak import rounds

pytestmark = pytest.mark.slow

NUMBERS = itertools.count()
HEAD = """
import ctypes, json, os, subprocess, types
from pathlib import Path
def compiled(path):
    libc = ctypes.CDLL(None)
    descriptor = libc.open(os.fsencode(path), 0)
    return os.read(descriptor, 100).decode() if descriptor >= 0 else "missing"
"""


@pytest.fixture(scope="module")
def generic(tmp_path_factory):
    with pymw.Master("generic", max_workers=1, files_to=tmp_path_factory.mktemp("files")) as master:
        yield master


@pytest.fixture(autouse=True)
def study(tmp_path, monkeypatch, caplog):
    caplog.set_level(logging.WARNING, "pymw")
    write(tmp_path, {"study/data/a.txt": "a", "study/data/b.txt": "b", "study/out/old.txt": ""})
    monkeypatch.chdir(tmp_path / "study")
    yield tmp_path / "study"
    for name in [name for name in sys.modules if name.startswith("script_")]:
        del sys.modules[name]


def function_of(text, name="task", **variables):
    """Return a function that is sent by value, without the strings of this file."""
    module = ModuleType(f"script_{next(NUMBERS)}")
    sys.modules[module.__name__] = module
    vars(module).update(variables)
    exec(HEAD + text, vars(module))
    return vars(module)[name]


PATHS = [
    "os.path.abspath('out/1.txt')",
    "os.getcwd()",
    "Path('out/with space.txt').resolve()",
    "Path.cwd() / 'out'",
    "subprocess.check_output('pwd', text=True)",
    "f'from {os.getcwd()}/a to {os.getcwd()}/b.'",
]
HOLDERS = [
    "[1, {}]",
    "{{'key': {}}}",
    "{{str({}): 1}}",
    "types.SimpleNamespace(path={})",
    "repr({})",
    "json.dumps(str({}))",
    "__import__('numpy').array([str({})]).tolist()",
]


@pytest.mark.soak
@pytest.mark.parametrize("seed", range(rounds(1, 8)))
@pytest.mark.parametrize("interface", ["generic", "multicore"])
def test_values_and_text_files_have_the_program_s_paths(interface, seed, caplog):
    chance = random.Random(seed)
    values = PATHS * 3
    for number in range(len(values)):
        for holder in chance.sample(HOLDERS, chance.randint(0, 3)):
            values[number] = holder.format(values[number])
    task = function_of(
        f"def task():\n    value = [{', '.join(values)}]\n"
        "    Path('table.txt').write_text('\\r\\n'.join(map(str, value)))\n"
        "    return value, __import__('numpy').array([os.getcwd(), 'x'])"
    )
    expected, array = task()
    with pymw.Master(interface, max_workers=1, outputs="table.txt") as master:
        future = master.submit(task)
        assert future.result(60)[0] == expected and list(future.result()[1]) == list(array)
    assert future.files["table.txt"].read_bytes() == Path("table.txt").read_bytes()
    assert "worker's path" not in caplog.text


def test_a_file_in_which_a_path_was_replaced_is_named_once(generic, caplog):
    task = function_of("def task(name, text):\n    Path(name).write_text(text or os.getcwd())")
    generic.options(outputs="*.txt").submit(task, "plain.txt", "no path").result(60)
    assert caplog.text == ""
    for name in ("first.txt", "second.txt"):
        generic.options(outputs="*.txt").submit(task, name, "").result(60)
    (message,) = caplog.messages
    assert "first.txt, and PyMW has replaced it" in message and "checksum" in message


def test_a_path_beside_the_program_s_folder_comes_back_too(generic, study):
    (study.parent / "results").mkdir()
    task = function_of(
        "def task():\n    path = Path('../results/1.txt')\n"
        "    path.write_text(os.path.abspath(path))\n    return path.resolve()"
    )
    path = generic.options(outputs="../results/", in_place=True).submit(task).result(60)
    assert path == Path(path.read_text()) == study.parent / "results/1.txt"


def test_a_path_that_cannot_be_replaced_gets_a_warning(generic, caplog):
    task = function_of(
        "def task():\n    Path('a.bin').write_bytes(b'\\0' + os.getcwdb())\n    return os.getcwdb()"
    )
    generic.options(outputs="*.bin").submit(task).result(60)
    assert "a value of task has a worker's path" in caplog.text
    assert "wrote a worker's path in the place of yours into a.bin" in caplog.text


def where():
    import os

    return os.getcwd()  # noqa: PTH109


def test_python_2_warns_of_a_worker_s_path(find_python, caplog):
    interface = pymw.GenericInterface(python_loc=str(find_python("2.7")))
    with pymw.Master(interface, portable=True) as master:
        master.submit(where).result(60)
    assert "a value of where has a worker's path" in caplog.text


@pytest.mark.parametrize("home", ["/scratch/study", r"D:\lab\study"])
def test_volunteers_of_all_systems_return_the_same_texts(home):
    def texts(folder, separator):
        path = separator.join([folder, "out", "run 1.txt"])
        restorer = moved_paths._Restorer({folder: home}, separator)
        lines = [f"{path},{path}\n", json.dumps({"a": path, "b": "\\n"}), f"see {path!r}", folder + "2"]
        return restorer.of_string(path), [restorer.of_text(line).replace(folder, "") for line in lines]

    whole, lines = texts(r"C:\BOINC größe\slots\3\pymw_task", "\\")
    assert (whole, lines) == texts("/var/lib/boinc/slots/0/pymw_task", "/")
    assert whole == ("\\" if "\\" in home else "/").join([home, "out", "run 1.txt"])
    assert json.loads(lines[1]) == {"a": whole.replace("\\", "/"), "b": "\\n"}


def in_closure(folder):
    return function_of("def make(folder): return lambda _: compiled(folder / 'a.txt')", "make")(folder)


@pytest.mark.only_if(os.name == "posix", reason="it calls the C library of Unix")
def test_compiled_code_finds_the_paths_of_variables_on_a_computer_that_lacks_them(
    generic, study, monkeypatch
):
    data = study / "data"
    path = data / "a.txt"
    tasks = [
        function_of("def task(_): return compiled(FILE)", FILE=str(path)),
        function_of("def task(_): return subprocess.getoutput(f'cat {DATA}/a.txt')", DATA=f"{data}/"),
        function_of(
            "def task(_): return compiled(CONFIG.paths['a'])", CONFIG=SimpleNamespace(paths={"a": path})
        ),
        function_of("def task(_): return (HERE / '../up.txt').read_text()", HERE=study),
        function_of("def task(path): return compiled(DATA / path.relative_to(DATA))", DATA=data),
        function_of("def task(_, path=FILE): return compiled(path)", FILE=path),
        functools.partial(function_of("def task(_, path): return compiled(path)"), path=path),
        in_closure(data),
    ]
    write(study.parent, {"up.txt": "a"})
    master = generic.options(files=["data", "../up.txt"])
    with monkeypatch.context() as patch:  # the tasks start when the program's files have gone
        patch.setattr(pymw.Master, "_add", lambda _, task: task)
        futures = [master.submit(task, path) for task in tasks]
        returning = master.submit(function_of("def task(): return DATA, compiled(DATA / 'a.txt')", DATA=data))
    os.chdir("/")
    shutil.rmtree(study.parent)
    for task in [*futures, returning]:
        master._add(task)
    assert [future.result(60) for future in futures] == ["a"] * len(tasks)
    assert returning.result(60) == (data, "a")


@pytest.mark.only_if(os.name == "posix", reason="it calls the C library of Unix")
@pytest.mark.parametrize(
    ("body", "files", "is_warned"),
    [
        ("compiled('{path}')", ["data"], True),
        ("subprocess.getoutput('cat {path}')", ["data"], True),
        ("compiled(path)", [], True),
        ("compiled(path)", ["data"], False),
        ("compiled(FILE)", ["data"], False),
        ("compiled('data/a.txt') and Path('{path}').read_text()", ["data"], False),
    ],
)
def test_generic_warns_of_a_path_that_compiled_code_finds_only_here(study, caplog, body, files, is_warned):
    path = study / "data/a.txt"
    task = function_of(f"def task(path): return {body.format(path=path)}", FILE=path)
    with pymw.Master("generic", max_workers=1, files=files) as master:
        assert master.submit(task, path).result(60) == "a"
    assert (f"has the absolute path {path}, which compiled code" in caplog.text) == is_warned
