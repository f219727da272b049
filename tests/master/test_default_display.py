"""Without being asked, a master shows its progress and its calls' output, where somebody reads them."""

import contextvars
import io
import os
import random
import re
import select
import subprocess
import sys
import time
import types

import pymw
import pytest
from pymw.dispatching import notebook, printed_lines, printed_output, waiting_display
from pymw.dispatching.printed_output import PrintedOutput
from pymw.dispatching.screen import screen
from pymw.tasks import ending
from pymw.tasks.declarations import Interfaces
from pymw.tasks.ending import Ending
from tqdm import tqdm

from tests.master.inline import Inline
from tests.master.interfaces.tasks import SOON
from tests.support.pseudo_terminal import Emulator
from tests.support.waiting import wait_for


class Screen(io.StringIO):
    def isatty(self):
        return True


class WithWorker(Inline):
    """Stands for "generic": each call prints its argument."""

    kind = Interfaces.GENERIC

    def go(self):
        held, self.held = self.held, []
        self.listener.ended([(task, Ending(ending.VALUE, stdout=task.call[0][0])) for task in held])


@pytest.fixture
def hasty(monkeypatch):
    monkeypatch.setattr(waiting_display, "_QUIET_SECONDS", 0.02)
    monkeypatch.setattr(waiting_display, "_PERIOD", 0.01)
    monkeypatch.setenv("TERM", "xterm")


def one_call(interface, while_waiting=lambda: None, make=pymw.Master, **options):
    with make(interface=interface, **options) as master:
        future = master.submit(str, "hello\n")
        try:
            wait_for(lambda: interface.held)
            while_waiting()
        finally:
            interface.go()
        future.result()
    screen.catch_up(SOON)  # the master waits only a moment
    return master._dispatcher.display


PROGRAM = """
import os, time, pymw
def work():
    print("from the task \\x1b[6n")
    while not os.path.exists({go!r}):
        time.sleep(0.05)
    return 42
with pymw.Master("generic", max_workers=1) as master:
    future = master.submit(work)
    while not future.done():
        print("own line", flush=True)
        time.sleep(0.5)
    print(future.result())
"""


@pytest.mark.usual
@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="needs a pseudo-terminal")
def test_a_real_terminal_gets_the_bar_and_the_output_and_a_file_gets_only_the_programs_own(tmp_path):
    user, program = os.openpty()
    go, values, shown = tmp_path / "go", tmp_path / "values", b""
    command = [sys.executable, "-c", PROGRAM.format(go=str(go))]
    environment = {**os.environ, "TERM": "xterm"}
    with values.open("wb") as file:
        process = subprocess.Popen(command, stdout=file, stderr=program, env=environment)
    try:
        while b"[work]" not in shown and select.select([user], [], [], SOON)[0]:
            shown += os.read(user, 65536)
            if b"0/1" in shown:
                go.touch()
        assert process.wait(SOON) == 0
        while select.select([user], [], [], 0)[0]:
            shown += os.read(user, 65536)
    finally:
        process.kill()
        os.close(user)
        os.close(program)
    assert shown.count(b"[work] from the task \\x1b[6n\r\n") == 1 and b"own line" not in shown
    assert shown.rindex(b"\x1b[J") > shown.rindex(b"/1"), "the bar is erased at the end"
    assert re.fullmatch(r"(own line\n)+42\n", values.read_text())


def test_a_pipe_gets_nothing(hasty, capsys):
    assert one_call(WithWorker(hold=True)) is None
    assert capsys.readouterr() == ("", "")


def test_a_terminal_gets_nothing_with_false(hasty, monkeypatch):
    monkeypatch.setattr(sys, "stderr", Screen())
    assert one_call(WithWorker(hold=True), progress=False) is None
    assert sys.stderr.getvalue() == ""


@pytest.mark.parametrize("kind", list(Interfaces))
def test_a_short_wait_shows_only_the_output_on_every_interface(monkeypatch, kind):
    monkeypatch.setattr(WithWorker, "kind", kind)
    monkeypatch.setattr(waiting_display, "_QUIET_SECONDS", 1e9)
    monkeypatch.setattr(sys, "stderr", Screen())
    one_call(WithWorker(hold=True))
    assert sys.stderr.getvalue() == "[str] hello\n"


def test_a_tasks_lines_come_before_its_value(monkeypatch):
    class Slow(Screen):
        def write(self, text):
            time.sleep(0.02)
            return super().write(text)

    monkeypatch.setattr(printed_output, "_PATIENCE", SOON)
    monkeypatch.setattr(sys, "stderr", Slow())
    PrintedOutput().show("f", Ending(ending.VALUE, stdout="hello"))
    assert sys.stderr.getvalue() == "[f] hello\n"


