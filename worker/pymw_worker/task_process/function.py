"""Loads a code bundle and an arguments file, and calls the function."""

import os
import pickle
import sys
import types

from pymw_worker import names, text
from pymw_worker.errors import FormatError, ModuleMissing, Unloadable
from pymw_worker.formats import bundle, details
from pymw_worker.system import durable, paths
from pymw_worker.task_api import repeated_imports
from pymw_worker.task_process import in_wasi, isolation, leaving, left_files, lookups, shared_disk, time_zone
from pymw_worker.task_process.loading import Loader

_loaders = []  # that of the task's program
_folders = []  # the task's folder, which has the program's modules
_functions = {}  # the one that this process has loaded, by the digest of its bundle


def load(bundle_path, arguments_path, folder, preloaded=()):
    """Unpack a bundle into `folder` and load its function and one task's arguments.

    Returns (function, args, kwargs). __main__ then has the names of the function's program. Raises
    Unloadable, FormatError, MemoryError, OSError or IOError.

    Args:
        preloaded: names of modules that this process has loaded for other reasons; modules in the folder
            replace them.
    """
    code = bundle.read(bundle_path)
    task_arguments, wish = _read_arguments(arguments_path, [code.digest])
    if wish:
        shared_disk.begin_job(wish)
    check(code)
    code.unpack(folder)
    left_files.note_unpacked()
    if code.large():
        from pymw_worker.task_process import large_files

        large_files.check(code, folder)
    sys.path.insert(1, folder)
    _folders[:] = [folder]
    if wish:
        shared_disk.enter(wish, code)
    if code.time_zone:  # before any import: a module may compute a constant with it
        time_zone.adopt(code.time_zone)
    in_wasi.look_again()
    _forget(preloaded, folder)
    _offer_programs(code, folder)
    lookups.begin()
    path = write_main(folder, "pymw_worker.task_process.function", bundle_path, arguments_path)
    main = sys.modules["__main__"] = Main(lambda: path)
    if "__mp_main__" in sys.modules:  # multiprocessing's name for it, if a warm process has imported that
        sys.modules["__mp_main__"] = main
    loader = Loader(main.__dict__)
    _loaders[:] = [loader]
    function = _functions[code.digest] = load_function(code, loader, main.__dict__)
    args, kwargs = load_call(task_arguments.pickle)
    left_files.accept()
    return function, args, kwargs


def task_folder():
    """Return the folder that `load` has filled, wherever the task has gone since."""
    return _folders[0] if _folders else os.getcwd()


def load_next(bundle_path, arguments_path, folder):
    """In a kept process: do what `load` does for a later job, whose function is loaded already."""
    task_arguments, wish = _read_arguments(arguments_path, _functions)
    if wish:
        shared_disk.begin_job(wish)
    time_zone.renew()
    write_main(folder, "pymw_worker.task_process.function", bundle_path, arguments_path)
    if wish and wish.is_in_place:
        folder = wish.directory
    try:
        current = os.getcwd()
    except OSError:  # an earlier call has removed it
        current = folder
    os.chdir(folder)  # the arguments look for the job's data files there, wherever an initializer has gone
    try:
        args, kwargs = load_call(task_arguments.pickle)
    finally:
        os.chdir(current)
    left_files.accept()
    return _functions[task_arguments.bundle], args, kwargs


def _read_arguments(path, digests):
    """Return what shared_disk.read does, for a job that must have one of these bundles. Raises as `load`."""
    task_arguments, wish = shared_disk.read(path)
    if task_arguments.bundle not in digests:
        raise Unloadable("the arguments were made for another code bundle")
    return task_arguments, wish


def load_call(pickled_arguments):
    """Return (args, kwargs) from a pickle, for the function that `load` has returned. Raises as it does."""
    load_arguments = _loaders[0].load_arguments if _loaders else pickle.loads
    args, kwargs = guarded("the arguments", load_arguments, pickled_arguments)
    if not text.PYTHON_3:  # Python 3 has pickled the keywords as text; those of Python 2 are bytes
        kwargs = dict([(text.to_bytes(name), value) for name, value in kwargs.items()])
    return args, kwargs


