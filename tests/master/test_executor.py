"""pymw.Executor in the place of a ProcessPoolExecutor: the same program, with the same outcome."""

import functools
import gc
import itertools
import logging
import multiprocessing
import os
import pickle
import subprocess
import sys
import textwrap
import threading
import time
import weakref
from concurrent.futures import BrokenExecutor, ProcessPoolExecutor, ThreadPoolExecutor
from concurrent.futures.process import BrokenProcessPool

import pymw
import pytest
from loky.backend import get_context
from pymw.system import interrupts

from tests.master.interfaces.tasks import SOON, is_alive, touch_and_wait_for
from tests.support.soak import more
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow

METHODS = ["fork", "spawn", "forkserver"]


def run(tmp_path, source, **options):
    program = tmp_path / "program.py"
    program.write_text(textwrap.dedent(source))
    return subprocess.run(
        [sys.executable, program], capture_output=True, text=True, timeout=120, check=False, **options
    )


@pytest.mark.parametrize("executor", ["ProcessPoolExecutor(1)", "pymw.Executor(1)"])
@pytest.mark.parametrize("end", ["", "del ex", *more("raise ValueError")])
def test_the_end_of_the_program_waits_for_tasks(tmp_path, executor, end):
    done = run(
        tmp_path,
        f"""
        import time, pymw
        from concurrent.futures import ProcessPoolExecutor
        def late(): time.sleep(0.5); print("late", flush=True)
        if __name__ == "__main__":
            ex = {executor}
            ex.submit(late)
            values = ex.map(print, ["a", "b", "c"])
            {end}
        """,
    )
    assert sorted(done.stdout.split()) == ["a", "b", "c", "late"], done.stderr


def test_no_task_can_be_submitted_after_the_end_of_the_program(tmp_path):
    done = run(
        tmp_path,
        """
        import atexit, pymw
        ex = pymw.Executor(1)
        @atexit.register
        def last(): ex.submit(id, None)
        """,
    )
    assert "RuntimeError: cannot schedule new futures" in done.stderr


def test_what_tasks_print_is_shown_as_it_comes(capsys):
    def say(word, seconds=0):
        print(word)
        print("wrong", file=sys.stderr)
        print("no end of line", end="", flush=True)
        time.sleep(seconds)

    with pymw.Executor(1) as executor:
        future = executor.submit(say, "hello")
        future.result(SOON)
        assert capsys.readouterr() == ("hello\nno end of line", "wrong\n")
        assert (future.stdout, future.stderr) == ("hello\nno end of line", "wrong\n")
        list(executor.map(say, ["a", "b"]))
        assert capsys.readouterr().out == "a\nno end of lineb\nno end of line"
        slow = executor.submit(say, "now", 60)
        seen = []
        wait_for(lambda: seen.append(capsys.readouterr().out) or "now" in "".join(seen))
        assert not slow.done()
        executor.cancel()


def test_what_tasks_log_is_handled_by_the_loggers_of_the_program(caplog):
    def work():
        logging.getLogger("lab").debug("%d of %s", 3, "four")
        try:
            raise ValueError("here")
        except ValueError:
            logging.getLogger("lab").exception("failed")

    caplog.set_level(logging.DEBUG, "lab")
    with pymw.Executor(1) as executor:
        future = executor.submit(work)
        future.result(SOON)
    first, second = (record for record in caplog.records if record.name == "lab")
    assert (first.getMessage(), first.levelno) == ("3 of four", logging.DEBUG)
    assert second.getMessage() == "failed" and "ValueError: here" in second.exc_text
    assert "3 of four" in future.stderr


def test_the_program_s_own_handlers_get_what_tasks_log(tmp_path):
    program = tmp_path / "program.py"
    program.write_text(
        "import logging, sys\nimport pymw\n"
        "logging.basicConfig(level=logging.INFO, filename=sys.argv[1], format='%(levelname)s %(message)s')\n"
        "def work(x): logging.getLogger('lab').info('task %d', x)\n"
        "if __name__ == '__main__':\n"
        "    with pymw.Executor(1) as executor: list(executor.map(work, range(3)))\n"
    )
    subprocess.run([sys.executable, program, tmp_path / "log"], check=True, timeout=120)
    assert (tmp_path / "log").read_text() == "INFO task 0\nINFO task 1\nINFO task 2\n"


