"""Writes and reads the list of the modules, packages and programs that a task has looked for in vain.

The task appends a line to a file in the slot for each, at once: it may crash later, or be one of several
processes. The supervisor puts the last ones into the log's fact `lacks`, and into a failed job's stderr.

    module:scipy program:mafft
"""

import os
import re

from pymw_worker import text
from pymw_worker.system import durable

MODULE, PROGRAM = "module", "program"
PACKAGE = "package"  # whose metadata the task has asked for
GROUP = "entry-points"  # a group that the task has asked for; only the master knows whether any are missing
# The program's own code has asked for these with success, or a program was started.
# On generic, that proves nothing for volunteers.
FOUND_PACKAGE, FOUND_PROGRAM = "found-package", "found-program"
TRIED_MODULE = "tried-module"  # a MODULE that an installed library has looked for while it was imported
FOUND_MEMORY = "found-memory"  # the task has opened shared memory that it has not created
UNLOADED = "unloaded-program"  # it has ended with the exit status of a loader that lacks a library
UNSTARTED = "unstarted"  # with the name "command": the program of a pymw.command has not started
LIBRARY = "library"  # a shared library that the loader has named in a program's captured output
# On a shared disk, the task has used the batch job's, and the program has another one.
OTHER_PROGRAM, OTHER_VARIABLE = "other-program", "other-variable"
FACT = "lacks"
LINE = "pymw lacks: "  # begins a line of the worker's stderr
MAX_ENTRIES = 50
MAX_NAME = 100  # characters

_MAX_LINE = 1500  # characters; the master reads only the end of a failed job's stderr
_MAX_FILE = 1 << 20  # bytes
# Never a path: a name has no slash, colon or tilde, and does not begin with a dot.
_NAMES = {
    MODULE: re.compile(r"[A-Za-z_][A-Za-z0-9_]*(\.[A-Za-z0-9_]+)*\Z"),
    PACKAGE: re.compile(r"[A-Za-z0-9][A-Za-z0-9_.-]*\Z"),
    PROGRAM: re.compile(r"[A-Za-z0-9_][A-Za-z0-9_.+-]*\Z"),
}
_NAMES.update({FOUND_PACKAGE: _NAMES[PACKAGE], FOUND_PROGRAM: _NAMES[PROGRAM], GROUP: _NAMES[PACKAGE]})
_NAMES.update({TRIED_MODULE: _NAMES[MODULE], FOUND_MEMORY: _NAMES[MODULE]})
_NAMES.update({UNLOADED: _NAMES[PROGRAM], UNSTARTED: _NAMES[PROGRAM], LIBRARY: _NAMES[PROGRAM]})
_NAMES.update({OTHER_PROGRAM: _NAMES[PROGRAM], OTHER_VARIABLE: _NAMES[PROGRAM]})
# The words of the loaders of glibc, musl and macOS; and glibc's for a library that is too old.
_OF_LOADER = (
    r"(?:error while loading shared libraries:|Error loading shared library|Library not loaded:) '?([^\s:']+)"
    r"|: ([^\s:]+): version `[\w.]+' not found \(required by"
)
SEARCHED = 4000  # characters at the end of a program's output
_SEPARATORS = r"[|;&(`\n]"  # between the commands in a line for the shell
_PROGRAM_WORD = r"[\w./+-]+\Z"
_BEFORE_PROGRAM = r"\w+=|-|[\d.,]+[smhd]?\Z"  # an assignment, or a starter's option or number
_KEYWORDS = ("do", "elif", "else", "exec", "if", "then", "until", "while")
# These start the command that follows their options.
_STARTERS = ("env", "mpiexec", "mpirun", "nice", "nohup", "stdbuf", "taskset", "time", "timeout", "xargs")
SHELLS = ("bash", "dash", "sh", "zsh")
# With these, only a look at the disk tells that command from other words, as in `srun -p short solver`.
_WORDY_STARTERS = ("numactl", "srun") + SHELLS


def commands_in(line, is_program=None):
    """Return the names and paths of the programs that a line for the shell starts, as `programs_in` does."""
    programs = []
    for command in re.split(_SEPARATORS, line):
        programs += programs_in(command.split(")")[0].split(), is_program)
    return programs


def programs_in(words, is_program=None):
    """Return the programs that one command starts: both of them for `timeout 60 blastn`.

    Args:
        is_program: takes a word, and tells a starter's command from the values of its options.
    """
    starters = _STARTERS + _WORDY_STARTERS if is_program else _STARTERS
    programs = []
    for position, word in enumerate(words):
        if word in _KEYWORDS or re.match(_BEFORE_PROGRAM, word):
            continue
        if programs and is_program and not is_program(word):
            continue
        if not re.match(_PROGRAM_WORD, word):
            break
        programs.append(word)
        name = os.path.basename(word)
        arguments = words[position + 1 :]
        if name in SHELLS and arguments[1:] and re.match(r"-\w*c\Z", arguments[0]):
            return programs + commands_in(arguments[1].strip("'\""), is_program)
        if name not in starters:
            break
    return programs


def libraries_in(output):
    """Return the names of the shared libraries that a loader complains of in a program's output."""
    paths = ["".join(groups) for groups in re.findall(_OF_LOADER, output[-SEARCHED:])]
    return [name for name in map(os.path.basename, paths) if is_valid(LIBRARY, name)]


def is_valid(kind, name):
    """Return whether a text can be the name of a module, a package or a program."""
    return kind in _NAMES and len(name) <= MAX_NAME and bool(_NAMES[kind].match(name))


def append(path, kind, name):
    """Add an entry to the file. Raises EnvironmentError."""
    stream = open(path, "ab")
    try:
        stream.write(text.to_bytes("%s:%s\n" % (kind, name)))
    finally:
        stream.close()


def remove_from(path, kind, name):
    """Remove an entry from the file, and all later ones. Raises EnvironmentError."""
    stream = open(path, "r+b")
    try:
        lines = text.to_bytes("\n") + stream.read(_MAX_FILE)
        offset = lines.rfind(text.to_bytes("\n%s:%s\n" % (kind, name)))
        if offset >= 0:
            stream.truncate(offset)
    finally:
        stream.close()


def parse(line):
    """Return the last valid entries of any text, each once, as pairs of kind and name."""
    entries = []
    for word in line[-_MAX_FILE:].split()[::-1]:
        kind, _, name = word.partition(":")
        if is_valid(kind, name) and (kind, name) not in entries:
            entries.insert(0, (kind, name))
        if len(entries) == MAX_ENTRIES:
            break
    return entries


def read(path):
    """Return the file's last entries as one line; "" if there is no such file."""
    if not os.path.isfile(path):
        return ""
    noted = text.to_text(durable.read_plain(path, _MAX_FILE)).split()
    # These are doubts, which a library's many lookups must not displace.
    noted.sort(key=lambda word: word.startswith((OTHER_PROGRAM, OTHER_VARIABLE)))
    words = ["%s:%s" % entry for entry in parse(" ".join(noted))]
    while len(" ".join(words)) > _MAX_LINE:
        del words[0]
    return " ".join(words)
