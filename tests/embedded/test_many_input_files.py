"""Files that are too many for memory reach a real client that runs only signed tasks."""

import random
from collections.abc import Iterator
from pathlib import Path

import pymw
import pytest
from pymw.boinc.remote import account_key
from pymw.files import data_files
from pymw_server.embedded.layout import Layout

from tests.bench.packages import Packages
from tests.embedded.conftest import Lab, opened

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def signed(boinc_client: None, packages: Packages, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Lab]:
    with opened(tmp_path_factory.mktemp("signed"), packages, signed=True) as lab:
        lab.add_client(ncpus=2)
        yield lab


def write_files(folder: Path, seed: str) -> dict[str, bytes]:
    """Write files, some of which can be compressed; return their contents."""
    chance = random.Random(seed)
    contents = {f"{number}.dat": chance.randbytes(20_000 // number) * number for number in range(1, 6)}
    folder.mkdir()
    for name, content in contents.items():
        (folder / name).write_bytes(content)
    return contents


@pytest.mark.parametrize("way", ["folder", "URL"])
def test_the_task_gets_them(signed: Lab, way: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def read(folder: str) -> dict[str, bytes]:
        return {path.name: path.read_bytes() for path in Path(folder).iterdir()}

    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv(account_key.VARIABLE, signed.project.owner_key())
    monkeypatch.setattr(data_files, "_MAX_IN_MEMORY", 0)
    listed = write_files(Path("listed"), way)
    address = str(signed.project.folder) if way == "folder" else signed.project.settings.url
    interface = pymw.BOINCInterface(address, key=Layout(signed.project.folder).task_key)
    with signed.explaining(), pymw.Master(interface, environment=False) as master:
        assert master.options(files=["listed/"]).submit(read, "listed/").result(200) == listed
    assert signed.project.large_files().files == 0, "the project would keep them for weeks"
