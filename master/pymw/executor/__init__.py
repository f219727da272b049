"""PyMW in the place of other pools: the standard library's, loky's, and joblib's.

process_pool: pymw.Executor. pool: pymw.Pool, on such an executor. joblib_backend: runs joblib's calls on one.
replacement: gives these to libraries that create their own pools.
blocks: warns if no call has reached a backend or a replacement.
"""

from types import ModuleType
from typing import Any


def register_with_joblib(parallel: ModuleType) -> None:
    """Register the backend "pymw" with the module joblib.parallel, without importing the backend."""
    parallel.register_parallel_backend("pymw", _backend)


def _backend(**options: Any) -> object:
    from pymw.executor.joblib_backend import Backend  # noqa: PLC0415

    return Backend(**options)
