"""`pymw project serve`, whose hourly housekeeping comes every few seconds, and which counts its objects.

python -m benchmarks.endurance.server COUNT_FILE ARGUMENT...
"""

import gc
import runpy
import signal
import sys
from pathlib import Path

from pymw.system import files
from pymw_server.embedded.http import app

HOUR = 3.0  # seconds


def main() -> None:
    """Serve, and write the number of objects into a file at each SIGUSR1."""
    count_file = Path(sys.argv.pop(1))

    def count(*_: object) -> None:
        gc.collect()
        files.write(count_file, [b"%d" % sys.getallocatedblocks()], sync=False)

    signal.signal(signal.SIGUSR1, count)
    app.PRUNE_SECONDS = HOUR
    runpy.run_module("pymw.project", run_name="__main__")


if __name__ == "__main__":
    main()
