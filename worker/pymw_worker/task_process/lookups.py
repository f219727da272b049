"""Notes each module, package and program that the task looks for in vain (missing_list.py has the format).

    table.to_parquet("out.parquet")     # pandas catches the ImportError, and raises its own
    if not shutil.which("mafft"):       # no exception at all
        return None

The exception often does not tell what was missing, so the lookups themselves are watched. None of them gets
another result. Under Python 2, whose finders cannot come last, the master has only the exception's text.
"""

import os
import sys

from pymw_worker import names
from pymw_worker.formats import missing_list

_MAX_NOTED = 1000  # in one process
# Python's own modules try these: those of other systems, and Jython's.
_OF_PYTHON = frozenset(getattr(sys, "stdlib_module_names", ())) | frozenset(["org"])
# They stand between a task and its functions for files. The last is their name in stored bundles of PyMW 1.x.
_REDIRECTING = ("pymw_worker.files.redirection", "pymw_worker.files.file_functions", "pymw_worker.places")
_STARTERS = ("asyncio", "os", "subprocess")  # they start programs for their callers
_IMPORT_SYSTEM = "<frozen importlib._bootstrap"
# The exit statuses of a program that lacks a library: on Unix, and for a DLL or one of its functions.
_NOT_LOADED = (127, 0xC0000135, 0xC0000139)

_files = []  # the path of the list
_noted = []  # pairs of kind and name
_comparisons = []  # with the program's environment, on a shared disk
_probed = []  # the modules that the worker itself is looking for
_asking = set()  # our finders that wait for the answer of later ones, each with the module's name


def begin():
    """Watch the lookups of this process from now on, if it is one of a task."""
    slot = os.environ.get(names.SLOT_VARIABLE)
    if _files or not slot or sys.version_info < (3, 4) or sys.platform == "wasi":
        return
    _files[:] = [os.path.join(slot, names.LACKS)]
    sys.meta_path.insert(0, _FirstFinder())
    sys.meta_path.append(_LastFinder())
    for name, watch in _WATCHED.items():
        if name in sys.modules:
            watch(sys.modules[name])
    _watch_system()


def compare_with(description):
    """Note from now on where this process uses other tools and variables than a program's Description has."""
    from pymw_worker.task_process.other_environment import Comparison

    begin()
    if _files:
        _comparisons[:] = [Comparison(description, _note)]
        _comparisons[0].watch_variables()


def probe(find, name, *arguments):
    """Return find(name, *arguments), for the worker's own search for a module, which is not the task's."""
    _probed.append(name)
    try:
        return find(name, *arguments)
    finally:
        _probed.remove(name)


def count():
    """Return how many lookups this process has noted. Bundles call this function and the next."""
    return len(_noted)


def take_missing_module(earlier):
    """Return the last module that was missing after this many lookups; "" if none was.

    If there is one, these lookups leave the list, or the process's other calls would seem to lack it too.
    """
    later = _noted[earlier:]
    modules = [name for kind, name in later if kind in (missing_list.MODULE, missing_list.TRIED_MODULE)]
    if not modules:
        return ""
    try:
        missing_list.remove_from(_files[0], *later[0])
    except EnvironmentError:
        return ""
    del _noted[earlier:]
    return modules[-1]


def note_unstarted_command():
    """Note that the program of a pymw.command has not started."""
    if _files:
        _note(missing_list.UNSTARTED, "command")


def _note(kind, name):
    if (kind, name) in _noted or len(_noted) >= _MAX_NOTED or not missing_list.is_valid(kind, name):
        return
    _noted.append((kind, name))
    try:
        missing_list.append(_files[0], kind, name)
    except EnvironmentError:  # the list is only a help, and must not fail the task
        pass


