"""Runs a program of this directory in one kind of pool, for benchmarks/real_programs.py.

python k_means.py pool | dask ADDRESS | pymw PROJECT [--spot-check]

Each line of stdin starts a round. A line of stdout has its seconds, and a hash of its values.
"""

# A program must not import the libraries of the pools that it does not use.
# ruff: noqa: PLC0415

import hashlib
import sys
import time
from collections.abc import Callable, Iterable, Iterator
from typing import Any

PROCESSORS = 2


class DaskPool:
    """The `map` of a Pool, on Dask's workers."""

    def __init__(self, address: str) -> None:
        import distributed

        self._client = distributed.Client(address)

    def map(self, function: Callable[..., Any], items: Iterable[Any]) -> list[Any]:
        """Return the values of all calls."""
        return list(self._client.gather(self._client.map(function, list(items), pure=False)))

    def terminate(self) -> None:
        """Disconnect."""
        self._client.close()


def run(rounds: Callable[[Any], Iterator[Any]], initializer: Callable[[], None] | None = None) -> None:
    """Make rounds until stdin ends. The first one includes the start of the pool."""
    pool = values = None
    try:
        for _ in sys.stdin:
            started = time.monotonic()
            if values is None:
                pool = _pool(initializer)
                values = rounds(pool)
            value = next(values)
            print(time.monotonic() - started, _hash_of(value), flush=True)
    finally:
        if pool is not None:
            pool.terminate()


def _pool(initializer: Callable[[], None] | None) -> Any:
    kind = sys.argv[1]
    if kind == "dask":
        return DaskPool(sys.argv[2])
    if kind == "pymw":
        import pymw

        spot_check = "--spot-check" in sys.argv
        return pymw.Pool(
            PROCESSORS, initializer, interface="boinc", project=sys.argv[2], spot_check=spot_check
        )
    import multiprocessing

    return multiprocessing.Pool(PROCESSORS, initializer)


def _hash_of(value: Any) -> str:
    if isinstance(value, list):
        return hashlib.sha256("".join(map(_hash_of, value)).encode()).hexdigest()
    data = value.tobytes() if hasattr(value, "tobytes") else repr(value).encode()
    return hashlib.sha256(data).hexdigest()
