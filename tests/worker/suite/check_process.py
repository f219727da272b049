"""The task's tree: started, held, measured and killed as a whole; its output kept."""

import errno
import os
import subprocess
import sys
import time
import unittest

import running
from pymw_worker.supervisor import process
from pymw_worker.system import clock

PRELUDE = (
    "import os, subprocess, sys, time\nPRINT = lambda x: (sys.stdout.write(x + '\\n'), sys.stdout.flush())\n"
)
# Writes its process id and then numbers to the file `count`, in a separate process if requested.
COUNT = (
    "import os, time\n"
    "out = open('count', 'a')\n"
    "out.write('%d\\n' % os.getpid())\n"
    "for number in range(6000):\n"
    "    out.write('%d\\n' % number)\n"
    "    out.flush()\n"
    "    time.sleep(0.01)\n"
)
TIMEOUT = 20.0  # seconds; computers that test are busy


def text_of(path):
    stream = open(path)
    try:
        return stream.read()
    finally:
        stream.close()


def has_ps():
    try:
        return subprocess.Popen(["ps"], stdout=subprocess.PIPE).communicate()[0] != ""
    except EnvironmentError:
        return False


def counts_no_memory():
    """Whether this is Wine, whose job objects always say that they have used 0 bytes. Windows' count them."""
    if os.name != "nt":
        return False
    import ctypes

    return hasattr(ctypes.windll.ntdll, "wine_get_version")


class TreeCase(running.FolderCase):
    def setUp(self):
        running.FolderCase.setUp(self)
        self.tree = None

    def tearDown(self):
        if self.tree is not None:
            self.tree.kill(0.0)
            for pipe in (self.tree.stdout, self.tree.stderr):
                pipe.close()
        running.FolderCase.tearDown(self)

    def start(self, program, *arguments):
        command = [sys.executable, "-c", PRELUDE + program] + list(arguments)
        self.tree = process.spawn(command, self.folder, dict(os.environ))
        return self.tree

    def wait(self, condition):
        deadline = time.time() + TIMEOUT
        while not condition():
            self.assertTrue(time.time() < deadline, "waited in vain")
            time.sleep(0.01)

    def ended(self):
        self.wait(lambda: self.tree.poll() is not None)
        return self.tree.status

    def count(self):
        """The last number in the file `count`."""
        self.wait(lambda: os.path.exists(self.path("count")) and os.path.getsize(self.path("count")) > 10)
        return int(text_of(self.path("count")).split("\n")[-2])

    def is_stopped(self):
        """Whether the counting process has stopped. Only Linux tells; elsewhere its count must rest."""
        if sys.platform.startswith("linux"):
            pid = text_of(self.path("count")).split()[0]
            return text_of("/proc/%s/stat" % pid).split(")")[-1].split()[0] == "T"
        before = self.count()
        time.sleep(0.1)
        return self.count() == before


class Tree(TreeCase):
    def test_the_exit_status_is_that_of_the_first_process(self):
        self.start("sys.exit(7)")
        self.assertEqual(self.ended(), 7)

    def test_its_folder_variables_and_pipes_are_given(self):
        os.environ["PYMW_TEST"] = "x"
        self.start("PRINT(os.environ['PYMW_TEST'] + sys.stdin.read() + os.getcwd())")
        self.assertEqual(self.tree.stdout.read().decode("ascii").strip(), "x" + self.folder)

    def test_a_program_that_is_not_there_is_an_environment_error(self):
        self.raised(EnvironmentError, process.spawn, [self.path("nothing")], self.folder, dict(os.environ))

    def test_suspend_and_resume_hold_the_first_process(self):
        self.start(COUNT)
        self.hold_and_go_on()

    def test_suspend_and_resume_hold_a_child(self):
        self.start("subprocess.call([sys.executable, '-c', sys.argv[1]])", COUNT)
        self.hold_and_go_on()

    def hold_and_go_on(self):
        self.count()
        for _ in range(2):
            self.tree.suspend()
            self.wait(self.is_stopped)
            held = self.count()
            time.sleep(0.3)
            self.assertEqual(self.count(), held)
            self.tree.resume()
            self.wait(lambda: self.count() > held)

    def test_kill_ends_children_too_also_suspended_ones(self):
        self.start("subprocess.call([sys.executable, '-c', sys.argv[1]])", COUNT)
        self.count()
        self.tree.suspend()
        self.tree.kill(1.0)
        self.assertTrue(self.tree.status is not None)
        ended = self.count()
        time.sleep(0.2)
        self.assertEqual(self.count(), ended)

    def test_kill_ends_what_the_first_process_has_left_behind(self):
        self.start("subprocess.Popen([sys.executable, '-c', sys.argv[1]])", COUNT)
        self.count()
        self.assertEqual(self.ended(), 0)
        self.tree.kill(1.0)
        ended = self.count()
        time.sleep(0.2)
        self.assertEqual(self.count(), ended)

    def test_cpu_time_only_rises(self):
        self.start("while sum(os.times()[:2]) < 0.1: pass\nPRINT('done')\ntime.sleep(60)")
        self.tree.stdout.readline()
        first = self.tree.cpu_time()
        self.assertTrue(0.0 < first < 60.0, first)
        self.tree.kill(0.0)
        self.assertTrue(self.tree.cpu_time() >= first)

    @running.only_if(not counts_no_memory())
    def test_memory_is_that_of_all_processes_together(self):
        child = (
            "x = 'x' * 30000000; import sys, time; sys.stdout.write('y'); sys.stdout.flush(); time.sleep(60)"
        )
        self.start(
            "x = 'x' * 30000000\n"
            "child = subprocess.Popen([sys.executable, '-c', sys.argv[1]], stdout=subprocess.PIPE)\n"
            "child.stdout.read(1)\nPRINT('done')\ntime.sleep(60)",
            child,
        )
        self.tree.stdout.readline()
        self.tree.cpu_time()
        self.assertTrue(60e6 < self.tree.memory < 300e6, self.tree.memory)

    @running.only_if(not counts_no_memory())
    def test_memory_of_a_process_that_has_ended_soon_is_known(self):
        self.start("x = 'x' * 50000000")
        self.ended()
        self.assertTrue(50e6 < self.tree.memory < 300e6, self.tree.memory)

    @running.only_if(os.name == "nt")
    def test_a_tree_that_is_gone_leaves_no_handles(self):
        from pymw_worker.windows import process as trees

        self.start("pass")
        self.ended()
        job = self.tree._job
        for pipe in (self.tree.stdout, self.tree.stderr):
            pipe.close()
        self.tree = None
        self.assertEqual(trees._close_handle(job), 0)


