"""Distinguishes errors that the computer causes from exceptions of the program itself.

An exception that the program would raise everywhere is a result. A damaged or too old installed package, a
library that does not load, a broken or full disk and a refusal of the sandbox are not results: another Python
or computer may succeed. The supervisor checks the task's layers itself.
"""

import errno
import os
import re
import stat
import sys

from pymw_worker import names, old_paths, text
from pymw_worker.boinc import init_data
from pymw_worker.errors import NoCard, Unloadable
from pymw_worker.system import durable
from pymw_worker.task_process import disk_use, file_limit, in_wasi

# The disk is broken, full or read-only; too many open files on the whole computer.
_BROKEN = [
    getattr(errno, name)
    for name in ("EIO", "ENOSPC", "EROFS", "EDQUOT", "ENFILE", "ESTALE")
    if hasattr(errno, name)
]
# Refusals without an errno: no more threads; the client's user is in no table, as with `docker run --user`.
_REFUSALS = ((RuntimeError, "start new thread"), (KeyError, "getpwuid(): "), (KeyError, "getgrgid(): "))
# Errors of OpenCL, CUDA and WebGPU that depend on the card or its driver, not on the program.
_OF_CARD = (
    "OUT_OF_RESOURCES|OUT_OF_HOST_MEMORY|MEM_OBJECT_ALLOCATION_FAILURE|PLATFORM_NOT_FOUND"
    "|DEVICE_NOT_(FOUND|AVAILABLE)|COMPILER_NOT_AVAILABLE"
    "|CUDA_ERROR_(OUT_OF_MEMORY|NO_DEVICE|NO_BINARY_FOR_GPU|UNSUPPORTED_PTX_VERSION|LAUNCH_TIMEOUT)"
    "|cudaError(MemoryAllocation|InsufficientDriver|NoDevice|NoKernelImageForDevice|LaunchTimeout)"
    "|CUDA (error: )?out of memory|Out of memory allocating|no kernel image is available"
    "|NVIDIA driver on your system is too old|[Dd]evice (is|was) lost|Not enough memory left"
)
_MOST_CAUSES = 10  # they may form a circle
# The files of the innermost frame if a module's file cannot be used.
_IMPORT_SYSTEM = ("<frozen importlib._bootstrap_external>", "<frozen zipimport>")
_LIBRARY = os.path.dirname(os.__file__) + os.sep
# The error for a file with zeros, as after a power failure. Python names neither the module nor the file.
_ZEROS = "cannot contain null bytes"
# Messages of an ImportError for a library that does not load, for Pythons before 3.3, where it lacks `name`.
_LIBRARIES = (
    "DLL load failed",
    "cannot open shared object",
    "undefined symbol",
    "ELF",
    "too short",
    "dlopen(",
)


def of_computer(error, frames, slot, folder):
    """Return an Unloadable if the computer caused an exception of the task, otherwise None.

    Without a client, no other computer can run the task: the exception is the result. On a shared disk it is,
    too: all computers have the same files and packages there, and the task may have had effects.

    All failures pass here, also those of a job's single calls, so it lets file_limit.py explain them.

    Args:
        frames: its traceback.
        folder: the absolute path of the task's folder, which has the program's modules.
    """
    if in_wasi.HERE:
        file_limit.explain([error], slot, folder)
    if names.UNCONFINED_VARIABLE in os.environ or not os.path.exists(os.path.join(slot, init_data.NAME)):
        return None
    chain = _chain(error, frames)
    errors = [cause for cause, _ in chain]
    file_limit.explain(errors, slot, folder)
    is_disk_full = disk_use.note_if_full(errors)
    for cause, its_frames in chain:
        fault = _fault(cause, its_frames, slot, folder)
        if fault:
            return fault
    if is_disk_full:
        reason = "this computer's disk was full when the task raised %s: %s"
        return Unloadable(reason % (type(error).__name__, text.message_of(error)))
    return None


