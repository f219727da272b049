"""The watch over a task's files works with the paths of every Python."""

import errno
import sys
import unittest

from pymw_worker import text
from pymw_worker.files import file_watch

FOLDER = "/gr\xc3\xb6sse"  # bytes in Python 2


class Paths(unittest.TestCase):
    def test_a_folder_that_is_text_is_compared_with_a_module_s_path(self):
        # As in Python 2 on Windows, where only a module's path is bytes.
        folder = text.to_text(FOLDER)
        watch = file_watch.Watch(folder, [], None, [])
        module = sys.modules[__name__]
        before, module.__file__ = module.__file__, FOLDER + "/program.py"
        try:
            watch.use("isdir", folder + "/results", "r", errno.ENOENT)
        finally:
            module.__file__ = before
        self.assertEqual(watch._missed, ["results"])
