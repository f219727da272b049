"""Writes a small file in each call of a run."""

from pathlib import Path

import places


def write(number):
    return Path(f"result{number}.txt").write_text("done", encoding="utf-8")


if __name__ == "__main__":
    numbers = range(places.size())
    with places.master(run="study") as master:
        assert list(master.map(write, numbers)) == [4] * len(numbers)
