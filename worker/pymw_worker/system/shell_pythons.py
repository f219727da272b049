"""Does for the programs that a shell starts what interpreters.py does for those that Python starts.

    ./fit.py data.csv > fit.txt            # its first line names /opt/author/venv/bin/python
    ./steps.sh                             # calls python3, which this computer lacks

A shell finds a Python's bare name in PATH, so a launcher of that name serves at any depth. A path to a Python
can only be replaced in the command line itself: with another first line, a script would be wrong as data.
"""

import os
import re
import sys

from pymw_worker import names, text
from pymw_worker.system import durable, interpreters

_USUAL_NAMES = ("python", "python3")
_FOLDER = "pymw_pythons"  # among the temporary files
_EXECUTABLE = 448  # 0o700
_SHELLS = ("sh", "bash", "dash", "zsh")
_PATH_OF_SHELLS = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"  # if they are given none
_WORD = r"""(?:\\.|'[^']*'|"(?:\\.|[^"\\])*"|=\(|[^\s;&|()<>`'"\\])+"""
_TOKEN = re.compile(r"#[^\n]*|<<|[<>][&|]?|[;&|()`\n]|" + _WORD, re.DOTALL)
_SEPARATORS = (";", "&", "|", "(", "`", "\n")
_BEFORE_PROGRAM = re.compile(r"(do|then|else|elif|if|while|until|time|exec|!|\{)\Z|\w+=(?!\()")
_NOT_UNDERSTOOD = ("<<", "case")  # what follows them may look like a command, and be none


def prepared(words, folder=None, variables=None):
    """Return a command line and its environment, in which shells find the task's Python if they need it.

    Args:
        folder, variables: as for interpreters.runnable.
    """
    if os.name != "posix" or names.SLOT_VARIABLE not in os.environ:
        return words, variables
    pythons = set(_USUAL_NAMES)
    is_shell = len(words) > 2 and words[1] == "-c" and isinstance(words[2], str)
    if is_shell and os.path.basename(interpreters.as_string(words[0])) in _SHELLS:
        line = _with_task_s_python(words[2], pythons, folder, variables)
        words = words if line == words[2] else list(words[:2]) + [line] + list(words[3:])
    missing = [name for name in sorted(pythons) if interpreters.find(name, folder, variables) is None]
    launchers = missing and _launchers(missing)
    if not launchers:
        return words, variables
    # First, because a shell stops at a Python that the sandbox forbids.
    path = launchers + os.pathsep + interpreters.search_path(variables, _PATH_OF_SHELLS)
    if variables is not None:
        others = [item for item in variables.items() if interpreters.as_string(item[0]) != "PATH"]
        return words, dict(others, PATH=path)
    os.putenv("PATH", path)  # children inherit it, and the task's own os.environ stays as it is
    return words, None


def prepared_line(line, folder=None, variables=None):
    """Do the same for a line for the system's shell."""
    words, variables = prepared(["sh", "-c", line], folder, variables)
    return words[2], variables


def _with_task_s_python(line, pythons, folder, variables):
    """Replace the paths of unusable Pythons in a line, and add the bare names of others to `pythons`."""
    for start, end in _programs_in(line)[::-1]:
        program = line[start:end].strip("'\"")
        python = interpreters.unusable_python(program, folder, variables)
        if python and not os.path.dirname(python[0]):
            pythons.add(python[0])
        elif python:
            words = [sys.executable] + python[1:]
            if python[0] != program:  # the line may change its directory before it starts the script
                words.append(program if "/" in program else interpreters.find(program, folder, variables))
            line = line[:start] + " ".join(map(_quoted, words)) + line[end:]
    return line


def _programs_in(line):
    """Return where each word of a line begins and ends that the shell takes as a program."""
    places, is_first = [], True
    for match in _TOKEN.finditer(line):
        token = match.group()
        if token in _NOT_UNDERSTOOD:
            break
        if token in _SEPARATORS:
            is_first = True
        elif is_first and not _BEFORE_PROGRAM.match(token):
            is_first = False
            if not re.search(r"[$~*?\\=]", token):  # only the shell knows what these stand for
                places.append(match.span())
    return places


def _quoted(word):
    return "'%s'" % word.replace("'", "'\\''")


def _launchers(pythons):
    """Return a folder in which these names start the task's Python; "" if it cannot be written."""
    folder = os.path.join(os.environ[names.SLOT_VARIABLE], names.SCRATCH, _FOLDER)
    # No link: a Python finds its virtual environment by the path that has started it.
    script = text.to_bytes('#!/bin/sh\nexec %s "$@"\n' % _quoted(sys.executable))
    try:
        if not interpreters.original(os.access)(folder, os.F_OK):
            interpreters.original(os.mkdir)(folder)
        for name in pythons:
            if interpreters.find(os.path.join(folder, name), None, None) is None:
                _write(os.path.join(folder, name), script)
    except EnvironmentError:  # the shell then names what it lacks
        return ""
    return folder


def _write(path, script):
    temporary = "%s.%d" % (path, id(script))  # threads may start programs at once
    descriptor = interpreters.original(os.open)(temporary, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, _EXECUTABLE)
    try:
        os.write(descriptor, script)
    finally:
        os.close(descriptor)
    durable.rename(temporary, path)
