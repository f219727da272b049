"""Records what a task asks about files and does to them, where the program's computer may differ.

    if os.path.exists("done.txt"):      # the task is told "no", but the program may have this file
        return
    open("log.txt", "a").write(line)    # the program's log.txt must keep its old lines

file_functions.py shows it each call of Python's functions for files. What compiled code has written is found
by comparing the task's folder before and after the call. The report consists of findings, which
pymw/files/returning/file_report.py reads. A path in it is a name in the task's folder, or begins with
"~/", "../" or the root.
"""

import errno
import fnmatch
import os
import posixpath
import re
import stat
import sys

from pymw_worker import names, text
from pymw_worker.files import evidence, import_writes, lookup_purpose, withheld

try:
    from _thread import get_ident  # novm
except ImportError:
    from thread import get_ident  # novm

MISSED = "pymw: not in the task's folder: "  # begins a line with a path that the task has not found
MISMATCH = "pymw: the value has a path of this computer\n"  # a whole line
LINE = "pymw: file: "  # begins a line with one of the following kinds, a number and a path

ANEW = "anew"  # written from its start, whatever it held
APPENDED = "appended"  # only appended to; the number is its size before
UPDATED = "updated"  # written after the task had read it or asked for it, or opened without being emptied
CHANGED = "changed"  # created or changed by code that cannot be watched; a folder's name ends in a slash
MORE_ANEW = "more-anew"  # all written files without a line of their own are ANEW
READ = "read"  # an input whose contents or size the task may have used; or a file that it begins by appending
OTHER_INPUTS = "."  # in the place of a path: all inputs that the task has not written may be READ
REMOVED = "removed"
UNSENT = "unsent"  # written, but too large to be sent back, or with a name that cannot be sent
UNWRITTEN = "unwritten"  # not written, because the task lacks its folder
LISTED = "listed"  # a pattern; the number says how many inputs match it
ALLOWED, DENIED = "allowed", "denied"  # the answer of os.access for an input; the number is its mode
READ_OUTSIDE = "read-outside"  # found outside of the task's folder, so perhaps only on this computer
WRITTEN_OUTSIDE = "written-outside"
WITH_PATH = "with-path"  # an output that has the path of the task's folder, which could not be replaced
REWRITTEN = "rewritten"  # an output in which that path was replaced
UNOPENED = "unopened"  # an absolute path of the task's that stays as it is, and that Python has not opened

MAX_MISSED = 20
MAX_LINES = 2000  # of one kind
_MAX_ANEW = 200
_MAX_READ = 100
_MAX_NOTED = 1000
_MOST_COMPARED = 1 << 25  # bytes of a changed input that are read again after each call

_NOT_FOUND = (errno.ENOENT, errno.EACCES, errno.EPERM, errno.EROFS)
_READ, _ASK, _LIST, _REMOVE = "read", "ask", "list", "remove"
_USES = {"stat": _ASK, "chdir": _ASK, "exists": _ASK, "isfile": _ASK, "isdir": _ASK}
_USES.update({"lexists": _ASK, "lstat": _ASK, "access": _ASK})
_USES.update({"listdir": _LIST, "scandir": _LIST, "remove": _REMOVE, "unlink": _REMOVE, "rmdir": _REMOVE})
# These only pass on their caller's question.
_HELPERS = ("os", "genericpath", "posixpath", "ntpath", "pathlib", "glob", "codecs", "configparser", "gzip")
_RUNNING_IN_THREAD = ("pymw.interfaces.pool.call", "run_in_thread")
_RENAMING = "pymw_worker.system.durable"  # it passes on the renames and removals of parcels.py
_LINK = (0, "link")  # the state of each symbolic link
# These call the functions for files on behalf of PyMW, except for the wrapper that takes the task's place.
_REDIRECTING = (
    "pymw_worker.files.redirection",
    "pymw_worker.files.file_functions",
    "pymw_worker.files.placed_files",
)
_OF_WORKER = ("pymw_worker.files.parcels", "pymw_worker.outputs", "pymw_worker.task_process.held_outputs")
GLOBBING = ("glob", "rglob", "_select_from")  # functions of pathlib
RESOLVING = ("resolve", "realpath")  # they test each part of a path, and tell their caller nothing
MAKING_FOLDERS = ("makedirs", "mkdir")
TESTING = ("exists", "isfile", "isdir", "is_file", "is_dir")  # they call os.stat, but don't tell the size
_NOT_DATA = re.compile(r"\.pyc?\Z|(\A|/)(__pycache__|site-packages|dist-packages)(/|\Z)|\.(dist|egg)-info")
_OF_KERNEL = ("/dev", "/proc", "/sys")
OF_SYSTEM = _OF_KERNEL + (
    "/bin",
    "/etc",
    "/lib",
    "/lib64",
    "/sbin",
    "/usr",
    "/var",
    "/System",
    "/Library",
    "C:/Windows",
)
_REDIRECTION = re.compile(r"""(>>?)\s*(?:'([^']+)'|"([^"]+)"|([^\s'";|&()<>]+))""")
_WILDCARD = re.compile(r"[*?[]")


