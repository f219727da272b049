"""The manual's promises about a call. Each is a small program, with its expected outcome on every road.

A program defines `call(number)`, which reports to the witness with `begin(number)`, and passes it to
`driver.run` with its options. A check may depend on the road only through a limit of limits.py.
"""

import re
import shutil
from collections.abc import Callable
from decimal import Context
from typing import NamedTuple

from pymw_worker import names

from tests.roads import limits
from tests.roads.driver import NUMBERS, PATIENCE
from tests.roads.labs import NARROW, WIDE
from tests.roads.limits import Limit
from tests.roads.trip import Trip
from tests.roads.witness import Execution
from tests.support import sync_marks
from tests.support.extensions import compile_beside
from tests.support.waiting import wait_for

ONCE_EACH = [1, 1, 1, 1]


class Promise(NamedTuple):
    """A row of the table.

    Attributes:
        page: The section of docs/scientists that makes it.
        unless: The roads on which it does not hold.
        platforms: Those of a project's computers.
    """

    check: Callable[[Trip], None]
    page: str
    unless: tuple[Limit, ...]
    platforms: tuple[str, ...]


PROMISES: dict[str, Promise] = {}


def promise(page: str, unless: tuple[Limit, ...] = (), platforms: tuple[str, ...] = (WIDE,)):
    def add(check: Callable[[Trip], None]) -> None:
        PROMISES[check.__name__] = Promise(check, page, (limits.NEEDS_PROGRAM, *unless), platforms)

    return add


def holds_none(execution: Execution) -> bool:
    """For calls that run again after the last one, and so cannot come back before it."""
    return False


@promise("what-travels.md#what-travels-with-a-task")
def values(trip: Trip) -> None:
    (trip.folder / "config.py").write_text("STEPS = 10\n")
    trip.run("""
        import dataclasses, config
        config.STEPS, SCALE = 500, 3

        @dataclasses.dataclass
        class Fit:
            numbers: list

        def with_offset(offset):
            def call(number):
                begin(number)
                return [Fit([SCALE + offset, config.STEPS]), (None, 1), 2**70, {"größe": b"\\0"}][number]
            return call

        driver.run(with_offset(0.5))
    """)
    texts = ["Fit(numbers=[3.5, 500])", "(None, 1)", str(2**70), "{'größe': b'\\x00'}"]
    assert [outcome.text for outcome in trip.outcomes] == texts
    assert trip.counts == ONCE_EACH
    assert "Warning" not in trip.output


@promise("what-travels.md#objects-that-cannot-be-sent")
def opened_again(trip: Trip) -> None:
    """A handle needs an object that it does not own, as a model of SQLAlchemy needs the related ones."""
    trip.run("""
        import gc, sqlite3, weakref

        class Doubler:
            def __call__(self, cursor, row):
                return 2 * row[0]

        DOUBLER = Doubler()
        db = sqlite3.connect(":memory:")
        db.row_factory = weakref.proxy(DOUBLER)

        def call(number):
            begin(number)
            gc.collect()
            return db.execute("select ?", [number]).fetchone()

        driver.run(call)
    """)
    trip.expect([2 * number for number in NUMBERS])


@promise("what-travels.md#settings")
def settings(trip: Trip) -> None:
    trip.run("""
        import calendar, decimal, warnings
        decimal.getcontext().prec = 50
        calendar.setfirstweekday(6)
        warnings.filterwarnings("error", "diverges")

        class Seventh:
            def __init__(self):
                self.value = decimal.Decimal(1) / 7

            def __reduce__(self):
                return Seventh, ()

        SEVENTH = Seventh()

        def call(number):
            begin(number)
            try:
                warnings.warn("diverges")
            except UserWarning:
                return decimal.Decimal(number + 1) / 7, calendar.firstweekday(), SEVENTH.value

        driver.run(call)
    """)
    trip.expect([(Context(50).divide(number + 1, 7), 6, Context(50).divide(1, 7)) for number in NUMBERS])
    assert trip.counts == ONCE_EACH


@promise("programs.md#when-something-fails")
def exceptions(trip: Trip) -> None:
    trip.run("""
        class Diverged(ArithmeticError):
            def __init__(self, step, reason):
                super().__init__(reason)
                self.step = step

            def __str__(self):
                return f"{self.args[0]} at step {self.step}"

        def solve():
            raise Diverged(17, "too stiff")

        def call(number):
            begin(number)
            return solve() if number == 1 else number

        driver.run(call)
    """)
    shown = trip.failure(1, "Diverged").shown
    assert shown.count("Diverged: too stiff at step 17") >= 2, "in the worker's traceback, and in ours"
    assert ", in solve\n" in shown
    assert shown.count("In the map's call at index 1: call(1)") == (not limits.IS_NO_MAP.applies(trip.road))
    assert trip.counts[1] == 1 + limits.HAS_FINISHED.applies(trip.road), "only a new start repeats it"


