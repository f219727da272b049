"""The fork of a program changes nothing that the program has, and it ends."""

import subprocess
import sys

import psutil
import pytest

from tests.master.spot_checks.programs import AGREED, HEAD, not_compared
from tests.support.meminfo import Meminfo
from tests.support.soak import more
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow

OPEN_FILE = "it uses a file or connection that the program has open"

# The functions reach the program's things only in its fork, because these cannot be sent.
BUSY_PROGRAM = """
    import atexit, contextvars, fcntl, logging, mmap, sqlite3, threading, numpy
    from pymw.system import forks
    os.mkdir("{checks}"), os.chdir("{checks}")
    logging.basicConfig(filename="log", format="%(message)s")
    logging.getLogger("pymw").propagate = False
    logging.getLogger("pymw").addHandler(logging.StreamHandler())
    atexit.register(lambda: Path("exits").open("a").write("."))
    os.register_at_fork(after_in_child=lambda: Path("forks").write_text("."))
    buffered = open("buffered", "w"); buffered.write("once")
    Path("half").write_bytes(bytes(range(200)))
    half = open("half", "rb", 0); half.read(100)
    Path("locked").write_text(".")
    locked = open("locked"); fcntl.flock(locked, fcntl.LOCK_EX)
    view = mmap.mmap(locked.fileno(), 1, access=mmap.ACCESS_READ)  # a mapping keeps the lock, too
    table = numpy.memmap("table", "u1", "w+", shape=4)
    tool = subprocess.Popen(["wc", "-c"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)
    own = sqlite3.connect("own.db")
    own.execute("create table t (n)"), own.execute("insert into t values (1)")
    local, began, is_over = threading.local(), threading.Event(), threading.Event()
    diary = contextvars.ContextVar("diary")
    def multiply():
        diary.set(open("diary", "w")), diary.get().write("once")
        local.folder = tempfile.TemporaryDirectory(dir=".")
        local.db = sqlite3.connect("other.db")
        local.db.execute("create table t (n)"), local.db.execute("insert into t values (2)")
        began.set()
        matrix = numpy.ones((300, 300))
        while not is_over.is_set(): matrix @ matrix
        local.db.commit(), os.rmdir(local.folder.name), diary.get().close()
    thread = threading.Thread(target=multiply, daemon=True); thread.start(); began.wait()

    def in_fork(statement):
        if is_fork(): exec(statement, vars(sys.modules["__main__"]))
        return 1
    def writes(): return in_fork("logging.error('fork'); print(1); buffered.flush(); tool.stdin.write(b'x')")
    def reads(): return in_fork("half.read(10)")
    def commits(): return in_fork("own.commit()")
    def maps(): return in_fork("table[0] = 1")
    def sleeps(): return in_fork("while not os.path.isdir('over'): time.sleep(0.05)")
    with checked(spot_check={checks}) as master:
        futures = [master.submit(function) for function in (writes, reads, commits, maps, sleeps)]
        with forks.delayed:  # any process that is just starting, such as the worker, has all descriptors
            view.close(), locked.close(), fcntl.flock(open("locked"), fcntl.LOCK_EX | fcntl.LOCK_NB)
        values = [tool.communicate(timeout=100)[0], half.read(1), *(each.result() for each in futures)]
        os.mkdir("over")
    is_over.set(), thread.join(), own.commit(), buffered.close(), logging.error("program")
    values += [sqlite3.connect(name).execute("select * from t").fetchall() for name in ("own.db", "other.db")]
    Path("values").write_text(repr(values))
"""


def files_in(folder):
    return {path.name: path.is_file() and path.read_bytes() for path in folder.iterdir()}


@pytest.mark.real_start
def test_a_busy_program_ends_with_the_same_files_and_values(run, tmp_path):
    run(BUSY_PROGRAM.format(checks=False))
    output = run(BUSY_PROGRAM.format(checks=True))
    assert files_in(tmp_path / "True") == files_in(tmp_path / "False")
    assert (tmp_path / "True" / "values").read_text() == r"[b'0\n', b'd', 1, 1, 1, 1, 1, [(1,)], [(2,)]]"
    reasons = not_compared(output)
    assert reasons.pop("commits") in (OPEN_FILE, "it locks a file")
    assert reasons == {"reads": OPEN_FILE, "maps": "it uses shared memory or a writable memmap"}
    assert "5 values agreed" in output and "DeprecationWarning" not in output


@pytest.mark.parametrize(
    "use",
    [
        "os.pread(held.fileno(), 1, 0)",
        *more(
            "held.tell()",
            "os.fstat(held.fileno())",
            "os.listdir(folder)",
            "os.stat('program.py', dir_fd=folder)",
            "subprocess.run(['cat'], stdin=held)",
            "pair[0].send(b'x')",
            "os.read(0, 1)",
        ),
    ],
)
def test_a_call_that_catches_the_failure_of_an_open_file_is_not_compared(run, use):
    output = run(f"""
        held, folder, pair = open("program.py", "rb", 0), os.open(".", os.O_RDONLY), socket.socketpair()
        def uses():
            try: is_fork() and exec({use!r}, vars(sys.modules["__main__"]))
            finally: return is_fork()
        with checked() as master: master.submit(uses)
    """)
    assert not_compared(output) == {"uses": OPEN_FILE} and AGREED in output


def test_a_check_that_crashes_would_leave_no_core_dump(run):
    output = run("""
        import resource
        resource.setrlimit(resource.RLIMIT_CORE, (1, resource.getrlimit(resource.RLIMIT_CORE)[1]))
        def limit(): return is_fork() and resource.getrlimit(resource.RLIMIT_CORE)[0] or 0
        with checked() as master: master.submit(limit)
    """)
    assert AGREED in output and not not_compared(output)


