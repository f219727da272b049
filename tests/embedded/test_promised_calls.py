"""After "you may now stop this program", the calls stay with the project, whatever happens next."""

from __future__ import annotations

import re
import shutil
import sqlite3
import time
from contextlib import ExitStack, closing

import pytest
from pymw.boinc.protocol.jobs import LOWEST_PRIORITY

from tests.embedded.night import LARGE, LINUX, PROMISE, SOON, WINDOWS, Night
from tests.embedded.volunteering import work_on_all
from tests.layers.index import as_only_index
from tests.support.soak import more, only_soaking
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow

STAY = "continue without this program"


@pytest.fixture
def night(tmp_path, packages, monkeypatch):
    index = as_only_index(tmp_path, monkeypatch)
    for name in ("shared", "other"):
        index.add(name)
    with ExitStack() as stack:
        made = Night(tmp_path, monkeypatch, stack)
        for platform in (LINUX, WINDOWS):
            made.project.add_version(packages.get(platform, "none"))
        made.client.ask()
        made.back_up()
        yield made


def go_home(night, calls=40, **options):
    """Leave the calls to the project, most of them in jobs of several."""
    night.submit(calls)
    night.start(**options)
    night.promise()
    night.leave("SIGINT")
    assert any(job.is_packed for job in night.open_jobs()) or calls < 10
    return night.open_calls()


IN_THE_BODY = """
with opened() as master:
    for value in master.map(square, CALLS[0]):
        say("in the body")
        time.sleep(600)
"""


def test_ctrl_c_in_the_loop_s_body_leaves_the_calls_although_the_network_stalls(night):
    night.submit(40)
    night.start(IN_THE_BODY)
    night.promise()
    night.hear("in the body")
    night.network.flows.clear()
    wait_for(lambda: night.network.swallowed, "a request that stalls", SOON)
    night.process.send_signal(2)
    time.sleep(6)  # the stall is the input of this test
    night.network.flows.set()
    night.wait()
    night.check()
    assert night.said(f"{len(night.open_calls())} tasks of the run") and night.said("pymw cancel")


def test_ctrl_c_ends_the_program_although_the_network_has_fallen_silent(night):
    night.submit(5)
    night.start()
    night.promise()
    night.network.flows.clear()
    wait_for(lambda: night.network.swallowed, "a request that stalls", SOON)
    night.process.send_signal(2)
    wait_for(
        lambda: night.process.poll() is not None, "the end, before any request's timeout", 55, night.tell
    )
    night.wait()
    assert night.said(STAY) and night.open_calls() == [0, 1, 2, 3, 4]


JOBLIB = """
import joblib
with joblib.parallel_config("pymw", **OPTIONS):
    joblib.Parallel({})(joblib.delayed(abs)(x) for x in CALLS[0])
"""
ENDINGS = {
    "joblib": ("SIGINT", JOBLIB.format("")),
    "terminate": (
        "SIGTERM",
        """
        pool = pymw.Pool(interface="boinc", **OPTIONS)
        signal.signal(signal.SIGTERM, lambda *_: (pool.terminate(), sys.exit(1)))
        pool.map(square, CALLS[0])
        """,
    ),
    "exit": (
        "SIGINT",
        """
        signal.signal(signal.SIGINT, lambda *_: sys.exit(1))
        with opened() as master:
            list(master.map(square, CALLS[0]))
        """,
    ),
    "asyncio": (
        "SIGINT",
        """
        import asyncio
        async def main():
            with pymw.Executor(interface="boinc", **OPTIONS) as executor:
                loop = asyncio.get_running_loop()
                await asyncio.gather(*[loop.run_in_executor(executor, square, x) for x in CALLS[0]])
        asyncio.run(main())
        """,
    ),
    "an error beside asyncio": (
        "SIGTERM",
        """
        import asyncio
        signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
        async def main():
            await asyncio.gather(*[asyncio.wrap_future(master.submit(square, x)) for x in CALLS[0]])
        master = opened()
        asyncio.run(main())
        """,
    ),
    "exit without with": (
        "SIGTERM",
        """
        signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
        list(opened().map(square, CALLS[0]))
        """,
    ),
    "finally": (
        "SIGINT",
        """
        master = opened()
        try:
            list(master.map(square, CALLS[0]))
        finally:
            master.shutdown()
        """,
    ),
    "kill_workers": (
        "SIGINT",
        """
        executor = pymw.Executor(interface="boinc", **OPTIONS)
        try:
            list(executor.map(square, CALLS[0]))
        except KeyboardInterrupt:
            executor.kill_workers()
        """,
    ),
    "own submit": (
        "SIGINT",
        """
        class Counting(pymw.Executor):
            def submit(self, *arguments):
                return super().submit(*arguments)
        with Counting(interface="boinc", **OPTIONS) as executor:
            list(executor.map(square, CALLS[0]))
        """,
    ),
}