@pytest.mark.slow
@pytest.mark.parametrize("pool", [pymw.Executor, pymw.Pool])
@pytest.mark.parametrize("interface", ["generic", "multicore"])
def test_a_pool_shows_the_output_once(monkeypatch, pool, interface):
    terminal = Screen()
    monkeypatch.setattr(sys, "stderr", terminal)
    monkeypatch.setattr(sys, "stdout", terminal)
    with pool(1, interface=interface) as opened:
        list(opened.map(print, ["hello"]))
    assert terminal.getvalue().count("hello") == 1 and "[print]" not in terminal.getvalue()


def test_a_program_that_captures_its_stderr_gets_nothing_of_ours(monkeypatch):
    terminal, captured = Screen(), io.StringIO()
    monkeypatch.setattr(sys, "stderr", terminal)
    one_call(WithWorker(hold=True), lambda: monkeypatch.setattr(sys, "stderr", captured))
    assert "[str] hello\n" in terminal.getvalue() and captured.getvalue() == ""


@pytest.mark.slow
def test_the_output_of_a_command_is_only_its_value(monkeypatch):
    monkeypatch.setattr(sys, "stderr", Screen())
    with pymw.Master("generic", max_workers=1) as master:
        assert master.submit(pymw.command("echo {}"), "hello").result().stdout == "hello\n"
    assert "hello" not in sys.stderr.getvalue()


class Kernel:
    """Keeps the cell in a context variable, and gives other threads the first one, as ipykernel 6 does."""

    kernel = None

    def __init__(self):
        self.cell = contextvars.ContextVar("cell", default=1)
        self.events = types.SimpleNamespace(register=lambda name, call: self.handlers.update({name: call}))
        self.handlers, self.bars, self.printed, self.first_displays = {}, {}, [], []

    def run_cell(self, number):
        self.handlers["post_run_cell"](None)
        self.cell.set(number)
        self.handlers["pre_run_cell"](None)

    def display(self, data, raw, display_id):
        cell = self.cell.get()
        self.bars[cell] = data["text/plain"]
        self.first_displays.append(data["text/plain"])
        return types.SimpleNamespace(update=lambda data, raw: self.bars.update({cell: data["text/plain"]}))

    def write(self, text):
        self.printed.append((self.cell.get(), text))

    def flush(self):
        pass


@pytest.mark.parametrize(("progress", "at_end"), [(None, ""), (True, "1 of 1 task")])
def test_a_notebook_has_the_bar_and_the_output_in_the_cell_that_waits(hasty, monkeypatch, progress, at_end):
    kernel = Kernel()

    def run_two_cells():
        wait_for(lambda: kernel.bars.get(1, "").startswith("0 of 1 task,"))
        kernel.run_cell(2)
        wait_for(lambda: kernel.bars.get(2, "").startswith("0 of 1 task,"))
        assert kernel.bars[1] == ""

    monkeypatch.setattr("pymw.dispatching.progress_display._NOTEBOOK_PERIOD", 0.01)
    monkeypatch.setattr(notebook._Cells, "running", None)
    monkeypatch.setattr(sys, "stderr", kernel)
    monkeypatch.setitem(sys.modules, "IPython", types.SimpleNamespace(get_ipython=lambda: kernel))
    monkeypatch.setitem(sys.modules, "IPython.display", types.SimpleNamespace(display=kernel.display))
    one_call(WithWorker(hold=True), run_two_cells, progress=progress)
    assert {cell: bar.partition(",")[0] for cell, bar in kernel.bars.items()} == {1: "", 2: at_end}
    assert kernel.printed == [(2, "[str] hello\n")]
    assert all(kernel.first_displays), "some consoles show only the first state"


def written(capsys):
    screen.catch_up(SOON)
    return capsys.readouterr().err


def test_much_output_is_cut_off_for_each_job_and_for_all(capsys, monkeypatch):
    printed = PrintedOutput()
    failed = Ending(
        ending.DIED, stdout="".join(f"{n}\n" for n in range(1000)), stderr="1%\r100%\r\n" + "x" * 9999
    )
    printed.show("f", failed)
    printed.show("f", failed)  # for another call of the same job
    lines = written(capsys).splitlines()
    assert lines[:2] == ["[f] ... (960 earlier lines are left out)", "[f] 960"]
    assert lines[-3:] == ["[f] 999", "[f] 100%", f"[f] {'x' * 500}..."] and len(lines) == 43
    now = time.monotonic()
    monkeypatch.setattr(printed_output, "time", types.SimpleNamespace(monotonic=lambda: now))
    printed = PrintedOutput()
    for _ in range(5000):
        printed.show("f", Ending(ending.VALUE, stdout="line\n"))
    *lines, note = written(capsys).splitlines()
    assert lines == ["[f] line"] * 400 and "future.stdout" in note
    now += 60
    printed.show("f", Ending(ending.VALUE, stdout="later"))
    assert written(capsys) == "[f] later\n"


