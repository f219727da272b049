"""A project changes while a program waits for it by URL: batches, its key, its address."""

from __future__ import annotations

import threading

import pymw
import pytest
from pymw.boinc.protocol.backend import Unreachable
from pymw.boinc.protocol.markup import block, element
from pymw.boinc.remote.account_key import VARIABLE, AccountKey
from pymw.boinc.remote.http import HttpClient
from pymw.boinc.remote.rpc import Rpc
from pymw.errors import ProjectError
from pymw.interfaces.boinc import BOINCInterface

from tests.master.interfaces.tasks import same
from tests.remote.conftest import Site
from tests.remote.web_server import web_server
from tests.support.waiting import wait_for


def test_a_batch_that_is_gone_is_submitted_again_and_the_others_stay(
    idle: Site, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv(VARIABLE, idle.key)
    monkeypatch.setattr("pymw.boinc.remote.backend.JOBS_IN_BATCH", 2)
    interface = BOINCInterface(idle.url)
    with pymw.Master(interface) as master:
        futures = [master.submit(same, number) for number in range(6)]
        wait_for(lambda: idle.project.counts().workunits == 6)
        batch = f"{interface._batch}_2"
        with idle.project._writing() as db:  # at once: the program must not see it cancelled
            gone = "SELECT id FROM workunit WHERE batch = ?"
            db.execute(f"DELETE FROM result WHERE workunit IN ({gone})", (batch,))
            db.execute("DELETE FROM workunit WHERE batch = ?", (batch,))
            db.execute("DELETE FROM batch WHERE name = ?", (batch,))
        wait_for(lambda: idle.project.counts().workunits == 6 and idle.project.counts().failed == 0)
        assert not any(future.done() for future in futures)
        master.cancel()


def test_a_key_that_was_replaced_is_waited_for(monkeypatch: pytest.MonkeyPatch) -> None:
    """The user takes the new one meanwhile; until then the project counts as unreachable."""
    monkeypatch.setattr("pymw.boinc.remote.rpc._PAUSES", (0.01,))
    old, new = AccountKey("0" * 32), AccountKey("1" * 32)
    keys = [old, old, new]

    def answer(path: str, body: bytes) -> tuple[int, dict[str, str], bytes]:
        error = block("error", element("error_num", -1), element("error_msg", "bad authenticator"))
        found = (
            error if new.text.encode() not in body else block("batch", element("id", 7), element("name", "b"))
        )
        return 200, {}, block("query_batches", found).encode()

    with web_server(answer) as url, HttpClient(url) as http:
        calls = Rpc(http, old, threading.Event(), 20.0, lambda: keys.pop(0) if len(keys) > 1 else new)
        assert [batch.id for batch in calls.batches("")] == [7]
        with pytest.raises(ProjectError, match="bad authenticator"):
            Rpc(http, old, threading.Event(), 20.0).batches("")


def test_only_a_running_program_follows_a_moved_project() -> None:
    asked = list[str]()

    def new(path: str, body: bytes) -> tuple[int, dict[str, str], bytes]:
        asked.append(path)
        return 200, {}, b"here"

    with web_server(new) as target:

        def old(path: str, body: bytes) -> tuple[int, dict[str, str], bytes]:
            return 308, {"Location": target.rstrip("/") + path}, b""

        with web_server(old) as url, HttpClient(url) as http:
            with pytest.raises(ProjectError, match="redirects to"):
                http.ask("POST", "submit_rpc_handler.php", b"x")
            assert asked == []
            http.has_worked = True
            with pytest.raises(Unreachable, match="has moved to"):
                http.ask("POST", "submit_rpc_handler.php", b"x")
            assert http.ask("POST", "submit_rpc_handler.php", b"x").body == b"here"
            assert (http.url, asked) == (target, ["/submit_rpc_handler.php"])
