"""Imports PyMW, and then runs programs in forks (tests/support/warm_python.py): `warm_server.py DESCRIPTOR`.

It reads a request from each line, and answers with a line for the process id and one for the exit status.
A fork ends as any program does, by the end of this script, so threads and exit handlers get their turn.
The environment variable WARM_MODULES can name further modules of PyMW to import.
"""

import builtins
import gc
import json
import os
import runpy
import socket
import sys
import time
from importlib.machinery import BuiltinImporter, ModuleSpec, SourceFileLoader
from pathlib import Path
from types import ModuleType

import pymw.interfaces.multicore
import pymw.master
from pymw.programs.changes import code_keys
from pymw.programs.own_modules import import_hook


class HiddenPyMW:
    """Keeps PyMW away until the program imports it: it treats the modules that came before it differently."""

    def __init__(self) -> None:
        names = [name for name in sys.modules if name.partition(".")[0] == "pymw"]
        self._modules = {name: sys.modules.pop(name) for name in names}
        sys.meta_path.remove(import_hook.finder)
        sys.meta_path.insert(0, self)

    def find_spec(self, name, path=None, target=None):
        return ModuleSpec(name, self) if name == "pymw" else None

    def create_module(self, spec):
        return None

    def exec_module(self, module):
        sys.meta_path.remove(self)
        sys.modules.update(self._modules)
        code_keys._PROGRAM_START = time.time()
        pymw.__loader__.exec_module(pymw)  # its __init__.py looks at the modules that are loaded


def serve(descriptor: int) -> dict:
    """Return a request, in the fork that must run it. The server itself exits when its input ends."""
    with socket.socket(fileno=descriptor) as connection, connection.makefile("rb") as requests:
        for line in requests:
            child = os.fork()
            if child == 0:
                return json.loads(line)
            connection.sendall(b"%d\n" % child)
            _, status = os.waitpid(child, 0)
            connection.sendall(b"%d\n" % os.waitstatus_to_exitcode(status))
    sys.exit()


def take_surroundings(request: dict) -> None:
    for number, path in enumerate(request["outputs"], start=1):
        descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_APPEND)
        os.dup2(descriptor, number)
        os.close(descriptor)
    os.chdir(request["folder"])
    os.environ.update(request["environment"])
    if added := os.environ.get("PYTHONPATH"):
        folders = [str(Path(folder).absolute()) for folder in added.split(os.pathsep)]
        sys.path[1:] = dict.fromkeys([*folders, *sys.path[1:]])
    sys.orig_argv = request["command"]


def run(first: str, *words: str) -> None:
    """Run what follows Python's options on its command line."""
    main = sys.modules["__main__"] = ModuleType("__main__")
    vars(main).update(__builtins__=builtins, __loader__=BuiltinImporter)
    if sys.version_info < (3, 14):
        main.__annotations__ = {}
    if first == "-m":
        sys.path[0] = str(Path.cwd())
        sys.argv = [first, *words[1:]]
        runpy._run_module_as_main(words[0])  # as Python itself does
    elif first == "-c":
        sys.path[0] = ""
        sys.argv = [first, *words[1:]]
        exec(compile(words[0], "<string>", "exec"), vars(main))
    else:
        script = Path(first).absolute()
        sys.path[0] = str(script.resolve().parent)
        sys.argv = [first, *words]
        loader = SourceFileLoader("__main__", str(script))
        vars(main).update(__file__=str(script), __loader__=loader)
        if sys.version_info < (3, 15):
            main.__cached__ = None
        exec(compile(script.read_bytes(), script, "exec"), vars(main))


if __name__ == "__main__":
    for module in os.environ.get("WARM_MODULES", "").split():
        __import__(module)
    HiddenPyMW()
    gc.freeze()  # or the collector of each fork would touch all modules, and so copy their memory
    request = serve(int(sys.argv[1]))
    take_surroundings(request)
    run(*request["words"])
