"""The disk's threads write many small uploads at once."""

import asyncio
import hashlib
from functools import partial

from pymw.boinc.embedded.http.upload_handler import _TAKEN, _finish
from pymw.boinc.embedded.http.uploads import UploadHead, Uploads, digest_of
from pymw.boinc.embedded.http.work_queue import Disk
from pymw.boinc.embedded.layout import Layout
from pymw.boinc.embedded.project import Project


def test_files_are_written_refused_or_there_already(project: Project) -> None:
    layout = Layout(project.folder)
    uploads, disk = Uploads(layout), Disk()

    async def upload(name: str, announced: bytes, data: bytes) -> bytes:
        head = UploadHead(name, len(announced), hashlib.md5(announced, usedforsecurity=False).hexdigest(), 0)
        return await disk.run(partial(_finish, uploads.begin(head), data, "127.0.0.1"))

    async def write() -> None:
        contents = {f"f{number}_0": b"%d" % number * 1000 for number in range(200)}
        answers = await asyncio.gather(*(upload(name, data, data) for name, data in contents.items()))
        assert set(answers) == {_TAKEN}
        assert await upload("f1_0", b"other", b"other") == _TAKEN
        assert {name: layout.upload(name).read_bytes() for name in contents} == contents
        assert all(uploads.remembers(name) for name in contents)
        assert all(uploads.digest(name) == digest_of(layout.upload(name)) for name in contents)
        assert b"MD5" in await upload("wrong_0", b"right", b"wrong")
        assert b"missing" in await upload("short_0", b"four", b"one")
        layout.upload("folder_0").with_name("folder_0.part").mkdir()
        assert b"cannot write" in await upload("folder_0", b"1", b"1")

    try:
        asyncio.run(write())
    finally:
        disk.close()