class Leaving:
    def __reduce__(self):
        sys.exit("no")


lock = queue = value = None
bystander = [Leaving()]  # a fork looks at all variables, to see which ones its initializer changes


def begin(*shared):
    global lock, queue, value
    lock, queue, value = shared
    queue.put("begun")


def add(number):
    with lock:
        value.value += number


@pytest.mark.parametrize("method", METHODS)
@pytest.mark.parametrize("executor", [ProcessPoolExecutor, pymw.Executor])
def test_an_initializer_shares_locks_queues_and_values(method, executor):
    context = multiprocessing.get_context(method)
    shared = context.Lock(), context.Queue(), context.Value("i", 0)
    with executor(2, context, begin, shared) as pool:
        list(pool.map(add, range(20)))
    assert shared[2].value == sum(range(20))
    assert shared[1].get(timeout=SOON) == "begun"


def test_a_module_of_the_program_may_keep_what_its_initializer_assigns(tmp_path):
    (tmp_path / "counting.py").write_text("""if True:
        total = None

        def begin(shared):
            global total
            total = shared

        def add(number):
            with total:
                total.value += number
    """)
    source = """
        import multiprocessing
        import counting
        import pymw

        if __name__ == "__main__":
            counting.total = multiprocessing.Value("i", 0)
            with pymw.Executor(2, initializer=counting.begin, initargs=(counting.total,)) as pool:
                list(pool.map(counting.add, range(5)))
            print(counting.total.value)
    """
    assert run(tmp_path, source).stdout.split() == ["10"]


def test_an_initializer_runs_beside_shared_and_deeply_nested_tuples(tmp_path):
    (tmp_path / "trees.py").write_text(
        "shared = deep = ()\n"
        "for _ in range(60): shared = (shared, shared)\n"
        "for _ in range(5000): deep = (deep,)\n"
        "def begin(): pass\n"
    )
    program = "import pymw, trees\nprint(pymw.Executor(1, None, trees.begin).submit(abs, -1).result())"
    command = [sys.executable, "-c", program]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=SOON, check=False)
    assert done.stdout == "1\n", done.stderr


def test_an_initializer_shares_locks_of_loky():
    context = get_context("loky")
    shared = context.Queue()
    with pymw.Executor(1, context, begin, (context.Lock(), shared, None)) as pool:
        assert pool.submit(abs, -1).result(SOON) == 1
    assert shared.get(timeout=SOON) == "begun"


def test_an_initializer_runs_once_in_each_process_and_its_arguments_may_be_plain():
    calls = []

    def prepare(word):
        calls.append(word)

    with pymw.Executor(1, initializer=prepare, initargs=("ready",)) as pool:
        assert pool.submit(os.getpid).result(SOON) != os.getpid()


def fail():
    raise ValueError("in the initializer")


def test_an_initializer_that_fails_breaks_the_pool():
    with pymw.Executor(1, initializer=fail) as pool:
        error = pool.submit(abs, 1).exception(SOON)
        assert isinstance(error, BrokenProcessPool) and "ValueError: in the initializer" in str(error)
        with pytest.raises(BrokenExecutor):
            pool.submit(abs, 1)


def test_a_failing_initializer_with_a_thread_breaks_the_pool():
    def begin():
        threading.Thread(target=time.sleep, args=(1000,)).start()
        raise ValueError

    with pymw.Executor(1, initializer=begin) as pool:
        assert "ValueError" in str(pool.submit(abs, 1).exception(SOON))


def test_a_process_is_replaced_after_its_tasks():
    with pymw.Executor(1, max_tasks_per_child=3) as pool:
        pids = [pool.submit(os.getpid).result(SOON) for _ in range(7)]
        assert [pids.count(pid) for pid in dict.fromkeys(pids)] == [3, 3, 1]
        assert len(set(pool.map(lambda _: os.getpid(), range(6)))) >= 2


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux says how much memory a process has")
def test_a_process_that_leaks_is_replaced():
    def leak(_):
        vars(sys).setdefault("leaked", []).append(bytearray(b"x") * 20_000_000)
        return os.getpid(), len(sys.leaked)

    with pytest.warns(UserWarning, match="memory leak") as warned, pymw.Executor(1) as pool:
        seen = [pool.submit(leak, number).result(SOON) for number in range(40)]
    assert len({pid for pid, _ in seen}) >= 2
    assert max(number for _, number in seen) < 25 and len(warned) == 1


