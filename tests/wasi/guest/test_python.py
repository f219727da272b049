"""Python in the runtime behaves as Python does elsewhere."""

import textwrap
import zipfile
from pathlib import Path

import pytest

from tests.support.soak import more
from tests.wasi.guest.conftest import Start


def _script(folder: Path, content: bytes) -> str:
    (folder / "work" / "script.py").write_bytes(content)
    return "script.py"


def test_python_c_gets_its_arguments_and_ends_with_its_status(start: Start) -> None:
    task = start("-c", "import sys; print(sys.argv, sys.path[0] == '', __name__); sys.exit(3)", "a", "b c")
    assert task.end() == (3, ["['-c', 'a', 'b c'] True __main__"], "")


def test_an_error_ends_with_a_traceback_that_shows_the_text(start: Start) -> None:
    status, lines, complaints = start("-c", "def f():\n    1 / 0\nf()").end()
    assert (status, lines) == (1, [])
    assert "line 2, in f" in complaints
    assert "1 / 0" in complaints
    assert complaints.endswith("ZeroDivisionError: division by zero\n")


@pytest.mark.parametrize(
    "content",
    [
        "# -*- coding: latin-1 -*-\nprint(ascii('é'))".encode("latin-1"),
        b"\xef\xbb\xbfprint(ascii('\xc3\xa9'))\r\n",
        "print(ascii('é'))\n".encode() + b"#" * 3_000_000,
    ],
    ids=["latin-1", "byte order mark", "3 MB"],
)
def test_a_script_has_any_encoding_and_size(start: Start, tmp_path: Path, content: bytes) -> None:
    assert start(_script(tmp_path, content)).end() == (0, ["'\\xe9'"], "")


def test_a_script_is_a_module_as_elsewhere(start: Start, tmp_path: Path) -> None:
    source = "import sys, atexit\natexit.register(print, 'bye')\nprint(__file__, sys.argv, sys.path[0])"
    status, lines, _ = start(_script(tmp_path, source.encode()), "x").end()
    assert (status, lines) == (0, ["/task/script.py ['script.py', 'x'] /task", "bye"])


def test_modules_and_zip_files_run(start: Start, tmp_path: Path) -> None:
    with zipfile.ZipFile(tmp_path / "work" / "program.zip", "w") as file:
        file.writestr("__main__.py", "import other, sys; print(other.x, sys.argv)")
        file.writestr("other.py", "x = 5")
    assert start("program.zip", "a").end() == (0, ["5 ['program.zip', 'a']"], "")
    _script(tmp_path, b"print(__name__, __spec__.name)")
    assert start("-m", "script").end() == (0, ["__main__ script"], "")


def test_modules_that_the_program_writes_can_be_imported(start: Start) -> None:
    text = "for n in 'ab': open(n + '.py', 'w').write('x = 5'); print(__import__(n).x)"
    assert start("-c", text).end() == (0, ["5", "5"], "")


def test_python_s_environment_variables_apply(start: Start) -> None:
    options = ("--env", "PYTHONPATH=/programs:/task", "--env", "PYTHONOPTIMIZE=1", "--env", "OTHER=2")
    text = "import sys, os; assert 0; print(sys.path[1:3], os.environ['OTHER'], hash('a'), os.getcwd())"
    status, lines, _ = start("-c", text, options=options).end()
    assert (status, lines) == (0, ["['/programs', '/task'] 2 -468864544 /task"])


def test_built_in_functions_and_their_equivalents_do_the_same(start: Start) -> None:
    status, lines, complaints = start("/programs/equal.py").end()
    assert (status, lines, complaints) == (0, ["different: 0"], "")


