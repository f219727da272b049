"""Writes a program from the work of its calls, and the way in which it makes them.

Each program has only what a user would write, because PyMW's cost depends on what a script contains.
"""

import textwrap
from typing import NamedTuple

from benchmarks.ordinary.places import PROCESSORS


class Work(NamedTuple):
    """What the calls do.

    Attributes:
        source: Defines the function `work`.
        argument: An expression for the argument of call number `n`.
        check: An expression that is true if `values` are right.
        before: A shell command that makes the files for `{calls}` calls.
    """

    source: str
    argument: str = "n"
    check: str = "values == list(map(work, arguments))"
    before: str = ""


class Way(NamedTuple):
    """How a program makes its calls.

    Attributes:
        name: For the table.
        body: Sets `values` to those of `work` for all `arguments`.
        launcher: The command that runs a script.
    """

    name: str
    imports: str
    body: str
    launcher: str = "python"


def source(work: Work, way: Way, calls: int) -> str:
    """Return the text of a program."""
    steps = [f"arguments = [{work.argument} for n in range({calls})]", way.body, f"assert {work.check}"]
    main = textwrap.indent("\n".join(steps), "    ")
    return f'{way.imports}\n{work.source}\nif __name__ == "__main__":\n{main}\n'


SQUARES = Work("def work(x):\n    return x * x")
DICTS = Work(
    'def work(row):\n    return {"name": row["name"], "area": row["width"] * row["height"]}',
    '{"name": f"plot {n}", "width": n, "height": n / 7}',
)
INSTANCES = Work(
    """from dataclasses import dataclass
@dataclass
class Individual:
    genes: list
def work(individual):
    return sum(individual.genes)""",
    "Individual([n] * 20)",
)
ARRAYS = Work("import numpy\ndef work(x):\n    return float(x.sum())", "numpy.full(20, n)")
READING = Work(
    "def work(path):\n    with open(path) as file:\n        return int(file.read())",
    'f"{n}.txt"',
    "values == list(range(len(arguments)))",
    "for n in $(seq 0 {calls}); do echo $n > $n.txt; done",
)
WRITING = Work(
    'import os\ndef work(n):\n    with open(f"{n}.txt", "w") as file:\n        return file.write(str(n))',
    check='values == [os.path.getsize(f"{n}.txt") for n in arguments]',
)
# A project of 300 modules that import each other, each with ten functions.
MODULES = Work(
    "import part1\ndef work(x):\n    return part1.function1(x)",
    before="""for n in $(seq 300); do
    for child in $((2 * n)) $((2 * n + 1)); do [ $child -gt 300 ] || echo "import part$child"; done >part$n.py
    printf 'SCALE = 2\\nOPTIONS = dict(size=1)\\n' >>part$n.py
    printf 'def function%s(x):\\n    return x * SCALE\\n' $(seq 10) >>part$n.py
done; python -m compileall -q .""",
)

MAP = "values = list(pool.map(work, arguments))"
UNORDERED = "values = sorted(pool.imap_unordered(work, arguments))"
SUBMITS = "futures = [pool.submit(work, x) for x in arguments]\nvalues = [each.result() for each in futures]"
APPLIES = "calls = [pool.apply_async(work, (x,)) for x in arguments]\nvalues = [each.get() for each in calls]"
# Maps of 32 calls, one after the other, as emcee and DEAP make them.
ROUNDS = "values = [v for n in range(0, len(arguments), 32) for v in pool.map(work, arguments[n : n + 32])]"
_PARALLEL = "values = joblib.Parallel()(joblib.delayed(work)(x) for x in arguments)"


def _within(context: str, body: str) -> str:
    return f"with {context} as pool:\n{textwrap.indent(body, '    ')}"


def ours(context: str, body: str) -> Way:
    """Return the way of a program that uses `pymw.CONTEXT` as its pool."""
    return Way("PyMW", "import pymw", _within(f"pymw.{context}", body))


# Both standard pools spawn their processes, as PyMW does, and as they do by default on Windows and macOS.
def spawned_pool(body: str) -> Way:
    """Return the way of a program that uses multiprocessing.Pool."""
    context = f'multiprocessing.get_context("spawn").Pool({PROCESSORS})'
    return Way("a spawned `Pool`", "import multiprocessing", _within(context, body))


def spawned_executor(body: str) -> Way:
    """Return the way of a program that uses ProcessPoolExecutor."""
    context = f'concurrent.futures.ProcessPoolExecutor({PROCESSORS}, multiprocessing.get_context("spawn"))'
    return Way("`ProcessPoolExecutor`", "import concurrent.futures, multiprocessing", _within(context, body))


def through_joblib(backend: str) -> Way:
    """Return the way of a program that uses a backend of joblib."""
    imports = "import joblib, pymw" if backend == "pymw" else "import joblib"
    context = f'joblib.parallel_config("{backend}", n_jobs={PROCESSORS})'
    return Way(f"joblib with {backend}", imports, _within(context, _PARALLEL))


SUBMIT_TASK = Way(
    "PyMW",
    "from pymw import *",
    f"""master = pymw.PyMW_Master(interface=interfaces.multicore.MulticoreInterface({PROCESSORS}))
tasks = [master.submit_task(work, input_data=(x,)) for x in arguments]
values = [master.get_result(task)[1] for task in tasks]""",
)
MEMORY = Way(
    "`joblib.Memory`",
    "import joblib",
    f"""cached = joblib.Memory("cache", verbose=0).cache(work)
values = joblib.Parallel({PROCESSORS})(joblib.delayed(cached)(x) for x in arguments)""",
)
READING_MEMORY = Way(
    "reading `joblib.Memory`",
    "import joblib",
    'values = list(map(joblib.Memory("cache", verbose=0).cache(work), arguments))',
)
_TABLE = 'table = pandas.DataFrame({"x": arguments, "value": values})'
TABLE_OF_MEMORY = READING_MEMORY._replace(
    imports="import joblib, pandas", body=f"{READING_MEMORY.body}\n{_TABLE}"
)
DASK = Way(
    "Dask's `LocalCluster`",
    "import distributed",
    _within(
        f'distributed.Client(n_workers={PROCESSORS}, threads_per_worker=1, dashboard_address="127.0.0.1:0")',
        "values = pool.gather(pool.map(work, arguments))",
    ),
)
MPI_LAUNCHER = f"mpiexec --allow-run-as-root --oversubscribe -n {PROCESSORS + 1} python -m mpi4py.futures"
MPI_POOL = Way(
    "`MPIPoolExecutor`",
    "import mpi4py.futures",
    _within("mpi4py.futures.MPIPoolExecutor()", MAP),
    MPI_LAUNCHER,
)
