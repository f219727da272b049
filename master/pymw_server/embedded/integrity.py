"""Finds damage in a project or in a copy of it: in its database, its keys, and the files of its jobs."""

from __future__ import annotations

import hashlib
import re
import sqlite3
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import load_pem_private_key
from pymw.boinc.protocol import jobs
from pymw.boinc.protocol.jobs import Workunit
from pymw.boinc.protocol.statuses import Outcome, Validity
from pymw.errors import KeyFileError, ProjectError
from pymw.system import files
from pymw.tasks import task_keys
from pymw.terminal import in_a_line, typed
from pymw_packager import hashing
from pymw_worker import names

from pymw_server.embedded import settings, signing_key, upload_secrets
from pymw_server.embedded.http.uploads import digest_of
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.records import accounts, app_versions, database, input_files

_NAMED = 3  # damaged things in a summary
_RESTORE = "restore the project from a backup"
_COPY = "copy that file from a backup"
_INPUTS = """
SELECT name, nbytes, md5 FROM input_file WHERE EXISTS (
    SELECT 1 FROM input_use JOIN workunit ON workunit.id = input_use.workunit
    WHERE file = input_file.name AND canonical IS NULL AND error_mask = 0)"""
_IS_STAGED = "SELECT 1 FROM input_file WHERE name = ?"
# The values of workunits, and the results that may still become one.
_RESULTS = f"""
SELECT result.id, result.workunit, result.name, nonce, digest, job, batch, canonical
FROM result JOIN workunit ON workunit.id = result.workunit
WHERE digest IS NOT NULL AND error_mask = 0 AND (
    result.id = canonical
    OR (canonical IS NULL AND outcome = {Outcome.SUCCESS:d} AND validity != {Validity.INVALID:d}))"""
_USERS = "SELECT workunit FROM input_use WHERE file = ? LIMIT 2"
_IS_COLLECTED = "SELECT 1 FROM collected WHERE workunit = ?"
_HAS_TWIN = "SELECT 1 FROM result WHERE workunit = ? AND digest = ? AND id != ?"


@dataclass(frozen=True, slots=True)
class Damage:
    """Something that is damaged or missing.

    Attributes:
        text: What is wrong, for people.
        remedy: The advice for the owner.
        is_vital: Whether it concerns the whole project, and not only some jobs.
    """

    text: str
    remedy: str
    is_vital: bool = True


def find(db: sqlite3.Connection, layout: Layout, settings_file: Path | None = None) -> list[Damage]:
    """Return all damage. It reads the whole database, and all files that are still needed.

    Args:
        db: The project's database of any version, or a copy of it. A server may use the project meanwhile.
        settings_file: If the settings are not in their usual place.
    """
    try:
        if damage := _in_database(db, layout):
            return [damage]
        with database.in_current_format(db, layout) as current:
            return [
                *_in_keys(current, layout, settings_file or layout.settings),
                *_in_downloads(current, layout),
                *_in_results(current, layout),
            ]
    except (sqlite3.DatabaseError, ProjectError, ValueError) as error:  # SQLite has no checksums of its rows
        return [_damaged_database(layout, str(error))]


def summary(damage: Sequence[Damage]) -> str:
    """Return the first few of these in a line."""
    more = f"; and {len(damage) - _NAMED} more" if len(damage) > _NAMED else ""
    return "; ".join(each.text for each in damage[:_NAMED]) + more


def _in_database(db: sqlite3.Connection, layout: Layout) -> Damage | None:
    verdict = db.execute("PRAGMA integrity_check(1)").fetchone()[0]
    if verdict != "ok":
        return _damaged_database(layout, verdict.splitlines()[-1])
    # The check above does not read the last page of a long row.
    if row := db.execute("SELECT name FROM workunit WHERE NOT json_valid(job)").fetchone():
        return _damaged_database(layout, f"the job {row['name']} cannot be read")
    return None


def _damaged_database(layout: Layout, reason: str) -> Damage:
    return Damage(f"{layout.database} is damaged ({in_a_line(reason)})", _RESTORE)


def _in_keys(db: sqlite3.Connection, layout: Layout, settings_file: Path) -> Iterator[Damage]:
    """Check the settings and the keys. The secret halves of the two signing keys may be kept elsewhere."""
    replace = f"{_COPY}, or replace the key: see `pymw project key --help`"
    checks = [(_check_signing_key, replace), (_check_upload_secrets, replace), (_check_account_keys, replace)]
    try:
        if not settings.read(settings_file).unsigned:
            checks.append(
                (_check_task_key, f"{_COPY}, or run `pymw project task-key {typed(layout.folder)}`")
            )
    except ProjectError as error:
        yield Damage(str(error), "correct that file")
    for check, remedy in checks:
        try:
            check(db, layout)
        except (ProjectError, KeyFileError) as error:
            yield Damage(str(error), remedy)


def _check_signing_key(db: sqlite3.Connection, layout: Layout) -> None:
    if problems := signing_key.problems(db, layout):
        raise ProjectError(problems[0].rstrip("."))
    secret = layout.key(signing_key.PRIVATE)
    if secret.exists() and signing_key.secret_half(layout, signing_key.public(db, layout)) is None:
        raise ProjectError(f"{secret} is damaged, or is not the secret half of {signing_key.PUBLIC}")


