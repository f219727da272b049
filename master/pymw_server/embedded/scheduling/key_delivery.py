"""Gives a client the project's code signing key: at its first request, and after a replacement."""

from __future__ import annotations

import sqlite3
from dataclasses import dataclass

from pymw.boinc.protocol.markup import block
from pymw.boinc.protocol.statuses import State

from pymw_server.embedded import signing_key
from pymw_server.embedded.records import app_versions, gzipped_files, problems
from pymw_server.embedded.scheduling import replies
from pymw_server.embedded.scheduling.replies import ProjectUrls
from pymw_server.embedded.scheduling.request import SchedulerRequest

NOTICE = "code signing key"  # the kind of the notice for the owner
_IN_USE = f"SELECT DISTINCT app_version FROM result WHERE host = ? AND state = {State.IN_PROGRESS:d}"
_STRANDED = (
    "Computers have a code signing key that does not vouch for the project's, most recently computer {host}. "
    "They get no tasks until their volunteers remove the project and add it again. If you have copied a key "
    "into keys/, put the earlier files back instead."
)


@dataclass(frozen=True, slots=True)
class Delivery:
    """The elements for a reply, and whether the client has the project's key once it has read them.

    Attributes:
        is_stranded: Whether no reply can ever give it that key.
    """

    elements: str
    is_current: bool
    is_stranded: bool = False


def deliver(
    db: sqlite3.Connection, request: SchedulerRequest, host: int, key: str, urls: ProjectUrls, now: float
) -> Delivery:
    """Return what brings a client closer to the project's `key`. Call it in a transaction."""
    if request.code_sign_key == key:
        return Delivery("", is_current=True)
    if not request.code_sign_key:
        if _STRANDED.format(host=host) in problems.notices(db, now):  # it has been attached again
            problems.clear_notice(db, NOTICE)  # any other such computer brings it back
        return Delivery(block("code_sign_key", f"{key}\n"), is_current=True)
    following = signing_key.successor(db, request.code_sign_key)
    if following is None:
        problems.put_notice(db, NOTICE, _STRANDED.format(host=host), now)
        notice = "The project's key has changed: please remove it and add it again"
        return Delivery(replies.message(notice, "notice"), is_current=False, is_stranded=True)
    elements = block("code_sign_key", f"{following.key}\n")
    elements += block("code_sign_key_signature", following.signature)
    # The client checks a file that is still on its way against the new key (client/cs_files.cpp). Repeating
    # the file's description replaces its signature.
    in_use = {row["app_version"] for row in db.execute(_IN_USE, (host,))}
    versions = [version for version in app_versions.all_versions(db) if version.id in in_use]
    elements += replies.app_files(versions, gzipped_files.offered(db, host, versions), urls)
    return Delivery(elements, is_current=following.key == key)
