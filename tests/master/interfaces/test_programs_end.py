"""Every program ends at once, whatever its tasks do, and leaves no process."""

import signal
import subprocess
import sys

import pytest

from tests.master.interfaces import ends
from tests.support.soak import more, rounds

pytestmark = pytest.mark.slow

START = """
import os, signal, sys, threading, time
from concurrent.futures import wait
import pymw
def hold(path):
    open(path, "w").close()
    time.sleep(600)
def large(size):
    return bytes(size)
"""
RUNNING = """
fs = [m.submit(hold, f"began{i}") for i in range(6)]
while not os.path.exists("began0"): time.sleep(0.01)
"""


def run(folder, source, *options, **settings):
    done = ends.run(folder, START + source, *options, **settings)
    assert done.left == []
    assert "Exception ignored" not in done.err and "Fatal" not in done.err
    return done


@pytest.mark.parametrize("master", ["pymw.Master(run='./r')", *more('pymw.Master("multicore")')])
@pytest.mark.parametrize(
    ("end", "status"),
    [("", 0), ("raise ValueError", 1), ("os.kill(os.getpid(), 9)", -9), *more(("sys.exit(3)", 3))],
)
def test_a_program_ends_while_tasks_run(tmp_path, master, end, status):
    assert run(tmp_path, f"m = {master}\n{RUNNING}\n{end}").status == status


def test_a_with_block_that_is_left_by_an_exception_stops_the_tasks(tmp_path):
    done = run(
        tmp_path, f"with pymw.Master() as m:\n {'; '.join(RUNNING.split(chr(10))[1:2])}\n raise SystemExit(4)"
    )
    assert done.status == 4


@pytest.mark.soak
@pytest.mark.parametrize("size", [200_000, 20_000_000])
def test_a_program_ends_while_large_values_come_back(tmp_path, size):
    source = f"""
with pymw.Master() as m:
    fs = [m.submit(large, {size}) for _ in range(40)]
    fs[0].result()
    raise SystemExit(5)
"""
    for _ in range(rounds(1, 100)):
        assert run(tmp_path, source).status == 5


@pytest.mark.parametrize("master", ["pymw.Master()", "pymw.PyMW_Master()", "pymw.Executor(2)"])
@pytest.mark.parametrize("block", [False, *more(True)])
def test_one_ctrl_c_is_enough(tmp_path, master, block):
    submit = "submit_task(hold, (os.path.abspath('began'),))" if "PyMW" in master else "submit(hold, 'began')"
    fetch = "m.get_result()" if "PyMW" in master else "f.result()"
    if block:
        source = f"with {master} as m:\n    f = m.{submit}\n    {fetch}\n"
    else:
        source = f"m = {master}\nf = m.{submit}\n{fetch}\n"
    done = run(tmp_path, source, interrupt=tmp_path / "began")
    assert done.status == -signal.SIGINT and "KeyboardInterrupt" in done.err


@pytest.mark.soak
def test_ctrl_c_while_tasks_are_submitted_and_come_back(tmp_path):
    source = """
with pymw.Master() as m:
    open("began", "w").close()
    while True:
        wait([m.submit(large, 100_000) for _ in range(50)])
"""
    for _ in range(rounds(3, 100)):
        done = run(tmp_path, source, interrupt=tmp_path / "began")
        assert done.status == -signal.SIGINT
        (tmp_path / "began").unlink()


@pytest.mark.only_if(
    not (3, 12) <= sys.version_info < (3, 12, 3),
    reason="these start no thread once the main thread has ended (CPython issue 113964)",
)
def test_a_master_in_a_thread_works_until_the_thread_ends(tmp_path):
    source = """
def work():
    with pymw.Master() as m:
        print(sum(m.submit(abs, i).result() for i in range(20)))
        time.sleep(0.2)
        print(m.submit(abs, -5).result())
threading.Thread(target=work).start()
"""
    done = run(tmp_path, source)
    assert (done.status, done.out, done.err) == (0, "190\n5\n", "")


