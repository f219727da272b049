"""Master.map: how far it runs ahead of its reader, what it keeps, and that all calls are made."""

import concurrent.futures
import gc
import itertools
import operator
import os
import pickle
import threading
import time
import types
import weakref

import pymw
import pytest
from pymw.dispatching import progress_display
from pymw.programs.bundles.several_calls import SeveralCalls
from pymw.tasks import ending
from pymw.tasks.ending import Ending

from tests.master.inline import Inline
from tests.support.soak import more, rounds
from tests.support.waiting import wait_for

# A task is one call, whether or not the number of workers is known; or it may be several.
KINDS = {"boinc": (0, 0), "generic": (0, 2), "multicore": (2, 2)}


@pytest.fixture(params=KINDS)
def interface(request):
    interface = Inline(chunk_width=KINDS[request.param][0])
    interface.width = KINDS[request.param][1]
    return interface


class Thing:
    """A value that can be watched."""


def thing(number):
    return Thing()


def noted(numbers, taken):
    for number in numbers:
        taken.append((number, threading.get_ident()))
        yield number


def test_an_endless_iterable_is_read_lazily_in_the_reader_s_thread(interface):
    taken = []
    with pymw.Master(interface) as master:
        values = master.map(operator.neg, noted(itertools.count(), taken))
        assert [next(values) for _ in range(100)] == [-number for number in range(100)]
        assert len(taken) <= 20_000
    assert {thread for _, thread in taken} == {threading.get_ident()}


def test_iterables_without_an_end_do_not_keep_a_program(interface):
    with pymw.Master(interface) as master:
        master.map(abs, itertools.count())
        values = master.map(operator.add, itertools.count(), itertools.repeat(1))
        assert next(values) == 1
        for value in master.map(abs, itertools.count()):
            if value > 50:
                break


def test_a_buffersize_says_how_many_tasks_are_ahead(interface):
    taken = []
    with pymw.Master(interface) as master:
        values = master.map(abs, noted(range(10), taken), buffersize=3)
        assert len(taken) == 3
        assert next(values) == 0
        assert len(taken) == 4
        assert list(values) == list(range(1, 10))
        assert list(master.map(abs, range(10), chunksize=4, buffersize=1)) == list(range(10))


@pytest.mark.parametrize(
    "wrong", [{"buffersize": 2.0}, {"buffersize": "2"}, {"chunksize": 1.5}, {"timeout": "5"}]
)
def test_invalid_options_of_a_map_are_refused_at_once(wrong):
    with pymw.Master(Inline()) as master, pytest.raises(TypeError, match=next(iter(wrong))):
        master.map(abs, [1], **wrong)


@pytest.mark.slow
def test_unread_large_values_limit_how_far_a_map_runs_ahead():
    interface = Inline(chunk_width=2)
    with pymw.Master(interface) as master:
        values = master.map(bytes, itertools.repeat(10_000_000, 100))
        sized = master.map(bytes, [10_000_000] * 100)
        next(values)
        next(sized)
        wait_for(lambda: master.status()["running"] + master.status()["waiting"] == 0)
        ended = master.status()["finished"]
        assert ended <= 2 * 20
        assert len(list(sized)) == 99
        del sized
        values.close()


def test_large_arguments_limit_how_far_a_map_runs_ahead():
    class Remote(Inline):
        in_process = False

    master = pymw.Master(Remote(room=0))
    master._interface.width = 2
    master.map(len, [bytes(10_000_000)] * 100)
    assert master.status()["submitted"] <= 20
    master.shutdown(cancel_futures=True)


@pytest.mark.slow
def test_a_map_does_not_keep_values_that_it_has_yielded(interface):
    with pymw.Master(interface) as master:
        for value in master.map(thing, range(20)):
            watched = weakref.ref(value)
            del value
            # The thread that has settled its task may not have returned yet.
            wait_for(lambda watched=watched: gc.collect() >= 0 and watched() is None)


def test_calls_are_made_even_if_their_values_are_never_read(interface):
    made = []
    with pymw.Master(interface) as master:
        master.map(made.append, range(1000))
        master.map(made.append, (number for number in range(1000, 2000)))
        unread = master.map(made.append, (number for number in range(2000, 3000)))
    assert sorted(made) == list(range(3000))
    assert len(list(unread)) == 1000


def test_a_call_that_fails_does_not_keep_others_from_being_made(interface):
    made = []

    def work(number):
        made.append(number)
        if number % 10 == 3:
            raise LookupError(number)

    with pymw.Master(interface) as master:
        master.map(work, range(1000))
    assert sorted(made) == list(range(1000))


