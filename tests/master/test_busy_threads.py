"""Calls are right, whatever another thread imports, defines or parses while PyMW reads the program."""

import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.soak import more

pytestmark = pytest.mark.slow

PROGRAM = """
import dataclasses, decimal, logging, sys
import pymw

sys.path.append(sys.argv[1])
import busy_thread

NOTHING = object()

@dataclasses.dataclass
class Point:
    __slots__ = ("x",)
    x: int

def state(point, default):
    level = logging.getLogger("model").level
    return point, default is NOTHING, decimal.getcontext().prec, level

tables = [*busy_thread.modules(), *busy_thread.registries(), *busy_thread.environment()]
tables += busy_thread.attributes(sys.modules[__name__], decimal, logging.Logger)
with busy_thread.changing(tables), pymw.Master(sys.argv[2], max_workers=1) as master:
    for number in (10, 20):
        decimal.getcontext().prec = number
        logging.getLogger("model").setLevel(number)
        expected = Point(number), True, number, number
        value = master.submit(state, Point(number), NOTHING).result()
        assert value == expected, value
        values = list(master.map(state, [Point(number)], [NOTHING]))
        assert values == [expected], values
"""
IMPORTING = """
import array, dataclasses, importlib, sys, threading
import pymw

library, interface = sys.argv[1:]
has_begun, may_end = threading.Event(), threading.Event()

def pause(event, arguments):  # a finder would hold the lock of all imports
    if event == "import" and arguments[0].startswith(f"{library}.") and not has_begun.is_set():
        has_begun.set()
        may_end.wait(120)

@dataclasses.dataclass
class Size:
    length: int

def size(data):
    return Size(len(data))

sys.addaudithook(pause)
thread = threading.Thread(target=importlib.import_module, args=[library])
thread.start()
assert has_begun.wait(120)
try:
    with pymw.Master(interface, max_workers=1) as master:
        data = array.array("d", range(300_000))
        futures = [master.submit(size, data) for _ in range(3)]  # later ones are compared with the first
        assert [future.result() for future in futures] == [Size(300_000)] * 3
finally:
    may_end.set()
    thread.join()
"""
PARSING = """
import ast, gc, sys
import model, pymw

def parse_too(*_):  # as another thread may, when a collection lets it run
    ast.parse("1")

class Scale:
    factor = 2

def scaled(name):
    with open(model.TABLE) as file:
        return Scale.factor * int(file.read())

gc.callbacks.append(parse_too)
gc.set_threshold(50)
options = {"portable": True, "dep_funcs": [Scale]} if sys.argv[1] == "source" else {}
with pymw.Master("generic", max_workers=1, files=True, **options) as master:
    assert master.submit(scaled, "model.TABLE").result() == 42
    assert list(master.map(scaled, ["model.TABLE"])) == [42]
assert gc.isenabled()
"""
PIP_SETTINGS = """
import sys
from pymw_packager.interpreters import pip

sys.path.append(sys.argv[1])
import busy_thread

expected = pip.settings()
with busy_thread.changing(busy_thread.environment()):
    assert pip.settings() == expected
"""
LOOP = """
import sys
from pymw.programs.settings import program_text

def note_line(*_):
    lines.add(program_text.current_line())
    return note_line

lines, frame = set(), sys._getframe()
frame.f_trace, frame.f_trace_opcodes = note_line, True
sys.settrace(lambda *_: None)
for number in range(3):
    if number:
        if number < 0:
            print(number)
sys.settrace(None)
assert {12, 13, 14} <= lines <= set(range(11, 17)), lines
"""


def run(program, folder, *arguments):
    """Return the exit status of a program, and its stderr."""
    (folder / "program.py").write_text(program)
    command = [sys.executable, "program.py", *arguments]
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True, timeout=300, check=False)
    return done.returncode, done.stderr


@pytest.mark.parametrize("interface", ["generic", *more("multicore")])
def test_a_call_is_right_while_another_thread_changes_the_process(interface, tmp_path):
    assert run(PROGRAM, tmp_path, Path(__file__).parent, interface) == (0, "")


@pytest.mark.parametrize(("library", "interface"), [("numpy", "multicore"), ("pandas", "generic")])
def test_a_call_is_right_while_another_thread_has_half_imported_a_library(library, interface, tmp_path):
    assert run(IMPORTING, tmp_path, library, interface) == (0, "")


@pytest.mark.parametrize("form", ["pickle", "source"])
def test_a_call_is_right_while_other_code_parses(form, tmp_path):
    (tmp_path / "model.py").write_text("TABLE = 'table.txt'\n" * 100)
    (tmp_path / "table.txt").write_text("21")
    status, printed = run(PARSING, tmp_path, form)
    assert status == 0, printed
    assert "SystemError" not in printed


def test_the_settings_of_pip_are_read_while_another_thread_removes_variables(tmp_path):
    assert run(PIP_SETTINGS, tmp_path, Path(__file__).parent) == (0, "")


def test_the_main_program_has_a_line_at_each_instruction(tmp_path):
    """Another thread may find it at any of them, and some jumps of a loop belong to no line."""
    assert run(LOOP, tmp_path) == (0, "")
