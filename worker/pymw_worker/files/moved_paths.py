"""Gives a task its own paths for the program's absolute ones, and gives its results the program's paths back.

    GRID = Path("/scratch/study/grid.nc")
    master.map(mean_temperature, Path("/scratch/study/data").glob("*.nc"))

HDF5 does not open files with Python's functions, which file_functions.py replaces. So on a computer that
lacks these paths, variables and arguments get the paths in the task's folder instead.

That folder's path means nothing to the program, and differs between the results of a quorum. It is replaced
in the call's value and in its text files, however the call has come by it.

This module needs Python 3.
"""

import os
import posixpath
import re
import sys

from pymw_worker.files import file_watch, value_strings, withheld
from pymw_worker.files.file_watch import below, is_absolute, slashed
from pymw_worker.system import durable

_CHUNK = 1 << 20  # bytes
_MAX_SUSPECTS = 100
_NEEDS_QUOTING = re.compile("[,;\t\"'&<>]")  # in CSV, JSON or XML
_NAME = r"[^\\/\r\n\t\"'<>|,;:*?]*"  # of a file, inside a text

_moving_variables = []  # the Paths of this process's task, if it has paths to move in its variables


def in_variables(values):
    """Return the values of variables with the task's paths. program_state.py calls this."""
    return _moving_variables[0].in_variables(values) if _moving_variables else values


