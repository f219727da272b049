"""Spot checks find what real clients compute differently, although no detector knows the cause."""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pymw
import pytest

from tests.embedded.conftest import opened
from tests.libraries import hidden_state, models
from tests.master.programs import write
from tests.support.soak import more, only_soaking
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow

UNLIKE = """
import math, os, pkgutil, sys
import pymw

def plugins(prefix):
    return sorted(each.name for each in pkgutil.iter_modules() if each.name.startswith(prefix))

def unit(_):
    return os.path.expandvars("$LAB_UNIT")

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
    master.options(doubts="warn").submit(unit, 0)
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
options = {"environment": False, "platforms": ["32-bit", "64-bit"]}  # or numpy's calls would avoid 32 bits
with pymw.Master("boinc", project=sys.argv[1], spot_check=True, **options) as master:
    while not any("differs on" in message for message in messages):
        list(master.map(globals()[sys.argv[2]], range(300)))
"""


ORDINARY = Path(__file__).parents[2] / "benchmarks" / "ordinary"
WITH_CHECKS = """
def _options():
    options = {"interface": "boinc", "project": sys.argv[2], "spot_check": True}
    if sys.argv[0].endswith(("reading_files.py", "writing_files.py", "run_with_files.py")):  # for own cores
        options["files"] = True
    return options
"""


def messages_of(lab, program, *words):
    folder = lab.folder / "study"
    write(folder, {"program.py": program, "lab_plugin_a.py": ""})
    command = [sys.executable, "program.py", lab.project.folder, *words]
    variables = {**os.environ, "LAB_UNIT": "mm"}
    with lab.explaining():
        done = subprocess.run(
            command, cwd=folder, env=variables, capture_output=True, text=True, timeout=280, check=False
        )
    print(done.stderr)
    assert done.returncode == 0
    return done.stderr


def test_functions_that_depend_on_their_computer_are_found(lab_with_layers):
    messages = messages_of(lab_with_layers, UNLIKE)
    assert "unit(0) differs on computer 1 (x86_64-pc-linux-gnu, Python 3." in messages
    assert "value is '$LAB_UNIT' there, and 'mm' here" in messages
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


@pytest.mark.python311(reason="a pickled function goes to 32-bit Linux, which has only Debian's Pythons")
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


@pytest.fixture
def lab_with_layers(boinc_client, packages, tmp_path):
    """A lab with one client, whose tasks get the program's packages."""
    with opened(tmp_path, packages, version=packages.get("x86_64-pc-linux-gnu", prefer="embedded")) as lab:
        lab.add_client()
        yield lab


@pytest.mark.timeout(1800)
@pytest.mark.parametrize("name", more(*hidden_state.OF_ALL_KINDS))
def test_a_lack_of_state_is_not_the_client_s_fault(lab_with_layers, name):
    lab = lab_with_layers
    folder = lab.folder / "study"
    hidden_state.write_program(folder, name)
    python = models.HOME.with_name(hidden_state.PROGRAMS[name].libraries) / "bin" / "python"
    with lab.explaining():
        command = [python, "program.py", "boinc", lab.project.folder]
        done = subprocess.run(command, cwd=folder, capture_output=True, text=True, timeout=1500, check=False)
    assert done.returncode == 0, done.stderr
    hidden_state.assert_is_found(name, done.stderr)


@only_soaking("runs all programs of benchmarks/ordinary")
@pytest.mark.timeout(7200)
def test_no_ordinary_program_gets_a_false_alarm(lab_with_layers):
    lab = lab_with_layers
    folder = shutil.copytree(ORDINARY, lab.folder / "ordinary")
    with (folder / "places.py").open("a") as places:
        places.write(WITH_CHECKS)
    alarms = {}
    for program in sorted(folder.glob("[a-z]*.py")):
        if program.name == "places.py":
            continue
        directory = lab.folder / program.stem
        directory.mkdir()
        command = [sys.executable, program, "1", lab.project.folder]
        done = subprocess.run(
            command, cwd=directory, capture_output=True, text=True, timeout=900, check=False
        )
        summaries = re.findall(r"Spot checks: .*", done.stderr)
        print(program.stem, done.returncode, summaries, flush=True)
        if done.returncode or not summaries or re.search(r" differs |unconfirmed", done.stderr):
            alarms[program.stem] = done.stderr[-2000:]
    assert alarms == {}
