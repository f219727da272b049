"""Shows which functions return the same bits on two computers, and how long a server compares results.

    python benchmarks/agreement.py digests > here     on each computer, or with each Python; then `diff`
    python benchmarks/agreement.py portable           the cost and effect of agreement="portable"
    python benchmarks/agreement.py times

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
import tempfile
import time
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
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
    """Print milliseconds of CPU time for functions with other code for newer processors, the best of 15."""
    import numpy as np  # noqa: PLC0415

    xs = [random.Random(1).uniform(0.01, 20) for _ in range(COUNT)]
    matrix, vector = np.random.default_rng(1).random((1000, 1000)), np.random.default_rng(1).random(1_000_000)
    works: dict[str, Callable[[], object]] = {
        "20,000 math.sin": lambda: [math.sin(x) for x in xs],
        "20,000 x**3": lambda: [x**3 for x in xs],
        "np.exp of 1,000,000": lambda: np.exp(vector),
        "np.sin of 1,000,000": lambda: np.sin(vector),
        "np.sort of 1,000,000": lambda: np.sort(vector),
        "dot of 1000 x 1000": lambda: matrix @ matrix,
        "solve of 1000 x 1000": lambda: np.linalg.solve(matrix, vector[:1000]),
    }
    for name, work in works.items():
        times = []
        for _ in range(15):
            started = time.process_time()
            work()
            times.append(time.process_time() - started)
        print(f"{name}\t{1000 * min(times):.1f}")


def print_portable() -> None:
    """Compare this processor with all its features, and with those that agreement="portable" permits."""
    from pymw_worker.supervisor import environment, portable  # noqa: PLC0415

    one_thread = dict.fromkeys(environment.THREAD_VARIABLES, "1")
    without_fma = {
        "GLIBC_TUNABLES": "glibc.cpu.hwcaps=-FMA,-AVX2,-FMA_Usable",
        "OPENBLAS_CORETYPE": "Nehalem",
    }
    ways = {
        "all": one_thread,
        "older processor": {**one_thread, **without_fma},
        "portable": portable.variables(environment.THREAD_VARIABLES),
    }
    for mode in ("speed", "digests"):
        found = []
        for variables in ways.values():
            command = [sys.executable, __file__, mode]
            done = subprocess.run(command, env={**os.environ, **variables}, capture_output=True, check=True)
            found.append([line.split() for line in done.stdout.decode().splitlines()])
        if mode == "speed":
            print(f"{'ms':24}" + "".join(f"{way:>18}" for way in ways))
            for rows in zip(*found, strict=True):
                print(f"{' '.join(rows[0][:-1]):24}" + "".join(f"{row[-1]:>18}" for row in rows))
        else:
            others = [[a[0] for a, b in zip(found[0], each, strict=True) if a != b] for each in found]
            print(f"not equal on the older processor: {' '.join(others[1])}")


def print_times() -> None:
    """Print how long a server compares two results, each the median of 20."""
    import numpy as np  # noqa: PLC0415  the digests need nothing but Python
    from pymw_server.comparison.process import Comparer  # noqa: PLC0415
    from pymw_worker.formats import outcome  # noqa: PLC0415
    from pymw_worker.pickling import values  # noqa: PLC0415

    near = 1 + 1e-12
    results: dict[str, Callable[[float], object]] = {
        "100 floats": lambda factor: [factor] * 100,
        "a list of 300,000 floats": lambda factor: [number * factor for number in range(300_000)],
        "an array of 1,000,000 floats": lambda factor: np.arange(1e6) * factor,
    }
    comparer = Comparer()
    with tempfile.TemporaryDirectory() as folder:
        for name, make in results.items():
            paths = [Path(folder) / each for each in ("first", "second")]
            for path, factor in zip(paths, (1.0, near), strict=True):
                data = values.dumps(make(factor))
                outcome.write(str(path), outcome.VALUE, value_bytes=data, agreement="close 1e-09 0.0")
            times = []
            for _ in range(21):  # the first one starts the process
                started = time.perf_counter()
                assert comparer.agree(*paths)
                times.append(time.perf_counter() - started)
            print(f"{name}: {1000 * statistics.median(times[1:]):.1f} ms")
    comparer.close()


if __name__ == "__main__":
    modes = {
        "digests": print_digests,
        "portable": print_portable,
        "speed": print_speed,
        "times": print_times,
    }
    modes[sys.argv[1]]()
