"""Lets a task find files by the paths that its program uses.

A code bundle has each file once, under its short name (`x.txt` for `a/x.txt`). While the function runs, the
file has the program's relative path, too. A path outside of the task's folder cannot be created on a
volunteer's computer, so Python's functions for files are given the place in the folder instead. For compiled
code, moved_paths.py does that in arguments and variables. It also gives results the program's paths back.

Files from the user's home folder are also at the same place in the task's home, where libraries keep caches.

This module decides where a path leads, and surrounds each call. placed_files.py creates the paths in the
task's folder and home, file_functions.py replaces Python's functions, and output_limits.py removes the
outputs that cannot be sent.
"""

import os
import posixpath
import sys

from pymw_worker import names, text
from pymw_worker.files import file_watch
from pymw_worker.files.file_functions import Replacements, active
from pymw_worker.files.file_watch import below, is_absolute, slashed
from pymw_worker.files.output_limits import remove_unsendable
from pymw_worker.files.path_strings import comparable, current_folder, joinable, read_again
from pymw_worker.files.placed_files import Home, PlacedFiles, quietly, state_of

_OUTSIDE = ("pymw_parent", "pymw_program")  # the names of folders outside of the program's current one
_CALLS = "pymw_worker.wrappers.calls"

# The folders that libraries use if these variables are not set, as on most laptops.
_IN_HOME = {"XDG_CACHE_HOME": ".cache", "XDG_CONFIG_HOME": ".config", "XDG_DATA_HOME": ".local/share"}

_loaded = []  # the Places of the task, also before and after its call


def load(layout, translation):
    """Put the files in place for loading a function, and return `Places.wrap`. Bundles call this.

    Args:
        layout: The arguments of Places.
        translation: Those of moved_paths.Paths, after the first.
    """
    places = Places(*layout)
    if text.PYTHON_3:
        from pymw_worker.files import moved_paths

        places.paths = moved_paths.Paths(places, *translation)
    return places.load()


def is_about_program(message):
    """Return whether an error names a path of the program's computer: other computers lack it, too."""
    message = slashed(message.replace(os.environ.get(names.SLOT_VARIABLE, "\0"), ""))
    return bool([places for places in _loaded if places.is_named_in(message)])


def report_failed_loading():
    """Report the files that the function or its arguments have lacked, although no call will follow."""
    for places in _loaded:
        if places.watch is not None:
            quietly(places.watch.report_missed)


def note_initialized():
    """Take note that a pool's initializer has run."""
    for places in _loaded:
        if places.watch is not None:
            quietly(places.watch.accept_files)


def may_redirect():
    """Return whether Python's functions for files may have given this task other places than it has named."""
    return bool([places for places in _loaded if places.has_places()])


