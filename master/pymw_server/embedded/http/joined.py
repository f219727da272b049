"""The URLs at which the script of `pymw project join-script` asks about its computer, and lets it leave.

The script has only curl or wget, so a request is just the computer's secret, and an answer is plain text.
A batch job adds what it knows of itself to the URL, as in `computer/status?time_left=3600`.
"""

from __future__ import annotations

import re
import sqlite3
import time
from collections.abc import Callable
from functools import partial

from starlette.requests import Request
from starlette.responses import PlainTextResponse, Response
from starlette.routing import Route

from pymw_server.embedded import private_client
from pymw_server.embedded.http import request_limits
from pymw_server.embedded.http.writer import Writer
from pymw_server.embedded.records.memory_kills import End
from pymw_server.embedded.scheduling.standings import Standings

STATUS, LEAVE = "computer/status", "computer/leave"
_SECRET = re.compile(rb"[0-9a-fA-F]{32,64}")
_SECONDS = re.compile(r"[0-9]{1,18}")

Action = Callable[[sqlite3.Connection, str, float], str]


def routes(path: str, standings: Standings, writer: Writer) -> list[Route]:
    """Return the routes below the path of a project's URL."""
    return [
        Route(path + STATUS, partial(_status, standings, writer), methods=["POST"]),
        Route(path + LEAVE, partial(_leave, standings, writer), methods=["POST"]),
    ]


async def _status(standings: Standings, writer: Writer, http: Request) -> Response:
    times = {}
    for name in ("time_left", "age"):
        seconds = http.query_params.get(name)
        if seconds is not None and not _SECONDS.fullmatch(seconds):
            return PlainTextResponse(f"{name} must be a whole number of seconds\n", 400)
        times[name] = None if seconds is None else float(seconds)
    status = partial(standings.status, time_left=times["time_left"], age=times["age"])
    return await _answer(status, writer, http)


async def _leave(standings: Standings, writer: Writer, http: Request) -> Response:
    try:
        end = End(http.query_params.get("end", ""))
    except ValueError:  # a later release's script must be able to leave
        end = End.UNKNOWN
    return await _answer(partial(standings.leave, end=end), writer, http)


async def _answer(action: Action, writer: Writer, http: Request) -> Response:
    secret = (await request_limits.body(http, request_limits.FORM_BODY)).strip()
    if not _SECRET.fullmatch(secret):
        return PlainTextResponse("the body must be the computer's secret: 32 to 64 hexadecimal digits\n", 400)
    identity = private_client.identity(secret.decode("ascii"))
    return PlainTextResponse(await writer.run(lambda db: action(db, identity, time.time())))
