"""Writes a small file in each call."""

from pathlib import Path

import places


def write(number):
    Path(f"result{number}.txt").write_text(str(number), encoding="utf-8")


if __name__ == "__main__":
    numbers = range(places.size())
    with places.pool() as pool:
        pool.map(write, numbers)
    assert all(Path(f"result{number}.txt").read_text(encoding="utf-8") == str(number) for number in numbers)
