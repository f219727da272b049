"""A worker that may stay, between a simulated client and a project whose answers a test writes."""

from __future__ import annotations

import contextlib
import itertools
import pickle
import queue
import re
import ssl
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from pymw_worker import names
from pymw_worker.formats import arguments, bundle, log, outcome
from pymw_worker.stay import messages
from pymw_worker.stay.messages import Answer, Output

from tests.support.waiting import wait_for
from tests.worker.job import Job, processes_in

SECRET = "5ec4e7" * 5 + "00"
RETURN = "def task(*args):\n    return args\n"
# Counts in its slot until the test creates the file `enough` there.
COUNT = """
import os, time
def task():
    with open("../count", "a") as out:
        while not os.path.exists("../enough"):
            out.write("%d\\n" % os.getpid())
            out.flush()
            time.sleep(0.01)
    return "enough"
"""
# Starts the worker with other numbers of seconds, so that tests need not wait for the real ones.
_BOOT = (
    "import sys;sys.path[0]=sys.argv.pop(1);from pymw_worker.stay import lease,messages,status;%s;"
    "import pymw_worker.__main__ as m;m.main()"
)
_USUAL = {"lease.WAIT": 600, "lease.LENGTH": 3000, "messages.BEAT": 0.1}


class _Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    wbufsize = -1

    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        self.server.project.paths.append(self.path)
        reply = self.server.project.reply(self.path, body)
        self.close_connection = not reply.startswith(b"HTTP/1.1 200 OK")
        self.wfile.write(reply)

    def do_GET(self):
        offset = int(self.headers.get("Range", "0").removeprefix("bytes=").removesuffix("-"))
        self.server.project.offsets.append(offset)
        self.close_connection = True
        self.wfile.write(self.server.project.downloads[self.path](offset))

    def log_message(self, *_):
        pass


class _Server(ThreadingHTTPServer):
    def handle_error(self, *request):
        if not isinstance(sys.exc_info()[1], OSError):  # a worker may close its connection at any time
            super().handle_error(*request)


def http_reply(body):
    return b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body)


def _outputs(task):
    return {
        name: Output(f"{task}_{name}", 9_000_000, "00.") for name in (names.RESULT, names.LOG, names.FILES)
    }


class ScriptedProject:
    """Gives a worker the jobs that a test offers, and records what the worker says.

    raw: bytes that it sends once, in the place of the next reply. to_beats: its answer to them.
    signs: the asks that only announce a start or a transfer; they are not among `asks`.
    downloads: by path, a function that returns the reply for an offset. offsets: those that were asked for.
    """

    def __init__(self, certificate=None):
        self.asks, self.paths, self.uploads, self.raw = [], [], [], []
        self.signs = []
        self.downloads, self.offsets = {}, []
        self.to_beats = messages.NOTHING
        self.expects_work = False
        self._offers = queue.Queue()
        self._numbers = itertools.count(1)
        self._server = _Server(("127.0.0.1", 0), _Handler)
        self._server.project = self
        if certificate:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(*certificate)
            self._server.socket = context.wrap_socket(self._server.socket, server_side=True)
        self.port = self._server.server_address[1]
        self.url = f"{'https' if certificate else 'http'}://127.0.0.1:{self.port}/lab/"
        self._thread = threading.Thread(target=self._server.serve_forever, args=(0.02,))
        self._thread.start()

    def reply(self, path, body):
        if path.endswith("/file_upload_handler"):
            self.uploads.append(body)
            return http_reply(b"<data_server_reply>\n<status>0</status>\n</data_server_reply>\n")
        ask = messages.read_ask(body)
        if ask.state in (messages.STARTED, messages.BUSY):
            self.signs.append(ask)
            return http_reply(Answer(messages.NOTHING, outputs=_outputs("own")).pack())
        self.asks.append(ask)
        if self.raw:
            return self.raw.pop(0)
        answer = Answer(messages.NOTHING)
        answer.expects_work = self.expects_work
        if ask.state in (messages.RUNNING, messages.SUSPENDED):
            answer = Answer(self.to_beats)
        elif ask.left:
            with contextlib.suppress(queue.Empty):
                answer = self._offers.get(timeout=ask.wait)
        if answer.job:
            answer.job.files = {name: data for name, data in answer.job.files.items() if name not in ask.has}
        return http_reply(answer.pack())

    def job(self, source, *args, program="first", code=b"", sign=lambda data: data, **facts):
        """Return a messages.Job that calls the function `task` of this source."""
        task = f"{program}_{next(self._numbers)}"
        code = code or bundle.pack("source", "task", "2.5-", source.encode())
        digest = bundle.read(code).digest
        call = arguments.write(digest, task, pickle.dumps((args, {}), 2), arguments.WorkerOptions(**facts))
        inputs = {names.BUNDLE: digest, names.ARGUMENTS: task}
        files = {digest: sign(code), task: sign(call)}
        return messages.Job(f"{task}_0", f"--python 2.5- --task {task}", inputs, _outputs(task), files)

    def offer(self, job, **fields):
        answer = Answer(messages.JOB, job)
        vars(answer).update(fields)
        self._offers.put(answer)
        return job.name

    def allow(self, nbytes):
        """Tell a worker that waits for a job its allowance."""
        answer = Answer(messages.NOTHING)
        answer.allowance = nbytes
        self._offers.put(answer)

    def dismiss(self):
        self._offers.put(Answer(messages.LEAVE))

    def heard(self, job, *states):
        """Return the first ask about a job in one of these states, or None."""
        return next((ask for ask in self.asks if ask.job == job and ask.state in states), None)

    def close(self):
        self.dismiss()
        self._server.shutdown()
        self._server.server_close()
        self._thread.join()


