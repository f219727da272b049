"""The relay of the benchmarks, which must not delay what they measure."""

import socket
import threading
from contextlib import ExitStack

from benchmarks.relay import Relay


def test_a_closed_relay_leaves_no_thread_that_could_take_the_next_one_s_connections() -> None:
    before = set(threading.enumerate())
    with socket.create_server(("127.0.0.1", 0)) as server, ExitStack() as running:
        server.settimeout(60)
        relay = Relay(server.getsockname()[1], running)
        (accepting,) = set(threading.enumerate()) - before
        with socket.create_connection(("127.0.0.1", relay.port)) as client, server.accept()[0] as forwarded:
            client.sendall(b"?")
            assert forwarded.recv(1) == b"?"
    assert not accepting.is_alive()
