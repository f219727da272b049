"""What becomes of a run's calls when the program leaves a loop: runs.md's table, for each kind of map."""

import logging
from contextlib import suppress
from functools import partial

import joblib
import pymw
import pytest
from pymw.executor import joblib_backend

from tests.master.runs.lockstep import PROMISE, REUSES, WITHDRAWN, Lockstep, draw
from tests.master.runs.memory_project import RAISING

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore:.*You could benefit from adjusting")]

CALLS, OTHERS = range(20), range(50, 53)
LAST_RAISES = range(RAISING - 5, RAISING + 1)
KINDS = ["Master", "Executor", "Pool", "joblib"]


@pytest.fixture
def world(tmp_path):
    made = Lockstep(tmp_path)
    yield made
    made.end()


@pytest.fixture(params=KINDS)
def mapping(request, world):
    """A function that begins a map, and returns the iterator of its values."""
    if request.param == "joblib":
        world.patch.setattr(joblib_backend, "_last", [])
        with joblib.parallel_config("pymw", **world.options):
            yield partial(by_joblib, world)
    elif request.param == "Pool":
        with pymw.Pool(interface="boinc", **world.options) as pool:
            yield partial(pool.imap, draw)
    else:
        yield partial(getattr(pymw, request.param)(interface="boinc", **world.options).map, draw)


def by_joblib(world, calls):
    class Parallel(joblib.Parallel):
        def _wait_retrieval(self):  # or it would sleep until another thread brings the value
            while self._jobs and not self._aborting and self._jobs[0].get_status(None) == "Pending":
                world.block()
            return super()._wait_retrieval()

    return Parallel(return_as="generator")(joblib.delayed(draw)(x) for x in calls)


def leave(world, values, error=None, samples=None):
    """Read five values after the promise, and leave the loop by an exception or by `break`."""
    samples = [] if samples is None else samples

    def promised():
        iterator = values()
        world.settle()
        assert world.said(PROMISE)
        return iterator

    def loop():
        for number, value in enumerate(promised(), 1):
            samples.append(value)
            if number == 5:
                if error:
                    raise error
                break

    world.at_prompt(loop)
    return samples


def throw(error):
    raise error


def test_rounds_whose_last_call_raises_draw_new_samples(world, mapping):
    samples = []
    for _ in range(3):
        with pytest.raises(Exception, match="no sample"):
            samples.extend(mapping(LAST_RAISES))
    # joblib drops its unread values as soon as any call fails, and later rounds' calls may share a job.
    assert len(set(samples)) == len(samples) >= (5 if mapping.func is by_joblib else 15)


@pytest.mark.parametrize("unrelated", [NameError, KeyboardInterrupt])
def test_an_unrelated_exception_after_a_break_repeats_no_sample(world, mapping, unrelated):
    samples = leave(world, partial(mapping, CALLS))
    world.at_prompt(partial(throw, unrelated))
    leave(world, partial(mapping, CALLS), samples=samples)
    assert len(set(samples)) == 10 and not world.said(REUSES)


@pytest.mark.parametrize(
    ("mapping", "is_in_variable"),
    [*((kind, False) for kind in KINDS), *((kind, True) for kind in KINDS[:3])],
    indirect=["mapping"],
)
@pytest.mark.parametrize(("error", "reused"), [(NameError, 0), (KeyboardInterrupt, 5)])
def test_a_repeated_map_reuses_read_values_only_after_ctrl_c(world, mapping, error, reused, is_in_variable):
    variable = mapping(CALLS) if is_in_variable else None
    samples = leave(world, lambda: variable or mapping(CALLS), error)
    assert len(set(mapping(CALLS)) & set(samples)) == reused
    assert world.said(REUSES) == bool(reused)
    assert len(world.project.computed) == len(CALLS) + 5 - reused and not world.project.open_calls()


@pytest.mark.usual
def test_the_first_values_of_a_repeated_map_do_not_wait_for_the_calls_that_it_takes_over(world, mapping):
    leave(world, partial(mapping, CALLS))
    leave(world, partial(mapping, CALLS))
    assert world.project.open_calls() == list(CALLS[5:]) and not world.said(WITHDRAWN)


