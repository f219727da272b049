"""The zombies of workers that stay leave room for tasks in a container or a small service."""

import resource

import pytest
from pymw_worker.posix import children, process_limit


@pytest.fixture(autouse=True)
def unlimited_user(monkeypatch):
    monkeypatch.setattr(resource, "getrlimit", lambda _: (resource.RLIM_INFINITY, resource.RLIM_INFINITY))


def system(root, membership, groups):
    (root / "proc" / "self").mkdir(parents=True)
    (root / "proc" / "self" / "cgroup").write_text(membership)
    for name, (most, current) in groups.items():
        group = root / "sys" / "fs" / "cgroup" / name
        group.mkdir(parents=True, exist_ok=True)
        (group / "pids.max").write_text(f"{most}\n")
        (group / "pids.current").write_text(f"{current}\n")
    return str(root)


@pytest.mark.parametrize(
    ("membership", "groups", "room"),
    [
        ("0::/\n", {"": (256, 16)}, 240),
        ("0::/a.slice/b.service\n", {"a.slice": (900, 800), "a.slice/b.service": (512, 12)}, 100),
        ("0::/a.slice/b.service\n", {"a.slice/b.service": ("max", 12)}, None),
        ("5:cpu,cpuacct:/x\n3:pids:/docker/1\n", {"pids": (100, 10), "cpu,cpuacct": (1, 0)}, 90),
        ("0::/\n", {"": (10, 12)}, 0),
        ("", {}, None),
    ],
)
def test_the_room_is_that_of_the_tightest_control_group(tmp_path, membership, groups, room):
    assert process_limit.room(system(tmp_path, membership, groups)) == room


def test_the_user_s_limit_counts(tmp_path, monkeypatch):
    monkeypatch.setattr(resource, "getrlimit", lambda _: (300, 400))
    assert process_limit.room(system(tmp_path, "0::/\n", {"": (1000, 0)})) == 300


@pytest.mark.parametrize("workers", [1, 2, 8, 256])
def test_all_workers_together_leave_most_of_the_room(workers):
    for room in (0, 30, 256, 4915, 10**6):
        assert workers * children.most_zombies(workers, room) <= room / 4
    assert children.most_zombies(workers, None) == children.most_zombies(workers, 10**6) >= 16
