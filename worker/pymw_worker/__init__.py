"""The worker, which runs tasks on volunteers' computers. Standard library only, for Python 2.5 and newer.

For task authors: pymw_worker.progress(fraction), pymw_worker.report(value), and the modules
pymw_worker.checkpoint and pymw_worker.gpu.
"""

# ruff: noqa: E402

from pymw_worker import archive_imports

archive_imports.speed_up()  # before all other imports

from pymw_worker import old_paths
from pymw_worker.task_api.progress_file import progress
from pymw_worker.task_api.reports import report

__all__ = ["progress", "report"]

old_paths.follow()
