"""The rows of the benchmark: a feature, its peer, and its sizes with their goals."""

import random
import re
from collections.abc import Callable, Iterator
from functools import partial
from typing import NamedTuple

from benchmarks.compare.catalogue import ROOT
from benchmarks.features import programs
from benchmarks.features.programs import MAP, SQUARES, SUBMITS, Way, Work, ours, spawned_pool
from benchmarks.ordinary.places import PROCESSORS

MODELS = ROOT / "build" / "libraries" / "models"  # `scripts/libraries models` makes it


class Side(NamedTuple):
    """What PyMW or the peer does in a row. Its shell commands run in a new directory.

    Attributes:
        command: Is measured, and fails if a value is wrong.
        files: The texts of the files that the directory begins with.
        before: Runs first, and is not measured.
        has_project: Whether $PROJECT names a project with a ready client. Their processor time counts, too.
    """

    name: str
    command: str
    files: dict[str, str]
    before: str = ""
    has_project: bool = False


Sides = tuple[Side, Side]  # PyMW's, and the peer's


class Feature(NamedTuple):
    """A row for each of some sizes.

    Attributes:
        sides: Returns what to measure for a number of calls.
        goals: The ratio that PyMW should reach, or None, for each number of calls.
        needs: A program that a developer's computer may lack.
    """

    name: str
    sides: Callable[[int], Sides]
    goals: dict[int, float | None]
    needs: str = "sh"


class WallTime(NamedTuple):
    """A row of wall time, which another benchmark measures. It is the first row of that one's table.

    Attributes:
        command: The module in benchmarks/, and its arguments.
    """

    name: str
    command: str
    goal: str


def _side(work: Work, way: Way, calls: int) -> Side:
    files = {"program.py": programs.source(work, way, calls)}
    before = work.before.format(calls=calls)
    return Side(way.name, f"{way.launcher} program.py", files, before, "PROJECT" in way.body)


def _calls(work: Work, way: Way, peer: Way) -> Callable[[int], Sides]:
    """Return the sides of a feature that makes calls."""
    return lambda calls: (_side(work, way, calls), _side(work, peer, calls))


_MASTER, _POOL, _EXECUTOR = (f"{name}({PROCESSORS})" for name in ("Master", "Pool", "Executor"))
_IN_RUN = ours(f'Master({PROCESSORS}, run="sweep")', MAP)


def _on_own_cores() -> Iterator[Feature]:
    for name, work, goals in (
        ("map", SQUARES, {20: 2, 200_000: 2}),
        ("map-dicts", programs.DICTS, {100_000: 2}),
        ("map-instances", programs.INSTANCES, {50_000: None}),
        ("map-arrays", programs.ARRAYS, {20: None, 50_000: None}),
        ("map-reading", programs.READING, {5000: 1.5}),
        ("map-writing", programs.WRITING, {5000: 1.5}),
        ("map-modules", programs.MODULES, {1000: None}),
    ):
        yield Feature(name, _calls(work, ours(_MASTER, MAP), spawned_pool(MAP)), goals)
    for name, work, body, goals in (
        ("pool-map", SQUARES, MAP, {20: 2, 200_000: 2}),
        ("pool-unordered", SQUARES, programs.UNORDERED, {20: None, 50_000: 1}),
        ("pool-apply", SQUARES, programs.APPLIES, {20_000: None}),
        ("pool-rounds", programs.ARRAYS, programs.ROUNDS, {6400: None}),
        ("pool-rounds-modules", programs.MODULES, programs.ROUNDS, {6400: None}),
    ):
        yield Feature(name, _calls(work, ours(_POOL, body), spawned_pool(body)), goals)
    for name, context, body, goals in (
        ("submit", _MASTER, SUBMITS, {20: None, 20_000: 1}),
        ("executor-submit", _EXECUTOR, SUBMITS, {20_000: 1}),
        ("executor-map", _EXECUTOR, MAP, {20: None, 20_000: 1}),
    ):
        yield Feature(name, _calls(SQUARES, ours(context, body), programs.spawned_executor(body)), goals)
    original = _calls(SQUARES, programs.SUBMIT_TASK, programs.spawned_executor(SUBMITS))
    yield Feature("submit-task", original, {20: None, 3000: 1.5})
    joblib = _calls(SQUARES, programs.through_joblib("pymw"), programs.through_joblib("loky"))
    yield Feature("joblib", joblib, {20: None, 50_000: 1})
    yield Feature("model", _model, {200: 1.5}, str(MODELS / "bin" / "hf"))


def _model(calls: int) -> Sides:
    """Return the example with a pretrained model, after its guide's first steps."""
    example = (ROOT / "examples" / "embed_texts.py").read_text(encoding="utf-8")
    guide = (ROOT / "docs" / "scientists" / "guide-model.md").read_text(encoding="utf-8")
    texts = [" ".join(random.Random(number).choices(guide.split(), k=60)) for number in range(calls)]
    files = {f"texts/{number}.txt": text for number, text in enumerate(texts)}
    download = re.findall(r"(?m)^hf .*", guide)[0]
    before = f"{MODELS}/bin/{download} && {MODELS}/bin/python -c 'import program'"  # compiles the libraries
    command = f"ORT_INTRA_OP_NUM_THREADS=1 {MODELS}/bin/python program.py"
    with_pymw = example.replace('Master("multicore",', f"Master({PROCESSORS},")
    in_pool = re.sub(r"pymw\.Master\(.*\)", f"multiprocessing.Pool({PROCESSORS})", example)
    in_pool = in_pool.replace("import pymw", "import multiprocessing")
    return (
        Side("PyMW", command, {**files, "program.py": with_pymw}, before),
        Side("a forked `Pool`", command, {**files, "program.py": in_pool}, before),
    )


