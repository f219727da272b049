"""Lets a task find files by the paths that its program uses, and shows file_watch.py what it does.

A code bundle has each file once, under its short name (`x.txt` for `a/x.txt`). While the function runs, the
file has the program's relative path, too. A path outside of the task's folder cannot be created on a
volunteer's computer, so Python's functions for files are given the place in the folder instead. For compiled
code, moved_paths.py does that in arguments and variables. It also gives results the program's paths back.

Files from the user's home folder are also at the same place in the task's home, where libraries keep caches.

The master sends this file with the function, so that app versions of any age can run it.
"""

import errno
import os
import posixpath
import sys

from pymw_worker import file_watch, names, text
from pymw_worker.file_watch import below, is_absolute, slashed

__name__ = "pymw_worker.places"  # its name in workers of any age, by which other modules look for it

VERSION = 5  # a worker that has another one uses the file that comes with the function
_MAX_COPIED = 250 * 1000 * 1000  # bytes in the task's home; they count towards its limit of disk space
_MAX_LIST = 1000 * 1000  # bytes of the list of the files that are sent back; the oldest workers allow 1 MiB
_ENTRY = 100  # bytes of a file in that list, besides its name

_OUTSIDE = ("pymw_parent", "pymw_program")  # the names of folders outside of the program's current one

_LISTING = ("listdir", "scandir")
_OPENING = ("open", "_builtin_open", "bltn_open", "_dlopen", "connect")
_OF_OS = _LISTING + ("stat", "chdir", "system")
_OF_OS += tuple("open lstat access mkdir rmdir remove unlink rename replace chmod utime".split())
_OF_OS += ("listxattr", "getxattr", "setxattr")  # for shutil.copy2
# Where these functions are looked up: some modules and classes keep their own references.
_HOLDERS = (
    ("builtins", "", ("open",)),
    ("__builtin__", "", ("open",)),
    ("io", "", ("open",)),
    ("bz2", "", ("_builtin_open",)),
    ("tarfile", "", ("bltn_open",)),
    ("os", "", _OF_OS),
    (os.name, "", _OF_OS),  # after `from os import listdir`, the function's pickle has posix.listdir
    ("pathlib", "_normal_accessor", _OF_OS),  # before Python 3.11
    ("glob", "_StringGlobber", ("scandir", "lstat", "lexists")),  # since Python 3.13
    ("glob", "", ("iglob",)),
    ("ctypes", "", ("_dlopen",)),
    ("sqlite3", "", ("connect",)),
    ("_sqlite3", "", ("connect",)),
    ("ntpath", "", ("exists", "lexists", "isdir", "isfile")),  # on Windows they don't call os.stat
)

# The folders that libraries use if these variables are not set, as on most laptops.
_IN_HOME = {"XDG_CACHE_HOME": ".cache", "XDG_CONFIG_HOME": ".config", "XDG_DATA_HOME": ".local/share"}

_active = []  # the Places of the running task
_loaded = []  # the same, also before and after the call


