"""Spot checks find what real clients compute differently, although no detector knows the cause."""

import os
import re
import subprocess
import sys

import pymw
import pytest

from tests.embedded.conftest import opened
from tests.master.programs import write
from tests.support.soak import more
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow

UNLIKE = """
import datetime, math, pkgutil, sys
import pymw

def plugins(prefix):
    return sorted(each.name for each in pkgutil.iter_modules() if each.name.startswith(prefix))

def local_time(stamp):
    return str(datetime.datetime.fromtimestamp(stamp))

def fallback(_):
    try:
        import curses
    except ImportError:
        return "plain"
    return "curses"

def right(x):
    return math.sin(x) ** 2 + math.cos(x) ** 2

with pymw.Master("boinc", project=sys.argv[1], spot_check=True) as master:
    master.submit(plugins, "lab_plugin_")
    master.submit(local_time, 0)
    master.submit(fallback, 0)
    list(master.map(right, range(20)))
"""

# It continues until a doubt about a value comes, because a project may give one computer many calls in a row.
AMONG_OTHERS = """
import logging, os, sys, time
import pymw

def square(n):
    time.sleep(0.02)
    return n * n + ("PYMW_FALSIFIES" in os.environ)

def total(n):
    import numpy
    time.sleep(0.02)
    return {"total": (numpy.arange(10_000) ** 2).sum()}

messages = []
logging.getLogger("pymw").addFilter(lambda record: messages.append(record.getMessage()) or True)
with pymw.Master("boinc", project=sys.argv[1], spot_check=True, environment=False) as master:
    while not any("differs on" in message for message in messages):
        list(master.map(globals()[sys.argv[2]], range(300)))
"""


def messages_of(lab, program, *words):
    folder = lab.folder / "study"
    write(folder, {"program.py": program, "lab_plugin_a.py": ""})
    command = [sys.executable, "program.py", lab.project.folder, *words]
    variables = {**os.environ, "TZ": "JST-9"}
    with lab.explaining():
        done = subprocess.run(
            command, cwd=folder, env=variables, capture_output=True, text=True, timeout=280, check=False
        )
    print(done.stderr)
    assert done.returncode == 0
    return done.stderr


def test_functions_that_depend_on_their_computer_are_found(boinc_client, packages, tmp_path):
    with opened(tmp_path, packages, version=packages.get("x86_64-pc-linux-gnu", prefer="embedded")) as lab:
        lab.add_client()
        messages = messages_of(lab, UNLIKE)
    assert "local_time(0) differs on computer 1 (x86_64-pc-linux-gnu, Python 3." in messages
    assert "value is '1970-01-01 00:00:00' there, and '1970-01-01 09:00:00' here" in messages
    assert "value is [] there, and ['lab_plugin_a'] here" in messages
    assert "value is 'plain' there, and 'curses' here" in messages
    assert "1 value agreed (1 from x86_64-pc-linux-gnu), 3 differed" in messages


@pytest.mark.parametrize("number", more(-7))
def test_a_later_start_checks_the_values_that_it_collects(lab, caplog, number):
    options = {"project": lab.project.folder, "run": lab.folder / "run", "spot_check": True}
    with pymw.Master("boinc", **options) as master:
        master.submit(abs, number)
        wait_for(lambda: "the project has" in caplog.text, "the run's promise", 120)
        master.detach()
    client = lab.add_client()
    wait_for(lambda: lab.project.counts().succeeded, "the value", 280)
    client.stop(10)
    with pymw.Master("boinc", **options) as master:
        assert master.submit(abs, number).result(120) == abs(number)
    assert "1 value agreed (1 from x86_64-pc-linux-gnu), 0 differed" in caplog.text


def test_a_computer_that_falsifies_every_value_is_found(lab):
    lab.add_client()
    lab.add_client(prefix=["env", "PYMW_FALSIFIES=1"])
    assert (
        len(re.findall(r"square\(\d+\) differs on computer", messages_of(lab, AMONG_OTHERS, "square"))) == 1
    )


def test_an_overflow_on_one_32_bit_client_is_found(boinc_client, packages, chroot, chroot_folder, tmp_path):
    def with_numpy(name):
        return packages.get(name, prefer="embedded", requirements=("numpy",))

    with opened(tmp_path, packages, version=with_numpy("x86_64-pc-linux-gnu")) as lab:
        lab.project.add_version(with_numpy("i686-pc-linux-gnu"))
        folder = chroot_folder / "client"
        lab.add_client()
        lab.add_client(folder=folder, prefix=[*chroot.prefix(folder), "setarch", "i686"])
        messages = messages_of(lab, AMONG_OTHERS, "total")
    (doubt,) = [line for line in messages.splitlines() if "differs on" in line]
    assert "(i686-pc-linux-gnu, Python" in doubt and "dtype=numpy.int64" in doubt
    assert 'value["total"] is -1724114088 there, and 333283335000 here' in doubt
    assert re.search(r"agreed \(\d+ from x86_64-pc-linux-gnu\)", messages)