@promise("programs.md#when-something-fails")
def exception_without_an_attribute(trip: Trip) -> None:
    trip.run("""
        class Mistyped(Exception):
            def __str__(self):
                return f"no such name in {self.code.gi_code.co_name}"

        def call(number):
            begin(number)
            error = Mistyped()
            error.code = (name for name in "xy")
            if number == 1:
                raise error
            return number

        driver.run(call)
    """)
    assert trip.failure(1, "Mistyped").shown.count("Mistyped: no such name in <genexpr>") >= 2


@promise("what-travels.md#if-a-task-changes-a-variable")
def changed_variable(trip: Trip) -> None:
    """The first call leaves the variable alone, and comparing it takes longer than the calls."""
    trip.holds = holds_none
    (trip.folder / "unread.py").write_text("def grow(rows):\n    rows.append(1)\n")
    first_held = 0 if trip.road.keeping == "away" else 2  # no call may end before its program is killed
    trip.run(f"""
        import types

        def counter(count):
            def add(step):
                nonlocal count
                count += step
                return count
            return add

        TABLE, ROWS = dict.fromkeys(range(50_000), 0), [0] * 50_000
        COUNTERS, BOX = [counter(0)], types.SimpleNamespace()

        def call(number):
            import unread

            found = len(TABLE), len(ROWS), COUNTERS[0](0), getattr(BOX, "sign", -1)
            if number == 1:
                TABLE["new"] = BOX.sign = COUNTERS[0](1)
                unread.grow(ROWS)
            if number >= {first_held}:
                begin(number)
            return found

        driver.run(call)
    """)
    trip.expect([(50_000, 50_000, 0, -1)] * 4)
    assert "earlier task" not in trip.output


@promise("what-travels.md#if-a-task-changes-a-variable")
def changed_argument(trip: Trip) -> None:
    trip.holds = holds_none
    trip.run("""
        def call(seen):
            begin(0)
            seen.append("call")
            return seen

        driver.ARGUMENTS, driver.BATCH_SIZE = [["program"]] * 4, 2
        driver.run(call)
    """)
    trip.expect([["program", "call"]] * 4)


@promise("interfaces.md#short-calls", unless=(limits.ENDS_AT_EXCEPTION, limits.IS_NOT_CHECKED))
def records(trip: Trip) -> None:
    """Each of many failures has its traceback and its time, in a part as in its job's result."""
    road = trip.road
    count = 60 if road.has_project and road.has_groups and road.way != "chunksize" else len(NUMBERS)
    trip.run(f"""
        import time

        def solve(number):
            raise ValueError(f"call {{number}} at {{time.perf_counter()}}")

        def call(number):
            begin(number)
            time.sleep(0.02 * (number == 1))
            solve(number)

        driver.ARGUMENTS = range({count})
        driver.run(call)
    """)
    assert len(trip.outcomes) == count
    for number, outcome in enumerate(trip.outcomes):
        assert re.search(rf", in solve\n( .*\n)*ValueError: call {number} at ", outcome.shown)
    if road.groups_submits:  # each call lies between the ends of its neighbours
        ends = [float(re.search(r" at ([\d.]+)", outcome.text)[1]) for outcome in trip.outcomes]
        seconds = list(map(float, re.findall("execution time: (.*)", trip.output)))
        assert seconds[1] >= 0.02
        assert all(seconds[number] < ends[number + 1] - ends[number - 1] for number in (1, 2))


@promise("programs.md#options", unless=(limits.RETRIES_NEED_PROGRAM,))
def retries(trip: Trip) -> None:
    trip.holds = holds_none
    trip.run("""
        def call(number):
            if begin(number) == 1 and number == 1:
                raise RuntimeError("the licence server is busy")
            return number

        driver.run(call, retries=1)
    """)
    trip.expect([0, 1, 2, 3])
    assert trip.counts == [1, 2, 1, 1]


