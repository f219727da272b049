"""A program that has closed a Tk window survives the garbage collections in PyMW's threads."""

import importlib.util
import subprocess
import sys

import pytest

pytestmark = [
    pytest.mark.slow,
    pytest.mark.only_if(
        importlib.util.find_spec("_tkinter") is not None, reason="this Python was built without Tk"
    ),
]

# An interpreter without a window needs no display, and aborts in the same way.
PROGRAM = """
import gc, os, sys, threading, time, weakref
import %s

class Figure:
    def __init__(self, has_window):
        self.cycle = self
        self.variable = tkinter.StringVar(tkinter.Tcl()) if has_window else None

def wait():
    while not os.path.exists("go"):
        time.sleep(0.01)

def collect(future):
    assert threading.current_thread() is not threading.main_thread()
    if sys.argv[1] == "whole":
        gc.collect()
    elif gc.get_threshold()[2] == 0:
        gc.enable()
        kept = [[] for _ in range(500_000)]
        gc.disable()
    else:  # do as Python 3.14.4 does: name a young generation, and collect old objects, too
        gc.set_threshold(2000, 10, 0)
        callback = gc.callbacks.pop()
        callback("start", {"generation": 1})
        gc.collect()
        gc.callbacks.append(callback)
    has_collected.set()

if __name__ == "__main__":
    has_collected = threading.Event()
    with pymw.Master(max_workers=1) as master:
        master.submit(wait).add_done_callback(collect)
        gc.disable()
        figures = Figure(True), Figure(False)
        of_tk, other = weakref.ref(figures[0].variable), weakref.ref(figures[1])
        if sys.argv[1] == "incremental":
            gc.collect()  # makes them old
        del figures
        os.mkdir("go")
        assert has_collected.wait(200)
    assert of_tk() is not None and other() is None
    gc.collect()
    assert of_tk() is None
"""


@pytest.mark.parametrize(
    ("imports", "collection"),
    [("pymw, tkinter", "whole"), ("tkinter, pymw", "whole"), ("pymw, tkinter", "incremental")],
)
def test_only_the_main_thread_collects_tk_s_objects(tmp_path, imports, collection):
    (tmp_path / "program.py").write_text(PROGRAM % imports)
    command = [sys.executable, "program.py", collection]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=300, check=False)
    assert (done.returncode, done.stderr) == (0, "")
