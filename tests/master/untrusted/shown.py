"""Reads exceptions that were made to do harm when they are shown, and shows each in every way there is.

Run as a program, under any Python that the master supports and with little memory. It prints one line for
each that imported, opened or wrote to a terminal what it should not have.
"""

from __future__ import annotations

import copy
import io
import linecache
import logging
import os
import pickle
import sys
import traceback
from pathlib import Path

from pymw import errors, results

FAR = 2**62
STRANGE = str(Path(os.__file__).with_name("this.py"))  # nothing else opens or imports it
ESCAPES = "\x1b]0;title\x07\x1b[2J\x9b6n\r"


class Part:
    """Pickles as a call of a class, with attributes."""

    def __init__(self, cls, *args, **state):
        self.parts = (cls, args, state) if state else (cls, args)

    def __reduce__(self):
        return self.parts


def doubled(value, times, join):
    for _ in range(times):
        value = join(value)
    return value


def syntax(*place):
    return Part(SyntaxError, "message", place)


def texts():
    """The message of each kind of exception, which a terminal must not get as it is."""
    for cls in (ValueError, KeyError, errors.TaskError, ImportError, SyntaxError):
        yield f"{cls.__name__} with escapes", Part(cls, ESCAPES)
    yield "OSError with escapes", Part(OSError, 2, ESCAPES, ESCAPES)
    yield "a note with escapes", Part(ValueError, 1, __notes__=[ESCAPES])
    yield "a place with escapes", syntax(ESCAPES, 1, 1, ESCAPES, 1, 2)
    yield "an encoding with escapes", Part(UnicodeDecodeError, ESCAPES, b"abc", 0, 1, ESCAPES)


def acted_on():
    """Attributes that Python does something with."""
    imported = {"name": "this", "name_from": "zen"}
    yield "a module to import", Part(ImportError, "cannot import", **imported)
    yield "another module to import", Part(ModuleNotFoundError, "cannot import", **imported)
    yield "an object with attributes", Part(AttributeError, "none", name="_x", obj=[1])
    yield "a name that is none", Part(NameError, "none", name=["x"])
    yield (
        "a place in any exception",
        Part(ValueError, 1, print_file_and_line=1, msg="m", filename=STRANGE, lineno=1, offset=FAR, text="x"),
    )
    yield "a file to open", syntax(STRANGE, 1, 1, None)
    yield "source to parse", syntax(STRANGE, 1, 1, "x", 1, 2, (1, 1, "(" * 1000))
    for start in (-FAR, -5, -1, 0, 2, FAR, 2**63 - 1):
        for end in (-FAR, -1, 0, start + 1, FAR):
            yield f"decoded {start} {end}", Part(UnicodeDecodeError, "ascii", b"abc", start, end, "reason")
            yield f"encoded {start} {end}", Part(UnicodeEncodeError, "ascii", "abc", start, end, "reason")
            yield f"translated {start} {end}", Part(UnicodeTranslateError, "abc", start, end, "reason")
            yield f"syntax {start} {end}", syntax("f", start, start, "a b c", end, end)
            yield f"short syntax {start}", syntax("f", start, start, "a b c")
    yield (
        "positions set later",
        Part(UnicodeDecodeError, "ascii", b"abc", 0, 1, "reason", start=-FAR, end=1 - FAR),
    )
    yield "carets set later", Part(SyntaxError, "m", ("f", 1, 1, "x", 1, 2), offset=1, end_offset=FAR)
    for place in (range(2**40), "abcd", [1, 2, 3, 4], ("f", "1", "2", "x"), (1, 1, 1, 1)):
        yield f"a place that is none: {str(place)[:20]}", Part(SyntaxError, "message", place)


def endless():
    """Small pickles of long texts."""
    yield "lists", Part(ValueError, doubled([1], 60, lambda each: [each, each]))
    yield "tuples", Part(KeyError, doubled((1,), 60, lambda each: (each, each)))
    yield "slices", Part(KeyError, slice(doubled((1,), 60, lambda each: (each, each))))
    yield "one long text", Part(ValueError, ["x" * 1_000_000] * 100_000)
    yield "attributes", Part(errors.TaskError, 1, more=doubled([1], 60, lambda each: [each, each]))
    yield "exceptions", doubled(ValueError(1), 60, lambda each: Part(ValueError, each, each))
    knot = [[] for _ in range(30)]
    for each in knot:
        each.extend(knot)
    yield "lists that are in each other", Part(ValueError, knot)
    yield "groups", doubled(ValueError(1), 40, lambda each: Part(ExceptionGroup, "m", [each, each]))
    yield "deep groups", doubled(ValueError(1), 300, lambda each: Part(ExceptionGroup, "m", [each]))


def show(error):
    """Everything that is shown of an exception, by whatever shows it."""
    log = io.StringIO()
    handler = logging.StreamHandler(log)
    handler.handle(
        logging.makeLogRecord({"msg": "%s", "args": (error,), "exc_info": (type(error), error, None)})
    )
    shown = [log.getvalue()]
    for each in (error, copy.copy(error), copy.deepcopy(error)):
        shown += [repr(each), "".join(traceback.format_exception(type(each), each, None))]
        sys.stderr, kept = io.StringIO(), sys.stderr
        try:
            sys.__excepthook__(type(each), each, None)
            shown.append(sys.stderr.getvalue())
        finally:
            sys.stderr = kept
        shown.append(str(each))
    str(pickle.loads(pickle.dumps(error)))
    if isinstance(error, SyntaxError) and isinstance(error.filename, str):
        linecache.getline(error.filename, 1)  # as IPython does
    return shown


def main():
    read = results.untrusted_reader()
    show(ValueError(1))  # imports what it needs
    done = []
    sys.setrecursionlimit(5000)  # for deep groups
    sys.addaudithook(lambda event, args: event in ("import", "open") and done.append((event, str(args[0]))))
    for name, made in [*texts(), *acted_on(), *endless()]:
        data = pickle.dumps(made, 4)
        print(name, file=sys.stderr, flush=True)  # the last one is who did not end
        del done[:]
        try:
            error = read(data)
        except errors.UntrustedResult as refusal:
            error = refusal
        shown = show(error)
        wrong = [each for each in done if each[1] in ("this", STRANGE)]
        if wrong or any(each in text for text in shown for each in "\x1b\x07\x9b\r"):
            print(name, wrong, [text for text in shown if "\x1b" in text][:1])


if __name__ == "__main__":
    main()
