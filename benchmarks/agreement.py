"""Shows which functions return the same bits on two computers, and what portable results cost.

    python -m benchmarks.agreement digests > here     on each computer, or with each Python; then `diff`
    python -m benchmarks.agreement portable           the cost of agreement="portable"

Without FMA: GLIBC_TUNABLES=glibc.cpu.hwcaps=-FMA,-AVX2_Usable,-FMA_Usable. With another kernel of OpenBLAS:
OPENBLAS_CORETYPE=Haswell.

`digests` finds other last bits if computers differ in these, on x86_64 Linux unless another system is named:

FMA (since 2013)      sin, cos, exp, pow, x**3, log2, atan and 11 more of math; random.gauss; numpy's sin
OpenBLAS's kernel     numpy's solve and inv; on old processors also dot
Python 3's version    sum of floats (3.12), statistics.stdev (3.11), math.hypot (3.10), erf (3.7)
Python 2 against 3    random.randrange, shuffle and sample, which return entirely different values
the math library      sinh, between an embedded Python's own libm and that of Debian 12
aarch64               exp2, cbrt, erf and erfc
Windows               24 functions
32-bit x86            nearly everything, even with SSE2: its only Python is Debian's, which computes with x87

With agreement="portable", all digests are equal on an emulated processor of 2008 and on one with AVX-512.
"""

import hashlib
import math
import os
import random
import statistics
import struct
import subprocess
import sys
import time
from collections.abc import Callable, Iterable, Iterator
from typing import Any

ONE = """
acos acosh asin asinh atan atanh cbrt cos cosh erf erfc exp exp2 expm1 gamma lgamma log log10 log1p log2 sin
sinh sqrt tan tanh
"""
TWO = "atan2 fmod hypot pow"
DRAWN = {"gauss": (0, 1), "betavariate": (2, 3), "expovariate": (1.5,), "gammavariate": (2, 3), "random": ()}
COUNT = 20_000


def of_python() -> Iterator[tuple[str, Iterable[float]]]:
    """Return the results of functions of the standard library for fixed numbers."""
    source = random.Random(1)
    xs, ys = ([source.uniform(0.01, 20) for _ in range(COUNT)] for _ in range(2))
    for name in filter(lambda name: hasattr(math, name), ONE.split()):
        function: Callable[[float], float] = getattr(math, name)
        scale, shift = {"acos": (21, 0), "asin": (21, 0), "atanh": (21, 0), "acosh": (1, 1)}.get(name, (1, 0))
        yield name, [function(x / scale + shift) for x in xs]
    for name in TWO.split():
        yield name, list(map(getattr(math, name), xs, ys))
    yield "x**3", [x**3 for x in xs]
    yield "x*y+0.1", [x * y + 0.1 for x, y in zip(xs, ys, strict=True)]
    for name, reduce in (("sum", sum), ("fsum", math.fsum), ("stdev", statistics.stdev)):
        yield name, [reduce(xs[start : start + 10]) for start in range(0, 5000, 10)]
    for name, arguments in DRAWN.items():
        draw = getattr(random.Random(2), name)
        yield f"random.{name}", [draw(*arguments) for _ in range(COUNT)]
    yield "random.randrange", [source.randrange(1000) for _ in range(COUNT)]


def of_numpy() -> Iterator[tuple[str, Any]]:
    """Return the same for numpy, if this Python has it."""
    try:
        import numpy as np  # noqa: PLC0415
    except ImportError:
        return

    source = np.random.default_rng(1)
    matrix, vector = source.random((200, 200)), source.random(200)
    yield from {
        "dot": matrix @ matrix,
        "solve": np.linalg.solve(matrix, vector),
        "inv": np.linalg.inv(matrix),
        "fft": np.fft.fft(vector),
        "np.sum": matrix.sum(0),
        "np.exp": np.exp(matrix),
        "np.sin": np.sin(matrix),
        "normal": source.normal(size=COUNT),
    }.items()


def print_digests() -> None:
    """Print a line for each function."""
    for name, numbers in of_python():
        values = list(map(float, numbers))
        print(name, hashlib.sha256(struct.pack(f"<{len(values)}d", *values)).hexdigest()[:16])
    for name, array in of_numpy():
        print(name, hashlib.sha256(array.tobytes()).hexdigest()[:16])


def print_speed() -> None:
    """Print milliseconds of CPU time for functions with other code for newer processors, the best of 5."""
    import numpy as np  # noqa: PLC0415

    xs = [random.Random(1).uniform(0.01, 20) for _ in range(COUNT)]
    matrix, vector = np.random.default_rng(1).random((1000, 1000)), np.random.default_rng(1).random(1_000_000)
    works: dict[str, Callable[[], object]] = {
        "`math.sin` of 20,000 numbers": lambda: [math.sin(x) for x in xs],
        "`x**3` of 20,000 numbers": lambda: [x**3 for x in xs],
        "numpy's `exp` of a million": lambda: np.exp(vector),
        "numpy's `sin` of a million": lambda: np.sin(vector),
        "numpy's `sort` of a million": lambda: np.sort(vector),
        "numpy's `dot` of 1,000 by 1,000": lambda: matrix @ matrix,
        "numpy's `solve` of 1,000 by 1,000": lambda: np.linalg.solve(matrix, vector[:1000]),
    }
    for name, work in works.items():
        times = []
        for _ in range(5):
            started = time.process_time()
            work()
            times.append(time.process_time() - started)
        print(f"{name}\t{1000 * min(times)}")


def print_portable() -> None:
    """Compare this processor with all its features, and with those that agreement="portable" permits."""
    from pymw_worker.supervisor import environment, portable  # noqa: PLC0415

    from benchmarks.tables import print_head, print_row  # noqa: PLC0415  digests need only this file

    usual = milliseconds(dict.fromkeys(environment.THREAD_VARIABLES, "1"))
    restricted = milliseconds(portable.variables(environment.THREAD_VARIABLES))
    print_head("the work", "usual", "portable", "portable ÷ usual")
    for name, before in usual.items():
        after = restricted[name]
        print_row(name, f"{before:.1f} ms", f"{after:.1f} ms", f"{after / before:.1f}")


def milliseconds(variables: dict[str, str]) -> dict[str, float]:
    """Return the times of `print_speed` in a new process with these environment variables."""
    command = [sys.executable, "-m", "benchmarks.agreement", "speed"]
    output = subprocess.check_output(command, env={**os.environ, **variables}, text=True)
    rows = [line.split("\t") for line in output.splitlines()]
    return {name: float(figure) for name, figure in rows}


if __name__ == "__main__":
    modes = {
        "digests": print_digests,
        "portable": print_portable,
        "speed": print_speed,
    }
    modes[sys.argv[1]]()
