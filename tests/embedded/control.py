"""Controls a real client while it runs, as its volunteer may do."""

from collections.abc import Iterator
from contextlib import contextmanager, suppress

import psutil
from pymw_server.embedded.volunteer import Volunteer

from tests.support.waiting import wait_for
from tests.worker.job import processes_in


@contextmanager
def kept_from_work(*clients: Volunteer) -> Iterator[None]:
    """In this block the clients ask for no tasks."""
    try:
        for client in clients:
            assert client.answer("--project", client.url, "nomorework") is not None
        yield
    finally:
        for client in clients:
            client.answer("--project", client.url, "allowmorework")
            client.update()


def disconnect(client: Volunteer) -> None:
    """Take the network away from a client."""
    assert client.answer("--set_network_mode", "never") is not None


def connect(client: Volunteer) -> None:
    """Restore a client's network."""
    assert client.answer("--set_network_mode", "always") is not None
    client.update()


def saved_state(client: Volunteer) -> str:
    """The text of a client's state file, which is missing for a moment whenever the client replaces it."""

    def text() -> str:
        with suppress(FileNotFoundError):
            return (client.folder / "client_state.xml").read_text(errors="replace")
        return ""

    return wait_for(text, "the client's state file")


def executing(client: Volunteer) -> int:
    """How many jobs a client runs. One that stays counts even while it waits for a guest."""
    return client.tasks().count("active_task_state: EXECUTING")


def task_processes(client: Volunteer) -> list[int]:
    """The processes of the tasks on a client's computer, whether those are guests or not."""
    found = []
    for pid in processes_in(client.folder / "slots"):
        with suppress(psutil.NoSuchProcess):
            if psutil.Process(pid).cwd().endswith("/pymw_task"):
                found.append(pid)
    return found
