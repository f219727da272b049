"""Checkpoints: a task's state that survives its process, so that a volunteer can switch the computer off.

    state = checkpoint.load({"i": 0})
    while state["i"] < n:
        ...
        if checkpoint.every(60):
            checkpoint.save(state)

Outside a worker `load` returns its default, `every` returns False and `save` does nothing.
"""

import errno
import os
import pickle
import sys
import time

from pymw_worker import names, text
from pymw_worker.boinc import init_data
from pymw_worker.errors import FormatError, Unreadable
from pymw_worker.formats import container, outcome
from pymw_worker.system import durable
from pymw_worker.task_api import reports, save_timer, saving_cost, series, task_files

PERIOD = 60.0  # seconds between two checkpoints: the clients' default
COST = 20  # `every` waits for at least this many times the duration of the last `save`

# In a job of several calls (calls.py): the number of the current one, as text; the outcomes of earlier
# ones; the same pickled, once it is needed.
_job = {"call": "", "ended": None, "pickled": None}
_due = {}  # by name: when `every` next returns True, and how many seconds it waits for that
_took = [0.0]  # seconds for the last `save`, without pauses
_cost = saving_cost.SavingCost()
_on_shared_disk = []  # the job's CallCheckpoints, with the option shared_disk


KIND = "checkpoint"
MOST_NAMES = 100
LARGE = 1 << 18  # bytes of an array that is written beside the pickle

_STATE, _BUFFERS = "state", "buffers"


def save(state, name=""):
    """Save the state. When this returns, it is on the disk, with the files that the task has closed.

    Raises OSError, IOError or whatever pickle raises; the previous state then stays.

    Args:
        state: anything that can be pickled. Large numpy arrays are written directly, without a copy in
            memory, from Python 3.8 on.
        name: one of several independent checkpoints.
    """
    path = _path()
    if not path:
        return
    series.before_effect()  # now, so that the checkpoint has all earlier calls
    began = time.time()
    timer = save_timer.SaveTimer()
    try:
        if _on_shared_disk:
            _on_shared_disk[0].save(_position(), name, lambda new_path: _write(new_path, {}, state))
        else:
            _save_in_slot(path, state, name)
    finally:
        seconds = timer.stop()
    _took[0] = seconds
    _cost.add(began, _took[0])


def _save_in_slot(path, state, name):
    facts, members = {"call": _job["call"]} if _job["call"] else {}, {}
    reporter = reports.current()
    if reporter is not None:
        facts["reports"] = "%d %d" % (reporter.calls, reporter.size)
    if name:
        _write(_named_path(path, name), dict(facts, name=name), state)
        if os.path.exists(path):
            os.utime(path, None)  # the supervisor watches this one
        else:
            _write_members(path, facts, {})
    else:
        try:
            members.update(_ended())
        except Exception:  # a value of another call: the job reports it at its end
            pass
        _write(path, facts, state, members)


def load(default=None, name=""):
    """Return the last saved state, or `default` if there is none or it is damaged.

    If the system cannot read it now, the task ends here, and starts again later.
    """
    if _on_shared_disk:
        return _load_from_shared_disk(default, name)
    path = _path()
    return _load(_named_path(path, name) if path and name else path, "state", default)


def every(seconds=0, name=""):
    """Return whether it is time to save: True at most once in this many seconds.

    It can be called a million times. The volunteer may have set a longer time between two writes to the disk
    (BOINC's default is 60 seconds), and saving takes at most a twentieth of the time.

    Args:
        name: as for `save`.
    """
    now = time.time()
    due, pause = _due.get(name, (0.0, 0.0))
    if 0.0 < due - now <= pause:  # otherwise it is time, or the clock was changed
        return False
    slot = os.environ.get(names.SLOT_VARIABLE)
    if not slot:
        return False
    period = 0 if seconds else PERIOD
    if not _on_shared_disk:  # there, no volunteer has chosen the client's period
        period = period_of_client(slot, period)
    pause = max(seconds, period, COST * _took[0])
    _due[name] = now + pause, pause
    return due > 0.0


