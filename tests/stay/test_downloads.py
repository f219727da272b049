"""A worker downloads its guests' large inputs, obeys everyone meanwhile, and believes no reply."""

import hashlib
import random

import pytest
from pymw_worker import names
from pymw_worker.stay import messages

from tests.stay.bench import RETURN, http_reply, value_in
from tests.support.soak import more

pytestmark = pytest.mark.slow

DATA = random.Random(122).randbytes(messages.MOST_BYTES + 1)
MD5 = hashlib.md5(DATA).hexdigest()
DIGEST = """
import hashlib, time
from pymw_worker import checkpoint
def task(data, awaits_restart):
    if awaits_restart and not checkpoint.load(False):
        checkpoint.save(True)
        open("../saved", "w").close()
        time.sleep(600)
    return hashlib.md5(data).hexdigest()
"""
BUSY = b"HTTP/1.1 503 Busy\r\nContent-Length: 0\r\n\r\n"


def begin(carrier, disk=10**9):
    carrier.client.fields["rsc_disk_bound"] = disk
    carrier.set_preferences()
    return carrier.begin()


def rest_of(content, offset):
    reply = http_reply(content[offset:])
    return reply.replace(b"200 OK", b"206 Partial Content", 1) if offset else reply


def large_job(project, reply=rest_of, awaits_restart=False):
    """Return a job whose arguments are a download, which `reply` answers."""
    job = project.job(DIGEST, DATA, awaits_restart)
    name = job.inputs[names.ARGUMENTS]
    content = job.files.pop(name)
    job.downloads[name] = messages.Download(len(content), hashlib.md5(content).hexdigest())
    project.downloads[f"/lab/download/{name}"] = lambda offset: reply(content, offset)
    return job


def bytes_of_inputs(carrier):
    return sum(path.stat().st_size for path in carrier.slot.glob("pymw_stay/inputs/*"))


def test_a_download_continues_where_it_broke_off_and_is_removed_for_the_next_guest(carrier, project):
    chance, sent = random.Random(7), [0]

    def cut_reply(content, offset):
        head, gap, body = rest_of(content, offset).partition(b"\r\n\r\n")
        size = chance.choice([1, 700_000, chance.randrange(5 << 20)])
        sent.append(sent[-1] + size)
        return head + gap + body[:size]

    job = large_job(project, cut_reply)
    ending = begin(carrier).ending_of(job)
    assert (value_in(ending), ending.has) == (MD5, [job.inputs[names.BUNDLE]])
    assert project.offsets == sent[:-1]
    assert carrier.call(RETURN, 1) == (1,)
    assert bytes_of_inputs(carrier) < 10_000


def test_a_guest_resumes_with_its_download_of_which_only_the_stated_bytes_are_taken(carrier, project):
    job = large_job(project, lambda content, _: http_reply(content + b"more"), awaits_restart=True)
    project.offer(job)
    begin(carrier).attend((carrier.guest_slot / "saved").exists, "a checkpoint")
    carrier.client.send("<quit/>")
    carrier.attend(carrier.ended, "the worker to end")
    carrier.await_no_processes()
    assert value_in(carrier.begin().hear(job.name, messages.DONE)) == MD5
    assert project.offsets == [0]


WRONG_REPLIES = {
    "damaged": lambda content, _: http_reply(content[::-1]),
    "status 302": lambda *_: b"HTTP/1.1 302 Found\r\nLocation: /elsewhere\r\n\r\n",
    "status 200": lambda content, _: http_reply(content)[: 2 << 20],  # also to a request for the rest
}


@pytest.mark.parametrize("reason", WRONG_REPLIES)
def test_a_guest_is_given_back_after_a_wrong_reply(carrier, project, reason):
    ending = begin(carrier).ending_of(large_job(project, WRONG_REPLIES[reason]))
    assert ending.state == messages.DROPPED and reason in ending.stderr
    assert "given back" in carrier.finish()


@pytest.mark.parametrize(("disk", "reason"), [(10**9, "that the client allows"), (10**18, "has no room")])
def test_nothing_is_downloaded_beyond_the_limits_of_the_disk(carrier, project, disk, reason):
    job = large_job(project)
    job.downloads[job.inputs[names.ARGUMENTS]].nbytes = 10**17
    assert reason in begin(carrier, disk).ending_of(job).stderr
    assert not project.offsets


def waiting_for_the_rest(carrier, project):
    """Return the name of a guest whose download has begun, and never ends."""
    job = large_job(project, lambda content, offset: BUSY if offset else http_reply(content)[: 2 << 20])
    project.offer(job)
    begin(carrier).attend(lambda: any(project.offsets), "a request for the rest")
    return job.name


def test_the_project_cancels_a_guest_during_its_download_and_the_stay_continues(carrier, project):
    name = waiting_for_the_rest(carrier, project)
    project.to_beats = messages.CANCEL
    carrier.hear(name, messages.DROPPED)
    project.to_beats = messages.NOTHING
    assert not bytes_of_inputs(carrier)
    assert carrier.call(RETURN, 1) == (1,)


@pytest.mark.parametrize("reason", ["network is suspended", "quit", *more("limited transfers")])
def test_the_volunteer_stops_a_download(carrier, project, reason):
    waiting_for_the_rest(carrier, project)
    if reason == "quit":
        carrier.client.send("<quit/>")
    elif reason == "limited transfers":
        carrier.set_preferences("<max_bytes_sec_down>1000</max_bytes_sec_down>")
    else:
        carrier.heartbeat = "<heartbeat/><network_suspended/>"
    last_line = carrier.finish()
    assert reason in last_line or "stopped during its download" in last_line