class Main(types.ModuleType):
    """The program's __main__ in a task.

    multiprocessing runs the file in its attribute __file__ in a new process, to define the same names there.
    The program's functions see another __file__: their own global, as it was sent.
    """

    __slots__ = ("_pymw_path",)

    def __init__(self, path):
        """Take a function, `path`, that returns the path of that file."""
        types.ModuleType.__init__(self, "__main__")
        self._pymw_path = path

    __file__ = property(lambda self: self._pymw_path())


def _forget(preloaded, folder):
    """Make `import` find the modules in the folder instead of loaded ones with the same names."""
    own = set([name.split(".")[0] for name in os.listdir(folder)])
    if not own:  # a fork copies each page of memory on which it looks at a name
        return
    for name in preloaded:
        if name.split(".")[0] in own:
            sys.modules.pop(name, None)


def _offer_programs(code, folder):
    """Let the task start a program that was sent in `files=` by its bare name, as Windows does by itself.

    The task's folder itself must not be in PATH: a server can put unsigned files there.
    """
    executables = code.file_facts.get(bundle.EXECUTABLE, "").split("\n")
    programs = [name for name in executables if name and "/" not in name]
    if not programs or os.name == "nt" or in_wasi.HERE or names.SLOT_VARIABLE not in os.environ:
        return
    # Not all of them go first: a script ./sort may call the system's sort.
    first = [name for name in code.file_facts.get(bundle.FIRST_IN_PATH, "").split("\n") if name in programs]
    try:
        searched = [os.environ.get("PATH", os.defpath), _folder_of_links("pymw_programs", programs, folder)]
        if first:
            searched.insert(0, _folder_of_links("pymw_first_programs", first, folder))
    except EnvironmentError:  # a disk without links; "./name" still works
        return
    os.environ["PATH"] = os.pathsep.join(searched)


def _folder_of_links(name, programs, folder):
    """Return a new folder with links to some of the files in another. Raises EnvironmentError."""
    links = os.path.join(os.environ[names.SLOT_VARIABLE], names.SCRATCH, name)
    os.mkdir(links)
    for program in programs:
        os.symlink(paths.below(folder, program), paths.below(links, program))
    return links


def load_names(bundle_path, arguments_path, namespace):
    """Load function and arguments again, into __main__ of another process of the task."""
    code = bundle.read(bundle_path)
    task_arguments, wish = _read_arguments(arguments_path, [code.digest])
    if wish:
        shared_disk.find_modules_in_place(wish, code)
    isolation.add_builtins()
    lookups.begin()
    load_names_of(code, task_arguments.pickle, namespace)


def load_names_of(code, pickled_arguments, namespace):
    """Do what `load_names` does, with a Bundle and the pickle of the arguments."""
    loader = Loader(namespace)
    load_function(code, loader, namespace)
    try:
        loader.load_arguments(pickled_arguments)
    except Exception:  # the task itself has already loaded them; only the names that they define matter
        pass


def check(code):
    """Raise Unloadable unless this Python can run the bundle. Call it before any of its code runs."""
    if not bundle.accepts(code.python):
        raise Unloadable(
            "the function %s needs Python %s, this is Python %d.%d"
            % ((code.entry, code.python) + tuple(sys.version_info[:2])),
            Unloadable.PYTHON,
            details.FUNCTION,
        )


def load_function(code, loader, main):
    """Return the function of a Bundle.

    Raises Unloadable, FormatError, MemoryError.

    Args:
        loader: the Loader of main, the dictionary of the program's __main__.
    """
    steps = (_load_pickle, code, loader, main) if code.form == bundle.PICKLE else (_load_source, code, main)
    if code.modules():
        steps = (repeated_imports.run,) + steps
    try:
        return guarded("the function " + code.entry, *steps)
    except Unloadable:
        error = sys.exc_info()[1]
        error.details = error.details or details.FUNCTION
        raise


def _load_pickle(code, loader, main):
    function = loader.load_function(code.function())
    if getattr(function, "__module__", None) == "__main__":
        main.setdefault(getattr(function, "__name__", code.entry), function)
    return function


