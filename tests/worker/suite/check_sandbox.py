"""The protection of a volunteer's computer, under each Python and system that volunteers may have."""

import os
import subprocess
import sys
import unittest

import running
from pymw_worker import names, text
from pymw_worker.boinc.slot import Slot
from pymw_worker.posix import landlock, seatbelt
from pymw_worker.supervisor import workspace
from pymw_worker.system import durable

WORK = """
import os, sys
sys.path[0] = %r
import multiprocessing, socket
if os.name == "nt":
    from pymw_worker.windows import sandbox
else:
    from pymw_worker.posix import sandbox
def double(number):
    return 2 * number
if __name__ == "__main__":
    print(sandbox.enter(%r, *([[sys.path[0]], False][:os.name != "nt" and 2 or 0])))
    print(multiprocessing.Pool(2).map(double, [1, 2]))
    try:
        socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    except EnvironmentError:
        print("refused")
"""


class Sandbox(running.FolderCase):
    @running.only_if(running.HAS_MULTIPROCESSING and (os.name == "nt" or landlock.version()))
    def test_a_task_can_work_in_the_sandbox(self):
        if os.name == "nt":  # as Wine has no labels, this is only half of it
            expected = "no privileges, network\n[2, 4]\n"
        else:
            expected = "landlock %d, seccomp, no network\n[2, 4]\nrefused\n" % landlock.version()
        path = self.path("work.py")
        durable.write_in_place(path, text.to_bytes(WORK % (running.archive(), self.folder)))
        process = subprocess.Popen([sys.executable, path], stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        output, errors = process.communicate()
        self.assertEqual(text.to_text(output).replace("\r", ""), expected, errors)


class PlainPaths(running.FolderCase):
    @running.only_if(os.name == "nt")
    def test_a_folder_with_spaces_has_a_path_without_them(self):
        from pymw_worker.windows import short_path

        folder = self.path("BOINC Daten")
        os.mkdir(folder)
        durable.write_in_place(os.path.join(folder, "file"), text.to_bytes(""))
        self.assertFalse(" " in short_path.of(folder))
        self.assertEqual(os.listdir(short_path.of(folder)), ["file"])


class ProfileOfMacOS(unittest.TestCase):
    """Checks that a folder's name cannot add rules. Only a Mac could check that the profile confines."""

    @running.only_if(os.name != "nt")
    def test_names_are_quoted_and_the_last_rules_open_the_slot(self):
        rules = seatbelt.profile('/a")(b\\/slots/0', ["/python"], False).splitlines()
        self.assertTrue("(deny network*)" in rules)
        self.assertEqual(
            rules[-1], '(allow file-read-data (subpath "/a\\")(b\\\\/slots/0") (subpath "/python"))'
        )
        closed = '(deny file-read-data (subpath "/a\\")(b\\\\") (subpath "/Users") (subpath "/Volumes") '
        self.assertTrue(rules[-2].startswith(closed), rules[-2])
        self.assertFalse("network" in seatbelt.profile("/a/slots/0", [], True))
        of_guest = seatbelt.profile("/a/slots/0/pymw_stay/job", [], False).splitlines()
        self.assertTrue(of_guest[-2].startswith('(deny file-read-data (subpath "/a") '), of_guest[-2])


class SealedWorkspace(running.FolderCase):
    """With keys: whatever the server has had copied into the slot, under any name that it can know."""

    def open(self):
        opened = workspace.Workspace(Slot(self.folder), self.path("bundle"), self.path("arguments"), True)
        opened.prepare()
        return opened

    def started(self):
        first = self.open()
        first.state.starts = 1
        first.remember()
        durable.write_bytes(first.checkpoint, text.to_bytes("ours"))
        return first

    def test_the_worker_finds_its_own_files_again(self):
        self.assertTrue(workspace.can_be_sealed(self.folder))
        first, second = self.started(), self.open()
        self.assertTrue(second.has_checkpoint)
        self.assertEqual(second.checkpoint, first.checkpoint)
        self.assertEqual(second.task_folder, first.task_folder)

    def test_a_planted_state_is_ignored(self):
        first = self.started()
        planted = workspace.JobState(first.state.job)
        planted.starts = 1
        os.remove(self.path(names.STATE))
        planted.write(self.path(names.STATE))
        for name in (names.CHECKPOINT, "aaaaaaaa.sav"):
            durable.write_bytes(self.path(name), text.to_bytes("planted"))
        second = self.open()
        self.assertFalse(second.has_checkpoint)
        self.assertEqual(second.state.starts, 0)
        self.assertNotEqual(second.task_folder, first.task_folder)
        self.assertEqual(os.listdir(second.task_folder), [])
        self.assertFalse(os.path.exists(first.checkpoint), "the checkpoint of a removed job")

    def test_names_have_no_short_form_on_windows(self):
        for path in (self.open().task_folder, self.open().checkpoint):
            stem, extension = os.path.basename(path).split(".")
            self.assertEqual((len(stem), len(extension)), (8, 3))


if __name__ == "__main__":
    unittest.main()
