"""Writes and reads code bundles: a function with its modules and data files, downloaded once per computer."""

import os
import re
import stat
import sys

from pymw_worker import names, text
from pymw_worker.errors import FormatError
from pymw_worker.formats import container, file_times, manifest, member_names
from pymw_worker.system import paths

KIND = "bundle"
PICKLE = "pickle"  # cloudpickle bytes: this exact minor version of Python
SOURCE = "source"  # Python source: a range of versions

_PYTHON = re.compile("([0-9])\\.([0-9]{1,3})(-(?:([0-9])\\.([0-9]{1,3}))?)?\\Z")
_MODULE = re.compile("[A-Za-z_][A-Za-z0-9_]*(\\.[A-Za-z_][A-Za-z0-9_]*)*\\Z")
MODULES, FILES = "modules/", "files/"
# Facts about data files, with a line for each file: which are executable, when each was changed (unix time),
# and the SHA-256 and size of those that are too large for the bundle and are sent as separate files.
EXECUTABLE, TIMES, LARGE = "executable", "times", "large"
# The executable ones that the program finds in its PATH. They go before the computer's own of those names.
FIRST_IN_PATH = "first-in-path"
# A line for each one that is a symbolic link to another one: that one's name, a tab, and the link's.
SYMLINKS = "symlinks"
_OF_FILES = (EXECUTABLE, FIRST_IN_PATH, TIMES, LARGE, SYMLINKS)
# A fact of bundles that stay on the master's computer: the paths of those large files, in order.
PATHS = "paths"
TIME_ZONE = "time-zone"  # the program's, unless that is UTC


class Bundle(object):
    """A code bundle whose head has been checked.

    Attributes:
        form: PICKLE or SOURCE.
        entry: the name of the function.
        python: the versions that it can run under ("3.11", "3.6-", "2.7-3.12").
        requires: a list of modules that must be importable.
        digest: SHA-256 of the manifest.
        time_zone: the fact TIME_ZONE, or None.
        file_facts: its facts about data files, as `pack` takes them.
    """

    def __init__(self, box):
        self._box = box
        self.digest = box.digest
        self.time_zone = box.facts.get(TIME_ZONE)
        self.form = _fact(box, "form")
        self.entry = _fact(box, "entry")
        self.python = _fact(box, "python")
        self.requires = [name for name in box.facts.get("requires", "").split(",") if name]
        check_python(self.python)
        if self.form not in (PICKLE, SOURCE):
            raise FormatError("the code bundle has the unknown form %r" % (self.form,))
        for name in self.requires:
            if not _MODULE.match(name):
                raise FormatError("the code bundle requires %r, which is not a module name" % (name,))
        self.file_facts = dict([(name, box.facts[name]) for name in _OF_FILES if name in box.facts])
        self._paths = _paths(box.members, self.large())

    def large(self):
        """Return the SHA-256 of each data file that is sent separately from the bundle, by path."""
        lines = [line.split(" ", 2) for line in self._lines(LARGE)]
        return dict([(line[-1], line[0]) for line in lines])

    def large_programs(self):
        """Return the paths of those separate files that are executable."""
        large = self.large()
        return [path for path in self._lines(EXECUTABLE) if path in large]

    def times(self):
        """Return the time of each data file's original, as file_times.py writes it, by path."""
        return dict([(line.split(" ", 1)[-1], line.split(" ", 1)[0]) for line in self._lines(TIMES)])

    def _lines(self, fact):
        return [line for line in self.file_facts.get(fact, "").split("\n") if line]

    def function(self):
        """The bytes of the function: a pickle or Python source. Raises FormatError."""
        return self._box.read("function")

    def modules(self):
        """Return the manifest's entries of the modules' files by their paths, with / between the parts."""
        members = self._box.members
        return dict([(path, members[name]) for name, path in self._paths.items() if name.startswith(MODULES)])

    def inputs(self):
        """Return a manifest.Member for each file that comes with the task, also the large ones, by path."""
        members = dict([(path, self._box.members[name]) for name, path in self._paths.items()])
        for digest, size, path in [line.split(" ", 2) for line in self._lines(LARGE)]:
            members[path] = manifest.Member(digest, int(size), int(size), "none", path)
        return members

    def module(self, path):
        """Return the bytes of a module's file. Raises FormatError."""
        return self._box.read(MODULES + path)

    def has_files(self):
        """Return whether there are data files."""
        return bool([name for name in self._paths if name.startswith(FILES)])

    def unpack(self, folder, prefix=""):
        """Write modules and data files into `folder`. Raises FormatError, OSError or IOError.

        Existing files stay as they are: an earlier run of the task may have changed them.

        Args:
            prefix: MODULES or FILES, to write only these.
        """
        written = {}
        for name, path in sorted(self._paths.items()):
            if not name.startswith(prefix):
                continue
            target = paths.below(folder, path)
            if not os.path.exists(target):
                if not os.path.isdir(os.path.dirname(target)):
                    os.makedirs(os.path.dirname(target))
                self._box.extract(name, target)
                written[path] = target
        self.set_facts(written)

    def set_facts(self, written):
        """Give the data files in `written`, new paths by name, the permissions and times of the originals."""
        for path in self._lines(EXECUTABLE):
            if path in written:
                os.chmod(written[path], os.stat(written[path]).st_mode | stat.S_IXUSR)
        for path, time in self.times().items() if written else ():
            if path in written:
                file_times.give(written[path], time)


