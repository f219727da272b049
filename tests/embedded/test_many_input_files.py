"""Files that are too many for memory reach a real client that runs only signed tasks."""

import random
from collections.abc import Iterator
from pathlib import Path

import pymw
import pytest
from pymw.boinc.protocol.backend import Job
from pymw.boinc.remote import account_key
from pymw.files import data_files, parcels
from pymw.interfaces.boinc.jobs import JobMaker
from pymw_server.embedded.layout import Layout

from tests.embedded.conftest import Lab, opened
from tests.support.packages import Packages

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def signed(boinc_client: None, packages: Packages, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Lab]:
    with opened(tmp_path_factory.mktemp("signed"), packages, signed=True) as lab:
        lab.add_client(ncpus=2)
        yield lab


def write_files(folder: Path, seed: str) -> dict[str, bytes]:
    """Write files, some of which can be compressed; return their contents."""
    chance = random.Random(seed)
    contents = {f"{number}.dat": chance.randbytes(100_000 // number) * number for number in range(1, 6)}
    folder.mkdir()
    for name, content in contents.items():
        (folder / name).write_bytes(content)
    return contents


@pytest.mark.parametrize("way", ["folder", "URL"])
@pytest.mark.usefixtures("yes_to_guesses")
def test_the_task_gets_them(signed: Lab, way: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def read(*folders: str) -> list[dict[str, bytes]]:
        return [{path.name: path.read_bytes() for path in Path(folder).iterdir()} for folder in folders]

    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv(account_key.VARIABLE, signed.project.owner_key())
    monkeypatch.setattr(data_files, "_MAX_IN_MEMORY", 0)
    monkeypatch.setattr(parcels, "MAX_IN_ARGUMENTS", 0)
    listed, own, shared = (write_files(Path(name), way + name) for name in ("listed", "own", "shared"))
    submitted: list[Job] = []
    make = JobMaker.make
    monkeypatch.setattr(JobMaker, "make", lambda *args: submitted.append(make(*args)) or submitted[-1])
    address = str(signed.project.folder) if way == "folder" else signed.project.settings.url
    interface = pymw.BOINCInterface(address, key=Layout(signed.project.folder).task_key)
    with signed.explaining(), pymw.Master(interface, environment=False, files=[True, "listed/"]) as master:
        first = master.submit(read, "listed/", "own/", "shared/")
        second = master.submit(read, "listed/", "shared/")
        assert (first.result(200), second.result(200)) == ([listed, own, shared], [listed, shared])
    sticky = {file.sticky for job in submitted for file in job.workunit("arguments", "").inputs[2:]}
    assert sticky == {False, True}, "a volunteer keeps only the shared parcel"
    assert signed.project.large_files().files == 0, "the project would keep them for weeks"
