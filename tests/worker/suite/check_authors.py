"""The functions for task authors, progress and checkpoints, and the durable files that these use."""

import errno
import os
import sys
import unittest

import pymw_worker
import running
from pymw_worker import checkpoint, names, text
from pymw_worker.system import durable
from pymw_worker.task_api import progress_file


class Durable(running.FolderCase):
    def test_a_file_is_replaced_and_nothing_is_left_behind(self):
        path = self.path("file")
        for word in ("first", "second"):
            durable.write_bytes(path, text.to_bytes(word))
            self.assertEqual(self.contents("file"), text.to_bytes(word))
        self.assertEqual(os.listdir(self.folder), ["file"])

    def test_a_failure_leaves_the_old_version(self):
        durable.write_bytes(self.path("file"), text.to_bytes("old"))

        def fail(write):
            write(text.to_bytes("ne"))
            raise RuntimeError()

        self.raised(RuntimeError, durable.write, self.path("file"), fail)
        self.assertEqual(self.contents("file"), text.to_bytes("old"))
        self.assertEqual(os.listdir(self.folder), ["file"])
        self.raised(EnvironmentError, durable.write_bytes, self.path("no", "file"), text.to_bytes(""))

    def test_leftovers_of_killed_processes_are_swept(self):
        for name in ("a" + durable.TEMPORARY, "file"):
            open(self.path(name), "w").close()
        durable.sweep(self.folder)
        self.assertEqual(os.listdir(self.folder), ["file"])

    def contents(self, name):
        stream = open(self.path(name), "rb")
        try:
            return stream.read()
        finally:
            stream.close()


class SlotCase(running.FolderCase):
    def setUp(self):
        running.FolderCase.setUp(self)
        os.environ[names.SLOT_VARIABLE] = self.folder
        progress_file._last_write[0] = None

    def tearDown(self):
        os.environ.pop(names.SLOT_VARIABLE, None)
        running.FolderCase.tearDown(self)


class Progress(SlotCase):
    def told(self, fraction):
        progress_file._last_write[0] = None
        pymw_worker.progress(fraction)
        return progress_file.read_progress(self.path(names.PROGRESS))

    def test_the_supervisor_reads_the_progress_of_the_task(self):
        self.assertEqual(progress_file.read_progress(self.path(names.PROGRESS)), None)
        self.assertEqual([self.told(x) for x in (0, 0.25, 1)], [0.0, 0.25, 1.0])

    def test_numbers_out_of_range_are_clamped_and_nan_is_ignored(self):
        infinity = 1e300 * 1e300
        found = [self.told(x) for x in (0.5, -1, 7, -infinity, infinity, 0.5, infinity - infinity)]
        self.assertEqual(found, [0.5, 0.0, 1.0, 0.0, 1.0, 0.5, 0.5])

    def test_a_million_calls_cause_few_writes(self):
        started = sum(os.times()[:2])  # CPU time, as other programs may keep this one waiting
        for i in range(200000):
            pymw_worker.progress(i / 200000.0)
        used = sum(os.times()[:2]) - started
        self.assertTrue(used < 4.0, used)
        self.assertTrue(progress_file.read_progress(self.path(names.PROGRESS)) is not None)

    def test_a_file_that_cannot_be_written_is_not_an_error(self):
        os.mkdir(self.path(names.PROGRESS))
        self.assertEqual(self.told(0.5), None)

    def test_garbage_is_not_read_as_progress(self):
        for garbage in ("", "x", "0.5 0.6", "nan"):
            stream = open(self.path(names.PROGRESS), "w")
            stream.write(garbage)
            stream.close()
            self.assertEqual(progress_file.read_progress(self.path(names.PROGRESS)), None)


class Checkpoints(SlotCase):
    def test_the_last_state_is_loaded(self):
        self.assertEqual(checkpoint.load("default"), "default")
        for i in range(3):
            checkpoint.save({"i": i})
        self.assertEqual(checkpoint.load(), {"i": 2})

    def test_a_damaged_checkpoint_is_reported_and_the_default_is_loaded(self):
        checkpoint.save([1, 2, 3])
        path = self.path(names.CHECKPOINT)
        for offset in (2, 40, -3):
            stream = open(path, "rb")
            data = stream.read()
            stream.close()
            damaged = data[:offset] + text.to_bytes("?") + data[offset:][1:]
            stream = open(path, "wb")
            stream.write(damaged)
            stream.close()
            self.assertEqual(self.load_quietly(), "default")
            stream = open(path, "wb")
            stream.write(data)
            stream.close()
        self.assertEqual(checkpoint.load(), [1, 2, 3])

    def test_a_state_that_cannot_be_pickled_leaves_the_one_before(self):
        checkpoint.save("before")
        self.raised(Exception, checkpoint.save, [sys.stdout.write, (i for i in [])])
        self.assertEqual(checkpoint.load(), "before")
        self.assertEqual(os.listdir(self.folder), [names.CHECKPOINT])

    @running.only_if(os.name != "nt")
    def test_a_file_system_without_links_works(self):
        from pymw_worker.posix import seals, short_path
        from pymw_worker.supervisor import workspace

        def refuse(*_):
            raise OSError(errno.EPERM, "no links here")

        real, os.symlink = os.symlink, refuse
        try:
            checkpoint.save([1])
            self.assertEqual(checkpoint.load(), [1])
            self.assertFalse(seals.can_be_left(self.folder))
            workspace.place(self.path(names.CHECKPOINT), self.folder, "below/copy")
            self.assertTrue(os.path.isfile(self.path("below", "copy")))
            folder = self.path("a" * 90)
            self.assertEqual(short_path.of(folder), folder)
        finally:
            os.symlink = real

    @running.only_if(os.name != "nt")
    def test_a_link_that_a_client_makes_for_the_server_is_not_a_seal(self):
        from pymw_worker.supervisor import workspace

        path = self.path(names.STATE)
        one = workspace.JobState("a job", True)
        one.write(path)
        self.assertEqual(workspace.read_state(path, "a job", True).secret, one.secret)
        text = os.readlink(path)
        os.remove(path)
        os.symlink("../../projects/a: name\n" + text, path)
        self.assertNotEqual(workspace.read_state(path, "a job", True).secret, one.secret)

    def test_a_state_that_cannot_be_read_now_is_not_taken_for_missing(self):
        from pymw_worker.supervisor import workspace

        self.assertEqual(workspace.read_state(self.path("missing"), "a job").starts, 0)
        os.mkdir(self.path("held"))  # no system opens it as a file
        self.raised(EnvironmentError, workspace.read_state, self.path("held"), "a job")

    def test_outside_a_worker_nothing_happens(self):
        del os.environ[names.SLOT_VARIABLE]
        checkpoint.save(1)
        pymw_worker.progress(0.5)
        self.assertEqual(checkpoint.load(2), 2)
        self.assertEqual(os.listdir(self.folder), [])

    def load_quietly(self):
        stderr, sys.stderr = sys.stderr, open(self.path("stderr"), "w")
        try:
            return checkpoint.load("default")
        finally:
            sys.stderr.close()
            sys.stderr = stderr
            stream = open(self.path("stderr"))
            self.assertTrue("checkpoint cannot be used" in stream.read())
            stream.close()
            os.remove(self.path("stderr"))


if __name__ == "__main__":
    unittest.main()