def is_about_program(message):
    """Return whether an error names a path of the program's computer: other computers lack it, too."""
    message = slashed(message.replace(os.environ.get(names.SLOT_VARIABLE, "\0"), ""))
    return bool([places for places in _loaded if places.is_named_in(message)])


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

    Attributes:
        paths: The moved_paths.Paths; None under Python 2.
    """

    def __init__(self, links, roots, homes, folders, known, outputs, in_home, modules, room, has_outputs):
        if not text.PYTHON_3:
            links, roots, homes, folders, known, outputs, in_home = _read_again(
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
        self._home = self.is_worker and home == os.environ.get("TMPDIR") and home and _joinable(home)
        self._made, self._replaced = [], []
        self._has_own_folder = self.is_worker or bool(known) or has_outputs
        # A worker's process has one folder. Later, the program's code may have changed what tells of it.
        self._workers_folder = self.is_worker and _quietly(_current_folder)
        self._workers_surroundings = self.is_worker and _surroundings(self._homes[0], True)
        self.watch = self.paths = None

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
        if self.paths and type(function).__module__ == "pymw_calls":  # its calls' arguments are still pickles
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
        # The wasi runtime suspends a task only between plain functions.
        return call if (module or sys.platform == "wasi") else _Standing(call, function)

    def folder(self):
        """Return the task's folder; "" if it is the program's own, or if the function has called itself."""
        return self._folder if self._depth == 1 else ""

    def _end_call(self):
        """Leave now, or after the program's exit handlers, which may still write files."""
        program_end = sys.modules.get("pymw_worker.task_process.program_end")  # older workers lack it
        if self._depth == 1 and program_end and program_end.surround(self._activate, self._end_last_call):
            self._is_ending = True
            if self._folder:
                self.watch.is_ending = True
            del _active[:]  # the worker pickles the value meanwhile
        else:
            self._leave(True)

    def _activate(self):
        if self._folder:
            _active[:] = [self]

    def _end_last_call(self):
        if self._is_ending:
            self._is_ending = False
            self._leave(True)

    def _enter(self, folders):
        self._depth += 1
        if self._depth > 1:  # a function that was sent as source calls itself by its name
            return
        if not self._folder:
            folder = self._workers_folder or _quietly(_current_folder)
            if not (folder and self._has_own_folder) or (
                not self.is_worker and slashed(folder) in self._homes
            ):
                return  # this is the program's own folder, or was until the program removed it
            self._folder = folder
            for name, path in self._links:
                self._link(os.path.join(folder, name), os.path.join(folder, path))
            for name in self._folders:  # later, `find` would take these for their places
                if name.startswith("../"):
                    self._make_folder(os.path.normpath(os.path.join(folder, name)))
            self.watch = self._new_watch()
            self._replace_functions()
            self._activate()
        for name in folders:
            self._make_folder(os.path.join(self._folder, name))

    def _new_watch(self):
        home, ours = self._workers_surroundings or _surroundings(self._homes[0], False)
        return file_watch.Watch(_text(self._folder), list(self._homes), home, ours)

    def _fill_home(self):
        """Put files into the task's home. They stay for all calls of a job: it is a temporary folder."""
        home = _Home()
        for name, path in self._in_home:
            home.add(os.path.join(self._folder, name), os.path.join(self._home, path))
        for variable, path in _IN_HOME.items():
            os.environ[variable] = os.path.join(os.environ["HOME"], *path.split("/"))

    def _leave(self, has_called):
        self._depth -= 1
        if self._depth or not self._folder:
            return
        del _active[:]
        for holder, name, before, ours in self._replaced:
            if getattr(holder, name) == ours:
                setattr(holder, name, before)
        if has_called:
            _quietly(self._collect_beside)
            _quietly(self._report)
        if "pymw_parcels" in sys.modules:  # parcels.py, which has put the call's own files into the folder
            sys.modules["pymw_parcels"].remove()
        current = _quietly(_current_folder)
        for path, state in self._made[::-1]:  # or they would count as output files
            if state is None:
                if os.path.normpath(path) != current:  # an initializer may have gone there for all calls
                    _quietly(os.rmdir, path)
            elif _quietly(_state, path) == state:
                _quietly(os.remove, path)
        self._folder = ""
        self._made, self._replaced = [], []

    def _make_folder(self, path):
        if not os.path.lexists(path):
            self._make_folder(os.path.dirname(path))
            _quietly(os.mkdir, path)  # Windows cannot have every name
            self._made.append((path, None))

    def _link(self, source, target):
        """Give a file, or those of a folder, a second path."""
        if os.path.isdir(source):
            for name in os.listdir(source):
                self._link(os.path.join(source, name), os.path.join(target, name))
        elif os.path.exists(source):
            if not os.path.lexists(target):
                self._make_folder(os.path.dirname(target))
                _quietly(_second_name, source, target)
            elif not self.is_worker:  # there, it is from before the task's last checkpoint
                return
            self._made.append((target, _state(source)))

    def _beside(self):
        """Return the folders for outputs that really exist beside the task's, as ../results."""
        return [name for name in self._folders if name.startswith("../") and name in self._roots]

    def find_above_outputs(self, given):
        """Return the task's folder for one above a folder for outputs: os.makedirs tests for that first."""
        path = self.is_worker and self._outputs and _text(given)
        if path and is_absolute(path):
            for root, name in self._roots.items():
                if name.startswith("pymw_parent/") and root.startswith(path + "/"):
                    return self._folder
        return given

    def repeat_beside(self, mkdir, given):
        """Create a folder where compiled code will look for it, after `find` has put it elsewhere."""
        path = _text(given) or ""
        if is_absolute(path):
            path = file_watch.from_folder(path, slashed(self._folder))
        if below(path, self._beside()):
            _quietly(mkdir, given)

    def _collect_beside(self):
        """Move what compiled code has written beside the task's folder to its place."""
        for root in self._beside():
            from pymw_worker import outputs

            inputs = dict([(os.path.normpath(path), state) for path, state in self._made])
            folder = os.path.normpath(os.path.join(self._folder, root))
            for name, path in outputs.left_in(folder).items():
                if inputs.get(os.path.normpath(os.path.join(folder, name))) != _state(path):
                    place = os.path.join(self._folder, self._roots[root], name)
                    self._make_folder(os.path.dirname(place))
                    outputs.move(path, place)

    def _replace_functions(self):
        for module, inside, functions in _HOLDERS:
            holder = sys.modules.get(module)
            if inside:
                holder = getattr(holder, inside, None)
            for name in functions:
                before = getattr(holder, name, None)
                if before is not None and not isinstance(before, _Redirected):
                    self._replace(holder, name, _Redirected(before, module, name))
        path_class = getattr(sys.modules.get("pathlib"), "Path", None)
        if path_class:
            for name, prefix in (("glob", ""), ("rglob", "**/")):
                self._replace(path_class, name, _globbing(getattr(path_class, name), prefix))
        if (self._roots or self._outputs) and sys.platform != "wasi":
            import subprocess

            self._replace(subprocess.Popen, "__init__", _starting(subprocess.Popen.__init__))

    def _replace(self, holder, name, ours):
        # As it is stored: getattr would take a function out of its staticmethod.
        self._replaced.append((holder, name, vars(holder).get(name) or getattr(holder, name), ours))
        setattr(holder, name, ours)

    def has_places(self):
        """Return whether `find` can return another path than the one that it is given."""
        return bool(self._known)

    def find(self, given):
        """Return the path to use in the place of one that the task has given."""
        path = _text(given)
        if not path or not self._known or below(path, [slashed(self._folder)]):
            return given
        if not (path.startswith("../") or (self.is_worker and is_absolute(path))):
            return given
        return self._place_of(path) or self._place_of(self.paths and self.paths.beside_folder(path)) or given

    def _place_of(self, path):
        return path and (self._place_of_input(path) or self._place_of_output(path))

    def note_opening(self, given):
        """Take note that a path has reached a function that `find` serves."""
        if self.paths and _text(given):
            self.paths.note_opening(_text(given))

    def _place_of_input(self, path):
        """Return the place of a file or folder that was sent, or of an output beside those; or None."""
        root, rest = path, ""
        while root not in self._roots and "/" in root:
            root, last = root.rsplit("/", 1)
            rest = "/" + last + rest
        if root not in self._roots:
            return None
        if not is_absolute(path) and _current_folder() != self._folder:  # it means another file there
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

    def _report(self):
        changes = self.watch.changes()
        for short, path in self._links:  # the two names of a file change together
            for name in list(changes):
                rest = below(name, [short])
                if rest and posixpath.normpath(path + "/" + rest) in changes:
                    del changes[name]
        more = self.paths.finish(self._folder, list(changes)) if self.paths else []
        if self._room is not None:
            self._remove_unsendable(changes)
        self.watch.report(changes, [short for short, _ in self._links], self.is_worker, more)

    def _remove_unsendable(self, changes):
        """Remove the outputs that would fail the task: too large or too many, or with unusable names."""
        from pymw_worker import outputs

        paths = dict([(name, os.path.join(self._folder, name)) for name in changes])
        paths = outputs.chosen(paths, self._outputs, {})
        sized = [(os.path.getsize(path), name) for name, path in paths.items() if os.path.isfile(path)]
        room, list_room, folded = self._room, _MAX_LIST, set()
        for size, name in sorted(sized):
            entry = _ENTRY + len(text.to_bytes(name))
            is_usable = _can_be_sent(name, paths[name]) and name.lower() not in folded
            if is_usable and size <= room and entry <= list_room:
                room, list_room = room - size, list_room - entry
                folded.add(name.lower())
            else:
                os.remove(paths[name])
                changes[name] = file_watch.UNSENT, size


