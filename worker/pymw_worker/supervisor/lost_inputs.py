"""Notices input files that have vanished from the project's folder, as into a virus scanner's quarantine.

The client keeps large inputs for later tasks, and does not check that they are still there. It downloads one
again only if the server tells it to, which the server does after the error that this module returns.
"""

import os

from pymw_worker import names
from pymw_worker.errors import Unloadable
from pymw_worker.system import paths


def refusal(slot, options):
    """Return an Unloadable if a link that the client made for an input leads nowhere, otherwise None.

    Raises EnvironmentError.
    """
    if not slot.has_client:
        return None
    inputs = [options.bundle, options.arguments]
    inputs += [source for _, source in options.data]
    inputs += [name for name in os.listdir(slot.folder) if name[: len(names.LAYER)] == names.LAYER]
    for name in inputs:
        path = slot.resolve(name)
        if path != slot.path(name) and not os.path.exists(path):
            file_name = paths.to_text(os.path.basename(path))
            return Unloadable("the input file %s is gone from this computer" % file_name, Unloadable.DAMAGED)
    return None