def begin_job(name):
    """Switch `save` and `load` to the next job of a kept process, whose checkpoint's file has this name."""
    os.environ[names.CHECKPOINT_VARIABLE] = name
    _job.update({"call": "", "ended": None, "pickled": None})
    _due.clear()
    _took[0] = 0.0
    _cost.reset()


def use_shared_disk(checkpoints):
    """Switch `save` and `load` to a job's CallCheckpoints."""
    _on_shared_disk[:] = [checkpoints]


def begin_call(number, ended):
    """Switch `save` and `load` to another call, in a job of several calls.

    Args:
        ended: the outcomes of the earlier calls; the caller may change it until the next one begins.
    """
    _job.update({"call": str(number), "ended": ended, "pickled": None})


def save_calls():
    """Save the outcomes of this job's finished calls, between two calls. Raises as `save` does."""
    if _path():
        _write_members(_path(), {}, _ended())


def load_calls():
    """Return the saved outcomes of this job's earlier calls; None if nothing was saved."""
    return _load(_path(), "ended", None)


def _position():
    return int(_job["call"] or 0)


def _load_from_shared_disk(default, name):
    saved = _or_postpone(_newest_intact, name)
    # An error in unpickling fails the call, which keeps a state of perhaps many days.
    return default if saved is None else saved.unpickled()


def _newest_intact(name):
    for path in _on_shared_disk[0].newest_first(_position(), name):
        saved = _read(path, _STATE, "")
        if saved is not None:
            return saved
    return None


def _or_postpone(read, *arguments):
    """Return read(*arguments). After an error of the system, end the task, so that its job is postponed.

    The task could catch an exception, begin anew, and overwrite its state. Without a client nothing would
    start it again, so there the error is raised.
    """
    try:
        return read(*arguments)
    except EnvironmentError:
        error = sys.exc_info()[1]
        if not os.path.exists(os.path.join(os.environ[names.SLOT_VARIABLE], init_data.NAME)):
            raise error
        os._exit(outcome.UNREADABLE)


def _load(path, member, default):
    saved = path and _or_postpone(_read, path, member, _job["call"])
    if not saved:
        return default
    try:
        facts, state = saved.facts, saved.unpickled()
        reporter = reports.current()
        if reporter is not None and "reports" in facts:
            calls, size = [int(number) for number in facts["reports"].split()]
            if calls > reporter.calls:  # the latest of several checkpoints counts
                reporter.go_on(calls, size)
        return state
    except MemoryError:
        raise
    except Exception:  # unpickling can raise anything; another Python may have written it
        _tell_unusable("%s: %s" % sys.exc_info()[:2])
    return default


def _tell_unusable(reason):
    step = "looking for an earlier state" if _on_shared_disk else "starting from the beginning"
    sys.stderr.write("pymw worker: %s, the checkpoint cannot be used: %s\n" % (step, reason))


def _ended():
    """Return the checkpoint's member with the finished calls; nothing in a job of one call."""
    if _job["pickled"] is None and _job["ended"] is not None:
        call_checks = sys.modules.get("pymw_worker.task_process.call_checks")
        if call_checks is not None:  # a restarted job could no longer check these calls
            call_checks.catch_up()
        pickler = sys.modules.get("cloudpickle", pickle)
        _job["pickled"] = pickler.dumps(_job["ended"], pickle.HIGHEST_PROTOCOL)
    return {"ended": _job["pickled"]} if _job["pickled"] else {}


def _path():
    slot = os.environ.get(names.SLOT_VARIABLE)
    return slot and os.path.join(slot, os.environ.get(names.CHECKPOINT_VARIABLE) or names.CHECKPOINT)


