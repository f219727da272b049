"""A task that describes its own process."""

from __future__ import annotations

# What a function can see of the process that it runs in.
PROBE = """
import json, os, signal, sys, threading
def task(*args):
    main = sys.modules["__main__"]
    slot = os.environ["PYMW_SLOT"]
    short = os.environ["TMPDIR"]  # a link to a folder in the slot
    variables = dict(
        (name, value.replace(short, os.path.realpath(short)).replace(slot, "SLOT"))
        for name, value in os.environ.items()
    )
    handlers = {}
    for number in range(1, 32):
        handlers[number] = str(signal.getsignal(number)).split(" at ")[0]
    descriptors = [fd for fd in range(64) if exists(fd)]
    streams = []
    for name in ("stdin", "stdout", "stderr", "__stdin__", "__stdout__", "__stderr__"):
        stream = getattr(sys, name)
        streams.append([name, stream.fileno(), stream.encoding, getattr(stream, "errors", None), stream.mode])
    return json.dumps({
        "args": args, "argv": [word.replace(slot, "SLOT") for word in sys.argv],
        "path": [entry.replace(slot, "SLOT") for entry in sys.path],
        "main": sorted(name for name in vars(main) if name != "__builtins__"), "name": __name__,
        "file": main.__file__.replace(slot, "SLOT"), "folder": os.getcwd().replace(slot, "SLOT"),
        "variables": variables, "handlers": handlers, "descriptors": descriptors, "streams": streams,
        "input": sys.stdin.read(), "hash": hash("pymw"), "flags": str(sys.flags),
        "leader": os.getpid() == os.getsid(0) == os.getpgid(0),
        "threads": [thread.name for thread in threading.enumerate()], "umask": os.umask(18),
        "tempdir": os.path.realpath(__import__("tempfile").gettempdir()).replace(slot, "SLOT"),
        "executable": sys.executable, "trace": sys.gettrace() is None, "limit": sys.getrecursionlimit(),
    }, sort_keys=True)
def exists(fd):
    try:
        os.fstat(fd)
        return True
    except OSError:
        return False
"""
