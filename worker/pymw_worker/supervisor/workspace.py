"""Manages the worker's own files in the slot, and the times and counts that survive a restart of the job."""

import base64
import errno
import os
import re
import stat
import sys
import time

from pymw_worker import names
from pymw_worker.boinc import init_data
from pymw_worker.errors import FormatError
from pymw_worker.formats import container, journal, outcome
from pymw_worker.posix import sandbox, seals
from pymw_worker.system import durable, paths

# The client opens files in its slot while the task runs, and follows links. If the sandbox cannot keep a task
# from making any, the task gets this folder in the slot instead, as guests and kept processes get theirs.
INNER = "pymw_inner"
# The launcher waits longer for a job with a checkpoint, but looks for this extension only in the slot itself.
_INNER_HAS_SAVED = INNER + ".sav"

_FOLDERS = (names.TASK_FOLDER, names.SAVED)
_FILES = (
    names.OUTCOME,
    names.PACKED,
    names.TRACEBACK,
    names.PROGRESS,
    names.REPORTS,
    names.PRINTED,
    names.SANDBOX,
    names.STOPPED,
    names.CARD,
    names.CALL_TIME,
    names.CALL_NUMBER,
    names.JOURNAL,
    names.LACKS,
    names.FINDINGS,
    names.FILE_REPORT,
    names.DISK_FULL,
    names.CHECKPOINT,
)
# What a task leaves for the log and the result. The outcome is last, as it shows that the others are there.
_OF_RUN = (names.PACKED, names.TRACEBACK, names.REPORTS, names.FILE_REPORT, names.CALL_TIME, names.OUTCOME)
# A kept process writes these only once, and they hold for all of its jobs.
_OF_PROCESS = (names.SANDBOX, names.STOPPED, names.LACKS, names.FINDINGS)
_MOST_OF_PROCESS = 1 << 20  # bytes of each
# Names of the task's folder and checkpoint with a secret, so that the server can't put files there.
_SECRET_FOLDER, _SECRET_CHECKPOINT, _SECRET_SAVED = names.SECRET_TASK_FOLDER, ".sav", ".all"
_SECRET = re.compile("[a-z2-7]{8}\\.(tsk|sav|all)\\Z")
_SECRET_STEM = re.compile("[a-z2-7]{8}\\Z")
# Named checkpoints, and the journal.
_BESIDE_CHECKPOINT = re.compile("([a-z2-7]{8}|%s)\\.(s[0-9][0-9]|jnl)\\Z" % names.CHECKPOINT)
# Of Windows' GetFileAttributes: its failure, and FILE_ATTRIBUTE_REPARSE_POINT with FILE_ATTRIBUTE_DIRECTORY.
_NO_FILE, _LINK_TO_FOLDER = -1, 0x410
_MISSING = (errno.ENOENT, errno.ENOTDIR, errno.ELOOP)

_NUMBERS = ("cpu", "elapsed", "starts", "kills", "started")
_NEWER = ("inner", "reported", "memory", "checked")  # missing in slots of earlier releases


class JobState(object):
    """The state of a job.

    Args:
        job: identity of the job that the slot's files belong to.

    Attributes:
        cpu, elapsed: seconds up to the last checkpoint.
        memory: the most bytes that the task's processes have had together.
        starts: how many times the task was started.
        kills: how many times in a row it was killed without a new checkpoint, although there was room.
        started: unix time of the first start.
        reported: number of the last report that was sent.
        checked: the position before which the failures in the journal are not those of a damaged computer.
        inner: 1 if the folder INNER takes the place of the job's slot, otherwise 0.
        secret: the part of the checkpoint's name that no server can know; "" if it needs none.
        folder_stem: the same for the task's folder. It differs, because a traceback in a part may show it.
        kept: the name of the KeptFolder in which the task's files are; "" if they are in the job's slot.
    """

    def __init__(self, job, sealed=False):
        self.job = job
        self.cpu = 0.0
        self.elapsed = 0.0
        self.memory = 0.0
        self.starts = 0
        self.kills = 0
        self.started = time.time()
        self.reported = 0
        self.checked = 0
        self.inner = 0
        self.secret = new_secret() if sealed else ""
        self.folder_stem = new_secret() if sealed else ""
        self.kept = ""

    def write(self, path):
        """Write it durably; with a secret as a note of `seals`. Raises EnvironmentError."""
        lines = ["job: %s\n" % self.job, "secret: %s\n" % self.secret, "kept: %s\n" % self.kept]
        lines.append("folder: %s\n" % self.folder_stem)
        lines += ["%s: %r\n" % (name, getattr(self, name)) for name in _NUMBERS + _NEWER]
        if self.secret:
            system_seals().write(path, "".join(lines))
        else:
            durable.write_bytes(path, "".join(lines).encode("ascii"))


