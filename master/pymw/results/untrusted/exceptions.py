"""Builds exceptions that do no harm when they are shown.

To print a traceback, Python imports the module that an ImportError names, asks an AttributeError's object
what it has, looks for a NameError's name in the program's own `self`, and draws all carets that a SyntaxError
asks for; some tools open the file that it names. A UnicodeError reads its bytes at the positions that it is
given. Such arguments and attributes are left out or brought into bounds.
"""

from __future__ import annotations

import builtins
from collections.abc import Callable, Iterable
from pathlib import PurePath
from types import FunctionType, GetSetDescriptorType, MemberDescriptorType
from typing import Any

from pymw_worker.pickling import raised

from pymw.errors import CommandFailed
from pymw.results.untrusted.limits import OBJECT, Budget, size_of
from pymw.results.untrusted.nesting import ATOMS, Contents
from pymw.results.untrusted.placeholders import Key, refusal
from pymw.results.untrusted.program_classes import HEAP_TYPE, is_error, static
from pymw.terminal import guarded, visible

# By module and name. Those that end a loop or a program are missing: raised from future.result(), they would
# cut the scientist's own loop short.
STANDARD: dict[Key, type[Exception]] = {
    ("builtins", name): cls
    for name, cls in vars(builtins).copy().items()
    if isinstance(cls, type) and is_error(cls)
} | {("builtins", "StandardError"): Exception, ("pymw.errors", "CommandFailed"): CommandFailed}
BY_NAME = ("pymw_worker.raised", "build_by_name")  # what a worker's pickle calls for each exception

# These look into their arguments, where a class of the user's could have methods.
_PARSING = (OSError, SyntaxError, UnicodeError, ImportError, ExceptionGroup)
_PARSED = ATOMS | {tuple, list}

_METHODS = (FunctionType, classmethod, staticmethod, property)
_FARTHEST = 1 << 31  # position in a text, or number of a line
_DETAILS = range(4, 8)  # how many a SyntaxError has
_DIMENSIONS = 64  # of numpy's arrays, at most
_SHOWN = 16  # what it costs at least to show an object with contents, compared to a character
_EXCEPTION = 256  # ... or an exception, with its part of a traceback


def build(cls: type, args: tuple[Any, ...]) -> BaseException:
    """Build an exception without calling its class's own constructor. Raises TypeError, ValueError."""
    if issubclass(cls, _PARSING) and not _PARSED.issuperset(map(type, args)):
        raise TypeError(f"{cls.__name__} of something other than plain data")
    exception: BaseException = raised.build(cls, _safe_arguments(cls, args), {})
    return exception


def complete(error: BaseException, state: Any) -> None:
    """Set an exception's attributes. Raises UntrustedResult, TypeError, ValueError."""
    cls = type(error)
    if type(state) is not dict:
        raise refusal(f"{cls.__name__}.__setstate__")
    state = {name: value for name, value in state.items() if name != "args"}  # some classes repeat them
    for name, value in state.items():
        if type(name) is not str or (name.startswith("__") and name != "__notes__"):
            raise refusal(f"{cls.__name__}.{name}")
        if name == "__notes__" and not (type(value) is list and {str}.issuperset(map(type, value))):
            raise refusal(f"{cls.__name__}.__notes__")
        if not name.startswith("__") and (
            hasattr(BaseException, name) or isinstance(static(cls, name), _METHODS)
        ):
            raise refusal(f"{cls.__name__}.{name}")
    raised.furnish(error, _safe_attributes(cls, state))


def builders(find: Callable[[Key], type | None]) -> dict[Key, Callable[..., Any]]:
    """Return what builds the exceptions that workers write (pymw_worker.pickling.raised), by the called name.

    find: returns a class of the program by module and name, or None.
    """

    def build_by_name(
        module: str, name: str, words: str, args: Any, attributes: Any, chain: Any = None
    ) -> BaseException:
        if not type(module) is type(name) is type(words) is str or type(args) is not tuple:
            raise TypeError("invalid parts of an exception")
        cls = STANDARD.get((module, name)) or find((module, name))
        if cls is None or not issubclass(cls, Exception):
            # A TaskError with its name and text.
            error: BaseException = raised.substitute(raised.shown_as(module, name, words))
        else:
            error = build(cls, args)
            complete(error, attributes)
        if chain is not None:
            _link(error, *chain)
        return error

    return {BY_NAME: build_by_name}


def has_own_text(cls: type) -> bool:
    """Return whether code of a class makes the text of its exceptions, perhaps of their attributes."""
    return any(type(static(cls, name)) is FunctionType for name in ("__str__", "__repr__"))


def kept_printable(error: BaseException, words: str) -> BaseException:
    """Copy an exception that lacks a part, so that it shows `words` if printing needs that part.

    The copy is a TaskError if the class can have no subclass.
    """
    _, (cls, args, attributes, chain) = raised.by_class(error)
    try:
        copy: BaseException = raised.build(raised.printable_subclass(cls), args, attributes, chain)
        raised.show_message(copy, visible(words))
    except Exception:  # a metaclass may forbid subclasses, with any error
        shown = raised.shown_as(cls.__module__, cls.__qualname__, words)
        copy = raised.build(raised.substitute, (visible(shown),), {}, chain)
    return copy


