"""A large array in the arguments of many tasks is downloaded once."""

from __future__ import annotations

import random

import pymw

from tests.embedded.conftest import Lab

SOON = 300.0


def pick(parts: dict[str, bytearray], number: int) -> int:
    value = parts["data"][number] + parts["data"][-1]
    parts["data"][-1] = 0  # no other call may see this
    return value


def test_a_client_downloads_a_large_argument_once(lab: Lab) -> None:
    parts = {"data": bytearray(random.Random(1).randbytes(3_000_000) + b"\7")}
    lab.add_client()
    with lab.explaining(), pymw.Master("boinc", project=lab.project.folder) as master:
        futures = [master.submit(pick, parts, number) for number in range(2)]
        wanted = [value + 7 for value in parts["data"][:2]]
        assert [future.result(SOON) for future in futures] == wanted
        large = [path for path in (lab.folder / "client0").glob("projects/*/*") if "bundle" in path.name]
        assert [path.stat().st_size // 1_000_000 for path in large] == [3]
