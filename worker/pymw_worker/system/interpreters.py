"""Starts Python programs that ask for a Python which this computer lacks, or which the sandbox forbids.

    #!/opt/author/venv/bin/python

Such a script runs in the task's own Python. Its file stays as it is, because it may go back as an output.
"""

import os
import re
import sys

from pymw_worker import names, text

_PYTHON = re.compile("python[0-9.]*(\\.exe)?\\Z")
_LONGEST_LINE = 512  # bytes


def runnable(words, folder=None, variables=None):
    """Return a command line, with the task's Python in the place of one that cannot be used.

    Args:
        folder, variables: the directory and the environment in which it starts; by default this process's.
    """
    if names.SLOT_VARIABLE not in os.environ or not words:  # elsewhere, it runs as in the program
        return words
    program = as_string(words[0])
    python = unusable_python(program, folder, variables)
    if not python:
        return words
    script = find(program, folder, variables)
    return [sys.executable] + python[1:] + ([os.path.abspath(script)] if script else []) + list(words[1:])


def unusable_python(program, folder=None, variables=None):
    """Return the Python that a program is, or names in its first line with options, if it cannot be run."""
    path = find(program, folder, variables)
    words = _unusable_interpreter(path, folder, variables) if path else [program]
    return words if words and _is_python(words[0]) else []


def obstacle(program, folder=None, variables=None):
    """Return a sentence that names a script's unusable interpreter, or "". The system blames the script."""
    path = find(as_string(program), folder, variables)
    interpreter = path and _unusable_interpreter(path, folder, variables)
    if not interpreter:
        return ""
    return "its first line names %s, which is missing or forbidden on this computer" % interpreter[0]


def as_string(word):
    """Return a word of a command line as this Python's kind of string."""
    return getattr(os, "fsdecode", text.to_bytes)(word)  # Python 2 has paths as bytes


def _is_python(program):
    return bool(_PYTHON.match(re.split("[/\\\\]", program)[-1]))


def _unusable_interpreter(script, folder, variables):
    """Return the words of a script's first line, without `env`, if they cannot be run; otherwise []."""
    start = _start_of(script) or ""
    if not start.startswith("#!"):
        return []
    words = start[2:].split("\n")[0].split()
    has_env = bool(words) and os.path.basename(words[0]) == "env"
    if has_env:
        words = words[2:] if words[1:2] == ["-S"] else words[1:]
    if not words or words[0].startswith("-") or "=" in words[0]:  # only env knows what these mean
        return []
    if os.name == "nt" or find(words[0], folder, variables) is None:  # Windows reads no first lines
        return words
    return []


def find(program, folder, variables):
    """Return the path of a program that the task may run; None if there is none."""
    folders = [""]
    if not os.path.dirname(program):
        folders = search_path(variables, os.defpath).split(os.pathsep)
    suffixes = [""]
    if os.name == "nt":
        folders, suffixes = [""] + folders, [".exe", ""]
    for directory in folders:
        for suffix in suffixes:
            path = os.path.join(as_string(folder or ""), directory, program + suffix)
            if _start_of(path) is not None and original(os.access)(path, os.X_OK):  # it ignores the sandbox
                return path
    return None


def search_path(variables, default):
    """Return an environment's PATH as a string. Popen also takes bytes and paths as names and values."""
    if variables is None:
        return os.environ.get("PATH", default)
    for name in variables:
        if as_string(name) == "PATH":
            return as_string(variables[name])
    return default


def _start_of(path):
    """Return the first bytes of a plain file as a string; None if it cannot be read."""
    try:
        descriptor = original(os.open)(path, os.O_RDONLY | getattr(os, "O_NONBLOCK", 0))
    except (EnvironmentError, ValueError):
        return None
    try:
        try:
            return as_string(os.read(descriptor, _LONGEST_LINE))
        except UnicodeError:  # a compiled program on Windows
            return ""
        except EnvironmentError:  # a folder
            return None
    finally:
        os.close(descriptor)


def original(function):
    """Return a function of `os` without file_functions.py, which would report our looks as the task's."""
    return getattr(function, "original", function)
