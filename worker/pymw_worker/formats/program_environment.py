"""Writes and reads the file in which a program describes its environment to its calls on a shared disk.

It is in the private directory of their checkpoints, and never travels. Even there it has only salted digests
of the variables, which often hold passwords.
"""

import os

from pymw_worker.errors import FormatError
from pymw_worker.formats import digests

NAME = "environment"


class Description(object):
    """A program's environment.

    Attributes:
        path: the absolute directories of its PATH, as one string like that variable.
        salt: a random string.
        variables: the digests of the values that calls compare with theirs, by name.
        for_libraries: the names among them that also count if an installed library reads them.
    """

    def __init__(self, path, salt, variables, for_libraries):
        self.path = path
        self.salt = salt
        self.variables = variables
        self.for_libraries = for_libraries


def digest_of(salt, value):
    """Return the digest of a variable's value."""
    return digests.sha256_of(os.fsencode(salt + value))  # novm


def write(description):
    """Return the file's bytes."""
    import json  # novm

    return json.dumps(vars(description), sort_keys=True).encode("ascii")


def read(data):
    """Return the Description in a file's bytes. Raises FormatError."""
    import json  # novm: only the program's own Python gets here

    try:
        fields = json.loads(data.decode("ascii"))
        values = [fields[name] for name in ("path", "salt", "variables", "for_libraries")]
    except (KeyError, TypeError, ValueError, RuntimeError):  # the last one for deep nesting
        values = []
    if [type(value) for value in values] != [str, str, dict, list]:
        raise FormatError("the description of the program's environment is damaged")
    return Description(*values)