def test_no_output_can_control_the_terminal_or_pass_for_a_line_of_pymw(capsys):
    chance = random.Random(1)
    for _ in range(300):
        text = "".join(chance.choices("a \n\r\x1b\x08\x0b\x85\x9b\u2028\u202e\ud800", k=30))
        PrintedOutput().show("f", Ending(ending.VALUE, stdout=text))
        assert re.fullmatch(r"(\[f\] [ -~]*\n)+", written(capsys))


def test_nested_bars_leave_their_last_state_and_the_tasks_warning(capsys):
    stream = io.StringIO()
    options = {
        "file": stream,
        "mininterval": 0,
        "ascii": True,
        "colour": "green",
        "bar_format": "{desc} {n}|{bar:4}",
    }
    for step in tqdm(range(3), "outer", **options):
        for _ in tqdm(range(50), "inner", leave=False, **options):
            pass
        if step == 0:
            tqdm.write("the fit has not converged", file=stream)
    PrintedOutput().show("f", Ending(ending.VALUE, stderr=stream.getvalue()))
    assert written(capsys) == "[f] the fit has not converged\n[f] outer 3|####\n"


def test_a_pool_interprets_codes_for_a_terminal_and_spells_them_out_for_a_file():
    terminal, file = Screen(), io.StringIO()
    for stream in (terminal, file):
        printed_output.show_whole(stream, "1%\n\x1b[A\x1b[1m100%\n")
    assert (terminal.getvalue(), file.getvalue()) == ("100%\n", "1%\n\\x1b[A\\x1b[1m100%\n")


def test_the_lines_are_those_of_a_real_terminal():
    chance = random.Random(2)
    codes = ["A", "2A", "3C", "2D", "F", "5G", "K", "1K", "2K", "J", "1;31m", "?25l"]
    pieces = ["ab", "c", "def ", "\n", "\n", "\n", "\r", "\b", *(f"\x1b[{code}" for code in codes)]
    for _ in range(200):
        text = "".join(chance.choices(pieces, k=20))
        emulator = Emulator(columns=90, rows=21)
        emulator.feed(text.replace("\n", "\r\n").encode())
        assert printed_lines.of(text, 90) == emulator.lines(), repr(text)


@pytest.mark.slow
def test_a_task_that_redraws_the_screen_leaves_its_last_picture_below_its_earlier_lines():
    chance = random.Random(3)
    codes = ["H", "3H", "2;5H", ";4f", "H\x1b[2J", "2J\x1b[H", "H\x1b[J", "2A", "K"]
    pieces = ["ab", "c", "def ", "\n", "\n", "\r", *(f"\x1b[{code}" for code in codes)]
    for _ in range(200):
        text = "\x1b[H" + "".join(chance.choices(pieces, k=20))
        emulator = Emulator(columns=90, rows=24)
        emulator.feed(text.replace("\n", "\r\n").encode())
        for warning in ("careful", "careful\n"):
            assert printed_lines.of(warning + text, 90) == ["careful", *emulator.lines()], repr(text)


@pytest.mark.parametrize(("save", "restore"), [("\x1b7", "\x1b8"), ("\x1b[s", "\x1b[u")])
def test_a_bar_that_is_drawn_with_tput_leaves_its_last_state(save, restore):
    steps = "".join(f"{restore}\x1b[1m{step}%\x1b(B\x1b[m\nstep {step}\n" for step in range(101))
    assert printed_lines.of(f"careful\ndone: {save}{steps}", 90) == ["careful", "done: 100%", "step 100"]


def test_no_order_of_codes_takes_the_cursor_off_the_lines():
    chance = random.Random(4)
    codes = ["H", "0;0H", "999999999;999999999H", "2J", "J", "9A", "9B", "s", "u"]
    pieces = ["x", "\n", *(f"\x1b[{code}" for code in codes)]
    for _ in range(500):
        lines = printed_lines.of("".join(chance.choices(pieces, k=30)), 90)
        assert len(lines) <= 80 and all(len(line) <= 90 for line in lines)


def test_hostile_codes_make_no_long_lines_and_no_new_ones():
    text = "\x1b[999999999C\x1b[999999999Bx" * 1000 + "y" * 10**6 + "\rz" * 1000 + "\x1b]0;" * 1000
    assert [len(line) for line in printed_lines.of(text, 500)] == [500]