def _named_path(path, name):
    """Return the path of a named checkpoint, which may not exist yet.

    The extension has three characters, since Windows gives files with longer ones a second name, which a
    server could guess.

    Args:
        path: that of the unnamed one.
    """
    for number in range(MOST_NAMES):
        candidate = "%s.s%02d" % (os.path.splitext(path)[0], number)
        if _or_postpone(_may_hold, candidate, name):
            return candidate
    raise ValueError("a task can have %d checkpoints with names, not more" % MOST_NAMES)


def _may_hold(path, name):
    """Return whether a path is free, or has the checkpoint with this name. Raises EnvironmentError."""
    try:
        return container.read(path, KIND).facts.get("name") == text.to_text(name)
    except Unreadable:
        _raise_unless_missing(sys.exc_info()[1].error)
        return True
    except FormatError:
        return False


def _raise_unless_missing(error):
    if error.errno != errno.ENOENT:
        raise error


def _write(path, facts, state, members=None):
    """Write a state durably, with further `members` (bytes by name). May raise any exception."""
    buffers = []
    pickler = sys.modules.get("cloudpickle", pickle)  # only cloudpickle can pickle classes sent by value
    if hasattr(pickle, "PickleBuffer"):

        def keep_small(buffer):
            raw = buffer.raw()
            if raw.nbytes >= LARGE:
                buffers.append(raw)
            return raw.nbytes < LARGE

        data = pickler.dumps(state, pickle.HIGHEST_PROTOCOL, buffer_callback=keep_small)
    else:
        data = pickler.dumps(state, pickle.HIGHEST_PROTOCOL)
    if buffers:
        facts = dict(facts, buffers=" ".join([str(buffer.nbytes) for buffer in buffers]))
    _write_members(path, facts, dict(members or {}, state=data), buffers)


def _write_members(path, facts, members, buffers=()):
    """Write a checkpoint from finished pickles and the buffers of their arrays."""
    pieces = dict([(name, [data]) for name, data in members.items()])
    if buffers:
        pieces[_BUFFERS] = buffers
    durable.resume_sync()  # a guest's files are not synced until now
    task_files.sync_written()
    task_files.sync_own_folder(os.environ[names.SLOT_VARIABLE])
    container.write_pieces(path, KIND, facts, pieces)


def _read(path, member, call):
    """Return a member as _Saved; None if it is missing, is damaged, or belongs to another call.

    Raises EnvironmentError, MemoryError: neither says anything about the file.
    """
    try:
        box = container.read(path, KIND)
        if member in box.members and (member != _STATE or box.facts.get("call", "") == call):
            return _Saved(box, member)
    except Unreadable:
        _raise_unless_missing(sys.exc_info()[1].error)
    except (EnvironmentError, MemoryError):
        raise
    except Exception:  # a FormatError; or another Python has written it
        _tell_unusable(sys.exc_info()[1])
    return None


class _Saved(object):
    """A member of a checkpoint that has been read. Errors in unpickling it are not those of the disk."""

    def __init__(self, box, member):
        self.facts = box.facts
        self._pickle = box.read(member)
        self._buffers = []
        if member == _STATE and "buffers" in box.facts:  # Python 3.8 or newer has written it
            self._buffers = [bytearray(int(size)) for size in box.facts["buffers"].split()]  # novm
            box.copy(_BUFFERS, _Filler(self._buffers))

    def unpickled(self):
        """Return the state. Raises anything."""
        if self._buffers:
            return pickle.loads(self._pickle, buffers=self._buffers)  # novm
        return pickle.loads(self._pickle)


def period_of_client(slot, default):
    """Return how many seconds the volunteer wants between two writes to the disk."""
    return init_data.known(slot).number("checkpoint_period", default) or default


class _Filler(object):
    """Fills buffers one after the other with pieces of any length."""

    def __init__(self, buffers):
        self._views = [memoryview(buffer) for buffer in buffers]  # novm

    def __call__(self, piece):
        piece = memoryview(piece)  # novm
        while piece:
            part = piece[: len(self._views[0])]
            self._views[0][: len(part)] = part
            self._views[0], piece = self._views[0][len(part) :], piece[len(part) :]
            if not self._views[0]:
                self._views.pop(0)
