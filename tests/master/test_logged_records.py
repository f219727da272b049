"""What tasks log reaches the program's handlers once, and a module's own handlers work in the task."""

import subprocess
import sys

import pytest

LAB = """
import io, logging
log = logging.getLogger("lab")
log.setLevel("INFO")

class Collector(logging.Handler):
    def __init__(self):
        super().__init__()
        self.lines = []
    def emit(self, record):
        self.lines.append(record.getMessage())

COLLECTOR, TEXT = Collector(), io.StringIO()
log.addHandler(COLLECTOR)
log.addHandler(logging.StreamHandler(TEXT))
log.addHandler(logging.FileHandler("lab.log", "w", delay=True))

def work(x):
    log.info("call %d", x)
    logging.getLogger("apart").warning("apart %d", x)
    return COLLECTOR.lines[-1], TEXT.getvalue().splitlines()[-1]
"""
PROGRAM = """
import logging, sys, lab, pymw
logging.basicConfig(format="%(message)s", handlers=[logging.FileHandler("all.log"), logging.StreamHandler()])
apart = logging.getLogger("apart")
apart.propagate = False
apart.addHandler(logging.FileHandler("apart.log"))
with eval(sys.argv[1]) as pool:
    assert pool.submit(abs, -1).result() == 1
    assert list(pool.map(lab.work, [0, 1])) == [("call 0", "call 0"), ("call 1", "call 1")]
    lab.log.info("between")
    assert pool.submit(lab.work, 2).result() == ("call 2", "call 2")
"""


@pytest.mark.parametrize("pool", ["Master(1, progress=True)", "Executor(1)", "Master('generic')"])
def test_records_reach_each_handler_once(tmp_path, pool):
    (tmp_path / "lab.py").write_text(LAB)
    (tmp_path / "program.py").write_text(PROGRAM)
    command = [sys.executable, "program.py", f"pymw.{pool}"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=120, check=False)
    assert done.returncode == 0, done.stderr
    if "generic" in pool:
        assert (tmp_path / "lab.log").read_text() == "between\n"
        return
    for name in ("lab.log", "all.log"):
        assert (tmp_path / name).read_text() == "call 0\ncall 1\nbetween\ncall 2\n"
    assert (tmp_path / "apart.log").read_text() == "apart 0\napart 1\napart 2\n"
    assert (done.stdout + done.stderr).count("call 1") == 1


EXTRA_PROGRAM = """
import logging, pymw, urllib.error
logging.basicConfig(filename="all.log", format="%(message)s %(cause)s %(shape)r")

def work():
    cause = urllib.error.ContentTooShortError("short", b"")  # it can be pickled, but not unpickled
    logging.warning("failed", extra={"cause": cause, "shape": (2, 3)})

with pymw.Master(1) as master:
    master.submit(work).result()
"""


def test_a_record_arrives_although_one_of_its_objects_cannot(tmp_path):
    (tmp_path / "program.py").write_text(EXTRA_PROGRAM)
    subprocess.run([sys.executable, "program.py"], cwd=tmp_path, timeout=120, check=True)
    assert (tmp_path / "all.log").read_text() == "failed <urlopen error short> (2, 3)\n"


LOOKING_PROGRAM = """
import logging, pymw
logging.basicConfig()

def work():
    (handler,) = logging.root.handlers
    handler.stream.flush()
    return isinstance(handler, logging.StreamHandler)

with pymw.Master(1) as master:
    assert master.submit(work).result()
"""


def test_a_task_finds_a_stream_handler_where_its_program_has_one(tmp_path):
    (tmp_path / "program.py").write_text(LOOKING_PROGRAM)
    subprocess.run([sys.executable, "program.py"], cwd=tmp_path, timeout=120, check=True)
