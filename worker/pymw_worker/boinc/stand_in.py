"""Unix: leaves the process that the client has started without descendants.

When a client asks a job to quit, it notes the ids of the job's descendants. It kills these ids when the job's
process ends, and again when the restarted job ends, perhaps hours later (client/app_control.cpp). By then
they may be those of any process of the client's user. So the worker runs in a tree of its own:

    client - stand-in           passes signals on, and ends as the worker has
                : pipes
    init --- holder - worker - task

The holder is an orphan, because the go-between that starts it ends at once. It is the worker's parent, so it
learns how the worker has ended, even by a crash. The worker's reports name the holder to the client
(other_pid.py). The holder keeps that id in use until the client knows that it is withdrawn. On Linux it also
collects the processes that the worker leaves, such as its zombies (posix/children.py).

If one of the three is killed, the other two end as well. All of them stay in the client's process group.
"""

import errno
import fcntl
import os
import resource
import select
import signal
import sys
import time

from pymw_worker.boinc import other_pid
from pymw_worker.boinc.on_posix import exists
from pymw_worker.posix import descriptors, process
from pymw_worker.system import ancestors
from pymw_worker.system.clock import Deadline

_PASSED_ON = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
_LOOK_PERIOD = 1.0  # seconds between two looks for what no pipe announces
# Seconds for which the holder waits for the client. A client that ends several jobs reads no reports for up
# to 65 s, and meanwhile kills the ids that it knows.
_HOLD = 70.0
_HOLD_PERIOD = 0.05  # seconds

# The stand-in gets one message, of a kind and a number.
_EXITED, _SIGNALED, _REFUSED = "exit", "signal", "errno"
_LONGEST_MESSAGE = 32  # bytes


def begin(folder):
    """Become the stand-in of the job in a slot folder, and return only in the worker's process.

    Call it before any threads. Raises EnvironmentError, in the calling process, if the system refuses.
    """
    starter = os.getppid()
    pipes = _Pipes()
    try:
        go_between = os.fork()
        if go_between != 0:
            _stand_in(folder, starter, go_between, pipes)
    except EnvironmentError:
        pipes.keep_only()
        raise
    _fork_and_end_with(pipes, lambda child: None)
    holder = os.getpid()
    process.adopt_orphans()
    _fork_and_end_with(pipes, lambda worker: _hold(folder, starter, worker, pipes))
    pipes.keep_only(pipes.starter_in, pipes.worker_out)
    descriptors.keep_from_children(pipes.starter_in)
    descriptors.keep_from_children(pipes.worker_out)
    fcntl.fcntl(pipes.starter_in, fcntl.F_SETFL, os.O_NONBLOCK)
    ancestors.note(starter, pipes.starter_in, holder)


class _Pipes(object):
    """The reading and writing ends of four pipes.

    Attributes:
        signals_in, signals_out: from the stand-in to the holder, a byte for each signal.
        ending_in, ending_out: from the holder to the stand-in, the message.
        starter_in, starter_out: from the stand-in to the worker; it is closed when the client has ended.
        worker_in, worker_out: from the worker to the holder; it is closed when the worker has ended.
    """

    def __init__(self):
        pairs = descriptors.pipes(4)
        self.signals_in, self.signals_out = pairs[0]
        self.ending_in, self.ending_out = pairs[1]
        self.starter_in, self.starter_out = pairs[2]
        self.worker_in, self.worker_out = pairs[3]
        self._open = sum(pairs, ())

    def keep_only(self, *kept):
        """Close the other ends in this process."""
        for descriptor in self._open:
            if descriptor not in kept:
                os.close(descriptor)
        self._open = kept


def _fork_and_end_with(pipes, act):
    """Return in a new child. This process calls `act` with the child's id, and exits."""
    try:
        child = os.fork()
    except OSError:
        _tell(pipes.ending_out, "%s %d" % (_REFUSED, sys.exc_info()[1].errno))
        os._exit(0)
    if child != 0:
        try:
            act(child)
        finally:
            os._exit(0)


