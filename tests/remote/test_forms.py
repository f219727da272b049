"""Jobs as the RPCs describe them, and what the stock server answers."""

from __future__ import annotations

import asyncio
import contextlib
import logging
import re
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st
from pymw.boinc.protocol import rpc_format
from pymw.boinc.protocol.backend import Unreachable
from pymw.boinc.protocol.jobs import Input, Output, Workunit
from pymw.boinc.protocol.markup import BadRequest, Fields
from pymw.boinc.remote import replies
from pymw.boinc.remote.http import Reply
from pymw.boinc.remote.replies import Rejected
from pymw.errors import ProjectError
from pymw_server.embedded.http.request_limits import Broken
from pymw_server.embedded.rpc import forms, job_format

from tests.remote.uploads import multipart

pytestmark = pytest.mark.moderate

NAMES = st.from_regex(r"[A-Za-z0-9_][A-Za-z0-9_-]{0,30}", fullmatch=True)
PRINTABLE = st.characters(exclude_categories=["C", "Zl", "Zp", "Zs"], include_characters=" ")
OUTPUTS = st.builds(Output, NAMES, st.booleans(), st.booleans())
WHOLE = st.integers(1, 10**15).map(float)
WORKUNITS = st.builds(
    Workunit,
    name=NAMES,
    inputs=st.lists(st.builds(Input, NAMES, NAMES, st.booleans()), max_size=3).map(tuple),
    command_line=st.text(PRINTABLE, max_size=60).map(str.strip),
    # The first is the result: it says how large outputs may be.
    outputs=st.tuples(NAMES.map(Output), st.lists(OUTPUTS, max_size=2)).map(lambda each: (each[0], *each[1])),
    target_nresults=st.integers(1, 99),
    min_quorum=st.integers(1, 99),
    max_error_results=st.integers(0, 99),
    max_total_results=st.integers(1, 99),
    max_nbytes=st.integers(1, 2**50),
    delay_bound=WHOLE,
    rsc_fpops_est=WHOLE,
    rsc_fpops_bound=WHOLE,
    memory_bound=WHOLE,
    disk_bound=WHOLE,
)


@pytest.mark.slow
@given(WORKUNITS)
def test_a_job_is_read_as_it_was_written(workunit: Workunit) -> None:
    text = rpc_format.job(workunit)
    assert job_format.read_job(Fields(text)["job"]) == workunit
    assert re.search("^<result>$", text, re.MULTILINE) and text.isascii()
    assert not re.search("[\"'\\\\`]", Fields(Fields(text)["job"])["command_line"])  # which SQL gets as it is


def test_a_command_line_that_create_work_cannot_read_is_refused() -> None:
    with pytest.raises(ProjectError, match="too long"):
        rpc_format.job(Workunit(name="a", inputs=(), command_line="x" * 3501))


@pytest.mark.parametrize(
    ("old", "new"), [("local_staged", "inline"), ("<input_file>", "<other>"), ("</file_ref>", "")]
)
def test_a_job_that_is_not_understood_is_refused(old: str, new: str) -> None:
    text = Fields(rpc_format.job(Workunit(name="a", inputs=(Input("f", "g"),))))["job"]
    with pytest.raises(BadRequest):
        job_format.read_job(text.replace(old, new, 1))


FILES = st.dictionaries(NAMES, st.binary(max_size=300) | st.just(b"\r\n--"), max_size=4)


@pytest.mark.slow
@given(st.data(), FILES, st.integers(1, 50))
def test_files_arrive_wherever_the_form_is_split(
    data: st.DataObject, files: dict[str, bytes], step: int
) -> None:
    kind, body = multipart("<request/>", files)
    cuts = [body[at : at + step] for at in range(0, len(body), step)]
    assert asyncio.run(_read(cuts, forms.boundary_of(kind))) == [b"<request/>", *files.values()]
    short = data.draw(st.integers(0, len(body) - 5))
    with pytest.raises((Broken, BadRequest)):
        asyncio.run(_read([body[:short]], forms.boundary_of(kind)))


async def _read(pieces: list[bytes], boundary: bytes, found: list[bytes] | None = None) -> list[bytes]:
    async def source() -> AsyncIterator[bytes]:
        for piece in pieces:
            yield piece

    found = [] if found is None else found
    async for part in forms.parts(source(), boundary):
        found.append(b"".join([piece async for piece in part.content]))
    return found


