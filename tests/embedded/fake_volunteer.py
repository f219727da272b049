"""A simulated client, which requests, computes and reports at once, as a test tells it."""

import hashlib
import re
import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

import httpx
from pymw_server.protocol import code_signing
from pymw_worker.stay import messages

PLATFORM = "x86_64-pc-linux-gnu"


@dataclass
class Task:
    """A task that a client has, with the physical names and certificates of its outputs.

    spares: the physical name, certificate and size of each spare output, by its logical name.
    """

    name: str
    workunit: str
    outputs: dict[str, tuple[str, int]] = field(default_factory=dict)
    spares: dict[str, tuple[str, str, int]] = field(default_factory=dict)


@dataclass
class Reply:
    """A scheduler's reply."""

    text: str

    def values(self, tag: str) -> list[str]:
        """All elements of this name."""
        return re.findall(f"<{tag}>([^<]*)</{tag}>", self.text)

    def value(self, tag: str) -> str:
        """Return the first element of this name; "" if there is none."""
        return next(iter(self.values(tag)), "")

    def names(self, tag: str) -> list[str]:
        """The names in all blocks of this name."""
        return [name for text in self.blocks(tag) for name in re.findall("<name>([^<]*)</name>", text)]

    def blocks(self, tag: str) -> list[str]:
        """Return the contents of all blocks of this name."""
        return re.findall(f"<{tag}>\n(.*?)</{tag}>", self.text, re.DOTALL)

    def sticky_files(self) -> set[str]:
        """The files that it tells the client to fetch or to keep."""
        return {Reply(text).value("name") for text in self.blocks("file_info") if "<sticky/>" in text}

    def tasks(self) -> list[Task]:
        """The tasks in it."""
        files = {}
        for text in self.blocks("file_info"):
            if match := re.search(r"<xml_signature>\n(.*?)</xml_signature>", text, re.DOTALL):
                reply = Reply(text)
                files[reply.value("name")] = (match[1], int(reply.value("max_nbytes")))
        tasks = []
        for text in self.blocks("result"):
            reply = Reply(text)
            task = Task(reply.value("name"), reply.value("wu_name"))
            for name, logical in zip(reply.values("file_name"), reply.values("open_name"), strict=True):
                if logical in messages.SPARES:
                    task.spares[logical] = (name, *files[name])
                else:
                    task.outputs[name] = files[name]
            if task.workunit:  # otherwise it is a new deadline for a task that the client has
                tasks.append(task)
        return tasks


