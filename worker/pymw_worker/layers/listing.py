"""Writes and reads the fact of a code bundle that lists its layers (docs/contributors/formats.md)."""

import re

from pymw_worker import names
from pymw_worker.errors import Unloadable

FACT = "layers"
# No Python has this module. A bundle that imports it makes the launcher prefer the app version's Python,
# for which the layers were made, to the volunteer's.
NO_MODULE = "pymw_layers"

_PYTHON = "python:"
_LINE = re.compile("[\\w.-]+ [0-9]\\.[0-9]+( (python:)?[0-9a-f]{64}| [^ =]+==[^ ]+)*\\Z")


class Entry(object):
    """The environment of one platform.

    Attributes:
        platform: BOINC's name.
        minor: the version of Python, such as "3.11".
        python: SHA-256 of the layer with that Python; "" if the worker's own runs the task.
        layers: SHA-256 of each layer with packages.
        packages: those that the task can import, as NAME==VERSION.
    """

    def __init__(self, platform, minor, python="", layers=(), packages=()):
        self.platform = platform
        self.minor = minor
        self.python = python
        self.layers = list(layers)
        self.packages = list(packages)

    def digests(self):
        """Return the SHA-256 of all layers, the Python's first."""
        return ([self.python] if self.python else []) + self.layers

    def line(self):
        """Return the entry as a line of the bundle's fact `layers`."""
        python = [_PYTHON + self.python] if self.python else []
        return " ".join([self.platform, self.minor] + python + self.layers + self.packages)


def file_name(digest):
    """Return the name by which a job opens the layer with this SHA-256."""
    return names.LAYER + digest[:16]


def parse(text):
    """Return the entries of a bundle's fact `layers`. Raises Unloadable."""
    entries = []
    for line in text.split("\n"):
        if not _LINE.match(line):
            raise Unloadable("the code bundle lists its layers in a way that this worker cannot read")
        words = line.split(" ")
        entry = Entry(words[0], words[1])
        for word in words[2:]:
            if "==" in word:
                entry.packages.append(word)
            elif word.startswith(_PYTHON):
                entry.python = word[len(_PYTHON) :]
            else:
                entry.layers.append(word)
        entries.append(entry)
    return entries
