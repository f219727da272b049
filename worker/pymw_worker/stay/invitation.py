"""Finds out whether a job may stay, before its task starts: the task can change everything in the slot."""

import os
import sys

from pymw_worker.boinc import init_data
from pymw_worker.stay import messages, project_url
from pymw_worker.stay.client_fields import Forbidden
from pymw_worker.system import durable

OLDEST = (3, 6)  # the oldest Python that stays


class Invitation(object):
    """What a stay needs from the slot, as the client has left it.

    Args:
        secret: of the stay.
        folder: the path of the project's folder.
        init_data: the bytes of the client's file, without passwords.
        inputs: the paths of the job's input files, by their names in the project.
        stated_url: the URL that the project states as its own; "" if it states none.
        spares: the paths of the job's spare outputs, by logical name.

    Attributes:
        project: the name of the project's folder.
    """

    def __init__(self, secret, folder, init_data, inputs, stated_url, spares):
        self.secret = secret
        self.folder = folder
        self.project = os.path.basename(folder)
        self.init_data = init_data
        self.inputs = inputs
        self.stated_url = stated_url
        self.spares = spares


def find(slot, options, worker_options):
    """Return the Invitation in a slot; None if it has none.

    Raises EnvironmentError; and Forbidden if the job is invited, but cannot stay.
    """
    if not slot.has_client or sys.platform == "wasi":
        return None
    logical_names = os.listdir(slot.folder)
    secrets = [secret for secret in map(messages.secret_in, logical_names) if secret]
    if not secrets:
        return None
    if sys.version_info < OLDEST:
        raise Forbidden(
            "Python %d.%d is too old to stay, which needs %d.%d" % (sys.version_info[:2] + OLDEST)
        )
    result = slot.resolve(options.result)
    spares = dict([(name, slot.resolve(name)) for name in messages.SPARES])
    unlinked_spares = [name for name in spares if spares[name] == slot.path(name)]
    if len(secrets) > 1 or result == slot.path(options.result) or unlinked_spares:
        raise Forbidden("the client's links in the slot have been changed")
    if worker_options.gpu:
        raise Forbidden("its GPU would be idle between tasks")
    inputs = _linked_files(slot, logical_names)
    data = durable.read_bytes(slot.path(init_data.NAME), init_data.MAX_SIZE)
    folder = os.path.dirname(result)
    return Invitation(secrets[0], folder, data, inputs, project_url.stated_in(logical_names), spares)


def _linked_files(slot, logical_names):
    """Return the paths of the existing files to which a slot's links lead, by their physical names."""
    inputs = {}
    for name in logical_names:
        path = slot.resolve(name)
        if path != slot.path(name) and os.path.isfile(path):
            inputs[os.path.basename(path)] = path
    return inputs