@pytest.mark.parametrize("ending", [*list(ENDINGS)[:4], *more(*list(ENDINGS)[4:])])
def test_however_the_program_ends_it_withdraws_no_promised_call(night, ending):
    signal, body = ENDINGS[ending]
    night.submit(5)
    night.start(body)
    night.promise()
    night.leave(signal)
    assert night.open_calls() == [0, 1, 2, 3, 4]
    assert night.said("5 tasks of the run") and night.said("pymw cancel"), night.tell()


TIMEOUT = """
import asyncio
async def main():
    futures = [master.submit(square, x) for x in CALLS[0]]
    sys.stdin.readline()
    futures[0].cancel()
    say("at once", futures[0].cancelled())
    await asyncio.wait_for(asyncio.gather(*map(asyncio.wrap_future, futures[1:])), 0.01)
with opened() as master:
    try:
        asyncio.run(main())
    except asyncio.TimeoutError:
        pass
"""


def test_a_timeout_of_asyncio_counts_as_a_break(night):
    night.submit(3)
    night.start(TIMEOUT)
    night.promise()
    night.leave("go on")
    assert night.said("at once True") and not night.open_calls()
    assert sum(map(int, re.findall(r"has withdrawn (\d+) task", "".join(night.lines)))) == 3


def test_joblib_with_few_jobs_at_a_time_gets_no_promise(night):
    night.submit(60)
    night.start(JOBLIB.format("n_jobs=8"))
    night.hear("finishes only while this program is running: joblib")
    wait_for(lambda: len(night.open_calls()) >= 16, "16 calls", SOON, night.tell)
    assert len(night.open_calls()) == 16 and not night.said(PROMISE)


def test_the_promise_says_when_more_calls_may_come_and_is_said_again(night):
    night.start()
    night.order("master.submit(square, 1)")
    night.hear("the unfinished call of the run")
    assert night.said("If the program has no more calls to submit")
    night.order("master.map(square, [2, 3])")
    night.hear("all 3 unfinished calls")
    assert night.said("If the program has no more") == 1 and night.open_calls() == [1, 2, 3]


@pytest.mark.parametrize("mistake", ["next(values) / 0", *more("typo", "master.map(square, 5)")])
def test_a_mistake_at_the_next_start_cancels_nothing(night, mistake):
    left = go_home(night)
    night.start(f"with opened() as master:\n    values = master.map(square, CALLS[0])\n    {mistake}")
    assert night.wait() == 1
    assert night.open_calls() == left and night.said(f"{len(left)} tasks of the run")


def test_a_program_that_cancels_some_calls_of_a_job_leaves_the_others(night):
    left = go_home(night)
    job = next(job for job in night.open_jobs() if job.is_packed)
    night.start(f"with opened() as master:\n    master.map(square, {job.calls[:1]})\n    master.cancel()")
    assert night.wait() == 0 and night.open_calls() == left


def test_the_calls_of_an_earlier_start_get_new_jobs_after_a_restore(night):
    go_home(night)
    night.submit(1)  # for a promise, which shows that the program has found the earlier jobs
    night.start()
    night.promise()
    left = set(night.open_calls())
    night.restore()
    wait_for(lambda: left <= set(night.open_calls()), "all calls again", SOON, night.tell)
    assert len(left) > 30


@pytest.mark.parametrize("change", ["memory", *more("package", "platform")])
def test_new_options_packages_and_platforms_replace_only_unstarted_jobs(night, change):
    night.require("shared")
    left = go_home(night, **{"memory": 4e9} if change == "memory" else {"environment": "requirements.txt"})
    first_layers = night.open_jobs()[0].spec["inputs"][2:]
    night.take()
    taken = {task.workunit for task in night.client.tasks.values()} & {job.name for job in night.jobs()}
    if change == "platform":
        night.new_client(WINDOWS).ask(0)
    if change == "package":
        night.require("shared", "other")
    night.start(memory=2e8 if change == "memory" else None)
    has_change = {
        "memory": lambda job: job.spec["memory_bound"] == 2e8,
        "package": lambda job: job.spec["inputs"][2:] != first_layers,
        "platform": lambda job: WINDOWS in job.spec["platforms"],
    }[change]

    def unchanged():
        return {job.name for job in night.open_jobs() if not has_change(job)}

    wait_for(lambda: unchanged() == taken, "only the started jobs to stay", SOON, night.tell)
    assert taken and night.open_calls() == left
    night.leave("SIGINT")
    night.collect()
    assert set(night.computed.values()) == {1}


