"""A real client on a 32-bit system attaches, is given the 32-bit application, and brings a result back."""

from pathlib import Path

import httpx
import pymw
import pytest
from pymw.interfaces.boinc import BOINCInterface

from tests.embedded.conftest import Lab
from tests.embedded.fake_volunteer import FakeVolunteer
from tests.support.chroot import Chroot
from tests.support.packages import Packages
from tests.support.soak import more
from tests.support.waiting import wait_for

pytestmark = pytest.mark.usual

PLATFORM = "i686-pc-linux-gnu"


def where():  # type: ignore[no-untyped-def]
    """Return the bits of a pointer, and the path of this Python."""
    import struct
    import sys

    return 8 * struct.calcsize("P"), sys.executable


def size_of_bytes(size):  # type: ignore[no-untyped-def]
    return len(bytes(size))  # its pages are never touched


def test_a_32_bit_client_is_given_its_application(
    chroot: Chroot, chroot_folder: Path, packages: Packages, lab: Lab
) -> None:
    lab.project.add_version(packages.get(PLATFORM, "none"))
    folder = chroot_folder / "client"
    # Under a 64-bit kernel a 32-bit client calls itself x86_64, and takes such applications.
    prefix = [*chroot.prefix(folder), "setarch", "i686"]
    with lab.explaining(), pymw.Master(BOINCInterface(lab.project.folder), portable=True) as master:
        future = master.submit(where)
        lab.add_client(folder=folder, prefix=prefix)
        assert future.result(300) == (32, "/usr/bin/python3")
        assert future.log["boinc-platform"] == PLATFORM
        assert PLATFORM in [path.name.rpartition("_")[2] for path in folder.glob("projects/*/pymw_*")]
        (host,) = lab.project.hosts()
        assert (host.platform, host.client) == (PLATFORM, "7.20.5")

        with httpx.Client(
            base_url=lab.project.settings.url.removesuffix("/pymw/"), trust_env=False, verify=False
        ) as http:
            wide = FakeVolunteer(http, lab.project.volunteer_key(), "6" * 32)
            wide.ask(0)
            future = master.submit(size_of_bytes, 3_000_000_000)
            wait_for(lambda: future.attempts == 2, "the repetition of its OverflowError", 300)
            wait_for(lambda: wide.ask().tasks(), "the 64-bit computer to get it", 300)
            future.cancel()


@pytest.mark.parametrize("size", more(3_000_000_000))
def test_what_overflows_there_is_repeated_once_a_64_bit_computer_has_come(
    chroot: Chroot,
    chroot_folder: Path,
    packages: Packages,
    lab: Lab,
    monkeypatch: pytest.MonkeyPatch,
    size: int,
) -> None:
    monkeypatch.setattr("pymw.dispatching.narrow_computers._LOOK_SECONDS", 0.0)
    lab.project.add_version(packages.get(PLATFORM, "none"))
    folder = chroot_folder / "client"
    with lab.explaining(), pymw.Master(BOINCInterface(lab.project.folder), portable=True) as master:
        lab.add_client(folder=folder, prefix=[*chroot.prefix(folder), "setarch", "i686"])
        error = master.submit(size_of_bytes, size).exception(300)
        assert type(error) is OverflowError, "the project has no other computer"

        large = master.options(memory=2.2e9).submit(where)
        wide = lab.add_client()
        assert large.result(300)[0] == 64
        wide.stop(10)
        future = master.submit(size_of_bytes, size)
        wait_for(lambda: future.attempts == 2, "the repetition", 300)
        wide.start()
        assert future.result(300) == size
