"""Settings that shape values hold while variables and arguments are unpickled; traps do not."""

import pytest

from tests.master.programs import run_program, write

pytestmark = pytest.mark.slow

PROBES = """
import decimal, warnings
import numpy

assert decimal.getcontext().prec == 28  # as at the program's own import

class Probe:
    digits = None
    def __reduce__(self):
        return load, ()

def load():
    probe = Probe()
    probe.digits = len(str(decimal.Decimal(1) / 3)) - 2
    return probe

class Noisy:
    def __reduce__(self):
        return load_noisily, ()

def load_noisily():
    warnings.warn("an old pickle", DeprecationWarning)
    numpy.ones(1) / 0, decimal.Decimal(1) / 3
    return Noisy()
"""
PROGRAM = """
import decimal, pickle, sys, warnings
import numpy, pymw
from probes import Noisy, Probe

PROBE, NOISY, SEEN = Probe(), Noisy(), []
SEEN.append(PROBE)  # so both are loaded again after a call has changed the list

def digits(probe):
    found = PROBE.digits, probe.digits
    SEEN.append(1)
    decimal.getcontext().prec = 5
    return found

def is_trapped():
    assert NOISY
    return decimal.getcontext().traps[decimal.Inexact], numpy.geterr()["divide"], warnings.filters[0][0]

options = {"keep_process": True, "trusted": True} if sys.argv[1] == "generic" else {}
found = []
with pymw.Master(sys.argv[1], max_workers=1, **options) as master:
    for precision in (50, 40):
        decimal.getcontext().prec = precision
        found += [master.submit(digits, Probe()).result() for _ in range(2)]
    decimal.getcontext().traps[decimal.Inexact] = True
    numpy.seterr(divide="raise")
    warnings.simplefilter("error", DeprecationWarning)
    found.append(master.submit(is_trapped).result())
with open("result", "wb") as file:
    pickle.dump(found, file)
"""


@pytest.mark.parametrize("interface", ["multicore", "generic"])
def test_unpickling_has_the_program_s_precision_but_not_its_traps(tmp_path, interface):
    write(tmp_path, {"probes.py": PROBES})
    found = run_program(tmp_path, PROGRAM, "program.py", interface)
    assert found == [(50, 50), (50, 50), (40, 40), (40, 40), (True, "raise", "error")]


LIBRARY = """
import decimal, os
THIRD, MODE = decimal.Decimal(1) / 3, os.environ.get("LAB_MODE")
class Unit: pass
"""
IMPORTS = """
import os, pickle, sys
os.environ["LAB_MODE"] = "fine"
from decimal import Decimal, getcontext
import pymw, of_variable
from of_argument import Unit
getcontext().prec = 6
import later

def digits(unit):
    libraries = of_variable, sys.modules[type(unit).__module__], later
    return [(len(str(each.THIRD)) - 2, each.MODE) for each in libraries], str(Decimal(1) / 3)

with pymw.Master(1) as master, open("result", "wb") as file:
    pickle.dump([digits(Unit()), master.submit(digits, Unit()).result()], file)
"""


HIDDEN_ORDER = """
import decimal, os, pickle, sys
import of_variable, pymw
def set_digits(count): decimal.getcontext().prec = count
set_digits(30)
from of_argument import Unit
import config
set_digits(6)

def digits(unit):
    libraries = of_variable, sys.modules[type(unit).__module__], config.later
    return [(len(str(each.THIRD)) - 2, each.MODE) for each in libraries], str(decimal.Decimal(1) / 3)

with pymw.Master(1) as master, open("result", "wb") as file:
    pickle.dump([digits(Unit()), master.submit(digits, Unit()).result()], file)
"""
CONFIG = "import decimal\ndecimal.getcontext().prec = 50\nimport later\n"


@pytest.mark.parametrize(
    ("program", "digits", "mode"),
    [
        (IMPORTS, (28, 28, 6), "fine"),
        (
            IMPORTS.replace("import pymw, ", "import ").replace("import later", "import later, pymw"),
            (28, 28, 6),
            "fine",
        ),
        (HIDDEN_ORDER, (28, 30, 50), None),
    ],
    ids=["plain", "pymw last", "hidden order"],
)
def test_a_library_is_imported_under_the_settings_of_its_import(tmp_path, monkeypatch, program, digits, mode):
    write(tmp_path, {"config.py": CONFIG})
    names = ("of_variable", "of_argument", "later")
    write(tmp_path, {f"lib/{name}.py": LIBRARY for name in names})
    record = "".join(f"{name}.py,,\n" for name in names)  # so they count as installed
    write(tmp_path / "lib/lab-1.dist-info", {"RECORD": record, "METADATA": "Name: lab\nVersion: 1\n"})
    monkeypatch.setenv("PYTHONPATH", str(tmp_path / "lib"), prepend=":")
    in_program, in_task = run_program(tmp_path, program, "program.py")
    assert in_task == in_program == ([(each, mode) for each in digits], "0.333333")


def test_watching_imports_leaves_decimal_s_default_context_in_effect(tmp_path):
    program = "import decimal, pickle, pymw, iniconfig\ndecimal.DefaultContext.prec = 9\n"
    program += "with open('result', 'wb') as file: pickle.dump(decimal.getcontext().prec, file)"
    assert run_program(tmp_path, program) == 9
