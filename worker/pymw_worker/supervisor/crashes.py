"""Starts a job of several calls again after one of them has crashed its process, if the job asks for that.

The jobs of a run do: their program may be away, and then nothing could send the other calls out again. So
do jobs with effects, whose finished calls must not be repeated. The task and the supervisor talk through the
file names.CALL_NUMBER (wrappers/calls.py has the other side):

    "       17   +"     by the task: call 17 is running, and the job should go on if it crashes
    "crashed\\n17 WHY"   by the supervisor, for the next process: a line for each call that it must leave out

The numbers of the calls that were killed follow "crashed", because stored bundles skip the first line.
"""

from pymw_worker import names
from pymw_worker.supervisor import deliver, process
from pymw_worker.supervisor.workspace import remove
from pymw_worker.system import durable
from pymw_worker.text import to_bytes

_GOES_ON = to_bytes("+")
_HEAD = "crashed"


class Crashes(object):
    """The calls that have crashed the processes of one job.

    They need not survive the worker: the task saves them in its checkpoint, or else they crash once more.
    """

    def __init__(self, workspace):
        self._workspace = workspace
        self._descriptions = {}  # by the call's number
        self._killed = []  # numbers of calls

    def may_go_on(self):
        """Return whether the job may go on without the call in which its process has died."""
        call = deliver.running_call(self._workspace)
        if not call or call in self._descriptions:
            return False
        return durable.read_plain(self._workspace.path(names.CALL_NUMBER)).endswith(_GOES_ON)

    def note(self, status):
        """Record the call in which a process has died with this status; return whether the job goes on."""
        # An unfit computer says nothing about the call, so the project should try another one.
        if status in process.UNFIT or not self.may_go_on():
            return False
        call = deliver.running_call(self._workspace)
        self._descriptions[call] = process.describe(status)
        if status == process.KILLED:
            self._killed.append(call)
        remove(self._workspace.path(names.OUTCOME))
        return True

    def announce(self):
        """Tell the next process which calls have crashed. Raises EnvironmentError."""
        if self._descriptions:
            lines = [" ".join([_HEAD] + [str(call) for call in self._killed]) + "\n"]
            lines += ["%d %s\n" % crash for crash in sorted(self._descriptions.items())]
            durable.write_bytes(self._workspace.path(names.CALL_NUMBER), to_bytes("".join(lines)))
