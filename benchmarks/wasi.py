"""Compares the wasi runtime with conda-forge's Python 3.13: processor time of six programs, with their start.

    python -m benchmarks.wasi [--rounds N]

They take turns, and the least time of each counts, because other load on the computer only adds to a time.
"""

import argparse
import os
import subprocess

import pymw_platforms
from pymw_packager import progress, wasi
from pymw_packager.interpreters.conda import parts
from pymw_packager.wasi import facts

from benchmarks.tables import print_head, print_row

PROGRAMS = {
    "function calls": """
        def fib(n): return n if n < 2 else fib(n - 1) + fib(n - 2)
        fib(30)""",
    "small objects": """
        class Record:
            def __init__(self, a, b): self.a, self.b, self.next = a, b, None
            def step(self, i): self.a = (self.a + self.b * i) & 1023; return self.a
        head = Record(1, 2)
        for i in range(1_500_000):
            record = Record(i, head.a); record.next = head
            head.a = record.step(i) + len((record.a, i))""",
    "arithmetic with floats": """
        bodies = [[0., 0, 0, 0, 0, 0, 39.5], [4.8, -1.2, -.1, .6, 2.8, -.02, .04]]
        bodies.append([8.3, 4.1, -.4, -1, 1.8, .01, .01])
        pairs = [(a, b) for i, a in enumerate(bodies) for b in bodies[i + 1:]]
        for _ in range(150_000):
            for a, b in pairs:
                dx, dy, dz = a[0] - b[0], a[1] - b[1], a[2] - b[2]
                m = .001 * (dx * dx + dy * dy + dz * dz) ** -1.5
                a[3] -= dx * b[6] * m; a[4] -= dy * b[6] * m; a[5] -= dz * b[6] * m
                b[3] += dx * a[6] * m; b[4] += dy * a[6] * m; b[5] += dz * a[6] * m
            for a in bodies: a[0] += .001 * a[3]; a[1] += .001 * a[4]; a[2] += .001 * a[5]""",
    "random numbers": """
        import math, random
        r = random.Random(5)
        sum(math.sin(r.random()) * math.exp(-r.gauss(0, 1) ** 2) > .3 for _ in range(1_500_000))""",
    "strings and dictionaries": """
        import json, re
        counts = {}
        for i in range(1_000_000): word = "w%d" % (i * 7919 % 5003); counts[word] = counts.get(word, 0) + 1
        for _ in range(40): json.loads(json.dumps(counts)); re.findall("w[0-9]*7", " ".join(counts))""",
    "sorting lists": """
        for _ in range(12):
            numbers = [i * 7919 % 1000003 for i in range(200_000)]
            numbers.sort()
            sum(x * x for x in sorted(numbers, key=lambda x: x % 1000) if x & 1)""",
}


def processor_seconds(command: list[str]) -> float:
    """Run a command on one thread, and return its processor time."""
    variables = {**os.environ, "OPENBLAS_NUM_THREADS": "1", "PYTHONHASHSEED": "0"}
    # The runtime ends when its stdin does.
    with subprocess.Popen(command, stdin=subprocess.PIPE, env=variables) as process:
        _, status, usage = os.wait4(process.pid, 0)
    if status:
        raise SystemExit(f"{command[0]} has failed")
    return usage.ru_utime + usage.ru_stime


def runtime(*packages: str) -> list[str]:
    """Return the command of the runtime with these packages, which is built if the cache lacks it."""
    program = wasi.program(None, progress.for_stderr(), packages)
    return [str(program), "--library", str(program.with_name(facts.LIBRARY)), "--env", "PYTHONHASHSEED=0"]


def main() -> None:
    """Print a row for each program."""
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("--rounds", type=int, default=5)
    rounds = parser.parse_args().rounds
    platform = pymw_platforms.this_host()
    assert platform is not None, "BOINC has no name for this host"
    native_python = parts.python(platform, "3.13", print).folder / platform.python
    pythons = [str(native_python)], [*runtime(), "--"]
    print_head("plain Python", "native", "wasi", "wasi ÷ native")
    for name, source in PROGRAMS.items():
        commands = [[*python, "-c", "if 1:" + source] for python in pythons]
        turns = [list(map(processor_seconds, commands)) for _ in range(rounds)]
        native, ours = (min(column) for column in zip(*turns, strict=True))
        print_row(name, f"{native:.2f} s", f"{ours:.2f} s", f"{ours / native:.1f}")


if __name__ == "__main__":
    main()
