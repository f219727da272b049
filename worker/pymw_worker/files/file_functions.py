"""Replaces Python's functions for files while a task runs.

Ours ask redirection.py where the task has a file, call the original, and show file_watch.py what happened.
"""

import errno
import os
import posixpath
import sys

from pymw_worker.files import file_watch, withheld
from pymw_worker.files.path_strings import comparable, in_type_of
from pymw_worker.system import interpreters, shell_pythons

_LISTING = ("listdir", "scandir")
_OPENING = ("open", "_builtin_open", "bltn_open", "_dlopen", "connect")
_OPENING_TEXT = (("builtins", "open"), ("io", "open"))  # those with the parameter `newline`
_NEWLINE = 5  # its position
_ONLY_NEW_TEXT = [set(letters) for letters in ("w", "w+", "x", "x+", "a")]  # modes that read nothing older
_OLD_AND_NEW_TEXT = [set(letters) for letters in ("r+", "a+")]
_OF_OS = _LISTING + ("stat", "chdir", "system")
_OF_OS += tuple("open lstat access mkdir rmdir remove unlink rename replace chmod utime".split())
_OF_OS += ("listxattr", "getxattr", "setxattr")  # for shutil.copy2
# In newer Pythons, shutil.rmtree notes these as its next steps, and fails if they change meanwhile.
_KNOWN_TO_RMTREE = sys.version_info >= (3, 12) and ("lstat", "rmdir") or ()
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
    # Since Python 3.13. From 3.14 on, its `scandir` is another function, which calls that of os.
    ("glob", "_StringGlobber", sys.version_info < (3, 14) and ("scandir", "lstat") or ("lexists",)),
    ("glob", "", ("iglob",)),
    ("ctypes", "", ("_dlopen",)),
    ("sqlite3", "", ("connect",)),
    ("_sqlite3", "", ("connect",)),
    ("ntpath", "", ("exists", "lexists", "isdir", "isfile")),  # on Windows they don't call os.stat
)

active = []  # the redirection.Places of the running task; without one, our functions only call the originals


class Replacements(object):
    """The functions that have been replaced for one task."""

    def __init__(self):
        self._replaced = []

    def install(self, with_programs):
        """Replace the functions of all imported modules; with `with_programs`, also that for subprocesses."""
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
        if os.path.isdir(withheld.FOLDER):
            import pkgutil

            get_data = getattr(pkgutil, "get_data", None)  # since Python 2.6
            if get_data:
                self._replace(pkgutil, "get_data", _getting_data(get_data))
        if with_programs and sys.platform != "wasi":
            import subprocess

            self._replace(subprocess.Popen, "__init__", _starting(subprocess.Popen.__init__))

    def end_lines_as_unix(self):
        """Let text that is not written through `open`, as by gzip and pandas, agree with our `open`."""
        self._replace(os, "linesep", "\n")
        if sys.version_info >= (3, 7):  # before, a stream cannot change its line ends
            ours = _with_unix_writing(sys.modules["io"].TextIOWrapper)
            for module in ("io", "_io"):  # a function's pickle has _io.TextIOWrapper
                self._replace(sys.modules[module], "TextIOWrapper", ours)

    def _replace(self, holder, name, ours):
        # As it is stored: getattr would take a function out of its staticmethod.
        self._replaced.append((holder, name, vars(holder).get(name) or getattr(holder, name), ours))
        setattr(holder, name, ours)

    def restore(self):
        """Put the originals back, except where the task has replaced ours, or a thread may rely on them."""
        threading = sys.modules.get("threading")
        kept = _KNOWN_TO_RMTREE if threading and len(threading.enumerate()) > 1 else ()
        for holder, name, before, ours in self._replaced:
            if getattr(holder, name) == ours and not (holder is os and name in kept):
                setattr(holder, name, before)
        self._replaced = []


