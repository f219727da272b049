"""Linux: starts tasks as forks of a warm process, which has Python, the sandbox and numpy ready.

task_process/warm_process.py is the other side, and says why a fork computes what a new process would. A
starter has one warm process at a time. A task with other code, another sandbox or another Python gets a new
one. In any doubt, and on other systems, a task gets a new process.
"""

import os
import signal
import sys

from pymw_worker import names
from pymw_worker.errors import FormatError
from pymw_worker.formats import bundle, outcome
from pymw_worker.supervisor import environment
from pymw_worker.supervisor.supervise import POLL_PERIOD
from pymw_worker.system.clock import Clock

if sys.platform.startswith("linux"):
    from pymw_worker.posix import census, children, descriptors, process
    from pymw_worker.posix.guard import Guard

OLDEST = (3, 8)  # the oldest Python whose tasks are forks
_TIMEOUT = 120.0  # seconds for a warm process's imports

_READ_AT_START = ("PYTHONPATH", names.LAYERS_VARIABLE)  # these decide what a process can import
_GO = "g".encode("ascii")


def starter(room, client, attend):
    """Return the Starter of a stay's tasks.

    Args:
        room: the GuestRoom, or the KeptFolder, in which the tasks run.
        attend: a function to call ten times a second; it returns False if the guest must end.
    """
    if _is_possible() and children.is_keeping():
        return WarmStarter(room, client, attend, environment.Starter().start)
    return ColdStarter()


def resident_starter(master, attend, start_cold):
    """Return the WarmStarter of a resident worker, whose tasks have no sandbox; None if it can have none."""
    return WarmStarter(None, master, attend, start_cold) if _is_possible() else None


def _is_possible():
    return sys.platform.startswith("linux") and sys.version_info >= OLDEST and census.children() is not None


class ColdStarter(environment.Starter):
    """Starts each task in a new process."""

    def cpu(self):
        """Return the processor seconds of warm processes: none."""
        return 0.0

    def memory(self):
        """Return the bytes of warm processes: none."""
        return 0


class WarmStarter(object):
    """An environment.Starter whose tasks are forks of a warm process.

    Args:
        room, client, attend: as for `starter`; the room is None for tasks without a sandbox.
        start_cold: starts a task that cannot be such a fork, as Starter.start does.
    """

    def __init__(self, room, client, attend, start_cold):
        self._room = room
        self._client = client
        self._attend = attend
        self._start_cold = start_cold
        self._key = self._warm = self._last_fork = None
        self._ended_cpu = 0.0

    def start(self, paths, folder, variables, python, worker_options):
        """Start the process of a task and return its Tree, as environment.Starter does."""
        if self._last_fork is not None and self._last_fork.status == outcome.NEEDS_NEW_PROCESS:
            self._give_up()
        key = self._key_of(paths, variables, python, worker_options)
        if key != self._key or not self._may_read(paths[0]):
            self.close()
            self._key = key
            if key is not None:
                inputs = [self._room.inputs] if self._room else []
                self._warm = WarmProcess(python or [sys.executable], paths + inputs, variables)
        if self._warm is not None:
            self._last_fork = self._warm.fork(paths, folder, variables, self._wait)
            if self._last_fork is not None:
                return self._last_fork
            self._give_up()
        return self._start_cold(paths, folder, variables, python)

    def cpu(self):
        """Return the processor seconds of all warm processes so far."""
        return self._ended_cpu + (self._warm.cpu() if self._warm else 0.0)

    def memory(self):
        """Return the bytes of the warm process."""
        return self._warm.memory() if self._warm else 0

    def close(self):
        """End the warm process."""
        if self._warm is not None:
            self._ended_cpu = self.cpu()
            self._warm.close()
        self._key = self._warm = self._last_fork = None

    def _give_up(self):
        """End the warm process, and let the next tasks with its code get new processes."""
        key = self._key
        self.close()
        self._key = key

    def _key_of(self, paths, variables, python, worker_options):
        """Return a value that is equal for tasks that may share a warm process; None if there can be none."""
        bundle_path, _, slot = paths[:3]
        if worker_options.network:
            return None  # a fork may have to run again in a new process, which would repeat its effects
        try:
            code = _code_of(bundle.read(bundle_path))
        except FormatError:
            return None
        if self._room is None:
            return code, python, slot, [variables.get(name) for name in _READ_AT_START]
        outside = [_place_of(path) for path in paths[1:] if not self._is_in_room(path)]
        scratch = os.lstat(os.path.join(slot, names.SCRATCH)).st_ino
        return code, python, outside, scratch

    def _may_read(self, bundle_path):
        """Return False if the warm process's sandbox hides this bundle, which the client has downloaded."""
        if self._warm is None or self._room is None:
            return True
        return self._is_in_room(bundle_path) or _place_of(bundle_path) == self._warm.bundle

    def _is_in_room(self, path):
        return os.path.dirname(os.path.realpath(path)) == os.path.realpath(self._room.inputs)

    def _wait(self, descriptor):
        """Wait until a descriptor is readable, and obey the client meanwhile; return False to give up."""
        clock, is_stopped = Clock(), False
        deadline = _TIMEOUT
        while not process.is_readable(descriptor, POLL_PERIOD):
            if not self._attend() or clock.now() > deadline:
                return False
            if is_stopped:
                deadline += POLL_PERIOD
            if self._client.is_suspended != is_stopped:
                is_stopped = self._client.is_suspended
                self._warm.signal(signal.SIGSTOP if is_stopped else signal.SIGCONT)
        if is_stopped:
            self._warm.signal(signal.SIGCONT)
        return True