def _note_found(kind, name):
    """Note a successful lookup, unless a library has made it: these ask for much that changes no result."""
    frame = sys._getframe(1)
    while frame is not None and frame.f_globals.get("__name__") in (__name__,) + tuple(_WATCHED):
        frame = frame.f_back
    variables = frame.f_globals if frame else {}
    package = str(variables.get("__name__")).split(".")[0]
    is_installed = "-packages" in str(variables.get("__file__"))
    if not (is_installed or package in _OF_PYTHON or package.startswith("pymw_")):
        _note(kind, str(name))


def _note_started(program):
    """Note a program that the task has started, unless Python has, or a library while it was imported."""
    callers = []
    frame = sys._getframe(1)
    while frame is not None:
        module = str(frame.f_globals.get("__name__"))
        package = module.partition(".")[0]
        if module != __name__ and module not in _REDIRECTING and package not in _STARTERS:
            callers.append((package, frame.f_code.co_filename))
        frame = frame.f_back
    package, file = (callers + [("", "")])[0]
    is_importing = any([each.startswith(_IMPORT_SYSTEM) for _, each in callers])
    if package in _OF_PYTHON or package.startswith("pymw_") or (is_importing and "-packages" in file):
        return
    if os.path.isabs(program) and not program.startswith(os.environ.get(names.SLOT_VARIABLE, "\0")):
        program = os.path.basename(program)
    _note(missing_list.FOUND_PROGRAM, program)


def _note_commands(programs, variables):
    """Note the programs that another one starts, such as a shell. Its complaint may be lost."""
    for program in programs:
        if "/" in program:
            continue
        if _is_in_path(program, variables):
            _note_started(program)
        else:
            _note(missing_list.PROGRAM, program)


def _compare_command(args, is_for_shell, variables, directory):
    """On a shared disk, compare what a command uses with the program's. The arguments are those of Popen."""
    for comparison in _comparisons:
        given = args if isinstance(args, (list, tuple)) else [args]
        words = [_as_text(word) for word in given]
        comparison.check_command(["/bin/sh", "-c"] + words if is_for_shell else words, variables, directory)


def _note_exit(status, command):
    """Note a program that the system's loader has ended. Popen raises no exception for that."""
    if status not in _NOT_LOADED:
        return
    programs = [_first_word(command)]
    if isinstance(command, (str, bytes)):  # novm
        # A shell has the same status for an unknown command, so only the task's own files count.
        words = missing_list.commands_in(programs[0].replace(os.sep, "/"))
        programs = [word for word in words if os.access(word, os.X_OK)]
    for program in programs:
        _note(missing_list.UNLOADED, os.path.basename(program))


def _found_after(finder, name, path, target):
    """Return the spec of a module from the finders after this one; None if they have none."""
    finders = list(sys.meta_path)
    if finder not in finders or (finder, name) in _asking:  # a later one may ask all the others in turn
        return None
    _asking.add((finder, name))
    try:
        for later in finders[finders.index(finder) + 1 :]:
            if hasattr(later, "find_spec"):
                spec = later.find_spec(name, path, target)
                if spec is not None:
                    return spec
        return None
    finally:
        _asking.discard((finder, name))


class _LastFinder(object):
    """A finder on sys.meta_path that is asked only for modules which Python's own finders lack."""

    def find_spec(self, name, path=None, target=None):
        """Note a module, unless a finder has it that a library has appended since, as six does."""
        spec = _found_after(self, name, path, target)
        if spec is None and name not in _probed and name.split(".")[0] not in _OF_PYTHON:
            kind = missing_list.TRIED_MODULE if _is_importing_library() else missing_list.MODULE
            _note(kind, name)
            _note(kind, _whole_name(name, sys._getframe(1)))
        return spec

    def find_distributions(self, context=None):
        """Note a package that importlib.metadata lacks. It runs this generator after the other finders."""
        name = getattr(context, "name", None)
        others = [finder for finder in sys.meta_path if not isinstance(finder, _LastFinder)]
        searches = [finder.find_distributions for finder in others if hasattr(finder, "find_distributions")]
        if name and not [search for search in searches if list(search(context))]:
            _note(missing_list.PACKAGE, str(name))
        for nothing in ():
            yield nothing