class _Redirected(object):
    """One of Python's functions for files. Like those, it does not become a method of a class."""

    def __init__(self, function, module, name):
        self.original, self._module, self._name = function, module, name

    def __call__(self, *args, **kwargs):
        if not active or kwargs.get("dir_fd") is not None:
            return self.original(*args, **kwargs)
        if self._module == os.name and sys._getframe(1).f_code.co_filename.startswith("<frozen"):
            return self.original(*args, **kwargs)  # the import system looks for modules, and not for data
        places = active[0]
        if self._name in ("iglob", "system"):
            return self._with_text(places, args, kwargs)
        text_mode = self._text_mode(places, args, kwargs)
        if text_mode in _ONLY_NEW_TEXT:
            args, kwargs = _with_unix_line_ends(args, kwargs)
        given = args
        if args:
            args = self._redirect(places, args)
        if places.spellings is not None:
            places.spellings.check(self._name, args, kwargs)
        if places.is_unix_on_windows and self._name == "open" and self._module in ("os", os.name):
            args, kwargs = _in_binary_mode(args, kwargs)
        try:
            result = self.original(*args, **kwargs)
        except EnvironmentError:
            self._show(places.watch, args, kwargs, sys.exc_info()[1].errno or 0)
            raise
        # Some functions answer False instead of raising an error.
        self._show(places.watch, args, kwargs, errno.ENOENT if result is False else None)
        if text_mode in _OLD_AND_NEW_TEXT:
            return _wrapped_again(result)
        if given:
            return self._as_if_given(places, result, given[0], args[0])
        return result

    def _text_mode(self, places, args, kwargs):
        """Return the mode of a call that opens a text file whose line ends we choose; otherwise None."""
        if places.is_unix_on_windows and (self._module, self._name) in _OPENING_TEXT:
            return _mode_without_newline(args, kwargs)
        return None

    def _as_if_given(self, places, result, given, used):
        """Hide from the task that its call has used another path than it has given; return the result."""
        if self._name == "mkdir":
            places.repeat_beside(self.original, given)
        if self._name == "scandir" and given is not used:
            return _Entries(result, given)
        return result

    def _redirect(self, places, args):
        """Return a call's arguments with the paths at which the task has these files."""
        if self._name in _OPENING:
            places.note_opening(args[0])
        path = in_type_of(args[0], places.find(args[0]))
        if self._name in ("rename", "replace") and len(args) > 1:
            return (path, places.find(args[1])) + args[2:]
        if self._name in ("stat", "exists"):
            path = places.find_above_outputs(path)
        return (path,) + args[1:]

    def _show(self, watch, args, kwargs, error):
        """Tell the Watch of a call that has ended."""
        paths = list(args[:1]) + [kwargs[key] for key in ("file", "path", "database") if key in kwargs]
        path = comparable((paths + [None])[0] or (self._name in _LISTING and "."))
        if path and self._name in ("rename", "replace") and args[1:] and comparable(args[1]):
            watch.use("open", path, "r", error)
            if error is None:
                watch.use("open", comparable(args[1]), "w", None)
        elif path:
            mode = (args[1:] or (kwargs.get("mode", kwargs.get("flags", "r")),))[0]
            watch.use(self._name, path, mode, error)

    def _with_text(self, places, args, kwargs):
        """Call a function that takes a pattern, or a line for the shell."""
        if self._name == "system":
            _show_command(places, args[:1])
            args = tuple([shell_pythons.prepared_line(line)[0] for line in args])
        elif comparable((args + (None,))[0]):
            pattern = comparable(args[0])
            if not kwargs.get("recursive"):
                pattern = pattern.replace("**", "*")
            _show_pattern(places, posixpath.join(comparable(kwargs.get("root_dir")) or "", pattern))
        return self.original(*args, **kwargs)

    def __getattr__(self, name):
        return getattr(self.original, name)

    def __eq__(self, other):  # shutil looks for os.stat in os.supports_follow_symlinks
        return other is self or other is self.original

    def __hash__(self):
        return hash(self.original)

    def __reduce__(self):
        return eval, ("__import__(%r).%s" % (self._module, self._name),)


def _mode_without_newline(args, kwargs):
    """Return the letters of the mode of `open`, except "t"; None if the call chooses its line ends."""
    mode = (args[1:] or (kwargs.get("mode", "r"),))[0]
    newline = (args[_NEWLINE:] or (kwargs.get("newline"),))[0]
    return set(mode) - set("t") if newline is None and isinstance(mode, str) else None


def _with_unix_line_ends(args, kwargs):
    """Return the arguments of `open` with newline="\\n"."""
    if len(args) > _NEWLINE:
        return args[:_NEWLINE] + ("\n",) + args[_NEWLINE + 1 :], kwargs
    return args, dict(kwargs, newline="\n")


def _in_binary_mode(args, kwargs):
    """Return the arguments of os.open with O_BINARY, unless they ask for text.

    Without it, os.write adds carriage returns on Windows, and os.read stops at the byte 26.
    """
    flags = (args[1:] or (kwargs.get("flags"),))[0]
    if not isinstance(flags, int) or flags & os.O_TEXT:
        return args, kwargs
    if args[1:]:
        return (args[0], flags | os.O_BINARY) + args[2:], kwargs
    return args, dict(kwargs, flags=flags | os.O_BINARY)