@pytest.mark.parametrize("end", [os.abort, functools.partial(os._exit, 3)])
def test_a_killed_worker_is_a_broken_process_pool(end):
    with pymw.Executor(1) as pool:
        with pytest.raises(BrokenProcessPool) as caught:
            pool.submit(end).result(SOON)
        assert isinstance(caught.value, pymw.WorkerDied)
        assert isinstance(pickle.loads(pickle.dumps(caught.value)), BrokenProcessPool)
        assert pool.submit(abs, -1).result(SOON) == 1  # unlike one of the standard library


def test_what_cannot_be_pickled_is_a_pickling_error():
    with pymw.Executor(1) as pool:
        assert isinstance(pool.submit(id, threading.Lock()).exception(SOON), pickle.PicklingError)
        assert isinstance(pool.submit(threading.Lock).exception(SOON), pickle.PicklingError)


def touch(path, seconds):
    time.sleep(seconds)
    path.touch()


def test_a_running_task_is_not_cancelled(tmp_path):
    with pymw.Executor(1) as pool:
        running = pool.submit(touch_and_wait_for, tmp_path / "began", tmp_path / "go")
        wait_for((tmp_path / "began").exists)
        waiting = [pool.submit(touch, tmp_path / str(number), 0) for number in range(20)]
        assert not running.cancel()
        assert waiting[-1].cancel() and waiting[-1].cancelled()
        waiting[-2].add_done_callback(lambda _: (tmp_path / "go").touch())  # when shutdown cancels it
        pool.shutdown(cancel_futures=True)
    assert running.result(SOON) == "went"
    assert sum(one.cancelled() for one in waiting) > 10


def test_tasks_finish_although_the_block_is_left_by_an_exception(tmp_path):
    with pytest.raises(KeyError), pymw.Executor(1) as pool:
        futures = [pool.submit(touch, tmp_path / str(number), 0.01) for number in range(5)]
        raise KeyError
    assert [future.exception() for future in futures] == [None] * 5


class Model:
    def run(self):
        return 1

    __call__ = run


@pytest.mark.parametrize(
    "held_by",
    [
        lambda model: model.run,
        lambda model: functools.partial(Model.run, model),
        lambda model: lambda: model.run() + 0,
        lambda model: model,
    ],
)
def test_what_a_function_holds_is_freed_after_its_task(held_by):
    model = Model()
    reference = weakref.ref(model)
    with pymw.Executor(1) as pool:
        future = pool.submit(held_by(model))
        assert future.result(SOON) == 1
        gc.disable()
        try:
            del model
            wait_for(lambda: reference() is None)
        finally:
            gc.enable()


def test_each_process_and_the_program_may_have_their_own_connection(tmp_path):
    """In a variable of a module or of the program itself, which cannot be sent."""
    (tmp_path / "store.py").write_text("""if True:
        import sqlite3
        connection = None

        def connect(number):
            global connection
            connection = sqlite3.connect(":memory:")
            connection.execute(f"create table numbers as select {number}")

        def read():
            return connection.execute("select * from numbers").fetchone()[0]
    """)
    source = """
        import pymw
        import store

        def connect(number):
            global own
            store.connect(number)
            own = store.connection

        def read():
            return own.execute("select * from numbers").fetchone()[0], store.read()

        if __name__ == "__main__":
            connect(1)
            with pymw.Executor(1, initializer=connect, initargs=(2,)) as pool:
                print(*pool.submit(read).result(), pool.submit(store.read).result(), *read())
    """
    assert run(tmp_path, source).stdout.split() == ["2", "2", "2", "1", "1"]


def test_processes_end_when_the_last_user_of_the_pool_is_gone():
    pool = pymw.Executor(1)
    gc.disable()
    try:
        process = pool.submit(os.getpid).result(SOON)
        values = pool.map(abs, [-1, 2])
        del pool
        wait_for(lambda: not is_alive(process))
        assert list(values) == [1, 2]
    finally:
        gc.enable()


def test_a_task_may_end_before_submit_returns(monkeypatch):
    class Late:
        def __enter__(self):
            pass

        def __exit__(self, *_):
            if threading.current_thread() is threading.main_thread():
                wait_for(lambda: pool.status()["finished"])

    with pymw.Executor(1) as pool:
        gc.collect()  # the finalizers of earlier tests' masters need the real `delayed`
        with monkeypatch.context() as patch:
            patch.setattr(interrupts, "delayed", Late())
            future = pool.submit(abs, -1)
            assert future.done()
        assert future.result() == 1