def tell(lines):
    """Add a list of lines to the report."""
    findings = sys.modules.get("pymw_worker.task_process.findings")
    if findings is not None:
        findings.of_files(lines)
        return
    try:  # a process that the task has started lacks that module
        for line in lines:
            os.write(2, text.to_bytes(line))
    except EnvironmentError:
        pass


def _tell_of_call(entries, first=None, is_remembered=False):
    """Report entries that hold only for the running call, or as findings.of_call and of_process say."""
    findings = sys.modules.get("pymw_worker.task_process.findings")
    if not entries:
        return
    if findings is None:
        tell(_lines(entries))
    elif is_remembered:
        findings.of_process(_lines(entries))
    else:
        findings.of_call(_lines(entries), first)


def tell_refused(kind, name):
    """Report that a call has caught the exception for a file in a list of withheld.py, given its kind."""
    _tell_of_call([(kind, 0, name)])


def fits(name, pattern):
    """Return whether a whole path matches a pattern, in which ** stands for any number of folders."""
    parts = name.split("/")
    reached = set([0])  # how many parts the pattern can have matched so far
    for wanted in pattern.split("/"):
        if wanted == "**":
            reached = reached and set(range(min(reached), len(parts) + 1))
        else:
            inside = [count for count in reached if count < len(parts)]
            reached = set([count + 1 for count in inside if fnmatch.fnmatchcase(parts[count], wanted)])
    return len(parts) in reached


def is_listed(name):
    """Return whether a path counts when two listings are compared: hidden files and modules do not."""
    return "/." not in "/" + name and not _NOT_DATA.search(name)


def escaped(name):
    """Return the pattern that matches only this name."""
    return _WILDCARD.sub(r"[\g<0>]", name)


def slashed(path):
    """Return a path with / between its parts."""
    return path.replace("\\", "/")


def is_absolute(path):
    """Return whether a slashed path is absolute, on any system."""
    return path.startswith("/") or path[1:3] == ":/"


def below(path, folders):
    """Return a slashed path's name in one of these folders, or None."""
    for folder in folders:
        if (path + "/").startswith(folder.rstrip("/") + "/"):
            return path[len(folder) :].lstrip("/") or "."
    return None


