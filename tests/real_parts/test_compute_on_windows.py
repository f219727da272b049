"""`pymw project serve --compute` on a Windows laptop that has BOINC installed."""

import dataclasses
from pathlib import Path

import pytest
from pymw_packager import task_keys
from pymw_packager.client_process import ClientProcess, free_port
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project

from tests.reach import roots
from tests.reach.plugin import Reached
from tests.real_parts import parts
from tests.support.packages import Packages
from tests.windows.scientist import scientist

SECONDS = 3000
# The first server is killed, and its client lives on. The second must end that one, and start its own.
PROGRAM = """
import pathlib, subprocess, sys
import pymw
from pymw_packager.client_process import answers

def square(number):
    return number * number

if __name__ == "__main__":
    serve = [sys.executable, "-m", "pymw.project", "serve", "lab", "--compute", "1", "--no-build"]
    ports = []
    with open("serve.log", "ab") as log, pymw.Master("boinc", project="lab", portable=True) as master:
        for number in (2, 3):
            server = subprocess.Popen(serve, stdout=log, stderr=log)
            value = master.submit(square, number).result()
            server.kill()
            server.wait()
            ports.append(int(pathlib.Path("lab/client/client.port").read_text()))
            print(value, [answers(port) for port in ports])
"""

pytestmark = [*parts.needs(parts.WINDOWS_CLIENT), pytest.mark.timeout(SECONDS + 600)]


def test_the_laptop_computes_also_after_its_server_was_killed(
    boinc_client: None, wheel: Path, packages: Packages, reached: Reached
) -> None:
    """The client's code page lacks the letters of the project's path."""
    reached(table="real", system="Wine 10", python="embedded", tried="`serve --compute`, with a kill")
    with scientist(roots.wine("trixie", "amd64"), wheel) as laptop:
        lab, log = laptop.folder / "lab", laptop.folder / "serve.log"
        laptop.run("pymw", "project", "create", "lab", "--url", f"http://127.0.0.1:{free_port()}/pymw/")
        key = task_keys.read_public(Layout(lab).task_key.with_suffix(".pub"))
        with Project(lab) as project:
            project.add_version(packages.get("windows_intelx86", trust=(key,)))
        parts.install_client(laptop.wine)
        laptop.wine = dataclasses.replace(laptop.wine, has_services=True)
        (laptop.folder / "program.py").write_text(PROGRAM, encoding="utf-8")
        try:
            printed = laptop.run("python", "program.py", timeout=SECONDS)
        finally:
            print(log.read_text(errors="replace"))
        reached(client=ClientProcess(lab / "client").version().removeprefix("BOINC client "))
        assert printed.splitlines() == ["4 [True]", "9 [False, True]"]
        assert b"does not compute" not in log.read_bytes()
