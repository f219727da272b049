"""Reads a small file in each call."""

from pathlib import Path

import places


def count_words(path):
    return len(Path(path).read_text(encoding="utf-8").split())


if __name__ == "__main__":
    paths = [f"text{number}.txt" for number in range(places.size(100))]
    for number, path in enumerate(paths):
        Path(path).write_text("word " * (number % 50), encoding="utf-8")
    with places.pool() as pool:
        assert pool.map(count_words, paths) == [number % 50 for number in range(len(paths))]