@pytest.mark.parametrize("error", [NameError, KeyboardInterrupt])
def test_after_an_exception_promised_calls_stay_behind_another_map(world, mapping, error):
    leave(world, partial(mapping, CALLS), error)
    assert len(list(mapping(OTHERS))) == len(OTHERS)
    world.exit()
    assert world.project.open_calls() == list(CALLS[5:]) and not world.said(WITHDRAWN)


@pytest.mark.parametrize("mapping", ["Master", "Executor", "joblib"], indirect=True)
def test_after_a_break_another_map_cancels_promised_calls_and_says_so_at_once(world, mapping):
    leave(world, partial(mapping, CALLS))
    others = mapping(OTHERS)
    assert world.said(f"{WITHDRAWN} 15 tasks")
    list(others)
    assert not world.project.open_calls()


@pytest.mark.parametrize("mapping", KINDS[:3], indirect=True)
def test_a_map_from_before_the_break_goes_first_too(world, mapping):
    iterators = [mapping(CALLS)]
    world.settle()
    others = mapping(OTHERS)
    leave(world, iterators.pop)
    list(others)
    assert world.project.open_calls() == list(CALLS[5:])


@pytest.mark.parametrize("mapping", ["joblib"], indirect=True)
def test_dropping_an_interrupted_generator_of_joblib_harms_neither_its_calls_nor_the_next(world, mapping):
    first = mapping(CALLS)
    leave(world, lambda: first, KeyboardInterrupt)
    second = mapping(OTHERS)
    first.close()
    assert len(list(second)) == len(list(mapping(OTHERS))) == len(OTHERS)
    assert world.project.open_calls() == list(CALLS[5:])


@pytest.fixture
def master(world):
    return pymw.Master("boinc", **world.options)


def test_the_last_call_of_a_left_map_does_not_wait_for_the_others(world, master):
    leave(world, partial(master.map, draw, CALLS))
    master.submit(draw, CALLS[-1]).result()
    assert world.project.open_calls() == list(CALLS[5:-1])


def test_cancelling_promised_futures_is_said_once_and_soon(world, master):
    futures = [master.submit(draw, x) for x in OTHERS]
    world.settle()
    for future in futures:
        future.cancel()
    world.dispatch()
    assert world.said(WITHDRAWN) == world.said(f"{WITHDRAWN} 3 tasks") == 1


@pytest.mark.parametrize("source", ["the map", "a future in the body"])
def test_our_own_exception_is_known_although_the_program_catches_it(world, master, source):
    iterators = [master.map(draw, CALLS, timeout=0)]
    world.settle()
    world.project.finish_next()
    world.tick()
    with master, suppress(pymw.errors.NotFinished):
        for _ in iterators.pop():
            if source != "the map":
                future = master.options(priority=1).submit(draw, 50)
                future.result(0)
    assert world.project.open_calls() == list(CALLS[1:])


@pytest.mark.parametrize("method", ["submit", "wait"])
def test_an_exception_from_the_master_in_a_loop_s_body_is_known(world, master, method):
    iterators = [master.map(draw, CALLS)]
    world.settle()
    with master, suppress(pymw.FunctionError, KeyboardInterrupt):
        for _ in iterators.pop():
            if method == "submit":
                master.submit(draw, (x for x in CALLS))
            world.interruption = KeyboardInterrupt
            master.wait()
    assert world.project.open_calls() == list(CALLS[1:])


@pytest.mark.parametrize("mapping", KINDS[:3], indirect=True)
def test_a_typo_between_two_equal_maps_does_not_join_them(world, mapping):
    first = mapping(CALLS)
    world.at_prompt(partial(next, first))
    world.at_prompt(partial(throw, NameError))
    assert not set(mapping(CALLS)) & set(first)


@pytest.mark.parametrize("mapping", KINDS[:3], indirect=True)
@pytest.mark.parametrize("between", [CALLS, OTHERS])
def test_an_interrupted_loop_continues_and_says_if_it_shares_values(world, mapping, between):
    first = mapping(CALLS)
    leave(world, lambda: first, NameError)
    second, rest = set(mapping(between)), set(first)
    assert len(rest) == 15 and world.said(REUSES) == bool(second & rest) == (between is CALLS)
    assert not set(mapping(CALLS)) & (second | rest)


