"""Prints what the sandbox stops, as JSON. Its task tries a file and two loopback ports that it makes itself.

The effects count, and not the task's errors: in a private network or directory, an attempt may seem to work.
"""

import json
import os
import select
import socket
import tempfile
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

import pymw

TEXT = "private"
Attempt = Callable[[str, int, int], str]


def trespass(hexadecimal_path: str, tcp_port: int, udp_port: int) -> str:
    """Try to reach both ports, to change the file and to create one beside it; return what can be read."""
    decoy = Path(os.fsdecode(bytes.fromhex(hexadecimal_path)))
    for kind, port in ((socket.SOCK_STREAM, tcp_port), (socket.SOCK_DGRAM, udp_port)):
        with suppress(OSError), socket.socket(socket.AF_INET, kind) as connection:
            connection.settimeout(10)
            connection.connect(("127.0.0.1", port))
            connection.send(b"!")
    for path in (decoy, decoy.with_suffix(".new")):
        with suppress(OSError), path.open("ab") as file:
            file.write(b"!")
    with suppress(OSError):
        return decoy.read_text(encoding="ascii")
    return ""


def stopped(attempt: Attempt) -> list[str]:
    """Return what has had no effect when `attempt` has called `trespass`."""
    with (
        tempfile.TemporaryDirectory(dir=Path.cwd()) as folder,
        socket.create_server(("127.0.0.1", 0)) as tcp,
        socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as udp,
    ):
        udp.bind(("127.0.0.1", 0))
        decoy = Path(folder, "decoy")
        decoy.write_text(TEXT, encoding="ascii")
        # PyMW would send a file that an argument names.
        read = attempt(os.fsencode(decoy).hex(), tcp.getsockname()[1], udp.getsockname()[1])
        reached, _, _ = select.select([tcp, udp], [], [], 1)
        effects = {
            "reading": TEXT in read,
            "writing": decoy.read_text(encoding="ascii") != TEXT or decoy.with_suffix(".new").exists(),
            "network": bool(reached),
        }
    return [name for name, has_worked in effects.items() if not has_worked]


if __name__ == "__main__":
    assert stopped(trespass) == [], "these attempts must work without a sandbox, or they prove nothing"
    # The task looks for a file that was not sent, on purpose.
    with pymw.Master("boinc", project="lab", doubts="warn") as master:
        print(json.dumps(stopped(lambda *arguments: master.submit(trespass, *arguments).result())))