def pack(
    form,
    entry,
    python,
    function,
    modules=None,
    files=None,
    requires=(),
    cloudpickle=None,
    imports=(),
    file_facts=None,
):
    """Return the bytes of a code bundle, not compressed. Raises FormatError for names that are not allowed.

    Args:
        form, entry, python, requires: as in Bundle.
        function: its pickle or source, as bytes.
        modules, files: bytes by relative path, such as "package/__init__.py" or "tables/a.csv".
        cloudpickle: its version, for PICKLE.
        imports: standard modules that not every Python has; the launcher prefers one that does.
        file_facts: text by EXECUTABLE, FIRST_IN_PATH, TIMES, LARGE and SYMLINKS.
    """
    facts = {"form": form, "entry": entry, "python": python}
    if requires:
        facts["requires"] = ",".join(sorted(requires))
    if imports:
        facts["imports"] = ",".join(sorted(imports))
    if cloudpickle:
        facts["cloudpickle"] = cloudpickle
    facts.update(file_facts or {})
    members = {"function": function}
    for prefix, contents in ((MODULES, modules), (FILES, files)):
        for path, data in (contents or {}).items():
            members[prefix + path] = data
    check_python(python)
    _paths(members, [line.split(" ", 2)[-1] for line in facts.get(LARGE, "").split("\n") if line])
    return container.pack(KIND, facts, members)


def read(source):
    """Read a code bundle (path or bytes) and check its head; returns a Bundle. Raises FormatError."""
    return Bundle(container.read(source, KIND))


def accepts(python, version=sys.version_info):
    """Return whether a version of Python is in the range `python` ("3.11", "3.6-" or "2.7-3.12")."""
    oldest, newest = check_python(python)
    return oldest <= tuple(version[:2]) and (newest is None or tuple(version[:2]) <= newest)


def check_python(python):
    """Return the oldest and the newest minor version of "3.11", "3.6-" or "2.7-3.12".

    Each is a pair such as (3, 11); None means no limit.

    Raises FormatError.
    """
    match = _PYTHON.match(python)
    if not match:
        raise FormatError("%r is not a range of Python versions, such as 3.11 or 2.7-3.12" % (python,))
    major, minor, dash, last_major, last_minor = match.groups()
    oldest = (int(major), int(minor))
    if last_major:
        return oldest, (int(last_major), int(last_minor))
    if dash:
        return oldest, None
    return oldest, oldest


def _fact(box, name):
    if name not in box.facts:
        raise FormatError("the code bundle lacks the fact %s" % name)
    return box.facts[name]


def _paths(members, large):
    """Return the path of each member in the task's folder, by member name, without the function."""
    if "function" not in members:
        raise FormatError("the code bundle has no function")
    paths = {}
    for name in members:
        prefix = name[: name.find("/") + 1]
        if prefix in (MODULES, FILES):
            paths[name] = text.to_text(name[len(prefix) :])
        elif name != "function":
            raise FormatError("the code bundle has the unknown member %r" % (name,))
    member_names.check(list(paths.values()) + [names.MAIN] + list(large), "the code bundle")
    return paths
