"""Frees the used copies of large variables, before task_changes.py or program_state.py loads the next one.

    MODEL = SentenceTransformer(...)    # a call changes its tokenizer, so each call gets a new copy

Objects that refer to each other wait for the garbage collector. That counts objects and not bytes, so it lets
gigabytes of such copies pile up. A full collection is slow, though, so only old copies with cycles get one.
"""

import gc
import sys

MOST_BYTES = 8 << 20  # of the used copies of one group
_TRIALS = 2  # of finding cycles; a library may keep the first copy that it has seen
_MOST_TOPICS = 1000  # in _futile_trials; a program may make up any number of names

# By function's name and variables. A loop may send a new state of the same function for each call.
_futile_trials = {}


def has_process_to_itself():
    """Return whether no other call can begin, and see emptied variables. Some executors use threads."""
    threading = sys.modules.get("threading")
    return threading is None or threading.current_thread() is threading.main_thread()  # novm


class OldCopies(object):
    """Counts the used copies of one group of variables, given the bytes of each."""

    def __init__(self, size):
        self._size = size
        self._promotions = None  # as they were before the present copies were loaded
        self._bytes = 0
        self._has_cycles = False  # whether emptying the variables leaves some
        self._has_late_cycles = False  # whether replacing those that may not be emptied does
        self._late_trial = None  # its topic, if one is due

    def add_one(self, further_bytes=0):
        """Count a copy that a call has used; return whether it is time to `free` them."""
        self._bytes += self._size + further_bytes
        return self._bytes >= MOST_BYTES

    def free(self, state, group, variables):
        """Set variables of a program_state.State's group to None, and free what they had."""
        topic = state.__name__, tuple(variables)
        futile_trials = _futile_trials.get(topic, 0)
        is_trial = futile_trials < _TRIALS and not (self._has_cycles or self._has_late_cycles)
        if is_trial:
            gc.collect()  # the calls' own garbage must not count
        plain = [variable for variable in variables if _may_be_emptied(variable, state)]
        state.assign(plain, [None] * len(plain))
        group.companions = None
        if is_trial:
            self._has_cycles = gc.collect() > 0
            _note_futile_trials(topic, 0 if self._has_cycles else futile_trials + 1)
        elif self._has_cycles:
            are_young = self._promotions == _count_promotions()
            gc.collect(1 if are_young else 2)
        self._promotions = _count_promotions()
        self._late_trial = topic if is_trial and len(plain) < len(variables) else None

    def free_replaced(self):
        """Free the copy that `free` had to leave, as in a class's attribute, now that the next is loaded."""
        topic, self._late_trial = self._late_trial, None
        if topic is None and not self._has_late_cycles:
            return
        if gc.collect() > 0 and topic is not None:
            self._has_late_cycles = True
            _note_futile_trials(topic, 0)

    def note_replacement(self):
        """Take note that the variables have their next copy, or get it before any call."""
        self._bytes = 0


def _note_futile_trials(topic, count):
    if topic not in _futile_trials and len(_futile_trials) >= _MOST_TOPICS:
        _futile_trials.clear()  # that only costs more trials
    _futile_trials[topic] = count


def _count_promotions():
    """Return how many collections have made objects old, so that only a full one finds them."""
    return sum([generation["collections"] for generation in gc.get_stats()[1:]])  # novm


def _may_be_emptied(variable, state):
    """Return whether loading is unlikely to notice that a variable is None."""
    module_name, path, name = variable
    if module_name in state.imported_names:  # loading may read it, because the import has given it a value
        return False
    if path:  # loading may test for an attribute, as a singleton's __new__ does with hasattr
        return name in ("__defaults__", "__kwdefaults__", "cell_contents")
    return not (name.startswith("__") or name.endswith("()"))
