"""Finds out from the stack who asks for a file or a variable. Each *site*, a whole stack, is judged once.

A call's stack begins where PyMW calls its function: what has led there says nothing about the call.
"""

from pymw_worker.files import file_watch
from pymw_worker.task_api import repeated_imports

# Who asks.
OWN = "own"  # the program's code
LIBRARY = "library"
LOADER = "loader"  # importlib, for a script that the call loads by its path
ROUTINE = "routine"  # Python or PyMW, for a reason that does not concern the value

# What the answer is for, unless it is for one call. A module's import has the module's name instead.
FUNCTION = "(function)"  # it is being loaded
PROCESS = "(process)"  # a pool's initializer runs

# These only pass on their caller's question.
_HELPERS = frozenset(
    (
        "os genericpath posixpath ntpath pathlib glob codecs configparser gzip bz2 lzma string collections "
        "_collections_abc compression"
    ).split()
)
_WATCHING = (
    "pymw_worker.task_api.watched_functions",
    "pymw_worker.files.file_functions",
    "pymw_worker.task_process.program_lookups",
    "pymw_worker.task_process.other_environment",
)
_ROUTINE = frozenset(
    (
        "pymw pymw_worker pymw_packager cloudpickle linecache tokenize inspect traceback warnings tempfile "
        "zipimport importlib_metadata pkg_resources site sysconfig logging"
    ).split()
)
_IMPORTLIB = ("importlib._bootstrap_external", "_frozen_importlib_external")
_OUTERMOST = ("pymw_worker.task_process.function", "call")
# These call the user's function, which may be one of Python's, such as os.listdir.
_CALLERS = (
    ("pymw_worker.task_process.program_state", "__call__"),
    _OUTERMOST,
    ("pymw_worker.wrappers.calls", "_attempt"),
    ("pymw.interfaces.pool.call", "run_in_thread"),
)
_LOADING = ("pymw_worker.task_process.function", "load_function")
_INITIALIZING = ("pymw.interfaces.pool.batch", "initialize")
_INITIALIZER = "initialize_once"  # in the source of pymw/executor/job_initializer.py
_SEARCHING = file_watch.GLOBBING + ("_iterate_directories", "_scandir")
_MOST_SITES = 5000

_sites = {}


class Site(object):
    """One stack.

    Attributes:
        asker: OWN, LIBRARY, LOADER or ROUTINE.
        owner: FUNCTION, PROCESS or a module's name, if the answer stays in the process; otherwise None.
        is_test: Whether the asker only learns that a file exists.
        is_search: Whether glob asks, on its way through a pattern.
        may_fill_cache: False once a call has read here, and has left nothing behind (kept.py).
    """

    def __init__(self, frames):
        self._codes = [frame.f_code for frame in frames]  # so that no others get their ids
        asking = frames.index(asker_of(frames[0]))
        helpers = frames[:asking]
        names = [frame.f_code.co_name for frame in helpers]
        self.is_test = bool(set(names).intersection(file_watch.TESTING + ("lexists",)))
        self.is_search = bool(set(names).intersection(_SEARCHING)) or "glob" in map(_module_of, helpers)
        self.may_fill_cache = True
        self.asker = _kind_of(frames[asking:])
        self.owner = _owner_of(frames)
        is_incidental = set(names).intersection(file_watch.RESOLVING + file_watch.MAKING_FOLDERS)
        if is_incidental or self.owner == ROUTINE:
            self.asker = ROUTINE


def frames_above(frame):
    """Return a frame and its callers, the innermost first."""
    frames = []
    while frame is not None:
        frames.append(frame)
        if frame.f_code.co_name == _OUTERMOST[1] and _place_of(frame) == _OUTERMOST:
            break
        frame = frame.f_back
    return frames


def of(frame):
    """Return the Site of a frame."""
    frames = frames_above(frame)
    key = tuple([(id(each.f_code), each.f_lasti) for each in frames])
    site = _sites.get(key)
    if site is None:
        if len(_sites) >= _MOST_SITES:
            _sites.clear()
        site = _sites[key] = Site(frames)
    return site


def asker_of(frame):
    """Return the first frame, from this one outwards, that does not only pass on a question."""
    while frame.f_back is not None:
        module = _module_of(frame)
        is_helper = module.partition(".")[0] in _HELPERS and is_library(frame)
        if not (is_helper or module in _WATCHING):
            break
        frame = frame.f_back
    return frame


def is_library(frame):
    """Return whether a frame has the code of Python or of an installed package."""
    return _module_of(frame) != "__main__" and repeated_imports.is_library(frame.f_code.co_filename)


def is_routine(frame):
    """Return whether a frame has PyMW's code, or that of Python's own tools."""
    package = _module_of(frame).partition(".")[0]
    return package in _ROUTINE and (package.startswith("pymw") or is_library(frame))


def _kind_of(frames):
    """Return the kind of asker that the first frame is."""
    module, function = _place_of(frames[0])
    if module in _IMPORTLIB and function == "get_data":
        return _kind_of_loader(frames[1:])
    if (module, function) in _CALLERS:
        return OWN
    if is_routine(frames[0]) or module.startswith(("importlib._", "importlib.metadata", "_frozen")):
        return ROUTINE
    return LIBRARY if is_library(frames[0]) else OWN


def _kind_of_loader(callers):
    if callers[0].f_code.co_name != "get_code":  # as in pkgutil.get_data
        return ROUTINE if _module_of(callers[0]) in _IMPORTLIB else LIBRARY
    for frame in callers:
        if frame.f_code.co_name == "_find_and_load":  # the run compares imported modules itself
            return ROUTINE
        if _place_of(frame) in _CALLERS:  # the task's function is a library's
            return LOADER
        if not is_library(frame):
            return ROUTINE if is_routine(frame) else LOADER
    return ROUTINE


def _owner_of(frames):
    """Return the attribute `owner`; ROUTINE for the import of a library."""
    module = None  # the last frame that runs a module's code
    for frame in frames:
        name = frame.f_code.co_name
        if name == "<module>":
            module = frame
        elif name == "_find_and_load":
            return ROUTINE if module is None or is_library(module) else _module_of(module)
        elif _place_of(frame) == _LOADING:
            return FUNCTION
        elif _place_of(frame) == _INITIALIZING or (name == _INITIALIZER and _is_generated(frame)):
            return PROCESS
    return None


def _is_generated(frame):
    return frame.f_code.co_filename.startswith("<pymw ")


def _module_of(frame):
    return str(frame.f_globals.get("__name__"))


def _place_of(frame):
    return _module_of(frame), frame.f_code.co_name
