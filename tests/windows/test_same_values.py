"""A program on Linux gets from a Windows volunteer what it would compute itself, or a warning."""

from __future__ import annotations

import csv
import dataclasses
import datetime
import gzip
import io
import locale
import os
import pickle
import subprocess
import sys
from collections.abc import Iterator
from functools import partial
from os import listdir
from os.path import basename
from pathlib import Path, PurePosixPath, PureWindowsPath

import pymw
import pytest
from pymw_server.embedded.volunteer import Volunteer

from tests.embedded.conftest import opened
from tests.support import wine as wine_support
from tests.support.packages import Packages
from tests.support.soak import more
from tests.support.wine import Wine
from tests.windows.debian_client import prefix_with_wine

PLATFORM = "windows_intelx86"
SOON = 300.0
TABLE = Path("stations/oslo.csv")


@dataclasses.dataclass
class Sample:
    path: Path


class Table(type(Path())):
    def title(self) -> str:
        return self.stem.title()


class PicklesItself:
    def __init__(self, path: Path) -> None:
        self.path = path

    def __getstate__(self) -> bytes:
        return pickle.dumps(self.path)

    def __setstate__(self, state: bytes) -> None:
        self.path = pickle.loads(state)


def write_other_text() -> list:
    with gzip.open("out/packed.gz", "wt") as packed:
        packed.write("one\ntwo\n")
    Path("out/unpacked.txt").write_bytes(gzip.decompress(Path("out/packed.gz").read_bytes()))
    Path("out/packed.gz").unlink()  # it has a time in it
    seen = [isinstance(sys.__stderr__, io.TextIOWrapper)]
    descriptor = os.open("out/raw.txt", os.O_RDWR | os.O_CREAT | os.O_TRUNC)
    os.write(descriptor, b"one\n\x1atwo\n")
    os.lseek(descriptor, 0, os.SEEK_SET)
    seen += [os.read(descriptor, 99), os.fstat(descriptor).st_size]
    os.close(descriptor)
    Path("out/raw.txt").unlink()
    for mode in ("r+", "a+"):
        path = Path(f"out/{mode[0]}.txt")
        path.write_bytes(b"old\r\nolder\r\n")
        with path.open(mode) as file:
            seen.append(file.readline())
            print("new", file=file)
            file.seek(0)
            seen += [file.read(), file.mode]
    with io.TextIOWrapper(io.BytesIO(), "utf-16") as wrapper:
        wrapper.writelines(["a\n", "b\n"])
        wrapper.flush()
        return [*seen, wrapper.buffer.getvalue()]


def examine(paths: list, hidden: PicklesItself, absolute: Path, own: Table) -> dict:
    Path("out").mkdir(exist_ok=True)
    Path("out/text.txt").write_text("größe\n日本\n")
    with open("out/table.csv", "w") as table:  # noqa: PTH123  as scientists write it
        csv.writer(table).writerows([[1, 2], [3, 4]])
    with Path("out/both.txt").open("w+") as both:
        both.write("one\ntwo\n")
    with Path("journal.log").open("a") as journal:
        journal.write(f"second{os.linesep}")
    return {
        "other text": write_other_text(),
        "subclass": [own.title(), own.read_text(), own == TABLE, type(own.parent) is Table],
        "paths": [*paths, hidden.path, absolute, TABLE.with_suffix(".txt")],
        "are native": [type(path) is type(Path()) for path in (paths[0].path, hidden.path, TABLE)],
        "contents": [TABLE.read_text(), absolute.read_text(), absolute.resolve().read_text()],
        "from os": [basename(TABLE), sorted(listdir("stations"))],  # noqa: PTH119, PTH208
        "encoding": locale.getpreferredencoding().lower(),
    }


def of_the_computer() -> tuple[Path, datetime.datetime]:
    return Path(os.environ["SYSTEMROOT"]), datetime.datetime.fromtimestamp(1e9)


def renamed(suffix: str, path: object) -> object:
    return path.with_suffix(suffix)


def sum_of_squares() -> int:
    import numpy

    return int((numpy.arange(10_000) ** 2).sum())


def written() -> dict[str, bytes]:
    return {path.name: path.read_bytes() for path in [*Path("out").iterdir(), Path("journal.log")]}