def can_be_sealed(folder):
    """Return whether the worker can tell its own files in a folder from those that a server has sent."""
    return system_seals().can_be_left(folder)


def read_state(path, job, sealed=False):
    """Read the State of a job; return a new one if it is missing, damaged or another job's.

    Raises EnvironmentError if the file cannot be read now: without the state, the job's checkpoint would be
    removed.

    Args:
        sealed: whether only a note of `seals` is accepted, with a secret.
    """
    state = JobState(job, sealed)
    if not may_exist(path):
        return state
    try:
        if sealed:
            text = system_seals().read(path) or ""
        else:
            text = durable.read_bytes(path, 4096).decode("ascii")
        facts = dict([line.split(": ", 1) for line in text.splitlines()])
        if facts["job"] != job:
            return state
        for name in _NUMBERS + _NEWER:
            if name in facts or name in _NUMBERS:
                setattr(state, name, type(getattr(state, name))(facts[name]))
        if sealed:
            state.secret = str(facts["secret"])
            state.folder_stem = str(facts.get("folder", state.secret))  # earlier slots have only one name
        state.kept = _kept_name(facts.get("kept", ""))
    except (KeyError, ValueError):
        return JobState(job, sealed)
    return state


def outbox_of(folder):
    """For a master: return the folder in which the task of a resident worker's slot writes its progress."""
    try:
        lines = durable.read_bytes(os.path.join(folder, names.STATE), 4096).decode("latin-1").splitlines()
    except EnvironmentError:
        return folder
    facts = dict([line.partition(": ")[::2] for line in lines])
    return os.path.join(folder, _kept_name(facts.get("kept", "")))


def _kept_name(name):
    """Return the name of a KeptFolder; "" for any other text."""
    stem, extension = os.path.splitext(name)
    return str(name) if is_secret(stem) and extension == names.KEPT_FOLDER else ""


def system_seals():
    """Return the system's module for notes that no server can forge; the one for Windows loads more DLLs."""
    if os.name == "nt":
        from pymw_worker.windows import seals
    else:
        from pymw_worker.posix import seals
    return seals


def is_secret(name):
    """Return whether `new_secret` could have returned this."""
    return bool(_SECRET_STEM.match(name))


def new_secret():
    """Return 8 random characters. Windows gives longer names a short alias, which can be guessed."""
    secret = base64.b32encode(os.urandom(5)).decode("ascii").lower()
    return str(secret)  # Python 2 must not mix text into paths and environment variables


