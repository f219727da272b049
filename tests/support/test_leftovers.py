"""A file of tests finds its process as if no other file had run in it."""

import os
from pathlib import Path

import pytest

pytestmark = pytest.mark.slow

LEAVES = """
import json, pickle
from concurrent.futures import ThreadPoolExecutor
import pymw
from pymw_packager import command
from pymw_worker.task_process import library_settings

kept = []

def test_leaves():
    command.run("pymw", lambda: 0, ())
    packed = pickle.dumps([(("json", "added", "attribute"), 5, False)])
    library_settings.Settings({"json": packed}).put_all()
    assert json.added == 5
    kept.append(pymw.Master(ThreadPoolExecutor(1)))
    assert library_settings.in_program
"""
FINDS = """
import json, signal
from pymw_worker.task_process import library_settings

def test_signals(): assert signal.getsignal(signal.SIGTERM) == signal.SIG_DFL
def test_masters(): assert not library_settings.in_program
def test_settings(): assert not hasattr(json, "added")
"""


def test_handlers_masters_and_settings_do_not_reach_the_next_file(pytester, monkeypatch):
    monkeypatch.setenv("PYTHONPATH", str(Path(__file__).parents[2]), prepend=os.pathsep)
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    pytester.makepyfile(test_1=LEAVES, test_2=FINDS)
    pytester.runpytest_subprocess().assert_outcomes(passed=1, failed=3)
    pytester.runpytest_subprocess("-p", "tests.support.leftovers").assert_outcomes(passed=4)
