"""The place of one kept process, which is all that its sandbox allows besides Python and its packages.

    k3x7qp2m.kpt/   its slot, with the task's folder, the temporary files, and the files of the present job
    k3x7qp2m.kin/   the inputs of the present job, which it can only read

A sandbox is fixed when its process starts. So the inputs of later jobs are linked into the second folder.
"""

import os

from pymw_worker import names, text
from pymw_worker.formats import digests, file_times
from pymw_worker.supervisor import workspace
from pymw_worker.system import durable, paths
from pymw_worker.task_process import keeping

if os.name == "nt":
    from pymw_worker.windows import sandbox


class Mismatch(Exception):
    """A job's files cannot be given to the process that is there."""


class KeptFolder(object):
    """The two folders, and the process that lives in them.

    Args:
        slot: the Slot that contains them.
        name: of the first folder; it may exist already.
        program: the only one whose tasks run here.

    Attributes:
        path, inputs: of the two folders.
        process: its KeptProcess, or None.
        bundle: the digest of that process's code bundle.
        surroundings: a value that is equal for the jobs that the process can run.
        last_map: the name of the map to which the process's last job belongs; "" for none.
        starter: of its processes, as environment.Starter; None until there is one.
        has_job: whether the files are those of a job that has not ended.
        disk: the bytes of its files after the last job.
    """

    def __init__(self, slot, name, program):
        self.name = name
        self.program = program
        self.path = slot.path(name)
        self.inputs = os.path.splitext(self.path)[0] + names.KEPT_INPUTS
        self.process = self.bundle = self.surroundings = self.starter = None
        self.last_map = ""
        self.has_job = False
        self.disk = 0
        self._has_client = slot.has_client
        self._in_place = set()  # the identities of the inputs that the process may read where they are
        self._data = {}  # the identity of each data file, by its name in the task's folder

    def make(self):
        """Create the folders that are missing. Raises EnvironmentError."""
        _make_folders(self.path, self.inputs)
        if os.name == "nt" and self._has_client:
            sandbox.open_slot(self.path)
        _make_folders(self._path_of(names.TASK_FOLDER), self._path_of(names.SCRATCH))

    def end_process(self):
        """End the process, if there is one. Its files stay."""
        if self.process is not None:
            self.process.kill(0)
        self.process = None

    def close(self):
        """End the process, and any that its starter keeps."""
        self.end_process()
        if self.starter is not None:
            self.starter.close()

    def empty(self):
        """End the process, and remove its files. Raises EnvironmentError."""
        self.end_process()
        self.disk = 0
        workspace.empty(self.inputs)
        workspace.make_removable(self.path)
        for name in os.listdir(self.path):
            if name == names.SCRATCH:  # a warm process may have this very folder as its /tmp
                workspace.empty(self._path_of(name))
            else:
                workspace.remove(self._path_of(name))
        self.make()

    def measure(self):
        """Return the bytes of the process's files, and keep that number in `disk`."""
        self.disk = 0
        for folder, _, files in os.walk(paths.whole(self.path)):
            self.disk += sum([_size(os.path.join(folder, name)) for name in files])
        return self.disk

    def is_whole(self):
        """Return whether the task has left its folders in place."""
        return all([os.path.isdir(self._path_of(name)) for name in (names.TASK_FOLDER, names.SCRATCH)])

    def may_serve(self, map_name):
        """Return whether the process may run a job of this map, as far as the files of its calls decide."""
        is_same_map = bool(map_name) and map_name == self.last_map
        return is_same_map or not os.path.lexists(self._path_of(keeping.LEFT_FILES))

    def bring(self, sources, room):
        """Return the paths by which the process can read a job's inputs. Raises Mismatch, EnvironmentError.

        Args:
            sources: their paths.
            room: the bytes of disk that second names may take: a client counts them like copies.
        """
        if os.name == "nt" or not self._has_client:  # nothing keeps a task from reading them
            return list(sources)
        identities = [_identity(source) for source in sources]
        present = set(os.listdir(self.inputs))
        for name in present.difference(identities):
            os.remove(os.path.join(self.inputs, name))
        if self.process is None:
            self._in_place = self._too_large(sources, identities, present, room)
        pairs = list(zip(sources, identities))
        brought = [(source, identity) for source, identity in pairs if identity not in self._in_place]
        if self.process is not None and sum([_size(source) for source, _ in brought]) > room:
            raise Mismatch()
        for source, identity in brought:
            _give_second_name(source, os.path.join(self.inputs, identity))
        return [
            source if identity in self._in_place else os.path.join(self.inputs, identity)
            for source, identity in pairs
        ]

    def _too_large(self, sources, identities, present, room):
        """Return the identities of the inputs that a new process reads in place.

        After a restart, the task's folder has links to the places that were chosen before.
        """
        if present:
            return set(identities) - present
        total, too_large = 0, set()
        for size, identity in sorted(zip(map(_size, sources), identities)):
            total += size
            if total > room / 2:  # the other half is for the new files of later jobs
                too_large.add(identity)
        return too_large

    def place_data(self, data):
        """Give the task's folder a job's data files, in the place of the last job's.

        Raises Mismatch, EnvironmentError.

        Args:
            data: for each, its name in that folder and the path from `bring`.
        """
        folder = self._path_of(names.TASK_FOLDER)
        identities = dict([(name, _identity(path)) for name, path in data])
        earlier = self._data if self.process is not None else {}
        for name in set(earlier).difference(identities):
            workspace.unplace(folder, name)
        for name, path in data:
            target = paths.below(folder, name)
            if os.path.islink(target) and not os.path.exists(target):  # as after a power failure
                workspace.unplace(folder, name)
            is_taken = name in earlier or os.path.lexists(target)
            # The process may have checked the digest of the file that is there, or may have written it.
            if self.process is not None and is_taken and earlier.get(name) != identities[name]:
                raise Mismatch()
            workspace.place(path, folder, name)
        self._data = identities

    def _path_of(self, name):
        return os.path.join(self.path, name)


def _make_folders(*folders):
    for folder in folders:
        if not os.path.isdir(folder):
            os.mkdir(folder)


def _size(path):
    """Return the bytes of a file; 0 if it cannot be examined."""
    try:
        return os.lstat(path).st_size
    except EnvironmentError:
        return 0


def _identity(path):
    """Return a name that is the same for as long as a path leads to the same, unchanged file."""
    status = os.stat(path)
    facts = os.path.realpath(path), status.st_ino, status.st_size, status.st_mtime
    return digests.sha256_of(text.to_bytes(repr(facts)))[:16]


def _give_second_name(source, target):
    """Link a file, or copy it where that is not possible. Raises EnvironmentError."""
    if os.path.exists(target):
        return
    try:
        os.link(os.path.realpath(source), target)
    except EnvironmentError:
        from pymw_worker import outputs

        durable.write(target, lambda write_piece: outputs.copy(source, write_piece))
        file_times.give(target, file_times.of(os.stat(source)))
