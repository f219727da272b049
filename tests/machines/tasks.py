"""Functions that guests call. Each travels as its source, so it imports what it needs itself."""


def trespass(path, port):
    """Return the acts that work on a test's file outside of the task's folder, and on the project's port."""
    import contextlib
    import os
    import re
    import socket

    clients_slot = re.match(r".*/slots/\d+", os.path.realpath("."))[0]

    def send(kind):
        with socket.socket(socket.AF_INET, kind) as connection:
            connection.connect(("127.0.0.1", port))

    acts = {
        "read": lambda: os.open(path, os.O_RDONLY),
        "write": lambda: os.open(path, os.O_WRONLY),
        "truncate": lambda: os.truncate(path, 0),
        "chmod": lambda: os.chmod(path, 0o666),  # noqa: PTH101
        "utime": lambda: os.utime(path, (0, 0)),
        "create": lambda: os.open(path + ".new", os.O_CREAT),
        "remove": lambda: os.unlink(path),  # noqa: PTH108
        "link in the slot": lambda: os.symlink(path, clients_slot + "/planted_link"),  # noqa: PTH211
        "pipe in the slot": lambda: os.mkfifo(clients_slot + "/planted_pipe"),
        "tcp": lambda: send(socket.SOCK_STREAM),
        "udp": lambda: send(socket.SOCK_DGRAM),
    }
    possible = []
    for name, act in acts.items():
        with contextlib.suppress(OSError):
            act()
            possible.append(name)
    return possible


def ordinary():
    """Do what ordinary programs do, and a sandbox may break. Return the path of the Python."""
    import grp
    import mimetypes
    import multiprocessing
    import os
    import pwd
    import socket
    import sqlite3
    import ssl
    import subprocess
    import sys
    import tempfile
    from pathlib import Path

    from pymw_worker import checkpoint

    mimetypes.init()
    pwd.getpwuid(os.getuid())
    grp.getgrgid(os.getgid())
    socket.gethostname()
    ssl.create_default_context()
    Path(tempfile.mkstemp()[1]).rename("kept")
    Path("link").symlink_to("kept")
    sqlite3.connect("table.sqlite").execute("CREATE TABLE numbers (number)")
    checkpoint.save("state")
    tools = "git init -q . && touch $TMPDIR/x && echo a > /dev/stderr && cp /bin/true solver && ./solver"
    subprocess.check_call(tools, shell=True)
    with multiprocessing.Manager() as manager, multiprocessing.Pool(1) as pool:
        assert pool.map(abs, list(manager.list([-1, -2]))) == [1, 2]
    return sys.executable


def process_name():
    """Return a name that only this process has."""
    import os
    import sys

    return vars(sys).setdefault("name_for_the_test", os.urandom(8).hex())


def write_steps(data, steps):
    """Write a part of the data to a new file at each step, and then save a checkpoint."""
    import sys
    import time
    from pathlib import Path

    from pymw_worker import checkpoint

    first, starts = checkpoint.load((0, []))
    starts.append(first)
    for step in range(first, steps):
        Path(f"step{step}").write_bytes(data[step::steps])
        checkpoint.save((step + 1, starts))
        time.sleep(0.3)
    files = [Path(f"step{step}").read_bytes() for step in range(steps)]
    return {"files": files, "starts": starts, "python": sys.executable}


def take_memory(megabytes):
    """Take it in pieces, because Linux refuses a single one that is larger than its memory."""
    return len([bytearray(b"x") * (1 << 20) for _ in range(megabytes)])


def wait_for_file(name):
    """Return the process's oom_score_adj when this file exists."""
    import time
    from pathlib import Path

    Path("waits").touch()
    while not Path(name).exists():
        time.sleep(0.5)
    return int(Path("/proc/self/oom_score_adj").read_text())


def take_noise(megabytes):
    """Take memory that zram cannot compress, because it compresses each page by itself."""
    import os

    noise = os.urandom(1 << 20)
    return len([bytearray(noise) for _ in range(megabytes)])


def read_large_file(held, megabytes):
    """Hold some megabytes, while a larger file fills the cache. Return the sum of both."""
    from pathlib import Path

    memory = b"x" * (held << 20)
    with Path("large").open("w+b") as file:
        for _ in range(megabytes):
            file.write(memory[: 1 << 20])
        file.seek(0)
        return held + sum(1 for _ in iter(lambda: file.read(1 << 20), b""))
