"""Programs of a scientist on Windows: each function is one, for a CPython for Windows."""

import collections
import functools
import multiprocessing
import os
import shutil
import subprocess
import sys
import time
from collections.abc import Callable
from concurrent.futures import BrokenExecutor, ProcessPoolExecutor
from pathlib import Path

import pymw
from pymw.interfaces.boinc import BOINCInterface
from pymw.interfaces.executor import ExecutorInterface
from pymw.interfaces.generic import GenericInterface

RUN = "\\\\server\\share\\прогон"


def add(a, b):  # type: ignore[no-untyped-def]
    """Say something, and add."""
    print("größer λ")
    return a + b


def interfaces() -> None:
    """Each interface that needs no project runs a task, and brings what it has printed."""
    with ProcessPoolExecutor(2) as pool:
        masters = {
            "multicore": pymw.Master(run=RUN),
            "generic": pymw.Master(GenericInterface(2)),
            "executor": pymw.Master(ExecutorInterface(pool)),
        }
        for name, master in masters.items():
            with master:
                future = master.submit(add, 1, 2)
                print(name, future.result(), ascii(future.stdout.strip()))


def look(folder: Path) -> list[bool]:
    """Ask for a folder and its file."""
    return [os.path.isdir(folder), os.path.isfile(folder / "a.txt")]  # noqa: PTH112, PTH113


def files() -> None:
    """A task finds a folder by the program's absolute path, which its computer lacks."""
    folder = Path("sent").resolve()
    folder.mkdir()
    (folder / "a.txt").touch()
    with pymw.Master("generic", 1, files=[folder]) as master:
        many = master.for_many_calls()  # which reads the files once
        many.submit(look, folder).result()
        shutil.rmtree(folder)
        print(many.submit(look, folder).result())


def endings() -> None:
    """Tasks end in each way, and the program ends though a task still runs."""
    with pymw.Master("multicore", 2) as master:
        print(len(master.submit(bytes, 3_000_000).result()), sum(master.map(abs, range(1000))))
        print(type(master.submit(os._exit, 3).exception()).__name__)
        print(type(master.options(timeout=0.5).submit(time.sleep, 100).exception()).__name__)
        print(child_ends("cancelled", master.submit(start_child, "cancelled").cancel))
    pymw.Master("multicore", 2).submit(time.sleep, 100)


def begin(shared, queue):  # type: ignore[no-untyped-def]
    """Keep what the processes share."""
    globals().update(total=shared)
    queue.put("begun")


def count(number):  # type: ignore[no-untyped-def]
    """Add to the shared value."""
    with globals()["total"].get_lock():
        globals()["total"].value += number


def start_child(file):  # type: ignore[no-untyped-def]
    """Start a program that runs for long, and write its process id into a file."""
    child = subprocess.Popen([sys.executable, "-c", "import time; time.sleep(1000)"])
    Path("new").write_text(str(child.pid))
    Path("new").rename(file)
    child.wait()


def child_ends(file: str, action: Callable[[], object]) -> bool:
    """Return whether the program of `start_child` ends after an action."""
    import _winapi

    wait_for(file)
    child = _winapi.OpenProcess(_winapi.SYNCHRONIZE, False, int(Path(file).read_text()))
    action()
    return bool(_winapi.WaitForSingleObject(child, 60_000) == _winapi.WAIT_OBJECT_0)


def wait_for(file: str) -> None:
    while not Path(file).exists():
        time.sleep(0.1)


