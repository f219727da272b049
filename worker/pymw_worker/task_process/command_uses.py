"""Finds the tools and variables that a command names, also in the scripts that it starts.

    subprocess.run(["srun", "./run.sh"])    # which has the line: solver "$DATASET"

It only reads, so a branch that is never taken counts too. This runs in the program's own Python.
"""

import os
import re

from pymw_worker.formats import missing_list

_MAX_SCRIPT = 1 << 16  # bytes that are read of each
_MAX_PROGRAMS = 200
_VARIABLE = re.compile(r"\$\{?([A-Za-z_]\w*)")
# Not `A=1 solver $A`, where the shell still has the old value.
_ASSIGNMENT = re.compile(r"\bfor (\w+) in\b[^;\n]*|(?:^|[;&]|\bexport) *(\w+)=[^\s;]* *[;&\n]", re.MULTILINE)
_COMMENT = re.compile(r"(?<!\S)#.*")


class Uses(object):
    """The tools and variables of a command, given its words, its PATH, and its directory.

    Attributes:
        programs: their names or paths.
        variables: the names of those that the command itself has a shell read.
        script_variables: the same for its scripts.
    """

    def __init__(self, words, path, directory):
        self._folders = path.split(os.pathsep)
        self._directory = directory
        self.programs = []
        self.script_variables = []
        waiting = missing_list.programs_in(words, self._file_of)
        self.variables = variables_in("\n".join(words)) if _has_shell(waiting) else []
        while waiting and len(self.programs) < _MAX_PROGRAMS:
            program = waiting.pop(0)
            if program not in self.programs:
                self.programs.append(program)
                waiting += self._follow(program)

    def _file_of(self, word):
        """Return the path of the program or shell script that a word names; None if there is none."""
        folders = [""] if "/" in word else self._folders
        access = os.X_OK
        if word.endswith(".sh"):  # as in `bash run.sh`
            folders, access = [""] + folders, os.R_OK
        for folder in folders:
            file = os.path.join(self._directory, folder, word)
            if "\0" not in file and os.access(file, access) and os.path.isfile(file):
                return file
        return None

    def _follow(self, program):
        """If a program is a script, take its variables, and return the programs that it starts."""
        file = self._file_of(program)
        source = _script_in(file) if file else ""
        interpreters = []
        if source.startswith("#!"):
            first_line = source[2:].partition("\n")[0]
            interpreters = missing_list.programs_in(first_line.split())
            if not _has_shell(interpreters):
                return interpreters
        commands = _COMMENT.sub("", source).replace("\\\n", " ")
        self.script_variables += variables_in(commands)
        return interpreters + missing_list.commands_in(commands, self._file_of)


def _script_in(file):
    """Return a script's text; "" for a compiled program, and for one that may only be executed."""
    try:
        stream = open(file, "rb")
        try:
            source = stream.read(_MAX_SCRIPT).decode("latin-1")
        finally:
            stream.close()
    except EnvironmentError:
        return ""
    return "" if "\0" in source else source


def _has_shell(programs):
    return any([os.path.basename(program) in missing_list.SHELLS for program in programs])


def variables_in(commands):
    """Return the names of the variables that a shell's commands read before they have set them."""
    set_at = {}
    for assignment in _ASSIGNMENT.finditer(commands):
        set_at.setdefault(assignment.group(1) or assignment.group(2), assignment.end())
    reads = _VARIABLE.finditer(commands)
    return [read.group(1) for read in reads if read.start() < set_at.get(read.group(1), len(commands))]
