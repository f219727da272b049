"""The URLs at which the script of `pymw project join-script` asks about its computer, and lets it leave.

The script has only curl or wget, so a request is just the computer's secret, and an answer is plain text.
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
from pymw_server.embedded.scheduling.standings import Standings

STATUS, LEAVE = "computer/status", "computer/leave"
_SECRET = re.compile(rb"[0-9a-fA-F]{32,64}")

Action = Callable[[sqlite3.Connection, str, float], str]


def routes(path: str, standings: Standings, writer: Writer) -> list[Route]:
    """Return the routes below the path of a project's URL."""
    actions: dict[str, Action] = {STATUS: standings.status, LEAVE: standings.leave}
    return [
        Route(path + name, partial(_answer, action, writer), methods=["POST"])
        for name, action in actions.items()
    ]


async def _answer(action: Action, writer: Writer, http: Request) -> Response:
    secret = (await request_limits.body(http, request_limits.FORM_BODY)).strip()
    if not _SECRET.fullmatch(secret):
        return PlainTextResponse("the body must be the computer's secret: 32 to 64 hexadecimal digits\n", 400)
    identity = private_client.identity(secret.decode("ascii"))
    return PlainTextResponse(await writer.run(lambda db: action(db, identity, time.time())))