class WarmProcess(object):
    """A warm process. Creating it raises EnvironmentError.

    Args:
        python: its command.
        paths: as for a task's process; they decide its sandbox.
        variables: its environment variables.
    """

    def __init__(self, python, paths, variables):
        import socket
        import subprocess

        process.adopt_orphans()
        self.bundle = _place_of(paths[0])
        self._variables = variables
        self._cpu = 0.0
        self._guard, self._task_guard = Guard(), Guard()
        self._requests, other_end = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        command = python + ["-c", names.START % "task_process.warm_process", environment.archive()]
        try:
            try:
                self._process = subprocess.Popen(  # novm
                    command + paths,
                    cwd=paths[2],
                    env=variables,
                    stdin=other_end,
                    stdout=subprocess.PIPE,
                    stderr=subprocess.STDOUT,
                    start_new_session=True,
                )
            except EnvironmentError:
                self._release()
                raise
        finally:
            other_end.close()
        children.add_helper(self._process.pid)
        self._guard.set_victims([-self._process.pid])

    def fork(self, paths, folder, variables, wait):
        """Return the Tree of a task; None if this process can make no fork. Raises EnvironmentError.

        Args:
            wait: a function that waits until a descriptor is readable, or returns False.
        """
        changed = dict([item for item in variables.items() if self._variables.get(item[0]) != item[1]])
        pipes = descriptors.pipes(4)
        (stdin, go), (stdout_end, stdout), (stderr_end, stderr), (report_end, report) = pipes
        tree = None
        try:
            try:
                is_sent = self._send((paths, folder, changed), [stdin, stdout, stderr, report])
            finally:
                for descriptor in (stdin, stdout, stderr, report):
                    os.close(descriptor)
            pid = is_sent and _new_child(report_end, wait)
            if pid:
                started = process.Started(pid, stdout_end, stderr_end)
                tree = process.Tree(started, self._task_guard, lambda: self._task_guard.set_victims([]))
                os.write(go, _GO)  # only now, when the guard knows the task
            return tree
        finally:
            for descriptor in [go, report_end] + ([stdout_end, stderr_end] if tree is None else []):
                os.close(descriptor)

    def signal(self, number):
        """Send a signal to its process group."""
        try:
            os.killpg(self._process.pid, number)
        except OSError:
            pass  # it has ended

    def cpu(self):
        """Return its processor seconds."""
        self._cpu = max([self._cpu] + [member.cpu for member in census.living([self._process.pid])])
        return self._cpu

    def memory(self):
        """Return its resident bytes."""
        return sum([member.memory for member in census.living([self._process.pid])])

    def close(self):
        """End it."""
        self.signal(signal.SIGKILL)
        self._process.stdout.close()
        self._process.wait()
        children.remove_helper(self._process.pid)
        self._release()

    def _release(self):
        self._requests.close()
        self._guard.dismiss()
        self._task_guard.dismiss()

    def _send(self, request, streams):
        """Send a request with the task's descriptors; return False if the process takes none."""
        import array
        import pickle
        import socket

        rights = [(socket.SOL_SOCKET, socket.SCM_RIGHTS, array.array("i", streams))]  # novm
        try:
            self._requests.sendmsg([pickle.dumps(request, 2)], rights, socket.MSG_DONTWAIT)  # novm
        except EnvironmentError:
            return False
        return True


def _place_of(path):
    """Return a file's path and identity: a sandbox does not allow a new file under the same path."""
    return path, os.stat(path).st_ino


def _code_of(code):
    """Return a value that is equal for the Bundles of one function.

    Its pickle is left out, because that also has the program's variables, which change from round to round.
    Each fork loads them anew, like its arguments.
    """
    if code.form != bundle.PICKLE:
        return code.digest
    modules = [(path, member.digest) for path, member in code.modules().items()]
    return code.entry, sorted(modules), code.has_files()


def _new_child(report, wait):
    """Return the id that a fork reports, when it has become this process's child; None if there is no fork.

    Tasks can influence the warm process, so the id is checked.
    """
    digits = ""
    while len(digits) < 20:
        if not wait(report):
            return None
        piece = os.read(report, 20).decode("latin-1")
        if not piece:
            break
        digits += piece
    known = children.outsiders()
    for pid in census.children() or ():
        if "%d" % pid == digits and pid not in known:
            return pid
    return None
