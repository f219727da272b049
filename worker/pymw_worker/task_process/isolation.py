"""Hides the packages of a volunteer's Python from a task, and from the Pythons that the task starts.

    try:
        import simplejson as json    # only some volunteers have it, and it writes other text
    except ImportError:
        import json

The supervisor starts such a task's Python with -S, so it reads neither site-packages nor their .pth files. No
environment variable hands that flag to a child, so sys.executable leads into an empty virtual environment.
Windows would need a copy of a program for that, so there only multiprocessing's children get the flag.
"""

import os
import sys

from pymw_worker import names
from pymw_worker.system import durable
from pymw_worker.task_process import in_wasi

IS_ON = bool(getattr(getattr(sys, "flags", None), "no_site", 0)) and not in_wasi.HERE

_FOLDER = "pymw_python"
_PYTHON = sys.executable


def begin_job(slot):
    """Prepare an isolated process for a job. An earlier job's temporary files may be gone."""
    if not IS_ON:
        return
    add_builtins()
    if os.name == "nt":
        return
    commands = os.path.join(slot, names.SCRATCH, _FOLDER, "bin")
    try:
        _write_environment(commands)
    except EnvironmentError:  # a disk without links
        sys.executable = _PYTHON
        return
    sys.executable = os.path.join(commands, "python")
    searched = os.environ.get("PATH") or os.defpath
    if not searched.startswith(commands):
        os.environ["PATH"] = commands + os.pathsep + searched
    if names.PYTHON_VARIABLE in os.environ:
        os.environ[names.PYTHON_VARIABLE] = sys.executable


def add_builtins():
    """Define `exit`, `help` and the other names that -S leaves out."""
    if IS_ON:
        import site

        site.setquit()
        site.setcopyright()
        site.sethelper()


def _write_environment(commands):
    """Make a virtual environment (PEP 405) with this folder of commands. Raises EnvironmentError.

    The module venv would take longer to import than a short task takes.
    """
    program = os.path.realpath(_PYTHON)
    if not os.path.isdir(commands):
        os.makedirs(commands)
    settings = "home = %s\ninclude-system-site-packages = false\n" % os.path.dirname(program)
    path = os.path.join(os.path.dirname(commands), "pyvenv.cfg")
    durable.write_in_place(path, os.fsencode(settings))  # novm: packages are sent only to Python 3
    for name in ("python", "python3", "python%d.%d" % sys.version_info[:2]):
        link = os.path.join(commands, name)
        if not os.path.lexists(link):
            os.symlink(program, link)
