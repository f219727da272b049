"""The folder in the slot in which a stay runs its guests, and the input files that it keeps for them.

pymw_stay/inputs/   the files that the project has sent for the current program; guests can only read them
pymw_stay/job/      a guest's own slot: its sandbox allows nothing else, and it is emptied for each guest
pymw_stay/guest     which job that is, for a later run of the worker

That run trusts them no more than the project: the server, or the job's own task, may have put them there.
"""

import copy
import os
import shlex
import stat
import sys

from pymw_worker import names
from pymw_worker.boinc import init_data
from pymw_worker.boinc.slot import FINISH_FILE, Slot
from pymw_worker.errors import FormatError
from pymw_worker.formats import container, digests
from pymw_worker.stay import downloads, messages
from pymw_worker.supervisor import options, workspace
from pymw_worker.supervisor.options import NotUnderstood
from pymw_worker.system import disk_space, durable
from pymw_worker.text import message_of

FOLDER = "pymw_stay"
_RECORD = "guest"  # the name of that file, and its kind of container
_MOST_FILES = 50  # that are kept
_LEFT_FREE = 100 << 20  # bytes of the disk that no download takes, whatever the project believes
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

    is_of_guest = True

    def __init__(self, folder, outer, inputs):
        self._outer = outer
        self._inputs = inputs
        Slot.__init__(self, folder)

    def is_lost(self):
        return self._outer.is_lost()

    def logical_names(self):
        return list(self._inputs)

    def resolve(self, name):
        return self._inputs.get(name) or self.path(name)

    def forget_finish(self):
        """Remove an earlier run's finish file: its outputs were not synced. Raises EnvironmentError."""
        workspace.remove(self.path(FINISH_FILE))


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
        self._record = os.path.join(self._folder, _RECORD)
        self.program = None
        self._kept = []  # pairs of name and size, the most recently used last
        self._digests = {}  # of the files in `inputs`, by name; also of those that are no longer kept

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

    def admit(self, job, program, downloader):
        """Put a job's files in place, and return its GuestSlot. Raises Unfit, and what a Downloader does.

        Args:
            program: the name of its program. No process of another one may be left.
        """
        if program != self.program:
            self._clear_for(job)
            self.program = program
        self.vacate()
        self._remove_forgotten()
        self._empty_job()
        if job.downloads:
            self._download(job, downloader)
        inputs = dict([(name, self._input(job, name)) for name in job.inputs])
        durable.write_in_place(os.path.join(self._job, init_data.NAME), self._invitation.init_data)
        if names.SPLIT in job.inputs:  # the task itself looks for this file
            durable.write_in_place(os.path.join(self._job, names.SPLIT), "".encode("ascii"))
        durable.write_in_place(self._record, self._packed(job))
        return GuestSlot(self._job, self._slot, inputs)

    def sync(self, job):
        """Put on the disk what a later run needs to continue the guest, as far as that is possible."""
        durable.resume_sync()
        files = [os.path.join(self.inputs, name) for name in job.inputs.values() if name in self._digests]
        files += [os.path.join(self._job, name) for name in (init_data.NAME, names.STATE, names.OUTCOME)]
        for path in files + [self._record, self.inputs, self._job, self._folder, self._slot.folder]:
            try:
                durable.sync(path)
            except EnvironmentError:
                pass  # it is absent or a sealed note; and a disk that cannot sync must not end the guest

    def unfinished(self):
        """Return the messages.Job that an earlier run has left, or None. Raises EnvironmentError."""
        if not os.path.isdir(self._folder):
            return None
        for folder in (self._folder, self.inputs, self._job):
            if not os.path.isdir(folder):
                return None
            workspace.remove_links(Slot(folder))
        durable.check_readable(self._record)
        try:
            box = container.read(self._record, _RECORD, messages.MOST_BYTES)
            job = messages.read_answer(box.read("answer")).job
        except FormatError:
            return None
        if job is None or not os.path.isfile(os.path.join(self._job, init_data.NAME)):
            return None
        for name in set(job.inputs.values()) - set(self._invitation.inputs):
            path = os.path.join(self.inputs, name)
            if not os.path.isfile(path):  # the client has it; if it was lost instead, the digests differ
                continue
            if name in job.downloads:
                self._digests[name] = downloads.md5_of(path)
            else:
                self._digests[name] = digests.sha256_of(durable.read_plain(path, messages.MOST_BYTES))
            self._kept.append((name, os.path.getsize(path)))
        # After a power failure, files that were not synced may have any contents.
        return job if box.facts.get("inputs") == self._digest_of(job) else None

    def readmit(self, job):
        """Return the GuestSlot of the `unfinished` job. Raises Unfit, EnvironmentError."""
        return GuestSlot(self._job, self._slot, dict([(name, self._input(job, name)) for name in job.inputs]))

    def vacate(self):
        """Record that no later run must continue the last guest. Raises EnvironmentError."""
        workspace.remove(self._record)

    def outputs(self, job):
        """Return the paths of the output files that the guest has left, by logical name."""
        paths = [(name, os.path.join(self._job, name)) for name in _OUTPUTS if name in job.outputs]
        return dict([(name, path) for name, path in paths if _is_plain_file(path)])

    def tidy(self, job):
        """Stop keeping the guest's arguments and downloads, and old inputs if there are too many.

        The files stay until the next guest comes, because this one's result may not have arrived yet.
        """
        self._forget([job.inputs.get(names.ARGUMENTS)] + list(job.downloads))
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

    def _download(self, job, downloader):
        nbytes = sum([download.nbytes for download in job.downloads.values()])
        bound = init_data.InitData(init_data.decode(self._invitation.init_data)).number("rsc_disk_bound")
        if nbytes > bound:  # the client would notice that only after minutes
            raise Unfit("its input files exceed the disk space that the client allows")
        free = disk_space.free(self.inputs)
        if free is not None and free - nbytes < _LEFT_FREE:
            raise Unfit("the disk has no room for its input files")
        self._forget(job.downloads)
        for name, download in sorted(job.downloads.items()):
            downloader.fetch(name, download, os.path.join(self.inputs, name))
            self._digests[name] = download.md5
            self._kept.append((name, download.nbytes))

    def _input(self, job, logical_name):
        """Return the path of an input file; write it if the project has sent it."""
        name = job.inputs[logical_name]
        if name in self._invitation.inputs:
            return self._invitation.inputs[name]
        if logical_name.startswith(names.LAYER):
            if not workspace.can_be_sealed(self._folder):
                raise Unfit("its layers would be unpacked in the slot, which may have no room for them")
            return self._of_client(name)
        path = os.path.join(self.inputs, name)
        if name in job.files:
            durable.write_in_place(path, job.files[name])
            self._digests[name] = digests.sha256_of(job.files[name])
        elif name not in self.kept():
            return self._of_client(name)
        self._kept = [entry for entry in self._kept if entry[0] != name] + [(name, os.path.getsize(path))]
        return path

    def _of_client(self, name):
        """Return the path of a file that the client holds. The project could give it to any job, too."""
        path = os.path.join(self._invitation.folder, name)
        if not _is_plain_file(path):
            raise Unfit("neither the project nor the client has given it the file %s" % name)
        return path

    def _forget(self, files):
        self._kept = [entry for entry in self._kept if entry[0] not in files]

    def _remove_forgotten(self):
        for name in set(self._digests) - set(self.kept()):
            workspace.remove(os.path.join(self.inputs, name))
            del self._digests[name]

    def _packed(self, job):
        """Return the record of a job whose files are in place."""
        without_files = messages.Job(job.name, job.command_line, job.inputs, job.outputs, {}, job.downloads)
        answer = messages.Answer(messages.JOB, without_files).pack()
        return container.pack(_RECORD, {"inputs": self._digest_of(job)}, {"answer": answer})

    def _digest_of(self, job):
        """Return one digest of all files that the project has sent for a job."""
        sent = sorted(set(job.inputs.values()) & set(self.kept()))
        return digests.sha256_of(" ".join([self._digests[name] for name in sent]).encode("ascii"))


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