def test_a_master_in_a_daemon_thread_does_not_hold_up_the_end(tmp_path):
    source = """
def work():
    with pymw.Master() as m: m.submit(hold, "began").result()
threading.Thread(target=work, daemon=True).start()
while not os.path.exists("began"): time.sleep(0.01)
"""
    assert run(tmp_path, source).status == 0


def test_tasks_of_a_master_that_was_shut_down_without_waiting_are_finished(tmp_path):
    source = """
m = pymw.Master()
fs = [m.submit(lambda i: open(f"made{i}", "w").close(), i) for i in range(50)]
m.shutdown(wait=False)
"""
    assert run(tmp_path, source).status == 0
    assert len(list(tmp_path.glob("made*"))) == 50


@pytest.mark.parametrize("end", ["sys.exit(0)", *more("raise ValueError('in the fork')", "os._exit(0)")])
def test_a_fork_of_the_program_leaves_its_master_running(tmp_path, end):
    source = f"""
with pymw.Master() as m:
    f = m.submit(lambda: time.sleep(1) or 7)
    m.submit(abs, 1).result()
    child = os.fork()
    if not child:
        {end}
    os.waitpid(child, 0)
    print(f.result(), m.submit(abs, -3).result())
"""
    done = run(tmp_path, source)
    assert (done.status, done.out) == (0, "7 3\n")


def test_a_fork_that_lives_on_does_not_keep_the_workers_of_a_killed_master(tmp_path):
    source = """
m = pymw.Master()
f = m.submit(hold, "began")
while not os.path.exists("began"): time.sleep(0.01)
if not os.fork():
    os.environ.clear()
    os.execv("/bin/sleep", ["sleep", "3"])
os.kill(os.getpid(), 9)
"""
    assert run(tmp_path, source).status == -9


def test_a_program_that_ignores_sigchld(tmp_path):
    source = """
signal.signal(signal.SIGCHLD, signal.SIG_IGN)
def status():
    import subprocess
    return subprocess.run(["sh", "-c", "exit 3"]).returncode
with pymw.Master() as m:
    print(m.submit(status).result())
    print(type(m.submit(os._exit, 3).exception()).__name__)
    print(m.submit(abs, -3).result())
"""
    done = run(tmp_path, source)
    assert (done.status, done.out, done.err) == (0, "3\nWorkerDied\n3\n", "")


USES = """
with pymw.Master() as m:
    fs = [m.submit(abs, -i) for i in range(100)]
    died = m.submit(os._exit, 3).exception()
    assert type(died).__name__ == "WorkerDied", died
    def speak(): print("heard"); os.system("echo not heard"); return 5
    f = m.submit(speak)
    assert f.result() == 5 and f.stdout == "heard\\n", f.stdout
    assert [f.result() for f in fs] == list(range(100))
open("ended", "w").close()
"""


@pytest.mark.parametrize("shell", ["<&- >&- 2>&-", ">/dev/full", *more(">&-", "2>&-", "<&-")])
def test_a_program_without_standard_streams(tmp_path, shell):
    run(tmp_path, USES, shell=shell)
    assert (tmp_path / "ended").exists()


def test_a_program_whose_streams_are_none(tmp_path):
    assert run(tmp_path, "sys.stdin = sys.stdout = sys.stderr = None" + USES).status == 0
    assert (tmp_path / "ended").exists()


@pytest.mark.only_if(
    not (3, 13) <= sys.version_info < (3, 13, 5),
    reason="in a deleted folder, early releases of 3.13 raise SystemError for a module's missing attribute",
)
def test_a_program_whose_current_folder_was_deleted(tmp_path):
    (tmp_path / "gone").mkdir()
    source = "os.rmdir(os.getcwd())\n" + USES.replace('"ended"', "sys.argv[0] + '.ended'")
    source = source.replace("os.system", "str")  # the shell complains of the folder
    done = run(tmp_path, source, cwd=tmp_path / "gone")
    assert (done.status, done.err) == (0, "")


