"""No other parse disturbs ours, and the garbage collector is afterwards as it was."""

import ast
import gc
import os
import signal
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import pytest
from pymw_packager import parsing
from pymw_packager.interpreters import markers, wheel_files
from pymw_packager.parsing import undisturbed, without_collections

SOURCE = "x = [[1, 2]]\n" * 500


@pytest.fixture
def affected_python(monkeypatch):
    monkeypatch.setattr(parsing, "THREADS_SHARE_THE_DEPTH", True)


@contextmanager
def other_parses():
    """Let nearly every new object start a collection, in which other code parses."""

    def parse_too(*_):
        ast.parse("1")

    thresholds = gc.get_threshold()
    gc.callbacks.append(parse_too)
    gc.set_threshold(1, 10**6)
    try:
        yield
    finally:
        gc.set_threshold(*thresholds)
        gc.callbacks.remove(parse_too)


def test_a_tree_is_right_while_other_code_parses():
    with other_parses():
        tree = undisturbed(ast.parse, SOURCE)
    assert ast.dump(tree) == ast.dump(ast.parse(SOURCE))


def test_a_marker_is_read_while_other_code_parses():
    dependencies = ['colorama; os_name == "nt"']
    with other_parses():
        requirements = wheel_files.parsed(dependencies)
        on_windows = markers.applicable(requirements, [], {"os_name": "nt"})
    assert list(map(str, requirements)) == dependencies
    assert list(map(str, on_windows)) == ["colorama"]


def test_the_collector_is_left_alone_unless_a_parse_is_disturbed(affected_python):
    assert undisturbed(gc.isenabled)


def test_no_thread_ends_the_pause_of_another(affected_python):
    def collects_after(seconds):
        time.sleep(seconds)
        return gc.isenabled()

    with ThreadPoolExecutor(2) as threads:
        assert not any(threads.map(without_collections, [collects_after] * 2, [0.02, 0.05]))
    assert gc.isenabled()


def test_the_collector_runs_again_after_an_error(affected_python):
    with pytest.raises(SyntaxError):
        without_collections(ast.parse, "%time")
    assert gc.isenabled()


def test_a_collector_that_the_program_has_stopped_stays_so(affected_python):
    gc.disable()
    try:
        without_collections(ast.parse, "1")
        assert not gc.isenabled()
    finally:
        gc.enable()


@pytest.mark.filterwarnings("ignore:.*multi-threaded:DeprecationWarning")
def test_a_fork_during_another_threads_parse_collects_and_parses(affected_python):
    has_begun, may_end = threading.Event(), threading.Event()

    def parse_slowly():
        has_begun.set()
        may_end.wait(60)

    with ThreadPoolExecutor(1) as thread:
        thread.submit(without_collections, parse_slowly)
        assert has_begun.wait(60)
        child = os.fork()
        if child == 0:
            signal.signal(signal.SIGALRM, signal.SIG_DFL)
            signal.alarm(30)
            without_collections(ast.parse, "1")
            os._exit(0 if gc.isenabled() else 1)
        may_end.set()
    assert os.waitpid(child, 0) == (child, 0)