class Workspace(object):
    """Files of one job in one slot folder.

    Attributes:
        state: the record of earlier runs.
        has_checkpoint: whether the task can continue from one, or from its journal.
        folder: path of the folder that the task has as its slot: the job's, INNER, or that of a kept process.
        task_folder, scratch, checkpoint, journal: paths of the task's current folder, its folder for
            temporary files, its checkpoint, and its journal.
        outbox: path of the folder in which the task writes its outcome and other files for the supervisor.
    """

    def __init__(self, slot, bundle, arguments, sealed=False, has_runtime=False, kept_in=None):
        """Find a job's files in a slot.

        Args:
            bundle, arguments: paths of the job's input files, whose contents tell one job from another.
            sealed: whether to ignore files that the server may have sent. It can have files copied into a
                slot under any name, before each start, but it cannot know the secret names in the state.
            has_runtime: whether the task runs in the wasi runtime, whose checkpoint includes these folders.
            kept_in: the path of the folder that has the KeptFolders; None if the task cannot run in one.
        """
        self._slot = slot
        self.state = read_state(slot.path(names.STATE), _job(bundle, arguments), sealed)
        self._kept_in = kept_in
        if self.state.starts == 0 and not has_runtime:
            self.state.inner = int(slot.has_client and not slot.is_of_guest and sandbox.allows_links())
        self._home = slot.path(INNER) if self.state.inner else slot.folder
        self._make_home()
        self._saved = None
        if has_runtime:
            secret = self.state.secret
            self._saved = slot.path(secret + _SECRET_SAVED if secret else names.SAVED)
        self.has_checkpoint = False
        self.enter(self.state.kept if kept_in else "")

    def enter(self, kept):
        """From now on the task's files are in the KeptFolder of this name, or for "" in the job's slot."""
        self.state.kept, secret = kept, self.state.secret
        self.folder = self.outbox = os.path.join(self._kept_in, kept) if kept else self._home
        # Later jobs must find the task's folder, and the name of a KeptFolder is random already.
        stem = self.state.folder_stem
        self.task_folder = self._own(stem + _SECRET_FOLDER if stem and not kept else names.TASK_FOLDER)
        self.scratch = self._own(names.SCRATCH)
        self.checkpoint = self._own(secret + _SECRET_CHECKPOINT if secret else names.CHECKPOINT)
        self.journal = journal.path_beside(self.checkpoint)
        if self._saved:
            self.outbox = os.path.join(self._saved, names.SAID)
            self.checkpoint = os.path.join(self._saved, "snapshot")

    def leave_kept_folder(self):
        """Move the files of a task that has ended into the job's slot. Raises EnvironmentError."""
        if not self.state.kept:
            return
        for name in _OF_PROCESS:
            if os.path.isfile(self._own(name)):
                data = durable.read_plain(self._own(name), _MOST_OF_PROCESS)
                durable.write_in_place(self._at_home(name), data)
        for name in _OF_RUN:
            if os.path.isfile(self._own(name)):
                durable.replace(self._own(name), self._at_home(name))
        for path in (self.checkpoint, self._own(names.PROGRESS), self._own(names.CALL_NUMBER)):
            remove(path)
        self._remove_all(_BESIDE_CHECKPOINT)
        self.enter("")
        self.remember()  # before another job leaves its outcome there

    def copy_settings(self):
        """Copy the slot's files that the task reads into `folder`. Raises EnvironmentError."""
        if self.folder == self._slot.folder:
            return
        for name in (init_data.NAME, names.SPLIT, names.JOURNAL):
            remove(self._own(name))
            if os.path.isfile(self._slot.path(name)):
                data = durable.read_plain(self._slot.path(name), init_data.MAX_SIZE)
                durable.write_in_place(self._own(name), data)
        init_data.blank_secrets(self.folder)

    def _make_home(self):
        if self.state.inner and not os.path.isdir(self._home):
            remove(self._home)
            os.mkdir(self._home)

    def _at_home(self, name):
        """Return the path of a task's file while it is in no KeptFolder. Raises SlotLost."""
        self._slot.check()
        return os.path.join(self._home, name)

    def _own(self, name):
        """Return the path of a file in `folder`. Raises SlotLost."""
        self._slot.check()
        return os.path.join(self.folder, name)

    def path(self, name):
        """Return the path of a file from the task to the supervisor."""
        return os.path.join(self.outbox, name)

    def saved_work(self):
        """Return the paths of the files from which the task can continue. Raises EnvironmentError."""
        saved = [] if _size(self.checkpoint) is None else [self.checkpoint]
        if _size(self.journal):
            saved.append(self.journal)
        return saved

    def has_outcome(self):
        """Return whether an earlier run has left a complete outcome, which only has to be delivered.

        Raises EnvironmentError if it cannot be read now.
        """
        if self.state.starts == 0:
            return False
        has_left = self.state.kept and _is_outcome(self._at_home(names.OUTCOME))
        if has_left or not may_exist(self.folder) or os.path.isfile(self.folder):
            self.enter("")
        if self.state.kept:  # an earlier worker may have been killed before it could do so
            remove_links_in(self.folder)
        return _is_outcome(self.path(names.OUTCOME))

    def prepare(self, may_resume=True):
        """Make the folders for a run of the task. Raises EnvironmentError.

        Args:
            may_resume: whether the task may continue from a checkpoint. The files of another job are removed;
                those of an earlier run of this job are kept if it has saved a checkpoint.
        """
        self._make_home()
        durable.sweep(self.folder)
        if self.state.starts == 0 or not may_resume:
            self.clear()
        self.has_checkpoint = bool(self.saved_work())
        if not self.has_checkpoint:
            self.enter("")
            self.state.cpu = self.state.elapsed = 0.0
            remove(self.task_folder)
            for name in (names.REPORTS, names.LACKS, names.FINDINGS, names.FILE_REPORT):
                remove(self._at_home(name))
            self._remove_all(_BESIDE_CHECKPOINT)
            self._empty_outbox()
        elif _size(self.checkpoint) is None:
            # The interrupted call begins anew. A job with a journal has no output files to lose.
            empty(self.task_folder)
        self._clear_scratch()
        for name in (
            names.OUTCOME,
            names.PACKED,
            names.TRACEBACK,
            names.PROGRESS,
            names.SANDBOX,
            names.STOPPED,
            names.CARD,
            names.CALL_TIME,
            names.CALL_NUMBER,
            names.DISK_FULL,
        ):
            remove(self._own(name))
        for path in (self.task_folder, self.scratch):
            if not os.path.isdir(path):
                os.mkdir(path)

    def remember(self):
        """Save the job's state. Raises EnvironmentError."""
        self.state.write(self._slot.path(names.STATE))
        if self.state.inner and os.path.exists(self.checkpoint):
            durable.write_in_place(self._slot.path(_INNER_HAS_SAVED), "".encode("ascii"))

    def clear(self):
        """Remove all of the job's files; those in a KeptFolder are the Keeper's. Raises EnvironmentError."""
        self.enter("")
        for name in _FOLDERS + _FILES:
            remove(self._at_home(name))
        for name in (names.JOURNAL, _INNER_HAS_SAVED, names.STATE):
            remove(self._slot.path(name))
        self._remove_all(_SECRET, _BESIDE_CHECKPOINT)
        self._clear_scratch()

    def clear_task(self):
        """Remove the files of a task that has ended, except its outcome. Raises EnvironmentError."""
        remove(self.task_folder)
        self._clear_scratch()

    def begin_anew(self):
        """Remove all of the job's files, to make space for an outcome. Raises EnvironmentError."""
        self.clear()
        self._empty_outbox()

    def _clear_scratch(self):
        if self._slot.has_client:  # a warm process may have this very folder as its /tmp
            empty(self.scratch)
        else:
            remove(self.scratch)

    def _empty_outbox(self):
        if self._saved:
            remove(self._saved)
            os.makedirs(self.outbox)

    def _remove_all(self, *patterns):
        for name in os.listdir(self.folder):
            if [pattern for pattern in patterns if pattern.match(name)]:
                remove(self._own(name))


