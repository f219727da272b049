"""Programs of a scientist on Windows: each function is one, for a CPython for Windows."""

import multiprocessing
import os
import subprocess
import sys
import time
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path

import pymw
from pymw.interfaces.executor import ExecutorInterface
from pymw.interfaces.generic import GenericInterface


def add(a, b):  # type: ignore[no-untyped-def]
    """Say something, and add."""
    print("größer λ")
    return a + b


def interfaces() -> None:
    """Each interface that needs no project runs a task, and brings what it has printed."""
    with ProcessPoolExecutor(2) as pool:
        masters = {
            "multicore": pymw.Master(run="прогон"),
            "generic": pymw.Master(GenericInterface(2)),
            "executor": pymw.Master(ExecutorInterface(pool)),
        }
        for name, master in masters.items():
            with master:
                future = master.submit(add, 1, 2)
                print(name, future.result(), ascii(future.stdout.strip()))


def endings() -> None:
    """Tasks end in each way, and the program ends though a task still runs."""
    with pymw.Master("multicore", 2) as master:
        print(len(master.submit(bytes, 3_000_000).result()), sum(master.map(abs, range(1000))))
        print(type(master.submit(os._exit, 3).exception()).__name__)
        print(type(master.options(timeout=0.5).submit(time.sleep, 100).exception()).__name__)
    pymw.Master("multicore", 2).submit(time.sleep, 100)


def begin(shared, queue):  # type: ignore[no-untyped-def]
    """Keep what the processes share."""
    globals().update(total=shared, told=queue)


def count(number):  # type: ignore[no-untyped-def]
    """Add to the shared value."""
    with globals()["total"].get_lock():
        globals()["total"].value += number


def start_child():  # type: ignore[no-untyped-def]
    """Start a program that runs for long, and tell its process id."""
    child = subprocess.Popen([sys.executable, "-c", "import time; time.sleep(1000)"])
    globals()["told"].put(child.pid)
    child.wait()


def executor() -> None:
    """Workers inherit a value and a queue, survive a crash, and take their programs along when killed."""
    import _winapi

    total, queue = multiprocessing.Value("i", 0), multiprocessing.Queue()
    with pymw.Executor(2, initializer=begin, initargs=(total, queue)) as pool:
        list(pool.map(count, range(100)))
        print(total.value, type(pool.submit(os._exit, 3).exception()).__name__)
        pool.submit(start_child)
        child = _winapi.OpenProcess(_winapi.SYNCHRONIZE, False, queue.get(timeout=150))
        pool.kill_workers()
    print(_winapi.WaitForSingleObject(child, 60_000) == _winapi.WAIT_OBJECT_0)


def boinc(folder: str, url: str) -> None:
    """A project's owner serves it, and submits by its folder and by its URL.

    The server ends when the volunteers have gone, of which the file `gone` tells.
    """
    os.environ["PYMW_ACCOUNT_KEY"] = Path(folder, "keys", "owner_key").read_text(encoding="ascii")
    command = [sys.executable, "-m", "pymw.project", "serve", folder]
    with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as server:
        assert server.stderr is not None
        while "startup complete" not in server.stderr.readline():
            assert server.poll() is None
        for project in (folder, url):
            with pymw.Master("boinc", project=project) as master:
                print(list(master.map(add, range(3), range(3))))
        Path("done").touch()
        while not Path("gone").exists():
            time.sleep(0.1)
        server.kill()


if __name__ == "__main__":
    globals()[sys.argv[1]](*sys.argv[2:])