class Carrier(Job):
    """A job that is invited to stay, in the folder of a client that is attached to `url`."""

    def __init__(self, folder, project, source=RETURN, *args, url="", **options):
        super().__init__(folder, source, *args, fields={"result_name": "own_0", "hostid": 1}, **options)
        self.home, self.remote, self.url = folder, project, url or project.url
        self.heartbeat, self.reports = "<heartbeat/>", []
        name = re.sub(r"[^\w.-]", "_", self.url.partition("://")[2][:-1])
        self.project = self.project.rename(self.project.with_name(name))
        for logical in (names.BUNDLE, names.ARGUMENTS, names.RESULT, names.LOG, *messages.SPARES):
            self.client.link(logical, str(self.path(logical)))
        self.client.link(messages.invitation(SECRET), str(self.path(names.BUNDLE)))
        account = f"<account>\n    <master_url>{self.url}</master_url>\n</account>\n"
        (folder / f"account_{name}.xml").write_text(account)
        self.set_projects()

    def set_projects(self, own="", other=None, tasks=""):
        """Write the client's state, with these flags for our project and for another one, and its tasks."""
        flags = {self.url: own} | ({} if other is None else {"http://127.0.0.1:9/other/": other})
        projects = [
            f"<project>\n    <master_url>{url}</master_url>\n{text}\n</project>\n"
            for url, text in flags.items()
        ]
        (self.home / "next.xml").write_text(f"<client_state>\n{''.join(projects)}{tasks}</client_state>\n")
        (self.home / "next.xml").replace(self.home / "client_state.xml")

    def set_preferences(self, preferences="", proxy=""):
        self.client.write_init_data()
        path = self.slot / "init_data.xml"
        proxy = proxy and f"<proxy_info>\n{proxy}\n</proxy_info>\n"
        more = f"{proxy}<global_preferences>\n{preferences}\n</global_preferences>\n</app_init_data>"
        path.write_text(path.read_text().replace("</app_init_data>", more))

    def begin(self, *options, seconds=None, first="pass"):
        """Start the worker. seconds: values for the constants of the stay. first: a statement for it."""
        changes = ";".join(f"{name}={value}" for name, value in (_USUAL | (seconds or {})).items())
        self.start(*options, boot=_BOOT % f"{changes};{first}")
        return self

    def attend(self, condition, what):
        """Act as the client until the condition holds; return its result."""

        def look():
            self.client._offer(self.heartbeat, "heartbeat")
            if report := self.client.receive():
                self.reports.append(
                    {tag: float(text) for tag, text in re.findall(r"<(\w+)>([^<]*)<", report)}
                )
            has_ended = self.ended()
            found = condition()
            assert found or not has_ended, f"the worker has ended before {what}:\n{self.stderr()}"
            return found

        return wait_for(look, what, tell=self.stderr)

    def hear(self, job, *states):
        return self.attend(lambda: self.remote.heard(job, *states), f"{job} to be {' or '.join(states)}")

    def ending_of(self, job):
        """Offer a job, and return the ask that tells how it has ended."""
        return self.hear(self.remote.offer(job), messages.DONE, messages.DROPPED)

    def call(self, source, *args, **options):
        """Return the value of a guest."""
        return value_in(self.ending_of(self.remote.job(source, *args, **options)))

    def count(self):
        """Offer COUNT; return its name when it is counting."""
        name = self.remote.offer(self.remote.job(COUNT))
        self.attend(self.counted, "the guest to count")
        return name

    def checkpoints_heard(self):
        """Return the job's processor seconds at the checkpoints that the client has heard of."""
        return {each["checkpoint_cpu_time"] for each in self.reports} - {0}

    def await_reports(self, count):
        more = len(self.reports) + count
        self.attend(lambda: len(self.reports) >= more, "reports")

    def counted(self):
        path = self.guest_slot / "count"
        return path.read_text().split() if path.exists() else []

    @property
    def guest_slot(self):
        return self.slot / "pymw_stay" / "job"

    def finish(self):
        """Wait until the job has ended as any other does; return why it has not stayed longer."""
        self.attend(self.ended, "the worker to end")
        assert (self.process.returncode, self.succeeded(), self.outcome().status) == (0, True, "value")
        assert not (self.slot / "pymw_stay").exists()
        assert "bug in the worker" not in self.stderr()
        return self.stderr().splitlines()[-1]

    def spare(self):
        """Return the ask that the worker has left to the client, with the outputs that it names."""
        ask = messages.read_ask(self.path(messages.SPARE).read_bytes())
        paths = {name: self.path(spare) for name, spare in messages.SPARE_OF.items()}
        ask.outputs = {name: path.read_bytes() for name, path in paths.items() if path.exists()}
        return ask

    def close(self):
        super().close()
        self.await_no_processes()

    def await_no_processes(self):
        wait_for(lambda: not processes_in(self.slot), "all processes of the job to be gone")


def value_in(ask):
    assert (ask.state, ask.status) == (messages.DONE, 0), ask.stderr
    ending = outcome.read(ask.outputs[names.RESULT])
    assert ending.status == "value", ending.message
    return pickle.loads(ending.value_bytes)


def log_in(ask):
    return log.read(ask.outputs[names.LOG])
