"""Writes a file and saves a checkpoint at each step."""

from pathlib import Path

import places
from pymw_worker import checkpoint


def simulate(steps):
    for step in range(checkpoint.load(0), steps):
        Path(f"frame{step}.txt").write_text(str(step), encoding="utf-8")
        checkpoint.save(step + 1)
    return len(list(Path().glob("frame*.txt")))


if __name__ == "__main__":
    steps = places.size(100)
    with places.master(outputs=False) as master:
        assert master.submit(simulate, steps).result() == steps