class _Home(object):
    """Fills the task's home with copies as far as it can: nltk refuses links that lead out of its folder."""

    def __init__(self):
        self._room = _MAX_COPIED
        self._copies = {}  # their paths, by the identity of the original

    def add(self, source, target):
        """Give a file, or those of a folder, their place in the home."""
        if os.path.isdir(source):
            for name in sorted(os.listdir(source)):
                self.add(os.path.join(source, name), os.path.join(target, name))
        elif os.path.exists(source):
            _quietly(os.makedirs, os.path.dirname(target))
            _quietly(self._add_file, source, target)

    def _add_file(self, source, target):
        import shutil

        status = os.stat(source)
        identity = status.st_ino or source  # Python 2 has no such numbers on Windows
        if _quietly(os.path.getsize, target) == status.st_size:  # from an earlier process of this task
            return
        _quietly(os.remove, target)  # a crash may have left a part of it
        if identity in self._copies:  # the user's home has a link here
            try:
                os.symlink(self._copies[identity], target)
            except (EnvironmentError, AttributeError):
                _second_name(self._copies[identity], target)
        elif status.st_size <= self._room:
            shutil.copy2(source, target)
            self._room -= status.st_size
            self._copies[identity] = target
        else:
            _second_name(source, target)


class _Standing(object):
    """Stands for a function whose globals older workers put into __main__, for multiprocessing."""

    def __init__(self, call, function):
        self._call, self.__name__ = call, call.__name__
        self.__globals__ = getattr(function, "__globals__", {})

    def __call__(*args, **kwargs):  # the function may have an argument `self`
        return args[0]._call(*args[1:], **kwargs)