class Places(object):
    """The program's files in the folder of a task. All paths have / between their parts.

    Args:
        links: Pairs of a name in the bundle and the program's relative path for it.
        roots: The name in the folder of each file or folder that was sent, by the program's other paths.
        homes: The program's current folder, with and without links in its path.
        folders: Folders to create. One such as ../results is for compiled code, which `find` cannot serve.
        known: Folders that stand for the program's folders of the same name.
        outputs: Patterns of files that go back to the program's folder.
        in_home: Pairs of a name in the folder and its path from the user's home folder.
        modules: Standard modules with functions for files that the task may import later.
        room: The bytes that these files may have if the program has not asked for them, so that they must
            not fail the task; otherwise None.
        has_outputs: Whether the task has the option `outputs`, and so its own folder on every interface.
        symlinks: Pairs of a file's path in the folder and another one, which the program has as a link to it.

    Attributes:
        paths: The moved_paths.Paths; None under Python 2.
        spellings: The call's Spellings where disks usually ignore case; otherwise None.
        is_unix_on_windows: Whether this is Windows, and the program's system is not.
    """

    def __init__(
        self, links, roots, homes, folders, known, outputs, in_home, modules, room, has_outputs, symlinks=()
    ):
        self._symlinks = symlinks if text.PYTHON_3 else read_again(symlinks)
        if not text.PYTHON_3:
            links, roots, homes, folders, known, outputs, in_home = read_again(
                (links, roots, homes, folders, known, outputs, in_home)
            )
        self._in_home, self._modules, self._room = in_home, modules, room
        self._links, self._roots, self._homes = links, roots, homes
        self._folders, self._known, self._outputs = folders, set(known), outputs
        # Other processes are on the program's computer, where its absolute paths work.
        self.is_worker = names.SLOT_VARIABLE in os.environ
        self._folder = ""
        self._depth = 0
        self._is_ending = False  # whether a call has returned, and its files are still in place
        # On a volunteer's computer the task has an empty home. Elsewhere it is the user's own.
        home = os.environ.get("HOME")
        self._home = self.is_worker and home == os.environ.get("TMPDIR") and home and joinable(home)
        self._placed = PlacedFiles(self.is_worker)
        self._replacements = Replacements()
        self._has_own_folder = self.is_worker or bool(known) or has_outputs
        # A worker's process has one folder. Later, the program's code may have changed what tells of it.
        self._workers_folder = self.is_worker and quietly(current_folder)
        self._workers_surroundings = self.is_worker and _surroundings(self._homes[0], True)
        self.watch = self.paths = self.spellings = None
        is_from_unix = bool(homes) and homes[0].startswith("/") and not homes[0].startswith("//")
        self.is_unix_on_windows = os.name == "nt" and text.PYTHON_3 and is_from_unix
        self._may_merge_names = self.is_worker and is_from_unix and sys.platform in ("win32", "darwin")

    def load(self):
        """Put the files in place for loading the function, whose modules may read them; return `wrap`."""
        _loaded[:] = [self]
        if self.is_worker:
            self._import_modules()
        self._enter(())
        if self._home and self._folder and self._in_home:
            self._fill_home()
        return self.wrap

    def _import_modules(self):
        for module in self._modules:
            try:
                __import__(module)
            except ImportError:  # the task itself reports that, if it needs the module
                pass

    def wrap(self, function, module=None):
        """Return a function that calls this one with the files in place, and takes its name in `module`."""
        called = function
        if self.paths and type(function).__module__ == _CALLS:  # its calls' arguments are still pickles
            function.function = self.paths.around(function.function)
        elif self.paths:
            called = self.paths.around(function)
        elif not text.PYTHON_3:
            called = _telling_of_paths(function)
        if self.is_worker:  # it has this one task, and keeps them for the arguments and for new processes
            self._depth = 0
        else:
            self._leave(False)

        def call(*args, **kwargs):
            process = os.getpid()
            self._end_last_call()
            self._enter(self._folders)
            if self._depth == 1 and self._folder:
                self.watch.begin()
            try:
                return called(*args, **kwargs)
            finally:
                if os.getpid() == process:
                    self._end_call()

        call.__name__ = call.__qualname__ = str(getattr(function, "__name__", "call"))
        call.__module__ = module
        return call

    def folder(self):
        """Return the task's folder; "" if it is the program's own, or if the function has called itself."""
        return self._folder if self._depth == 1 else ""

    def _end_call(self):
        """Leave now, or after the program's exit handlers, which may still write files."""
        program_end = sys.modules.get("pymw_worker.task_process.program_end")  # only workers import it
        if self._depth == 1 and program_end and program_end.surround(self._activate, self._end_last_call):
            self._is_ending = True
            if self._folder:
                self.watch.is_ending = True
            del active[:]  # the worker pickles the value meanwhile
        else:
            self._leave(True)

    def _activate(self):
        if self._folder:
            active[:] = [self]

    def _end_last_call(self):
        if self._is_ending:
            self._is_ending = False
            self._leave(True)

    def _enter(self, folders):
        self._depth += 1
        if self._depth > 1:  # a function that was sent as source calls itself by its name
            return
        if not self._folder:
            folder = self._workers_folder or quietly(current_folder)
            if not (folder and self._has_own_folder) or (
                not self.is_worker and slashed(folder) in self._homes
            ):
                return  # this is the program's own folder, or was until the program removed it
            self._folder = folder
            for name, path in self._links:
                self._placed.link(os.path.join(folder, name), os.path.join(folder, path))
            for name, path in self._symlinks:
                self._placed.point(os.path.join(folder, name), os.path.join(folder, path))
            for name in self._folders:  # later, `find` would take these for their places
                if name.startswith("../"):
                    self._placed.make_folder(os.path.normpath(os.path.join(folder, name)))
            self.watch = self._new_watch()
            if self._may_merge_names:
                from pymw_worker.files.spellings import Spellings

                self.spellings = Spellings(folder)
            self._replacements.install(bool(self._roots or self._outputs))
            if self.is_unix_on_windows:  # or the csv module, for one, would write empty rows
                self._replacements.end_lines_as_unix()
            self._activate()
        for name in folders:
            self._placed.make_folder(os.path.join(self._folder, name))

    def _new_watch(self):
        home, ours = self._workers_surroundings or _surroundings(self._homes[0], False)
        return file_watch.Watch(comparable(self._folder), list(self._homes), home, ours)

    def _fill_home(self):
        """Put files into the task's home. They stay for all calls of a job: it is a temporary folder."""
        home = Home()
        for name, path in self._in_home:
            home.add(os.path.join(self._folder, name), os.path.join(self._home, path))
        for variable, path in _IN_HOME.items():
            os.environ[variable] = os.path.join(os.environ["HOME"], *path.split("/"))

    def _leave(self, has_called):
        self._depth -= 1
        if self._depth or not self._folder:
            return
        del active[:]
        self._replacements.restore()
        if has_called:
            quietly(self._collect_beside)
            quietly(self._report)
        if "pymw_parcels" in sys.modules:  # parcels.py, which has put the call's own files into the folder
            sys.modules["pymw_parcels"].remove()
        self._placed.remove()  # or they would count as output files
        self._folder = ""

    def _beside(self):
        """Return the folders for outputs that really exist beside the task's, as ../results."""
        return [name for name in self._folders if name.startswith("../") and name in self._roots]

    def find_above_outputs(self, given):
        """Return the task's folder for one above a folder for outputs: os.makedirs tests for that first."""
        path = self.is_worker and self._outputs and comparable(given)
        if path and is_absolute(path):
            for root, name in self._roots.items():
                if name.startswith("pymw_parent/") and root.startswith(path + "/"):
                    return self._folder
        return given

    def repeat_beside(self, mkdir, given):
        """Create a folder where compiled code will look for it, after `find` has put it elsewhere."""
        path = comparable(given) or ""
        if is_absolute(path):
            path = file_watch.from_folder(path, slashed(self._folder))
        if below(path, self._beside()):
            quietly(mkdir, given)

    def _collect_beside(self):
        """Move what compiled code has written beside the task's folder to its place."""
        for root in self._beside():
            from pymw_worker import outputs

            inputs = self._placed.states()
            folder = os.path.normpath(os.path.join(self._folder, root))
            for name, path in outputs.left_in(folder).items():
                if inputs.get(os.path.normpath(os.path.join(folder, name))) != state_of(path):
                    place = os.path.join(self._folder, self._roots[root], name)
                    self._placed.make_folder(os.path.dirname(place))
                    outputs.move(path, place)

    def has_places(self):
        """Return whether `find` can return another path than the one that it is given."""
        return bool(self._known)

    def find(self, given):
        """Return the path to use in the place of one that the task has given."""
        path = comparable(given)
        if not path or not self._known or below(path, [slashed(self._folder)]):
            return given
        if not (path.startswith("../") or (self.is_worker and is_absolute(path))):
            return given
        place = self._place_of(path) or self._place_of(self._without_drive(path))
        return place or self._place_of(self.paths and self.paths.beside_folder(path)) or given

    def _without_drive(self, path):
        """Return the program's /data/a.csv after `abspath` or `resolve` has given it a drive; else None."""
        return path[2:] if self.is_unix_on_windows and path[1:3] == ":/" else None

    def _place_of(self, path):
        return path and (self._place_of_input(path) or self._place_of_output(path))

    def note_opening(self, given):
        """Take note that a path has reached a function that `find` serves."""
        if self.paths and comparable(given):
            self.paths.note_opening(comparable(given))

    def _place_of_input(self, path):
        """Return the place of a file or folder that was sent, or of an output beside those; or None."""
        root, rest = path, ""
        while root not in self._roots and "/" in root:
            root, last = root.rsplit("/", 1)
            rest = "/" + last + rest
        if root not in self._roots:
            return None
        if not is_absolute(path) and current_folder() != self._folder:  # it means another file there
            return None
        place = os.path.normpath(os.path.join(self._folder, self._roots[root] + rest))
        if os.path.islink(place):  # a large file; os.path.realpath would read the given path as a link
            return os.path.join(os.path.dirname(place), os.readlink(place))
        name = self._roots[root] + rest
        # The "**" of files=True is only for the current folder.
        listed = [pattern for pattern in self._outputs if pattern.split("/")[0] in _OUTSIDE]
        if os.path.exists(place) or self._is_output(name, listed):
            return place
        return None

    def _place_of_output(self, path):
        """Return the place of one of the program's folders, or of a file that goes back there; or None."""
        name = below(path, self._homes)
        if name and (name in self._known or self._is_output(name, self._outputs)):
            return os.path.normpath(os.path.join(self._folder, name))
        return None

    def is_named_in(self, message):
        """Return whether a text has an absolute path in the program's folder, or of a file that was sent."""
        paths = [home + "/" for home in self._homes] + list(self._roots)
        return bool([path for path in paths if is_absolute(path) and path.strip("/") and path in message])

    def _is_output(self, name, patterns):
        if not patterns or not os.path.isdir(os.path.dirname(os.path.join(self._folder, name))):
            return False
        from pymw_worker import outputs

        return bool(outputs.chosen({name: None}, patterns, {}))

    def report_call(self):
        """Report what may fail one of the several calls of a job."""
        quietly(self.watch.report_call, [short for short, _ in self._links])

    def _report(self):
        changes = self.watch.changes()
        for short, path in self._links:  # the two names of a file change together
            for name in list(changes):
                rest = below(name, [short])
                if rest and posixpath.normpath(path + "/" + rest) in changes:
                    del changes[name]
        more = self.paths.finish(self._folder, list(changes)) if self.paths else []
        if self._room is not None:
            remove_unsendable(self._folder, changes, self._outputs, self._room)
        self.watch.report(changes, [short for short, _ in self._links], more)


def _surroundings(program_folder, is_worker):
    """Return the arguments `user_home` and `ours` of file_watch.Watch."""
    ours = [sys.prefix, sys.exec_prefix, getattr(sys, "base_prefix", sys.prefix)]
    home = None
    if is_worker:  # its layers are beside the slot, or in the client's folder
        slot = slashed(joinable(os.environ[names.SLOT_VARIABLE]))
        ours += [slot.rsplit("/slots/", 1)[0] if "/slots/" in slot else slot, os.environ.get("TMPDIR")]
        ours += [folder for folder in sys.path if not below(program_folder, [comparable(folder) or "/"])]
        home = comparable(os.environ.get("HOME") or os.path.expanduser("~"))
    return home, [comparable(folder) for folder in ours if folder and folder != "/"]


def _telling_of_paths(function):
    """Return a function that reports a value with the task's folder: moved_paths.py needs Python 3."""

    def call(*args, **kwargs):
        value = function(*args, **kwargs)
        try:
            if names.TASK_FOLDER in repr(value):
                file_watch.tell([file_watch.MISMATCH])
        except Exception:  # the value's own code may raise anything
            pass
        return value

    return call