@pytest.mark.parametrize("error", [KeyboardInterrupt, TimeoutError])
def test_a_pool_s_map_that_has_returned_nothing_is_taken_over_whole(world, error):
    with pymw.Pool(interface="boinc", **world.options) as pool:
        world.interruption = error
        with pytest.raises(error):
            pool.map(draw, CALLS)
        world.settle()
        world.project.finish_next(3)
        world.tick()
        assert set(pool.map(draw, CALLS)) == set(world.project.computed) and not world.said(REUSES)


def test_reuse_is_said_although_logging_is_muted(world, master, capsys, caplog):
    leave(world, partial(master.map, draw, CALLS), KeyboardInterrupt)
    caplog.set_level(logging.ERROR, "pymw")
    master.map(draw, CALLS)
    assert REUSES in capsys.readouterr().err


def test_a_start_reads_each_result_once_although_its_calls_arrive_little_by_little(world, master):
    master.map(draw, range(200, 500))
    world.tick()
    world.project.finish_next()
    world.settle()
    master.detach()
    assert max(len(job.calls) for job in world.project.open_jobs()) > 20
    world.project.finish_next(None)

    def calls():
        for x in range(200, 500):
            yield x
            world.turn()

    assert len(set(pymw.Master("boinc", **world.options).map(draw, calls()))) == 300
    assert len(world.project.fetched) == len(set(world.project.fetched))


@pytest.fixture
def with_effects(world):
    world.options["network"] = True


@pytest.mark.usefixtures("with_effects")
def test_after_a_break_no_call_with_effects_has_a_value_from_before_its_map(world, mapping):
    leave(world, partial(mapping, CALLS))
    world.project.finish_next(2)
    world.tick()
    world.project.finish_next(2)  # the program has not heard of these
    from_old_inputs = set(world.project.computed)
    assert len(from_old_inputs) > 5
    assert len(set(mapping(CALLS)) - from_old_inputs) == len(CALLS)
    assert len(world.project.computed) == len(from_old_inputs) + len(CALLS)
    assert not world.project.open_calls() and not world.said(WITHDRAWN)
    assert not world.said("may overwrite")


@pytest.mark.usefixtures("with_effects")
def test_a_repeated_call_with_effects_that_stays_in_its_old_job_is_a_doubt(world):
    with pymw.Pool(interface="boinc", **world.options) as pool:
        leave(world, partial(pool.imap, draw, range(200, 500)))
        largest = max(world.project.open_jobs(), key=lambda job: len(job.calls))
        world.project.deliver_call(largest)
        world.settle()
        list(pool.imap(draw, largest.calls[-2:]))
        world.project.finish_next(None)
        world.settle()
    assert world.said("may overwrite") == 1


@pytest.mark.usefixtures("with_effects")
def test_the_next_start_gives_each_map_with_effects_its_own_values(world):
    def program():
        with pymw.Master("boinc", **world.options) as master:
            values = master.map(draw, CALLS)
            world.settle()
            world.project.finish_next(None)
            world.settle()
            any(values)
            del values
            return list(master.map(draw, CALLS))

    first = program()
    assert program() == first and min(serial for _, serial in first) > len(CALLS)


@pytest.mark.usefixtures("with_effects")
@pytest.mark.parametrize("error", [NameError, KeyboardInterrupt])
def test_after_an_exception_a_map_says_that_it_takes_over_calls_with_effects(world, mapping, error):
    leave(world, partial(mapping, CALLS), error)
    list(mapping(CALLS))
    assert world.said("may have begun") == 1 and len(world.project.computed) <= len(CALLS) + 5


@pytest.mark.usefixtures("with_effects")
@pytest.mark.parametrize("asks_for_rest", [False, True])
def test_a_job_with_effects_is_replaced_whole_or_not_at_all(world, master, asks_for_rest):
    master.map(draw, range(200, 500))
    world.tick()
    world.project.finish_next()
    world.settle()
    master.detach()
    waiting, old_jobs = world.project.open_calls(), set(world.project.open_jobs())

    second = pymw.Master("boinc", memory=700 << 20, **world.options)
    second.map(draw, range(200, 300))
    world.settle()
    if asks_for_rest:
        second.map(draw, range(300, 500))
        world.settle()
    assert world.project.open_calls() == waiting and world.said("keep their earlier options") == 1
    assert old_jobs.isdisjoint(world.project.open_jobs()) == asks_for_rest