@promise("what-travels.md#warnings-from-tasks", unless=(limits.IS_NOT_CHECKED,))
def doubts(trip: Trip) -> None:
    trip.run("""
        import random, warnings
        warnings.simplefilter("ignore")
        generator = random.Random(1)

        def call(number):
            begin(number)
            sys.stderr = open(os.devnull, "w")
            return generator.random() < 1

        driver.run(call)
    """)
    # The first call has the program's number, and may return it if it was submitted by itself.
    failures = trip.outcomes[1:] or trip.outcomes
    assert failures and all("DoubtError: call uses a random generator" in each.shown for each in failures)
    assert max(trip.counts) == 1


@promise("programs.md#what-you-see-while-you-wait", unless=(limits.HAS_FINISHED,))
def output(trip: Trip) -> None:
    trip.run("""
        def call(number):
            begin(number)
            sys.stdout.write(f"größe {number}\\n")
            sys.stderr.write(f"caution {number}\\n")
            return number

        driver.run(call, in_terminal=True)
    """)
    trip.expect([0, 1, 2, 3])
    for word in "größe", "caution":
        assert [trip.output.count(f"{word} {number}\n") for number in NUMBERS] == ONCE_EACH


@promise("files.md#output-files", unless=(limits.IS_NOT_CHECKED, limits.GETS_NEW_PROCESS))
def files(trip: Trip) -> None:
    trip.may_group = False  # calls with output files travel one by one
    (trip.folder / "results").mkdir()
    (trip.folder / "unit.txt").write_text("mm")
    (trip.folder / "calls.log").write_text("head\n")
    trip.holds = holds_none
    trip.run("""
        from pathlib import Path

        def call(number):
            begin(number)
            path = Path(f"results/{number}.txt")
            path.write_text(f"{number} " + Path("unit.txt").read_text())
            with open("calls.log", "a") as log:
                log.write(f"{number}\\n")
            return str(path.absolute())

        driver.run(call, files=True)
    """)
    paths = [trip.folder / "results" / f"{number}.txt" for number in NUMBERS]
    trip.expect(list(map(str, paths)))
    assert [path.read_text() for path in paths] == ["0 mm", "1 mm", "2 mm", "3 mm"]
    assert sorted((trip.folder / "calls.log").read_text().split()) == ["0", "1", "2", "3", "head"]
    assert trip.counts == ONCE_EACH


@promise("files.md#see-what-is-sent")
def files_of_alike_calls(trip: Trip) -> None:
    trip.may_group &= not limits.FILES_TRAVEL_ALONE.applies(trip.road)
    for name in ("wood", "stone"):
        (trip.folder / f"{name}.txt").write_text(name)
    trip.run("""
        def call(number):
            begin(number)
            texture = open("wood.txt").read()
            return open("stone.txt").read() if number == 3 else texture

        driver.run(call, files=True)
    """)
    trip.expect(["wood", "wood", "wood", "stone"])


@promise("files.md#see-what-is-sent")
def files_of_a_shared_reading(trip: Trip) -> None:
    trip.may_group &= not limits.FILES_TRAVEL_ALONE.applies(trip.road)
    (trip.folder / "wood.txt").write_text("wood")
    trip.run("""
        import math, pathlib
        from pymw.files import guesses

        guesses._allow([pathlib.Path("wood.txt").absolute()])  # as by a yes to an earlier start

        def call(number):
            begin(number)
            is_hit = math.cos(number) < 0
            return open("wood.txt").read() if is_hit else "sky"

        driver.run(call, files=True)
    """)
    trip.expect(["sky", "sky", "wood", "wood"])


@promise("files.md#if-a-task-lacks-a-file", unless=(limits.SEES_ALL_FILES, limits.SEES_SHARED_FILES))
def missing_file(trip: Trip) -> None:
    (trip.folder / "table.csv").write_text("1")
    trip.run("""
        def call(number):
            begin(number)
            return open("table.csv").read() if number == 1 else number

        driver.run(call)
    """)
    assert "files=True" in trip.failure(1, "FileNotFoundError").shown + trip.output


@promise("troubleshooting.md#my-task-failed")
def lost_value(trip: Trip) -> None:
    trip.run("""
        def call(number):
            begin(number)
            return (step for step in range(3)) if number == 1 else number

        driver.run(call)
    """)
    assert "generator" in trip.failure(1, "ValueLost").text
    assert trip.counts[0] == 1 or limits.REPEATS_CHUNK.applies(trip.road)