def _check_upload_secrets(db: sqlite3.Connection, layout: Layout) -> None:
    current = upload_secrets.accepted(layout, db, "")[0]  # it reads the replaced ones too
    if not re.fullmatch(rb"[0-9a-f]{64}", current.strip()):
        raise ProjectError(f"{layout.key('upload_secret')} is damaged")


def _check_account_keys(db: sqlite3.Connection, layout: Layout) -> None:
    if database.schema_of(db) == 1:  # it has them in the database
        return
    for name in ("owner_key", "volunteer_key"):
        if accounts.authenticate(db, layout.read_key(name)) is None:
            raise ProjectError(f"{layout.key(name)} is damaged: no account has that key")


def _check_task_key(db: sqlite3.Connection, layout: Layout) -> None:
    path = layout.task_key
    if not path.exists() and not path.with_suffix(".pub").exists():  # programs then bring their own key
        return
    public = task_keys.read_public(path).public
    if not path.exists():
        return
    with files.error_context(path, "read"):
        pem = path.read_bytes()
    try:
        secret = load_pem_private_key(pem, None)
    except TypeError:  # it has a passphrase
        return
    except ValueError as error:
        raise ProjectError(f"{path} is damaged") from error
    if not isinstance(secret, Ed25519PrivateKey) or secret.public_key().public_bytes_raw() != public:
        raise ProjectError(f"{path} is damaged, or is not the secret half of task.pub")


def _in_downloads(db: sqlite3.Connection, layout: Layout) -> Iterator[Damage]:
    versions = app_versions.newest(app_versions.all_versions(db))
    for name, sha256 in {file.name: file.sha256 for version in versions for file in version.files}.items():
        if problem := _mismatch(layout.download(name), sha256):
            remedy = f"{_COPY} or from {layout.apps}"
            yield Damage(f"{layout.download(name)}, a file of an app version, {problem}", remedy, False)
    for row in db.execute(_INPUTS).fetchall():
        staged = input_files.Staged(*row)
        path = layout.download(staged.name)
        problem = _mismatch(path, staged.md5)
        # Its job may have ended since the query, and taken the file with it.
        if problem and db.execute(_IS_STAGED, (staged.name,)).fetchone():
            remedy = f"{_COPY}, or cancel the jobs that need it"
            yield Damage(f"{path}, an input of unfinished jobs, {problem}", remedy, False)


def _mismatch(path: Path, expected: str) -> str:
    """Return why a file does not have this MD5 or SHA-256, in words that follow its name; "" if it has."""
    try:
        actual = hashing.hashes(path)
    except OSError as error:
        return _unreadable(error)
    return "" if expected in (actual.md5, actual.sha256) else "is damaged"


def _unreadable(error: OSError) -> str:
    return "is missing" if isinstance(error, FileNotFoundError) else f"cannot be read ({error.strerror})"


def _in_results(db: sqlite3.Connection, layout: Layout) -> Iterator[Damage]:
    for row in db.execute(_RESULTS).fetchall():
        workunit = jobs.read(row["job"])
        problem = _problem_of_result(db, layout, row, workunit)
        if problem and not _is_done_with(db, row, workunit):
            path = layout.upload(jobs.output_name(row["name"], row["nonce"], 0))
            remedy = f"{_COPY}, or let its program end, which removes the batch {row['batch']}"
            yield Damage(f"{path}, the result of {workunit.name}, {problem}", remedy, False)


def _problem_of_result(db: sqlite3.Connection, layout: Layout, row: sqlite3.Row, workunit: Workunit) -> str:
    """Compare a result's files with the digest that scheduling/reports.py has recorded."""
    combined, may_differ = hashlib.sha256(), workunit.by_program
    for position, output in enumerate(workunit.outputs):
        path = layout.upload(jobs.output_name(row["name"], row["nonce"], position))
        if not output.validated:
            if not output.optional and not path.is_file():
                return f"lacks its output {path}"
            continue
        try:
            digest = digest_of(path)
        except OSError as error:
            if not (output.optional and isinstance(error, FileNotFoundError)):
                return _unreadable(error)
            combined.update(bytes(32))
        else:
            combined.update(digest.sha256)
            may_differ = may_differ or digest.has_agreement
    if combined.digest() == row["digest"]:
        return ""
    # A result that agrees with an unequal one has got that one's digest.
    is_twin = may_differ and db.execute(_HAS_TWIN, (row["workunit"], row["digest"], row["id"])).fetchone()
    return "" if is_twin else "is damaged"


def _is_done_with(db: sqlite3.Connection, row: sqlite3.Row, workunit: Workunit) -> bool:
    """Return whether a result's files may have been removed on purpose, with its job or after collection.

    The table `collected` lacks the jobs of earlier releases, and those that hold totals. But their arguments
    have gone with their results, unless another job has the same (records/collected.py).
    """
    current = db.execute("SELECT canonical FROM workunit WHERE id = ?", (row["workunit"],)).fetchone()
    if current is None or db.execute(_IS_COLLECTED, (row["workunit"],)).fetchone():
        return True
    arguments = next((file.file for file in workunit.inputs if file.logical_name == names.ARGUMENTS), None)
    if current["canonical"] is None or arguments is None:
        return False
    return [user["workunit"] for user in db.execute(_USERS, (arguments,))] != [row["workunit"]]