def _chain(error, frames):
    """Return an exception and those that it rewords, each with its traceback."""
    chain = []
    # isinstance would call the exception's own code.
    while issubclass(type(error), Exception) and len(chain) < _MOST_CAUSES:
        chain.append((error, frames))
        error = _cause(error, frames)
        frames = _field(error, "__traceback__")
    return chain


def _cause(error, frames):
    """Return the exception that a library has reworded as this one, or None.

    That is the one after `from`, or the one whose own handler has raised it. A function that the handler has
    called is a fallback, and its errors are its own.
    """
    cause, handled = _field(error, "__cause__"), _field(error, "__context__")
    if cause is not None or _field(error, "__suppress_context__"):
        return cause
    while frames is not None and frames.tb_next is not None:
        frames = frames.tb_next
    handler = _field(handled, "__traceback__")
    if frames is None or handler is None or handler.tb_frame is not frames.tb_frame:
        return None
    import opcode

    # An operation that fails in a handler is not a rewording.
    if frames.tb_frame.f_code.co_code[frames.tb_lasti] != opcode.opmap["RAISE_VARARGS"]:
        return None
    return handled


def _field(error, name):
    """Return a built-in attribute of an exception without running the exception's code; or None."""
    if error is None or not hasattr(BaseException, name):
        return None
    return getattr(BaseException, name).__get__(error)


def _fault(error, frames, slot, folder):
    """Return an Unloadable if the computer caused this exception, ignoring its chain; otherwise None."""
    kind = type(error)
    if names.CARD_VARIABLE in os.environ and (kind is NoCard or re.search(_OF_CARD, text.message_of(error))):
        return NoCard("this computer's graphics card has failed: %s" % text.message_of(error))
    # Before the imports: another Python would be refused the same, and then hide this reason with its own.
    refusal = _refusal(kind, error, slot)
    if refusal:
        return Unloadable(refusal % text.message_of(error))
    if _names_foreign_module(kind, error, folder) or _is_from_import(kind, error, frames, folder):
        reason = "the task imports what Python %d.%d on this computer cannot load: %s: %s"
        version = tuple(sys.version_info[:2])
        return Unloadable(reason % (version + (kind.__name__, text.reason(error))), Unloadable.MODULE)
    return None


def _refusal(kind, error, slot):
    """Return a sentence with %s for the message, if an error is this computer's refusal; otherwise None."""
    number = issubclass(kind, EnvironmentError) and error.errno
    is_named = [words for each, words in _REFUSALS if kind is each and words in text.message_of(error)]
    if _is_broken(kind, error, slot) or is_named:
        return "this computer refused what the task needs: %s"
    if number and type(error.filename) is str:
        return _refusal_of_file(number, error.filename, slot)
    return None


def _is_broken(kind, error, slot):
    """Return whether an error is one of _BROKEN. Outside of the slot, all disks are read-only."""
    if not issubclass(kind, EnvironmentError):
        return False
    if error.errno == errno.EROFS and slot and type(error.filename) is str:
        return not _is_outside(error.filename, slot)
    return error.errno in _BROKEN


def _is_outside(path, slot):
    own = [os.path.realpath(folder) for folder in (slot, os.environ.get("TMPDIR", slot))]
    return not [folder for folder in own if _is_own(os.path.realpath(path), folder)]


def _refusal_of_file(number, path, slot):
    """Return what `_refusal` does, for an error with this errno about a file."""
    # For a program whose loader is missing, the system says that the program itself is (execve(2)).
    if number in (errno.ENOENT, errno.ENOEXEC) and _is_foreign_program(path, number):
        return "this computer cannot run a program, which needs another C library or processor: %s"
    if number == errno.EACCES and _is_forbidden_program(path):
        return "this computer runs no programs from that disk: %s"
    if _is_about_program(path):
        return None
    if number in (errno.EACCES, errno.EROFS) and _is_outside(path, slot):
        return "this computer or its sandbox does not let tasks use a file outside of their folder: %s"
    return None


