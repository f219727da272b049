"""Long tasks: their reports while they run, and their large checkpoints."""

import os
import sys
import time
import unittest

import pymw_worker
import running
from pymw_worker import checkpoint, names, text
from pymw_worker.pickling import values
from pymw_worker.task_api import reports


class SlotCase(running.FolderCase):
    def setUp(self):
        running.FolderCase.setUp(self)
        os.environ[names.SLOT_VARIABLE] = self.folder
        reports.begin(self.folder)
        checkpoint._due.clear()
        checkpoint._took[0] = 0.0
        self.stderr, sys.stderr = sys.stderr, open(self.path("stderr"), "w+")

    def tearDown(self):
        sys.stderr.close()
        sys.stderr = self.stderr
        reports.begin(None)
        os.environ.pop(names.SLOT_VARIABLE, None)
        running.FolderCase.tearDown(self)

    def records(self):
        return reports.unpack(reports.read(self.path(names.REPORTS)))

    def complaint(self):
        sys.stderr.seek(0)
        return sys.stderr.read()


class Reports(SlotCase):
    def test_reports_are_kept_in_order(self):
        for value in (1, [2.5], "three"):
            pymw_worker.report(value)
        expected = [(1, values.dumps(1)), (2, values.dumps([2.5])), (3, values.dumps("three"))]
        self.assertEqual(self.records(), expected)
        self.assertEqual(reports.unpack(reports.read(self.path(names.REPORTS)), 2), expected[2:])

    def test_a_loop_that_reports_each_step_is_thinned_out_and_never_silent(self):
        write, sizes = [], []
        reporter = reports.Reporter(lambda record, size: write.append(record), lambda value: value)
        for step in range(100000):
            reporter.add(text.to_bytes("x" * 92))
            if step % 10000 == 0:
                sizes.append(reporter.size)
        self.assertEqual(sizes, sorted(set(sizes)))
        self.assertTrue(reporter.size < reports.MOST, reporter.size)
        numbers = [number for number, _ in reports.unpack("".encode("ascii").join(write))]
        self.assertEqual(numbers[:1000], list(range(1, 1001)))
        self.assertTrue(numbers[-1] > 99000, numbers[-1])

    def test_what_cannot_be_sent_does_not_end_the_task(self):
        pymw_worker.report((i for i in []))
        pymw_worker.report((i for i in []))
        self.assertEqual(self.complaint().count("a report is not sent"), 1)
        pymw_worker.report(text.to_bytes("x" * reports.LARGEST))
        pymw_worker.report(4)
        self.assertEqual([number for number, _ in self.records()], [4])

    def test_after_a_checkpoint_reports_continue_from_there(self):
        for step in range(1, 6):
            pymw_worker.report(step)
            if step == 3:
                checkpoint.save(step)
        reports.begin(self.folder)  # as in a new process
        self.assertEqual(checkpoint.load(), 3)
        pymw_worker.report("again")
        numbers = [(number, len(data)) for number, data in self.records()]
        self.assertEqual(numbers[3:], [(4, len(values.dumps("again")))])

    def test_reports_before_a_checkpoint_is_loaded_displace_no_others(self):
        def run(steps):
            reports.begin(self.folder)
            pymw_worker.report("begun at %r" % time.time())
            for step in range(checkpoint.load(0), steps):
                pymw_worker.report(step)
                if step == 2:
                    checkpoint.save(step + 1)

        run(5)
        run(6)
        self.assertEqual([number for number, _ in self.records()], [1, 2, 3, 4, 5, 6, 7])
        self.assertEqual([data for _, data in self.records()][1:], [values.dumps(step) for step in range(6)])

    def test_an_older_checkpoint_that_is_loaded_last_takes_no_reports_back(self):
        pymw_worker.report(1)
        checkpoint.save("large", "grid")
        pymw_worker.report(2)
        checkpoint.save(2)
        reports.begin(self.folder)
        self.assertEqual([checkpoint.load(), checkpoint.load(name="grid")], [2, "large"])
        pymw_worker.report(3)
        self.assertEqual([number for number, _ in self.records()], [1, 2, 3])

    def test_damaged_records_end_the_list(self):
        whole = reports.pack(1, text.to_bytes("one")) + reports.pack(2, text.to_bytes("two"))
        for garbage in ("", "3 4", "3 400\nabc", "2 1\na", "-3 1\na", "x y\n", "3 -1\n", "9" * 50):
            found = reports.unpack(whole + text.to_bytes(garbage))
            self.assertEqual([number for number, _ in found], [1, 2])

    def test_outside_a_worker_nothing_happens(self):
        reports.begin(None)
        pymw_worker.report(1)
        self.assertEqual(self.records(), [])