def _link(error: BaseException, cause: Any, context: Any, suppressed: Any) -> None:
    for linked in (cause, context):
        if linked is not None and not issubclass(type(linked), Exception):
            raise TypeError("the cause is not an exception")
    raised.link(error, cause, context, suppressed is True)


def _safe_arguments(cls: type, args: tuple[Any, ...]) -> tuple[Any, ...]:
    """Return an exception's arguments such that nothing acts on them. Raises TypeError, ValueError."""
    if issubclass(cls, UnicodeError) and not all(0 <= each < _FARTHEST for each in args if type(each) is int):
        raise ValueError(f"{cls.__name__} at a position that no text has")
    if issubclass(cls, SyntaxError) and len(args) == 2:
        args = (args[0], _syntax_details(args[1]))
    return tuple(map(guarded, args))


def _syntax_details(given: Any) -> Any:
    """Bring into bounds where a SyntaxError is: file, line, offset, text and, in newer Pythons, its end."""
    kind = type(given)
    if kind is range or (kind in (str, bytes, bytearray, list) and len(given) in _DETAILS):
        raise TypeError("a SyntaxError whose place is not a tuple")
    if kind is not tuple or len(given) not in _DETAILS:
        return given  # Python ignores it
    filename, line, offset, text, *end = given[:6]  # the seventh is source, which Python 3.14 parses
    if not {str, type(None)}.issuperset((type(filename), type(text))):
        raise TypeError("a SyntaxError whose file or text is not text")
    longest = len(text or "") + 1
    if filename is not None and not (filename.startswith("<") and filename.endswith(">")):
        filename = f"<{filename}>"  # so no tool looks for it here
    numbers = [_within(each, most, -1) for each, most in zip(end, (_FARTHEST, longest), strict=False)]
    return (
        filename and visible(filename),
        _within(line, _FARTHEST),
        _within(offset, longest),
        text and visible(text),
        *numbers,
    )


def _within(number: Any, most: int, least: int = 0) -> int | None:
    if number is None:
        return None
    if type(number) is not int:
        raise TypeError("a SyntaxError at something other than a number")
    return min(max(number, least), most)


def _safe_attributes(cls: type, given: dict[str, Any]) -> dict[str, Any]:
    """Return those of an exception's attributes that nothing acts on. Raises ValueError."""
    kept = {}
    for name, value in given.items():
        if name == "shape" and cls.__module__.startswith("numpy.") and not _is_shape(value):
            raise ValueError(f"{cls.__name__} of an array that cannot be")  # its message multiplies them
        if not _is_acted_on(cls, name, value):
            kept[name] = [*map(guarded, value)] if name == "__notes__" else guarded(value)
    return kept


def _is_acted_on(cls: type, name: str, value: Any) -> bool:
    if name == "print_file_and_line":  # makes a SyntaxError of any exception, for Python 3.11
        return True
    if issubclass(cls, ImportError) and name in ("name", "path", "name_from"):
        # The module is imported only to look for name_from in it.
        return name == "name_from" or not (type(value) in ATOMS or isinstance(value, PurePath))
    place = static(cls, name)
    # The arguments say all that other built-in classes keep.
    return (
        isinstance(place, MemberDescriptorType | GetSetDescriptorType)
        and not place.__objclass__.__flags__ & HEAP_TYPE
    )


def _is_shape(value: Any) -> bool:
    return (
        type(value) is tuple
        and len(value) <= _DIMENSIONS
        and all(type(each) is int and abs(each) < 1 << 64 for each in value)
    )


def check_length(errors: Iterable[BaseException], budget: Budget, shown_in: Contents) -> None:
    """Raise UntrustedResult if the text of these exceptions would be much longer than their pickle.

    An object may occur many times: thirty lists that have the one before twice are a gigabyte of text.
    shown_in: what the text of a value has in it.
    """
    lengths: dict[int, int] = {}  # by id
    cyclic = False
    for error in errors:
        open_ones = {id(error)}
        path = [_Part(error, shown_in)]
        while path:
            part = path[-1]
            for child in part.rest:
                if id(child) in open_ones:
                    # It is shown as "...", but then a length depends on the way there: all ways are gone.
                    if not cyclic:
                        cyclic = True
                        lengths.clear()
                        budget.text = min(budget.text, budget.limits.text)
                elif id(child) in lengths:
                    part.length += lengths[id(child)]
                else:
                    open_ones.add(id(child))
                    path.append(_Part(child, shown_in))
                    if cyclic:
                        budget.show(path[-1].length)
                    break
            else:
                path.pop()
                open_ones.discard(id(part.value))
                if not cyclic:
                    lengths[id(part.value)] = part.length
                    if path:
                        path[-1].length += part.length
        if not cyclic:
            budget.show(lengths[id(error)])


class _Part:
    """An object whose contents appear in a text, with the length of the part that is counted so far."""

    __slots__ = ("length", "rest", "value")

    def __init__(self, value: Any, shown_in: Contents) -> None:
        contents = list(shown_in(value))
        self.value = value
        self.length = _EXCEPTION if issubclass(type(value), BaseException) else _SHOWN
        self.length += sum(size_of(each) if type(each) in ATOMS else OBJECT for each in contents)
        self.rest = iter([each for each in contents if type(each) not in ATOMS])
