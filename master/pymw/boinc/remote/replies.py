"""Reads a project's replies.

The stock server's replies are not always well-formed, may include PHP's warnings, and contain the untrusted
output of tasks. So they are read element by element (pymw.boinc.protocol.markup), never by an XML parser.
"""

from __future__ import annotations

import base64
import html
import re
from dataclasses import dataclass

from pymw.boinc.protocol import endings
from pymw.boinc.protocol.abilities import StoredPiece
from pymw.boinc.protocol.backend import LimitExceeded, Unreachable
from pymw.boinc.protocol.markup import Fields, elements
from pymw.boinc.remote import limits
from pymw.boinc.remote.http import ForeignAnswer, Reply
from pymw.errors import ProjectError

LARGEST_ID = 2**63
_PASSING = (-183, -138)  # error numbers: the project or its database is stopped
_REFUSAL = b"ERROR: "  # begins the last line if get_output.php refuses; PHP's warnings may come first
_CDATA = re.compile(r"\s*<!\[CDATA\[\n?(.*)\]\]>\s*", re.DOTALL)
_EXIT_STATUS = re.compile(r">\s*(-?[0-9]{1,10}) \(0x[0-9A-Fa-f]{1,16}\)")
_HOST = re.compile(r"show_host_detail\.php\?hostid=([0-9]{1,18})")
_STDERR = re.compile(r"<pre>(.*)</pre>", re.DOTALL)


class Rejected(ProjectError):
    """The project has rejected a request; `reason` has its own words, and `number` its error_num."""

    def __init__(self, message: str, reason: str, number: int = -1) -> None:
        super().__init__(message)
        self.reason = reason
        self.number = number


@dataclass(frozen=True)
class ResultPage:
    """The content of a result's web page; None for what it does not show."""

    host: int | None
    exit_status: int | None
    stderr: str


def reply_content(reply: Reply, command: str, url: str) -> str:
    """Return the content of the reply to a command; if the reply is incomplete, its beginning.

    Raises Rejected, Unreachable, LimitExceeded, ForeignAnswer, ProjectError.
    """
    text = reply.body.decode("utf-8", "replace")
    _, start_tag, content = text.partition(f"<{command}>")
    answer = content if start_tag else text
    reason = error_reason(answer)
    if limits.are_uploads_off(reason):
        raise ProjectError(f"{url} accepts no uploads: turn on file_uploads in its php.ini")
    if setting := limits.exceeded_setting(reply.status, reason):
        raise LimitExceeded(f"the request {command} is too large for {url}: raise {setting}")
    error = Fields(first_element(answer, "error"))
    if "error_num" in error:
        message = f"{url} rejects {command}: {reason}"
        number = error.integer("error_num", low=-10_000)
        if number in _PASSING:
            raise Unreachable(message)
        raise Rejected(message, reason, number)
    if start_tag:
        return content.partition(f"</{command}>")[0]
    if reply.status >= 500:
        raise Unreachable(f"{url} answers {command} with status {reply.status}")
    raise ForeignAnswer(
        f"{url} does not answer {command} like a BOINC project that accepts jobs by URL (status "
        f"{reply.status})"
    )


def check_download(reply: Reply, result: str, url: str) -> None:
    """Raise Rejected or ForeignAnswer unless the reply was an output file of a result."""
    if reply.status == 200 and reply.type == "application/octet-stream":
        return
    finding = f"{url} does not send the output of {result}"
    last_line = reply.body.rstrip().rpartition(b"\n")[2]
    if reply.status == 200 and last_line.startswith(_REFUSAL):
        reason = html.unescape(last_line[:200].decode("utf-8", "replace"))
        raise Rejected(f"{finding}: {reason}", reason)
    raise ForeignAnswer(f"{finding} (status {reply.status})")


def error_reason(text: str) -> str:
    """Return the message of the first error in a reply; "" if there is none."""
    error = Fields(first_element(text, "error"))
    return html.unescape(error.text("error_msg", 300))


def first_element(text: str, tag: str) -> str:
    """Return the content of the first element of this name, even if incomplete; "" if there is none."""
    rest = text.partition(f"<{tag}>")[2]
    return rest.partition(f"</{tag}>")[0]


def elements_named(text: str, tag: str) -> list[Fields]:
    """Return the fields of each element of this name."""
    return [Fields(content) for name, content in elements(text) if name == tag]


def piece(fields: Fields) -> StoredPiece:
    """Read a piece of a part. Damaged data count as none, so that the part is refused."""
    try:
        data = base64.b64decode(fields.get("data", ""))
    except ValueError:
        data = b""
    return StoredPiece(
        job=fields.name("job_name"),
        number=fields.integer("number", high=LARGEST_ID),
        part=fields.name("part"),
        is_last=bool(fields.integer("is_last")),
        host=fields.integer("hostid", high=LARGEST_ID),
        data=data,
        platform=html.unescape(fields.text("platform", 64)),
        is_scripts="join_script" in fields,
    )


def stderr(fields: Fields) -> str:
    """Return a task's stderr from the reply to query_completed_job."""
    text = fields.get("stderr_out", "")
    match = _CDATA.fullmatch(text)
    return endings.unwrap_stderr(html.unescape(match[1] if match else text))


def result_page(page: str) -> ResultPage:
    """Read the web page of a result, which may be in any language."""
    exit_status, host, stderr_text = (pattern.search(page) for pattern in (_EXIT_STATUS, _HOST, _STDERR))
    return ResultPage(
        int(host[1]) if host else None,
        int(exit_status[1]) if exit_status else None,
        endings.unwrap_stderr(html.unescape(stderr_text[1])) if stderr_text else "",
    )
