"""Beside a terminal, a warning of one of PyMW's threads obeys the program's filters as any other does."""

import subprocess
import sys
import threading
import warnings
from concurrent.futures import ThreadPoolExecutor

import pytest
from pymw import terminal
from pymw.system import thread_warnings


@pytest.fixture
def our_thread(monkeypatch):
    monkeypatch.setattr(terminal, "is_terminal", lambda stream: True)
    with ThreadPoolExecutor(1, "pymw test") as executor:
        yield executor


def cause_a_warning():
    thread_warnings.warn("careful")


def test_another_thread_shows_it_once_for_the_line_that_caused_it(our_thread):
    shown = []
    with warnings.catch_warnings():
        warnings.resetwarnings()
        warnings.simplefilter("ignore", ResourceWarning)  # of the garbage of other tests
        warnings.showwarning = lambda _, __, file, *___: shown.append((file, threading.current_thread().name))
        for _ in range(2):
            our_thread.submit(cause_a_warning).result()
        done = threading.Event()
        our_thread.submit(thread_warnings.give, done.set)
        assert done.wait(60)
    assert shown == [(__file__, "warnings of pymw_0")]


def test_an_error_reaches_the_thread_that_warns(our_thread):
    with warnings.catch_warnings(), pytest.raises(UserWarning, match="careful"):
        warnings.simplefilter("error", UserWarning)
        our_thread.submit(cause_a_warning).result()


_LOGS_AT_THE_END = """
import atexit, logging, threading
from pymw import terminal
from pymw.system import thread_warnings

terminal.is_terminal = lambda stream: True
log, is_ending = logging.getLogger("pymw"), threading.Event()
thread_warnings.relay_loggers()

def close():
    is_ending.wait()
    log.warning("tasks stay")

ours = threading.Thread(target=close, name="pymw closes", daemon=True)
ours.start()
atexit.register(ours.join)
atexit.register(is_ending.set)
"""


@pytest.mark.moderate
def test_a_record_is_shown_once_although_the_program_is_ending_and_gets_no_more_threads():
    command = [sys.executable, "-c", _LOGS_AT_THE_END]
    done = subprocess.run(command, capture_output=True, text=True, timeout=120, check=True)
    assert done.stderr == "tasks stay\n"
