"""Keeps PyMW's jobs from harming the project."""

from __future__ import annotations

from pymw.boinc.stock import variants
from pymw.boinc.stock.assimilator.conventions import Log
from pymw.boinc.stock.database import Database
from pymw.boinc.stock.home import ServerHome
from pymw.errors import ProjectError

_VARIANTS = "Removing variants"


class Upkeep:
    """The daemon's work besides results. A failure is logged, and delays no result."""

    def __init__(self, home: ServerHome, log: Log) -> None:
        self._home = home
        self._log = log
        self._database: Database | None = None

    def work(self) -> None:
        """Do what is due."""
        try:
            self._database = self._database or Database(self._home.database)
            variants.remove(self._home, self._database)
        except ProjectError as error:
            self._log.fault(_VARIANTS, str(error))
        else:
            self._log.recovered(_VARIANTS)

    def close(self) -> None:
        """Close the connection to the database."""
        if self._database is not None:
            self._database.close()
            self._database = None