def test_it_has_the_arguments_of_a_process_pool():
    with pytest.raises(TypeError, match="callable"):
        pymw.Executor(initializer=3)
    with pytest.raises(ValueError, match="max_tasks_per_child"):
        pymw.Executor(max_tasks_per_child=0)
    with pytest.raises(ValueError, match="fork"):
        pymw.Executor(1, multiprocessing.get_context("fork"), max_tasks_per_child=1)
    with ThreadPoolExecutor(1) as threads, pytest.raises(ValueError, match="need the interface"):
        pymw.Executor(interface=threads, initializer=print)
    with pymw.Executor(3) as pool:
        assert pool._max_workers == 3  # tqdm and Dask look at it


def _count(lock, counts):
    with lock:
        counts.append(1)


@pytest.mark.parametrize("pool_class", [pymw.Executor, pymw.Master])
def test_a_task_may_have_the_only_proxy_of_a_manager_s_object(pool_class):
    with multiprocessing.get_context("spawn").Manager() as manager, pool_class(1) as pool:
        counts = manager.list()
        futures = [pool.submit(_count, manager.Lock(), counts)]
        values = pool.map(_count, (manager.Lock() for _ in range(2)), [counts] * 2)
        assert [futures[0].result(SOON), *values, len(counts)] == [None, None, None, 3]


def test_arguments_live_until_their_task_ends(tmp_path):
    def wait(_):
        while not (tmp_path / "go").exists():
            time.sleep(0.01)

    with pymw.Executor(1) as pool:
        argument = {1}
        reference, future = weakref.ref(argument), pool.submit(wait, argument)
        del argument
        is_kept = reference() is not None
        (tmp_path / "go").touch()
        future.result(SOON)
        wait_for(lambda: reference() is None)
    assert is_kept


def test_a_worker_looks_like_one_of_multiprocessing():
    def look():
        own, parent = multiprocessing.current_process(), multiprocessing.parent_process()
        return own.name == f"SpawnProcess-{own._identity[0]}", parent.pid, parent.is_alive()

    with pymw.Executor(1) as pool:
        assert pool.submit(look).result(SOON) == (True, os.getpid(), True)


@pytest.mark.skipif(sys.platform == "win32", reason="Windows has no resource tracker")
def test_shared_memory_is_tracked_by_the_program_and_outlives_a_worker(tmp_path):
    done = run(
        tmp_path,
        """
        import os, pymw
        from multiprocessing import resource_tracker, shared_memory

        def tracker(name):
            opened = shared_memory.SharedMemory(name)
            opened.buf[0] = 7
            return os.fstat(resource_tracker.getfd()).st_ino

        memory = shared_memory.SharedMemory(create=True, size=1)
        with pymw.Executor(1) as pool:
            is_same = pool.submit(tracker, memory.name).result() == os.fstat(resource_tracker.getfd()).st_ino
        print(is_same, memory.buf[0])
        memory.unlink()
        """,
    )
    assert (done.stdout, done.stderr) == ("True 7\n", "")


def test_workers_can_be_killed():
    pool = pymw.Executor(1)
    process = pool.submit(os.getpid).result(SOON)
    future = pool.submit(time.sleep, 1000)
    wait_for(future.running)
    pool.kill_workers()
    assert isinstance(future.exception(0), BrokenProcessPool)
    assert not pool.is_usable and not is_alive(process)


def test_programs_stop_a_worker_through_its_process():
    with pymw.Executor(1) as pool:
        futures = [pool.submit(time.sleep, 1000) for _ in range(5)]
        (process,) = pool._processes.values()
        assert process.is_alive()
        process.terminate()
        assert all(isinstance(future.exception(SOON), BrokenProcessPool) for future in futures)
        process.join(SOON)
        assert not process.is_alive() and not pool.is_usable


def test_the_first_tasks_belong_to_free_workers():
    pool = pymw.Executor(2)
    futures = [pool.submit(time.sleep, 0.1) for _ in range(50)]
    pool.shutdown(cancel_futures=True)
    assert [future.cancelled() for future in (*futures[:2], futures[-1])] == [False, False, True]