class Watch(object):
    """Watches one call. Create it before Python's functions are replaced. All paths are slashed.

    Args:
        folder: The task's folder.
        homes: The program's current folder, with and without links in its path.
        user_home: The task's home folder; None if it is not worth watching.
        ours: The folders of the worker, of Python and of the BOINC client.

    Attributes:
        evidence: Has what may fail the task.
        is_ending: Whether the call has returned. Exit handlers run then, and cannot remove an output.
    """

    def __init__(self, folder, homes, user_home, ours):
        self._folder, self._homes, self._user_home, self._ours = folder, homes, user_home, ours
        # A volunteer's worker may give the task a link as its home, and Hugging Face's library resolves that.
        self._user_homes = user_home and [user_home, slashed(os.path.realpath(user_home))]
        self.is_ending = False
        self._thread = get_ident()  # of the call
        self._listdir, self._lstat, self._open = os.listdir, os.lstat, os.open
        self._withheld = withheld.Lists(folder)
        self.evidence = evidence.Evidence(lambda name: _state(self._lstat, self._place(name)))
        self._has_searched = False  # whether `glob` was called: not every way to search is replaced
        self._before = {}
        self._counts_of_inputs = {}  # by pattern
        self._asked = {}  # whether the task has found a name in its folder
        self._written = {}  # kind and number, by name
        self._missed, self._incomplete, self._removed = [], set(), set()
        self._permissions, self._read, self._begun = set(), set(), set()
        self._patterns, self._outside, self._unwritten = set(), set(), set()

    def begin(self):
        """Note the state of the folder, when the call has all its inputs."""
        self._before, self._counts_of_inputs = self._states(), {}
        self._thread = get_ident()
        self.evidence.begin()
        import_writes.begin(self._before)

    def use(self, function, path, mode, error):
        """Note a call of one of Python's functions.

        Args:
            function: Its name.
            path: Its first argument.
            mode: The mode or the flags, if it has any.
            error: The number of its error; None if it has succeeded.
        """
        use, name = _USES.get(function) or use_of_open(function, mode), self._name(path)
        if use is None or name is None or (error is not None and error not in _NOT_FOUND):
            return
        if self._is_from_other_task():
            return
        if _is_from_worker():
            if use == _REMOVE:  # a command removes its inputs before the call ends
                self._before.pop(name, None)
            return
        if use == _REMOVE and self.is_ending:
            return
        if use in (_ASK, _LIST) and self._is_incidental(use, function, path, name):
            return
        is_new = name not in self._before and name not in self._written  # sqlite3 creates what it lacks
        self._note_use(use, function, name, mode, error is None)
        is_missed = is_new if use == UPDATED else error == errno.ENOENT
        if use in (_READ, _ASK, _LIST, UPDATED) and (is_missed or use == _LIST or is_absolute(name)):
            self._check_withheld(use, name)
        self._note_evidence(use, function, name, mode, error is None, is_new)

    def _is_from_other_task(self):
        """Return whether PyMW uses a file in another thread, as Dask's workers run one for each task.

        A thread that the call starts has no frame of the package `pymw`, unless the call gives functions
        to a Master with threads. These have no watch of their own, and so count for the call.
        """
        if get_ident() == self._thread:
            return False
        callers = list(_callers())
        if _RUNNING_IN_THREAD in callers:
            return False
        return bool([True for module, _ in callers if module.startswith("pymw.")])

    def _note_evidence(self, use, function, name, mode, is_found, is_new):
        """Note a use that may fail the task."""
        is_inside = not (name.startswith(("~/", "../")) or is_absolute(name))
        if is_inside and is_found and use in (ANEW, APPENDED, UPDATED):
            self._note_writing(use, name)
        elif is_found and use == _READ and is_absolute(name):  # it has waited for this file
            self.evidence.note_found(name)
        # These create a file that is missing, and then read it.
        has_begun_anew = is_found and (function == "connect" or name in self._incomplete)
        is_claimed = is_found and use == UPDATED and "x" in str(mode) and self._is_from_program()
        is_lookup = use in (_READ, _ASK, _LIST, UPDATED)
        is_missed = is_new and (has_begun_anew or is_claimed or (is_lookup and not is_found))
        if is_missed or (is_lookup and self.evidence.is_substitute(name)):
            self._note_miss(use, name)
        elif use == _LIST and is_inside and not (self._has_searched and _is_from_glob()):
            self._note_search(posixpath.normpath(escaped(name) + "/*"))

    def _note_writing(self, use, name):
        """Note that the task has opened a file in its folder for writing."""
        import_writes.note_opening(name, use == ANEW, _is_from_import)
        is_late_import = self.evidence.has_begun and _is_from_import()
        self.evidence.note_written(name, is_late_import or _asker()[0].split(".")[0] == "logging")

    def _note_miss(self, use, name):
        """Note that the task has looked for a file, and has not got the program's."""
        is_only_test = use in (_ASK, _LIST)
        if name in self._removed or not self._counts(name, is_only_test):
            return
        # Libraries test for a file before they overwrite it, and calls wait for absolute paths.
        is_own_test = lookup_purpose.CAN_READ_CODE and self._is_from_program() and not is_absolute(name)
        self.evidence.note_missed(name, is_own_test or not is_only_test)

    def _note_search(self, pattern):
        if self._counts(pattern, True) and _asker()[0] not in ("shutil", "pkgutil"):
            self.evidence.note_pattern(pattern)

    def _counts(self, name, is_only_test):
        """Return whether a call depends on the present lookup, as far as the worker can tell."""
        if not self.evidence.has_begun or self.is_ending or _NOT_DATA.search(name):
            return False
        is_of_program = not (name.startswith("~/") or is_absolute(name)) or below(name, self._homes)
        if (below(name, OF_SYSTEM) and not is_of_program) or _is_from_import() or _is_from(MAKING_FOLDERS):
            return False
        if not self._is_from_program():
            return bool(is_of_program) and not evidence.is_cache(below(name, self._homes) or name)
        return not (is_only_test and lookup_purpose.is_idle_test(_frame_of_asker()))

    def _check_withheld(self, use, name):
        """Raise RuntimeError if the task has looked for a file that its program has kept back."""
        if self._withheld.is_empty():  # the usual case, which must not pay for looking at the callers
            return
        kinds = list(withheld.KINDS)
        if is_absolute(name):  # a rehearsal finds the program's own file there, but a volunteer would not
            name, kinds = below(name, self._homes), [withheld.GUESSES]
            if name is None or (use != _LIST and _exists(self._lstat, self._place(name))):
                return
        if name in self._removed or _is_from(MAKING_FOLDERS):
            return
        if use == _LIST and (_asker()[0] == "pkgutil" or (self._has_searched and _is_from_glob())):
            return  # pkgutil wants only modules, and `glob` has checked the pattern
        if use in (_ASK, _LIST) and not self._is_from_program():
            kinds.remove(withheld.GUESSES)  # libraries test for a file before they overwrite it
        is_own_listing = use == _LIST and self._is_from_program() and not _is_from_glob()
        self._withheld.check_name(name, kinds, is_own_listing)

    def _note_use(self, use, function, name, mode, is_found):
        """Note a use of a file that is the task's own doing."""
        if name.startswith(("~/", "../")) or is_absolute(name):
            self._use_outside(use, name, is_found)
        elif function == "access":
            self._use_access(name, mode, is_found)
        else:
            if is_found and self._shows_contents(use, function, mode):
                self._note_reading(name)
            self._use_inside(use, name, is_found)
        if use == APPENDED and "+" in str(mode) and self._written.get(name) == (APPENDED, 0):
            self._incomplete.add(name)  # it can read what it takes for the whole file

    def _is_incidental(self, use, function, path, name):
        """Return whether a question or a listing is a library's routine, and says nothing about the task."""
        if use == _LIST:  # libraries list the task's folder by its absolute path, because it is in sys.path
            return name == "." and is_absolute(path) and not self._is_from_program()
        if _is_from(RESOLVING):
            return True
        # Libraries search PATH and walk folders with these.
        return function in ("lstat", "access") and not self._is_from_program()

    def _shows_contents(self, use, function, mode):
        """Return whether the present call lets the task learn more of a file than that it exists."""
        if function == "stat":
            return self._is_from_program() and not _is_from(TESTING)
        if use == APPENDED:
            return (mode & os.O_RDWR) == os.O_RDWR if isinstance(mode, int) else "+" in str(mode)
        return use in (_READ, UPDATED)

    def _note_reading(self, name):
        if self._written.get(name, (None, 0))[0] != ANEW:  # or it reads only what it has written itself
            self._read.add(name)

    def _use_access(self, name, mode, is_allowed):
        """Note an answer of os.access. For an input it tells the permissions, because the file exists."""
        if name in self._before and name not in self._written:
            self._use_inside(_ASK, name, True)
            _add(self._permissions, (ALLOWED if is_allowed else DENIED, mode, name))
        else:
            self._use_inside(_ASK, name, is_allowed)

    def _use_inside(self, use, name, is_found):
        if use in (_READ, _ASK, _LIST):
            self._ask(use, name, is_found)
        elif use == _REMOVE:
            self._removed.add(name)
            self._write(ANEW, name)  # the old contents no longer matter to what follows
        elif is_found:
            self._write(use, name)
        elif use == UPDATED:  # as with "r+"
            self._ask(_READ, name, False)
        else:
            _add(self._unwritten, name)

    def glob(self, pattern):
        """Note a search with a pattern."""
        if self._is_from_other_task():
            return
        self._has_searched = True
        name = self._name(pattern)
        if name and not name.startswith("~/") and not is_absolute(name):
            _add(self._patterns, name)
            self._withheld.check_pattern(name, withheld.KINDS)
            self._note_search(name)
        elif name and below(name, self._homes):
            self._withheld.check_pattern(below(name, self._homes), [withheld.GUESSES])

    def redirections(self, command):
        """Return the path and the mode, as for `use`, of each file that a line for the shell writes."""
        redirections = _REDIRECTION.findall(command)
        # Other parts of the line may write the same file, so >> proves less than the mode "a".
        return [("".join(each[1:]), "w" if each[0] == ">" else "r+") for each in redirections]

    def _ask(self, use, name, is_found):
        if not is_found:
            self._missed.append(name)
            del self._missed[:-_MAX_NOTED]
        elif use == _LIST and not (self._patterns and _is_from_glob()):
            _add(self._patterns, posixpath.normpath(escaped(name) + "/*"))
        # Libraries test for a file before they overwrite it; a program that does so may want to keep it.
        if use == _LIST or (use == _ASK and not self._is_from_program()):
            return
        if self._written.get(name) == (APPENDED, 0):
            self._incomplete.add(name)
        elif name not in self._written:
            self._asked.setdefault(name, is_found)

    def _write(self, kind, name):
        earlier = self._written.get(name, (None, 0))[0]
        if earlier in (ANEW, UPDATED) or earlier == kind:
            return
        size = 0
        if kind == APPENDED and self._asked.get(name, True):
            size = (_state(self._lstat, self._place(name)) or (0,))[0]
        elif name in self._asked or name in self._incomplete:
            if kind == APPENDED:  # it has found the file missing, which is as good as reading it
                _add(self._begun, name)
            kind = UPDATED
        self._written[name] = kind, size

    def _use_outside(self, use, name, is_found):
        if below(name, _OF_KERNEL) or (below(name, OF_SYSTEM) and not self._is_from_program()):
            return
        if use not in (_READ, _ASK, _LIST):
            if is_found and not _is_from_import():  # libraries write their caches then
                _add(self._outside, (WRITTEN_OUTSIDE, name))
            elif not is_found and use != _REMOVE and not name.startswith("~/"):
                _add(self._unwritten, below(name, self._homes) or name)
        elif not is_found:
            self._missed.append(name)
            del self._missed[:-_MAX_NOTED]
        elif use == _LIST and self._is_from_program():
            _add(self._outside, (READ_OUTSIDE, name.rstrip("/") + "/"))
        elif use == _READ or self._is_from_program():
            _add(self._outside, (READ_OUTSIDE, name))

    def _name(self, path):
        """Return a normalized path as the report has it; None if it is of no interest."""
        whole = path
        if not is_absolute(path):
            whole = posixpath.normpath(posixpath.join(_current_folder(self._folder), path))
        name = below(whole, [self._folder])
        if name is None and not is_absolute(path) and below(_current_folder(self._folder), [self._folder]):
            name = from_folder(whole, self._folder)
        elif name is None:
            in_home = self._user_home and below(whole, self._user_homes)
            if self._user_home and below(self._user_home, self._ours) and in_home:  # a volunteer's
                name = "~/" + in_home
            elif not below(whole, self._ours):
                name = whole
        if name is None or "\n" in name or "\r" in name:
            return None
        return name

    def _place(self, name):
        if name.startswith("~/"):
            return posixpath.join(self._user_home, name[2:])
        return name if is_absolute(name) else posixpath.join(self._folder, name)

    def _is_from_program(self):
        """Return whether the program's own code makes the present call, rather than a library."""
        module = _asker()[0]
        path = str(getattr(sys.modules.get(module), "__file__", None) or "")
        if not isinstance(self._folder, str):  # Python 2 on Windows has all other paths as text
            path = path.decode(sys.getfilesystemencoding() or "ascii", "replace")
        path = slashed(path)
        # Python may be below the program's folder, as that of a client in the project's directory is.
        inner = [folder for folder in self._ours if below(folder, self._homes) not in (None, ".")]
        is_in_home = below(path, self._homes) and not below(path, inner)
        is_own = (below(path, [self._folder]) or is_in_home) and "-packages/" not in path
        return module == "__main__" or not path or bool(is_own)

    def _states(self):
        """Return the state of each file in the task's folder, and None for each folder, by name."""
        states = {}
        prefixes = [""]
        while prefixes:
            prefix = prefixes.pop()
            try:
                entries = self._listdir(self._place(prefix))
            except EnvironmentError:
                entries = []
            for name in [prefix + entry for entry in entries if entry not in ("__pycache__", names.MAIN)]:
                states[name] = _state(self._lstat, self._place(name))
                if states[name] is None:
                    prefixes.append(name + "/")
        return states

    def changes(self):
        """Return the kind and number of each file that the call has written or removed, by name."""
        after = self._states()
        changes = self._changes_of_existing(after)
        for name in set([name for name in self._before if self._before[name]]) | self._removed:
            if name not in after:
                changes[name] = REMOVED, 0
        for name in self._unwritten:
            changes.setdefault(name, (UNWRITTEN, 0))
        for name in self._written:  # a shell does not tell us that its redirection has failed
            folder = posixpath.dirname(name)
            if folder and folder not in after and folder not in self._removed:
                changes.setdefault(name, (UNWRITTEN, 0))
        return changes

    def _changes_of_existing(self, after):
        """Return the changes of the files that exist after the call, and its new empty folders."""
        parents = set([posixpath.dirname(name) for name in after])
        changes = {}
        for name, state in after.items():
            before = self._before.get(name)
            if state is None:
                if name not in self._before and name not in parents:
                    changes[name + "/"] = CHANGED, 0
            elif before is _LINK:  # to a large input, of which a command gets a copy
                continue
            elif import_writes.is_unchanged(name, state):
                continue
            elif state != before or (name in self._written and self._written[name][0] == ANEW):
                changes[name] = self._written.get(name) or (UPDATED if name in self._asked else CHANGED, 0)
                if before and state[:2] == before[:2]:  # renamed to it; it must not pass for the input
                    _touch(self._place(name))
        return changes

    def report(self, changes, aliases, more):
        """Tell the master what has happened; only the master knows what exists on its computer.

        Args:
            changes: As the method `changes` returns them.
            aliases: The second names of inputs, which the program's folder lacks.
            more: Further entries: kind, number and path.
        """
        entries = [(kind, number, name) for name, (kind, number) in sorted(changes.items())]
        entries += (
            self._listings(aliases, self._patterns, LISTED)
            + self._uses_outside()
            + sorted(self._permissions)
            + more
        )
        entries += self._readings(changes)
        incidental = [(evidence.INCIDENTAL, 0, name) for name in self.evidence.incidental()]
        incidental += import_writes.entries(lambda name: _state(self._lstat, self._place(name)))
        # These come first, because a long report is cut off.
        self._report_lookups(aliases)
        tell(_lines(incidental + self._contents(changes, None)) + _lines(entries) + self._lines_of_missed())
        self.evidence.end_job(list(changes))

    def report_call(self, aliases):
        """Tell the master what may fail the call that has just returned, in a job that continues."""
        self._report_lookups(aliases)
        self._report_left(self.evidence.take_written(self._before), None)
        self._report_left(*self.evidence.take_unseen(self._changed_files))

    def _report_left(self, names, first):
        left = [(evidence.LEFT, 0, name) for name in names]
        _tell_of_call(left + self._contents(names, _MOST_COMPARED), first)

    def _contents(self, names, most_bytes):
        """Return the entries for those of some changed files that may only have been touched."""
        entries = []
        for name in sorted(names):
            before, now = self._before.get(name), _state(self._lstat, self._place(name))
            if before and now and before[0] == now[0] and (most_bytes is None or now[0] <= most_bytes):
                digest = _digest(self._open, self._place(name))
                if digest:
                    entries.append((evidence.CONTENTS, evidence.number_of(digest), name))
        return entries

    def accept_files(self):
        """Note that the files so far are an initializer's, and no call's results."""
        self.evidence.accept(self._changed_files())

    def _changed_files(self):
        states = self._states()
        return [name for name in states if self._before.get(name) not in (states[name], _LINK)]

    def _report_lookups(self, aliases):
        """Report the calls' lookups since the last time."""
        entries = [(evidence.SOUGHT, 0, name) for name in self.evidence.take_sought(self._has_appeared)]
        entries += self._listings(aliases, self.evidence.take_patterns(), evidence.SEARCHED)
        remembered = [entry for entry in entries if self.evidence.is_remembered(entry[2])]
        _tell_of_call(remembered, is_remembered=True)
        _tell_of_call([entry for entry in entries if entry not in remembered])

    def _has_appeared(self, name):
        """Return whether the task has created a path that it has missed, or has waited for it."""
        if name in self._written or name in self._removed:
            return True
        return _exists(self._lstat, self._place(name))

    def report_missed(self):
        """Tell the master only which paths the task has lacked."""
        tell(self._lines_of_missed())

    def _lines_of_missed(self):
        return [MISSED + name + "\n" for name in self._still_missed()]

    def _readings(self, changes):
        # Code that cannot be watched has probably read what it has changed.
        edited = [name for name in changes if changes[name][0] in (UPDATED, CHANGED)]
        inputs = sorted([name for name in self._read.union(edited) if self._before.get(name)])
        if len(inputs) > _MAX_READ:
            inputs = [OTHER_INPUTS] + [name for name in inputs if name in changes]
        return [(READ, 0, name) for name in inputs + sorted(self._begun.difference(inputs))]

    def _listings(self, aliases, patterns, kind):
        counts = self._counts_of_inputs
        new = [pattern for pattern in patterns if pattern not in counts]
        inputs = new and [name for name in self._before if is_listed(name) and not below(name, aliases)]
        for pattern in new:
            counts[pattern] = len([name for name in inputs if fits(name, pattern)])
        return [(kind, counts[pattern], pattern) for pattern in sorted(patterns)]

    def _uses_outside(self):
        # A volunteer's files are none of the master's business, and the task has filled its home itself.
        has_users_home = self._user_home and not below(self._user_home, self._ours)
        entries = []
        for kind, name in sorted(self._outside):
            if (has_users_home or name.startswith("../")) and not _NOT_DATA.search(name):
                entries.append((kind, 0, name))
        return entries

    def _still_missed(self):
        """Return the paths that the task has lacked; the last ones are the likely cause of an exception."""
        missed = sorted(self._incomplete)
        for name in self._missed[::-1]:
            if len(missed) >= MAX_MISSED:
                break
            if name in missed or _NOT_DATA.search(name):
                continue
            # An absolute path may exist although the sandbox has refused it.
            if is_absolute(name) or not os.path.lexists(self._place(name)):
                relative = below(name, self._homes) if is_absolute(name) else None
                missed.append(relative or name)
        return missed


