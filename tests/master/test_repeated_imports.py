"""A worker's import of one of the program's modules leaves the program's files whole."""

import subprocess
import sys

import pytest

STUDY = """
import gzip, logging, os, pathlib, tempfile
OUT = open("results.csv", "w")
OUT.write("x,square\\n")
ARCHIVE = gzip.open("all.gz", "wt")
pathlib.Path("notes.txt").write_text("begun\\n")
os.close(os.open("raw", os.O_WRONLY | os.O_CREAT | os.O_TRUNC))
logging.basicConfig(filename="study.log", filemode="w", format="%(message)s")
logging.warning("imported")

def rewritten(path, text):
    pathlib.Path(path).write_text(text)
    return pathlib.Path(path).read_text()

with tempfile.NamedTemporaryFile() as temporary:
    assert rewritten(temporary.name, "new") == temporary.read().decode()
assert [rewritten("input.txt", text) for text in "ab"] == ["a", "b"]

def square(x):
    OUT.write(f"{x},{x * x}\\n")
    return OUT.name
"""
PROGRAM = """
import gzip, logging, pathlib, pymw, samples, study
for name in ("notes.txt", "raw", "samples.txt"):
    pathlib.Path(name).write_text("the program's")
logging.warning("before")
study.ARCHIVE.write("whole")
study.ARCHIVE.close()
with pymw.Master(1) as master:
    assert set(master.map(study.square, range(3))) == {"results.csv"}
    assert master.submit(bool, samples.Sample()).result()
study.OUT.write("end\\n")
assert gzip.decompress(pathlib.Path("all.gz").read_bytes()) == b"whole"
"""


def test_files_that_a_module_opens_for_writing_keep_the_lines_of_the_program(tmp_path):
    (tmp_path / "study.py").write_text(STUDY)
    (tmp_path / "samples.py").write_text("open('samples.txt', 'w').close()\nclass Sample: pass\n")
    (tmp_path / "program.py").write_text(PROGRAM)
    subprocess.run([sys.executable, "program.py"], cwd=tmp_path, check=True, timeout=120)
    assert (tmp_path / "results.csv").read_text() == "x,square\n0,0\n1,1\n2,4\nend\n"
    assert (tmp_path / "study.log").read_text() == "imported\nbefore\n"
    for name in ("notes.txt", "raw", "samples.txt"):
        assert (tmp_path / name).read_text() == "the program's"


WRITERS = """
import csv
ROWS = csv.writer(open("rows.csv", "w", newline=""))
ROWS.writerow(["head"])
NAMED = csv.DictWriter(open("named.csv", "w", newline=""), ["head"])
NAMED.writeheader()
RAW = open("raw", "wb", buffering=0)
RAW.write(b"head ")
BUFFER = open("buffer", "w+b")
open("rate", "w").write("5")
assert open("rate").read() == "5"
COUNTED = open("counted", "w")
COUNTED.write("?\\n")

def step(x):
    ROWS.writerow([x])
    NAMED.writerow({"head": x})
    RAW.write(b"%d " % x)
    COUNTED.write("line\\n")
    BUFFER.seek(0)
    BUFFER.write(b"%d" % x)
    BUFFER.seek(0)
    return int(BUFFER.read())
"""
WRITING_PROGRAM = """
import pymw, writers
with pymw.Master(1) as master:
    assert list(master.map(writers.step, range(2))) == [0, 1]
writers.ROWS.writerow(["end"])
writers.NAMED.writerow({"head": "end"})
writers.RAW.write(b"end")
writers.COUNTED.seek(0)
writers.COUNTED.write("2")
"""


def test_writers_append_to_a_shared_file_unless_they_choose_a_position(tmp_path):
    (tmp_path / "writers.py").write_text(WRITERS)
    (tmp_path / "program.py").write_text(WRITING_PROGRAM)
    subprocess.run([sys.executable, "program.py"], cwd=tmp_path, check=True, timeout=120)
    for name in ("rows.csv", "named.csv", "raw"):
        assert (tmp_path / name).read_text().split() == ["head", "0", "1", "end"]
    assert (tmp_path / "counted").read_text() == "2\nline\nline\n"


LAB = """
import logging
logging.basicConfig(filename="run.log", filemode="w", format="%(message)s")
IDLE, USED = open("idle.csv", "w"), open("used.csv", "w")
IDLE.write("head\\n")
open("rewritten.txt", "w").close()

def step(x):
    with open("rewritten.txt", "w") as file:
        file.write("call")
    print("call", file=USED, flush=True)
"""
LAB_PROGRAM = """
import logging, lab, pymw
logging.warning("mine")
for file in (lab.IDLE, lab.USED):
    print("mine", file=file, flush=True)
with pymw.Master("generic", max_workers=1, files=True, spot_check=False) as master:
    master.submit(lab.step, 1).result()
"""


def test_the_files_of_an_import_elsewhere_do_not_erase_those_of_the_program(tmp_path):
    (tmp_path / "lab.py").write_text(LAB)
    (tmp_path / "program.py").write_text(LAB_PROGRAM)
    subprocess.run([sys.executable, "program.py"], cwd=tmp_path, check=True, timeout=120)
    assert (tmp_path / "run.log").read_text().startswith("mine\n")
    assert (tmp_path / "idle.csv").read_text() == "head\nmine\n"
    assert (tmp_path / "rewritten.txt").read_text() == "call"
    assert sorted(path.read_text() for path in tmp_path.rglob("used.csv")) == ["call\n", "mine\n"]


ARCHIVES = """
import bz2, gzip, lzma, tarfile, zipfile, pyarrow, pyarrow.parquet
TEXTS = [module.open(module.__name__ + ".out", "wt") for module in (bz2, gzip, lzma)]
ZIP, TAR = zipfile.ZipFile("zip", "w"), tarfile.open("tar", "w")
TABLE = pyarrow.table({"a": [1]})
PARQUET = pyarrow.parquet.ParquetWriter("parquet", TABLE.schema)
OPEN = [*TEXTS, ZIP, TAR, PARQUET]

def write(number):
    if number < len(TEXTS):
        TEXTS[number].write("line")
    elif number == 3:
        ZIP.writestr("member", "line")
    elif number == 4:
        TAR.add(__file__)
    else:
        PARQUET.write_table(TABLE)
"""
ARCHIVING_PROGRAM = """
import bz2, gzip, lzma, tarfile, zipfile, pyarrow.parquet, pymw, archives
with pymw.Master(1, spot_check=False) as master:
    writing = [master.submit(archives.write, number) for number in range(6)]
    assert not [each for each in writing if isinstance(each.exception(), (type(None), pymw.PyMWError))]
for number, each in enumerate(archives.OPEN):
    archives.write(number)
    each.close()
assert {module.open(module.__name__ + ".out").read() for module in (bz2, gzip, lzma)} == {b"line"}
assert len(zipfile.ZipFile("zip").namelist()) == len(tarfile.open("tar").getnames()) == 1
assert pyarrow.parquet.read_table("parquet") == archives.TABLE
"""


@pytest.mark.slow
def test_an_open_archive_stays_whole_and_a_call_that_writes_to_it_raises(tmp_path):
    (tmp_path / "archives.py").write_text(ARCHIVES)
    (tmp_path / "program.py").write_text(ARCHIVING_PROGRAM)
    subprocess.run([sys.executable, "program.py"], cwd=tmp_path, check=True, timeout=120)