class FakeVolunteer:
    """A fake client of the project whose master URL has the path `path`."""

    def __init__(
        self, http: httpx.Client, key: str, cpid: str, platforms: Sequence[str] = (PLATFORM,), ncpus: int = 1
    ) -> None:
        self.http, self.key, self.cpid, self.platforms, self.ncpus = http, key, cpid, platforms, ncpus
        self.path = "/pymw/"
        self.computer, self.alone = "", False  # its name; whether it is the only client there
        self.no_new_tasks = False
        self.features = ""  # of its processor
        self.memory = 8e9  # bytes
        self.disk_free = 0.0  # bytes, of a terabyte; 0: it does not report its disk
        self.hostid, self.seqno, self.code_sign_key = 0, 0, ""
        self.tasks: dict[str, Task] = {}
        self.done: list[str] = []
        self.last = b""
        self._not_before = 0.0  # time.monotonic(), by the last request_delay

    def request(self, seconds: float = 1e6, extra: str = "") -> bytes:
        """The next request, which reports finished tasks and asks for this many seconds of work."""
        others = self.platforms[1:]
        platforms = "".join(f"<alt_platform><name>{name}</name></alt_platform>" for name in others)
        held = "".join(f"<other_result>\n<name>{name}</name>\n</other_result>\n" for name in self.tasks)
        disk = f"<d_total>1e12</d_total>\n<d_free>{self.disk_free}</d_free>\n" if self.disk_free else ""
        key = f"<code_sign_key>\n{self.code_sign_key}\n</code_sign_key>\n" if self.code_sign_key else ""
        return (
            f"<scheduler_request>\n<authenticator>{self.key}</authenticator>\n<hostid>{self.hostid}</hostid>\n"
            f"<rpc_seqno>{self.seqno}</rpc_seqno>\n<core_client_major_version>7</core_client_major_version>\n"
            f"<allow_multiple_clients>{int(not self.alone)}</allow_multiple_clients>\n"
            f"<dont_send_work>{int(self.no_new_tasks)}</dont_send_work>\n"
            f"<work_req_seconds>{seconds}</work_req_seconds>\n<cpu_req_secs>{seconds}</cpu_req_secs>\n"
            f"<cpu_req_instances>{self.ncpus if seconds else 0}</cpu_req_instances>\n"
            f"<platform_name>{self.platforms[0]}</platform_name>\n{platforms}{key}"
            f"<host_info>\n<host_cpid>{self.cpid}</host_cpid>\n<domain_name>{self.computer}</domain_name>\n"
            f"<os_name>Linux</os_name>\n<p_ncpus>{self.ncpus}</p_ncpus>\n"
            f"<p_vendor>GenuineIntel</p_vendor>\n<p_features>{self.features}</p_features>\n"
            f"<p_fpops>1000000000.0</p_fpops>\n<m_nbytes>{self.memory}</m_nbytes>\n{disk}</host_info>\n"
            f"{''.join(self.done)}<other_results>\n{held}</other_results>\n{extra}</scheduler_request>\n"
        ).encode("latin-1")

    def ask(self, seconds: float = 1e6, extra: str = "", lose: bool = False) -> Reply:
        """Send a request and obey the reply, or with `lose` discard it."""
        assert self.may_ask, "a client obeys request_delay: call `wait` or `press_update` first"
        self.last = self.request(seconds, extra)
        self.seqno += self.hostid > 0
        answer = self.http.post(f"{self.path}cgi", content=self.last)
        assert answer.status_code == 200, answer.text
        reply = Reply(answer.text)
        if not lose:
            self._obey(reply)
        return reply

    @property
    def may_ask(self) -> bool:
        """Whether the project's request_delay is over."""
        return time.monotonic() >= self._not_before

    def wait(self, seconds: float) -> None:
        """Let this time pass for the client."""
        self._not_before -= seconds

    def press_update(self) -> None:
        """Let it ask at once, as its user can in the BOINC Manager."""
        self._not_before = 0.0

    def _obey(self, reply: Reply) -> None:
        self._not_before = time.monotonic() + float((reply.values("request_delay") or [0])[-1])
        if hostid := reply.value("hostid"):
            if self.hostid:  # cs_scheduler.cpp: its folder may be a copy
                self.cpid = md5(self.cpid.encode())
            self.hostid, self.seqno = int(hostid), 0
        for text in reply.blocks("code_sign_key"):
            if not self.code_sign_key or self._is_vouched_for(text.strip(), reply):
                self.code_sign_key = text.strip()
        acknowledged = reply.names("result_ack")
        self.done = [text for text in self.done if Reply(text).value("name") not in acknowledged]
        for task in reply.tasks():
            self.tasks.setdefault(task.name, task)
        for name in reply.names("result_abort"):
            if self.tasks.pop(name, None):
                self._report(name, 202, 6, {})

    def _is_vouched_for(self, key: str, reply: Reply) -> bool:
        old, signatures = (
            code_signing.read_public(self.code_sign_key),
            reply.blocks("code_sign_key_signature"),
        )
        return [code_signing.signed_digest(each, old) for each in signatures] == [md5(key.encode())]

    def upload(self, name: str, data: bytes, certificate: str, max_nbytes: int, offset: int = 0) -> str:
        """Upload a file; returns the status."""
        body = upload_request(name, data, certificate, max_nbytes, offset)
        answer = self.http.post(f"{self.path}file_upload_handler", content=body)
        assert answer.status_code == 200
        return Reply(answer.text).value("status")

    def finish(
        self, name: str, data: bytes = b"value", log: bytes = b"log", upload: bool = True, *more: bytes
    ) -> None:
        """A task succeeds: upload its outputs (or not), and keep the report for the next request."""
        task = self.tasks.pop(name)
        files = dict(zip(task.outputs, (data, log, *more), strict=True))
        for file, content in files.items():
            certificate, max_nbytes = task.outputs[file]
            assert not upload or self.upload(file, content, certificate, max_nbytes) == "0"
        self._report(name, 0, 5, files)

    def fail(self, name: str, status: int, stderr: str = "words") -> None:
        """A task fails after writing to stderr."""
        self.tasks.pop(name)
        self._report(name, status, 3, {}, stderr)

    def _report(
        self, name: str, status: int, state: int, files: Mapping[str, bytes], stderr: str = "words"
    ) -> None:
        infos = "".join(
            f"<file_info>\n<name>{file}</name>\n<nbytes>{len(data)}.000000</nbytes>\n"
            f"<md5_cksum>{md5(data)}</md5_cksum>\n</file_info>\n"
            for file, data in files.items()
        )
        self.done.append(
            f"<result>\n<name>{name}</name>\n<final_cpu_time>1.5</final_cpu_time>\n"
            f"<final_elapsed_time>2.0</final_elapsed_time>\n<exit_status>{status}</exit_status>\n"
            f"<state>{state}</state>\n<stderr_out>\n<![CDATA[\n<stderr_txt>\n{stderr}\n</stderr_txt>\n]]>\n"
            f"</stderr_out>\n{infos}</result>\n"
        )


def md5(data: bytes) -> str:
    """MD5 of some bytes, in hexadecimal."""
    return hashlib.md5(data, usedforsecurity=False).hexdigest()


def upload_request(
    name: str, data: bytes, certificate: str, max_nbytes: int, offset: int = 0, checksum: str = ""
) -> bytes:
    """The body with which a client uploads a file from an offset on."""
    head = (
        "<data_server_request>\n    <core_client_major_version>7</core_client_major_version>\n<file_upload>\n"
        f"<file_info>\n<name>{name}</name>\n<xml_signature>\n{certificate.strip()}</xml_signature>\n"
        f"<max_nbytes>{max_nbytes}</max_nbytes>\n</file_info>\n<nbytes>{len(data)}</nbytes>\n"
        f"<md5_cksum>{checksum or md5(data)}</md5_cksum>\n<offset>{offset}</offset>\n<data>\n"
    )
    return head.encode("latin-1") + data[offset:]