def test_a_fork_that_hangs_is_ended_but_not_one_that_sleeps(run):
    output = run("""
        import threading
        from concurrent.futures import ThreadPoolExecutor
        threads = ThreadPoolExecutor(1)
        threads.submit(int).result()
        def hangs():
            if is_fork(): eval("threads.submit(int).result()", vars(sys.modules["__main__"]))
            return 1
        def sleeps(): return is_fork() and threading.Event().wait(3) or time.sleep(3 * is_fork()) or 1
        with checked() as master: master.submit(hangs), master.submit(sleeps)
    """)
    assert not_compared(output) == {"hangs": "in a fork, it waits for the program's other threads"}
    assert "2 values agreed" in output


@pytest.mark.parametrize("options", ["", "timeout=3600"])
def test_closing_gives_up_a_fork_that_takes_far_longer_than_its_task(run, options):
    output = run(f"""
        from pymw.spot_checks import sampling
        sampling._SHORTEST_LIMIT = 0
        def spins():
            while is_fork(): time.sleep(0.01)
            return 1
        with checked({options}) as master: master.submit(spins)
    """)
    assert "(it takes too long here)" in output and "Spot checks" in output


def test_a_thread_finds_no_lock_that_it_has_closed(run):
    """Except while a worker starts: newer Pythons let threads run during any start of a subprocess."""
    output = run("""
        import fcntl, subprocess, threading
        refusals, is_over = [], threading.Event()
        sys.begun, sys.ended = [], []  # as variables, they would be data that change during a submit
        def counted(self, *args, start=subprocess.Popen._execute_child):
            sys.begun.append(1)
            try: start(self, *args)
            finally: sys.ended.append(1)
        subprocess.Popen._execute_child = counted
        def lock_again_and_again():
            ended_before = 0  # when the file was last locked
            while not is_over.is_set():
                ended_now = len(sys.ended)
                with open("locked", "w") as file:
                    try: fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB); ended_before = ended_now
                    except OSError as error: len(sys.begun) == ended_before and refusals.append(error)
                    time.sleep(0.001)
        thread = threading.Thread(target=lock_again_and_again); thread.start()
        def one(): return 1
        def two(): return 2
        with checked() as master:
            master.submit(one).result(), master.submit(two).result()
            is_over.set(), thread.join()
        print(len(refusals), "refusals")
    """)
    assert "\n0 refusals" in "\n" + output and not_compared(output) == {}


@pytest.fixture
def short_memory(tmp_path, monkeypatch):
    """The guards see 1000 MB, which are nearly gone."""
    meminfo = Meminfo(tmp_path / "kernel")
    meminfo.set(10)
    (tmp_path / "kernel" / "sitecustomize.py").write_text(
        f"import sys\nif 'spot_checks import' in str(sys.orig_argv): {meminfo.statement}"
    )
    monkeypatch.setenv("PYTHONPATH", str(tmp_path / "kernel"), prepend=":")


def test_forks_that_are_small_by_themselves_give_way_together(run, short_memory):
    output = run("""
        def grow():
            data = b"x" * (40 << 20)
            time.sleep(600)
        def one(): return is_fork() and grow() or 1
        def two(): return is_fork() and grow() or 1
        def three(): return is_fork() and grow() or 1
        with checked() as master:
            for function in (one, two, three): master.submit(function)
            checker = master._dispatcher.spot_checks
            while "memory" not in str(checker._first_calls.reasons): time.sleep(0.05)
            checker.stop()  # those that are left may be too small to be a cause
    """)
    assert "this computer has too little memory for it" in not_compared(output).values()


def test_the_guard_ends_a_fork_and_a_repetition_before_the_memory_runs_out(run, short_memory):
    output = run("""
        def grow():
            data = b"x" * (200 << 20)
            time.sleep(600)
        def in_fork(): return is_fork() and grow() or 1
        def repeated(): return is_check() and grow() or 1
        with checked() as master: master.submit(in_fork), master.submit(repeated)
    """)
    assert not_compared(output) == {"in_fork": "this computer has too little memory for it"}
    assert "repeated on generic (this computer has too little memory for it)" in output


@pytest.mark.parametrize("ending", ["future.cancel(); input()", *more("os.kill(os.getpid(), 9)", "1 / 0")])
def test_a_fork_ends_with_its_call_and_its_guard_has_no_copy_of_the_program(tmp_path, ending):
    (tmp_path / "program.py").write_text(f"""{HEAD}
def endless(): subprocess.run("setsid --wait tail -f /dev/null".split() if is_fork() else ["sleep", "600"])
data = b"x" * (300 << 20)
with checked() as master:
    future = master.submit(endless)
    input()
    {ending}
""")
    command = [sys.executable, "program.py"]
    with psutil.Popen(command, cwd=tmp_path, stdin=subprocess.PIPE, bufsize=0) as program:

        def tools():
            return [each for each in program.children(True) if each.as_dict(["name"])["name"] == "tail"]

        try:
            wait_for(tools, "the fork's own process", 100)
            (tool,) = tools()
            fork, guard = [each for each in tool.parents() if each.name().startswith("python")][:2]
            assert fork.memory_info().rss > 300 << 20 > 3 * guard.memory_info().rss
            program.stdin.write(b"\n")
            wait_for(lambda: not (tool.is_running() or fork.is_running()), "their end", 50)
        finally:
            program.stdin.close()
