"""A program as a task: its command line, its output and its end are the same on every system."""

import binascii
import os
import platform
import shutil
import sys
import tempfile
import unittest

import running
from pymw_worker import errors, text
from pymw_worker.files import parcels
from pymw_worker.formats import container
from pymw_worker.system import durable
from pymw_worker.wrappers import command

SHOW = "import sys; sys.stdout.write(repr(sys.argv[1:])); sys.stderr.write('careful')"
FAIL = "import sys; sys.stderr.write('the reason'); sys.exit(3)"
HARD = ["", "a b", "'", 'say "no"', "back\\", 'a\\"b c\\', "%PATH%", "$HOME", "&|<>^", "*"]


class Noting(object):
    """A stdout that creates a file when something is written to it."""

    def write(self, line):
        open("seen", "w").close()


class CommandTest(unittest.TestCase):
    def setUp(self):
        self.folder = os.path.realpath(tempfile.mkdtemp())
        self.before = os.getcwd()
        os.chdir(self.folder)

    def tearDown(self):
        os.chdir(self.before)
        shutil.rmtree(self.folder)

    @running.only_if(text.PYTHON_3)  # the master sends programs only to Python 3
    def test_each_argument_is_one_word(self):
        show = command.Command([sys.executable, "-c", SHOW, "{x}", "{1}"])
        for value in HARD:
            ended = show.run((7,), {"x": value})
            self.assertEqual(
                (0, repr([value, "7"]), "careful"), (ended.returncode, ended.stdout, ended.stderr)
            )

    def test_a_failure_has_its_exit_status_and_its_reason(self):
        try:
            command.Command([sys.executable, "-c", FAIL])()
        except Exception:
            error = sys.exc_info()[1]
            self.assertEqual("CommandFailed", type(error).__name__)
            self.assertEqual((3, "the reason"), (error.returncode, error.stderr))
            self.assertTrue("has ended with exit status 3: the reason" in str(error), str(error))
        else:
            self.fail("it has not failed")

    @running.only_if(text.PYTHON_3)
    def test_its_lines_are_shown_at_once(self):
        wait = (
            "import os, time\nprint('first', flush=True)\nwhile not os.path.exists('seen'): time.sleep(0.01)"
        )
        before, sys.stdout = sys.stdout, Noting()
        try:
            ended = command.Command([sys.executable, "-c", wait])()
        finally:
            sys.stdout = before
        self.assertEqual("first\n", ended.stdout)

    def test_a_program_that_was_sent_is_found_by_the_platform(self):
        here = command._here()
        self.assertTrue(here, "%s %s" % (sys.platform, platform.machine()))
        os.mkdir("programs")
        name = os.path.join("programs", "show me" + os.path.splitext(sys.executable)[1])
        open(name, "wb").close()
        found = command.Command(["show"], {here[-1]: name, "other": "nothing"})._found(["show"])
        self.assertEqual([os.path.join(self.folder, name)], found)
        self.assertRaises(errors.ModuleMissing, command.Command(["show"], {"other": name}))

    def test_files_of_a_call_are_there_and_gone_afterwards(self):
        members = {parcels.LIST: "1000000000 0 data/in.txt".encode("ascii"), "0": "sent".encode("ascii")}
        parcel = binascii.b2a_base64(container.pack(parcels.KIND, {}, members))
        parcels.receive("key", parcels.BASE64, parcel.decode("ascii"))
        parcels.put("key")
        self.assertEqual("sent".encode("ascii"), durable.read_bytes(os.path.join("data", "in.txt"), 100))
        parcels.remove()
        self.assertFalse(os.path.exists("data"))

    @running.only_if(text.PYTHON_3)
    def test_the_shell_interprets_no_argument(self):
        shell = command.Command(["echo {x}"], {}, (), True)
        if os.name == "nt":
            self.assertRaises(ValueError, shell.run, (), {"x": "a & b"})
            self.assertEqual('"a b"', shell.run((), {"x": "a b"}).stdout.strip())
        else:
            self.assertEqual("a & $b", shell.run((), {"x": "a & $b"}).stdout.strip())

    @running.only_if(text.PYTHON_3)
    def test_quotes_around_an_argument_of_the_shell_change_nothing(self):
        lines = ["echo {x}", 'echo "{x}"', 'echo "it is {x}"']
        expected = ["a  *", "a  *", "it is a  *"]
        if os.name == "nt":
            lines = [
                line.replace("echo", '"%s" -c "print(__import__(\'sys\').argv[1])"' % sys.executable)
                for line in lines
            ]
        else:
            lines += ["echo '{x}'", "echo 'say \"{x}\"'", "# don't\necho \\'{x}", "echo \"a 'b\" '\"'{x}"]
            expected += ["a  *", 'say "a  *"', "'a  *", "a 'b \"a  *"]
        open("a  file", "w").close()
        shown = [command.Command([line], shell=True).run((), {"x": "a  *"}).stdout.strip() for line in lines]
        self.assertEqual(expected, shown)


if __name__ == "__main__":
    unittest.main()
