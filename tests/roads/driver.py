"""The half of each program that depends on its road. It is copied beside the program, which imports it.

`driver.run(call)` makes the calls call(0) to call(3) as road.json says, and tells the witness each outcome.
"""

import io
import json
import logging
import os
import re
import signal
import socket
import sys
import traceback
from contextlib import closing, contextmanager
from pathlib import Path

import pymw

NUMBERS = range(4)
ARGUMENTS = list(NUMBERS)  # of the calls; a program may replace them
BATCH_SIZE = "auto"  # of joblib; the same
PATIENCE = 240  # seconds after which a step has failed, on the busiest machine


def outcome_of(getter, *arguments):
    try:
        return getter(*arguments)
    except Exception as error:
        return error


def with_output(future, outcome):
    print(future.stdout, future.stderr)
    print("execution time:", future.execution_time)
    return outcome


# Each way submits the calls. It yields an iterator of their outcomes, and a function that cancels them.


@contextmanager
def by_submit(call, options):
    with pymw.Master(**options) as master:
        futures = [master.submit(call, each) for each in ARGUMENTS]
        outcomes = (with_output(future, outcome_of(future.result)) for future in futures)
        yield outcomes, lambda: [future.cancel() for future in reversed(futures)]


@contextmanager
def by_map(call, options, chunksize=None):
    with pymw.Master(**options) as master:
        yield master.map(call, ARGUMENTS, chunksize=chunksize, errors="return"), master.cancel


def by_chunksize(call, options):
    return by_map(call, options, chunksize=3)


@contextmanager
def by_pool(call, options):
    with pymw.Pool(options.pop("max_workers", None), **options) as pool:
        values = pool.imap(call, ARGUMENTS)
        yield (outcome_of(next, values) for _ in ARGUMENTS), pool.terminate


@contextmanager
def by_executor(call, options):
    with pymw.Executor(**options) as executor:
        yield executor.map(call, ARGUMENTS), executor.cancel


@contextmanager
def by_joblib(call, options):
    import joblib

    # A callback submits the last call, unless the program must be able to go away.
    ahead = "all" if road()["keeping"] == "away" or has_chunks() else len(ARGUMENTS) - 1
    with joblib.parallel_config("pymw", n_jobs=options.pop("max_workers", 2), **options):
        parallel = joblib.Parallel(return_as="generator", pre_dispatch=ahead, batch_size=BATCH_SIZE)
        with closing(parallel(joblib.delayed(call)(each) for each in ARGUMENTS)) as values:
            yield values, values.close


@contextmanager
def by_submit_task(call, options):
    master = pymw.PyMW_Master(loglevel=logging.WARNING, **options)
    tasks = [master.submit_task(call, input_data=(each,)) for each in ARGUMENTS]

    def value_of(task):
        return master.get_result(task)[1]

    yield (with_output(task, outcome_of(value_of, task)) for task in tasks), master.cancel


def road():
    return json.loads(Path("../road.json").read_text())


def has_chunks():
    way = road()["way"]
    return way == "chunksize" or (way == "joblib" and BATCH_SIZE != "auto")


def tell(event, *details):
    """Report to the witness, and wait for its answer."""
    with socket.create_connection(road()["witness"]) as connection:
        connection.sendall(json.dumps([event, *details]).encode() + b"\n")
        connection.recv(1)


def report(outcome):
    print("got an outcome", file=sys.stderr)
    is_raised = isinstance(outcome, Exception)
    shown = "".join(traceback.format_exception(outcome)) if is_raised else ""
    tell("outcome", repr(outcome), type(outcome).__name__ if is_raised else "", shown)


def die_when_allowed(record):
    count = "." if has_chunks() else len(ARGUMENTS)  # a chunk counts as one
    if re.match(f"the project has all {count} .* you may now stop", record.getMessage()):
        os.kill(os.getpid(), signal.SIGKILL)
    return True


def hurry():
    """Let four calls form a group at once, as those of a long map do later, and shorten the waits."""
    from pymw.boinc.remote import backend
    from pymw.interfaces.boinc import interface
    from pymw.interfaces.packing.calls_per_job import Sizes
    from pymw.interfaces.packing.submits import SubmitGroup
    from pymw.runs import promise

    for owner, name, value in (
        (Sizes, "least", lambda self, limits, calls: calls),
        (SubmitGroup, "has_proved_short", lambda self: True),
        (backend, "_SOONEST", 0.1),
        (backend, "_BESIDE_NEWS", 0.2),
        (interface, "_STATUS_SECONDS", 0.5),
        (promise, "_PERIOD", 0.1),
    ):
        assert hasattr(owner, name), name
        setattr(owner, name, value)


def gather(count):
    """Make no job until this many calls have arrived, however slowly a busy machine submits them."""
    from pymw.interfaces.packing.packer import Packer

    start, waiting_groups, arrived = Packer.start, Packer._waiting_groups, []
    Packer.start = lambda self, tasks: arrived.extend(tasks) or start(self, tasks)
    Packer._waiting_groups = lambda self: ([], 0.0) if len(arrived) < count else waiting_groups(self)


class Terminal(io.TextIOWrapper):
    """A stream that PyMW takes for a terminal."""

    def isatty(self):
        return True


def run(call, cancels=False, in_terminal=False, **options):
    """Make the calls. With `cancels`, cancel them as soon as one runs."""
    signal.alarm(PATIENCE)  # unlike a timeout in the test, this keeps the output
    given = road()
    if "project" in given["options"]:
        hurry()
        if given["is_first_start"] and not has_chunks():
            gather(len(ARGUMENTS) - (given["way"] == "joblib"))
    if given["leaves"]:
        logging.getLogger("pymw").addFilter(die_when_allowed)
    if in_terminal and not given["way"].startswith("submit"):  # these ways print what their futures have
        sys.stderr = Terminal(sys.stderr.buffer, "utf-8", line_buffering=True)
    way = globals()[f"by_{given['way'].lower()}"]
    with way(call, {**given["options"], **options}) as (outcomes, cancel):
        if cancels and not given["leaves"]:
            tell("wait_for_call")
            cancel()
            return
        try:
            for outcome in outcomes:
                report(outcome)
        except Exception as error:
            report(error)
        tell("loop_ended")
