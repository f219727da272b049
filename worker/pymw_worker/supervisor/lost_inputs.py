"""Notices input files that have vanished from the project's folder, as into a virus scanner's quarantine.

The client keeps large inputs for later tasks, and does not check that they are still there. It downloads one
again only if the server tells it to, which the server does after the error that this module returns.

The client also syncs neither its downloads nor its links in the slot, so a power failure soon after a job's
start leaves them empty. It then replaces the downloads, but not the links.
"""

import os
import sys

from pymw_worker import names
from pymw_worker.errors import Unloadable
from pymw_worker.formats import details
from pymw_worker.system import paths

_BLANK = "\0".encode("ascii")


def refusal(slot, options):
    """Return an Unloadable if a link that the client made leads nowhere, otherwise None.

    Raises EnvironmentError.
    """
    if not slot.has_client:
        return None
    inputs = [options.bundle, options.arguments]
    inputs += [name for name in os.listdir(slot.folder) if name[: len(names.LAYER)] == names.LAYER]
    # A data file may be a copy instead of a link, and may be empty by right.
    for name in inputs + [options.result, options.log]:
        if not slot.is_of_guest and _is_blank(slot.path(name)):
            reason = "the client's link %s is empty, as after a power failure" % paths.to_text(name)
            return Unloadable(reason, Unloadable.DAMAGED, details.EMPTY_LINK)
    inputs += [source for _, source in options.data]
    for name in inputs:
        path = slot.resolve(name)
        if path != slot.path(name) and not os.path.exists(path):
            file_name = paths.to_text(os.path.basename(path))
            return Unloadable("the input file %s is gone from this computer" % file_name, Unloadable.DAMAGED)
    return None


def prevent(slot, logical_names):
    """Sync the client's links and the files that they lead to, without which a checkpoint is useless."""
    if sys.platform == "wasi":  # a browser has no disk to sync
        return
    from pymw_worker.system.syncing import Syncer  # most tasks save no checkpoint

    links = [slot.path(name) for name in logical_names]
    try:
        targets = [slot.resolve(name) for name in logical_names]
        Syncer().sync_files(links + targets)
    except EnvironmentError:
        pass  # the task can go on, and `refusal` notices a loss


def _is_blank(path):
    """Return whether a file has lost its contents. Some file systems keep its length, and return zeros."""
    if not os.path.isfile(path):
        return False
    stream = open(path, "rb")
    try:
        return not stream.read(1).strip(_BLANK)
    finally:
        stream.close()