def test_a_start_with_the_same_options_replaces_no_job(night):
    go_home(night)
    night.submit(1)
    night.start()
    night.promise()
    assert all(job.is_open or job.has_result for job in night.jobs())


def forget_terms(night):
    """Make the run like one of 1.5.0."""
    with closing(sqlite3.connect(night.run / "run.sqlite")) as db:
        db.execute("DROP TABLE jobs")


def test_the_jobs_of_an_earlier_release_are_replaced_if_no_computer_can_run_them(night):
    left = go_home(night, calls=3, memory=4e11)
    forget_terms(night)
    night.start(memory=2e8)

    def sizes():
        return {job.spec["memory_bound"] for job in night.open_jobs()}

    wait_for(lambda: sizes() == {2e8}, "smaller jobs", SOON, night.tell)
    assert night.open_calls() == left


def test_a_run_that_an_earlier_release_has_left_is_finished(night):
    go_home(night)
    forget_terms(night)
    night.finish()
    night.submit(1)  # only new jobs are followed by the promise
    night.start()
    night.promise()
    assert all(job.is_open or job.has_result for job in night.jobs()), "no job was replaced"
    night.leave("SIGINT")
    night.collect()
    assert set(night.computed.values()) == {1}


def test_a_full_disk_in_the_morning_loses_no_result(night):
    go_home(night)
    night.start()
    night.fill_disk()
    night.finish_all()
    night.hear("cannot be written")
    night.leave("typo")
    night.check()
    night.collect()
    assert set(night.computed.values()) == {1}


WITH_FILES = """
def write(x):
    open("out.txt", "w").write(str(x))
with opened() as master:
    futures = [master.options(outputs=["out.txt"], retries=1).submit(write, x) for x in (1, 2)]
    say("texts", [future.exception() or future.files["out.txt"].read_text() for future in futures])
"""


@pytest.mark.parametrize("fault", ["not mounted", *more("in the way")])
def test_results_stay_in_the_project_until_their_files_are_saved(night, tmp_path, fault):
    night.start(WITH_FILES, files_to=str(tmp_path / "disk" / "files"), portable=True)
    wait_for(lambda: len(night.open_jobs()) == 2, "the jobs", SOON, night.tell)
    night.leave("SIGINT")
    while work_on_all(night.project, night.client, tmp_path, 0):
        pass
    (tmp_path / "disk").rename(tmp_path / "unmounted")
    obstacle = tmp_path / "disk" if fault == "not mounted" else tmp_path / "disk/files/sweep/write-1"
    obstacle.parent.mkdir(parents=True, exist_ok=True)
    obstacle.touch()
    night.start(WITH_FILES)
    night.wait()
    assert night.said("Not a directory") and not night.saved(state=3), night.tell()
    obstacle.unlink()
    night.start(WITH_FILES)
    night.wait()
    assert night.said("texts ['1', '2']"), night.tell()


def test_calls_that_run_again_for_deleted_files_stay_with_the_project(night, tmp_path):
    def leave_and_compute():
        night.start(WITH_FILES.replace(", retries=1", ""), portable=True)
        night.hear(PROMISE)
        night.leave("SIGINT")
        while work_on_all(night.project, night.client, tmp_path, 0):
            pass

    for _ in range(2):
        leave_and_compute()
        night.start(WITH_FILES)
        assert night.wait() == 0 and night.said("texts ['1', '2']"), night.tell()
        shutil.rmtree(night.run / "files")


@only_soaking("other tests here have Ctrl-C at other moments")
def test_ctrl_c_while_the_morning_s_values_download_loses_none(night):
    go_home(night)
    night.finish_all()
    night.network.stalled_file = b"get_output"
    night.start()
    night.leave("SIGINT")
    night.network.may_download.set()
    night.check()
    night.collect()
    assert set(night.computed.values()) == {1}


def test_later_calls_may_return_larger_values(night):
    night.maps.append([*range(20), *range(9 * LARGE, 9 * LARGE + 20)])
    night.start(max_result="20kB")
    night.promise()
    night.leave("SIGINT")
    night.finish_all()
    night.start()
    wait_for(lambda: night.saved() == night.calls(), "the values, without any new job", SOON, night.tell)


