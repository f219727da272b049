"""Gives each program of this directory its size, and the place where it runs. benchmarks/compare starts them:

python dict_of_lists.py SCALE pool | multicore | PROJECT

A program states its values with `assert`.
"""

# A program must not import the libraries of the pools that it does not use.
# ruff: noqa: PLC0415

import sys

PROCESSORS = 2
DOES_NOT_FIT = 77  # the exit status of a program that needs more than a standard pool has


def size(usual=300):
    """Return a program's usual number of calls or steps, times the scale."""
    return usual * int(sys.argv[1])


def _options():
    place = sys.argv[2]
    if place == "pool":
        sys.exit(DOES_NOT_FIT)
    return {} if place == "multicore" else {"interface": "boinc", "project": place}


def pool(initializer=None):
    """Return a multiprocessing.Pool, or PyMW's."""
    if sys.argv[2] == "pool":
        import multiprocessing

        return multiprocessing.Pool(PROCESSORS, initializer)
    import pymw

    return pymw.Pool(PROCESSORS, initializer, **_options())


def executor():
    """Return a ProcessPoolExecutor, or PyMW's."""
    if sys.argv[2] == "pool":
        from concurrent.futures import ProcessPoolExecutor

        return ProcessPoolExecutor(PROCESSORS)
    import pymw

    return pymw.Executor(PROCESSORS, **_options())


def master(**options):
    """Return a pymw.Master."""
    of_place = _options() or {"max_workers": PROCESSORS}
    import pymw

    return pymw.Master(progress=False, **of_place, **options)


def joblib_backend():
    """Return a context in which joblib uses its own pool, or PyMW."""
    import joblib

    if sys.argv[2] == "pool":
        return joblib.parallel_config("loky", n_jobs=PROCESSORS)
    import pymw  # noqa: F401  registers the backend

    return joblib.parallel_config("pymw", n_jobs=PROCESSORS, **_options())