@promise("what-travels.md#what-volunteers-may-return", unless=(limits.TRUSTS_VALUES,))
def refused_value(trip: Trip) -> None:
    trip.run("""
        import textwrap

        def call(number):
            begin(number)
            return textwrap.TextWrapper() if number == 1 else number

        driver.run(call)
    """)
    if limits.MAY_BE_REFUSED_FIRST.applies(trip.road):
        assert "TextWrapper" in trip.outcomes[1].shown
        for number in 0, 2, 3:
            outcome = trip.outcomes[number]
            assert outcome.text == str(number) or "not computed, because" in outcome.text
    else:
        assert "TextWrapper" in trip.failure(1, "UntrustedResult").text
        assert trip.counts[0] == 1


@promise("interfaces.md#short-calls")
def crash(trip: Trip) -> None:
    trip.holds = holds_none
    trip.run("""
        def call(number):
            begin(number)
            return os._exit(7) if number == 2 else number

        driver.run(call, max_error_results=0)
    """)
    trip.failure(2, "WorkerDied")


@promise("interfaces.md#short-calls", unless=(limits.REPEATS_GROUP, limits.IS_NOT_CHECKED))
def effects(trip: Trip) -> None:
    """A finished call is not repeated because its neighbour fails."""
    trip.may_group &= not limits.SUBMITS_TRAVEL_ALONE.applies(trip.road)
    trip.holds = holds_none
    trip.run("""
        def call(number):
            begin(number)
            return os._exit(7) if number == 3 else number

        driver.run(call, network=True, max_error_results=0)
    """)
    trip.failure(3, "WorkerDied")
    assert trip.counts[:3] == [1, 1, 1]


@promise("long-tasks.md#checkpoints")
def checkpoints(trip: Trip) -> None:
    trip.may_group &= not limits.SUBMITS_TRAVEL_ALONE.applies(trip.road)
    is_restarted = not limits.IS_NOT_RESTARTED.applies(trip.road)
    victims = list(trip.site.clients) if is_restarted else []

    def until_killed(execution: Execution) -> bool:
        is_victim = is_restarted and (execution.number, execution.count) == (2, 1)
        if is_victim and victims:
            victims.pop().tell("<quit/>")
        return is_victim

    trip.holds = until_killed
    trip.run("""
        from pymw_worker import checkpoint

        def call(number):
            state = checkpoint.load("new")
            checkpoint.save(f"saved by {number}")
            is_restarted = begin(number) > 1
            return state == (f"saved by {number}" if is_restarted else "new")

        driver.run(call)
    """)
    trip.expect([True] * 4)
    assert trip.counts == [1, 1, 1 + is_restarted, 1]


@promise(
    "runs.md#stop-cancel-and-retry",
    unless=(limits.HAS_FINISHED, limits.KEEPS_PROMISED_CALLS, limits.IS_NOT_CHECKED),
)
def cancelling(trip: Trip) -> None:
    program = "driver.run(begin, cancels=True)"
    executions = trip.witness.executions
    trip.holds = lambda _: True
    if trip.road.keeping == "away":
        trip.leave(program)
        wait_for(lambda: executions, "a call to begin", PATIENCE)
        trip.python("-c", "from pymw.cli.main import main; exit(main())", "cancel", "sweep")
    else:
        trip.run(program)
    trip.wait_for_project()
    wait_for(lambda: all(each.has_died for each in executions), "the running calls to end", PATIENCE)
    assert max(trip.counts) == 1


@promise(
    "rules.md#cancel-calls-of-a-group",
    unless=(limits.HAS_NO_PARTS, limits.STOPS_RUNNING_CALLS, limits.FINISHES_GROUPS, limits.IS_NOT_CHECKED),
)
def shutting_down(trip: Trip) -> None:
    """An Executor lets its running call end, and the later calls of that group never begin."""

    def until_worker_knows(execution: Execution) -> bool:
        return execution.number == 1 and not (execution.slot / names.SPLIT).exists()

    trip.holds = until_worker_knows
    trip.run("""
        import contextlib, time, pymw

        def call(number):
            begin(number)
            return number

        @contextlib.contextmanager
        def shutting_down(call, options):
            with pymw.Executor(**options) as executor:
                if driver.road()["way"] == "submit":
                    futures = [executor.submit(call, number) for number in range(4)]
                    first, futures = futures[0].result(), futures[1:]
                else:
                    values = executor.map(call, range(4))
                    first, futures = next(values), executor._dispatcher.tasks()
                while not any(future.running() for future in futures):
                    time.sleep(0.05)
                (running,) = [future for future in futures if future.running()]
                executor.shutdown(cancel_futures=True)
            yield [first, running.result(), sum(future.cancelled() for future in futures)], None

        driver.by_submit = driver.by_executor = shutting_down
        driver.run(call)
    """)
    trip.expect([0, 1, 2])
    assert trip.counts == [1, 1, 0, 0]