def test_no_folder_for_temporary_files(tmp_path):
    nowhere = dict.fromkeys(["TMPDIR", "TMP", "TEMP"], str(tmp_path / "none"))
    assert run(tmp_path, USES, environment=nowhere).status == 0


def test_a_stranger_s_module_in_the_current_folder_is_not_used(tmp_path):
    folder = tmp_path / "current"
    folder.mkdir()
    for name in ("token", "random", "queue", "json", "copy", "pickle", "socket", "struct"):
        (folder / f"{name}.py").write_text("raise SystemExit('a stranger ran')")
    done = run(tmp_path, USES, cwd=folder)
    assert (done.status, done.err) == (0, "")


def test_masters_that_were_closed_leave_nothing(tmp_path):
    source = """
import atexit
def things():
    return len(os.listdir("/proc/self/fd")), threading.active_count(), atexit._ncallbacks(), \\
        len(threading._threading_atexits)
for number in range(60):
    with pymw.Master() as m:
        if number % 20 == 0: m.submit(abs, 1).result()
    if number == 1: before = things()
assert things() == before, (before, things())
"""
    done = run(tmp_path, source)
    assert (done.status, done.err) == (0, "")


def test_a_program_with_the_interpreter_s_options(tmp_path):
    source = """
with pymw.Master() as m:
    f = m.submit(lambda: (sys.flags.optimize, sys.flags.utf8_mode, sys.flags.dont_write_bytecode))
    assert f.result() == (1, 1, 1), f.result()
"""
    assert run(tmp_path, source, "-O", "-B", "-X", "utf8").status == 0


def test_workers_of_a_killed_master_remove_their_functions_files(tmp_path):
    (tmp_path / "tmp").mkdir()
    (tmp_path / "data").write_text("x")
    source = "m = pymw.Master(files=['data'])" + RUNNING.replace('f"began{i}"', 'os.getcwd() + "/began0"')
    done = run(tmp_path, source + "os.kill(os.getpid(), 9)", environment={"TMPDIR": str(tmp_path / "tmp")})
    assert done.status == -9
    assert list((tmp_path / "tmp").iterdir()) == []


def test_this_module_s_programs_would_be_found(tmp_path):
    """The helper `run` does detect leftover processes."""
    source = f"import subprocess; subprocess.Popen({['sleep', '100']!r}, stdout=-3, stderr=-3)"
    assert "sleep" in str(ends.run(tmp_path, source).left)
    assert subprocess.DEVNULL == -3 and sys.platform == "linux"


def test_a_garbage_collected_master_finishes_its_tasks_and_closes(tmp_path):
    source = """
import gc
def begin():
    master = pymw.Master()
    quick = master.options(timeout=60)
    del master
    gc.collect()
    return [quick.submit(abs, -i) for i in range(50)]
print(sum(f.result() for f in begin()))
gc.collect()
end = time.monotonic() + 50
while threading.active_count() > 1 and time.monotonic() < end: time.sleep(0.01)
assert threading.active_count() == 1, threading.enumerate()
with pymw.Master() as m: m.submit(abs, 1).result()
"""
    done = run(tmp_path, source)
    assert (done.status, done.out, done.err) == (0, "1225\n", "")


def test_a_program_whose_run_has_no_room_on_the_disk_ends(tmp_path, small_disk):
    source = f"""
m = pymw.Master(run={str(small_disk / "sweep")!r})
m.submit(time.sleep, 600)
fs = []
try:
    for i in range(100): fs.append(m.submit(bytes, 100_000 + i))
except pymw.RunError: pass
print(type(fs[-1].exception()).__name__)
"""
    done = run(tmp_path, source)
    assert (done.status, done.out) == (0, "RunError\n")
