"""Measures the memory that a directory of files takes on its way to a task.

python -m benchmarks.file_memory [FILES] [BYTES OF EACH] [CHOICE...]     (199 of 5 MB; Linux)

One task reads all files. The directory is listed with files=["photos/"], is the argument of a call with
files=True, or its files are the items of such an argument. The ways are `generic`, `multicore`, and an
embedded project by its `directory` or its `url`, where the program ends when the project has the job.
Choices such as `generic listed` select ways and namings; by default all are measured.
"""

import os
import random
import re
import subprocess
import sys
import tempfile
from pathlib import Path

from tests.embedded.conftest import Lab, opened
from tests.support.packages import Packages

PROGRAM = """
import glob, os, resource, sys, time
import pymw

def peak():
    with open("/proc/self/status") as status:
        return int(status.read().split("VmHWM:")[1].split()[0]) // 1000

def in_files(paths):
    nbytes = 0
    for path in paths:
        with open(path, "rb") as photo:
            nbytes += len(photo.read())
    return nbytes, peak()

def in_folder(folder):
    return in_files([os.path.join(folder, name) for name in os.listdir(folder)])

if __name__ == "__main__":
    naming, interface, *project = sys.argv[1:]
    options = {"environment": False} if project else {"max_workers": 1}
    if project:
        interface = pymw.BOINCInterface(project[0], account=project[1] if project[1:] else None)
    with pymw.Master(interface, files=["photos/"] if naming == "listed" else True, **options) as master:
        if naming == "items":
            future = master.submit(in_files, glob.glob("photos/*.jpg"))
        else:
            future = master.submit(in_folder, "photos/")
        if project:
            while not future.done() and not glob.glob("../*/lab/**/*arguments_*", recursive=True):
                time.sleep(0.1)
            task = "" if future.cancel() else f"; {future.exception()}"
        else:
            nbytes, memory = future.result()
            task = f", the task {memory} MB; it has read {nbytes // 10**6} MB"
    seconds = sum(resource.getrusage(resource.RUSAGE_SELF)[:2])
    print(f"the program {peak()} MB and {seconds:.0f} s of processor time{task}")
"""
WAYS = ("generic", "multicore", "directory", "url")
NAMINGS = ("listed", "argument", "items")


def run(*arguments: str) -> str:
    """Run the program; return its figures, or its error."""
    command = [sys.executable, "program.py", *arguments]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    return done.stdout.strip() or done.stderr.splitlines()[-1]


def on_project(lab: Lab, naming: str, way: str) -> str:
    """Submit to a project; return the figures of the program and of the server."""
    (lab.folder / "account").touch(0o600)
    (lab.folder / "account").write_text(lab.project.owner_key(), encoding="ascii")
    by_url = lab.project.settings.url, str(lab.folder / "account")
    figures = run(naming, "boinc", *(by_url if way == "url" else [str(lab.project.folder)]))
    status = Path(f"/proc/{lab.server._process.pid}/status").read_text(encoding="ascii")
    (kilobytes,) = re.findall(r"VmHWM:\s+(\d+)", status)
    return f"{figures}, the server {int(kilobytes) // 1000} MB"


def main(folder: Path, files: int, size: int, choices: list[str]) -> None:
    """Print each line when it is known."""
    content = random.Random(1).randbytes(size)
    Path("program.py").write_text(PROGRAM, encoding="utf-8")
    Path("photos").mkdir()
    for number in range(files):
        Path(f"photos/{number}.jpg").write_bytes((b"%d " % number + content)[:size])
    packages = Packages(folder)
    for way in [way for way in WAYS if way in choices] or WAYS:
        for naming in [naming for naming in NAMINGS if naming in choices] or NAMINGS:
            if way in ("generic", "multicore"):
                figures = run(naming, way)
            else:
                with tempfile.TemporaryDirectory(dir=folder) as own, opened(Path(own), packages) as lab:
                    figures = on_project(lab, naming, way)
            print(f"{way}, {naming}: {figures}", flush=True)


if __name__ == "__main__":
    files, size = map(int, sys.argv[1:3] or (199, 5_000_000))
    with tempfile.TemporaryDirectory() as temporary:
        Path(temporary, "study").mkdir()
        os.chdir(Path(temporary, "study"))
        main(Path(temporary), files, size, sys.argv[3:])