def may_exist(path):
    """Return False only if a name is known to be missing. os.path.lexists also says so after a read error."""
    try:
        os.lstat(path)
    except OSError:
        return sys.exc_info()[1].errno not in _MISSING
    return True


def _size(path):
    """Return the bytes of a file; None if it is missing. Raises EnvironmentError if that is not known."""
    try:
        return os.stat(path).st_size
    except OSError:
        if sys.exc_info()[1].errno not in _MISSING:
            raise
    return None


def _is_outcome(path):
    """Return whether a file is a complete outcome. Raises EnvironmentError if it cannot be read now."""
    durable.check_readable(path)
    try:
        outcome.check(path)
    except FormatError:
        return False
    return True


def place(source, folder, name, linked=True):
    """Put an input file into the task's folder as `name`. Raises EnvironmentError.

    It is linked, because inputs may be large; it is copied on Windows, on file systems without links, and
    with linked=False.
    """
    target = paths.below(folder, name)
    if os.path.lexists(target):
        return  # it is older than the checkpoint, and the task may have changed it
    if not _is_inside(target, folder):
        return
    os.stat(source)
    if not os.path.isdir(os.path.dirname(target)):
        os.makedirs(os.path.dirname(target))
    if linked and os.name != "nt":
        try:
            os.symlink(source, target)
            return
        except EnvironmentError:
            if not seals.no_links(sys.exc_info()[1]):
                raise
    import shutil

    shutil.copyfile(source, target)


def unplace(folder, name):
    """Undo `place`. Raises EnvironmentError."""
    target = paths.below(folder, name)
    if _is_inside(target, folder):
        remove(target)


def _is_inside(target, folder):
    """Return False if the task has replaced one of the folders above a file by a link."""
    parent = os.path.join(os.path.realpath(os.path.dirname(target)), "")
    return parent.startswith(os.path.join(os.path.realpath(paths.of(folder)), ""))


