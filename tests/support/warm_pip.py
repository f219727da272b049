"""Runs pip in forks of one process that has imported it: imports are five sixths of a small pip command."""

import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from pymw_packager.interpreters.pip import PYTHON

PIP = [*PYTHON, "-m", "pip"]
# Reads a request from each line, and answers with the exit status. It ends when its input does.
SERVER = """
import json, os, sys
import pip._internal.commands.configuration, pip._internal.commands.download, pip._internal.commands.wheel
import pip._internal.resolution.resolvelib.resolver
from pip._internal.cli.main import main
for line in sys.stdin:
    arguments, environment, folder, outputs = json.loads(line)
    if not (child := os.fork()):
        os.environ.clear()
        os.environ.update(environment)
        os.chdir(folder)
        for number, path in enumerate([os.devnull, *outputs]):
            os.dup2(os.open(path, os.O_RDWR | os.O_CREAT), number)
        try:
            status = main(arguments)
        except SystemExit as end:
            status = end.code
        sys.stdout.flush()
        os._exit(status or 0)
    print(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]), flush=True)
"""

Run = Callable[..., "subprocess.CompletedProcess[str]"]


@contextmanager
def warm_pip() -> Iterator[Run]:
    """Yield a `subprocess.run` that has pip's commands run by the fork; they return their output as text."""
    plain = subprocess.run
    pipe = subprocess.PIPE
    with subprocess.Popen([sys.executable, "-c", SERVER], stdin=pipe, stdout=pipe, text=True) as server:

        def run(command: Sequence[Any], env: Mapping[str, str] | None = None, **options: Any) -> Any:
            if list(command[: len(PIP)]) != PIP:
                return plain(command, env=env, **options)
            assert server.stdin and server.stdout
            with tempfile.TemporaryDirectory() as work:
                outputs = [Path(work, "stdout"), Path(work, "stderr")]
                folder = options.get("cwd") or Path.cwd()
                request = [command[len(PIP) :], dict(env or os.environ), folder, outputs]
                print(json.dumps(request, default=str), file=server.stdin, flush=True)
                status = int(server.stdout.readline())
                return subprocess.CompletedProcess(command, status, *(file.read_text() for file in outputs))

        yield run
