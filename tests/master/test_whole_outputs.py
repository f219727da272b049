"""Output files are what a program that makes the call, and then ends normally, would have written."""

import importlib
import random
import shutil
import sqlite3
import subprocess
import sys
import tarfile
import zipfile
from contextlib import closing

import pytest

from tests.master.programs import write
from tests.support.soak import rounds

pytestmark = pytest.mark.slow

HEAD = """
import atexit, concurrent.futures, ctypes, io, multiprocessing.util
import sys, tarfile, threading, weakref, zipfile
from pathlib import Path
LINES = "".join(f"line {n}\\n" for n in range(3000))
KEPT = []
class Table:
    def __init__(self, path): self.file = open(path, "w")
    def __del__(self): self.file.write("the last line"), self.file.close()
class Summary:
    def __init__(self, path): self.path, self.open = path, open
    def __del__(self):
        with self.open(self.path, "w") as file: file.write("summary")
class Unhashable(type):
    __eq__ = lambda *_: False
def fill(file):
    KEPT.append(file)
    for line in LINES.splitlines(True): file.write(line)
    return file
def fill_tar(archive):
    KEPT.append(archive)
    member = tarfile.TarInfo("a")
    member.size = len(LINES)
    archive.addfile(member, io.BytesIO(LINES.encode()))
def c_stream(path):
    libc = ctypes.CDLL(None)
    libc.fopen.restype = ctypes.c_void_p
    libc.fputs(b"from C", ctypes.c_void_p(libc.fopen(path.encode(), b"w")))
"""
# Each leaves a part of the file {path} unwritten when the call returns.
ANYWHERE = [
    "atexit.register(fill(open({path}, 'w')).close)",
    "fill(open({path}, 'w'))",
    "KEPT.append(zipfile.ZipFile({path}, 'w')); KEPT[-1].writestr('a', LINES)",
    "KEPT.append(Table({path}))",
    "atexit.register(Path({path}).write_text, 'late')",
    "atexit.register(fill(open({path}, 'w')).write, 'second'); atexit.register(KEPT[-1].write, 'first')",
    "atexit.register(lambda: 1 / 0); fill(open({path}, 'a'))",
    "atexit.unregister(atexit.register(fill(open({path}, 'w')).truncate, 0))",
    "c_stream({path})",
    "sys.stdout = fill(open({path}, 'w')); KEPT.append(Unhashable('Odd', (), {{}})())",
]
# These need a process that ends with the task.
IN_WORKER = [
    "KEPT.append(Summary({path}))",
    "weakref.finalize(Table, Path({path}).write_text, 'finalized')",
    "multiprocessing.util.Finalize(None, Path({path}).write_text, ('finalized',), exitpriority=1)",
]
TAIL = """
if sys.argv[1] == "direct":
    task()
else:
    import pymw
    with pymw.Master(sys.argv[1], max_workers=1, outputs='out/', in_place=True) as master:
        master.submit(task).result(120)
"""


def contents(path):
    data = path.read_bytes()
    if data.startswith(b"PK"):
        with zipfile.ZipFile(path) as archive:
            return archive.read("a")
    return data


def outputs_of(folder, interface, statements):
    body = "".join(f"    {line.format(path=repr(f'out/{n}.txt'))}\n" for n, line in enumerate(statements))
    write(folder, {"program.py": f"{HEAD}def task():\n{body}{TAIL}"})
    shutil.rmtree(folder / "out", ignore_errors=True)
    (folder / "out").mkdir()
    subprocess.run([sys.executable, "program.py", interface], cwd=folder, check=True, timeout=200)
    return {path.name: contents(path) for path in (folder / "out").iterdir()}


@pytest.mark.only_if(sys.platform != "win32", reason="it calls the C library of Unix")
@pytest.mark.soak
@pytest.mark.parametrize("seed", range(rounds(1, 5)))
@pytest.mark.parametrize("interface", ["generic", "multicore"])
def test_files_that_are_finished_only_at_the_end_come_back_whole(tmp_path, interface, seed):
    statements = ANYWHERE + IN_WORKER * (interface == "generic")
    random.Random(seed).shuffle(statements)
    expected = outputs_of(tmp_path, "direct", statements)
    assert len(expected) == len(statements) and all(expected.values())
    assert outputs_of(tmp_path, interface, statements) == expected


COMPRESSORS = ["gzip", "bz2", "lzma", *["compression.zstd"] * (sys.version_info >= (3, 14))]
# With "|", tarfile writes to a bare descriptor.
TAR_MODES = ["w", "w:gz", "w|", "w|gz", "w|xz"]


@pytest.mark.parametrize("interface", ["generic", "multicore"])
def test_compressed_files_and_archives_that_stay_open_come_back_whole(tmp_path, interface):
    # A direct call is no measure for these: at its own end, Python 3.14 cuts off an open file of gzip.
    statements = [f"import {name}; fill({name}.open({{path}}, 'wt'))" for name in COMPRESSORS]
    statements += [f"fill_tar(tarfile.open({{path}}, {mode!r}))" for mode in TAR_MODES]
    outputs = outputs_of(tmp_path, interface, statements)
    lines = "".join(f"line {n}\n" for n in range(3000)).encode()
    for number, name in enumerate(COMPRESSORS):
        assert importlib.import_module(name).decompress(outputs[f"{number}.txt"]) == lines, name
    for number, mode in enumerate(TAR_MODES, len(COMPRESSORS)):
        with tarfile.open(tmp_path / "out" / f"{number}.txt") as archive:
            assert archive.extractfile("a").read() == lines, mode


