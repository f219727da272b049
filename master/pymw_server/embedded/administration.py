"""The owner's operations on a project: who may take part, and the replacement of its keys."""

from __future__ import annotations

import time
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from pymw.errors import ProjectError
from pymw.tasks import task_keys

from pymw_server.embedded import signing_key, task_key_files, upload_secrets
from pymw_server.embedded.project import Project, app_versions_in
from pymw_server.embedded.records import (
    accounts,
    app_versions,
    bans,
    cancelled_programs,
    functions,
    owners_builds,
    packaging,
    printed_names,
    removal,
)
from pymw_server.embedded.records.app_versions import AppVersion
from pymw_server.embedded.records.bans import AccountSummary
from pymw_server.embedded.rpc import batches as submissions


class Cancellation(NamedTuple):
    """The number of workunits that were not over, and a sentence for each name that has matched nothing."""

    workunits: int
    unknown: list[str]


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
        with self._replacing_a_key():
            return task_key_files.change(self._layout, public)

    def new_volunteer_key(self) -> str:
        """Replace the volunteers' key, and return the new one. Raises ProjectError."""
        return self._new_account_key(accounts.VOLUNTEERS, "volunteer_key")

    def new_upload_secret(self) -> None:
        """Replace the secret that certifies uploads. Raises ProjectError."""
        with self._replacing_a_key():
            upload_secrets.replace(self._layout, time.time())

    def new_signing_key(self, *, is_lost: bool = False) -> None:
        """Replace the code signing key, and sign the current app versions again. Raises ProjectError.

        Args:
            is_lost: Whether to continue without the key that attached clients trust.
        """
        with self._replacing_a_key():
            self._add_built_versions()
            with self._reading() as db:  # reading all files takes too long for a transaction
                md5s = signing_key.digests(db, self._layout, {})
                old, new = signing_key.prepare(db, self._layout, is_lost=is_lost)
                # A power failure must not undo the transaction once the old key's file is gone.
                db.execute("PRAGMA synchronous = FULL")
            with self._writing() as db:
                signing_key.record(db, old, new, signing_key.digests(db, self._layout, md5s))
            signing_key.install(self._layout, new)

    def _add_built_versions(self) -> None:
        """Add the app versions that no server has found yet, or the new key would sign those before them."""
        with self._reading() as db:
            if signing_key.problems(db, self._layout):  # a key that was copied in must not sign anything
                return
        for folder in app_versions_in(self._layout):
            with suppress(ProjectError):  # the server reports it
                self.add_version(folder)

    def distrusting(self) -> list[AppVersion]:
        """Return the app versions that volunteers get now and that do not trust the task key."""
        with self._reading() as db:
            versions = app_versions.all_versions(db)
        return app_versions.distrusting(
            self._layout, versions, task_keys.read_public(self._layout.task_key).public
        )

    def withheld_builds(self) -> str:
        """Return which usual platforms the server does not build, why, and how to get them; "" for none."""
        with self._reading() as db:
            return owners_builds.explanation(db, self._layout, self.settings)

    def renewable(self) -> list[str]:
        """Return the outdated app versions that the server has built itself, by their folders' names."""
        with self._reading() as db:
            return packaging.renewable(db, self._layout)

    def problems_at_start(self) -> list[str]:
        """Return what is wrong with the code signing key, and the owner's outdated app versions."""
        with self._reading() as db:
            own = packaging.renewable(db, self._layout)
            outdated = packaging.of_others(db, self._layout, self.settings, own)
            return [*signing_key.problems(db, self._layout), *outdated]

    def accounts(self) -> list[AccountSummary]:
        """Return all accounts, the oldest first."""
        with self._reading() as db:
            return bans.every_account(db)

    def cancel_named(self, jobs: Sequence[str], program: str | None) -> Cancellation:
        """Cancel jobs and a program, as they are shown.

        A name that matches nothing is only reported, because a job may go at any moment. Raises ProjectError,
        and cancels nothing, if a name matches several things.
        """
        names, batches, unknown = list[str](), set[str](), list[str]()
        with self._reading() as db:
            for name in jobs:
                try:
                    names.append(printed_names.job(db, name))
                except printed_names.UnknownName as error:
                    unknown.append(str(error))
            if program is not None:
                try:
                    batches = printed_names.batches(db, program)
                except printed_names.UnknownName as error:
                    unknown.append(str(error))
        if batches:
            with self._writing() as db:
                first = min(batches)
                if not (program in batches and cancelled_programs.is_one_of_several_submissions(db, first)):
                    batches |= cancelled_programs.add(db, first)
        cancelled = self.cancel(names) + sum(self.cancel(batch=batch) for batch in sorted(batches))
        if cancelled:
            with self._writing() as db:
                functions.expire(db, names, batches)
        return Cancellation(cancelled, unknown)

    def remove_program(self, program: str) -> int:
        """Remove the jobs and results of a program, as it is shown; return the number of jobs.

        Raises ProjectError, and removes nothing, if some have not ended.
        """
        with self._reading() as db:
            names = sorted(printed_names.batches(db, program))
            for batch in names:
                removal.require_end(db, batch)
        removed = sum(map(self.forget, names))
        with self._writing() as db:
            for batch in names:
                submissions.remove(db, batch)  # by URL, each submission has a row
        return removed

    def ban(self, *, account: str = "", computer: int | str = 0, lift: bool = False) -> None:
        """Stop sending work to a computer or an account, named as they are shown; `lift` undoes that.

        Their unfinished tasks go to other computers. Raises ProjectError.
        """
        with self._writing() as db:
            kind, identity = bans.find(db, account, computer)
            if not lift:
                bans.ban(db, kind, identity, time.time())
            elif not bans.lift(db, kind, identity):
                raise ProjectError(f"the {kind} {identity} is not banned")

    def remove(self, *, account: str = "", computer: int | str = 0) -> None:
        """Remove an account with its computers, or a computer. Their finished work is kept.

        Raises ProjectError.
        """
        with self._writing() as db:
            bans.remove(db, *bans.find(db, account, computer), time.time())