class _Redirected(object):
    """One of Python's functions for files. Like those, it does not become a method of a class."""

    def __init__(self, function, module, name):
        self.original, self._module, self._name = function, module, name

    def __call__(self, *args, **kwargs):
        if not _active or kwargs.get("dir_fd") is not None:
            return self.original(*args, **kwargs)
        if self._module == os.name and sys._getframe(1).f_code.co_filename.startswith("<frozen"):
            return self.original(*args, **kwargs)  # the import system looks for modules, and not for data
        places = _active[0]
        if self._name in ("iglob", "system"):
            return self._with_text(places, args, kwargs)
        given = args
        if args:
            args = self._redirect(places, args)
        try:
            result = self.original(*args, **kwargs)
        except EnvironmentError:
            self._show(places.watch, args, kwargs, sys.exc_info()[1].errno or 0)
            raise
        # Some functions answer False instead of raising an error.
        self._show(places.watch, args, kwargs, errno.ENOENT if result is False else None)
        if self._name == "mkdir" and given:
            places.repeat_beside(self.original, given[0])
        if self._name == "scandir" and given and given[0] is not args[0]:
            return _Entries(result, given[0])
        return result

    def _redirect(self, places, args):
        """Return a call's arguments with the paths at which the task has these files."""
        if self._name in _OPENING:
            places.note_opening(args[0])
        path = places.find(args[0])
        if self._name in ("rename", "replace") and len(args) > 1:
            return (path, places.find(args[1])) + args[2:]
        if self._name in ("stat", "exists"):
            path = places.find_above_outputs(path)
        return (path,) + args[1:]

    def _show(self, watch, args, kwargs, error):
        """Tell the Watch of a call that has ended."""
        paths = list(args[:1]) + [kwargs[key] for key in ("file", "path", "database") if key in kwargs]
        path = _text((paths + [None])[0] or (self._name in _LISTING and "."))
        if path and self._name in ("rename", "replace") and args[1:] and _text(args[1]):
            watch.use("open", path, "r", error)
            if error is None:
                watch.use("open", _text(args[1]), "w", None)
        elif path:
            mode = (args[1:] or (kwargs.get("mode", kwargs.get("flags", "r")),))[0]
            watch.use(self._name, path, mode, error)

    def _with_text(self, places, args, kwargs):
        """Call a function that takes a pattern, or a line for the shell."""
        if self._name == "system":
            _show_command(places, args[:1])
        elif _text((args + (None,))[0]):
            pattern = _text(args[0])
            if not kwargs.get("recursive"):
                pattern = pattern.replace("**", "*")
            _show_pattern(places, posixpath.join(_text(kwargs.get("root_dir")) or "", pattern))
        return self.original(*args, **kwargs)

    def __getattr__(self, name):
        return getattr(self.original, name)

    def __eq__(self, other):  # shutil looks for os.stat in os.supports_follow_symlinks
        return other is self or other is self.original

    def __hash__(self):
        return hash(self.original)

    def __reduce__(self):
        return eval, ("__import__(%r).%s" % (self._module, self._name),)


class _Entries(object):
    """What os.scandir finds in a folder's place, under the folder's path. pathlib uses these since 3.13."""

    def __init__(self, entries, folder):
        self._entries, self._folder = entries, folder

    def __iter__(self):
        return self

    __enter__ = __iter__

    def __next__(self):
        return _Entry(self._entries.__next__(), self._folder)

    def close(self, *error):
        self._entries.close()

    __exit__ = close