def _is_importing_library():
    """Return whether the innermost module that is being imported is an installed one."""
    frame = sys._getframe(1)
    while frame.f_back is not None:
        if frame.f_code.co_name == "<module>" and frame.f_back.f_code.co_filename.startswith(_IMPORT_SYSTEM):
            file = str(frame.f_globals.get("__file__"))
            layers = [path for path in os.environ.get(names.LAYERS_VARIABLE, "").split(os.pathsep) if path]
            return "-packages" in file or file.startswith(tuple(layers))
        frame = frame.f_back
    return False


def _whole_name(name, frame):
    """Return "ruamel.yaml" if its import asks for "ruamel", a namespace that many packages may share."""
    while frame is not None and frame.f_code.co_filename.startswith(_IMPORT_SYSTEM):
        wanted = frame.f_locals.get("name")
        if isinstance(wanted, str) and wanted.startswith(name + "."):
            name = wanted
        frame = frame.f_back
    return name


class _FirstFinder(object):
    """A finder on sys.meta_path that waits for the modules with lookups: most tasks need none of them."""

    def find_spec(self, name, path=None, target=None):
        """Return the spec of such a module, with a loader that watches it."""
        if name not in _WATCHED:
            return None
        spec = _found_after(self, name, path, target)
        if spec is not None and hasattr(spec.loader, "exec_module"):
            spec.loader = _Loader(spec.loader)
        return spec


class _Loader(object):
    """Stands in for the loader of one module. The real one may be shared, and must not be changed."""

    def __init__(self, loader):
        self._loader = loader

    def __getattr__(self, name):
        return getattr(self._loader, name)

    def exec_module(self, module):
        """Execute the module, which sees only its real loader, and watch it."""
        module.__loader__ = module.__spec__.loader = self._loader
        self._loader.exec_module(module)
        _WATCHED[module.__name__](module)


def _watch_which(shutil):
    original = getattr(shutil, "which", None)
    if original is None:  # the program's own module of that name
        return

    def which(cmd, *args, **kwargs):
        path = original(cmd, *args, **kwargs)
        if _comparisons and not args and not kwargs.get("path"):
            _comparisons[0].check_tool(_as_text(cmd), os.environ.get("PATH", os.defpath))
        if path is None:
            _note(missing_list.PROGRAM, str(cmd))
        else:
            _note_found(missing_list.FOUND_PROGRAM, cmd)
        return path

    shutil.which = _in_place_of(original, which)  # novm


def _watch_metadata(metadata):
    original = metadata.Distribution.from_name.__func__

    def from_name(cls, name):
        distribution = original(cls, name)
        _note_found(missing_list.FOUND_PACKAGE, name)
        return distribution

    metadata.Distribution.from_name = classmethod(_in_place_of(original, from_name))
    if hasattr(getattr(metadata, "EntryPoints", None), "select"):  # since Python 3.10
        _watch_selection(metadata.EntryPoints)


def _watch_selection(entry_points):
    """Watch the method by which entry_points(group=...) and entry_points().select(group=...) work."""
    original = entry_points.select

    def select(self, **wanted):
        if wanted.get("group"):
            _note(missing_list.GROUP, str(wanted["group"]))
        return original(self, **wanted)

    entry_points.select = _in_place_of(original, select)


