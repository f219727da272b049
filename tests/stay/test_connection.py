"""A worker that stays trusts no reply, and falls back to the client when it cannot connect."""

import shutil
import socket

import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from pymw.tasks.task_keys import TaskKey, sign
from pymw_worker import names
from pymw_worker.stay import messages

from tests.embedded.conftest import make_certificate
from tests.stay.bench import RETURN, ScriptedProject, http_reply, value_in
from tests.support.soak import more

pytestmark = pytest.mark.slow


def test_a_blocked_connection_leaves_the_result_to_the_client(carriers):
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        carrier = carriers(url=f"http://127.0.0.1:{closed.getsockname()[1]}/lab/")
        assert "cannot be reached" in carrier.begin().finish()


@pytest.mark.parametrize(
    ("reply", "reason"),
    [
        pytest.param(
            b"HTTP/1.1 307 X\r\nLocation: /elsewhere\r\nContent-Length: 0\r\n\r\n", "307", id="moved"
        ),
        pytest.param(http_reply(bytes(messages.MOST_BYTES + 1)), "too long", id="long"),
        pytest.param(http_reply(b"<html>Please log in</html>"), "not a", id="portal"),
        *more(
            (b"HTTP/1.1 403 X\r\nContent-Length: 0\r\n\r\n", "403"),
            (b"HTTP/1.1 200 X\r\nTransfer-Encoding: chunked\r\n\r\n-5\r\nPYMW", "will not stay"),
        ),
    ],
)
def test_a_reply_that_is_not_an_answer_ends_the_stay(carrier, project, reply, reason):
    project.raw.append(reply)
    assert reason in carrier.begin().finish()
    assert (set(project.paths), len(project.asks)) == ({"/lab/stay"}, 1)


@pytest.mark.parametrize(
    "broken", [b"", *more(b"\xff\x00 no HTTP\r\n", b"HTTP/1.1 200 X\r\nContent-Length: 99\r\n\r\nPYMW")]
)
def test_an_ask_is_repeated_if_the_project_is_busy_or_the_connection_breaks(carrier, project, broken):
    name = carrier.begin(seconds={"messages.BEAT": 600, "messages.SILENCE": 600}).count()
    project.raw += [broken, b"HTTP/1.1 503 Busy\r\nContent-Length: 0\r\n\r\n"]
    (carrier.guest_slot / "enough").touch()
    assert carrier.call(RETURN, 1) == (1,)
    assert [value_in(ask) for ask in project.asks if ask.job == name] == ["enough"] * 3


def test_over_https_it_stays_only_with_a_certificate_that_it_can_check(carriers, tmp_path):
    certificate = make_certificate(tmp_path)
    project = ScriptedProject(certificate)
    try:
        assert "CERTIFICATE_VERIFY_FAILED" in carriers(project=project).begin().finish()
        misnamed = carriers(project=project, url=project.url.replace("127.0.0.1", "localhost"))
        shutil.copy(certificate[0], misnamed.home / "ca-bundle.crt")
        assert "mismatch" in misnamed.begin().finish()
        assert project.paths == []
        trusting = carriers(project=project)
        shutil.copy(certificate[0], trusting.home / "ca-bundle.crt")
        assert trusting.begin().call(RETURN, 1) == (1,)
    finally:
        project.close()


def test_a_guest_needs_the_signatures_of_any_job_whatever_its_command_line_says(carrier, project, tmp_path):
    ours, other = (TaskKey(Ed25519PrivateKey.from_private_bytes(bytes([n]) * 32)) for n in (1, 2))
    for name in (names.BUNDLE, names.ARGUMENTS):
        carrier.path(name).write_bytes(sign(carrier.path(name).read_bytes(), ours))
    carrier.begin("--trust", ours.public.hex(), "--task", "test")
    assert carrier.call(RETURN, 1, sign=lambda data: sign(data, ours)) == (1,)
    job = project.job("def task():\n    pass", sign=lambda data: sign(data, other))
    job.command_line = (
        f"--runtime {tmp_path}/x {job.command_line} --trust {other.public.hex()} --log {tmp_path}/log"
    )
    refused = carrier.ending_of(job)
    assert (refused.status, refused.stderr.splitlines()[-1]) == (206, "pymw unloadable: untrusted")
    assert not (tmp_path / "log").exists()


@pytest.mark.parametrize(
    ("inputs", "command_line", "reason"),
    [
        ({"pymw_layer_0": "bundle"}, "", "neither the project nor the client"),
        ({}, "--data=a=../../init_data.xml", "other input files"),
        *more(
            ({"pymw_data_0": "unsent"}, "", "neither the project"), ({}, "--serve", "cannot be understood")
        ),
    ],
)
def test_a_job_that_does_not_fit_is_given_back(carrier, project, inputs, command_line, reason):
    job = project.job(RETURN)
    job.inputs.update(inputs)
    job.files["bundle"] = b"archive"
    job.command_line += " " + command_line
    ending = carrier.begin().ending_of(job)
    assert (ending.state, ending.left) == (messages.DROPPED, 0)
    assert reason in ending.stderr
    carrier.finish()
