"""Runs emcee and scipy's differential_evolution through `pymw.Pool`, on volunteers and on `multicore`.

python -m benchmarks.samplers        (after `pip install emcee`)

Each call sleeps for half a second, and both pools have 16 processors. The values must be equal.
"""

import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import numpy
import pymw

CALL = 0.5  # seconds


def energy(position: Any) -> float:
    """Return the height in a bowl, slowly."""
    time.sleep(CALL)
    return float(numpy.sum((position - 1) ** 2))


def log_probability(position: Any) -> float:
    """Return that of a normal distribution."""
    return -energy(position) / 2


def sample(pool: Any) -> bytes:
    """Return emcee's chain after ten steps of 32 walkers."""
    import emcee  # noqa: PLC0415

    numpy.random.seed(1)
    sampler = emcee.EnsembleSampler(32, 3, log_probability, pool=pool)
    sampler.run_mcmc(numpy.random.normal(size=(32, 3)), 10)
    return sampler.get_chain().tobytes()


def evolve(pool: Any) -> bytes:
    """Return the best of 32 candidates after ten generations."""
    from scipy.optimize import differential_evolution  # noqa: PLC0415

    options = {"popsize": 16, "maxiter": 10, "seed": 1, "polish": False, "updating": "deferred"}
    return differential_evolution(energy, [(-5, 5)] * 2, workers=pool.map, **options).x.tobytes()


def main() -> None:
    """Measure, and print a line for each program."""
    from benchmarks.pools import COMPUTERS, PROCESSORS, Volunteers  # noqa: PLC0415  tasks don't need it

    with tempfile.TemporaryDirectory(prefix="pymw-samplers-") as folder, ExitStack() as running:
        lab = Volunteers(Path(folder), running, False, 0).lab
        pools = {
            "multicore": {"processes": COMPUTERS * PROCESSORS},
            "volunteers": {"interface": "boinc", "project": lab, "environment": True},
        }
        # The first run also sends the packages.
        for program in (sample, sample, evolve, evolve):
            values, times = set(), []
            for title, options in pools.items():
                started = time.monotonic()
                with pymw.Pool(**options) as pool:
                    values.add(program(pool))
                    times.append(f"{title} {time.monotonic() - started:.1f} s")
            print(f"{program.__name__}: {', '.join(times)}", flush=True)
            if len(values) > 1:
                sys.exit("the values differ")


if __name__ == "__main__":
    main()