def test_values_may_be_read_after_the_master_was_closed(interface):
    with pymw.Master(interface) as master:
        values = master.map(abs, range(1000))
        assert next(values) == 0
    assert list(values) == list(range(1, 1000))


def test_shutdown_without_waiting_submits_all_calls():
    interface = Inline(chunk_width=2, room=1, hold=True)
    master = pymw.Master(interface)
    values = master.map(abs, range(1000))
    master.shutdown(wait=False)
    reader = threading.Thread(target=lambda: list(values))
    reader.start()
    while reader.is_alive():
        interface.go()
        time.sleep(0.001)
    assert master.status()["finished"] == master.status()["submitted"]


@pytest.mark.slow
@pytest.mark.parametrize("interface", ["generic", "multicore", *more("boinc")], indirect=True)
def test_cancelling_a_master_stops_its_maps(interface):
    interface._hold = True
    with pymw.Master(interface) as master:
        values = master.map(abs, range(100_000))
        master.cancel()
        with pytest.raises(concurrent.futures.CancelledError):
            list(values)


@pytest.mark.slow
def test_an_exception_of_the_iterable_follows_the_earlier_values(interface):
    count = 50_000 if interface.chunk_width else 500  # more than ten tasks hold

    def numbers(good):
        yield from range(good)
        raise LookupError("no more")

    with pymw.Master(interface) as master:
        values = master.map(abs, numbers(count), buffersize=10)
        got = []
        with pytest.raises(LookupError, match="no more"):
            for value in values:
                got.append(value)
        assert got == list(range(count))
        with pytest.raises(LookupError, match="no more"):
            master.map(abs, numbers(0))


def test_arguments_that_cannot_be_sent_are_refused_at_once_if_they_come_first():
    class Remote(Inline):
        in_process = False

    for width in (0, 2):
        with (
            pymw.Master(Remote(chunk_width=width)) as master,
            pytest.raises(pymw.ArgumentError, match="lock"),
        ):
            master.map(abs, [threading.Lock(), 1])


def test_a_map_of_arguments_that_cannot_be_sent_is_refused_without_looking_at_all_of_them():
    pickled = []

    class Open:
        def __reduce__(self):
            pickled.append(self)
            raise TypeError("cannot pickle this")

    with pymw.Master("multicore") as master, pytest.raises(pymw.ArgumentError, match="cannot pickle this"):
        master.map(abs, [Open() for _ in range(10_000)])
    assert len(pickled) < 1000


def test_maps_may_be_chained(interface):
    with pymw.Master(interface) as master:
        inner = master.map(abs, range(-500, 0))
        assert list(master.map(operator.neg, inner)) == list(range(-500, 0))


@pytest.mark.slow
def test_ten_times_the_chunks_cost_ten_times_as_much():
    def seconds(calls):
        with pymw.Master(Inline(chunk_width=2, room=100_000)) as master:
            started = time.process_time()
            assert sum(1 for _ in master.map(abs, range(calls), chunksize=2)) == calls
            return time.process_time() - started

    few = rounds(3_000, 10_000)
    assert seconds(10 * few) < 40 * seconds(few)


def test_progress_counts_the_tasks_that_a_map_has_not_submitted_yet(monkeypatch):
    sources = []
    stopped = types.SimpleNamespace(stop=lambda: None)
    monkeypatch.setattr(progress_display, "start", lambda *given, **_: sources.extend(given) or stopped)
    interface = Inline(room=1, hold=True)
    interface.width = 1
    with pymw.Master(interface, progress=True) as master:
        master.map(abs, range(1000))
        assert master.status()["submitted"] < 10
        state, _, to_come, _ = sources
        assert state()["submitted"] + to_come() == 1000
        master.cancel()


def inverse(number):
    if number == 7:
        os._exit(3)
    return 1 / number


@pytest.mark.parametrize("chunksize", [None, 1, 4])
def test_errors_can_take_the_place_of_values(chunksize):
    numbers = [(n for n in ()), 1, 0, 0, 2, 0, 4, 0, 5, 7, 8]
    with pymw.Master(1) as master:
        values = list(master.map(inverse, numbers, errors="return", chunksize=chunksize))
    zero = ZeroDivisionError
    expected = [pymw.ArgumentError, 1, zero, zero, 0.5, zero, 0.25, zero, 0.2, pymw.WorkerDied, 0.125]
    assert [value if isinstance(value, float) else type(value) for value in values] == expected


def test_a_stored_chunk_that_stopped_at_an_error_loses_no_values(tmp_path):
    with pymw.Master(1, run=tmp_path) as master, pytest.raises(ZeroDivisionError):
        list(master.map(inverse, [1, 0, 2], chunksize=3))
    with pymw.Master(1, run=tmp_path) as master:
        assert list(master.map(inverse, [1, 0, 2], chunksize=3, errors="return"))[::2] == [1, 0.5]


