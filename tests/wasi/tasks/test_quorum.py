"""Computers of different kinds compute the same bits in the wasi runtime, and others in their own Pythons."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import httpx
import pymw
import pytest
from pymw import errors
from pymw.interfaces.boinc import BOINCInterface

from tests.embedded.conftest import Lab, opened
from tests.embedded.fake_volunteer import FakeVolunteer
from tests.support.chroot import Chroot
from tests.support.packages import Packages
from tests.support.soak import only_soaking
from tests.support.wine import Wine
from tests.wasi.tasks import programs
from tests.windows.volunteer import Windows
from tests.windows.volunteering import work_on_all

pytestmark = only_soaking("programs for other platforms take minutes to build")

LINUX, OLD_LINUX, WINDOWS = "x86_64-pc-linux-gnu", "i686-pc-linux-gnu", "windows_intelx86"
FLOATS = 1_000_000


@contextmanager
def both_kinds(folder: Path, packages: Packages, platform: str, interpreter: str) -> Iterator[Lab]:
    """A project with both kinds of app versions for 64-bit Linux and another platform."""
    with opened(folder, packages) as lab:
        lab.project.add_version(packages.get(platform, interpreter))
        lab.project.add_version(packages.get(platform, interpreter, runtime="wasi"))
        lab.project.add_version(packages.get(LINUX, "none", runtime="wasi"))
        yield lab


@contextmanager
def submitted(lab: Lab) -> Iterator[tuple[pymw.Future, pymw.Future]]:
    """One task for two computers, in the wasi runtime and in the volunteers' own Pythons."""
    interface = BOINCInterface(lab.project.folder)
    interface.set_boinc_args(target_nresults=2, min_quorum=2, max_total_results=2)
    with lab.explaining(), pymw.Master(interface, portable=True) as master:
        same = master.options(runtime="wasi").submit(programs.floats, FLOATS)
        yield same, master.submit(programs.floats, FLOATS)


def expect_one_agreement(same: pymw.Future, other: pymw.Future) -> None:
    """Expect a value from the wasi task at once, and two different ones from the native task."""
    assert same.result(240) > 0
    with pytest.raises(errors.ResultsDisagree) as disagreement:
        other.result(240)
    assert len(set(disagreement.value.values)) == 2


def test_a_quorum_over_32_and_64_bits_agrees_at_once_and_native_pythons_never(
    boinc_client: None, chroot: Chroot, chroot_folder: Path, packages: Packages, tmp_path: Path
) -> None:
    with both_kinds(tmp_path, packages, OLD_LINUX, "none") as lab, submitted(lab) as futures:
        lab.add_client()
        folder = chroot_folder / "client"
        lab.add_client(folder=folder, prefix=[*chroot.prefix(folder), "setarch", "i686"])
        expect_one_agreement(*futures)
        assert {host.platform for host in lab.project.hosts()} == {LINUX, OLD_LINUX}


def test_a_quorum_over_linux_and_windows_agrees_at_once_and_native_pythons_never(
    boinc_client: None,
    chroot: Chroot,
    chroot_folder: Path,
    windows_python: Path,
    packages: Packages,
    tmp_path: Path,
) -> None:
    """Windows' client is a fake (tests/windows/volunteering.py): no package index has the real one."""

    def computer(plan_class: str) -> Windows:
        wine = Wine.create(chroot, chroot_folder / f"windows {plan_class}")
        return Windows(wine, windows_python, packages.get(WINDOWS, runtime=plan_class))

    with both_kinds(tmp_path, packages, WINDOWS, "auto") as lab, submitted(lab) as futures:
        lab.add_client()
        with httpx.Client(
            base_url=f"http://127.0.0.1:{lab.server.port}", timeout=30, trust_env=False
        ) as http:
            client = FakeVolunteer(http, lab.project.volunteer_key(), "0" * 32, [WINDOWS], ncpus=2)
            assert work_on_all(lab.project, client, computer) == 2
        expect_one_agreement(*futures)
        assert {host.platform for host in lab.project.hosts()} == {LINUX, WINDOWS}
