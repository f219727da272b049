"""Compares numpy in the wasi runtime with this Python: CPU time of six programs, on one thread.

    python -m benchmarks.wasi_numpy

The first run builds the runtime with numpy, which takes many minutes. Each program runs twice, and the
lesser time counts. The time of the start and the import is subtracted.
"""

import sys
from collections.abc import Callable

import numpy as np


def heat(rounds: int) -> float:
    """Heat spreads over a grid: sums of large shifted arrays."""
    grid = np.random.default_rng(1).normal(size=(500, 500))
    inner = grid[1:-1, 1:-1]
    for _ in range(100 * rounds):
        inner[:] = 0.25 * (grid[:-2, 1:-1] + grid[2:, 1:-1] + grid[1:-1, :-2] + grid[1:-1, 2:])
    return float(grid.sum())


def springs(rounds: int) -> float:
    """Three weights between springs, by Runge and Kutta: many calls for little arrays."""
    forces = np.array([[-2, 1, 0], [1, -2, 1], [0, 1, -2]], float)
    state = np.array([[1, 0, 0], [0, 0, 0]], float)

    def change(state: "np.ndarray") -> "np.ndarray":
        return np.array([state[1], forces @ state[0] - 0.01 * state[1]])

    step = 0.01
    for _ in range(3000 * rounds):
        first = change(state)
        second = change(state + step / 2 * first)
        third = change(state + step / 2 * second)
        state = state + step / 6 * (first + 2 * second + 2 * third + change(state + step * third))
    return float(state.sum())


def option(rounds: int) -> float:
    """The price of an option over random paths: normal numbers, exponentials, sums."""
    source = np.random.default_rng(2)
    total = 0.0
    for _ in range(10 * rounds):
        paths = np.exp(np.cumsum(source.normal(0.0001, 0.01, (2000, 100)), axis=1))
        total += float(np.maximum(paths[:, -1] - 1, 0).mean())
    return total


def spectrum(rounds: int) -> float:
    """The strongest tones of a noisy signal: Fourier transforms."""
    source = np.random.default_rng(3)
    times = np.arange(1 << 16) / (1 << 16)
    total = 0.0
    for _ in range(20 * rounds):
        signal = np.sin(440 * 2 * np.pi * times) + source.normal(size=times.size)
        total += float(np.abs(np.fft.rfft(signal))[1:].argmax())
    return total


def regression(rounds: int) -> float:
    """Fits a line in 300 dimensions: products of matrices, and systems of equations."""
    source = np.random.default_rng(4)
    known = source.normal(size=(2000, 300))
    measured = known @ source.normal(size=300) + source.normal(size=2000)
    total = 0.0
    for penalty in range(5 * rounds):
        total += float(np.linalg.solve(known.T @ known + penalty * np.eye(300), known.T @ measured).sum())
    return total


def quantiles(rounds: int) -> float:
    """Groups measured numbers, and looks for medians: sorting."""
    source = np.random.default_rng(5)
    total = 0.0
    for _ in range(3 * rounds):
        numbers = source.exponential(size=300_000)
        groups, counts = np.unique((numbers * 10).astype(int), return_counts=True)
        total += float(np.sort(numbers)[::1000].sum() + groups[counts.argmax()])
    return total


PROGRAMS: dict[str, Callable[[int], float]] = {
    "sums of large arrays": heat,
    "many small arrays": springs,
    "random numbers": option,
    "Fourier transforms": spectrum,
    "linear algebra": regression,
    "sorting": quantiles,
}
ROUNDS = 5


def compare() -> None:
    """Print a row for each program."""
    # The runtime runs this file too, and has neither module.
    from benchmarks.tables import print_head, print_row  # noqa: PLC0415
    from benchmarks.wasi import processor_seconds, runtime  # noqa: PLC0415

    def least(python: list[str], name: str, rounds: int) -> float:
        return min(processor_seconds([*python, name, str(rounds)]) for _ in range(2))

    host = [sys.executable, __file__]
    guest = [*runtime("numpy"), "--read", f"program={__file__}", "--", "/in/program"]
    host_start, guest_start = least(host, "sorting", 0), least(guest, "sorting", 0)
    print_head("numpy", "native", "wasi", "wasi ÷ native")
    for name in PROGRAMS:
        native = least(host, name, ROUNDS) - host_start
        ours = least(guest, name, ROUNDS) - guest_start
        print_row(name, f"{native:.2f} s", f"{ours:.2f} s", f"{ours / native:.1f}")


if __name__ == "__main__":
    if sys.argv[1:]:
        PROGRAMS[sys.argv[1]](int(sys.argv[2]))
    else:
        compare()