@promise("interfaces.md#unlike-computers", unless=(limits.NO_VOLUNTEERS,), platforms=(NARROW,))
def narrow_integers(trip: Trip) -> None:
    trip.run("""
        def call(number):
            import numpy
            begin(number)
            return int(numpy.arange(number + 1).max())

        driver.run(call)
    """)
    trip.expect([0, 1, 2, 3])
    doubt = "numpy's default integer has 32 bits"
    assert trip.output.count(doubt) == 1
    assert all(remedy in trip.output for remedy in ("dtype=numpy.int64", 'platforms="64-bit"', "a new run"))
    assert trip.output.index(doubt) < trip.output.index("got an outcome")


@promise(
    "rules.md#a-call-that-holds-up-its-group",
    unless=(limits.HAS_NO_PARTS, limits.GETS_NO_COPIES, limits.HAS_FINISHED),
    platforms=(NARROW, WIDE),
)
def stuck_call(trip: Trip) -> None:
    """The second call ends only after the program has all other values, and `why()` has named it."""
    why = trip.folder.with_name("why.txt")
    trip.holds = lambda execution: execution.number == 1 and not why.exists()
    trip.run("""
        import pathlib, threading, time, pymw

        def call(number):
            begin(number)
            return number

        def watch(master):
            while master._dispatcher.counts["finished"] < 3 or "unusually long" not in (why := master.why()):
                time.sleep(0.2)
            pathlib.Path("../why.txt").write_text(why)

        def watched(master, *args, create=pymw.Master.__init__, **options):
            create(master, *args, **options)
            threading.Thread(target=watch, args=(master,), daemon=True).start()

        pymw.Master.__init__ = watched
        driver.run(call)
    """)
    trip.expect([0, 1, 2, 3])
    assert why.read_text().startswith("1 task: ")
    assert "the call is call(1)," in why.read_text() or trip.road.way == "joblib"


@promise("interfaces.md#unlike-computers", unless=(limits.NO_VOLUNTEERS,), platforms=(NARROW, WIDE))
def overflow(trip: Trip) -> None:
    wide = trip.site.clients[1]
    wide.is_resting = True
    wide.tell("<quit/>")  # a worker that stays would ask for jobs by itself
    wait_for(lambda: not wide.tasks, "its stay to end", PATIENCE)

    def wake_wide_computer(execution: Execution) -> bool:
        if execution.number == 1 and not limits.HAS_EFFECTS.applies(trip.road):
            wide.is_resting = False
        return trip.waits_for_parts(execution) and not wide.running

    trip.holds = wake_wide_computer
    trip.run("""
        def call(number):
            begin(number)
            if number == 1 and "client0" in os.getenv("PYMW_SLOT", ""):
                raise OverflowError("cannot fit 'int' into an index-sized integer")
            return number

        driver.run(call)
    """)
    if limits.HAS_EFFECTS.applies(trip.road):
        assert 'platforms="64-bit"' in trip.failure(1, "OverflowError").shown
    else:
        trip.expect([0, 1, 2, 3])
        assert trip.counts[1] >= 2


@promise(
    "runs.md#files-after-a-power-failure",
    unless=(limits.SAVES_NOTHING, limits.IS_NOT_CHECKED, limits.GETS_NEW_PROCESS),
)
def synced_files(trip: Trip) -> None:
    returns_files = not (
        limits.SEES_ALL_FILES.applies(trip.road) or limits.SEES_SHARED_FILES.applies(trip.road)
    )
    if returns_files:
        trip.may_group, trip.holds = False, holds_none
    options = {"files": True} if returns_files else {}
    shutil.copy(sync_marks.__file__, trip.folder)
    trip.run(f"""
        import sync_marks

        def call(number):
            begin(number)
            sync_marks.begin()
            with open(f"{{number}}.txt", "w") as file:
                file.write("result")
            return number

        sync_marks.begin()
        report = driver.report
        driver.report = lambda number: report(sync_marks.is_synced(f"{{number}}.txt"))
        driver.run(call, **{options})
    """)
    trip.expect([True] * len(NUMBERS))


