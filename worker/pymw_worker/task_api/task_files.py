"""Syncs the files of a worker's task before its checkpoint, its journal or its outcome is written.

Most tasks need none of this, so the modules that do the work are imported late.
"""

import os
import sys

from pymw_worker import names
from pymw_worker.system import durable

_unwatched = []  # the folders whose files `sync_written` skips; empty until `watch` is called
_syncers = []  # of the task's own folder


def watch(*unwatched):
    """Note the files that Python writes from now on, except in the slot and in these folders."""
    if sys.version_info < (3, 3):
        return
    from pymw_worker.task_api import written_files

    if not _unwatched:
        written_files.begin()
    _unwatched[:] = (os.environ.get(names.SLOT_VARIABLE),) + unwatched


def sync_written():
    """Sync the files that `watch` has noted. Raises EnvironmentError."""
    if _unwatched:
        from pymw_worker.task_api import written_files

        written_files.sync(*_unwatched)


def sync_own_folder(slot):
    """Sync what has changed in the task's folder, whichever process wrote it. Raises EnvironmentError."""
    if sys.platform == "wasi" or not durable.is_syncing():  # the wasi runtime syncs with its snapshots
        return
    from pymw_worker.system import syncing

    if not _syncers:
        _syncers.append(syncing.Syncer())
    # By its name, because the task may have left the folder, and a child process may never have been there.
    _syncers[0].sync_trees(slot, _is_task_folder)


def _is_task_folder(name):
    return name == names.TASK_FOLDER or name.endswith(names.SECRET_TASK_FOLDER)