def _stand_in(folder, starter, go_between, pipes):
    """End as the worker does. Raises OSError if there is no worker."""
    pipes.keep_only(pipes.signals_out, pipes.ending_in, pipes.starter_out)
    _uninterrupted(os.waitpid, go_between, 0)
    status = other_pid.status_channel(folder)
    for number in _PASSED_ON:
        if signal.getsignal(number) != signal.SIG_IGN:
            signal.signal(number, lambda received, frame: _tell(pipes.signals_out, chr(received)))
    while not _readable([pipes.ending_in]):
        if os.getppid() != starter:
            pipes.keep_only(pipes.signals_out, pipes.ending_in)
    message = _uninterrupted(os.read, pipes.ending_in, _LONGEST_MESSAGE).decode("ascii")
    if not message:  # the holder has been killed, and the worker follows it
        message = "%s %d" % (_SIGNALED, signal.SIGKILL)
        if status is not None and other_pid.named(status):
            other_pid.withdraw(status)
    kind, number = message.split()
    _end_as(kind, int(number))


def _end_as(kind, number):
    if kind == _REFUSED:
        for passed_on in _PASSED_ON:
            signal.signal(passed_on, signal.SIG_DFL)
        raise OSError(number, os.strerror(number))
    if kind == _SIGNALED:
        resource.setrlimit(resource.RLIMIT_CORE, (0, 0))  # it would replace the worker's dump
        if number != signal.SIGKILL:
            signal.signal(number, signal.SIG_DFL)
        os.kill(os.getpid(), number)
        number += 128  # the first process of a container is immune to its own signals
    os._exit(number)


def _hold(folder, starter, worker, pipes):
    """In the holder: tell the stand-in how the worker has ended, then wait for orphans and the client."""
    for number in _PASSED_ON:
        signal.signal(number, signal.SIG_IGN)
    descriptors.close_all_but(pipes.signals_in, pipes.ending_out, pipes.worker_in)
    status = other_pid.status_channel(folder)
    os.chdir("/")
    ending = _await_worker(worker, pipes)
    is_named = other_pid.withdraw_own(status)
    if os.WIFSIGNALED(ending):
        _tell(pipes.ending_out, "%s %d" % (_SIGNALED, os.WTERMSIG(ending)))
    else:
        _tell(pipes.ending_out, "%s %d" % (_EXITED, os.WEXITSTATUS(ending)))
    deadline = Deadline(_HOLD)
    while not deadline.has_passed():
        has_orphans = _collect_orphans()
        if not (has_orphans or (is_named and status.is_full() and exists(starter))):
            return
        time.sleep(_HOLD_PERIOD)


def _collect_orphans():
    """Collect the children that have ended; return whether others are left."""
    try:
        while os.waitpid(-1, os.WNOHANG)[0]:
            pass
    except OSError:
        return False
    return True


def _await_worker(worker, pipes):
    """Pass signals on until the worker has ended, and return its wait status. Kill it with the stand-in."""
    while True:
        readable = _readable([pipes.signals_in, pipes.worker_in])
        if pipes.worker_in in readable:
            break
        if readable:
            number = os.read(pipes.signals_in, 1)
            if not number:
                os.kill(worker, signal.SIGKILL)
                break
            os.kill(worker, ord(number))
    return os.waitpid(worker, 0)[1]


def _tell(descriptor, text):
    try:
        os.write(descriptor, text.encode("ascii"))
    except OSError:
        pass  # the reader has been killed, which its own pipe shows


def _readable(candidates):
    """Return the descriptors that are readable or have ended, after waiting for at most _LOOK_PERIOD."""
    return _uninterrupted(select.select, candidates, [], [], _LOOK_PERIOD)[0]


def _uninterrupted(function, *arguments):
    """Call a function again when a signal interrupts it, as Python does since 3.5."""
    while True:
        try:
            return function(*arguments)
        except (select.error, OSError):
            if sys.exc_info()[1].args[0] != errno.EINTR:
                raise