@pytest.mark.parametrize("item", [lambda number: number, lambda number: [number]])
def test_a_map_that_reads_at_once_takes_endless_generators(item, monkeypatch):
    for module in ("chunking", "mapping"):
        monkeypatch.setattr(f"pymw.maps.{module}.MOST_AT_ONCE", 50)
    with pymw.Executor(2) as pool:
        values = pool.map(repr, (item(number) for number in itertools.count()))
        assert list(itertools.islice(values, 200)) == [repr(item(number)) for number in range(200)]
        values.close()


def test_a_map_that_reads_at_once_sends_each_call_as_it_was_yielded():
    def reusing(box):
        for box[0] in range(20):
            yield box

    with pymw.Executor(2) as pool:
        for chunksize in (None, 3):
            assert list(pool.map(sum, reusing([0]), chunksize=chunksize)) == list(range(20))


def test_a_single_worker_s_variables_are_overridden_by_the_program_s(tmp_path):
    source = """
        import pymw
        count = 0
        def add():
            global count
            count += 1
        def read(): return count
        with pymw.Executor(1) as pool:
            pool.submit(add)
            print(pool.submit(read).result())
            count = 10
            print(pool.submit(read).result())
    """
    assert run(tmp_path, source).stdout.split() == ["1", "10"]


@pytest.mark.parametrize("pool", ["Executor(1)", "Master('generic')", *more("Master(1)")])
def test_a_library_may_have_its_own_class_of_logger(tmp_path, pool):
    (tmp_path / "stars.py").write_text("""if True:
        import logging
        class Own(logging.Logger):
            def prepare(self): self.setLevel("INFO")
        logging.setLoggerClass(Own)
        log = logging.getLogger("stars")
        logging.setLoggerClass(logging.Logger)
        log.prepare()
    """)
    source = f"""
        import logging, pymw, stars
        logging.basicConfig()
        def work():
            import stars
            return stars.log.level
        with pymw.{pool} as pool: print(pool.submit(work).result())
    """
    assert run(tmp_path, source).stdout == "20\n"


@pytest.mark.parametrize("pool", ["Executor(1)", "Master(1)"])
def test_plain_loggers_keep_their_levels_after_a_library_has_set_the_class(tmp_path, pool):
    source = f"""
        import logging, pymw
        logging.basicConfig()
        logging.getLogger("lab").setLevel(13)
        logging.setLoggerClass(type("Verbose", (logging.Logger,), {{}}))  # as pip does when it is imported
        with pymw.{pool} as pool: print(pool.submit(lambda: logging.getLogger("lab").level).result())
    """
    assert run(tmp_path, source).stdout == "13\n"


@pytest.mark.parametrize(("loading", "cause"), [(int, "ValueError"), (sys.exit, "SystemExit")])
def test_what_cannot_be_loaded_is_named_as_the_cause(loading, cause):
    class Broken:
        def __reduce__(self):
            return loading, ("no number",)

    with pymw.Executor(1) as pool:
        argument, value = (pool.submit(*call).exception(SOON) for call in [(id, Broken()), (Broken,)])
    assert isinstance(argument, pymw.LoadError) and "arguments" in str(argument)
    assert isinstance(value, pymw.ResultLost)
    assert cause in str(argument.__cause__) and cause in str(value.__cause__)


def test_a_class_with_a_string_for_its_slots_comes_back():
    class One:
        __slots__ = "one"  # noqa: PLC0205

    value = One()
    value.one = 1
    with pymw.Executor(1) as pool:
        found = pool.submit(lambda given: given, value).result(SOON)
    assert (type(found), found.one, One.__slots__) == (One, 1, "one")


def test_a_function_may_have_a_keyword_argument_named_self():
    with pymw.Executor(1) as pool:
        assert pool.submit(dict, self=1, fn=2).result(SOON) == {"self": 1, "fn": 2}


def test_a_log_record_with_an_attribute_that_cannot_be_pickled_arrives(
    caplog: pytest.LogCaptureFixture,
) -> None:
    def note() -> None:
        logging.getLogger("lab").warning("step %d", 3, extra={"lock": threading.Lock(), "sample": "b7"})

    with pymw.Executor(1) as pool:
        pool.submit(note).result()
    assert [(each.getMessage(), each.sample) for each in caplog.records if each.name == "lab"] == [
        ("step 3", "b7")
    ]
