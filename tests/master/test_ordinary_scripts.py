"""Scripts with compiled classes, changes of directory and names in strings work, or are told what to do."""

import subprocess
import sys
import sysconfig
import textwrap
import warnings
from pathlib import Path
from types import SimpleNamespace

import pytest
from pymw_worker.task_process.library_settings.standard_library import WarningFilters

pytestmark = [pytest.mark.slow, pytest.mark.only_if(sys.platform == "linux", reason="it needs gcc and links")]


@pytest.fixture(autouse=True)
def home(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("PYMW_RUNS", raising=False)


def run(program):
    Path("main.py").write_text("import os, sys, pymw\n" + textwrap.dedent(program), "utf-8")
    command = [sys.executable, "main.py"]
    done = subprocess.run(command, capture_output=True, text=True, timeout=200, check=False)
    assert done.returncode == 0, done.stderr
    return done


# Cython makes a `cdef class` in either of these ways.
EXTENSION = """
#include <Python.h>
static PyTypeObject Static = {
    PyVarObject_HEAD_INIT(NULL, 0) .tp_name = "fast.Static", .tp_flags = Py_TPFLAGS_BASETYPE};
static PyType_Slot slots[] = {{0, NULL}};
static PyType_Spec spec = {"fast.OnHeap", 0, 0, Py_TPFLAGS_IMMUTABLETYPE, slots};
static PyModuleDef definition = {PyModuleDef_HEAD_INIT, "fast", NULL, -1};
PyMODINIT_FUNC PyInit_fast(void) {
    PyObject *module = PyModule_Create(&definition);
    PyTypeObject *types[] = {&Static, (PyTypeObject *)PyType_FromSpec(&spec)};
    Static.tp_new = PyType_GenericNew;
    for (int i = 0; i < 2; i++) {
        PyModule_AddType(module, types[i]);
        PyDict_SetItemString(types[i]->tp_dict, "size", PyLong_FromLong(10));
    }
    return module;
}
"""


def test_a_module_beside_the_script_may_have_immutable_classes():
    Path("fast.c").write_text(EXTENSION)
    headers, module = sysconfig.get_path("include"), "fast" + sysconfig.get_config_var("EXT_SUFFIX")
    subprocess.run(["gcc", "-shared", "-fPIC", "-I", headers, "fast.c", "-o", module], check=True)
    program = """
    import fast
    class Derived(fast.Static): pass
    def total():
        return fast.SCALE * (Derived().size + fast.OnHeap().size)
    for interface in ("multicore", "generic"):
        with pymw.Master(interface, max_workers=1) as master:
            for fast.SCALE in (1, 2):
                future = master.submit(total)
                assert (future.result(), future.stderr) == (total(), "")
    """
    run(program)


def test_the_master_s_paths_stay_where_they_were_given():
    Path("elsewhere").mkdir()
    Path("environment").symlink_to(sys.prefix)
    program = """
    def write(number):
        open("out.txt", "w").close()
        return number
    home = os.getcwd()
    for interface in (1, pymw.GenericInterface(1, python_loc="environment/bin/python")):
        name = type(interface).__name__
        with pymw.Master(interface, run=name, files_to="results", outputs="out.txt") as master:
            os.chdir("elsewhere")
            assert list(master.map(write, [1, 2])) == [1, 2]
        os.chdir(home)
        assert [task.value for task in pymw.load_run(name)] == [1, 2]
    """
    assert run(program).stderr == ""
    assert len(list(Path("results").rglob("out.txt"))) == 4 and not list(Path("elsewhere").iterdir())


def test_listed_files_are_those_that_a_direct_call_would_open():
    for sample in ("a", "b"):
        Path(sample).mkdir()
        Path(sample, "input.txt").write_text(sample)
    program = """
    def read():
        return open("input.txt").read()
    os.chdir("a")
    with pymw.Master(1, files=["input.txt"]) as master:
        first = master.submit(read)
        os.chdir("../b")
        print(first.result(), master.submit(read).result())
    """
    assert run(program).stdout == "a b\n"


def test_a_global_that_only_an_argument_names_is_explained():
    program = """
    import pandas, traceback
    limit = 2
    def count(text):
        return len(pandas.DataFrame({"a": [1, 2]}).query(text))
    def as_advised(text, limit):
        return len(pandas.DataFrame({"a": [1, 2]}).query(text))
    def show(call):
        try:
            call()
        except NameError:
            traceback.print_exc()
    with pymw.Master(max_workers=1) as master:
        show(master.submit(count, "a < @limit").result)
        show(lambda: list(master.map(count, ["a < 1", "a < @limit"], chunksize=2)))
        show(master.submit(count, "a < @typo").result)
        show(master.submit(count, "a < limit").result)
        assert master.submit(as_advised, "a < @limit", limit).result() == 1
    with pymw.Pool(1) as pool:
        show(lambda: pool.map(count, ["a < @limit"] * 9))
    """
    stderr = run(program).stderr
    assert stderr.count("was not sent") == stderr.count("variable limit was not sent") == 3


WITHOUT_MODULE = """
import sys
class Finder:
    def find_spec(name, path=None, target=None):
        if name == "colorsys":
            raise ModuleNotFoundError("No module named 'colorsys'", name=name)
sys.meta_path.insert(0, Finder)
"""


def test_a_missing_part_of_python_gets_advice_that_helps():
    """colorsys stands for tkinter, which the Python of the tests may lack, too."""
    subprocess.run([sys.executable, "-m", "venv", "--without-pip", "lean"], check=True)
    (packages,) = Path("lean/lib").glob("*/site-packages")
    (packages / "without.py").write_text(WITHOUT_MODULE)
    (packages / "without.pth").write_text("import without")
    Path("model.py").write_text("import colorsys\ndef step(): return 1")
    Path("as_advised.py").write_text("def draw(): import colorsys\ndef step(): return 1")
    program = """
    import as_advised, model
    with pymw.Master(pymw.GenericInterface(1, python_loc="lean/bin/python")) as master:
        print(master.submit(model.step).exception())
        assert master.submit(as_advised.step).result() == 1
    """
    done = run(program)
    assert "move its import" in done.stdout and "packages=" not in done.stdout + done.stderr


def test_the_filters_of_a_context_are_read_and_written():
    """This is the module `warnings` of a free-threaded build, inside `catch_warnings`."""
    of_context = [("error", None, UserWarning, None, 0)]
    module = SimpleNamespace(
        filters=[], _get_filters=lambda: of_context, catch_warnings=warnings.catch_warnings
    )
    kind = WarningFilters()
    assert kind.peek(module, "filters") == of_context
    assert kind.read(module, "filters") == [("error", None, "builtins", "UserWarning", None, 0)]
    kind.write(module, "filters", [])
    assert of_context == []