def executor() -> None:
    """An Executor does what tests/master/test_executor.py asks of it, as far as Windows could differ."""
    total, queue = multiprocessing.Value("i", 0), multiprocessing.Queue()
    with pymw.Executor(2, initializer=begin, initargs=(total, queue)) as pool:
        list(pool.map(count, range(100)))
        print("shared:", total.value, queue.get(timeout=100))
        print("raised:", type(pool.submit(int, "x").exception()).__name__)
        print("died:", type(pool.submit(os._exit, 3).exception()).__name__)
        pool.submit(start_child, "killed")
        print("child ended:", child_ends("killed", pool.kill_workers))
    with pymw.Executor(1, max_tasks_per_child=2) as pool:
        print("processes:", len({pool.submit(os.getpid).result() for _ in range(3)}))
    with pymw.Executor(1, initializer=int, initargs=("x",)) as pool:
        print("broken:", isinstance(pool.submit(abs, 1).exception(), BrokenExecutor))
    pymw.Executor(1).submit(print, "the end waits")


class Slow(complex):
    """Takes long to compare, so that calls share a comparison however busy the computer is."""

    def __reduce_ex__(self, protocol):  # type: ignore[no-untyped-def]
        vars(sys)["comparisons"] = vars(sys).get("comparisons", 0) + 1
        time.sleep(0.05)
        return Slow, ()


LINKS = collections.defaultdict(list, {n: [Slow()] if n == 0 else [n] for n in range(1000)})


def follow(n, kind):  # type: ignore[no-untyped-def]
    """Change a large variable in one call. Return its size, and whether calls have shared a comparison."""
    # One for each call that has begun, also if it is dropped. A stall may keep any two calls from sharing.
    counts = vars(sys).setdefault(f"counts with {kind}", [])
    counts.append(vars(sys)["comparisons"])
    size, end = len(LINKS), time.time() + 1.1
    if n == 0 and kind == "file":
        vars(sys)["log"] = Path("log").open("w")  # noqa: SIM115
    if n == 10:
        LINKS[-1]
    while n == 12 and kind == "long" and time.time() < end:
        pass
    if n == 13 and kind == "file":
        vars(sys).pop("log").close()
    return size, len(counts) > len(set(counts))


def repeated() -> None:
    """Print for each kind of calls their sizes, and whether some of them have shared a comparison."""
    for interface in ("multicore", "generic"):
        with pymw.Master(interface, max_workers=1, progress=False, outputs=False) as master:
            for kind in ("short", "long", "file"):
                pairs = list(master.map(functools.partial(follow, kind=kind), range(14), chunksize=14))
                print(interface, kind, {size for size, _ in pairs}, pairs[-1][1])


def compress() -> None:
    """Pack and read a payload that is large enough for several of the compressor's threads."""
    import pymw_platforms
    from pymw_packager import payload
    from pymw_packager.progress import Progress

    content = b"payload " * (payload.JOB_SIZE // 3)
    Path("tree").mkdir()
    Path("tree", "file").write_bytes(content)
    packed = payload.pack(Path("tree"), "packed", Path(), pymw_platforms.load("windows_intelx86"), Progress())
    print([file is not None and file.read() == content for _, file in payload.read(packed.path)])


def boinc(folder: str, url: str) -> None:
    """A project's owner serves it, and submits by its folder and by its URL.

    The test writes the files `built`, when there is an app version, and `gone`, when volunteers have left.
    """
    os.environ["PYMW_ACCOUNT_KEY"] = Path(folder, "keys", "owner_key").read_text(encoding="ascii")
    os.environ["CONDA_CHANNEL_ALIAS"] = Path("mirror").absolute().as_uri()
    os.environ["PIP_NO_INDEX"] = "1"
    command = [sys.executable, "-m", "pymw.project", "serve", folder]
    with Path("server.log").open("wb") as log, subprocess.Popen(command, stdout=log, stderr=log) as server:
        try:
            wait_for("built")
            by_url = BOINCInterface(url, key=Path(folder, "keys", "task.pem"))
            for master in (pymw.Master("boinc", project=folder), pymw.Master(by_url)):
                with master:
                    print(list(master.map(add, range(3), range(3))))
            Path("done").touch()
            wait_for("gone")
        finally:
            server.kill()


if __name__ == "__main__":
    globals()[sys.argv[1]](*sys.argv[2:])