def _on_other_interfaces() -> Iterator[Feature]:
    generic = f'Master("generic", max_workers={PROCESSORS})'
    yield Feature("generic-map", _calls(SQUARES, ours(generic, MAP), spawned_pool(MAP)), {20: None, 2000: 10})
    yield Feature("generic-submit", _calls(SQUARES, ours(generic, SUBMITS), spawned_pool(MAP)), {20: None})
    boinc = 'Master("boinc", project=os.environ["PROJECT"])'
    for name, body, goals in (("map", MAP, {20: None, 2000: None}), ("submit", SUBMITS, {200: None})):
        way = ours(boinc, body)._replace(imports="import os, pymw")
        yield Feature(f"boinc-{name}", _calls(SQUARES, way, programs.DASK), goals)
    mpi = ours(f'Master("mpi", max_workers={PROCESSORS})', MAP)._replace(launcher=programs.MPI_LAUNCHER)
    yield Feature("mpi-map", _calls(SQUARES, mpi, programs.MPI_POOL), {20: None, 5000: None}, "mpiexec")
    inside = f"with pymw.Master(pool) as master:\n    {MAP.replace('pool', 'master')}"
    wrapping = programs.spawned_executor(inside)
    wrapping = wrapping._replace(imports=f"{wrapping.imports}, pymw")
    wrapped = _calls(SQUARES, wrapping, programs.spawned_executor(MAP))
    yield Feature("wrapped-executor-map", wrapped, {20: None, 20_000: None})


def _of_saved(command: str, peer: Way, calls: int) -> Sides:
    """Return a command that uses a finished run, beside a program that reads a filled joblib.Memory."""
    run, memory = _side(SQUARES, _IN_RUN, calls), _side(SQUARES, peer, calls)
    return run._replace(command=command, before=run.command), memory._replace(before=memory.command)


def _left_to_project(command: str, calls: int) -> Sides:
    """Return a command that meets a run whose values wait at a project."""
    program = f"python {ROOT}/benchmarks/features/left_run.py {calls}"
    before = f"PYTHONPATH=$PYTHONPATH:{ROOT} {program} --leave"
    _, peer = _of_saved("", programs.READING_MEMORY, calls)
    return Side("PyMW", command.format(program=program), {}, before), peer


def _with_runs() -> Iterator[Feature]:
    sizes: dict[int, float | None] = {20: None, 20_000: None}
    yield Feature("run", _calls(SQUARES, _IN_RUN, programs.MEMORY), sizes)
    submits = ours(f'Master({PROCESSORS}, run="sweep")', SUBMITS)
    yield Feature("run-submit", _calls(SQUARES, submits, programs.MEMORY), {5000: None})
    yield Feature("run-reading", _calls(programs.READING, _IN_RUN, programs.MEMORY), {5000: None})
    reading, table = programs.READING_MEMORY, programs.TABLE_OF_MEMORY
    csv = table._replace(body=f'{table.body}\ntable.to_csv("results.csv")')
    json = table._replace(body=f'{table.body}\ntable.to_json("results.jsonl", orient="records", lines=True)')
    to_pandas = """python -c 'import pymw; assert len(pymw.load_run("sweep").to_pandas())'"""
    # A release that writes JSON into this file lacks the feature.
    to_csv = "pymw export sweep --output results.csv; head -1 results.csv | grep -qv '^{'"
    for name, command, peer, goals in (
        ("run-again", "python program.py", reading, sizes),
        ("to-pandas", to_pandas, table, {20: None, 20_000: 0.5}),
        ("pymw-export-csv", to_csv, csv, sizes),
        ("pymw-export-json", "pymw export sweep --output results.jsonl", json, sizes),
        ("pymw-status", "pymw status sweep", reading, sizes),
        ("pymw-runs", "pymw runs", reading, {20: None}),
        ("pymw-log", "pymw log sweep 1", reading, {20: None}),
    ):
        yield Feature(name, partial(_of_saved, command, peer), goals)
    yield Feature("pymw-collect", partial(_left_to_project, "pymw collect sweep"), {10_000: None})
    yield Feature("run-collecting", partial(_left_to_project, "{program}"), {10_000: None})
    adopting = "pymw adopt sweep square; {program} --edited"
    yield Feature("run-adopting", partial(_left_to_project, adopting), {10_000: None})


def _pymw_map(words: str, before: str, calls: int) -> Sides:
    """Return the same command line for `pymw map` and GNU parallel. $(seq $N) counts the calls."""
    start = f"N={calls}; "
    return (
        Side("PyMW", f"{start}pymw map -n {PROCESSORS} -- {words}", {}, start + before),
        Side("GNU parallel", f"{start}parallel -j {PROCESSORS} {words}", {}, start + before),
    )


def _with_commands() -> Iterator[Feature]:
    sizes: dict[int, float | None] = {20: 1.5, 2000: None}
    yield Feature("pymw-map", partial(_pymw_map, "echo {} ::: $(seq $N)", ""), sizes, "parallel")
    files = "for n in $(seq $N); do echo $n > $n.txt; done"
    yield Feature("pymw-map-files", partial(_pymw_map, "wc -c {} ::: *.txt", files), sizes, "parallel")


FEATURES = [*_on_own_cores(), *_on_other_interfaces(), *_with_runs(), *_with_commands()]
WALL_TIMES = [
    WallTime("volunteers-submit:1600", "cliffs submit:calls=1600:seconds=0.001", "3"),
    WallTime("first-value", "first_minute --without-windows --pause 0", "10 s"),
]
