"""Removes leftovers of programs from a stock project. The original PyMW had a class of this name."""

from __future__ import annotations

from pathlib import Path

from pymw.errors import ProjectError
from pymw_packager.plurals import counted
from pymw_packager.user_path import user_path

from pymw_server.stock.backend import ServerBackend
from pymw_server.stock.home import ServerHome


class Manager:
    """The batches of a project. Programs remove their own, unless they are killed.

    All methods raise ProjectError. Use it as a context manager to close it.
    """

    def __init__(self, project_home: str | Path) -> None:
        """Open the project in this folder."""
        self._backend = ServerBackend(ServerHome.open(user_path(project_home)))

    def is_running(self) -> bool:
        """Return whether all of the project's daemons on this computer are running."""
        return all(self._backend.status()["daemons"].values())

    def batches(self) -> dict[str, dict[str, int]]:
        """Return how many jobs of each batch are unsent, in_progress, done and failed."""
        return self._backend.batches()

    def zero_batch(self, batch: str, cancel_workunits: bool = False) -> None:
        """Remove a batch, its results, and the code bundles that no other batch needs.

        Unfinished jobs raise an error, unless `cancel_workunits` is set.
        """
        counts = self._backend.counts(batch)
        running = counts["unsent"] + counts["in_progress"]
        # Jobs that were submitted by URL have no folder here.
        if not running and batch not in self._backend.batches():
            raise ProjectError(f"the project has no batch {batch}")
        if running and not cancel_workunits:
            raise ProjectError(
                f"the batch {batch} has {counted(running, 'unfinished job')}, which delete_batch cancels"
            )
        self._backend.forget(batch)

    def delete_batch(self, batch: str) -> None:
        """Cancel the unfinished jobs of a batch, and remove it."""
        self.zero_batch(batch, cancel_workunits=True)

    def close(self) -> None:
        """Close the connection to the project's database."""
        self._backend.close()

    def __enter__(self) -> Manager:
        return self

    def __exit__(self, *error: object) -> None:
        self.close()