def _watch_popen(subprocess):
    if not hasattr(subprocess, "Popen"):
        return
    original = subprocess.Popen.__init__

    def start(self, args, *more, **options):
        _compare_command(args, options.get("shell"), options.get("env"), options.get("cwd"))
        if options.get("shell"):
            _note_commands(missing_list.commands_in(_first_word(args)), options.get("env") or os.environ)
        elif isinstance(args, (list, tuple)):
            programs = missing_list.programs_in([_as_text(word) for word in args])
            _note_commands(programs[1:], options.get("env") or os.environ)
        try:
            original(self, args, *more, **options)
        except FileNotFoundError:  # novm
            program = _first_word(options.get("executable") or args)
            if os.name == "nt" and isinstance(args, str):  # a whole command line
                program = program.split(" ")[0]
            if not _is_in_path(program, options.get("env") or os.environ):  # or its folder is missing
                _note(missing_list.PROGRAM, program)
            raise
        if not options.get("shell"):
            _note_started(_first_word(options.get("executable") or args))

    subprocess.Popen.__init__ = _in_place_of(original, start)
    for method in ("wait", "poll"):
        _watch_exit(subprocess.Popen, method)
    _watch_output(subprocess.Popen)


def _watch_exit(popen, method):
    original = getattr(popen, method)

    def exit_status(self, *more, **options):
        status = original(self, *more, **options)
        _note_exit(status, getattr(self, "args", ""))
        return status

    setattr(popen, method, _in_place_of(original, exit_status))


def _watch_output(popen):
    """Watch captured errors, which the master never sees. A pipeline or a script may hide the exit status."""
    original = popen.communicate

    def communicate(self, *more, **options):
        stdout, stderr = original(self, *more, **options)
        errors = stdout if stderr is None else stderr  # as with stderr=STDOUT
        if errors:
            for library in missing_list.libraries_in(_as_text(errors[-missing_list.SEARCHED :])):
                _note(missing_list.LIBRARY, library)
        return stdout, stderr

    popen.communicate = _in_place_of(original, communicate)


def _watch_shared_memory(module):
    original = module.SharedMemory.__init__
    created = set()

    def open_or_create(self, name=None, create=False, *more, **options):
        original(self, name, create, *more, **options)
        if create:
            created.add(self.name)
        # A process that the task has started may open what the task has created.
        elif self.name not in created and sys.modules["multiprocessing"].parent_process() is None:
            _note(missing_list.FOUND_MEMORY, "SharedMemory")
            if os.name == "posix" and options.get("track", True):  # or our end would remove the program's
                sys.modules["multiprocessing.resource_tracker"].unregister(self._name, "shared_memory")

    module.SharedMemory.__init__ = _in_place_of(original, open_or_create)


def _watch_system():
    original = os.system

    def system(command):
        _compare_command(command, True, None, None)
        _note_commands(missing_list.commands_in(_first_word(command)), os.environ)
        status = original(command)
        _note_exit(status & 0xFFFFFFFF if os.name == "nt" else status >> 8, command)
        return status

    os.system = sys.modules[os.name].system = _in_place_of(original, system)


def _first_word(args):
    if isinstance(args, (list, tuple)) and args:
        args = args[0]
    return _as_text(args)


def _as_text(value):
    if isinstance(value, bytes):  # novm
        return value.decode("latin-1")
    return str(value)


def _is_in_path(program, variables):
    suffixes = [""]
    if os.name == "nt":
        suffixes += os.environ.get("PATHEXT", ".EXE").split(os.pathsep)
    for folder in os.get_exec_path(variables):  # novm
        for suffix in suffixes:
            # Not by os.stat, which redirection.py takes for the task's search for a data file.
            if os.access(os.path.join(folder, program + suffix), os.X_OK):
                return True
    return False


def _in_place_of(original, ours):
    """Give our function the names by which pickle and `inspect` know the original."""
    for name in ("__module__", "__name__", "__qualname__", "__doc__"):
        if hasattr(original, name):
            setattr(ours, name, getattr(original, name))
    ours.__wrapped__ = original
    return ours


_WATCHED = {"shutil": _watch_which, "subprocess": _watch_popen, "importlib.metadata": _watch_metadata}
_WATCHED["importlib_metadata"] = _watch_metadata  # the newer version that many libraries prefer
_WATCHED["multiprocessing.shared_memory"] = _watch_shared_memory