@promise("what-travels.md#what-travels-with-a-task")
def identities_and_attributes(trip: Trip) -> None:
    (trip.folder / "rules.py").write_text(
        "class Rules:\n    @staticmethod\n    def double(x): return 2 * x\n"
    )
    trip.run("""
        import numpy, threading
        from rules import Rules

        def with_unit(unit):
            array = numpy.ma.array([1.5])
            array.unit = unit
            return array

        LENGTHS = with_unit("mm")

        def call(argument):
            number, rule, times = argument
            begin(number)
            assert rule is Rules.double
            return with_unit(threading.Lock()) if number == 1 else (LENGTHS.unit, times.unit)

        driver.ARGUMENTS = [(number, Rules.double, with_unit(number)) for number in driver.NUMBERS]
        driver.run(call)
    """)
    texts = [outcome.text for outcome in trip.outcomes]
    assert texts.pop(1).startswith("masked_array(data=[1.5]")
    assert texts == ["('mm', 0)", "('mm', 2)", "('mm', 3)"]
    assert trip.output.count("without the attribute MaskedArray.unit") == 1
    assert "define it with def" not in trip.output


@promise("what-travels.md#what-travels-with-a-task")
def subclasses_of_libraries(trip: Trip) -> None:
    trip.run("""
        import collections, decimal, numpy

        class Tally(collections.Counter):
            def __init__(self, *counts):
                super().__init__(*counts)
                self.__dict__ = self

        class Price(decimal.Decimal):
            __slots__ = ("unit",)

            def __setattr__(self, name, value):
                raise AttributeError("a price is immutable")

        class Celsius(numpy.float64): ...

        TALLY, PRICE, WARMTH = Tally({"debt": -2}), Price(3), Celsius(20)
        object.__setattr__(PRICE, "unit", "EUR")

        class Weighted(numpy.ndarray):
            def weighted_sum(self):
                return int(self @ numpy.asarray(self))

        def weighted():
            array = numpy.array([1, 2, 3]).view(Weighted)
            array.sum = array.weighted_sum
            return array

        WEIGHTS = weighted()

        def call(argument):
            number, weights = argument
            begin(number)
            assert (TALLY["debt"], PRICE.unit, WARMTH, type(WARMTH)) == (-2, "EUR", 20, Celsius)
            return int(WEIGHTS.sum()), int(weights.sum())

        driver.ARGUMENTS = [(number, weighted()) for number in driver.NUMBERS]
        driver.run(call)
    """)
    trip.expect([(14, 14)] * 4)
    assert "as an instance of its base class" not in trip.output


@promise("what-travels.md#if-a-task-changes-a-variable")
def changed_attribute(trip: Trip) -> None:
    trip.run("""
        import numpy

        LENGTHS = numpy.ma.array([1.5])

        def call(number):
            begin(number)
            scale = getattr(LENGTHS, "scale", 1)
            if number < 2:
                LENGTHS.scale = 1000
            return scale

        driver.run(call)
    """)
    trip.expect([1] * 4)
    assert "earlier task" not in trip.output


@promise("what-travels.md#what-travels-with-a-task")
def methods_of_libraries(trip: Trip) -> None:
    trip.run("""
        from fractions import Fraction

        def call(argument):
            number, convert = argument
            begin(number)
            assert convert == Fraction.from_float
            return [convert]

        report = driver.report
        driver.report = lambda value: report(value == [Fraction.from_float] or value)
        driver.ARGUMENTS = [(number, Fraction.from_float) for number in driver.NUMBERS]
        driver.run(call, allow=[Fraction])
    """)
    trip.expect([True] * 4)


@promise("what-travels.md#what-travels-with-a-task")
def compiled_routines(trip: Trip) -> None:
    compile_beside(trip.folder / "lab" / "kernel.py", 42)
    (trip.folder / "lab" / "__init__.py").touch()
    trip.run("""
        from lab import kernel
        from scipy.linalg.blas import ddot, dnrm2

        def call(argument):
            number, norm = argument
            begin(number)
            return ddot([number], [2]), norm([3, 4]), kernel.answer()

        driver.ARGUMENTS = [(number, dnrm2) for number in driver.NUMBERS]
        driver.run(call)
    """)
    trip.expect([(2.0 * number, 5.0, 42) for number in NUMBERS])


@promise("what-travels.md#settings")
def lacking_registration(trip: Trip) -> None:
    trip.run("""
        import codecs

        def call(number):
            begin(number)
            return "ä".encode("ascii", "dash") if number == 1 else number

        def main():
            codecs.register_error("dash", lambda error: ("-", error.end))
            driver.run(call)

        main()
    """)
    assert trip.failure(1, "LookupError").shown.count("registers with codecs.register_error") == 1