def _wrapped_again(stream):
    """Return an open text file as an instance of the present io.TextIOWrapper: `open` uses the original."""
    encoding, errors, line_buffering, mode = (
        stream.encoding,
        stream.errors,
        stream.line_buffering,
        stream.mode,
    )
    again = sys.modules["io"].TextIOWrapper(stream.detach(), encoding, errors, None, line_buffering)
    again.mode = mode
    return again


def _with_unix_writing(original):
    """Return a TextIOWrapper that by default writes "\\n", and still reads all kinds of line ends."""

    import abc  # novm: only for Python 3

    class Alias(abc.ABCMeta):
        def __instancecheck__(cls, instance):  # libraries ask that of sys.stdout, and of what `open` returns
            return isinstance(instance, original) if cls is TextIOWrapper else cls in type(instance).__mro__

    class TextIOWrapper(Alias("Base", (original,), {})):
        _switches = False  # no `newline` translates in only one direction, so `write` changes it

        def __init__(self, buffer, encoding=None, errors=None, newline=None, *more, **options):
            if newline is None and active and not buffer.readable():
                newline = "\n"
            original.__init__(self, buffer, encoding, errors, newline, *more, **options)
            self._switches = newline is None and bool(active)

        def reconfigure(self, **changes):
            original.reconfigure(self, **changes)
            if "newline" in changes:
                self._switches = changes["newline"] is None

        def write(self, text):
            if not (self._switches and isinstance(text, str) and "\n" in text):
                return original.write(self, text)
            original.write(self, "")  # drops what has been read ahead, as every write does
            original.reconfigure(self, newline="\n")
            try:
                return original.write(self, text)
            finally:
                original.reconfigure(self, newline=None)

    return TextIOWrapper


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


def _starting(initialize):
    """Return a Popen.__init__ that gives programs the places of files, too."""

    def start(self, args, *more, **options):
        if active and isinstance(args, (list, tuple)):
            for word in args:
                if active[0].find(word) is not word:
                    active[0].note_opening(word)
            args = [active[0].find(word) for word in args]
        if active and not options.get("cwd"):
            _show_command(active[0], args if isinstance(args, (list, tuple)) else [args])
        surroundings = options.get("cwd"), options.get("env")
        if active and not more and options.get("shell") and isinstance(args, str):
            args, options["env"] = shell_pythons.prepared_line(args, *surroundings)
        words = _words_of(args) if active and not more and not options.get("shell") else []
        if not words or options.get("executable"):
            return initialize(self, args, *more, **options)
        runnable = interpreters.runnable(words, *surroundings)
        runnable, options["env"] = shell_pythons.prepared(runnable, *surroundings)
        try:
            return initialize(self, args if runnable is words else runnable, **options)
        except OSError:
            error = sys.exc_info()[1]
            obstacle = interpreters.obstacle(words[0], *surroundings)
            if obstacle:
                error.strerror = "%s (%s)" % (error.strerror, obstacle)
                error.args = error.errno, error.strerror  # these are pickled
            raise error

    return start


def _words_of(args):
    """Return the words of what Popen takes without a shell; [] for an iterator, which must stay unread."""
    if isinstance(args, (list, tuple)):
        return list(args)
    return [args] if comparable(args) else []


def _globbing(search, prefix):
    """Return a method of pathlib.Path that also shows its pattern to the Watch."""

    def glob(self, pattern, *more, **options):
        if active and comparable(pattern):
            folder = file_watch.escaped(comparable(self))
            _show_pattern(active[0], posixpath.join(folder, prefix + comparable(pattern)))
        return search(self, pattern, *more, **options)

    return glob


def _getting_data(original):
    """Return a pkgutil.get_data that shows a missing file to the Watch: loaders don't call our `open`."""

    def get_data(package, resource):
        try:
            return original(package, resource)
        except EnvironmentError:
            error = sys.exc_info()[1]
            if active and comparable(error.filename):
                active[0].watch.use("open", comparable(error.filename), "r", error.errno)
            raise

    get_data.__module__, get_data.__qualname__ = "pkgutil", "get_data"  # for pickle
    return get_data


def _show_pattern(places, pattern):
    folder, rest = pattern, ""
    while file_watch.escaped(folder) != folder:
        folder, last = posixpath.split(folder)
        rest = "/" + last + rest
    places.watch.glob(posixpath.normpath(comparable(places.find(folder or ".")) + rest))


def _show_command(places, words):
    for word in words:
        if isinstance(word, str) and ">" in word:
            for path, mode in places.watch.redirections(word):
                places.watch.use("open", comparable(path), mode, None)
