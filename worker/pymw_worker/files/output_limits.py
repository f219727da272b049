"""Keeps a task from failing because of output files that its program has not asked for."""

import os

from pymw_worker import text
from pymw_worker.files import file_watch
from pymw_worker.system import durable

_MAX_LIST = 1000 * 1000  # bytes of the list of the files that are sent back; well below manifest.py's limit
_ENTRY = 100  # bytes of a file in that list, besides its name


def remove_unsendable(folder, changes, patterns, room):
    """Remove the outputs that would fail the task: too large or too many, or with unusable names.

    Args:
        folder: The task's folder.
        changes: What file_watch.Watch.changes has returned. Removed files are marked in it.
        patterns: Those of the files that go back to the program.
        room: The bytes that these may have together.
    """
    from pymw_worker import outputs

    paths = dict([(name, os.path.join(folder, name)) for name in changes])
    paths = outputs.chosen(paths, patterns, {})
    sized = [(os.path.getsize(path), name) for name, path in paths.items() if os.path.isfile(path)]
    list_room, folded = _MAX_LIST, set()
    for size, name in sorted(sized):
        entry = _ENTRY + len(text.to_bytes(name))
        is_usable = _can_be_sent(name, paths[name]) and name.lower() not in folded
        if is_usable and size <= room and entry <= list_room:
            room, list_room = room - size, list_room - entry
            folded.add(name.lower())
        else:
            durable.remove(paths[name])
            changes[name] = file_watch.UNSENT, size


def _can_be_sent(name, path):
    from pymw_worker import errors, outputs

    try:
        outputs.check({text.to_text(name): path})
    except errors.FormatError:
        return False
    return os.access(path, os.R_OK)
