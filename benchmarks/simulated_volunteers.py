"""Measures the time to a batch's last value on unreliable computers, and the computing that is wasted.

python -m benchmarks.simulated_volunteers [--seeds 3] [--no-copies]

The scheduler and its database are real. The clock and the 40 computers are simulated (see
tests/embedded/simulation.py): their speeds differ, 45 % are switched off at times (12 h on, 9 h off on
average), half suspend while they are used (1.5 h used, 3.2 h free), and 5 % leave for good. The optimum knows
the future. Waste is all computing that did not go into a result that counted: stopped copies, and progress
that was lost when a computer was switched off.
"""

import argparse
import statistics
import tempfile
from pathlib import Path

from benchmarks.tables import print_head, print_row
from tests.embedded.simulation import HOUR, Simulation, optimum, volunteers

COMPUTERS = 40
# The number of tasks, their seconds on a typical computer, and the seconds between a computer's requests.
# Real clients ask more often, which would only cost the simulation more time.
BATCHES = {"1,000 tasks of 30 min": (1000, HOUR / 2, 300), "80 tasks of 8 h": (80, 8 * HOUR, 900)}


def main() -> None:
    """Simulate each batch with several pools of computers, and print the means."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--seeds", type=int, default=1, help="the number of pools")
    parser.add_argument("--no-copies", action="store_true", help="set copy_late_tasks to false")
    options = parser.parse_args()
    print_head("the tasks", "time to the last value ÷ optimum", "wasted computing")
    for title, (count, seconds, period) in BATCHES.items():
        ratios, wastes = [], []
        for seed in range(options.seeds):
            models = volunteers(COMPUTERS, seed)
            with tempfile.TemporaryDirectory() as folder:
                settings = {"next_rpc_delay": period, "copy_late_tasks": not options.no_copies}
                run = Simulation(Path(folder), models, is_checked=False, **settings).run([seconds] * count)
            ratios.append(run.seconds / optimum(models, count, seconds))
            wastes.append(run.waste)
            counts = f"{run.roles['copy']} copies, {run.roles['moved']} moves"
            print(f"  seed {seed}: {ratios[-1]:.2f}, {run.waste:.1%} wasted, {counts}", flush=True)
        ratio, waste = statistics.mean(ratios), statistics.mean(wastes)
        print_row(title, f"{ratio:.2f}", f"{100 * waste:.1f} %")


if __name__ == "__main__":
    main()
