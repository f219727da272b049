"""Files in the place of the kernel's figures of memory, so that tests need not use up the machine's."""

from pathlib import Path

import pytest
from pymw_worker.posix import memory


class Meminfo:
    """The memory of a computer with 1000 MB, of which 900 are available at first. It has no control groups.

    Attributes:
        statement: Makes a worker read it.
    """

    def __init__(self, folder: Path) -> None:
        self.path = folder / "meminfo"
        self.swaps = folder / "swaps"
        self.zfs_cache = folder / "arcstats"
        self._root = folder / "kernel"
        paths = {"MEMINFO": self.path, "SWAPS": self.swaps, "ZFS_CACHE": self.zfs_cache}
        self._paths = {name: str(path) for name, path in {**paths, "GROUPS_ROOT": self._root}.items()}
        self.statement = f"import pymw_worker.posix.memory as memory;vars(memory).update({self._paths!r})"
        self.set(900)

    def use(self, monkeypatch: pytest.MonkeyPatch) -> None:
        """Make this process read it."""
        for name, path in self._paths.items():
            monkeypatch.setattr(memory, name, path)

    def set(self, available: int, swap: int = 0, total: int = 1000) -> None:
        """State these megabytes."""
        sizes = {"MemTotal": total, "MemFree": 5, "MemAvailable": available, "SwapFree": swap}
        sizes["AnonPages"] = max(0, total - available - 50)
        _replace(self.path, "".join(f"{name}: {size << 10:8d} kB\n" for name, size in sizes.items()))

    def set_swaps(self, devices: dict[str, tuple[int, int, int]]) -> None:
        """State the size and the use of each swap device or file, in megabytes, and its priority."""
        lines = ["Filename\t\t\t\tType\t\tSize\t\tUsed\t\tPriority\n"]
        for name, (size, used, priority) in devices.items():
            kind = "partition" if name.startswith("/dev/") else "file"
            lines.append(f"{name:40}{kind}\t{size << 10}\t\t{used << 10}\t\t{priority}\n")
        _replace(self.swaps, "".join(lines))

    def set_swappiness(self, value: int, group: str = "") -> None:
        """State vm.swappiness, or the setting of a group of version 1."""
        path = f"sys/fs/cgroup/{group}/memory.swappiness" if group else "proc/sys/vm/swappiness"
        _replace(self._root / path, f"{value}\n")

    def join(self, line: str) -> None:
        """Put all processes into the control group of this line of /proc/self/cgroup."""
        _replace(self._root / "proc/self/cgroup", f"{line}\n")

    def set_group(self, path: str, files: dict[str, int | str], **stat: int) -> None:
        """State the megabytes in the files of a group below /sys/fs/cgroup, and in its memory.stat."""
        group = self._root / "sys/fs/cgroup" / path
        _replace(group / "memory.stat", "".join(f"{name} {size << 20}\n" for name, size in stat.items()))
        for name, size in files.items():
            _replace(group / f"memory.{name}", f"{size << 20 if isinstance(size, int) else size}\n")


def _replace(path: Path, text: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    new = path.with_name("new")
    new.write_text(text)
    new.replace(path)


def score(pid: object) -> int:
    """Return a process's oom_score_adj."""
    return int(Path(f"/proc/{pid}/oom_score_adj").read_text())