def fill(folder: Path, monkeypatch: pytest.MonkeyPatch) -> tuple:
    """Go to a new folder with input files; return the arguments for `examine`."""
    (folder / "stations").mkdir(parents=True)
    monkeypatch.chdir(folder)
    TABLE.write_bytes("tag;größe\r\n1;3,5\r\n".encode())
    Path("journal.log").write_bytes(b"first\n")
    paths = [
        Sample(Path("a/b")),
        {Path("key"): PurePosixPath("/pure")},
        PureWindowsPath("c:/pure"),
        Path(".."),
    ]
    return paths, PicklesItself(Path("c/d")), TABLE.absolute(), Table(TABLE)


@pytest.fixture
def project(
    boinc_client: None, wine: Wine, packages: Packages, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> Iterator[Path]:
    """A project whose only volunteer has 32-bit Windows, and lives in Japan."""
    monkeypatch.setattr(wine_support, "ENVIRONMENT", {**wine_support.ENVIRONMENT, "TZ": "JST-9"})
    folder = wine.c / "BOINC"
    with (
        opened(tmp_path, packages, version=packages.get(PLATFORM, prefer="embedded")) as lab,
        lab.explaining(),
    ):
        url, key = lab.project.settings.url, lab.project.volunteer_key()
        client = Volunteer(folder, url, key, 1, prefix_with_wine(wine, folder))
        config = folder / "cc_config.xml"
        options = f"<options><alt_platform>{PLATFORM}</alt_platform>"
        config.write_text(config.read_text().replace("<options>", options))
        lab.clients.append(client)
        client.start()
        yield lab.project.folder


@pytest.mark.usefixtures("yes_to_guesses")
def test_paths_files_and_the_functions_of_os_are_as_in_the_program(
    project: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    arguments = fill(tmp_path / "program", monkeypatch)
    with pymw.Master("boinc", project=project) as master:
        examined = master.options(files=True).submit(examine, *arguments)
        as_source = master.options(portable=True).submit(partial(renamed, ".txt"), TABLE)
        computer = master.submit(of_the_computer)
        value, files = examined.result(SOON), written()
        assert as_source.result(SOON) == Path("stations/oslo.txt")
        root, local_time = computer.result(SOON)
    Path("journal.log").write_bytes(b"first\n")
    assert (value, files) == (examine(*arguments), written())
    assert type(root) is PureWindowsPath
    assert local_time == datetime.datetime.fromtimestamp(1e9), "the program has another zone"


FRENCH = """
import datetime, locale, sys, pymw
locale.setlocale(locale.LC_ALL, "fr_FR.UTF-8")
def month(number):
    return datetime.date(2020, number, 1).strftime("%B")
with pymw.Master("boinc", project=sys.argv[1]) as master:
    print(ascii(master.submit(month, 2).result()))
"""


def test_the_locale_has_its_encoding_and_is_a_doubt(project: Path, tmp_path: Path) -> None:
    subprocess.run(["localedef", "-i", "fr_FR", "-f", "UTF-8", tmp_path / "fr_FR.UTF-8"], check=True)
    (tmp_path / "french.py").write_text(FRENCH)
    command = [sys.executable, tmp_path / "french.py", project]
    variables = {**os.environ, "LOCPATH": str(tmp_path)}
    done = subprocess.run(command, env=variables, capture_output=True, text=True, timeout=SOON, check=False)
    assert done.stdout.strip() == ascii("février"), done.stderr
    assert "locale on another system (win32)" in done.stderr


# Later versions use `crealf`, which Wine lacks. In CI, tests/remote/test_platforms.py has the warning.
@pytest.mark.python311(reason="this numpy has no wheels for the latest versions")
@pytest.mark.parametrize("numpy", more("numpy==2.0.2", "numpy==1.26.4"))
def test_numpy_overflows_with_a_warning(project: Path, caplog: pytest.LogCaptureFixture, numpy: str) -> None:
    with pymw.Master("boinc", project=project, packages=numpy) as master:
        assert master.submit(sum_of_squares).result(SOON) == -1724114088
    assert f"has run on {PLATFORM}, where numpy's default integer has 32 bits" in caplog.text