def remove_links(slot):
    """Remove all but plain files and folders from the top of a client's slot. Raises EnvironmentError.

    The worker, the launcher and the client open files there by name, with the volunteer's rights. A task's
    link would make them read, upload or overwrite what the task may not, and a pipe would make them wait for
    ever. So call it before anything is opened, whenever a task may have run. While one runs, files are opened
    with `durable.open_plain`.
    """
    remove_links_in(slot.folder)
    inner = os.path.join(slot.folder, INNER)
    if os.path.isdir(inner):
        _allow(inner)
        remove_links_in(inner)


def remove_links_in(folder):
    """Do what `remove_links` does, in any folder that a task has as its slot."""
    for name in os.listdir(paths.whole(folder)):
        path = os.path.join(paths.whole(folder), name)
        try:
            mode = os.lstat(path).st_mode
        except OSError:  # the client has just taken it
            continue
        is_plain = stat.S_ISREG(mode) or (stat.S_ISDIR(mode) and not _is_junction(path))
        is_note = name == names.STATE and stat.S_ISLNK(mode) and not os.path.exists(path)
        if not is_plain and not is_note:
            remove(path)


def remove(path):
    """Remove a file, or a folder with its contents, if it exists. Never follows a link.

    Raises EnvironmentError.
    """
    path = paths.whole(path)
    if _is_junction(path):
        os.rmdir(path)
        return
    try:
        mode = os.lstat(path).st_mode
    except OSError:
        return
    if not stat.S_ISDIR(mode):
        os.remove(path)
        return
    try:  # most tasks leave only a few files, and importing shutil takes longer than removing them
        for name in os.listdir(path):
            os.remove(os.path.join(path, name))
        os.rmdir(path)
    except EnvironmentError:
        _remove_tree(path)


def empty(path):
    """Remove the contents of a folder; remove anything else that has its name. Raises EnvironmentError."""
    if _is_junction(paths.whole(path)) or os.path.islink(path) or not os.path.isdir(path):
        remove(path)
        return
    _allow(path)
    for name in os.listdir(paths.whole(path)):
        remove(os.path.join(paths.whole(path), name))


def _remove_tree(path):
    import shutil

    if os.name == "nt":  # before Python 3.8, shutil would delete the files of their targets
        for _, _, _, junctions in _walk(path):
            for junction in junctions:
                os.rmdir(junction)
    shutil.rmtree(path, True)
    if os.path.exists(path):  # the task may have taken away permissions
        make_removable(path)
        shutil.rmtree(path)


def make_removable(path):
    """Give back the permissions that are needed to remove a folder's contents, as far as that is possible."""
    path = paths.whole(path)
    _allow(path)
    for folder, folders, files, _ in _walk(path):
        for name in folders + (files if os.name == "nt" else []):  # Windows removes no read-only file
            _allow(os.path.join(folder, name))


def _walk(path):
    """Yield what os.walk does, and also the paths of the folder's junctions, which os.walk would enter."""
    for folder, folders, files in os.walk(path):
        junctions = [name for name in folders if _is_junction(os.path.join(folder, name))]
        for name in junctions:
            folders.remove(name)
        yield folder, folders, files, [os.path.join(folder, name) for name in junctions]


def _is_junction(path):
    """Return whether this is a junction of Windows, or one of its symbolic links to a folder.

    os.path.islink knows no junctions, and in Python 2 no links at all.
    """
    if os.name != "nt":
        return False
    import ctypes

    attributes = ctypes.WinDLL("kernel32").GetFileAttributesW(path)
    return attributes != _NO_FILE and attributes & _LINK_TO_FOLDER == _LINK_TO_FOLDER


def _allow(path):
    try:
        mode = os.lstat(path).st_mode
        if not stat.S_ISLNK(mode) and mode & stat.S_IRWXU != stat.S_IRWXU:
            os.chmod(path, stat.S_IMODE(mode) | stat.S_IRWXU)
    except EnvironmentError:
        pass


def _job(bundle, arguments):
    return "%s-%s" % (_digest(bundle, "bundle"), _digest(arguments, "arguments"))


def _digest(path, kind):
    """SHA-256 of a container's manifest, which names every byte of it.

    Raises EnvironmentError if the file exists but cannot be read now.
    """
    durable.check_readable(path)
    try:
        return container.read(path, kind).digest
    except FormatError:
        return "unreadable"  # the task's process reports the error
