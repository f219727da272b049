"""Tasks that show which process has run them, and what it had from earlier jobs."""

import ctypes
import multiprocessing
import os
import shutil
import signal
import subprocess
import sys
import threading
import time
from pathlib import Path

import pymw_worker
from pymw_worker import checkpoint


def act(what="", *args):
    """Do one of the things below; return the process's id, and what the action returns."""
    return os.getpid(), globals()[what](*args) if what else None


def other(_=None):
    return os.getpid()


def third(_=None):
    return os.getpid()


def prepare(log):
    with Path(log).open("a", encoding="utf-8") as stream:
        stream.write(f"{os.getpid()}\n")
    Path("table.txt").write_text("from the initializer", encoding="utf-8")


def look_up(_):
    return Path("table.txt").read_text(encoding="utf-8")


def talk(word):
    print(word, end="")
    print(word.upper(), file=sys.stderr)
    sys.stdout.flush()
    ctypes.CDLL(None).printf(b" in C")


def silence():
    os.dup2(os.open(os.devnull, os.O_WRONLY), 1)


def compute(seconds):
    end = time.process_time() + seconds
    while time.process_time() < end:
        pass


def save(state):
    before = checkpoint.load(), checkpoint.load(name="grid")
    checkpoint.save(state)
    checkpoint.save(state, name="grid")
    return before


def report_until(hold):
    pymw_worker.progress(0.5)
    pymw_worker.report(Path(hold).name)
    while Path(hold).exists():
        time.sleep(0.01)


def fail():
    raise ValueError("of this job")


def start_helpers():
    threading.Thread(target=time.sleep, args=(600,), daemon=True).start()
    sleeper = [sys.executable, "-S", "-c", "import time; time.sleep(600)"]
    return [subprocess.Popen(sleeper, start_new_session=session).pid for session in (False, True)]


def spawn(function, method="spawn"):
    with multiprocessing.get_context(method).Pool(1) as pool:
        return pool.map(function, [3])


def crash():
    os.kill(os.getpid(), signal.SIGSEGV)


def run_out_of_memory():
    raise MemoryError


def sleep():
    time.sleep(600)


def leak_memory():
    time.leaked = b"x" * (200 << 20)


def leak_descriptors():
    for _ in range(10):
        os.pipe()


def leak_threads():
    for _ in range(20):
        threading.Thread(target=time.sleep, args=(600,), daemon=True).start()


def leak_processes():
    for _ in range(6):
        subprocess.Popen(["sleep", "600"])


def leak_files():
    with Path("large").open("wb") as stream:
        stream.truncate(200 << 20)


def leave_alarm():
    signal.alarm(600)


def close_descriptors():
    os.closerange(3, 100)


def remove_folder():
    shutil.rmtree(Path.cwd())


def write_unclosed(word):
    time.stream = Path("out.txt").open("a", encoding="utf-8")  # noqa: SIM115
    time.stream.write(word)


def read_and_change(name):
    text = Path(name).read_text(encoding="utf-8")
    os.truncate(name, 2)
    return os.getpid(), text
