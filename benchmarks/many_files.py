"""Maps a function over 10,000 files with files=True, on an embedded project with a real BOINC client.

python -m benchmarks.many_files [FILES] [BYTES OF EACH]      (10,000 of 10 kB; it needs `boinc`)

It prints the program's processor time and memory, and what the volunteer downloads beside what its calls
read. For comparison, it builds the code bundle of files=["photos/"], which every volunteer would download
whole.
"""

import os
import random
import subprocess
import sys
import tempfile
import threading
from contextlib import ExitStack, suppress
from pathlib import Path

from pymw_server.embedded.volunteer import Volunteer

from benchmarks.relay import CountedVolunteer

PROGRAM = """
import glob, resource, sys
import pymw

def measure(path, flat_field):
    with open(path, "rb") as photo, open(flat_field, "rb") as light:
        return len(photo.read()) if light.read(1) else 0

paths = sorted(glob.glob("photos/*.jpg"))
if sys.argv[2] == "named":
    with pymw.Master("boinc", project=sys.argv[1], files=True, environment=False) as master:
        nbytes = sum(master.map(measure, paths, ["flat_field.tif"] * len(paths)))
else:
    with pymw.Master("boinc", project=sys.argv[1], files=["photos/"], environment=False) as master:
        future = master.submit(measure, paths[0], None)
        nbytes = future.bundle.unpacked_size
        future.cancel()
usage = resource.getrusage(resource.RUSAGE_SELF)
print(nbytes, usage.ru_utime + usage.ru_stime, usage.ru_maxrss * 1024)
"""
FLAT_FIELD = 2_000_000  # bytes of a file that all calls name
# Arguments, bundles and large files that the client has downloaded, and those that stays have.
INPUTS = ("projects/*/[abl]*_*", "slots/*/pymw_stay/inputs/*")


class HeldFiles(threading.Thread):
    """Watches the files of tasks that a client and its workers have.

    Attributes:
        most: The most bytes that they have had at once.
    """

    def __init__(self, client: Volunteer) -> None:
        super().__init__()
        self.most = 0
        self.is_over = threading.Event()
        self._client = client

    def run(self) -> None:
        """Look five times a second; a client keeps a file for several seconds at least."""
        while not self.is_over.wait(0.2):
            present = 0
            for pattern in INPUTS:
                with suppress(FileNotFoundError):  # a stay has ended meanwhile
                    present += sum(map(size_of, self._client.folder.glob(pattern)))
            self.most = max(self.most, present)


def size_of(path: Path) -> int:
    """Return the bytes of a file; 0 if it is gone."""
    try:
        return path.stat().st_size
    except FileNotFoundError:
        return 0


def run(project: Path, how: str) -> tuple[int, str]:
    """Run the program; return the bytes that it prints, and a text about its time and memory."""
    done = subprocess.run([sys.executable, "program.py", project, how], stdout=subprocess.PIPE, check=True)
    nbytes, seconds, memory = map(float, done.stdout.split())
    return int(nbytes), f"{seconds:.1f} s of processor time, {memory / 1e6:.0f} MB of memory"


def main(folder: Path, files: int = 10_000, size: int = 10_000) -> None:
    """Print each line when it is known."""
    chance = random.Random(1)
    Path("program.py").write_text(PROGRAM, encoding="utf-8")
    Path("flat_field.tif").write_bytes(chance.randbytes(FLAT_FIELD))
    Path("photos").mkdir()
    for number in range(files):
        Path(f"photos/{number}.jpg").write_bytes(chance.randbytes(size))
    with ExitStack() as running:
        pool = CountedVolunteer(folder, running, False, 0)
        (client,) = pool.clients
        held = HeldFiles(client)
        held.start()
        try:
            read, cost = run(pool.lab, "named")
        finally:
            held.is_over.set()
        print(f"files=True: {cost}")
        print(f"  the calls name {(read + FLAT_FIELD) / 1e6:.1f} MB")
        print(f"  the volunteer downloads {pool.relay.replies / 1e6:.1f} MB, with Python and the worker")
        print(f"  and holds at most {held.most / 1e6:.1f} MB at once")
        client.stop(10)
        bundle, cost = run(pool.lab, "listed")
        print(f'files=["photos/"], until its first task is submitted: {cost}')
        print(f"  every volunteer downloads and holds {bundle / 1e6:.1f} MB, however few calls it makes")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        Path(temporary, "study").mkdir()
        os.chdir(Path(temporary, "study"))
        main(Path(temporary), *map(int, sys.argv[1:]))