def test_unordered_values_do_not_wait_for_a_slow_call():
    release = threading.Event()

    def call(number):
        assert number or release.wait(60)
        return number

    with concurrent.futures.ThreadPoolExecutor(2) as threads, pymw.Master(threads) as master:
        values = master.map(call, (number for number in range(200)), ordered=False, chunksize=1)
        assert sorted(itertools.islice(values, 199)) == list(range(1, 200))
        release.set()
        assert list(values) == [0]


@pytest.mark.parametrize("buffersize", [None, 3])
def test_unordered_values_are_complete(interface, buffersize):
    with pymw.Master(interface) as master:
        assert sorted(master.map(abs, range(500), ordered=False, buffersize=buffersize)) == list(range(500))
        assert list(master.map(abs, [], ordered=False)) == []


def test_starmap_takes_the_arguments_of_each_call_from_one_item():
    with pymw.Executor(1) as executor:
        assert executor.starmap(int, iter([("11", 2), ["7"], ()])) == [3, 7, 0]


def test_an_argument_of_shared_tuples_is_not_walked_as_a_tree():
    tree = ()
    for _ in range(60):
        tree = (tree, tree)
    with pymw.Master(1) as master:
        assert list(master.map(len, [tree, tree])) == [2, 2]
        assert list(master.map(len, itertools.repeat(tree, 2))) == [2, 2]


FAILURE = ("ValueError", "no fit", None)


@pytest.mark.parametrize(
    "lie",
    [
        7,
        (7, {}),
        ([1], {}),
        ([1, 2, 3], {}),
        ([1, 2], [0]),
        ([1, 2], {0: 7}),
        ([1, 2], {2: FAILURE}),
        ([1, 2], {"0": FAILURE}),
        ([1, 2], {}, ""),
        ([1, 2], {0: FAILURE}, 7, 0.0),
        ([1, 2], {}, "", "soon"),
        ([1, 2], {}, "", float("nan")),
    ],
)
def test_a_chunk_whose_value_does_not_have_its_calls_is_made_again_call_by_call(lie):
    class Lying(Inline):
        def start(self, tasks):
            for task in tasks:
                if isinstance(task.work.function, SeveralCalls):
                    self.listener.ended([(task, Ending(ending.VALUE, pickle.dumps(lie)))])
                else:
                    super().start([task])

    master = pymw.Master(Lying())
    try:
        assert list(master.map(abs, [-4, -5], chunksize=2, timeout=30)) == [4, 5]
    finally:
        master.detach()


def count_attempts(folder, number):
    """Fail in the first `number` attempts."""
    with (folder / str(number)).open("ab") as file:
        file.write(b".")
        if file.tell() <= number:
            raise KeyError(number)
    return number


def test_only_the_failed_calls_of_a_chunk_are_repeated(tmp_path):
    def start(**options):
        with pymw.Master(1, run=tmp_path / "run", **options) as master:
            values = master.map(count_attempts, [tmp_path] * 3, range(3), chunksize=3, errors="return")
            return list(map(repr, values)), [(tmp_path / name).stat().st_size for name in "012"]

    assert start(retries=1) == (["0", "1", "KeyError(2)"], [1, 2, 2])
    assert start() == start() == (["0", "1", "2"], [1, 2, 3])


@pytest.mark.slow
@pytest.mark.parametrize("interface", ["multicore", "generic"])
def test_each_failure_of_a_large_chunk_has_its_traceback(interface):
    with pymw.Master(interface, max_workers=1) as master:
        errors = list(master.map(lambda key: {}[key], range(120), chunksize=120, errors="return"))
    assert [f"KeyError: {key}" in str(error.__cause__) for key, error in enumerate(errors)] == [True] * 120


def test_a_huge_map_in_a_run_does_not_run_far_ahead_of_slow_workers(tmp_path):
    numbers = itertools.count()
    interface = Inline(hold=True)
    interface.width = 2
    master = pymw.Master(interface, run=tmp_path / "run")
    try:
        master.map(max, range(10**12), numbers)
        assert next(numbers) < 100
    finally:
        master.detach()


@pytest.mark.slow
def test_a_huge_map_in_a_run_gives_its_first_values_after_few_submissions(tmp_path):
    numbers = itertools.count()
    with pymw.Master(1, run=tmp_path / "run") as master:
        master.submit(abs, 0).result()  # calls are submitted while the process starts
        values = master.map(max, range(10**12), numbers)
        assert list(itertools.islice(values, 100)) == list(range(100))
        values.close()
    assert next(numbers) < 50_000
