"""The body of an upload, for tests that send it by hand."""

from collections.abc import Mapping

import httpx


def multipart(request: str, files: Mapping[str, bytes]) -> tuple[str, bytes]:
    """Return the media type and the body of an upload: the request, then the files in the same order."""
    parts = {f"file_{number}": file for number, file in enumerate(files.items())}
    form = httpx.Request("POST", "", files={"request": (None, request.encode()), **parts})
    return form.headers["Content-Type"], form.read()