def _is_about_program(message):
    """Return whether a text has a path of the program's computer, which no volunteer has."""
    places = old_paths.loaded("pymw_worker.files.redirection")
    return hasattr(places, "is_about_program") and places.is_about_program(message)


def _is_foreign_program(name, number):
    """Return whether a path, or a name in PATH, is a program for another Linux.

    Args:
        number: the errno.
    """
    folders = [""] if os.sep in name else os.environ.get("PATH", "").split(os.pathsep)
    for folder in folders:
        path = os.path.join(folder, name)
        if os.path.isfile(path) and os.access(path, os.X_OK | os.R_OK):
            head = durable.read_bytes(path, 4096).decode("latin-1")
            loader = re.search("\0(/[!-~]*/ld[!-~]*\\.so[.0-9]*)\0", head)
            is_refused = number == errno.ENOEXEC or (loader and not os.path.exists(loader.group(1)))
            return head.startswith("\x7fELF") and bool(is_refused)
    return False


def _is_forbidden_program(path):
    """Return whether the system refuses to run a file whose mode allows it, as on a disk mounted noexec."""
    return os.path.isfile(path) and os.stat(path).st_mode & stat.S_IXUSR and not os.access(path, os.X_OK)


def is_of_program(error):
    """Return whether the program's own code has raised the exception, as it would on any computer."""
    if _is_broken(type(error), error, os.environ.get(names.SLOT_VARIABLE)):
        return False
    if isinstance(error, EnvironmentError) and _is_about_program(text.message_of(error)):
        return True
    frames, is_own = getattr(error, "__traceback__", None), False
    while frames is not None:
        code, namespace = frames.tb_frame.f_code, frames.tb_frame.f_globals
        # The program may have called the standard library, which is the same everywhere.
        if not code.co_filename.startswith(("<frozen ", _LIBRARY)) or "-packages" in code.co_filename:
            # Functions that were sent by value are not in an imported module.
            is_own = namespace.get("__spec__") is None or _is_own(namespace.get("__file__"), os.getcwd())
        frames = frames.tb_next
    return is_own


def _names_foreign_module(kind, error, folder):
    """Return whether Python itself failed to import something that is not a module of the program."""
    if kind is not ImportError and kind.__name__ != "ModuleNotFoundError":
        return False
    name = getattr(error, "name", None)
    if name:
        return not _is_own(getattr(error, "path", None), folder) and not _has_module(folder, name)
    message = text.message_of(error)
    return not text.PYTHON_3 and bool([words for words in _LIBRARIES if words in message])


def _is_from_import(kind, error, frames, folder):
    """Return whether the exception was raised while importing a module that is not the program's."""
    if issubclass(kind, SyntaxError) and _is_foreign(error.filename, folder):
        return True
    if issubclass(kind, (SyntaxError, ValueError)) and _ZEROS in text.message_of(error):
        return True
    code = None
    while frames is not None:
        code, namespace = frames.tb_frame.f_code, frames.tb_frame.f_globals
        # Functions of the program are not in a module's frame, and code that it runs by exec has no file.
        if code.co_name == "<module>" and namespace.get("__name__") != "__main__":
            # Python 2 has already cleared the namespace.
            if _is_foreign(namespace.get("__file__") or code.co_filename, folder):
                return True
        last, frames = frames, frames.tb_next
    if code is None or code.co_filename not in _IMPORT_SYSTEM or issubclass(kind, EnvironmentError):
        return False
    local = last.tb_frame.f_locals
    return not [value for value in local.values() if _is_own(value, folder)]


def _is_foreign(path, folder):
    """Return whether a module's file is a real one, and not in the task's folder."""
    return type(path) is str and os.path.isabs(path) and not _is_own(path, folder) and os.path.exists(path)


def _is_own(path, folder):
    return type(path) is str and (path + os.sep).startswith(folder + os.sep)


def _has_module(folder, name):
    path = os.path.join(folder, name.split(".")[0])
    return os.path.isdir(path) or os.path.exists(path + ".py")
