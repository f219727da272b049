"""A program with a different secret in each place, and a search of all that its volunteer can download."""

import bz2
import gzip
import io
import lzma
import os
import re
import secrets
import subprocess
import tarfile
import zipfile
import zlib
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import zstandard
from pymw_worker.formats import container

from tests.embedded.conftest import Lab
from tests.master.programs import write
from tests.support.waiting import wait_for

SECONDS = 240.0
NAMED_FILE = "lab/units.json"
NAMED = {"named", NAMED_FILE}  # the places that the calls do read, which show that the search works

# `secret(place)` reads a file outside of the program's directory, because sources travel.
FILES = {
    "vault.py": """
import os
def secret(place):
    path = os.path.join(os.environ.get("VAULT", "none"), place)
    return open(path).read() if os.path.exists(path) else "the import's value"
""",
    "database.py": "from vault import secret\nDSN = 'host=db password=' + secret('indirect-module')\n",
    "lab/__init__.py": "from vault import secret\nfrom . import cohort, tables\nOWNER = secret('package')\n",
    "lab/tables.py": "from vault import secret\nROWS = [secret('submodule')]\n",
    "lab/cohort.py": """
import database, pathlib
from vault import secret
RATE = secret("named")
PATIENTS = [{"name": secret("module")}] * 3
LARGE = secret("large-variable").encode() * 100_000
FILLED, ASSIGNED, HOOKS = [], None, {}
def count(rows=secret("default")):
    return len(PATIENTS), database.DSN
def units():
    return (pathlib.Path(__file__).parent / "units.json").read_text()
def closed(text):
    return lambda: text
describe = closed(secret("closure"))
class Model:
    notes = secret("module-class")
    def rate(self):
        return RATE
class Archive:
    rows = secret("unused-class")
""",
}
BESIDE_THE_CODE = [
    *("beside.csv", "guessed.csv", "data/visits.csv", ".env", "lab/scans/head.nii"),
    *(f"lab/records.{suffix}" for suffix in ("json", "txt", "nii", "pkl", "docx", "ipynb")),
]
PROGRAM = """
import os, sys, time
import numpy, pandas, pyarrow, pymw
import lab
from vault import secret

PRIVATE = secret("script")
FOR_HOOK = secret("global-of-hook")
lab.cohort.FILLED.append(secret("filled"))
lab.cohort.ASSIGNED = secret("assigned")
lab.cohort.HOOKS["report"] = lambda: FOR_HOOK
os.environ["STUDY"] = secret("assigned-environment")

class Study:
    rows = secret("script-class")
    word = "LITERAL"
    def size(self):
        return 2

def pair(place):
    return ["public", secret(place)]

def table(place):
    return pandas.DataFrame({"name": pair(place), "age": [50, 60]})

VIEW = numpy.array(pair("global-view"), "S")[:1]
SLICES = [
    numpy.array(pair("view"), "S")[:1],
    numpy.array([pair("column")] * 100_000, "S")[:, 0],
    numpy.array([(50, secret("field"))], [("age", "i4"), ("name", "S40")])[["age"]],
    table("rows").iloc[:1],
    table("columns")[["age"]],
    table("index").set_index("name").iloc[:1],
    table("levels").set_index(["name", "age"]).iloc[:1],
    pyarrow.array(pair("arrow-array"))[:1],
    pyarrow.table({"name": pair("arrow-table")}).slice(0, 1),
]
GLOBAL_TABLE = table("global-levels").set_index(["name", "age"]).iloc[:1]

def named(model):
    return model.rate(), Study().size(), lab.cohort.RATE, VIEW.tolist(), GLOBAL_TABLE.index.tolist()

def computed(model, name):
    return getattr(model, name)(), lab.cohort.RATE

def lengths(values):
    return list(map(len, values))

def may_read(day):
    return open("guessed.csv").read() if time.time() < day else lab.cohort.units()

calls = [(named, lab.cohort.Model()), (computed, lab.cohort.Model(), "rate"), (lengths, SLICES)]
with pymw.Master("boinc", project=sys.argv[1], environment=False, run="./run") as master:
    futures = [master.submit(*call) for call in calls]
    mapped = master.map(lengths, [SLICES], chunksize=2)
    with_files = master.options(files=True).submit(may_read, 0)
    assert with_files.result() == may_read(0)
    assert [future.result() for future in futures] == [function(*rest) for function, *rest in calls]
    assert list(mapped) == [lengths(SLICES)]
"""
JOBS = 5
WITH_TENSORS = PROGRAM.replace(
    "def named(model):",
    """
import torch

def tensor(place):
    return torch.tensor([[0] * 24, list(secret(place).encode())], dtype=torch.uint8)

SLICES += [tensor("tensor-row")[0], tensor("tensor-rows")[:1], tensor("tensor-column").T[:, 0]]
VIEW = tensor("global-tensor")[0]

def named(model):""",
)


