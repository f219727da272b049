"""Compares the cost of packing a call's arguments with that of pickling them.

python benchmarks/packing.py
"""

import timeit
from typing import Any

import cloudpickle
from pymw.programs import code_bundle

CALLS = 500
ARGUMENTS = {"numbers and a text": (1, 2.5, "text"), "collections": ([1, 2.5], {"k": "text"})}


def function(*args: Any, **kwargs: Any) -> None:
    """What is called."""


def main() -> None:
    """Measure, and print one line for each kind of arguments."""
    code = code_bundle.pickled(function)
    for name, args in ARGUMENTS.items():
        pack = timeit.Timer(lambda args=args: code.pack(args, {}))  # type: ignore[misc]
        dump = timeit.Timer(lambda args=args: cloudpickle.dumps((args, {})))  # type: ignore[misc]
        # In turns, so that a busy moment affects both.
        times = [(pack.timeit(CALLS), dump.timeit(CALLS)) for _ in range(40)]
        packing, pickling = (min(found) / CALLS * 1e6 for found in zip(*times, strict=True))
        print(f"{name}: packed in {packing:.1f} µs, pickled in {pickling:.1f} µs")


if __name__ == "__main__":
    main()
