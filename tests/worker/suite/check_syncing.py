"""Syncing a task's folder works on every system, and changes none of its files."""

import os
import shutil
import tempfile
import unittest

import running
from pymw_worker.system import durable, syncing


class Syncing(unittest.TestCase):
    def test_a_file_keeps_the_byte_that_ends_a_text_on_windows(self):
        folder, data = tempfile.mkdtemp(), "12\x1a".encode("ascii")
        try:
            path = os.path.join(folder, "table")
            durable.write_in_place(path, data)
            syncing.Syncer().sync_trees(folder, bool)
            self.assertEqual(durable.read_bytes(path), data)
        finally:
            shutil.rmtree(folder)

    @running.only_if(os.name == "nt")
    def test_windows_says_why_a_flush_has_failed(self):
        descriptor, path = tempfile.mkstemp()
        try:
            self.assertEqual(syncing._error_of_flush(descriptor), 0)
        finally:
            os.close(descriptor)
            os.remove(path)
