"""Checks that a project's web server accepts what clients and programs that submit by URL send to it."""

from __future__ import annotations

import contextlib
import re
import threading
from collections.abc import Iterator
from urllib.parse import urljoin

from pymw.boinc.remote import account_key, limits, replies
from pymw.boinc.remote.backend import check_account
from pymw.boinc.remote.http import HttpClient
from pymw.boinc.remote.rpc import JOB_FILE, Rpc
from pymw.cli.findings import Finding, fault, ok
from pymw.errors import KeyFileError, ProjectError
from pymw.terminal import in_a_line
from pymw_packager.sizes import size

from pymw_server.stock.client_requests import Answer, post, post_as_client

_TIMEOUT = 15  # seconds without progress
_REQUEST = "<pymw_check><nothing/></pymw_check>"  # PHP takes an empty element for a failure to parse
_NO_ACTION = "no such action"  # BOINC's answer if the whole request has arrived
# What a client asks before it uploads a result. The handler reads it line by line, and stores nothing.
_SIZE_QUERY = b"""<data_server_request>
    <core_client_major_version>7</core_client_major_version>
    <core_client_minor_version>20</core_client_minor_version>
    <core_client_release>5</core_client_release>
    <get_file_size>pymw_check</get_file_size>
</data_server_request>
"""
_HANDLER_ERROR = re.compile(r"<status>-?[1-9]\d*</status>\s*<message>([^<]{0,200})")
_NO_COMMAND = "no command"  # what a working handler answers to an empty request
_FILE_SIZES = (limits.LARGEST_UPLOAD, 4_000_000, limits.LARGEST_PIECE, 1_000_000, limits.SMALLEST_PIECE)
_FILE_LIMIT = "upload_max_filesize in its php.ini"
_FOR_PROGRAMS = "see what the project needs in docs/owners/remote.md, and the web server's error log"


def check_results(upload_url: str) -> Iterator[Finding]:
    """Begin to upload a result as a client does, with the size of a large one. Raises ProjectError."""
    answer = _ask_handler(upload_url)
    if setting := limits.exceeded_setting(answer.status, ""):
        yield fault(
            f"{upload_url} refuses results of {size(limits.LARGEST_UPLOAD)}, so their tasks never end",
            f"raise {setting} above the size of your largest result, and to at least 8 MB",
        )
    elif "<data_server_reply>" not in answer.text:
        raise ProjectError(f"clients cannot upload results: {upload_url} answers {answer.describe()}")
    elif refusal := _HANDLER_ERROR.search(answer.text):
        yield fault(
            f"clients cannot upload results: {upload_url} says: {in_a_line(refusal[1])}",
            "remove the project's file stop_upload if it exists, and let the web server write to the "
            "upload directory, with room on its disk",
        )
    else:
        yield ok(f"{upload_url} answers clients that upload results")


def _ask_handler(upload_url: str) -> Answer:
    """Return the upload handler's answer to a large request. Raises ProjectError.

    Apache's mod_cgid breaks the connection if the handler leaves a part of the request unread.
    """
    padded = (b"\n" + _SIZE_QUERY).rjust(limits.LARGEST_UPLOAD)  # it stops reading after the query
    try:
        return post_as_client(upload_url, _TIMEOUT, padded)
    except ProjectError:
        answer = post_as_client(upload_url, _TIMEOUT, b"")  # it reads nothing if it refuses all uploads
        refusal = _HANDLER_ERROR.search(answer.text)
        if refusal is None or refusal[1] == _NO_COMMAND:
            raise
        return answer


def check(master_url: str) -> Iterator[Finding]:
    """Send a program's largest request, with an action that BOINC lacks, so that nothing is stored.

    Raises ProjectError.
    """
    url = urljoin(master_url, JOB_FILE)
    files = {"file_0": ("padding", bytes(limits.LARGEST_UPLOAD))}
    answer = post(url, _TIMEOUT, data={"request": _REQUEST}, files=files)
    reason = replies.error_reason(answer.text)
    largest = size(limits.LARGEST_UPLOAD)
    if setting := limits.exceeded_setting(answer.status, reason):
        yield fault(
            f"{url} refuses uploads of {largest}, so programs cannot send packages by URL",
            f"raise {setting} to at least 8 MB",
        )
    elif reason == _NO_ACTION:
        yield _largest_file(master_url, url)
    elif not answer.is_success:
        raise ProjectError(f"programs cannot submit by URL: {url} answers {answer.describe()}")


def _largest_file(master_url: str, url: str) -> Finding:
    """Try the limit on one file, as a program does. BOINC reveals it only to an account that may submit."""
    with contextlib.ExitStack() as stack:
        try:
            http = stack.enter_context(HttpClient(master_url))
            key = account_key.find_key(http.url, None)
        except (KeyFileError, ProjectError):
            return ok(
                f"{url} answers programs. {_FILE_LIMIT} limits each input file, by default to 2 MB; after "
                f"`pymw account add {master_url}` this check tries that limit"
            )
        try:
            check_account(http, key)
            rpc = Rpc(http, key, threading.Event(), 0.0)
            largest = next(filter(rpc.accepts_file, _FILE_SIZES), 0)
        except ProjectError as error:
            return fault(f"a program cannot submit by URL with your account key: {error}", _FOR_PROGRAMS)
    if not largest:
        return fault(f"{url} refuses even small input files", f"raise {_FILE_LIMIT} to at least 2 MB")
    accepted = f"{url} accepts input files of {size(largest)}"
    if largest == _FILE_SIZES[0]:
        return ok(accepted)
    refused = min(nbytes for nbytes in _FILE_SIZES if nbytes > largest)
    return ok(f"{accepted}, but not of {size(refused)}; for larger ones, raise {_FILE_LIMIT}")
