"""A busy server lets another process write small uploads, and clients see no difference."""

import asyncio
import hashlib
import os
import signal
from collections.abc import Callable
from pathlib import Path

import pytest
from pymw.boinc.embedded.http import upload_handler
from pymw.boinc.embedded.http.upload_process import UploadProcess
from pymw.boinc.embedded.http.uploads import LATER, UploadHead, UploadRefused, digest_of
from pymw.boinc.embedded.layout import Layout
from pymw.boinc.embedded.project import Project
from pymw.boinc.protocol.jobs import Workunit

from tests.embedded.played import Played
from tests.embedded.server import wait_for


def head(name: str, data: bytes) -> UploadHead:
    return UploadHead(name, len(data), hashlib.md5(data, usedforsecurity=False).hexdigest(), 0)


def processes() -> list[int]:
    """Those that write uploads for this one."""
    found = []
    for path in Path("/proc/self/task").glob("*/children"):
        for pid in path.read_text().split():
            if b"upload_process" in Path(f"/proc/{pid}/cmdline").read_bytes():
                found.append(int(pid))
    return found


async def until_ready(process: UploadProcess) -> None:
    process.start()
    async with asyncio.timeout(30):
        while not process.is_ready:
            await asyncio.sleep(0.01)


def test_files_are_written_refused_or_there_already(project: Project) -> None:
    layout = Layout(project.folder)

    async def write() -> None:
        process = UploadProcess(layout)
        await until_ready(process)
        contents = {f"f{number}_0": b"%d" % number * 1000 for number in range(200)}
        digests = await asyncio.gather(
            *(process.take(head(name, data), data) for name, data in contents.items())
        )
        assert digests == [digest_of(layout.upload(name)) for name in contents]
        assert {name: layout.upload(name).read_bytes() for name in contents} == contents
        assert await process.take(head("f1_0", b"other"), b"other") is None
        with pytest.raises(UploadRefused, match="MD5"):
            await process.take(head("wrong_0", b"right"), b"wrong")
        with pytest.raises(UploadRefused, match="missing"):
            await process.take(head("short_0", b"four"), b"one")
        layout.upload("folder_0").with_name("folder_0.part").mkdir()
        with pytest.raises(OSError, match="directory"):
            await process.take(head("folder_0", b"1"), b"1")
        process.close()

    asyncio.run(write())
    assert processes() == []


def test_after_a_kill_clients_try_again_and_another_one_writes(project: Project) -> None:
    async def write() -> None:
        process = UploadProcess(Layout(project.folder))
        await until_ready(process)
        (pid,) = processes()
        os.kill(pid, signal.SIGSTOP)
        waiting = process.take(head("a_0", b"1"), b"1")
        os.kill(pid, signal.SIGKILL)
        with pytest.raises(UploadRefused) as refused:
            await waiting
        assert refused.value.status == LATER
        assert not process.is_ready
        await until_ready(process)
        assert processes() != [pid]
        assert await process.take(head("a_0", b"1"), b"1")
        process.close()

    asyncio.run(write())
    assert processes() == []


def test_a_busy_server_hands_uploads_over(
    play: Callable[..., Played],
    submit: Callable[..., Workunit],
    project: Project,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    written = list[str]()
    take = UploadProcess.take

    def noted(process: UploadProcess, head: UploadHead, data: bytes) -> object:
        written.append(head.name)
        return take(process, head, data)

    monkeypatch.setattr(UploadProcess, "take", noted)
    monkeypatch.setattr(upload_handler, "_MANY", -1)
    client = play(ncpus=100)
    tasks = 0

    def another_task() -> bool:
        nonlocal tasks
        submit(f"wu{tasks}")
        client.ask()
        client.finish(f"wu{tasks}_0", b"value %d" % tasks)
        tasks += 1
        return len(written) > 2

    wait_for(another_task, 30, "an upload by the other process", str)
    client.ask(0)
    assert project.counts().succeeded == tasks
