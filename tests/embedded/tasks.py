"""Functions that volunteers call, besides those of tests/client/jobs.py. Each travels as its source."""


def large(size):  # type: ignore[no-untyped-def]
    """Return this many incompressible bytes."""
    import hashlib

    pieces = [hashlib.sha256(str(i).encode()).digest() for i in range(size // 32)]
    return b"".join(pieces)


def rest(seconds):  # type: ignore[no-untyped-def]
    """Wait for this many seconds; return the time that it took."""
    import time

    time.sleep(seconds)
    return seconds


def square_when_released(x, seconds):  # type: ignore[no-untyped-def]
    """Return the square, this many seconds after the end of Lab.holding."""
    import os
    import time

    while os.path.exists("../../../../hold"):  # noqa: PTH110
        time.sleep(0.1)
    time.sleep(seconds)
    return x * x


def large_when_released(size):  # type: ignore[no-untyped-def]
    """Return incompressible bytes, after the end of Lab.holding."""
    import os
    import time

    while os.path.exists("../../../../hold"):  # noqa: PTH110
        time.sleep(0.1)
    return os.urandom(size)


def threads():
    """The number of threads for numpy and similar libraries."""
    import os

    return int(os.environ["OMP_NUM_THREADS"])