@pytest.mark.parametrize(
    ("text", "sentence"),
    [
        ("import socket; socket.socket()", "has no network, so the task cannot use socket"),
        (
            "import subprocess; subprocess.run(['ls'])",
            "cannot start processes, so the task cannot use subprocess",
        ),
        ("import os; os.system('ls')", "cannot start processes, so the task cannot use os.system"),
        (
            "import threading; threading.Thread(target=print).start()",
            "has no threads, so the task cannot use",
        ),
        ("import multiprocessing; multiprocessing.Pool()", "cannot start processes, so the task cannot use"),
        ("import queue; queue.Queue().get()", "has no threads, so the task would wait forever"),
        (
            "import ctypes; ctypes.CDLL('libm.so.6')",
            "cannot load libraries of the computer, so the task cannot use libm.so.6",
        ),
        ("import sqlite3", "cannot load libraries of the computer, so the task cannot use sqlite3"),
    ],
)
def test_an_unsupported_feature_is_explained(start: Start, text: str, sentence: str) -> None:
    status, _, complaints = start("-c", text).end()
    assert status == 1
    last = complaints.splitlines()[-1]
    assert last.startswith("pymw_absent.Absent")
    assert f"the wasi runtime {sentence}" in last


EXPECTED = """
    import ctypes, math, os, pathlib, ssl, threading, time, urllib.request
    assert open(os.devnull).read() == "" and open(os.devnull, "w").write("x") == 1
    assert os.path.ismount("/") and sorted(os.listdir("/")) == ["dev", "lib", "programs", "task"]
    assert [path.is_dir() for path in pathlib.Path("/").iterdir()] == [True] * 4
    assert pathlib.Path.home() == pathlib.Path.cwd() == pathlib.Path("/task")
    assert len(os.sched_getaffinity(0)) == os.cpu_count() == 1
    assert not threading.Event().wait(5) and not threading.Lock().locked()
    assert 5 < time.monotonic() and abs(os.times().elapsed - time.monotonic()) < 1

    class Point(ctypes.Structure):
        _fields_ = [("x", ctypes.c_double), ("n", ctypes.c_int16)]

    point = Point.from_buffer_copy(bytes(Point(1.5, -2)))
    twice = ctypes.CFUNCTYPE(ctypes.c_double, ctypes.c_double)(lambda x: 2 * x)
    assert (point.x, point.n, twice(point.x)) == (1.5, -2, 3.0)
    assert ctypes.string_at(ctypes.create_string_buffer(b"text")) == b"text"
    assert ctypes.cast(ctypes.pointer(point), ctypes.POINTER(ctypes.c_double))[0] == 1.5

    pathlib.Path("a").write_text("b")
    assert urllib.request.urlopen("file:///task/a").read() == b"b" and ssl.create_default_context()
    assert [math.log2(2.0**n) for n in range(-1074, 1024)] == [*range(-1074, 1024)]
    assert math.isclose(math.log10(2.0**-1060), -1060 * math.log10(2), rel_tol=1e-15)
"""


def test_what_programs_expect_of_a_system_is_there(start: Start) -> None:
    assert start("-c", textwrap.dedent(EXPECTED)).end() == (0, [], "")


DEEP = """
    import copy, json, pickle, re, sys
    sys.setrecursionlimit({limit})
    def again(): return again()
    def by_call(x): return sorted([1], key=lambda i: by_call(x))
    class Shown:
        def __repr__(self): return repr(self)
        def __eq__(self, other): return self == other
        def __getattr__(self, name): return getattr(self, name + "x")
    nested = []
    for _ in range(300000): nested = [nested]
    tree = {{}}
    for _ in range(300000): tree = {{"a": tree}}
    for function in (
        again, lambda: by_call(1), lambda: repr(Shown()), lambda: Shown() == 1, lambda: Shown().a,
        lambda: repr(nested), lambda: json.dumps(nested), lambda: json.loads("[" * 300000),
        lambda: pickle.dumps(nested), lambda: copy.deepcopy(nested), lambda: nested == copy.copy(nested),
        lambda: re.compile("(" * 50000 + ")" * 50000), lambda: eval("-" * 50000 + "1"),
        lambda: json.dumps(tree),
        lambda: isinstance(1, eval("(" * 90 + "int" + ",)" * 90)), lambda: exec("x" + ".a" * 50000),
    ):
        try: function()
        except (RecursionError, MemoryError) as error: print(type(error).__name__, end=" ")
        else: print("fine", end=" ")
    print()
"""


@pytest.mark.parametrize("limit", [10**6, *more(1000, 30000)])
def test_recursion_ends_with_an_exception(start: Start, limit: int) -> None:
    status, lines, complaints = start("-c", textwrap.dedent(DEEP).format(limit=limit)).end()
    assert (status, complaints) == (0, "")
    assert len(lines[0].split()) == 16
