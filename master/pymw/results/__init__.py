"""Turns the bytes that a worker has sent back into a value or an exception."""

from __future__ import annotations

import importlib
import io
import pickle
import sys
import threading
from collections.abc import Callable, Iterable, Sequence
from functools import cached_property
from typing import Any

from pymw_worker import text
from pymw_worker.errors import Withheld
from pymw_worker.formats import details, outcome
from pymw_worker.pickling import raised, values

from pymw import errors
from pymw.results import missing_names
from pymw.tasks import ending
from pymw.tasks.ending import Ending

Reader = Callable[[bytes], Any]

# For exceptions whose classes this program does not have.
raised.substitute = errors.TaskError  # type: ignore[assignment]
_cause, _context = (BaseException.__dict__[name] for name in ("__cause__", "__context__"))
_WITHHELD = values.class_name(Withheld)
_PYTHON_2 = b"\x80\x02"  # protocol 2, its newest: one type for text and bytes
_MPMATH = "mpmath.ctx_mp_python"
_SEARCHED_BYTES = 1 << 20  # a longer pickle is searched for that name only if the program has the module

# Statuses of endings without value or exception: the error class, and what the user can do.
_FAILURES: dict[str, tuple[type[errors.TaskError], str]] = {
    ending.UNRETURNABLE: (errors.ValueLost, "return plain data: numbers, text, lists, dictionaries, arrays"),
    ending.MEMORY: (errors.OutOfMemory, "give each task less to do, or use fewer workers at once"),
    ending.DIED: (errors.WorkerDied, "see its stderr (future.stderr) for what it said last"),
    ending.LOST: (errors.ResultLost, "submit it again, or let retries=1 do so"),
    ending.LATE: (errors.TimeLimitExceeded, "allow more by timeout=, or give each task less to do"),
}
# Kinds of UNLOADABLE, as the worker tells them apart in the result's type.
_UNLOADABLE: dict[str, tuple[type[errors.TaskError], str]] = {
    "python": (
        errors.VersionMismatch,
        "portable=True lets it run under all versions that know what its source uses",
    ),
    "untrusted": (
        errors.Refused,
        "sign with a key that the app version trusts (pymw-package --check says which)",
    ),
    "damaged": (errors.LoadError, "check that computer's disk, and reset the project in its BOINC Manager"),
    "module": (errors.ModuleMissing, "name it in packages= (your own in modules=), or install it there"),
}


class _Unpickler(pickle.Unpickler):
    """Also finds classes that the program has under another name: Point = namedtuple("Pt", "x y").

    And it keeps all digits of mpmath's numbers, whose own functions round them to the present precision.
    """

    def find_class(self, module: str, name: str) -> Any:
        if module == _MPMATH and name in ("_make_mpf", "_make_mpc"):
            context = importlib.import_module("mpmath").mp
            return context.make_mpf if name == "_make_mpf" else lambda *parts: context.make_mpc(parts)
        try:
            return super().find_class(module, name)
        except AttributeError:
            from pymw.results.untrusted import program_classes  # noqa: PLC0415  # it imports numpy

            cls = self._classes.get((module, name)) or program_classes.new_named_tuple((module, name))
            if cls is None:
                raise
            return cls

    @cached_property
    def _classes(self) -> dict[tuple[str, str], type]:
        from pymw.results.untrusted import program_classes  # noqa: PLC0415  # it imports numpy

        return program_classes.all_own()


def read_trusted(data: bytes, buffers: Sequence[bytes] = ()) -> Any:
    """Return the value of a trusted worker's pickle, from any version of Python. Raises anything."""
    if not data.startswith(_PYTHON_2):
        if (len(data) < _SEARCHED_BYTES or _MPMATH in sys.modules) and _MPMATH.encode() in data:
            return _Unpickler(io.BytesIO(data), buffers=buffers).load()
        try:
            return pickle.loads(data, buffers=buffers)
        except AttributeError:  # only now: a find_class in Python would slow down every instance
            return _Unpickler(io.BytesIO(data), buffers=buffers).load()
    try:
        return pickle.loads(data, encoding="utf-8", errors="surrogateescape")
    except (UnicodeError, TypeError, ValueError):  # dates and old arrays are bytes in the place of text
        return pickle.loads(data, encoding="latin-1")


def read_untrusted(data: bytes, allow: Iterable[Callable[..., Any] | str] = ()) -> Any:
    """Return the value of a stranger's pickle without unpickling it.

    The value can be plain data (None, numbers, text, bytes, containers, dates, Decimal, Fraction, paths,
    UUID), arrays, tables and data objects of installed libraries, and instances of the program's own
    classes. None of their code is called.

    Args:
        data: The pickle.
        allow: More classes whose instances may be built, functions that it may hold, and names of libraries.

    Raises:
        UntrustedResult: It contains anything else, is damaged, or exceeds pymw.results.untrusted.limits.
        TypeError: An entry of `allow` cannot be allowed.
    """
    return untrusted_reader(allow)(data)


