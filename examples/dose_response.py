"""Fits a dose-response curve to each compound's measurements with scipy, and bootstraps its IC50.

pip install scipy matplotlib
python examples/dose_response.py -i multicore

Each call gets its own CSV file. Without a folder `plates`, it simulates one.
The plot goes to dose_response.png.
"""

import argparse
from pathlib import Path
from typing import Any

import numpy as np
import pymw
from pymw import interfaces
from scipy.optimize import curve_fit


def hill(dose: Any, bottom: float, top: float, log_ic50: float, slope: float) -> Any:
    """Return the per cent of cells that survive a dose."""
    return bottom + (top - bottom) / (1 + 10 ** (slope * (np.log10(dose) - log_ic50)))


def read_plate(path: Path) -> Any:
    """Return the doses in µM, and the per cent of cells that have survived each."""
    return np.loadtxt(path, delimiter=",", skiprows=1, unpack=True)


def fit(path: Path, resamples: int) -> tuple[Any, Any]:
    """Return the parameters of a compound's curve, and the 95 % confidence interval of its IC50."""
    dose, viability = read_plate(path)
    best, _ = curve_fit(hill, dose, viability, p0=[0, 100, np.log10(np.median(dose)), 1])
    curve = hill(dose, *best)
    chance = np.random.default_rng(0)
    log_ic50s = []
    for _ in range(resamples):
        resampled = curve + chance.choice(viability - curve, len(dose))
        parameters, _ = curve_fit(hill, dose, resampled, p0=best)
        log_ic50s.append(parameters[2])
    return best, 10 ** np.percentile(log_ic50s, [2.5, 97.5])


def simulate_plates(folder: Path) -> None:
    """Write three replicates of ten doses for each of four compounds."""
    chance = np.random.default_rng(1)
    dose = np.repeat(np.logspace(-3, 2, 10), 3)
    folder.mkdir()
    for name, ic50, slope in [("A", 0.02, 1.2), ("B", 0.2, 0.8), ("C", 1.0, 1.6), ("D", 5.0, 1.1)]:
        viability = hill(dose, 5, 100, np.log10(ic50), slope) + chance.normal(0, 4, len(dose))
        table = np.column_stack([dose, viability])
        np.savetxt(folder / f"compound_{name}.csv", table, "%.4g", ",", header="dose,viability", comments="")


def plot(paths: list[Path], fits: list[tuple[Any, Any]]) -> None:
    """Save the measurements with their curves, and a band for the interval of each IC50."""
    from matplotlib.figure import Figure  # noqa: PLC0415  only the laptop needs it

    figure = Figure(figsize=(7, 4), layout="constrained")
    axes = figure.subplots()
    for path, (best, interval) in zip(paths, fits, strict=True):
        dose, viability = read_plate(path)
        smooth = np.geomspace(dose.min(), dose.max(), 200)
        (line,) = axes.plot(smooth, hill(smooth, *best), label=path.stem.replace("_", " "))
        axes.plot(dose, viability, ".", color=line.get_color())
        axes.axvspan(*interval, color=line.get_color(), alpha=0.15)
    axes.set(xscale="log", xlabel="dose (µM)", ylabel="viability (%)")
    axes.legend(loc="lower left")
    figure.savefig("dose_response.png", dpi=80)


def main() -> None:
    """Fit each compound in a task."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--resamples", type=int, default=1000, metavar="N", help="fits for each interval")
    options, _ = interfaces.parse_options(parser)
    if not Path("plates").exists():
        simulate_plates(Path("plates"))

    paths = sorted(Path("plates").glob("*.csv"))
    with pymw.Master(interfaces.get_interface(options), files=True, progress=True) as master:
        fits = list(master.map(fit, paths, [options.resamples] * len(paths)))

    for path, (best, (low, high)) in zip(paths, fits, strict=True):
        print(f"{path.stem}: IC50 {10 ** best[2]:.3g} µM, 95 % interval {low:.3g} to {high:.3g}")
    plot(paths, fits)


if __name__ == "__main__":
    main()
