"""Asks at each step whether a checkpoint is due."""

import places
from pymw_worker import checkpoint


def add_up(steps):
    step, total = checkpoint.load((0, 0))
    while step < steps:
        step, total = step + 1, total + step
        if checkpoint.every(60):
            checkpoint.save((step, total))
    return total


if __name__ == "__main__":
    steps = places.size(200_000)
    with places.master() as master:
        assert master.submit(add_up, steps).result() == steps * (steps - 1) // 2
