"""Checks that a project's web server and PHP accept the uploads of programs that submit by URL."""

from __future__ import annotations

import ssl
from collections.abc import Iterator
from urllib.parse import urljoin

import httpx
from pymw.boinc.protocol.waiting_reasons import size
from pymw.boinc.remote import limits, replies
from pymw.boinc.remote.rpc import JOB_FILE
from pymw.cli.findings import Finding, fault, ok

_TIMEOUT = 15  # seconds without progress
_REQUEST = "<pymw_check><nothing/></pymw_check>"  # PHP takes an empty element for a failure to parse
_NO_ACTION = "no such action"  # BOINC's answer if the whole request has arrived


def check(master_url: str) -> Iterator[Finding]:
    """Send an upload of the largest size, with an action that BOINC lacks, so that nothing is stored."""
    url = urljoin(master_url, JOB_FILE)
    try:
        response = httpx.post(
            url,
            data={"request": _REQUEST},
            files={"file_0": ("padding", bytes(limits.LARGEST_UPLOAD))},
            timeout=_TIMEOUT,
            verify=ssl.create_default_context(),
        )
    except (httpx.HTTPError, httpx.InvalidURL, ValueError):
        return  # the other checks report a web server that cannot be reached
    reason = replies.error_reason(response.text)
    largest = size(limits.LARGEST_UPLOAD)
    if setting := limits.exceeded_setting(response.status_code, reason):
        yield fault(
            f"{url} refuses uploads of {largest}, so programs cannot send packages by URL",
            f"raise {setting} to at least 8 MB",
        )
    elif reason == _NO_ACTION:
        yield ok(f"{url} accepts uploads of {largest}")
