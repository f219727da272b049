"""The parts of a view that need no namespace: following links, and reading the table of mounts."""

import os
import random
from pathlib import Path

from pymw_worker.posix import mounts, view

NAMES = ["a", "b", "c", "d"]


def some_path(chance: random.Random) -> str:
    return "/".join(chance.choices([*NAMES, *NAMES, "..", "."], k=chance.randint(1, 3)))


def test_a_plan_follows_links_as_the_kernel_does(tmp_path: Path) -> None:
    chance, found = random.Random(1), 0
    for number in range(20):
        top = tmp_path.resolve() / str(number)
        (top / "a/a").mkdir(parents=True)
        for folder in (top, top / "a", top / "a/a"):
            (folder / "b").touch()
            (folder / "c").symlink_to(some_path(chance))
            (folder / "d").symlink_to(f"{top}/{some_path(chance)}")
        plan = view.Plan([])
        for _ in range(50):
            path = f"{top}/{some_path(chance)}"
            expected = os.path.realpath(path) if os.access(path, os.F_OK) else None
            assert plan.resolve(path) == expected, path
        found += sum(link.startswith(str(top)) for link in plan.links)
    assert found > 10


def test_a_mount_may_have_any_name() -> None:
    chance = random.Random(2)
    for _ in range(200):
        name = b"/" + bytes(chance.choices(b" \t\n\r\\0134a\xc3\xbc\x85\xff", k=8))
        escaped = b"".join(b"\\%03o" % byte if byte in b" \t\n\\" else bytes([byte]) for byte in name)
        lines = [
            b"2 1 0:5 / %s %s shared:1 - tmpfs a rw\n" % (escaped, each) for each in (b"ro", b"rw,nodev")
        ]
        assert mounts.listed(b"".join(lines)) == [(os.fsdecode(name), ["rw", "nodev"])]
