"""A file in the place of /proc/meminfo, so that tests need not use up the machine's memory."""

from pathlib import Path


class Meminfo:
    """The memory of a computer with 1000 MB, of which 900 are available at first.

    Attributes:
        statement: Makes a worker read it.
    """

    def __init__(self, folder: Path) -> None:
        self.path = folder / "meminfo"
        self.statement = f"import pymw_worker.posix.memory as memory;memory.MEMINFO={str(self.path)!r}"
        self.set(900)

    def set(self, available: int, swap: int = 0, total: int = 1000) -> None:
        """State these megabytes."""
        sizes = {"MemTotal": total, "MemFree": 5, "MemAvailable": available, "SwapFree": swap}
        new = self.path.with_suffix(".new")
        new.write_text("".join(f"{name}: {size << 10:8d} kB\n" for name, size in sizes.items()))
        new.replace(self.path)


def score(pid: object) -> int:
    """Return a process's oom_score_adj."""
    return int(Path(f"/proc/{pid}/oom_score_adj").read_text())
