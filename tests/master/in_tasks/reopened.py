"""A program that opens a global ZipFile on another file. Tasks get that one, or there is a warning."""

import importlib
import sys
import warnings
from pathlib import Path
from zipfile import ZipFile

import pymw

HERE = Path(__file__).parent
OPENS = "from zipfile import ZipFile\nPATHS = ['a.zip']\narchive = ZipFile(PATHS[0])\n"
TASK = "def task(): return archive.namelist()\n"
REOPEN = "def reopen():\n    global archive\n    archive = None\n    archive = ZipFile('b.zip')\n"

# A module's text, what the main program then does with it, and whether the handle is still the first one.
CASES = [
    (OPENS, "", True),
    (OPENS + "def other(archive): archive = 1\nnames = [archive for archive in 'ab']\n", "", True),
    ("import os\nos.chdir('.')\nfrom zipfile import ZipFile\narchive = ZipFile('a.zip')\n", "", True),
    (OPENS + REOPEN, "module.reopen()", False),
    (OPENS + REOPEN + "reopen()\n", "", False),
    (OPENS + "for path in ['b.zip']:\n    archive = ZipFile(path)\n", "", False),
    (OPENS + "def reopen(): archive.__init__('b.zip')\n", "module.reopen()", False),
    (OPENS + "def reopen(): globals()['archive'] = ZipFile('b.zip')\n", "module.reopen()", False),
    (OPENS + "PATHS[0] = 'b.zip'\n", "", False),
    (OPENS + "PATHS.insert(0, 'b.zip')\n", "", False),
]
# The worker imports no module that imports PyMW, but runs its statement, as for the main program.
BY_VALUE = "import pymw\n"
MOVES = "import os\nfrom zipfile import ZipFile\narchive = ZipFile('a.zip')\nos.chdir('other')\n"


def check(master, name, text, change, is_unchanged):
    (HERE / f"{name}.py").write_text(text + TASK)
    importlib.invalidate_caches()
    module = importlib.import_module(name)
    exec(change, {"module": module})
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always", UserWarning)
        names = master.submit(module.task).result(60)
    messages = [str(warning.message) for warning in caught if "archive" in str(warning.message)]
    if is_unchanged:
        assert names == ["a"] and not messages, (text, names, messages)
    else:
        assert names == module.task() or messages, (text, names)


Path("other").mkdir()
for path, member in [("a.zip", "a"), ("b.zip", "b"), ("other/a.zip", "other")]:
    with ZipFile(path, "w") as written:
        written.writestr(member, "")

with pymw.Master(sys.argv[-1], max_workers=1) as master:
    for number, (text, change, is_unchanged) in enumerate(CASES):
        check(master, f"imported{number}", text, change, is_unchanged)
        check(master, f"by_value{number}", BY_VALUE + text, change, is_unchanged)
    check(master, "moves", BY_VALUE + MOVES, "", is_unchanged=False)
print("right")