def untrusted_reader(allow: Iterable[Callable[..., Any] | str] = ()) -> Reader:
    """Return a function like read_untrusted that checks `allow` only once. Raises TypeError."""
    from pymw.results import untrusted  # noqa: PLC0415  # it imports numpy, which takes its time

    return untrusted.reader(allow)


def value_of(end: Ending, read: Reader = read_trusted) -> tuple[Any, BaseException | None]:
    """Return (value, None) for a task that has succeeded, else (None, exception). Never raises.

    Args:
        end: How the task ended.
        read: Turns pickled bytes into the value. The default unpickles, so it is only for trusted workers.
    """
    if end.error is not None:
        return None, end.error
    if end.status == ending.EXCEPTION:
        return None, _raised(end, read)
    if end.status != ending.VALUE:
        failed = failure(end)
        if end.data is not None:  # what the program itself has raised while the function was loaded
            failed.__cause__ = _raised(end, read)
        return None, failed
    if end.data is None:
        return end.value, None
    value, error = _read(read, end.data)
    if error is None:
        return value, None
    if type(error) is errors.UntrustedResult:
        error.data = end.data
        end.status = ending.UNREAD if error.asked else ending.LOST
        return None, error
    end.status = ending.UNREAD
    lost = errors.ResultLost(
        f"the value that the task returned cannot be read here: {type(error).__name__}: "
        f"{text.message_of(error)}; its classes must be importable in this program"
    )
    lost.__cause__ = error
    return None, lost


def _read(read: Reader, data: bytes) -> tuple[Any, BaseException | None]:
    """Return (value, None) or (None, exception). Even a SystemExit concerns only this task.

    A KeyboardInterrupt in the main thread may be the user's Ctrl-C, so the value is read again to find out.
    """
    try:
        return read(data), None
    except KeyboardInterrupt as error:
        if threading.current_thread() is not threading.main_thread():
            return None, error
    except BaseException as error:
        return None, error
    try:
        read(data)
    except KeyboardInterrupt as error:  # again: the value raises it, it is not the user's Ctrl-C
        return None, error
    except BaseException:
        pass
    raise KeyboardInterrupt


def failure(end: Ending) -> errors.TaskError:
    """Return PyMW's error for an ending without value or exception."""
    if end.status == ending.UNLOADABLE:
        kind, remedy = _UNLOADABLE.get(end.type, (errors.LoadError, ""))
    else:
        kind, remedy = _FAILURES.get(end.status, (errors.TaskError, ""))
    if end.is_too_large:
        remedy = "allow more by the option max_result (max_nbytes of set_boinc_args), or return less"
    if end.type == outcome.TOO_MUCH_DISK:
        kind = errors.TaskError if end.status == ending.UNRETURNABLE else kind
        remedy = "state its need with disk=, or write less"
    if kind is errors.ModuleMissing:
        remedy = missing_names.remedy_for_standard_module(end.message) or remedy
    if end.type == outcome.BAD_FILES:
        remedy = ""
    if details.RUNTIME in end.details.split():  # which has the same everywhere
        remedy = ""
    return kind(f"{end.message}; {remedy}" if remedy else end.message)


def _raised(end: Ending, read: Reader) -> BaseException:
    """Return the exception that the function raised, or a TaskError if it cannot be read."""
    if end.type == _WITHHELD:
        return with_traceback(errors.DoubtError(end.message), end.traceback)
    error: Any = None
    if end.data is not None:
        error, refused = _read(read, end.data)
        error = getattr(refused, "raised", None) if error is None else error
    if not issubclass(type(error), BaseException):  # it is damaged, or a program of old has written it
        error = errors.TaskError(f"{end.type}: {end.message}" if end.type else end.message)
    elif read is read_trusted and not raised.is_printable(error):  # a stranger's data run none of its code
        raised.show_message(error, end.message)
    return with_traceback(error, end.traceback)


def with_traceback(error: BaseException, trace: str) -> BaseException:
    """Append the worker's traceback to an exception's chain of causes, and return the exception."""
    if trace:
        missing_names.explain_global(error, trace)
        last, met = error, {id(error)}
        while (cause := _cause.__get__(last)) is not None and id(cause) not in met:
            last = cause
            met.add(id(cause))
        raised.link(last, errors.RemoteTraceback(trace), _context.__get__(last))
    return error
