"""Notes the tools and variables that a call on a shared disk uses, if they differ from the program's.

    subprocess.run(["solver", os.environ["DATASET"]])    # in a job that another study has submitted

Only their names reach the log. This runs in the program's own Python, and lookups.py reports the commands.
"""

import os
import sys

from pymw_worker.formats import missing_list, program_environment
from pymw_worker.task_process import command_uses

_OF_PYTHON = getattr(sys, "stdlib_module_names", ())
# These read variables for their callers, as in getenv, expandvars and Template.substitute.
_READERS = (__name__, "os", "posixpath", "string", "collections", "collections.abc", "_collections_abc")
_SETTINGS = "pymw_worker.task_process.library_settings"


class Comparison(object):
    """Compares what this process uses with a program's Description.

    Args:
        note: takes the kind and the name of an entry for the missing_list.
    """

    def __init__(self, description, note):
        self._program = description
        self._note = note
        self._of_job = dict(os.environ)
        self._differing = set(
            [name for name in description.variables if self._differs(name, os.getenv(name))]
        )
        self._listed = {}  # by name: the very string that the last loop over os.environ has got

    def _differs(self, name, value):
        if not isinstance(value, str):
            return True
        digest = program_environment.digest_of(self._program.salt, value)
        return digest != self._program.variables[name]

    def watch_variables(self):
        """Watch each read of os.environ from now on."""
        kind = type(os.environ)
        get, iterate, set_default = kind.__getitem__, kind.__iter__, kind.setdefault

        def watched_get(variables, name):
            value = None
            try:
                value = get(variables, name)
                return value
            finally:
                if isinstance(name, (str, bytes)) and os.fsdecode(name) in self._differing:  # novm
                    self._check_read(name, value)

        def watched_iterate(variables):
            for name in iterate(variables):
                self._listed[name] = name
                yield name

        def watched_set_default(variables, key, value):
            if key in self._differing and key not in self._of_job and not self._differs(key, value):
                self._differing.discard(key)  # the program has got it from the same line
            return set_default(variables, key, value)

        if self._differing:
            kind.__getitem__ = watched_get
            kind.__iter__ = watched_iterate
            kind.setdefault = watched_set_default

    def _check_read(self, name, value):
        if self._listed.pop(name, None) is name:  # as in dict(os.environ), which asks for none by its name
            return
        name = os.fsdecode(name)  # novm: os.environb has bytes
        if value is not None:
            value = os.fsdecode(value)  # novm
        reader = _frame_of_reader()
        module = str(reader.f_globals.get("__name__"))
        package = module.partition(".")[0]
        is_library = package in _OF_PYTHON or "-packages" in str(reader.f_globals.get("__file__"))
        # The worker's frame comes first also if the task's function is os.getenv itself.
        is_worker = package.startswith("pymw_") and "environ" in reader.f_code.co_names
        if module.startswith(_SETTINGS):  # the program has sent a newer value
            self._differing.discard(name)
        elif not is_worker and (not is_library or name in self._program.for_libraries):
            self._check_variable(name, value)

    def _check_variable(self, name, value):
        is_from_job = value == self._of_job.get(name)  # or the call has set it
        if name in self._differing and is_from_job:
            self._note(missing_list.OTHER_VARIABLE, name)

    def check_command(self, words, variables, directory):
        """Compare what a command uses, given its variables and directory; None for those of this process."""
        if not self._differing and self._of_job.get("PATH") == self._program.path:
            return
        variables = dict(os.environ if variables is None else variables)
        path = os.fsdecode(variables.get("PATH", os.defpath))  # novm
        both_paths = path + os.pathsep + self._program.path
        uses = command_uses.Uses(words, both_paths, os.fsdecode(directory or ""))  # novm
        for program in uses.programs:
            self.check_tool(program, path)
        # Many installed tools are scripts, which read routine variables as libraries do.
        of_scripts = [name for name in uses.script_variables if name in self._program.for_libraries]
        for name in uses.variables + of_scripts:
            self._check_variable(name, variables.get(name))

    def check_tool(self, name, path):
        """Compare the tool that a name leads to in a PATH."""
        job_path = self._of_job.get("PATH", os.defpath)
        if "/" in name or job_path == self._program.path:
            return
        used = _tool_in(path, name)
        is_from_job = used == _tool_in(job_path, name)  # or the call or its program has chosen it
        if is_from_job and _tool_in(self._program.path, name) not in (None, used):
            self._note(missing_list.OTHER_PROGRAM, name)


def _frame_of_reader():
    frame = sys._getframe(1)
    while frame.f_back is not None and frame.f_globals.get("__name__") in _READERS:
        frame = frame.f_back
    return frame


def _tool_in(path, name):
    """Return a path that is equal for all ways to one tool; None if a PATH lacks it."""
    for folder in path.split(os.pathsep):
        tool = os.path.join(folder, name)
        if not os.access(tool, os.X_OK) or os.path.isdir(tool):
            continue
        # The Pythons of all virtual environments are links to one, but have different packages.
        if os.access(os.path.join(folder, os.pardir, "pyvenv.cfg"), os.F_OK):
            return os.path.join(os.path.realpath(folder), name)
        return os.path.realpath(tool)
    return None
