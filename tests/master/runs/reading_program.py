"""A program whose calls read their inputs in many ways. It is copied into a folder, and started there.

    python reading_program.py ROAD [PROJECT]

It prints each call's value with a token, which differs each time that the call is computed.
"""

import concurrent.futures
import configparser
import dataclasses
import functools
import glob
import io
import json
import logging
import os
import runpy
import subprocess
import sys
import threading
import warnings
from contextlib import closing
from pathlib import Path

import pymw

import reading_module  # isort: skip  it is beside the copy

MODEL = None
TABLES = {}
count = 0


def text(path):
    return Path(path).read_text()


def unseen(path):
    with io.FileIO(path) as file:  # like compiled code
        return file.read().decode()


@functools.cache
def cached(name):
    return text(name)


def remembering(function):
    values = {}

    def remembered(name):
        if name not in values:
            values[name] = function(name)
        return values[name]

    return remembered


@remembering
def decorated(name):
    return text(name)


class Loader:
    table = None

    @classmethod
    def get(cls):
        if cls.table is None:
            cls.table = text("class.txt")
        return cls.table


@dataclasses.dataclass
class Settings:
    mesh: str
    log: str = "program.log"


def own_file(number):
    with open(f"own/{number}.txt") as file:  # noqa: PTH123
        return file.read()


def in_branch(number):
    return text("branch.txt") if number == 1 else ""


def with_counter(number):
    global count  # noqa: PLW0603
    count += 1
    return text(f"counted/{number}.txt")


def with_cache(number):
    return cached("cached.txt")


def with_decorator(number):
    return decorated("decorated.txt")


def with_class(number):
    return Loader.get()


def with_dictionary(number):
    for name in ["first", "second"][: number + 1]:
        if name not in TABLES:
            TABLES[name] = text(f"{name}.txt")
    return TABLES["first"]


def with_model(number):
    global MODEL  # noqa: PLW0603
    sample = text(f"samples/{number}.txt")
    if MODEL is None:
        MODEL = text("model.txt")
    return sample


def with_module_cache(number):
    return reading_module.table()


def with_late_import(number):
    import reading_late

    return reading_late.TABLE


def with_default(number):
    return Path("override.txt").exists()


def with_caught_error(number):
    parser = configparser.ConfigParser()
    parser.read("local.ini")
    return parser.sections()


def with_size(number):
    return Path("sized.txt").stat().st_size


def with_listing(number):
    return sorted(os.listdir("listed"))  # noqa: PTH208


def with_glob(number):
    return sorted(glob.glob("globbed/*.csv"))  # noqa: PTH207


def with_tree(number):
    return sorted(map(str, Path("tree").rglob("*.csv")))


def with_log(number):
    if not Path("shared.log").exists():
        Path("shared.log").write_text("number\n")
    with Path("shared.log").open("a") as log:
        log.write(f"{number}\n")
    logging.getLogger("calls").warning("%d", number)
    warnings.warn("Python reads the script for this", stacklevel=1)
    return number


def with_results(number):
    Path("results").mkdir(exist_ok=True)
    if f"{number}.json" not in os.listdir("results"):  # noqa: PTH208
        Path(f"results/{number}.json").write_text(os.urandom(4).hex())
    return number


def beside_inputs(number):
    Path(f"mixed/{number}.out").write_text(os.urandom(4).hex())
    return sorted(path.name for path in Path("mixed").iterdir() if path.suffix == ".csv")


def with_update(number):
    Path("updated.txt").write_text(text("updated.txt") + "+")
    return number


def with_solver(number):
    subprocess.run(f"sleep 0.02; echo {number} > solver.out", shell=True, check=True)
    return text("solver.out")


def with_mark(number):
    if f"{number}.done" not in os.listdir("marks"):  # noqa: PTH208
        Path(f"marks/{number}.done").touch()
    return number


def with_database(number):
    import sqlite3  # a worker's process has not imported it yet

    with closing(sqlite3.connect("lab.db")) as database:
        return database.execute("SELECT * FROM rates").fetchall()


def with_script(number):
    return runpy.run_path("steps/step.py")["RATE"]


def in_thread(number):
    values = []
    thread = threading.Thread(target=lambda: values.append(text("threaded.txt")))
    thread.start()
    thread.join()
    return values


def with_system(number):
    return bool(text("/proc/uptime") and text("../temporary/temporary.txt"))


def with_variable(number):
    return os.environ.get("STEPS"), os.getenv("SLURM_JOB_ID") and os.getenv("USER") and None


def with_copied_variables(number):
    return bool(dict(os.environ) and os.environ.copy())


def with_settings(settings):
    return unseen(settings.mesh)


def with_bound_path(path, number):
    return unseen(path)


def with_output_path(path):
    with io.FileIO(path, "a") as file:
        return file.write(b"+")


def with_token(function, *args):
    return function(*args), os.urandom(8).hex()


def token_of(function):
    def call(*args):
        return function(*args), os.urandom(8).hex()

    return call


OF_NUMBERS = [
    *(own_file, in_branch, with_counter, with_cache, with_decorator, with_class, with_dictionary, with_model),
    *(with_module_cache, with_late_import, with_default, with_caught_error, with_size, with_listing),
    *(with_glob, with_tree, with_log, with_results, beside_inputs, with_update, with_solver, with_database),
    *(with_script, in_thread, with_system, with_variable, with_copied_variables, with_mark),
]
CALLS = {function.__name__: (token_of(function), range(3)) for function in OF_NUMBERS} | {
    "by_argument": (token_of(unseen), ["named/0.txt", Path("named/1.txt"), "named/2.txt"]),
    "with_settings": (token_of(with_settings), [Settings("mesh.txt")]),
    "with_bound_path": (functools.partial(with_token, with_bound_path, "bound.txt"), range(3)),
    "with_output_path": (token_of(with_output_path), ["output.txt"] * 3),
}


def master_of(road):
    if road == "threads":
        return pymw.Master(concurrent.futures.ThreadPoolExecutor(1), run="reads")
    if road == "executor":
        return pymw.Master(concurrent.futures.ProcessPoolExecutor(1), run="reads")
    if road == "shared_disk":
        return pymw.Master("generic", max_workers=1, run="reads", shared_disk=True)
    return pymw.Master(1, run="reads")


def values_on(road, names):
    calls = {name: CALLS[name] for name in names or CALLS}
    if road == "pool":
        with pymw.Pool(1, run="reads") as pool:
            return {name: pool.map(*calls[name], chunksize=1) for name in calls}
    if road == "joblib":
        import joblib

        with joblib.parallel_config("pymw", run="reads"), joblib.Parallel(2, batch_size=1) as parallel:
            return {name: parallel(map(joblib.delayed(call), items)) for name, (call, items) in calls.items()}
    with master_of(road) as master:
        chunksize = 2 if road == "chunks" else None
        return {name: list(master.map(*calls[name], chunksize=chunksize)) for name in calls}


if __name__ == "__main__":
    with Path(Settings.log).open("a", buffering=1) as log:
        if sys.platform == "linux":  # elsewhere, a growing log in the settings repeats the calls
            log.write("started\n")
        print(json.dumps(values_on(sys.argv[1], sys.argv[2:])))