class Checkpoints(SlotCase):
    def test_named_checkpoints_are_independent(self):
        checkpoint.save({"i": 1})
        for name in ("chain", "grid"):
            self.assertEqual(checkpoint.load("none", name), "none")
            checkpoint.save(name * 2, name)
        checkpoint.save("new", name="chain")
        self.assertEqual([checkpoint.load(), checkpoint.load(name="grid")], [{"i": 1}, "gridgrid"])
        self.assertEqual(checkpoint.load(name="chain"), "new")

    def test_a_named_checkpoint_is_enough_for_the_supervisor(self):
        checkpoint.save(1, "only")
        self.assertTrue(os.path.exists(self.path(names.CHECKPOINT)))
        self.assertEqual((checkpoint.load("none"), checkpoint.load(None, "only")), ("none", 1))

    def test_a_checkpoint_of_an_older_worker_is_loaded(self):
        import pickle

        from pymw_worker.formats import container

        state = pickle.dumps({"i": 7}, pickle.HIGHEST_PROTOCOL)
        container.write(self.path(names.CHECKPOINT), checkpoint.KIND, {}, {"state": state})
        self.assertEqual(checkpoint.load(), {"i": 7})

    @running.only_if(sys.version_info >= (3, 8))
    def test_large_buffers_are_stored_outside_the_pickle(self):
        import pickle

        data = bytearray(os.urandom(1 << 20)) * 5
        checkpoint.save([pickle.PickleBuffer(data), 1, pickle.PickleBuffer(bytearray(3))])
        large, one, small = checkpoint.load()
        self.assertEqual((bytearray(large), one, bytearray(small)), (data, 1, bytearray(3)))
        path = self.path(names.CHECKPOINT)
        self.assertTrue(len(checkpoint.container.read(path, "checkpoint").read("state")) < 1000)

    def test_every_is_true_from_time_to_time(self):
        self.assertEqual([checkpoint.every(30) for _ in range(3)], [False] * 3)
        due, pause = checkpoint._due[""]
        checkpoint._due[""] = due - 30, pause
        self.assertEqual([checkpoint.every(30) for _ in range(3)], [True, False, False])

    def test_every_obeys_the_volunteer_s_disk_interval(self):
        stream = open(self.path("init_data.xml"), "w")
        stream.write("<app_init_data>\n<checkpoint_period>90</checkpoint_period>\n</app_init_data>\n")
        stream.close()
        for seconds, pause in ((0, 90), (10, 90), (600, 600)):
            checkpoint._due.clear()
            checkpoint.every(seconds)
            self.assertEqual(checkpoint._due[""][1], pause)

    def test_saving_takes_a_small_part_of_the_time(self):
        checkpoint._took[0] = 12.0
        checkpoint.every(10)
        self.assertEqual(checkpoint._due[""][1], 240)

    def test_a_pause_is_no_cost_of_saving(self):
        clock = time.time

        class Interrupted(object):
            def __reduce__(self):
                time.time = lambda: clock() + 3600
                return int, ()

        try:
            checkpoint.save(Interrupted())
        finally:
            time.time = clock
        self.assertTrue(checkpoint._took[0] < 60, checkpoint._took[0])

    def test_outside_a_worker_every_is_always_false(self):
        del os.environ[names.SLOT_VARIABLE]
        self.assertEqual([checkpoint.every(0) for _ in range(3)], [False] * 3)


if __name__ == "__main__":
    unittest.main()