CLEANING = """
import atexit, os, shutil, sqlite3, subprocess, sys, tempfile, weakref
from pathlib import Path
KEPT = []
class Cleaner:
    def __init__(self): self.remove, self.path = os.remove, "out/finalized.txt"
    def __del__(self): self.remove(self.path)
def task():
    for name in ("shell", "finalized", "weakly", "renamed"):
        Path(f"out/{name}.txt").write_text(name)
    KEPT.extend([Cleaner(), open("out/unclosed.txt", "w"), tempfile.TemporaryDirectory(dir="out")])
    KEPT[1].write("unclosed")
    Path(KEPT[2].name, "temporary.txt").write_text("temporary")
    with open("out/log.txt", "a") as log:
        log.write("new")
    database = sqlite3.connect("out/rows.db")
    database.executescript("CREATE TABLE rows (x); PRAGMA cache_size = 1; BEGIN")
    database.executemany("INSERT INTO rows VALUES (?)", [("x" * 999,)] * 99)
    weakref.finalize(Cleaner, Path("out/weakly.txt").unlink)
    atexit.register(os.remove, "out/unclosed.txt")
    atexit.register(os.remove, "out/log.txt")
    atexit.register(subprocess.run, "rm out/shell.txt", shell=True)
    atexit.register(os.rename, "out/renamed.txt", "out/final.txt")
    atexit.register(database.commit)
"""


@pytest.mark.only_if(sys.platform != "win32", reason="it removes open files")
@pytest.mark.parametrize("interface", ["generic", "multicore"])
def test_exit_handlers_complete_outputs_but_remove_none(tmp_path, interface):
    # A process of multicore ends in the program's directory, where the program's own end would remove them.
    program = f"{CLEANING}{TAIL}        os.rename('out', 'returned')\n"
    write(tmp_path, {"program.py": program, "out/log.txt": "old "})
    subprocess.run([sys.executable, "program.py", interface], cwd=tmp_path, check=True, timeout=200)
    files = {path.name: path for path in (tmp_path / "returned").rglob("*.*")}
    with closing(sqlite3.connect(files.pop("rows.db"))) as database:
        assert database.execute("SELECT count(*) FROM rows").fetchone() == (99,)
    expected = {f"{name}.txt": name for name in ("shell", "finalized", "weakly", "unclosed", "temporary")}
    expected |= {"final.txt": "renamed", "log.txt": "old new"}
    assert {name: path.read_text() for name, path in files.items()} == expected


def test_a_module_s_exit_handler_does_not_remove_the_outputs_of_a_map(tmp_path):
    module = "import atexit, shutil\natexit.register(shutil.rmtree, 'work', True)\n"
    module += "def task(n):\n    with open(f'work/{n}.txt', 'w') as file: file.write('done')\n"
    program = "import os, pymw, sim\nwith pymw.Master('generic', files=True) as master:\n"
    program += "    list(master.map(sim.task, range(2)))\nprint(*sorted(os.listdir('work')))"
    write(tmp_path, {"sim.py": module, "program.py": program, "work/old.txt": ""})
    done = subprocess.run([sys.executable, "program.py"], cwd=tmp_path, check=True, capture_output=True)
    assert done.stdout == b"0.txt 1.txt old.txt\n" and b"removed" not in done.stderr


LIBRARY = r"""
#include <stdio.h>
#include <stdlib.h>
static void write_file(const char *path) { FILE *file = fopen(path, "w"); fputs(path, file); }
static void handler(void) { write_file("out/handler.txt"); }
__attribute__((destructor)) static void unload(void) { write_file("out/destructor.txt"); }
void compute(void) { atexit(handler); }
"""


@pytest.mark.only_if(sys.platform == "linux", reason="it compiles a library for Linux")
def test_the_exit_handlers_of_c_run_and_nothing_waits_for_threads_or_processes(tmp_path):
    write(tmp_path, {"library.c": LIBRARY})
    subprocess.run(["cc", "-shared", "-fPIC", "-o", "library.so", "library.c"], cwd=tmp_path, check=True)
    statements = [
        "threading.Thread(target=threading.Event().wait).start()",
        "KEPT.append(concurrent.futures.ThreadPoolExecutor()); KEPT[-1].submit(threading.Event().wait)",
        "KEPT.append(concurrent.futures.ProcessPoolExecutor(1)); KEPT[-1].submit(int).result()",
        f"ctypes.CDLL({str(tmp_path / 'library.so')!r}).compute()",
    ]
    assert outputs_of(tmp_path, "generic", statements) == {
        "handler.txt": b"out/handler.txt",
        "destructor.txt": b"out/destructor.txt",
    }
