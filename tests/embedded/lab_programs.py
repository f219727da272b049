"""The two programs of the soak lab, which have runs and are killed at any time.

python -m tests.embedded.lab_programs KIND PROJECT FOLDER SECONDS SEED

Each start writes the values that it gets into a new file in FOLDER, one line for each.
"""

import json
import os
import random
import sys
import tempfile
from concurrent.futures import as_completed
from pathlib import Path

import pymw

STEP = 0.1  # seconds
KINDS = ("mapping", "submitting")


def walk(name, steps, saves):
    """Sleep through the steps; return the name, the sum of the steps, and a mark of this very execution.

    Each process notes its steps in a temporary file, by which the lab counts all computing.
    """
    import os
    import tempfile
    import time

    from pymw_worker import checkpoint

    state = {"step": 0, "sum": 0}
    if saves:
        state = checkpoint.load(state)
    record, _ = tempfile.mkstemp(prefix=f"steps_{name}_")
    while state["step"] < steps:
        time.sleep(0.1)
        os.write(record, b".")
        state = {"step": state["step"] + 1, "sum": state["sum"] + state["step"]}
        if saves and state["step"] % 10 == 3:
            checkpoint.save(state)
    os.close(record)
    return name, state["sum"], os.urandom(8).hex()


def calls(kind: str, seconds: float, seed: int) -> list[tuple[str, int, bool]]:
    """Return the arguments of a program's calls, which together sleep for about this long.

    One program has only short calls. The other has long ones with checkpoints among them, of the same
    function, so that the project expects them to be short. Every other short call saves checkpoints, too.
    """
    chance = random.Random(f"{kind} {seed}")
    arguments, left = [], seconds / STEP
    while left > 0:
        is_long = kind == "submitting" and len(arguments) > 5 and chance.random() < 0.15
        steps = chance.randint(200, 600) if is_long else chance.randint(5, 30)
        saves = is_long or len(arguments) % 2 == 1
        arguments.append((f"{kind}{len(arguments)}", steps, saves))
        left -= steps
    return arguments


def main() -> None:
    kind, project, folder, seconds, seed = sys.argv[1:]
    arguments = calls(kind, float(seconds), int(seed))
    descriptor, _ = tempfile.mkstemp(prefix="values_", dir=folder)
    with pymw.Master("boinc", project, run=f"{Path(folder, 'run')}{os.sep}", portable=True) as master:
        if kind == "mapping":
            values = master.map(walk, *zip(*arguments, strict=True))
        else:
            futures = [master.submit(walk, *each) for each in arguments]
            values = (future.result() for future in as_completed(futures))
        for value in values:
            os.write(descriptor, json.dumps(value).encode() + b"\n")


if __name__ == "__main__":
    main()
