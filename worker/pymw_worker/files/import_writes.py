"""Tells which files in a task's folder the repeated import of one of the program's modules has begun.

    LOG = open("steps.log", "w")       # the program's steps.log has more lines by now

Such a file must not simply replace the program's (pymw/files/returning/in_place.py).
"""

from pymw_worker.task_api import repeated_imports

# The kinds of lines in the report, besides those of file_watch.py. The number is the file's size.
IMPORTED = "imported"  # it is as the import has left it
CONTINUED = "continued"  # a call has changed it without opening it again

_MAX_NOTED = 200

_states = {}  # by name: the state when the first call began, or None before. A kept process still has these.


def note_opening(name, is_anew, is_from_import):
    """Note a file that is opened for writing. is_from_import() is only called during a repeated import."""
    if not (repeated_imports.is_running() and is_from_import()):
        _states.pop(name, None)
    elif is_anew and len(_states) < _MAX_NOTED:
        _states[name] = None


def begin(states):
    """Note that a call begins, with these states of files by name."""
    for name in list(_states):
        _states[name] = _states[name] or states.get(name)


def is_unchanged(name, state):
    """Return whether a file is as an import has left it."""
    return _states.get(name) == state


def entries(state_of):
    """Return the kind, the size and the name of each such file."""
    found = []
    for name, imported in sorted(_states.items()):
        state = state_of(name)
        if state and imported:
            found.append((IMPORTED if state == imported else CONTINUED, state[0], name))
    return found
