"""In a real terminal, a program computes and ends the same with and without the display."""

import re
import signal
import sys
from pathlib import Path

import pytest

from tests.support.pseudo_terminal import Terminal
from tests.support.soak import more

pytestmark = [pytest.mark.slow, pytest.mark.skipif(sys.platform != "linux", reason="needs a pseudo-terminal")]

SCENES = Path(__file__).with_name("terminal_scenes.py")
CALLS = 6  # as in that file. Imported, its random.seed would count for every program of this process.
VALUES = repr([number * number for number in range(CALLS)])
OF_TASKS = [f"[work] square of {number}" for number in range(CALLS)]
BAR, PLAIN_LINE = "% 0/", "tasks: 0 of "
PAUSE, RESUME = "\x13", "\x11"  # Ctrl-S, Ctrl-Q


def start(terminal, folder, scene, display, interface="multicore"):
    folder.mkdir(exist_ok=True)
    pipeline = ("sh", "-c", '"$@" | cat', "sh") if scene == "into_pipe" else ()
    terminal.start(*pipeline, sys.executable, SCENES, scene, display, interface, cwd=folder)


def play(folder, scene, first_sign=None):
    """Return a scene's lines at its end. It has the display if `first_sign` of that is given."""
    with Terminal() as terminal:
        start(terminal, folder, scene, "on" if first_sign else "off")
        if first_sign:
            terminal.until_it_shows(first_sign)
        (folder / "go").touch()
        for value in (1, 9) if scene == "with_input" else ():
            terminal.until_it_shows(f"answer {value}?")
            terminal.type("ye")
            if first_sign:  # it arrives while the user types
                terminal.until_it_shows(OF_TASKS[round(value**0.5) + 1])
            terminal.type("s\n")
        if first_sign:
            terminal.until_it_shows(OF_TASKS[-1])
        (folder / "end").touch()
        assert terminal.finish() == 0, terminal.lines()
        assert (folder / "values").read_text() == VALUES
        return terminal.lines()


@pytest.mark.parametrize(
    ("scene", "first_sign"),
    [
        ("printing", BAR),
        ("with_rich", PLAIN_LINE),
        ("with_tqdm", BAR),
        ("with_input", BAR),
        ("into_pipe", PLAIN_LINE),
        *more(("with_logging", BAR), ("with_replaced_write", BAR)),
    ],
)
def test_the_values_and_the_programs_own_lines_are_the_same(tmp_path, scene, first_sign):
    without = play(tmp_path / "off", scene)
    shown = play(tmp_path / "on", scene, first_sign)
    assert len(without) >= CALLS
    assert [line for line in shown if line.startswith("[work]")] == OF_TASKS
    ours = re.compile(
        r"\[work\] square of \d|tasks: \d of \d have ended(, \d running)?(; \d tasks?: [a-z ]+)?"
    )
    assert [line for line in shown if not ours.fullmatch(line)] == without


@pytest.mark.parametrize(
    ("display", "interface"), [("on", "generic"), *more(("off", "multicore"), ("on", "multicore"))]
)
def test_a_paused_terminal_does_not_stop_a_silent_program(tmp_path, display, interface):
    with Terminal() as terminal:
        start(terminal, tmp_path, "silent", display, interface)
        terminal.until((tmp_path / "submitted").exists)
        if display == "on":
            terminal.until_it_shows(BAR)
        terminal.type(PAUSE)
        (tmp_path / "go").touch()
        (tmp_path / "end").touch()
        terminal.until((tmp_path / "values").exists)
        assert (tmp_path / "values").read_text() == VALUES
        assert b"our threads" not in terminal.received and b"Warning" not in terminal.received, (
            "the terminal was not paused"
        )
        terminal.type(RESUME)
        assert terminal.finish() == 0
        assert terminal.received.count(b"from one of our threads") == 1
        assert terminal.received.count(b"UserWarning: draw draws from") == 1


def test_warnings_do_not_stop_a_map_in_a_paused_terminal(tmp_path):
    with Terminal() as terminal:
        terminal.type(PAUSE)
        start(terminal, tmp_path, "changing", "on")
        terminal.until((tmp_path / "submitted").exists)
        (tmp_path / "go").touch()
        terminal.until((tmp_path / "values").exists)
        assert b"Warning" not in terminal.received, "the terminal was not paused"
        terminal.type(RESUME)
        assert terminal.finish() == 0
        assert terminal.received.count(b"UserWarning: the program has changed argument 2") == 1
        assert terminal.received.count(b"in the program's thread") == 1
        assert terminal.received.count(b"UserWarning: careful") == 1


def test_ctrl_c_ends_a_program_and_erases_the_bar(tmp_path):
    with Terminal() as terminal:
        start(terminal, tmp_path, "printing", "on")
        terminal.until_it_shows(BAR)
        terminal.type("\x03")
        assert terminal.finish() == -signal.SIGINT
        assert terminal.lines()[-1] == "KeyboardInterrupt" and BAR not in "".join(terminal.lines())
