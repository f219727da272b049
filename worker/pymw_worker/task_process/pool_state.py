"""Reports the state that a replaced pool would carry from call to call, and that a new process lacks.

    with Pool(initializer=numpy.random.seed, initargs=(42,), interface="boinc") as pool:
        replicates = [pool.apply_async(simulate) for _ in range(8)]     # eight times the same numbers

A multiprocessing.Pool has a few processes for all its calls. Workers start many, and each serves only one
function. No process can tell whether that matters, so each reports what it starts with and what its calls
change. The master compares the reports (pymw/dispatching/pool_findings.py).
"""

import binascii
import gc
import os
import pickle
import sys
import time

from pymw_worker.task_api import series
from pymw_worker.task_process import call_checks

# The findings. The first three are followed by a token that is unique to the process, and then by:
START = "pool-start"  # the variables that its calls may read
CHANGE = "pool-change"  # a variable that a call has changed
DRAW = "pool-draw"  # a generator from which a call has drawn, and the digest of its state before
SETTING = "pool-setting"  # followed only by a setting that a call has made

PENDING = "pending"  # the variable with the initializer and its arguments, until it has run
_MAX_GENERATORS = 1000  # each is compared after every task, until a call has drawn from it
_MAX_REPORTED = 20  # of these at a time
_PAUSE = 30  # times the duration of a comparison, during which short calls get no further one

# The generators that libraries have for all their callers: their modules, and how to read their states.
_OF_LIBRARIES = (
    ("random", "random", lambda module: module.getstate()),
    ("numpy.random", "numpy.random", lambda module: module.get_state(legacy=False)),
    ("torch", "torch", lambda module: module.get_rng_state().tolist()),
    ("numba", "numba._helperlib", lambda module: module.rnd_get_state(module.rnd_get_np_state_ptr())),
    ("numba", "numba._helperlib", lambda module: module.rnd_get_state(module.rnd_get_py_state_ptr())),
)
# The classes of the others. Each Generator and RandomState of numpy has a BitGenerator.
_CLASSES = (("random", "Random"), ("numpy.random", "BitGenerator"), ("numpy.random", "SeedSequence"))


class PoolProcess(object):
    """Runs a pool's initializer for a program_state.State, and reports for this process.

    Args:
        state: The State.
        initializer_module: The name of the module that pymw/executor/job_initializer.py has made; or "".
        unread_names: The names in the task's code whose earlier values no call reads.
    """

    def __init__(self, state, initializer_module, unread_names):
        self._state = state
        self._initializer_module = initializer_module
        self._unread_names = frozenset(unread_names)
        self._token = None
        self._changed = set()
        self._seeded = []  # the _Generators that the initializer has made or changed, and no call has used
        self._compared = self._pause = 0.0  # the time of their last comparison; seconds

    def before_call(self):
        """Run the initializer if it is due, and report the start. Raises what the initializer raises."""
        names = self._state.homes.get(self._initializer_module, {})
        if names.get(PENDING) and self._token is not None and self._has_only_own_objects():
            del names[PENDING][:]  # it has come again, because a call's arguments share an object with it
        if names.get(PENDING):
            self._initialize(names["initialize_once"])
        elif self._token is None:
            self._start()

    def _has_only_own_objects(self):
        """Return whether loading the initializer again has left all of the program's variables alone."""
        pending = self._initializer_module, (), PENDING
        groups = [group for group in self._state.groups if pending in group.variables]
        return not [each for group in groups for each in group.variables if each != pending and each[0]]

    def _initialize(self, initialize):
        before = _generators()
        initialize()
        left_files = sys.modules.get("pymw_worker.task_process.left_files")  # only workers import it
        if left_files is not None:
            left_files.accept()
        redirection = sys.modules.get("pymw_worker.files.redirection")  # if the function uses files
        if redirection is not None:
            redirection.note_initialized()
        if self._state.changes is not None:
            self._state.changes.note_initialization()
        self._start()
        seeded = [each for key, each in _generators().items() if not each.is_like(before.get(key))]
        self._seeded = seeded[:_MAX_GENERATORS]

    def _start(self):
        self._token = binascii.hexlify(os.urandom(8)).decode("ascii")
        self._changed.clear()
        watched = self._state.changes.variables() if self._state.changes is not None else []
        read = [each for each in watched if self._state.name_in_code(each) not in self._unread_names]
        call_checks.report(START, " ".join([self._token] + sorted(map(self._state.describe, read))))

    def after_call(self):
        """Report the draws from seeded generators, as often as time allows.

        The end of a series is not enough: values leave in parts, and their job may be cut off.
        """
        if not self._seeded:
            return
        is_too_soon = 0 <= time.time() - self._compared < self._pause
        if not (is_too_soon and series.postpone(self)):
            self.after_series()

    def after_series(self):
        """Report the generators from which calls have drawn since the last time."""
        began = time.time()
        used = [generator for generator in self._seeded if generator.has_changed()]
        self._compared = time.time()
        self._pause = _PAUSE * (self._compared - began)
        self._seeded = [generator for generator in self._seeded if generator not in used]
        for generator in used[:_MAX_REPORTED]:
            call_checks.report(DRAW, "%s %s %s" % (self._token, generator.name, generator.digest()))

    def note_changes(self, variables):
        """Report that a call has changed variables, which stay so in this process."""
        for variable in set(variables) - self._changed:
            self._changed.add(variable)
            call_checks.report(CHANGE, "%s %s" % (self._token, self._state.describe(variable)))


