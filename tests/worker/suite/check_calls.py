"""A job of several calls: each has its own end and its own checkpoint, and none is made again in vain."""

import pickle
import unittest

import running
from pymw_worker import names, text
from pymw_worker.formats import bundle, journal, outcome
from pymw_worker.system import durable
from pymw_worker.task_api import progress_file

HEAD = "import os, pymw_worker\n"
HEAD += "from pymw_worker.wrappers import calls as pymw_calls\nfrom pymw_worker import checkpoint\n"
NOTE = (
    "def note(word):\n"
    "    stream = open('../notes', 'a')\n"
    "    stream.write('%s ' % word)\n"
    "    stream.close()\n"
    "def noted():\n"
    "    return os.path.exists('../notes') and open('../notes').read().split() or []\n"
)


def bundle_of(source):
    """Return a code bundle whose source defines `task`."""
    return bundle.pack(bundle.SOURCE, "task", "2.5-", text.to_bytes(HEAD + NOTE + source))


class Calls(running.TaskCase):
    def start_calls(self, source, calls, seconds=None):
        """Start a job that calls the function `one` of a source with each of these, as far as it has time."""
        code = bundle_of(source + "task = pymw_calls.Calls(one)\n")
        packed = [pickle.dumps(((call,), {}), 2) for call in calls]
        return self.start_bundle(code, pickle.dumps(((packed, seconds), {}), 2))

    def run_calls(self, source, calls, seconds=None):
        """Run such a job to its end; returns its value."""
        status, _, stderr = running.finish(self.start_calls(source, calls, seconds))
        self.assertEqual(status, 0, stderr)
        found = outcome.read(self.path(names.OUTCOME))
        self.assertEqual(found.status, outcome.VALUE, found.message)
        return running.value_of(found)

    def notes(self):
        stream = open(self.path("notes"))
        try:
            return stream.read().split()
        finally:
            stream.close()

    def test_a_call_that_raises_fails_no_other(self):
        values, failures = self.run_calls("def one(x):\n    return 6 // x\n", [1, 0, 2, 0])
        self.assertEqual((values, sorted(failures)), ([6, None, 3, None], [1, 3]))
        self.assertEqual(failures[1][0], "ZeroDivisionError")
        self.assertTrue("in call 2 of this job:\nTraceback" in self.traceback())
        self.assertTrue("in call 4 of this job:\nTraceback" in self.traceback())

    def test_one_bundle_serves_jobs_with_one_call_and_with_several(self):
        source = "def one(self):\n    return 6 // self\n"
        code = bundle_of(source + "task = pymw_calls.OneOrSeveral(one)\n")
        several = ([pickle.dumps(((3,), {}), 2)], None), {"pymw_calls": True}
        for call, value in ((((), {"self": 2}), 3), (several, ([2], {}))):
            running.finish(self.start_bundle(code, pickle.dumps(call, 2)))
            self.assertEqual(running.value_of(outcome.read(self.path(names.OUTCOME))), value)
        running.finish(self.start_bundle(code, pickle.dumps(((0,), {}), 2)))
        self.assertEqual(outcome.read(self.path(names.OUTCOME)).type, "ZeroDivisionError")
        self.assertFalse("calls.py" in self.traceback(), self.traceback())

    def test_the_log_names_a_call_whose_value_cannot_be_pickled(self):
        code = bundle_of("def one(x):\n    return x or (lambda: 0)\ntask = pymw_calls.OneOrSeveral(one)\n")
        several = ([(1,), (0,), (2,)], None), {"pymw_calls": True}
        running.finish(self.start_bundle(code, pickle.dumps(several, 2)))
        self.assertTrue(self.traceback().startswith("in call 2 of this job:\n"), self.traceback())

    def test_a_job_makes_no_other_call_when_its_time_is_over(self):
        source = (
            "class Clock:\n"
            "    now = 0.0\n"
            "    def time(self):\n"
            "        return self.now\n"
            "clock = pymw_calls.time = Clock()\n"
            "def one(x):\n"
            "    clock.now += x\n"
            "    return x\n"
        )
        values, failures = self.run_calls(source, [0, 0, 0.5, 60, 60], 0.3)
        self.assertEqual((values, failures), ([0, 0, 0.5], {}))
        self.assertEqual(int(durable.read_bytes(self.path(names.CALL_TIME)).split()[1]), 3)
        self.assertEqual(self.run_calls(source, [0.1, 60], 0.0)[0], [0.1])

    def test_a_crash_leaves_the_number_of_its_call(self):
        source = "def one(x):\n    if x:\n        os._exit(3)\n"
        self.assertEqual(running.finish(self.start_calls(source, [0, 0, 1, 0]))[0], 3)
        self.assertEqual(int(durable.read_bytes(self.path(names.CALL_NUMBER))), 3)
        self.run_calls(source, [0, 0])
        self.assertEqual(int(durable.read_bytes(self.path(names.CALL_NUMBER))), 0)

    def test_a_job_that_is_split_makes_one_call_unless_it_cannot_end_early(self):
        open(self.path(names.SPLIT), "w").close()
        self.assertEqual(self.run_calls("one = abs\n", [1, 2, 3], 600.0)[0], [1])
        self.assertEqual(self.run_calls("one = abs\n", [1, 2, 3], None)[0], [1, 2, 3])

    def test_a_job_begins_where_its_journal_says_and_continues_after_it(self):
        source = (
            "def one(x):\n"
            "    note(x)\n"
            "    if x == 3 and noted().count('3') == 1:\n"
            "        os._exit(9)\n"
            "    return [6 // x]\n"
            "task = pymw_calls.Calls(one)\n"
        )
        durable.write_in_place(self.path(names.JOURNAL), text.to_bytes("1 10000\n"))
        call = ([(9,), (1,), (0,), (3,)], None, False, False, True), {}
        for _ in range(3):
            running.finish(self.start_bundle(bundle_of(source), pickle.dumps(call, 2)))
        first, values, failures = running.value_of(outcome.read(self.path(names.OUTCOME)))
        self.assertEqual((first, values, failures[2][0]), (1, [[6], None, [2]], "ZeroDivisionError"))
        self.assertTrue("in call 3 of this job:\nTraceback" in self.traceback())
        self.assertEqual(self.notes(), ["1", "0", "3", "3"])
        written = text.BytesIO(durable.read_bytes(journal.path_beside(self.path(names.CHECKPOINT))))
        self.assertEqual([position for position, _ in journal.records(written, 1, 10000)], [1, 2, 3])

    def test_what_a_function_keeps_and_changes_is_returned_as_it_was(self):
        source = "seen = []\ndef one(x):\n    seen.append(x)\n    return seen\n"
        values, _ = self.run_calls(source, [1, 2, 3])
        self.assertEqual(values, [[1], [1, 2], [1, 2, 3]])

    def test_a_job_that_is_killed_continues_after_the_calls_that_it_had_made(self):
        source = (
            "pymw_calls.PAUSE = pymw_calls.COST = 0\n"
            "def one(x):\n"
            "    note(x)\n"
            "    if x == 3 and noted().count('3') < 3:\n"
            "        os._exit(9)\n"
            "    return x * x\n"
        )
        for _ in range(2):
            status = running.finish(self.start_calls(source, range(5)))[0]
            self.assertEqual(status, 9)
        self.assertEqual(self.run_calls(source, range(5)), ([0, 1, 4, 9, 16], {}))
        self.assertEqual(self.notes(), ["0", "1", "2", "3", "3", "3", "4"])

    def test_each_call_has_its_own_checkpoint(self):
        source = (
            "def one(x):\n"
            "    state = checkpoint.load([x, 0])\n"
            "    while state[1] < 3:\n"
            "        state[1] += 1\n"
            "        checkpoint.save(state)\n"
            "        note('%d.%d' % tuple(state))\n"
            "        if state == [1, 2]:\n"
            "            os._exit(9)\n"
            "    return state\n"
        )
        self.assertEqual(running.finish(self.start_calls(source, range(3)))[0], 9)
        values = self.run_calls(source, range(3))[0]
        self.assertEqual(values, [[0, 3], [1, 3], [2, 3]])

    def test_progress_is_that_of_the_job(self):
        source = (
            "from pymw_worker import reporting\n"
            "def one(x):\n"
            "    reporting._last_write[0] = None\n"
            "    pymw_worker.progress(0.5)\n"
            "    return reporting.read_progress('../pymw_progress')\n"
        )
        self.assertEqual(self.run_calls(source, range(4))[0], [0.125, 0.375, 0.625, 0.875])
        self.assertTrue(progress_file.read_progress(self.path(names.PROGRESS)) is not None)


if __name__ == "__main__":
    unittest.main()
