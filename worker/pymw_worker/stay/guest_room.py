"""The folder in the slot in which a stay runs its guests, and the input files that it keeps for them.

pymw_stay/inputs/   the files that the project has sent for the current program; guests can only read them
pymw_stay/job/      a guest's own slot: its sandbox allows nothing else, and it is emptied for each guest
"""

import copy
import os
import shlex
import stat
import sys

from pymw_worker import names
from pymw_worker.boinc import init_data
from pymw_worker.boinc.slot import Slot
from pymw_worker.stay import messages
from pymw_worker.supervisor import options, workspace
from pymw_worker.supervisor.options import NotUnderstood
from pymw_worker.system import durable
from pymw_worker.text import message_of

FOLDER = "pymw_stay"
_MOST_FILES = 50  # that are kept
# The only options that a guest's command line can set. The others are the launcher's, or the volunteer's.
_OF_GUEST = ("task", "run", "data", "max_result", "memory")
_OUTPUTS = (names.RESULT, names.LOG, names.FILES)


class Unfit(Exception):
    """A job cannot run in this stay. The message says why."""


class GuestSlot(Slot):
    """A guest's slot, inside that of the job that stays.

    Args:
        inputs: paths by logical name.
    """

    def __init__(self, folder, outer, inputs):
        self._outer = outer
        self._inputs = inputs
        Slot.__init__(self, folder)

    def is_lost(self):
        return self._outer.is_lost()

    def resolve(self, name):
        return self._inputs.get(name) or self.path(name)


class GuestRoom(object):
    """The place of one guest at a time.

    Args:
        slot, invitation, own_options: of the job that stays.

    Attributes:
        inputs: the path of the folder with the files that the project has sent.
        program: the name of the last guest's program.
    """

    def __init__(self, slot, invitation, own_options):
        self._slot = slot
        self._invitation = invitation
        self._options = own_options
        self._folder = slot.path(FOLDER)
        self._job = os.path.join(self._folder, "job")
        self.inputs = os.path.join(self._folder, "inputs")
        self.program = None
        self._kept = []  # pairs of name and size, the most recently used last

    def kept(self):
        """Return the names of the input files that the project need not send again."""
        return [name for name, _ in self._kept]

    def options_of(self, job):
        """Return the options for a messages.Job. Raises Unfit."""
        try:
            asked = options.parse(_words(job.command_line))
        except (NotUnderstood, ValueError):
            raise Unfit("its command line cannot be understood: %s" % message_of(sys.exc_info()[1]))
        result = copy.copy(self._options)
        for name in _OF_GUEST:
            setattr(result, name, getattr(asked, name))
        result.bundle, result.arguments = names.BUNDLE, names.ARGUMENTS
        result.result, result.log, result.files = _OUTPUTS
        needed = [result.bundle, result.arguments] + [source for _, source in result.data]
        if [name for name in needed if name not in job.inputs] or [
            name for name in _OUTPUTS if name in job.inputs
        ]:
            raise Unfit("it has other input files than a task")
        return result

    def admit(self, job, program):
        """Put a job's files in place, and return its GuestSlot. Raises Unfit, EnvironmentError.

        Args:
            program: the name of its program. No process of another one may be left.
        """
        if program != self.program:
            self._clear_for(job)
            self.program = program
        inputs = dict([(name, self._input(job, name)) for name in job.inputs])
        self._empty_job()
        durable.write_in_place(os.path.join(self._job, init_data.NAME), self._invitation.init_data)
        if names.SPLIT in job.inputs:  # the task itself looks for this file
            durable.write_in_place(os.path.join(self._job, names.SPLIT), "".encode("ascii"))
        return GuestSlot(self._job, self._slot, inputs)

    def outputs(self, job):
        """Return the paths of the output files that the guest has left, by logical name."""
        paths = [(name, os.path.join(self._job, name)) for name in _OUTPUTS if name in job.outputs]
        return dict([(name, path) for name, path in paths if _is_plain_file(path)])

    def tidy(self, job):
        """Remove the guest's arguments, and old inputs if there are too many. Raises EnvironmentError."""
        self._forget([job.inputs.get(names.ARGUMENTS)])
        room = messages.MOST_KEPT - messages.MOST_FILES
        while len(self._kept) > _MOST_FILES or sum([size for _, size in self._kept]) > room:
            self._forget(self.kept()[:1])

    def close(self):
        """Remove all files of the stay. Raises EnvironmentError."""
        self._slot.check()
        workspace.remove(self._folder)

    def _clear_for(self, job):
        """Remove the files of other programs, and whatever the slot had under our folder's name."""
        if self.program is None:
            self.close()
            os.makedirs(self.inputs)
        self._forget([name for name in self.kept() if name not in job.inputs.values()])
        workspace.remove(self._job)
        os.mkdir(self._job)

    def _empty_job(self):
        """Keep the folder, and that for temporary files: a warm process's sandbox is bound to them."""
        for name in os.listdir(self._job):
            path = os.path.join(self._job, name)
            if name == names.SCRATCH:
                workspace.empty(path)
            else:
                workspace.remove(path)

    def _input(self, job, logical_name):
        """Return the path of an input file; write it if the project has sent it."""
        name = job.inputs[logical_name]
        if name in self._invitation.inputs:
            return self._invitation.inputs[name]
        if logical_name.startswith(names.LAYER):
            raise Unfit("it needs a layer that the client has not downloaded")
        path = os.path.join(self.inputs, name)
        if name in job.files:
            durable.write_in_place(path, job.files[name])
        elif name not in self.kept():
            raise Unfit("the project has not sent the file %s" % name)
        self._kept = [entry for entry in self._kept if entry[0] != name] + [(name, os.path.getsize(path))]
        return path

    def _forget(self, files):
        for name in set(files) & set(self.kept()):
            workspace.remove(os.path.join(self.inputs, name))
        self._kept = [entry for entry in self._kept if entry[0] not in files]


def _words(command_line):
    """Split a command line as a client does, and drop the launcher's option. Raises ValueError."""
    lexer = shlex.shlex(command_line, posix=True)
    lexer.whitespace_split, lexer.escape, lexer.commenters = True, "", ""
    words = list(lexer)
    if "--python" in words:
        position = words.index("--python")
        del words[position : position + 2]
    return words


def _is_plain_file(path):
    """Return whether this is a file, and not a link that a task has made to one that it may not read."""
    try:
        return stat.S_ISREG(os.lstat(path).st_mode)
    except OSError:
        return False