def leaks(lab: Lab, python: str | Path, program: str) -> set[str]:
    """Run a program under a new client, and return the places whose secrets a volunteer can find."""
    sources = "".join([program, *FILES.values()])
    places = re.findall(r"""(?:secret|pair|table|tensor)\(["']([\w-]+)["']\)""", sources)
    files = [*BESIDE_THE_CODE, NAMED_FILE]
    planted = {place: secrets.token_hex(12) for place in [*places, *files, "literal", "environment"]}
    folder, vault = lab.folder / "study", lab.folder / "vault"
    write(vault, planted)
    write(folder, {**FILES, "program.py": program.replace("LITERAL", planted["literal"])})
    write(folder, {name: planted[name] for name in files})
    environment = {**os.environ, "VAULT": str(vault), "LAB_NOTE": planted["environment"]}
    command = [python, "program.py", lab.project.folder]
    downloads: set[bytes] = set()
    with subprocess.Popen(command, cwd=folder, env=environment, stdin=subprocess.DEVNULL) as process:
        try:
            # The project deletes a job's files when it has ended.
            wait_for(lambda: process.poll() is not None or _queued(lab) >= JOBS, "the jobs", SECONDS)
            downloads.update(_contents(lab.project.folder / "download"))
            # Its Python has the libraries, so that the test needs no layers of a hundred megabytes.
            search_path = os.pathsep.join([str(Path(python).parent), os.environ["PATH"]])
            client = lab.add_client(ncpus=JOBS, prefix=["env", f"PATH={search_path}"])
            assert process.wait(SECONDS) == 0, lab.tell()
        finally:
            process.kill()
    client.stop(10)
    downloads.update(_contents(lab.project.folder / "download"), _contents(client.folder))
    everything = [part for data in downloads for part in unpacked(data)]
    return {place for place, text in planted.items() if _is_in(text, everything)}


def _queued(lab: Lab) -> int:
    return lab.project.counts().results_unsent


def _contents(folder: Path) -> list[bytes]:
    return [path.read_bytes() for path in folder.rglob("*") if path.is_file()]


def _is_in(text: str, files: list[bytes]) -> bool:
    forms = text.encode(), text.encode("utf-16-le"), text.encode("utf-32-le")
    return any(form in data for data in files for form in forms)


def unpacked(data: bytes) -> Iterator[bytes]:
    """Yield a file, and all that is packed in it, at any depth."""
    yield data
    for part in _parts(data):
        yield from unpacked(part)


def _parts(data: bytes) -> list[bytes]:
    if header := re.match(rb"PYMW \d+ ([a-z]+)\n", data):
        box = container.read(data, header[1].decode())
        return [box.read(name) for name in box.members]
    decompressors = {
        b"\x1f\x8b": gzip.decompress,
        b"\xfd7zXZ": lzma.decompress,
        b"BZh": bz2.decompress,
        b"\x28\xb5\x2f\xfd": lambda packed: zstandard.ZstdDecompressor().stream_reader(packed).readall(),
    }
    for magic, decompress in decompressors.items():
        if data.startswith(magic):
            return [decompress(data)]
    if zipfile.is_zipfile(io.BytesIO(data)):
        with zipfile.ZipFile(io.BytesIO(data)) as archive:
            return [archive.read(name) for name in archive.namelist()]
    if data[257:262] == b"ustar":
        with tarfile.open(fileobj=io.BytesIO(data)) as tar:
            return [tar.extractfile(member).read() for member in tar if member.isfile()]
    return _embedded(data)


def _embedded(data: bytes) -> list[bytes]:
    """Return the streams of zlib that are somewhere inside a file, such as a pickle."""
    parts = []
    for start in re.finditer(rb"\x78[\x01\x5e\x9c\xda]", data):
        with suppress(zlib.error):
            stream = zlib.decompressobj()
            part = stream.decompress(memoryview(data)[start.start() :])
            parts += [part] if stream.eof else []
    return parts