def _lines(entries):
    """Return the lines for triples of kind, number and path: a limited number of each kind."""
    counts = {}
    lines = []
    for kind, number, name in entries:
        counts[kind] = counts.get(kind, 0) + 1
        if counts[kind] <= (_MAX_ANEW if kind == ANEW else MAX_LINES):
            lines.append("%s%s %d %s\n" % (LINE, kind, number, name.replace("\n", "?")))
    has_more_anew = counts.pop(ANEW, 0) > _MAX_ANEW
    if has_more_anew and max(list(counts.values()) + [0]) <= MAX_LINES:
        lines.insert(0, "%s%s 0 .\n" % (LINE, MORE_ANEW))  # first, so that it is lost if others are cut off
    return lines


def use_of_open(function, mode):
    """Return what a function does to a file, given its mode or flags; None if it opens none."""
    if function == "connect":  # of sqlite3
        return UPDATED
    if "open" not in function:
        return None
    if function == "_dlopen":
        return _READ
    if not isinstance(mode, (str, text.TEXT)):
        mode = _mode_of_flags(mode)
    for letter, use in (("w", ANEW), ("a", APPENDED), ("+", UPDATED), ("x", UPDATED)):
        if letter in mode:
            return use
    return _READ


def _mode_of_flags(flags):
    for flag, mode in ((os.O_TRUNC, "w"), (os.O_APPEND, "a"), (os.O_WRONLY | os.O_RDWR, "+")):
        if flags & flag:
            return mode
    return "r"