class _Generator(object):
    """Finds out whether a call has drawn from a random generator.

    Args:
        name: What to call it.
        read: A function that returns its state for `owner`, which is the generator or its module.
    """

    def __init__(self, name, read, owner):
        self.name = name
        self._read = read
        self._owner = owner
        self._first_state = self._state_now()

    def _state_now(self):
        return pickle.dumps(self._read(self._owner), -1)

    def is_like(self, earlier):
        """Return whether it has begun with the same state as another _Generator, or None."""
        return earlier is not None and earlier._first_state == self._first_state

    def digest(self):
        """Return a word that is equal in the processes in which it has begun with the same state."""
        import hashlib

        return hashlib.sha256(self._first_state).hexdigest()[:16]

    def has_changed(self):
        """Return whether its state has changed. This must not fail the task, and doubt counts as a change."""
        try:
            return self._state_now() != self._first_state
        except Exception:
            return True


def _generators():
    """Return a _Generator for each random generator of this process, by a key that stays the same."""
    sources = {}
    for number, (name, module_name, read) in enumerate(_OF_LIBRARIES):
        if module_name in sys.modules:
            sources[number] = name, read, sys.modules[module_name]
    for obj in _instances():
        sources[id(obj)] = type(obj).__name__, _state_of, obj
    generators = {}
    for key, source in sources.items():
        try:
            generators[key] = _Generator(*source)
        except Exception:  # it has no state, as a SystemRandom; or the program has a module of this name
            pass
    return generators


def _instances():
    """Return the objects of _CLASSES, wherever the program or a library keeps them."""
    classes = [getattr(sys.modules.get(module_name), name, None) for module_name, name in _CLASSES]
    classes = tuple([cls for cls in classes if isinstance(cls, type)])
    return [obj for obj in gc.get_objects() if issubclass(type(obj), classes)]


def _state_of(generator):
    return generator.getstate() if hasattr(generator, "getstate") else generator.state


class MadeSetting(call_checks.LeftSetting):
    """Finds out whether a call has made a setting, which the pool's other functions would have as well."""

    finding = SETTING

    def has_evidence(self):
        return self._value_now() != self._before


def with_pool(state, initializer_module, unread_names):
    """Give a program_state.State its PoolProcess, and return it. The function's pickle calls this."""
    state.pool = PoolProcess(state, initializer_module, unread_names)
    return state
