"""The program of project_1.11.0.tar.xz: python study.py PROJECT RUN CALLS. It prints each value as JSON."""

import json
import sys

import pymw


def cube(x):
    """Return the cube, a number that differs at each call, and the name of the worker's archive."""
    import os
    import time

    import pymw_worker

    while x == 2 and os.path.exists("../../../../hold"):  # noqa: PTH110
        time.sleep(0.1)
    return x**3, os.urandom(8).hex(), pymw_worker.__file__.split(os.sep)[-3]  # noqa: PTH206


if __name__ == "__main__":
    project, run, calls = sys.argv[1:]
    with pymw.Master("boinc", project=project, run=run) as master:
        futures = [master.submit(cube, x) for x in range(int(calls))]
        for future in futures:
            print(json.dumps(future.result(timeout=200)), flush=True)
