"""Compares the processor time of programs of several shapes on pymw.Executor and on loky.

python -m benchmarks.program_shapes
python -m benchmarks.program_shapes modules iterations --repeat 5

Each program runs in a new process with two workers, and the times include those of the workers. The *start*
lasts from creating the executor until both workers have called the function; the *work* is all the rest. The
least of all repetitions counts.
"""

import argparse
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import NamedTuple

MODULES = 300

START = """
import sys, time, psutil

def processor_time():
    workers = psutil.Process().children(recursive=True)
    return time.process_time() + sum(sum(worker.cpu_times()[:2]) for worker in workers)

def measure(first_call, work):
    if sys.argv[1] == "pymw":
        from pymw import Executor
    else:
        from loky import ProcessPoolExecutor as Executor
    created = processor_time()
    with Executor(2) as executor:
        for future in [executor.submit(time.sleep, 0.5) for _ in range(2)]:
            future.result()
        for future in [executor.submit(*first_call) for _ in range(20)]:
            future.result()
        started = processor_time()
        work(executor)
        print(started - created, processor_time() - started)

def submit_all(executor, function, arguments):
    for future in [executor.submit(function, *args) for args in arguments]:
        future.result()
"""

# Each defines `work(executor)`, and FIRST: a function and its arguments.
PROGRAMS = {
    # 1,000 calls of `submit`, with a function that reaches nothing.
    "empty": """
def task(x):
    return x
FIRST = task, 0
def work(executor):
    submit_all(executor, task, zip(range(1000)))
""",
    # The same, in a project of many modules that import each other.
    "modules": """
from project import module0
FIRST = module0.function0, 0
def work(executor):
    submit_all(executor, module0.function0, zip(range(1000)))
""",
    # 200 maps of 32 small arrays, as emcee makes them.
    "iterations": """
import numpy
DATA = numpy.linspace(0, 1, 100)
def likelihood(position, data):
    return -((data - position[0]) ** 2).sum()
class Wrapper:
    def __init__(self, function, *args):
        self.function, self.args = function, args
    def __call__(self, position):
        return self.function(position, *self.args)
FIRST = Wrapper(likelihood, DATA), numpy.zeros(3)
def work(executor):
    for step in range(200):
        list(executor.map(FIRST[0], list(numpy.full((32, 3), float(step)))))
""",
    # 200 maps of 32 instances of the program's classes, as DEAP makes them.
    "generations": """
import functools
class Fitness:
    weights = (1.0,)
class Individual(list):
    def __init__(self, genes):
        super().__init__(genes)
        self.fitness = Fitness()
def evaluate(individual):
    return (sum(individual),)
FIRST = functools.partial(evaluate), Individual([0])
def work(executor):
    for step in range(200):
        list(executor.map(FIRST[0], [Individual([step] * 20) for _ in range(32)]))
""",
    # 200 maps of 32 numbers in that project.
    "modules-maps": """
from project import module0
FIRST = module0.function0, 0
def work(executor):
    for step in range(200):
        list(executor.map(module0.function0, range(32)))
""",
    # 900 calls of `submit`, each with another pair out of 30 classes.
    "pairs": """
import itertools
for number in range(30):
    exec(f"class Shape{number}:\\n    def size(self): return {number}")
SHAPES = [globals()[f"Shape{number}"]() for number in range(30)]
def task(first, second):
    return first.size() + second.size()
FIRST = task, SHAPES[0], SHAPES[0]
def work(executor):
    submit_all(executor, task, itertools.product(SHAPES, SHAPES))
""",
}


def write_project(folder: Path) -> None:
    """Write a package whose modules each have ten functions, a class and a few constants."""
    folder.mkdir()
    (folder / "__init__.py").touch()
    for number in range(MODULES):
        children = [child for child in (2 * number + 1, 2 * number + 2) if child < MODULES]
        lines = ["import math", *(f"from project import module{child}" for child in children)]
        lines += ["SCALE = 2", "NAMES = ('a', 'b')", "OPTIONS = {'size': 1}"]
        lines += [f"def function{index}(x, y=1):\n    return x * SCALE + y" for index in range(10)]
        lines += ["class Model:\n    size = 1\n    def run(self):\n        return self.size"]
        (folder / f"module{number}.py").write_text("\n".join(lines) + "\n", encoding="utf-8")


class Times(NamedTuple):
    """Seconds of processor time."""

    start: float
    work: float


def times_of(script: Path, executor: str) -> Times:
    """Run a program, and return the times that it reports."""
    command = [sys.executable, script.name, executor]
    output = subprocess.run(command, cwd=script.parent, stdout=subprocess.PIPE, check=True).stdout
    return Times(*map(float, output.split()))


def least(repetitions: list[Times]) -> Times:
    """Return the shortest start and the shortest work."""
    return Times(min(times.start for times in repetitions), min(times.work for times in repetitions))


def main() -> None:
    """Measure, and print a line for each program."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("programs", nargs="*", default=list(PROGRAMS), help=", ".join(PROGRAMS))
    parser.add_argument("--repeat", type=int, default=1)
    given = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="pymw-shapes-") as folder:
        write_project(Path(folder, "project"))
        for name in given.programs:
            script = Path(folder, "program.py")
            end = 'if __name__ == "__main__":\n    measure(FIRST, work)\n'
            script.write_text(START + PROGRAMS[name] + end, encoding="utf-8")
            pymw_times, loky_times = [], []
            for _ in range(given.repeat):  # in turns, so that both meet the same load
                pymw_times.append(times_of(script, "pymw"))
                loky_times.append(times_of(script, "loky"))
            ours, theirs = least(pymw_times), least(loky_times)
            print(
                f"{name:12} work: pymw {ours.work:5.2f} s, loky {theirs.work:5.2f} s, "
                f"ratio {ours.work / theirs.work:4.2f}   "
                f"start: pymw {ours.start:4.2f} s, loky {theirs.start:4.2f} s",
                flush=True,
            )


if __name__ == "__main__":
    main()
