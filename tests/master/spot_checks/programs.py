"""The beginning of the programs whose values are checked."""

import re
import sys

from tests.support import warm_python

HEAD = """
import functools, os, random, socket, subprocess, sys, tempfile, time
from pathlib import Path
import pymw

def is_check():
    return "PYMW_UNCONFINED" in os.environ

def is_fork():
    return bool(getattr(sys.modules.get("pymw.spot_checks.forking"), "_postponed", None))

def wrong(number):
    if is_check():
        print("printed by a check", file=sys.stderr)
    return {"total": number if is_check() else -number}

def endless():
    if is_check():
        subprocess.run(["timeout", "600", "setsid", "--wait", "sleep", "600"])

def repeat_only_twice():  # twenty starts of Python take long, and one test has them
    from pymw.spot_checks import verdicts
    verdicts._MOST_REPETITIONS = 2

checked = functools.partial(pymw.Master, "generic", max_workers=1, doubts="warn", spot_check=True)
options = dict(interface="generic", spot_check=True)
"""
AGREED = "Spot checks: 1 value agreed (1 from generic), 0 differed"


def not_compared(output):
    """Return why functions were not compared with the program, by their names."""
    lists = re.findall(r"Not compared with the program: (.*)", output)
    return dict(re.findall(r"(\w+) \((.*?)\)", " ".join(lists)))


def python(folder, *words, status=0):
    command = [sys.executable, *words]
    done = warm_python.run(command, cwd=folder, capture_output=True, text=True, timeout=280, check=False)
    assert done.returncode == status, done.stderr
    return done.stdout + done.stderr
