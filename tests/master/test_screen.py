"""What displays show goes around the program's own output, and nobody waits for it."""

import gzip
import logging
import lzma
import os
import random
import sys
import threading
import time

import pytest
from pymw.dispatching import program_output
from pymw.dispatching import screen as screen_module
from pymw.dispatching.screen import screen

from tests.support.pseudo_terminal import Terminal
from tests.support.waiting import PATIENCE, wait_for

pytestmark = [
    pytest.mark.moderate,
    pytest.mark.skipif(sys.platform != "linux", reason="needs a pseudo-terminal"),
]


@pytest.fixture
def terminal(monkeypatch):
    """A terminal whose `stream` is for the test to put in the place of the standard streams."""
    monkeypatch.setenv("TERM", "xterm")
    with Terminal(columns=30) as opened, open(opened.device, "w", encoding="utf-8", closefd=False) as stream:
        opened.stream = stream
        yield opened
        screen.remove("first")
        screen.remove("second")
        screen.catch_up(PATIENCE)


@pytest.fixture
def as_standard(terminal, monkeypatch):
    """Pytest puts its own streams back between a fixture and its test."""

    def install():
        for name in ("stdout", "stderr", "__stdout__", "__stderr__"):
            monkeypatch.setattr(sys, name, terminal.stream)

    return install


def show_until(terminal, lines, **rows):
    """Show the displays' rows, as their threads do, until the terminal has these lines."""

    def has_lines():
        for display, own in rows.items():
            screen.show(display, own, f"plain {display}", terminal.stream)
        time.sleep(0.01)
        return terminal.lines() == lines

    terminal.until(has_lines)


def test_the_footer_gives_way_to_the_programs_output_and_leaves_no_trace(terminal, as_standard):
    as_standard()
    handler = logging.StreamHandler()  # it keeps the stream that it has found
    many = [f"row {number}" for number in range(20)]
    show_until(terminal, ["", "one", *many[:9]], first=["one"], second=many)
    handler.emit(logging.makeLogRecord({"msg": "[bold]a\nb"}))
    terminal.until(lambda: terminal.lines() == ["[bold]a", "b"])
    screen.remove("second")
    show_until(terminal, ["[bold]a", "b", "", "one"], first=["one"])
    screen.remove("first")
    terminal.until(lambda: terminal.lines() == ["[bold]a", "b"])
    screen.catch_up(PATIENCE)
    assert sys.stderr is terminal.stream and not {"write", "flush"} & {
        *vars(sys.stderr),
        *vars(sys.stderr.buffer),
    }


@pytest.mark.parametrize("end", ["\r", "\b", "\x1b[3D"])
def test_a_row_that_the_program_will_overwrite_stays_and_the_bar_steps_back(terminal, as_standard, end):
    as_standard()
    show_until(terminal, ["", "one"], first=["one"])
    print("step 7", end=end, flush=True)
    show_until(terminal, ["plain first", "step 7"], first=["two", "three"])


def test_a_line_waits_while_the_program_has_moved_to_an_inner_bar(terminal, as_standard, monkeypatch):
    as_standard()
    show_until(terminal, ["", "one"], first=["one"])
    print("\router", end="", flush=True)
    show_until(terminal, ["plain first", "outer"], first=["one"])
    monkeypatch.setattr(program_output, "_LONGEST_WAIT", 60)
    with monkeypatch.context() as patch:
        patch.setattr(program_output, "_GAP_SECONDS", 60)  # however slow this computer is
        print("\n\rinner", end="", flush=True)
        screen.say("ours\n", terminal.stream)
        screen.catch_up(0.05)
        print("\x1b[A\rOUTER", end="", flush=True)
    terminal.until(lambda: terminal.lines() == ["plain first", "ours", "OUTER", "inner"])


def test_the_footer_leaves_a_line_editor_alone(terminal, as_standard):
    import tty

    as_standard()
    tty.setcbreak(terminal.device)
    for _ in range(2):
        screen.show("first", ["one"], "plain", terminal.stream)
        screen.catch_up(PATIENCE)
    assert "write" not in vars(sys.stderr.buffer)
    print(">>> ", end="", flush=True)
    terminal.until_it_shows(">>>")
    assert terminal.received == b">>> "


def test_lines_of_any_width_go_above_an_unfinished_one(terminal, as_standard):
    as_standard()
    chance, said, own = random.Random(3), "", ""
    for step in range(25):
        own += chr(ord("a") + step)
        os.write(terminal.device, own[-1].encode())  # as C code or the user's typing would
        line = "".join(chance.choices("xyzé", k=chance.choice([1, 29, 30, 31, 60, 95])))
        said += line
        screen.say(f"{line}\n", terminal.stream)
        terminal.until(lambda: "".join(terminal.lines()) == said + own)  # noqa: B023
    assert terminal.lines()[-1] == own and all(terminal.lines())


def test_nobody_waits_twice_for_a_stream_that_is_stuck(monkeypatch):
    entered, released, written = threading.Event(), threading.Event(), []

    class Stuck:
        def write(self, text):
            entered.set()
            released.wait(60)
            written.append(text)

        def flush(self):
            pass

    stream = Stuck()
    try:
        screen.say("one\n", stream)
        assert entered.wait(60)
        with monkeypatch.context() as patch:
            screen.catch_up(0.05)
            patch.setattr(screen_module, "_POLL", None)  # another wait would fail
            screen.say("two\n", stream)
            screen.catch_up(0.05)
        assert written == []
    finally:
        released.set()
    wait_for(lambda: written == ["one\n", "two\n"])


@pytest.mark.parametrize("module", [gzip, lzma])
def test_lines_for_a_compressed_log_go_through_its_stream(module, tmp_path):
    with module.open(tmp_path / "log", "wt", encoding="utf-8") as stream:
        screen.say("ours\n", stream)
        screen.catch_up(PATIENCE)
    with module.open(tmp_path / "log", "rt", encoding="utf-8") as stream:
        assert stream.read() == "ours\n"