class Paths(object):
    """Translates the paths of one function's calls. pymw/files/absolute_paths.py chooses the arguments.

    Args:
        places: The redirection.Places.
        origins: The program's path for each of some names in the task's folder; "." is among them.
        returned: The patterns of the files that go back to the program.
        moves: Whether arguments get the task's paths.
        fixed: The absolute paths that the function keeps. It may compare its arguments with them, so
            arguments at or below these stay as they are.
        variables: The name in the task's folder for each absolute path in the variables that is moved.
        suspects: In a rehearsal, the function's paths that compiled code would not find; otherwise None.
    """

    def __init__(self, places, origins, returned, moves, fixed, variables, suspects):
        self._places, self._origins, self._returned = places, origins, returned
        self._moves = moves and places.is_worker
        self._fixed, self._variables, self._suspects = fixed, variables, suspects
        self._folder = os.getcwd() if places.is_worker else None
        self._moved = {}  # the program's paths, by the places that variables and arguments have got
        self._working = set()  # the variables' paths that stay, because this computer has them
        self._unopened = set()  # the suspects of the present call that Python has not opened
        if variables and places.is_worker:
            _moving_variables[:] = [self]

    def in_variables(self, values):
        """Return the values of variables with the task's paths."""
        return value_strings.replaced(values, self._place_of_variable, list(self._variables))

    def _place_of_variable(self, path):
        name = self._variables.get(path)
        if name is None:
            return path
        # A file that the task is going to write does not exist, but its folder does.
        if _can_be_read(path) or (name != "." and _can_be_read(os.path.dirname(path))):
            self._working.add(slashed(path))
            return path
        # The task may continue from there to `HERE.parent`.
        self._moved[os.path.dirname(self._folder)] = _parent(self._origins["."])
        return self._move(path, os.path.normpath(os.path.join(self._folder, name)))

    def _place_of_argument(self, path):
        if not is_absolute(slashed(path)):
            return path
        place = path
        if self._moves and not below(slashed(path), self._fixed):
            place = self._places.find(path)
        if place == path:
            self._suspect(path)
        if place == path or below(slashed(path), self._working) or _can_be_read(path):
            return path
        return self._move(path, place)

    def _move(self, path, place):
        """Note that a place stands for a path, as do their equally named parents, and return it."""
        original, moved = path.rstrip("/\\"), place
        self._moved[moved] = original
        while os.path.basename(moved) == slashed(original).rpartition("/")[2] != "":
            moved, original = os.path.dirname(moved), _parent(original)
            self._moved[moved] = original
        return place + os.sep * (path[-1] in "/\\")  # the call may append a name to "folder/"

    def beside_folder(self, path):
        """Return the program's path for one that the task has derived from a moved variable, as by `..`."""
        if os.path.dirname(self._folder or "") not in self._moved or not is_absolute(path):
            return None
        steps = file_watch.from_folder(path, slashed(self._folder))
        return posixpath.normpath(posixpath.join(slashed(self._origins["."]), steps))

    def around(self, function):
        """Return a function that calls this one with the task's paths, and returns the program's."""
        of_loading = len(withheld.refusals)  # these concern all calls

        def call(*args, **kwargs):
            folder = self._places.folder()
            if not folder:  # it runs in the program's own folder
                return function(*args, **kwargs)
            self._unopened.update(self._suspects or ())
            if self._moves or self._may_have_suspects((args, kwargs)):
                args, kwargs = value_strings.replaced((args, kwargs), self._place_of_argument)
            del withheld.refusals[of_loading:]
            evidence = self._places.watch.evidence
            try:
                value = function(*args, **kwargs)
            except:
                evidence.forget_call()
                raise
            if withheld.refusals:  # it has caught the exception, so its value is not the program's
                file_watch.tell_refused(*withheld.refusals[0])
            if evidence.may_concern_call():
                self._places.report_call()
            return self._restored_value(value, folder)

        return call

    def _may_have_suspects(self, arguments):
        """Return quickly whether arguments may have paths in the user's home or in the program's folder."""
        if self._suspects is None:
            return False
        return value_strings.holds(arguments, [self._origins["."], os.path.expanduser("~")])

    def _suspect(self, path):
        if self._suspects is not None and len(self._unopened) < _MAX_SUSPECTS and "\n" not in path:
            self._unopened.add(slashed(path))

    def note_opening(self, path):
        """Take note that a path has been opened in a way that works on all computers, or has a warning."""
        self._unopened = set([each for each in self._unopened if not (path + "/").startswith(each)])

    def _restored_value(self, value, folder):
        if value is None or type(value) in (bool, int, float):  # the quick way for many calls
            return value
        words = self._words(folder)
        if not value_strings.holds(value, words):
            return value
        value = value_strings.replaced(value, _Restorer(self._originals(folder)).of_string, words)
        if value_strings.holds(value, list(_spellings(folder))):
            file_watch.tell([file_watch.MISMATCH])
        return value

    def _words(self, folder):
        """Return the texts of which each of the task's paths has one."""
        beside = [place for place in self._originals(folder) if not below(slashed(place), [slashed(folder)])]
        return [spelling for place in [folder] + beside for spelling in _spellings(place)]

    def _originals(self, folder):
        originals = {}
        for name, path in self._origins.items():
            originals[os.path.normpath(os.path.join(folder, name))] = path
        originals.update(self._moved)
        return originals

    def finish(self, folder, written):
        """Restore the paths in the files of these names. Return the entries for file_watch.Watch.report."""
        entries = [(file_watch.UNOPENED, 0, path) for path in sorted(self._unopened)]
        self._unopened = set()
        if not (written and self._returned):
            return entries
        from pymw_worker import outputs

        paths = dict([(name, os.path.join(folder, name)) for name in written])
        for name, path in sorted(outputs.chosen(paths, self._returned, {}).items()):
            kind = os.path.isfile(path) and not os.path.islink(path) and self._restore_file(path, folder)
            if kind:
                entries.append((kind, 0, name))
        return entries

    def _restore_file(self, path, folder):
        """Give a file the program's paths; return the kind of its entry, or None if it has no path."""
        try:
            words = list(map(os.fsencode, self._words(folder)))  # novm
            has_path, is_text = _search_file(path, words)
            if not has_path:
                return None
            originals = self._originals(folder)
            if not is_text or _NEEDS_QUOTING.search("".join(originals.values())):
                return file_watch.WITH_PATH
            _rewrite(path, _Restorer(originals).of_text)
        except EnvironmentError:
            return file_watch.WITH_PATH
        return file_watch.REWRITTEN


