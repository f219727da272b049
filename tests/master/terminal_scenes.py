"""Programs that use their terminal while a map runs: `terminal_scenes.py SCENE on|off INTERFACE`.

The first call waits for the file `go`, so that a test can see the display first, and the loop's end for
`end`. The values go into `values`.
"""

import logging
import random
import sys
import threading
import time
from pathlib import Path

import pymw
from pymw.system import thread_warnings

CALLS = 6


def wait_for_file(path):
    while not path.exists():
        time.sleep(0.05)


def work(number, go):
    wait_for_file(go)
    time.sleep(0.25)  # long enough for the bar to come back
    print("square of", number)
    return number * number


def values_of(master):
    yield from master.map(work, range(CALLS), [Path("go").resolve()] * CALLS)
    wait_for_file(Path("end"))


def three_lines(value):
    return f"value {value}\n  a\n  b"


def printing(master):
    for value in values_of(master):
        print("got", end=" ", flush=True)
        time.sleep(0.05)  # the task's line arrives while ours is unfinished
        print(three_lines(value))
        sys.stdout.buffer.write(b"bytes\n  c\n")
        sys.stdout.buffer.flush()
        yield value


def with_rich(master):
    from rich.console import Console
    from rich.progress import Progress, TextColumn

    with Progress(TextColumn("mine {task.completed}"), console=Console(stderr=True)) as bars:
        first, second = bars.add_task("first"), bars.add_task("second")
        for value in values_of(master):
            print(three_lines(value))
            bars.advance(first)
            bars.advance(second, 2)
            yield value


def with_tqdm(master):
    from tqdm import tqdm

    for value in tqdm(values_of(master), total=CALLS, mininterval=0, bar_format="mine {n}/{total}"):
        tqdm.write(three_lines(value))
        yield value


def with_logging(master):
    logging.basicConfig(format="%(levelname)s %(message)s")
    for value in values_of(master):
        thread = threading.Thread(target=logging.warning, args=(three_lines(value),))
        thread.start()
        thread.join()
        yield value


def with_input(master):
    for value in values_of(master):
        if value in (1, 9):
            print("thanks for", input(f"choose for {value}:\n1) a\n2) b\nanswer {value}? "))
        yield value


def with_replaced_write(master):
    """As IPython does during each cell."""
    for stream in (sys.stdout, sys.stderr):
        stream.write = lambda text, write=stream.write: write(text)
    yield from printing(master)


def into_pipe(master):
    for value in values_of(master):
        print(three_lines(value), flush=True)
        yield value


def draw(go):
    """Cause a warning in the thread that collects values: the program has seeded this generator."""
    wait_for_file(go)
    time.sleep(0.25)
    return random.random()


def silent(master):
    future = master.submit(draw, Path("go").resolve())
    future.add_done_callback(lambda _: logging.getLogger("pymw").warning("from one of our threads"))
    Path("submitted").touch()
    yield from values_of(master)


def square(number, options, go):
    wait_for_file(go)
    go.with_name(f"called-{number}").touch()
    return number * number


def changing(master):
    """Cause warnings in this thread, and in the one that submits a map's later calls."""
    logging.getLogger("pymw").warning("in the program's thread")
    thread_warnings.warn("careful")
    options = []
    values = master.map(square, range(CALLS), [options] * CALLS, [Path("go").resolve()] * CALLS)
    options.append("changed")
    Path("submitted").touch()
    wait_for_file(Path(f"called-{CALLS - 1}"))  # a thread that reads values may submit, too
    yield from values


if __name__ == "__main__":
    scene, display, interface = sys.argv[1:]
    random.seed(1)
    with pymw.Master(interface, max_workers=1, progress=None if display == "on" else False) as opened:
        values = list(globals()[scene](opened))
    Path("values.part").write_text(repr(values), encoding="utf-8")
    Path("values.part").rename("values")
    print("the next random number is", random.random())  # a display that imported rich would change it
