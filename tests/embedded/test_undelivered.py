"""Work that is finished but not delivered has its own state, with the transfer's error."""

import contextlib
import re
import shutil
import socket
from types import SimpleNamespace

import pymw
import pytest
from pymw_server.embedded.http import upload_watch
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.scheduling import job_log
from pymw_server.protocol import waiting_causes
from pymw_worker import names
from pymw_worker.stay import messages

from tests.embedded import tasks
from tests.embedded.command import run
from tests.embedded.conftest import opened
from tests.embedded.fake_volunteer import upload_request
from tests.embedded.fake_worker import start_workers
from tests.embedded.proxy import Proxy
from tests.embedded.site import OWNER, read
from tests.support.soak import more
from tests.support.waiting import wait_for

UPLOAD = "/pymw/file_upload_handler"
DATA = bytes(300_000)


@pytest.fixture
def at_once(monkeypatch, running):
    """Shorten the waits after which a missing upload counts."""
    monkeypatch.setattr(upload_watch, "LOOK_SECONDS", 0.05)
    monkeypatch.setattr(waiting_causes, "_SECOND_UPLOAD", 0.0)


@pytest.fixture
def client(at_once, new_client, submit):
    submit()
    volunteer = new_client()
    volunteer.ask()
    return volunteer


def ticket(client):
    name, (certificate, limit) = next(iter(client.tasks["wu_0"].outputs.items()))
    return name, certificate, limit


def announce(http, name):
    http.post(UPLOAD, content=f"<data_server_request>\n<get_file_size>{name}</get_file_size>\n")


def reason(project, kind, name="wu"):
    wait_for(lambda: project.reasons([name])[name].kind == kind, f"the reason {kind}")
    return project.reasons([name])[name]


def test_an_upload_that_never_arrives_is_shown_everywhere_until_it_does(project, http, client, site):
    name, certificate, limit = ticket(client)
    announce(http, name)
    stuck = reason(project, "undelivered")
    assert stuck.is_fixable and not stuck.is_running
    assert re.match("finished on computer 1, but not delivered since .*client_max_body_size", stuck.text)
    account = project.account()
    assert account.count("running") == 0 and [share.reason for share in account.waits] == [stuck]
    assert "A finished job is not delivered. On computer 1: its upload has not" in project.problems()[0]
    site.sign_in()
    assert "1 not delivered" in read(site, f"{OWNER}/overview")
    assert client.upload(name, DATA, certificate, limit) == "0"
    assert not reason(project, "uploading").is_fixable and project.problems() == []
    client.finish("wu_0", DATA)
    client.ask(0)
    assert project.counts().succeeded == 1


def break_off(http, client, monkeypatch):
    body = upload_request(ticket(client)[0], DATA, *ticket(client)[1:])
    head = f"POST {UPLOAD} HTTP/1.1\r\nHost: lab\r\nContent-Length: {len(body)}\r\n\r\n"
    with socket.create_connection((http.base_url.host, http.base_url.port)) as connection:
        connection.sendall(head.encode() + body[:100_000])
        connection.shutdown(socket.SHUT_WR)
        connection.recv(100)


def change_bytes(http, client, monkeypatch):
    name, certificate, limit = ticket(client)
    http.post(UPLOAD, content=upload_request(name, DATA, certificate, limit, checksum="0" * 32))


def fill_disk(http, client, monkeypatch):
    monkeypatch.setattr(shutil, "disk_usage", lambda folder: SimpleNamespace(free=0))
    name, certificate, limit = ticket(client)
    assert client.upload(name, DATA, certificate, limit) == "1"


@pytest.mark.parametrize(
    ("fault", "words"),
    [(break_off, "has broken off"), *more((change_bytes, "MD5"), (fill_disk, "the server's disk is full"))],
)
def test_the_error_of_a_failed_upload_is_kept(project, http, client, monkeypatch, fault, words):
    fault(http, client, monkeypatch)
    assert words in reason(project, "undelivered").text