NAMED = b'Content-Disposition: form-data; name="a"\r\n'
SCRAPS = st.sampled_from([b"--x", b"\r\n--x", b"\r\n", b"\r", b"--", b":", b" ", b'"', NAMED])


@given(st.lists(SCRAPS | st.binary(max_size=5), max_size=20))
def test_any_bytes_are_read_or_refused(pieces: list[bytes]) -> None:
    with contextlib.suppress(Broken, BadRequest):
        asyncio.run(_read([b"--x\r\n", *pieces], b"x"))


@pytest.mark.parametrize(
    "head",
    [
        b"",
        b"Content-Disposition: form-data\r\n",
        b"no header\r\n",
        NAMED + b"a: " + b"b" * 5000 + b"\r\n",
        NAMED + b"a: b\r\n" * 1000,
    ],
    ids=["empty", "nameless", "malformed", "long", "many"],
)
def test_a_bad_head_is_refused_quietly_after_the_parts_before_it(head: bytes, caplog) -> None:
    caplog.set_level(logging.INFO)
    found = list[bytes]()
    with pytest.raises(BadRequest):
        asyncio.run(_read([b"--x\r\n%b\r\none\r\n--x\r\n%b\r\ntwo\r\n--x--" % (NAMED, head)], b"x", found))
    assert (found, caplog.records) == ([b"one"], [])


def test_content_is_passed_on_before_the_next_piece_is_read() -> None:
    async def source() -> AsyncIterator[bytes]:
        yield b"--x\r\n" + NAMED + b"\r\n" + bytes(1000)
        pytest.fail("it has read ahead")

    async def first_piece() -> bytes:
        part = await anext(forms.parts(source(), b"x"))
        return await anext(part.content)

    assert asyncio.run(first_piece()) == bytes(1000)


def test_others_are_served_while_a_piece_with_many_parts_is_read() -> None:
    async def source() -> AsyncIterator[bytes]:
        yield (b"--x\r\n" + NAMED + b"\r\n\r\n") * 1000

    async def serves_another() -> bool:
        another = asyncio.Event()
        asyncio.get_running_loop().call_soon(another.set)
        await anext(forms.parts(source(), b"x"))
        return another.is_set()

    assert asyncio.run(serves_another())


@pytest.mark.parametrize("kind", ["", "text/plain", "multipart/form-data", "multipart/form-data; boundary="])
def test_other_content_types_have_no_boundary(kind: str) -> None:
    assert forms.boundary_of(kind) == b""


STOCK = Path(__file__).parent / "data"


def stock(name: str, status: int = 200) -> Reply:
    return Reply(status, "text/xml", (STOCK / name).read_bytes())


def test_the_stock_server_s_replies_that_are_not_well_formed_are_read() -> None:
    aborted = replies.reply_content(stock("abort_jobs.xml"), "abort_jobs", "url")
    assert Fields(aborted)["success"] == "1"
    failed = replies.reply_content(stock("completed_job_failed.xml", 500), "query_completed_job", "url")
    about = Fields(replies.first_element(failed, "completed_job"))
    assert (about.integer("error_mask"), "exit_status" in about) == (18, False)
    with pytest.raises(Rejected, match="bad authenticator"):
        replies.reply_content(stock("bad_authenticator.xml"), "create_batch", "url")
    with pytest.raises(Unreachable):
        replies.reply_content(Reply(500, "text/html", b""), "upload_files", "url")


def test_a_task_s_output_is_read_unchanged() -> None:
    reply = replies.reply_content(stock("completed_job.xml"), "query_completed_job", "url")
    about = Fields(replies.first_element(reply, "completed_job"))
    assert about.integer("canonical_resultid") > 0 and about.number("elapsed_time") > 0
    said = replies.stderr(about)
    assert said.startswith("<stderr_txt>") and said.endswith("</stderr_txt>")


def test_the_page_of_a_result_tells_how_it_ended() -> None:
    attempt = replies.result_page((STOCK / "result_page.html").read_text())
    assert (attempt.host, attempt.exit_status) == (3, 195)
    assert "exit status 7" in attempt.stderr and "<stderr_txt>" in attempt.stderr
