"""The worker's command in a web page: what __main__ is elsewhere.

It also does what a BOINC client does with hashes: checks the files that have come, and names those that go.
"""

import hashlib
import os
import sys

from pymw_worker import __main__ as worker
from pymw_worker.boinc import exit_codes
from pymw_worker.boinc.slot import Slot
from pymw_worker.browser.process import FOLDER
from pymw_worker.supervisor.interruption import Interruption
from pymw_worker.system import durable
from pymw_worker.system.stderr import say

# Lines of MD5 and name: for the inputs, from the server; for all files that are left, from here.
_GIVEN, _MADE = FOLDER + "given", FOLDER + "made"


def main():
    """Run the task in the current folder, and exit."""
    slot = Slot(os.getcwd())
    damaged = [name for md5, name in _lines(_GIVEN) if md5 != _md5(slot.path(name))]
    if damaged:
        say("%s has another MD5 than the project says" % damaged[0])
        os._exit(exit_codes.INIT_FAILURE)
    code = worker.run(slot, worker.parse(sys.argv[1:]), Interruption())
    left = [name for name in os.listdir(slot.folder) if os.path.isfile(slot.path(name))]
    text = "".join(["%s %s\n" % (_md5(slot.path(name)), name) for name in left])
    durable.write_in_place(_MADE, text.encode("utf-8"))
    os._exit(code)


def _lines(path):
    return [line.split(" ", 1) for line in durable.read_bytes(path).decode("utf-8").splitlines()]


def _md5(path):
    return hashlib.md5(durable.read_bytes(path)).hexdigest()  # novm: the runtime's Python is new