class _Entry(object):
    """An os.DirEntry with another path."""

    def __init__(self, entry, folder):
        self._entry, self.path = entry, os.path.join(folder, entry.name)

    def __fspath__(self):
        return self.path

    def __getattr__(self, name):
        return getattr(self._entry, name)


def _surroundings(program_folder, is_worker):
    """Return the arguments `user_home` and `ours` of file_watch.Watch."""
    ours = [sys.prefix, sys.exec_prefix, getattr(sys, "base_prefix", sys.prefix)]
    home = None
    if is_worker:  # its layers are beside the slot, or in the client's folder
        slot = slashed(_joinable(os.environ[names.SLOT_VARIABLE]))
        ours += [slot.rsplit("/slots/", 1)[0] if "/slots/" in slot else slot, os.environ.get("TMPDIR")]
        ours += [folder for folder in sys.path if not below(program_folder, [_text(folder) or "/"])]
        home = _text(os.environ.get("HOME") or os.path.expanduser("~"))
    return home, [_text(folder) for folder in ours if folder and folder != "/"]


def _telling_of_paths(function):
    """Return a function that reports a value with the task's folder: moved_paths.py needs Python 3."""

    def call(*args, **kwargs):
        value = function(*args, **kwargs)
        try:
            if names.TASK_FOLDER in repr(value):
                sys.stderr.write(file_watch.MISMATCH)
        except Exception:  # the value's own code may raise anything
            pass
        return value

    return call


def _starting(initialize):
    """Return a Popen.__init__ that gives programs the places of files, too."""

    def start(self, args, *more, **options):
        if _active and isinstance(args, (list, tuple)):
            for word in args:
                if _active[0].find(word) is not word:
                    _active[0].note_opening(word)
            args = [_active[0].find(word) for word in args]
        if _active and not options.get("cwd"):
            _show_command(_active[0], args if isinstance(args, (list, tuple)) else [args])
        initialize(self, args, *more, **options)

    return start


def _globbing(search, prefix):
    """Return a method of pathlib.Path that also shows its pattern to the Watch."""

    def glob(self, pattern, *more, **options):
        if _active and _text(pattern):
            folder = file_watch.escaped(_text(self))
            _show_pattern(_active[0], posixpath.join(folder, prefix + _text(pattern)))
        return search(self, pattern, *more, **options)

    return glob


def _show_pattern(places, pattern):
    folder, rest = pattern, ""
    while file_watch.escaped(folder) != folder:
        folder, last = posixpath.split(folder)
        rest = "/" + last + rest
    places.watch.glob(posixpath.normpath(_text(places.find(folder or ".")) + rest))


def _show_command(places, words):
    for word in words:
        if isinstance(word, str) and ">" in word:
            for path, mode in places.watch.redirections(word):
                places.watch.use("open", _text(path), mode, None)


def _can_be_sent(name, path):
    from pymw_worker import errors, outputs

    try:
        outputs.check({text.to_text(name): path})
    except errors.FormatError:
        return False
    return os.access(path, os.R_OK)


def _text(path):
    """Return a path in the form that Places compares; None for descriptors and bytes."""
    if hasattr(path, "__fspath__"):
        path = path.__fspath__()
    if not isinstance(path, (str, text.TEXT)) or not path:
        return None
    return posixpath.normpath(slashed(_joinable(path)))


def _joinable(path):
    """Return a path in the one form that Python 2 can join with all others; older workers lack paths.py."""
    if text.PYTHON_3:
        return path
    if os.name != "nt":
        return text.to_bytes(path)
    if isinstance(path, text.BYTES):
        return path.decode("mbcs")
    return path


def _current_folder():
    return _joinable(os.getcwd())


def _read_again(value):
    """Return the paths that Python 3's ascii() has written; Python 2 reads these literals as bytes."""
    if isinstance(value, str):
        return _joinable(value.decode("raw_unicode_escape"))
    if isinstance(value, dict):
        return dict(_read_again(value.items()))
    return [_read_again(part) for part in value]


def _state(path):
    status = os.stat(path)
    return status.st_size, int(status.st_mtime * 1000)


def _second_name(source, target):
    try:
        if os.path.islink(source):  # a large file
            os.symlink(os.readlink(source), target)
        else:
            os.link(source, target)
    except (EnvironmentError, AttributeError):  # a file system or a sandbox without links
        import shutil

        shutil.copy2(source, target)


def _quietly(function, *args):
    """Return function(*args), or None if it fails: the task itself notices what it lacks."""
    try:
        return function(*args)
    except (EnvironmentError, ValueError):
        return None
