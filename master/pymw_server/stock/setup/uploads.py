"""Checks that a project's web server accepts what clients and programs that submit by URL send to it."""

from __future__ import annotations

import ssl
import threading
from collections.abc import Iterator
from typing import Any
from urllib.parse import urljoin, urlsplit

import httpx
from pymw.boinc.protocol.waiting_reasons import size
from pymw.boinc.remote import account_key, limits, replies
from pymw.boinc.remote.backend import check_account
from pymw.boinc.remote.http import HttpClient, is_loopback
from pymw.boinc.remote.rpc import JOB_FILE, Rpc
from pymw.cli.findings import Finding, fault, ok
from pymw.errors import KeyFileError, ProjectError
from pymw_packager import proxies

_TIMEOUT = 15  # seconds without progress
_REQUEST = "<pymw_check><nothing/></pymw_check>"  # PHP takes an empty element for a failure to parse
_NO_ACTION = "no such action"  # BOINC's answer if the whole request has arrived
# What a client asks before it uploads a result. The handler reads it line by line, and stores nothing.
_SIZE_QUERY = """<data_server_request>
    <core_client_major_version>7</core_client_major_version>
    <core_client_minor_version>20</core_client_minor_version>
    <core_client_release>5</core_client_release>
    <get_file_size>pymw_check</get_file_size>
</data_server_request>
"""
_FILE_SIZES = (limits.LARGEST_UPLOAD, 4_000_000, limits.LARGEST_PIECE, 1_000_000, limits.SMALLEST_PIECE)
_FILE_LIMIT = "upload_max_filesize in its php.ini"


def check_results(upload_url: str) -> Iterator[Finding]:
    """Begin to upload a result, as a client does. Raises ProjectError."""
    response = _post(upload_url, content=_SIZE_QUERY)
    if "<data_server_reply>" not in response.text:
        raise ProjectError(f"clients cannot upload results: {upload_url} answers {_status(response)}")
    yield ok(f"{upload_url} answers clients that upload results")


def check(master_url: str) -> Iterator[Finding]:
    """Send a program's largest request, with an action that BOINC lacks, so that nothing is stored.

    Raises ProjectError.
    """
    url = urljoin(master_url, JOB_FILE)
    files = {"file_0": ("padding", bytes(limits.LARGEST_UPLOAD))}
    response = _post(url, data={"request": _REQUEST}, files=files)
    reason = replies.error_reason(response.text)
    largest = size(limits.LARGEST_UPLOAD)
    if setting := limits.exceeded_setting(response.status_code, reason):
        yield fault(
            f"{url} refuses uploads of {largest}, so programs cannot send packages by URL",
            f"raise {setting} to at least 8 MB",
        )
    elif reason == _NO_ACTION:
        yield _largest_file(master_url, url)
    elif not response.is_success:
        raise ProjectError(f"programs cannot submit by URL: {url} answers {_status(response)}")


def _largest_file(master_url: str, url: str) -> Finding:
    """Try the limit on one file, as a program does. BOINC reveals it only to an account that may submit."""
    try:
        with HttpClient(master_url) as http:
            key = account_key.find_key(http.url, None)
            check_account(http, key)
            rpc = Rpc(http, key, threading.Event(), 0.0)
            largest = next(filter(rpc.accepts_file, _FILE_SIZES), 0)
    except (KeyFileError, ProjectError):
        return ok(
            f"{url} answers programs. {_FILE_LIMIT} limits each input file, by default to 2 MB; after "
            f"`pymw account add {master_url}` this check tries that limit"
        )
    if not largest:
        return fault(f"{url} refuses even small input files", f"raise {_FILE_LIMIT} to at least 2 MB")
    accepted = f"{url} accepts input files of {largest / 1e6:g} MB"
    if largest == _FILE_SIZES[0]:
        return ok(accepted)
    refused = min(nbytes for nbytes in _FILE_SIZES if nbytes > largest)
    return ok(f"{accepted}, but not of {refused / 1e6:g} MB; for larger ones, raise {_FILE_LIMIT}")


def _post(url: str, **content: Any) -> httpx.Response:
    """Send a request by the way that programs take. Raises ProjectError."""
    try:
        connections = httpx.HTTPTransport if is_loopback(urlsplit(url).hostname or "") else proxies.Transport
        transport = connections(verify=ssl.create_default_context())
        with httpx.Client(transport=transport, timeout=_TIMEOUT) as client:
            return client.post(url, **content)
    except (httpx.HTTPError, httpx.InvalidURL, ValueError) as error:
        raise ProjectError(f"{url} cannot be reached: {error}") from error


def _status(response: httpx.Response) -> str:
    return "something else" if response.is_success else f"{response.status_code} {response.reason_phrase}"
