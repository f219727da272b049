"""Fills in join.sh with a project's URL, its keys, its archives and the client's settings."""

from __future__ import annotations

import shlex
from collections.abc import Mapping, Sequence
from contextlib import closing
from importlib import resources

from pymw.boinc.protocol.markup import element
from pymw_packager import client_process
from pymw_worker.posix import allowed_paths
from pymw_worker.supervisor import environment

from pymw_server.embedded import private_client, signing_key
from pymw_server.embedded.join.archives import Archive
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.records import database, shared_disks
from pymw_server.embedded.scheduling.request import IDENTITY_PREFIX


def text(layout: Layout, url: str, archives: Sequence[Archive], shared_key: bytes = b"") -> str:
    """Return the script, which contains the volunteers' key. Raises ProjectError.

    Args:
        shared_key: The public task key whose calls may leave the sandbox, if they have `shared_disk=True`.
    """
    with (
        database.error_context("read", layout.database),
        closing(database.connect_to_read(layout.database)) as db,
    ):
        code_key = signing_key.public(db, layout).text()
    options = element("alt_platform", shared_disks.PLATFORM) if shared_key else ""
    # The words with a dollar sign are variables of the script's function write_settings.
    settings = private_client.files(
        url, layout.read_key("volunteer_key"), "$processors", "$memory_percent", options, "$busy_percent"
    )
    settings |= private_client.first_state(url, code_key, "$identity", "$major.$minor.$release")
    values = {
        "@URL@": url,
        "@SHARED_KEY@": shared_key.hex(),
        "@ARCHIVES@": "\n        ".join(map(_case, archives)),
        "@SETTINGS@": _here_documents(settings),
        "@IDENTITY_PREFIX@": IDENTITY_PREFIX,
        "@ARGUMENTS@": shlex.join(private_client.ARGUMENTS),
        "@HIDDEN_PROGRAMS@": shlex.join(client_process.HIDDEN_PROGRAMS),
        "@LOGS@": " ".join([client_process.LOG_FILE, *client_process.OTHER_LOGS]),
        "@LARGEST_LOG@": str(client_process.LARGEST_LOG),
        "@KEPT_OF_LOG@": str(client_process.KEPT_OF_LOG),
        "@READABLE@": shlex.join(allowed_paths.READABLE),
        "@CERTIFICATES@": " ".join(environment.CERTIFICATES),
    }
    script = resources.files(__package__).joinpath("join.sh").read_text(encoding="utf-8")
    for marker, value in values.items():
        script = script.replace(marker, value)
    return script


def _case(archive: Archive) -> str:
    """Return the lines of a `case` statement that choose an archive."""
    indent = "\n            "
    return (
        f"{archive.machine}){indent}archive={archive.name}"
        f"{indent}size={archive.nbytes} hash={archive.sha256} ;;"
    )


def _here_documents(texts: Mapping[str, str]) -> str:
    """Return commands that write files. Unlike arguments, here-documents are hidden from other users."""
    commands = [f"cat >{shlex.quote(name)} <<EOF || return\n{text}EOF" for name, text in texts.items()]
    return "\n    ".join(commands)