def _callers():
    """Yield the module and the function of each frame that has led to this call, the last one first."""
    frame = sys._getframe(1)
    while frame is not None and frame.f_globals.get("__name__") in (__name__,) + _REDIRECTING:
        frame = frame.f_back
    while frame is not None:
        yield str(frame.f_globals.get("__name__")), frame.f_code.co_name
        frame = frame.f_back


def _asker():
    """Return the first of the _callers that does not only pass on a question."""
    for module, function in _callers():
        if module.split(".")[0] not in _HELPERS and module != _RENAMING:
            return module, function
    return "", ""


def _frame_of_asker():
    """Return the frame of the _asker."""
    module = _asker()[0]
    frame = sys._getframe(1)
    while frame.f_back is not None and frame.f_globals.get("__name__") != module:
        frame = frame.f_back
    return frame


def _is_from_worker():
    """Return whether the present call only serves to put the task's files in place, or to find them."""
    module, function = _asker()
    return module in _OF_WORKER or (module in _REDIRECTING and function != "call")


def _is_from_import():
    return bool([True for module, _ in _callers() if "importlib._bootstrap" in module or "frozen" in module])


def _is_from_glob():
    """Return whether the present listing serves a pattern, which has been noted instead."""
    for module, function in _callers():
        if module.split(".")[0] not in _HELPERS:
            return False
        if module == "glob" or function in GLOBBING:
            return True
    return False