NOTEBOOK = """
master = opened()
try:
    for value in master.map(square, CALLS[0]):
        say("has", value)
        {body}
except KeyboardInterrupt as error:
    sys.last_value = error  # as IPython does
    say("interrupted")
say("values", list(master.map(square, CALLS[0])))
master.shutdown()
"""


@pytest.mark.parametrize("body", [*more("pass"), "time.sleep(600)"], ids=["waiting", "in the body"])
def test_a_repeated_map_takes_over_the_calls_of_an_interrupted_one(night, body):
    night.submit(6)
    night.start(NOTEBOOK.format(body=body))
    night.promise()
    night.finish()
    night.hear("has 0")
    night.process.send_signal(2)
    night.hear("interrupted")
    wait_for(lambda: not night.finish() and night.said("values [0, 1, 4, 9, 16, 25]"), "", SOON, night.tell)
    assert night.wait() == 0 and night.computed == dict.fromkeys(range(6), 1)
    assert night.said("reuses the values") == 1


CELLS = """
import code
for cell in sys.stdin:
    code.InteractiveInterpreter(globals()).runsource(cell)
    say("obeyed")
"""


def interrupt_a_loop(night, opening, making, reading="next(values)"):
    """Run a notebook's cells up to an exception in the body of a loop whose iterator is in a variable."""
    night.submit(6)
    night.start(opening + CELLS)
    night.order(f"values = {making}")
    night.promise()
    night.finish()
    night.order(f"{reading}; raise KeyboardInterrupt")
    night.finish()


def read_all(night, iterator):
    before = night.said("obeyed")
    print(f"say('values', list({iterator}))", file=night.process.stdin, flush=True)
    wait_for(lambda: not night.finish() and night.said("obeyed") > before, "the values", SOON, night.tell)


def await_postponed(night, calls, behind):
    """Let the program replace its jobs first: a volunteer who took one meanwhile would repeat its call."""
    expected = sorted([(x, True) for x in calls] + [(x, False) for x in behind])

    def is_settled():
        places = [(x, job.priority == LOWEST_PRIORITY) for job in night.open_jobs() for x in job.calls]
        return sorted(places) == expected

    wait_for(is_settled, "each call to be in one job with its priority", SOON, night.tell)


MASTER, POOL = "master = opened()", "pool = pymw.Pool(interface='boinc', **OPTIONS)"


@pytest.mark.parametrize(
    ("opening", "making"),
    [
        (MASTER, "master.map(square, CALLS[0])"),
        *more((POOL, "pool.imap(square, CALLS[0])")),
        *more((MASTER, "master.map(square, iter(CALLS[0]))"), (POOL, "pool.imap(square, iter(CALLS[0]))")),
    ],
)
def test_a_repeated_map_shares_the_calls_of_one_that_is_still_in_a_variable(night, opening, making):
    interrupt_a_loop(night, opening, making)
    night.order(f"values = {making}")
    read_all(night, "values")
    assert night.said("values [0, 1, 4, 9, 16, 25]") and night.computed == dict.fromkeys(range(6), 1)
    read_all(night, making)
    assert night.computed == dict.fromkeys(range(6), 2), "after a completed map, equal calls are new"


@pytest.mark.parametrize("making", more("pool.map_async(square, CALLS[0])"))
def test_a_repeated_map_shares_the_calls_for_which_the_program_was_waiting(night, making):
    interrupt_a_loop(night, POOL, making, reading="values.wait(0)")
    read_all(night, f"{making}.get()")
    assert night.said("values [0, 1, 4, 9, 16, 25]") and night.computed == dict.fromkeys(range(6), 1)


def test_an_interrupted_loop_can_be_continued_after_other_calls_and_after_some_of_its_own(night):
    interrupt_a_loop(night, MASTER, "master.map(square, CALLS[0])")
    night.order("others = master.map(square, [7, 4])")
    await_postponed(night, [2, 3, 5], behind=[4, 7])
    read_all(night, "others")
    read_all(night, "values")
    assert night.said("values [49, 16]") and night.said("values [1, 4, 9, 16, 25]")
    assert set(night.computed.values()) == {1}


def test_the_project_sends_the_calls_of_a_left_loop_last(night):
    interrupt_a_loop(night, MASTER, "master.map(square, CALLS[0])")
    before = {job.name for job in night.open_jobs() if job.calls != [5]}
    night.order("last = master.submit(square, 5)")
    wait_for(lambda: not before & {job.name for job in night.open_jobs()}, "new jobs", SOON, night.tell)
    night.finish()
    assert night.computed[5] and night.open_calls() == [2, 3, 4]
    night.leave("SIGKILL")
    night.finish_all()
    assert night.computed == dict.fromkeys(range(6), 1)
