"""Without being asked, a master shows its progress and its calls' output, where somebody reads them."""

import io
import logging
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
from pymw.dispatching import footer, printed_output, waiting_display
from pymw.dispatching.printed_output import PrintedOutput
from pymw.tasks import ending
from pymw.tasks.declarations import Interfaces
from pymw.tasks.ending import Ending

from tests.master.inline import Inline
from tests.master.interfaces.tasks import SOON
from tests.support.waiting import wait_for

pytestmark = pytest.mark.usual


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
        return master._dispatcher.display


PROGRAM = """
import os, time, pymw
def work():
    print("from the task \\x1b[2J")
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
    assert shown.count(b"[work] from the task \\x1b[2J\r\n") == 1 and b"own line" not in shown
    assert shown.rindex(b"\x1b[J") > shown.rindex(b"/1"), "the bar is erased at the end"
    assert re.fullmatch(r"(own line\n)+42\n", values.read_text())


def test_a_pipe_gets_nothing(hasty, capsys):
    assert one_call(WithWorker(hold=True)) is None
    assert capsys.readouterr() == ("", "")


@pytest.mark.parametrize(
    ("kind", "options"), [(Interfaces.BOINC, {"progress": False}), (Interfaces.MULTICORE, {})]
)
def test_a_terminal_gets_nothing_with_false_or_on_other_interfaces(hasty, monkeypatch, kind, options):
    monkeypatch.setattr(sys, "stderr", Screen())
    monkeypatch.setattr(WithWorker, "kind", kind)
    assert one_call(WithWorker(hold=True), **options) is None
    assert sys.stderr.getvalue() == ""


def test_a_short_wait_shows_only_the_output(monkeypatch):
    monkeypatch.setattr(waiting_display, "_QUIET_SECONDS", 1e9)
    monkeypatch.setattr(sys, "stderr", Screen())
    one_call(WithWorker(hold=True))
    assert sys.stderr.getvalue() == "[str] hello\n"


@pytest.mark.slow
@pytest.mark.parametrize("pool", [pymw.Executor, pymw.Pool])
def test_a_pool_shows_the_output_once(monkeypatch, pool):
    screen = Screen()
    monkeypatch.setattr(sys, "stderr", screen)
    monkeypatch.setattr(sys, "stdout", screen)
    with pool(1, interface="generic") as opened:
        list(opened.map(print, ["hello"]))
    assert screen.getvalue().count("hello") == 1 and "[print]" not in screen.getvalue()


@pytest.mark.slow
def test_the_output_of_a_command_is_only_its_value(monkeypatch):
    monkeypatch.setattr(sys, "stderr", Screen())
    with pymw.Master("generic", max_workers=1) as master:
        assert master.submit(pymw.command("echo {}"), "hello").result().stdout == "hello\n"
    assert "hello" not in sys.stderr.getvalue()


def test_a_notebook_has_the_bar_in_the_cell_that_waits_and_only_meanwhile(hasty, monkeypatch, capsys):
    shell, cells = types.SimpleNamespace(kernel=None, execution_count=1), {}

    def display(data, raw, display_id):
        cell = shell.execution_count
        cells[cell] = data["text/plain"]
        return types.SimpleNamespace(update=lambda data, raw: cells.update({cell: data["text/plain"]}))

    def run_two_cells():
        wait_for(lambda: cells.get(1, "").startswith("0 of 1 tasks"))
        shell.execution_count = 2
        wait_for(lambda: cells.get(2, "").startswith("0 of 1 tasks"))
        assert cells[1] == ""

    monkeypatch.setattr("pymw.dispatching.progress_display._NOTEBOOK_PERIOD", 0.01)
    monkeypatch.setitem(sys.modules, "IPython", types.SimpleNamespace(get_ipython=lambda: shell))
    monkeypatch.setitem(sys.modules, "IPython.display", types.SimpleNamespace(display=display))
    one_call(WithWorker(hold=True), run_two_cells)
    assert cells == {1: "", 2: ""} and capsys.readouterr().err == "[str] hello\n"


def test_the_footer_gives_way_to_the_programs_output_and_leaves_no_trace(monkeypatch):
    screen = Screen()
    monkeypatch.setattr(sys, "stderr", screen)
    handler = logging.StreamHandler()  # it keeps the stream that it has found
    try:
        footer.footer.show("first", ["one"], screen, 24)
        footer.footer.show("second", ["two", "no room"], screen, 4)
        assert screen.getvalue().endswith("\x1b7\r\n\x1b[Kone\r\n\x1b[Ktwo\x1b8")
        handler.emit(logging.makeLogRecord({"msg": "[bold]logged"}))
        assert screen.getvalue().endswith("\x1b8\x1b[J[bold]logged\n")
    finally:
        footer.footer.remove("first")
        footer.footer.remove("second")
    assert sys.stderr is screen and "write" not in vars(screen)


@pytest.mark.parametrize("end", ["\r", "\b"])
def test_the_footer_keeps_a_line_that_the_program_will_overwrite(end):
    screen = Screen()
    try:
        footer.footer.show("bar", ["one"], screen, 24)
        print("step 7", end=end, file=screen)
        for lines in (["one"], ["two"], ["two", "three"]):
            footer.footer.show("bar", lines, screen, 24)
    finally:
        footer.footer.remove("bar")
    later = screen.getvalue().partition("step 7")[2]
    in_the_cursors_row = re.sub("\x1b7\r\n.*?\x1b8", "", later, flags=re.DOTALL)
    assert "\x1b[J" not in in_the_cursors_row and "\x1b[K" not in in_the_cursors_row
    assert "three" in later and later.endswith("\x1b7\r\n\x1b[J\x1b8")


@pytest.mark.skipif(sys.platform != "linux", reason="needs a pseudo-terminal")
def test_the_footer_leaves_a_line_editor_alone():
    import tty

    user, program = os.openpty()
    with os.fdopen(user, "rb", 0) as reader, os.fdopen(program, "w", encoding="utf-8") as screen:
        tty.setcbreak(program)
        footer.footer.show("bar", ["one"], screen, 24)
        footer.footer.remove("bar")
        print(">>> ", end="", file=screen, flush=True)
        assert reader.read(100) == b">>> "


def test_much_output_is_cut_off_for_each_job_and_for_all(capsys, monkeypatch):
    printed = PrintedOutput()
    failed = Ending(
        ending.DIED, stdout="".join(f"{n}\n" for n in range(1000)), stderr="1%\r100%\r\n" + "x" * 9999
    )
    printed.show("f", failed)
    printed.show("f", failed)  # for another call of the same job
    lines = capsys.readouterr().err.splitlines()
    assert lines[:2] == ["[f] ... (960 earlier lines are left out)", "[f] 960"]
    assert lines[-3:] == ["[f] 999", "[f] 100%", f"[f] {'x' * 500}..."] and len(lines) == 43
    now = time.monotonic()
    monkeypatch.setattr(printed_output, "time", types.SimpleNamespace(monotonic=lambda: now))
    printed = PrintedOutput()
    for _ in range(5000):
        printed.show("f", Ending(ending.VALUE, stdout="line\n"))
    *lines, note = capsys.readouterr().err.splitlines()
    assert lines == ["[f] line"] * 400 and "future.stdout" in note
    now += 60
    printed.show("f", Ending(ending.VALUE, stdout="later"))
    assert capsys.readouterr().err == "[f] later\n"


def test_no_output_can_control_the_terminal_or_pass_for_a_line_of_pymw(capsys):
    chance = random.Random(1)
    for _ in range(300):
        text = "".join(chance.choices("a \n\r\x1b\x08\x0b\x85\x9b\u2028\u202e\ud800", k=30))
        PrintedOutput().show("f", Ending(ending.VALUE, stdout=text))
        assert re.fullmatch(r"(\[f\] [ -~]*\n)+", capsys.readouterr().err)