class Fork(TreeCase):
    @running.only_if(os.name != "nt")
    def test_a_folder_that_is_not_there_is_an_environment_error_and_leaves_nothing(self):
        from pymw_worker.posix import census, forking
        from pymw_worker.supervisor import interruption

        forker = forking.Forker(interruption.Interruption(), sys.modules)
        before = census.children()
        words = [self.path("bundle"), self.path("arguments"), self.folder]
        for _ in range(2):
            error = self.raised(EnvironmentError, forker.start, words, self.path("nothing"), dict(os.environ))
            self.assertEqual(error.errno, errno.ENOENT)
        self.assertEqual(census.children(), before)

    @running.only_if(os.name != "nt")
    def test_it_leaves_no_guard_behind(self):
        from pymw_worker.posix import census, forking
        from pymw_worker.supervisor import interruption

        before = census.children()
        forker = forking.Forker(interruption.Interruption(), sys.modules)
        self.assertNotEqual(census.children(), before)
        forker.close()
        self.assertEqual(census.children(), before)


class WithPs(TreeCase):
    """Where there is no /proc, as on macOS, `ps` tells who belongs to the tree."""

    def setUp(self):
        TreeCase.setUp(self)
        if os.name != "nt":
            from pymw_worker.posix import census

            self.census, self.proc, census._PROC = census, census._PROC, self.path("no proc")

    def tearDown(self):
        TreeCase.tearDown(self)
        if os.name != "nt":
            self.census._PROC = self.proc

    @running.only_if(os.name != "nt" and has_ps())
    def test_a_process_that_has_left_the_group_is_held_and_killed(self):
        self.start("if os.fork() == 0:\n    os.setsid()\n    exec(sys.argv[1])\ntime.sleep(60)", COUNT)
        self.count()
        self.assertTrue(self.tree.cpu_time() >= 0.0)
        self.assertTrue(1e6 < self.tree.memory < 300e6, self.tree.memory)
        self.tree.suspend()
        self.wait(self.is_stopped)
        held = self.count()
        time.sleep(0.3)
        self.assertEqual(self.count(), held)
        self.tree.kill(1.0)
        self.assertEqual(self.count(), held)

    @running.only_if(os.name != "nt")
    def test_the_times_of_ps_are_parsed_as_seconds(self):
        times = [self.census._seconds(text) for text in ("1:02", "0:00.25", "01:00:00", "2-00:00:01")]
        self.assertEqual(times, [62.0, 0.25, 3600.0, 172801.0])


class Capture(TreeCase):
    def test_the_last_bytes_are_kept_and_the_rest_is_counted(self):
        self.start("for _ in range(1000): sys.stdout.write('0123456789' * 10)\nsys.stdout.write('end')")
        found = process.Capture(self.tree.stdout, 250)
        data, cut = found.finish(TIMEOUT)
        self.assertEqual((len(data), data[-5:].decode("ascii"), cut), (250, "89end", 100003 - 250))
        self.assertTrue(found.closed)

    def test_a_process_without_output_leaves_an_empty_capture(self):
        self.start("")
        data, cut = process.Capture(self.tree.stdout).finish(TIMEOUT)
        self.assertEqual((len(data), cut), (0, 0))

    def test_finish_does_not_wait_for_ever(self):
        self.start("PRINT('first')\ntime.sleep(60)")
        found = process.Capture(self.tree.stdout)
        self.wait(lambda: found.finish(0.1)[0])
        watch = clock.Clock()
        self.assertTrue(found.finish(0.1)[0].decode("ascii").startswith("first"))
        self.assertTrue(watch.now() < TIMEOUT)
        self.assertFalse(found.closed)


class Words(unittest.TestCase):
    def test_how_a_process_ended_is_described_with_the_likely_cause(self):
        signals = [(-9, ["signal 9", "memory"]), (-11, ["signal 11", "compiled code"])]
        if os.name == "nt":
            signals = []
        for status, words in signals + [
            (3, ["exit status 3"]),
            (0xC0000005, ["0xC0000005", "access violation"]),
            (0xC0000017, ["no memory"]),
            (0xC1234567, ["0xC1234567"]),
        ]:
            said = process.describe(status)
            for word in words:
                self.assertTrue(word in said, said)