def test_a_slow_upload_is_not_an_error_and_strangers_change_nothing(project, http, client):
    name = ticket(client)[0]
    announce(http, "wu_0_r1_0")
    assert client.upload(name, DATA, "0" * 64, 10**6) == "-1"
    assert project.reasons(["wu"])["wu"].kind == "computing"
    Layout(project.folder).upload(name).with_name(f"{name}.part").write_bytes(b"the first bytes")
    announce(http, name)
    assert reason(project, "uploading").text == "computer 1 has finished it, and is uploading its result"


def test_a_guest_has_its_worker_s_error_while_the_client_tries_its_spare(
    project, http, at_once, new_client, submit
):
    submit("carrier")
    (worker,) = start_workers(new_client())
    submit("guest")
    worker.finish()
    spare = worker.client.tasks[worker.name].spares[messages.SPARE_OF[names.RESULT]][0]
    announce(http, spare)  # all that the project hears of a worker of an earlier release
    assert "has not reached the project" in reason(project, "undelivered", "guest").text
    worker.post(messages.BUSY, job="", stderr="the HTTP status 403\n\x1b[2J")
    assert "the HTTP status 403 \\x1b[2J; if a proxy" in reason(project, "undelivered", "guest").text
    worker.leave_to_client()
    worker.client.ask(0)
    assert project.counts().succeeded == 2 and project.problems() == []


def test_the_job_log_tells_a_finished_job_from_one_that_exceeds_its_estimate(project, client, monkeypatch):
    monkeypatch.setattr(job_log, "_PERIOD", 1e-6)
    extra = "<in_progress_results>\n</in_progress_results>\n<time_stats>\n<now>5000</now>\n</time_stats>\n"
    assert 4000 < int(client.ask(0, extra).value("send_job_log")) < 5000
    line = "4990 ue 1.0 ct 2.0 fe 3 nm {} et 2.0 es 0"
    client.ask(0, f"{extra}<job_log>\n{line.format('another_0')}\n</job_log>\n")
    assert project.reasons(["wu"])["wu"].is_running
    reply = client.ask(0, f"{extra}<job_log>\n{line.format('wu_0')}\n</job_log>\n")
    assert project.reasons(["wu"])["wu"].kind == "undelivered" and not reply.values("send_job_log")


def last_request(client):
    return next(client.folder.glob("sched_request_*")).read_text(errors="replace")


def retry_transfers(client):
    client.answer("--network_available")


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["guest", *more("carrier", "in the ask", "ordinary", "blocked")])
def test_a_real_client_behind_a_proxy_that_refuses_large_uploads(
    boinc_client, packages, tmp_path, caplog, kind
):
    stays = kind not in ("ordinary", "blocked")
    size = 300_000 if kind == "in the ask" else 3_000_000
    settings = {} if stays else {"stay_seconds": 0}  # so that no worker reports the error
    error = "HTTP status 413" if stays else "has not reached the project"
    blocked = f"POST {UPLOAD}".encode() if kind == "blocked" else b""
    proxy = Proxy(0, cut=2**40, blocked=blocked, largest_body=size // 3)
    with (
        contextlib.closing(proxy),
        opened(tmp_path, packages, proxy.port, **settings) as lab,
        lab.explaining(),
        pymw.Master("boinc", lab.project.folder) as master,
    ):
        proxy.target = lab.server.port
        client = lab.add_client()
        if kind == "guest":
            master.submit(tasks.large, 32).result(240)
        future = master.submit(tasks.large, size)
        wait_for(lambda: error in caplog.text, "the warning", 240, lab.tell)
        assert future.state.startswith("waiting: finished on computer 1, but not delivered")
        status = " ".join(run("status", lab.project.folder).split())
        assert "1 task: finished on computer 1" in status and "warning: A finished job" in status
        with lab.project._reading() as db:
            assert db.execute("SELECT count(*) FROM result WHERE stay != ''").fetchone()[0] == (
                kind == "guest"
            )
        wait_for(lambda: "<job_log>" not in last_request(client), "a request without the job log")
        proxy.largest_body, proxy._blocked = 0, b""
        wait_for(lambda: retry_transfers(client) or future.done(), "the value", 240)
        assert len(future.result(0)) == size
