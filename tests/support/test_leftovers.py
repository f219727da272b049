"""A test that leaves something fails, and later ones find their process as if it had not run."""

import os
from pathlib import Path

import pytest

pytestmark = pytest.mark.slow

LEAVES = """
import json, logging, pickle, signal
from concurrent.futures import ThreadPoolExecutor
import pymw
from pymw_packager import command
from pymw_worker.task_process import library_settings

def test_command(): command.run("pymw", lambda: 0, ())
def test_failed_command(): command.run("pymw", lambda: int("x"), (ValueError,))
def test_caplog(caplog): caplog.set_level(5)
def test_master(): pymw.left_open = pymw.Executor(interface=ThreadPoolExecutor(1))
def test_task():
    packed = pickle.dumps([(("json", "added", "attribute"), 5, False)])
    library_settings.Settings({"json": packed}).put_all()
    assert json.added == 5

def test_leaves_signal(): signal.signal(signal.SIGTERM, print)
def test_leaves_handler(): logging.root.addHandler(logging.lastResort)
def test_leaves_level(): logging.root.setLevel(5)
"""
FINDS = """
import json, logging, signal
import pymw

def test_signals(): assert signal.getsignal(signal.SIGTERM) == signal.SIG_DFL
def test_logger(): assert logging.lastResort not in logging.root.handlers and logging.root.level != 5
def test_masters(): assert not pymw.left_open.is_usable
def test_settings(): assert not hasattr(json, "added")
"""


def test_only_the_test_that_leaves_something_fails(pytester, monkeypatch):
    monkeypatch.setenv("PYTHONPATH", str(Path(__file__).parents[2]), prepend=os.pathsep)
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    pytester.makepyfile(test_1=LEAVES, test_2=FINDS)
    pytester.runpytest_subprocess().assert_outcomes(passed=8, failed=4)
    result = pytester.runpytest_subprocess("-p", "tests.support.leftovers")
    result.assert_outcomes(passed=12, errors=3)
    result.stdout.fnmatch_lines([f"ERROR *::test_leaves_{what}*" for what in ("signal", "handler", "level")])