def _is_from(helpers):
    """Return whether the present call only serves one of these functions of the standard library."""
    for module, function in _callers():
        if module.split(".")[0] not in _HELPERS:
            return False
        if function in helpers:
            return True
    return False


def _add(noted, entry):
    if len(noted) < _MAX_NOTED:
        noted.add(entry)


def _current_folder(default):
    try:
        return slashed(os.getcwd() if isinstance(default, str) else vars(os)["getcwdu"]())
    except EnvironmentError:  # the task has removed it
        return default


def from_folder(path, folder):
    """Return the path that leads from a folder up to another one."""
    steps = ""
    while not below(path, [folder]) and posixpath.dirname(folder) != folder:
        folder, steps = posixpath.dirname(folder), steps + "../"
    return steps + (below(path, [folder]) or ".")


def _exists(lstat, path):
    try:
        lstat(path)
    except EnvironmentError:
        return False
    return True


def _state(lstat, path):
    """Return what changes whenever a file does; None for a folder, and for a file that has gone."""
    try:
        status = lstat(path)
    except EnvironmentError:
        return None
    if stat.S_ISDIR(status.st_mode):
        return None
    if stat.S_ISLNK(status.st_mode):
        return _LINK
    return status.st_size, status.st_mtime, status.st_ino


def _digest(open_descriptor, path):
    """Return the SHA-256 of a file; None if it cannot be read."""
    import hashlib

    digest = hashlib.sha256()
    try:
        descriptor = open_descriptor(path, os.O_RDONLY | getattr(os, "O_BINARY", 0))
        try:
            block = os.read(descriptor, 1 << 20)
            while block:
                digest.update(block)
                block = os.read(descriptor, 1 << 20)
        finally:
            os.close(descriptor)
    except EnvironmentError:
        return None
    return digest.hexdigest()


def _touch(path):
    try:
        os.utime(path, None)
    except EnvironmentError:
        pass
