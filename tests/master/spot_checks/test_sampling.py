"""Which values a spot check chooses."""

import time
import weakref
from types import SimpleNamespace

import pytest
from pymw.future import Future, Owner
from pymw.programs.user_function import UserFunction
from pymw.spot_checks import sampling
from pymw.spot_checks.sampling import Rank, Sampler
from pymw.tasks.ending import VALUE, Ending
from pymw.tasks.options import Options


def offer(sampler, count, host="1", platform="linux", elapsed="1", **given):
    options = Options().changed(**given)
    work = UserFunction(abs, options)
    packed = work.pack((1,), {})
    tasks = [Future(work, *packed, options, Owner()) for _ in range(count)]
    sampler.note_submission(tasks[0], (1,))
    facts = {"host": host, "boinc-platform": platform, "elapsed": elapsed}
    end = Ending(VALUE, facts=facts, finished=time.time())
    sampler.offer([(task, number, None, end) for number, task in enumerate(tasks)])


def taken(sampler):
    return [(rank, sampler.take(rank).computer) for rank in iter(sampler.due, None)]


def test_platforms_come_first_then_unchecked_computers_within_the_share():
    sampler = Sampler(1 / 50, "")
    offer(sampler, 160)
    offer(sampler, 1, host="2")
    offer(sampler, 1, host="3", platform="windows")
    first, new, other = Rank
    assert taken(sampler) == [(first, "3"), (first, "1"), (new, "2"), (other, "1"), (other, "1")]


def test_the_first_check_is_not_always_of_the_same_call():
    chosen = set()
    for _ in range(10):
        sampler = Sampler(1 / 50, "")
        offer(sampler, 30)
        chosen.add(sampler.take(Rank.FIRST).data)
    assert len(chosen) > 1


@pytest.mark.parametrize(
    ("options", "reason"),
    [({"gpu": "opencl"}, "it uses a GPU"), ({"runtime": "wasi"}, "it runs in the wasi runtime")],
)
def test_calls_that_need_more_than_this_python_are_not_repeated(options, reason):
    sampler = Sampler(1.0, "")
    offer(sampler, 3, **options)
    assert (taken(sampler), list(sampler.reasons.values())) == ([], [reason])


def test_no_reported_time_exempts_a_call_or_lifts_its_limit():
    for elapsed in ("0", "-1", "nan", "inf", "1e9", "long"):
        sampler = Sampler(1 / 50, "")
        offer(sampler, 1, elapsed=elapsed)
        assert 60 <= sampler.take(Rank.FIRST).time_limit <= 86_400


@pytest.mark.parametrize(("elapsed", "limit"), [("1", 60), ("30", 300), ("1e9", 86_400), ("long", 86_400)])
def test_the_wait_for_a_volunteer_adds_nothing_to_the_time_of_a_fork(monkeypatch, elapsed, limit):
    tomorrow = time.time() + 86_400
    monkeypatch.setattr(sampling, "time", SimpleNamespace(time=lambda: tomorrow))
    sampler = Sampler(1 / 50, "")
    offer(sampler, 1, elapsed=elapsed)
    assert sampler.take(Rank.FIRST).time_limit_of_fork == limit


def test_few_calls_are_kept_if_the_checks_do_not_keep_up(monkeypatch):
    alive = weakref.WeakSet()

    class Counted(sampling.Sample):
        def __init__(self, *arguments):
            super().__init__(*arguments)
            alive.add(self)

    monkeypatch.setattr(sampling, "Sample", Counted)
    sampler = Sampler(1.0, "")
    offer(sampler, 5000)
    assert 1 < len(alive) < 20