def _load_source(code, namespace):
    source = code.function()
    path = paths.of(code.entry + ".py")
    _show_lines_in_tracebacks(path, source)
    exec(compile(source, path, "exec", 0, True), namespace)
    if code.entry not in namespace:
        raise FormatError("the code bundle's source does not define %s" % code.entry)
    return namespace[code.entry]


def _show_lines_in_tracebacks(path, source):
    import linecache

    lines = source.decode("utf-8", "replace").splitlines(True)
    linecache.cache[path] = (len(source), None, lines, path)


def write_main(folder, loader, *files):
    """Write the file that multiprocessing runs as __main__; return its path.

    Args:
        loader: the module whose load_names(*files, globals()) it calls.
    """
    path = os.path.join(folder, names.MAIN)
    source = "import %s as loader\nloader.run_main(%r, %r, globals())\n" % (__name__, loader, files)
    durable.write_in_place(path, source.encode("ascii", "backslashreplace"))
    return path


def run_main(loader, files, namespace):
    """Define the program's names in a new process. The file of `write_main` calls this with its arguments."""
    if _is_fork_server():
        # It outlasts the call: its forks would keep that call's names, or load a bundle on top of another.
        del namespace["__file__"]  # so each of them runs the file itself
        return
    __import__(loader)
    sys.modules[loader].load_names(*(files + (namespace,)))


def _is_fork_server():
    """Return whether this is multiprocessing's fork server: no other process calls `import_main_path`."""
    frame = sys._getframe()
    while frame is not None and frame.f_code.co_name != "import_main_path":
        frame = frame.f_back
    return frame is not None


def call(function, args, kwargs):
    """Return function(*args, **kwargs), in the process that called it.

    If the function forks, and the new process returns from it or raises something, that process ends here.
    """
    process = os.getpid()
    if names.READS in sys.modules:
        sys.modules[names.READS].note_call(function, args, kwargs)
    try:
        value = function(*args, **kwargs)
    except:
        if os.getpid() != process:
            leaving.end_fork(sys.exc_info()[1])
        raise
    if os.getpid() != process:
        leaving.end_fork(None)
    return value


def guarded(what, load_it, *values):
    """Return load_it(*values); raise Unloadable for every exception of the program's code or pickle."""
    try:
        return load_it(*values)
    except (MemoryError, FormatError, Unloadable):
        raise
    except Exception:
        raised, error = sys.exc_info()[:2]
        kind = Unloadable.MODULE if isinstance(error, ImportError) else fault_of(error)
        unloadable = in_wasi.lack(error) or Unloadable(
            "%s cannot be loaded: %s: %s" % (what, raised.__name__, text.reason(error)), kind
        )
        unloadable.__cause__ = error
        raise unloadable


def fault_of(error):
    """Return the kind of Unloadable for an exception during loading: whether other computers may succeed."""
    from pymw_worker.task_process import faults

    return Unloadable.PROGRAM if faults.is_of_program(error) else Unloadable.OTHER


def missing_module(error):
    """Return the Unloadable for an exception of the task if its cause is a missing module, otherwise None."""
    if in_wasi.HERE:
        return in_wasi.lack(error)
    if names.UNCONFINED_VARIABLE in os.environ:  # another computer would only repeat the task's effects
        return None
    kind = type(error)  # isinstance would call the exception's own code
    if not issubclass(kind, (ModuleMissing, ImportError)):
        return None
    message = text.message_of(error)
    if issubclass(kind, ModuleMissing):
        if isinstance(error.__cause__, (ImportError, AttributeError)):
            return Unloadable(message, Unloadable.MODULE)
        unloadable = Unloadable(message, fault_of(error.__cause__))  # importing the module raises something
        unloadable.__cause__ = error.__cause__
        return unloadable
    if message.startswith("No module named"):
        version = tuple(sys.version_info[:2])
        reason = "the task imports what Python %d.%d on this computer does not have: %s"
        return Unloadable(reason % (version + (message,)), Unloadable.MODULE)
    return None
