"""The owner's operations on a project: who may take part, and which key signs the tasks."""

from __future__ import annotations

import time
from pathlib import Path

from pymw.errors import ProjectError
from pymw.tasks import task_keys

from pymw_server.embedded import task_key_files
from pymw_server.embedded.project import Project
from pymw_server.embedded.records import app_versions, bans
from pymw_server.embedded.records.app_versions import AppVersion
from pymw_server.embedded.records.bans import AccountSummary


class Administration(Project):
    """A project with the operations that only `pymw project` needs."""

    def change_task_key(self, public: Path | None = None) -> Path | None:
        """Change the key that programs sign tasks with, from their next start.

        The earlier key stays as task-ID.pub and task-ID.pem. Returns the first, or None if there was no key.
        Raises ProjectError, KeyFileError.

        Args:
            public: The file of the new key's public half; None makes a key in the folder.
        """
        if self.settings.unsigned:
            raise ProjectError("this project's volunteers run unsigned tasks: it has no task key")
        return task_key_files.change(self._layout, public)

    def distrusting(self) -> list[AppVersion]:
        """Return the app versions that volunteers get now and that do not trust the task key."""
        with self._reading() as db:
            versions = app_versions.all_versions(db)
        return app_versions.distrusting(
            self._layout, versions, task_keys.read_public(self._layout.task_key).public
        )

    def accounts(self) -> list[AccountSummary]:
        """Return all accounts, the oldest first."""
        with self._reading() as db:
            return bans.every_account(db)

    def ban(self, *, account: str = "", computer: int = 0, lift: bool = False) -> None:
        """Stop sending work to a computer or an account (e-mail address or number); `lift` undoes that.

        Their unfinished tasks go to other computers. Raises ProjectError.
        """
        with self._writing() as db:
            kind, identity = bans.find(db, account, computer)
            if not lift:
                bans.ban(db, kind, identity, time.time())
            elif not bans.lift(db, kind, identity):
                raise ProjectError(f"the {kind} {account or computer} is not banned")

    def remove(self, *, account: str = "", computer: int = 0) -> None:
        """Remove an account with its computers, or a computer. Their finished work is kept.

        Raises ProjectError.
        """
        self._require_hashed_keys()
        with self._writing() as db:
            bans.remove(db, *bans.find(db, account, computer), time.time())