class _Restorer(object):
    """Replaces places by the program's paths, with the same result on all systems."""

    def __init__(self, originals, separator=os.sep):
        self._by_spelling = {}  # the program's path, and the separator in the rest of such a path
        for place, path in originals.items():
            for spelling, its_separator in _spellings(place, separator).items():
                self._by_spelling[spelling] = path, its_separator
        longest_first = sorted(self._by_spelling, key=len, reverse=True)
        start = r"(?<![\w.])" if sys.platform == "wasi" else ""  # its folder is /task, as a URL may end
        self._places = re.compile(r"%s(%s)(?![\w-])" % (start, "|".join(map(re.escape, longest_first))))

    def of_text(self, text):
        """Return a text with the program's paths. They have slashes, which no format needs to escape."""
        pieces = self._places.split(text)
        for number in range(1, len(pieces), 2):
            path, separator = self._by_spelling[pieces[number]]
            following = pieces[number + 1]
            rest = re.match("(?:(?:%s|/)%s)*" % (re.escape(separator), _NAME), following).group()
            pieces[number] = slashed(path)
            pieces[number + 1] = rest.replace(separator, "/") + following[len(rest) :]
        return "".join(pieces)

    def of_string(self, string):
        """Like `of_text`, but a string that is one path gets the separators of the program's system."""
        match = self._places.match(string)
        if not match or "\n" in string or self._places.search(string, match.end()):
            return self.of_text(string)
        path, separator = self._by_spelling[match.group()]
        return path + string[match.end() :].replace(separator, "\\" if "\\" in path else "/")


def _spellings(place, separator=os.sep):
    """Return the ways in which a text may have a path, each with its separator: plain, by repr, in JSON."""
    doubled = place.replace("\\", "\\\\")
    in_json = re.sub("[^ -~]", lambda match: "\\u%04x" % ord(match.group()), doubled)
    spellings = dict.fromkeys([doubled, in_json], separator.replace("\\", "\\\\"))
    spellings.update({slashed(place): "/", place: separator})
    return spellings


def _parent(path):
    """Return the parent of one of the program's paths, whichever system it has."""
    return path[: max(0, slashed(path).rfind("/"))]


def _search_file(path, words):
    """Return whether a file has one of these bytes, and whether it is a text whose length may change."""
    has_word = False
    overlap = max(map(len, words))
    stream = open(path, "rb")
    try:
        chunk = stream.read(_CHUNK)
        is_text = not chunk.startswith(("%PDF".encode("ascii"), "SIMPLE  =".encode("ascii")))  # or FITS
        end = chunk[:0]
        while chunk:
            has_word = has_word or any([word in end + chunk for word in words])
            is_text = is_text and 0 not in chunk
            end, chunk = chunk[-overlap:], stream.read(_CHUNK)
    finally:
        stream.close()
    return has_word, is_text


def _rewrite(path, translate):
    """Translate each line of a file. It stays the same file, because it may have a second name."""
    import shutil

    temporary = path + durable.TEMPORARY
    how = dict(encoding="utf-8", errors="surrogateescape", newline="")
    source, target = open(path, **how), open(temporary, "w", **how)
    try:
        target.writelines(map(translate, source))
        source.close()
        target.close()
        shutil.copyfile(temporary, path)
    finally:
        source.close()
        target.close()
        durable.discard(temporary)


def _unredirected(function):
    """Return one of Python's functions as it was before file_functions.py replaced it."""
    return getattr(function, "original", function)


def _can_be_read(path):
    """Return whether a path works as it is, as on the program's own computer. A sandbox may refuse it."""
    try:
        if os.name == "nt":
            _unredirected(os.stat)(path)
        else:
            os.close(_unredirected(os.open)(path, os.O_RDONLY))
    except (EnvironmentError, ValueError):
        return False
    return True
