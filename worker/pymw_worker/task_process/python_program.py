"""Runs a Python program in the task's own process, because the wasi runtime cannot start others."""

import io  # novm: only the runtime's own Python loads this module
import os
import re
import sys
import types

from pymw_worker.errors import ModuleMissing
from pymw_worker.system import durable

_PYTHON = re.compile("(python|pypy)[0-9.]*(\\.exe)?\\Z")
_SHEBANG = re.compile("#!.*python".encode("ascii"))
_FLAGS = re.compile("-[bBdEiIOPqsSuvx]+\\Z")  # flags without an effect here


def run(line, program, to_repeat):
    """Run a program; return its exit status, stdout and stderr, in bytes.

    Raises errors.ModuleMissing if it is not a Python program.

    Args:
        line: the words of its command line.
        program: the path or name of the first one.
        to_repeat: whether to copy its output to the task's own stdout and stderr.
    """
    words = line[1:]
    if _PYTHON.match(os.path.basename(program)):
        while words and _FLAGS.match(words[0]):
            words.pop(0)
    elif program.endswith(".py") or _has_shebang(program):
        words.insert(0, program)
    else:
        raise ModuleMissing("the wasi runtime lacks %s: it runs only Python programs" % line[0])
    outputs = [_Output(to_repeat and stream) for stream in (sys.stdout, sys.stderr)]
    streams = [io.TextIOWrapper(output, "utf-8", "backslashreplace", "\n", True) for output in outputs]
    before = sys.stdout, sys.stderr, sys.argv, sys.path[:], sys.modules["__main__"]
    sys.stdout, sys.stderr = streams
    try:
        status = _status_of(words)
        for stream in streams:
            stream.flush()
        return status, [output.getvalue() for output in outputs]
    finally:
        sys.stdout, sys.stderr, sys.argv, sys.path[:], sys.modules["__main__"] = before


class _Output(io.BytesIO):
    """Collects a program's output, and copies it to `stream` unless that is None."""

    def __init__(self, stream):
        io.BytesIO.__init__(self)
        self._stream = stream

    def write(self, data):
        """Keep bytes."""
        if self._stream:
            self._stream.write(bytes(data).decode("utf-8", "replace"))
        return io.BytesIO.write(self, data)


def _has_shebang(path):
    try:
        return bool(_SHEBANG.match(durable.read_bytes(path, 200)))
    except EnvironmentError:
        return False


def _status_of(words):
    """Run a program as `python WORDS` does; return its exit status."""
    import traceback

    main = sys.modules["__main__"] = types.ModuleType("__main__")
    try:
        code = _code(words, main)
        # Not by exec: the task can be suspended only if no C code is between its functions.
        types.FunctionType(code, main.__dict__)()
    except SystemExit:
        given = sys.exc_info()[1].code
        if given is None or isinstance(given, int):
            return (given or 0) & 0xFF
        sys.stderr.write("%s\n" % (given,))
        return 1
    except BaseException:
        kind, error, frames = sys.exc_info()
        traceback.print_exception(kind, error, frames.tb_next.tb_next or frames.tb_next)
        return 1
    return 0


def _code(words, main):
    """Return the code of a program, and give it its arguments, names and path."""
    if words[:1] == ["-c"] and len(words) > 1:
        sys.argv, folder = ["-c"] + words[2:], ""
        source, name = words[1], "<string>"
    elif words[:1] == ["-m"] and len(words) > 1:
        from importlib import util  # novm

        spec = util.find_spec(words[1])  # novm
        if spec is not None and spec.submodule_search_locations is not None:
            spec = util.find_spec(words[1] + ".__main__")  # novm
        if spec is None:
            raise SystemExit("No module named %s" % words[1])
        main.__spec__, main.__package__, main.__file__ = spec, spec.parent, spec.origin  # novm
        sys.argv = [spec.origin] + words[2:]
        sys.path.insert(0, "")
        return spec.loader.get_code(spec.name)
    elif words and not words[0].startswith("-"):
        sys.argv, folder = words, os.path.dirname(os.path.abspath(words[0]))
        main.__file__ = name = words[0]
        try:
            source = durable.read_bytes(name)
        except EnvironmentError:
            raise SystemExit("can't open file %r: %s" % (name, sys.exc_info()[1]))
    else:
        raise SystemExit("a task can run a program, -c or -m, but supports no other options of Python")
    sys.path.insert(0, folder)
    return compile(source, name, "exec", 0, True)
