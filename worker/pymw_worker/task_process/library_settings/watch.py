"""Tells quickly whether a setting has changed.

The master asks before each `submit`, to send new values. A worker asks before each call, to undo what the
last task has set.
"""

from pymw_worker.task_process.library_settings import table
from pymw_worker.task_process.library_settings.kinds import MISSING, same


class SettingWatch(object):
    """Compares a setting with a snapshot of it.

    Attributes:
        place: The setting.
        peek: Returns something that changes whenever the setting does; see Kind.peek.
        snapshot: A copy of what `peek` has returned; MISSING if it has failed.
    """

    def __init__(self, place):
        self.place = place
        self.take_snapshot()

    def take_snapshot(self):
        """Note how the setting is now."""
        place = self.place
        kind = table.KINDS[place.kind]
        self.peek = lambda: kind.peek(*kind.target(place))
        try:
            if len(place.steps) == 1:  # the owner is the module, which need not be searched for each time
                self.peek = kind.bind_peek(*kind.target(place))
            self.snapshot = _copy(self.peek())
        except Exception:
            self.snapshot = MISSING

    def is_readable(self):
        """Return whether there is a snapshot. There is none if the library is not loaded, for example."""
        return self.snapshot is not MISSING

    def is_unchanged(self):
        """Return whether it is certain that the setting is as in the snapshot, or still cannot be read."""
        try:
            now = self.peek()
        except Exception:
            return self.snapshot is MISSING
        return now is self.snapshot or same(now, self.snapshot)


def _copy(value):
    """Return a copy of nested dictionaries, lists and tuples; other objects in them are not copied."""
    if type(value) is dict:
        return dict([(key, _copy(value[key])) for key in value])
    if type(value) in (list, tuple):
        return type(value)(map(_copy, value))
    return value
