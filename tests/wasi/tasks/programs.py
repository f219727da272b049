"""Functions that run in the wasi runtime. Each is sent as its source."""


def walk(steps):
    """A long loop that draws, prints, writes a file, reports and says how far it is."""
    import math
    import random

    from pymw_worker import progress, report

    draw = random.Random(steps)
    total = 0.0
    with open("walk.txt", "w") as file:
        for step in range(steps):
            total += sum([math.sin(draw.gauss(0, 1) * step) for _ in range(10000)])
            print("step", step, total)
            file.write("%d %r\n" % (step, total))
            if step % 20 == 0:
                report(step)
            progress((step + 1) / steps)
    return total


def walk_until_told(steps):
    """A loop that draws and prints until the file `enough` appears; return its number of steps, too."""
    import math
    import os
    import random

    from pymw_worker import progress

    draw = random.Random(7)
    step, total = 0, 0.0
    with open("walk.txt", "w") as file:
        while step < steps and not os.path.exists("enough"):
            total += sum([math.sin(draw.gauss(0, 1) * step) for _ in range(10000)])
            print("step", step, total)
            file.write("%d %r\n" % (step, total))
            step += 1
            progress(step / steps)
    return step, total


def floats(count):
    """A particle that is kicked again and again: its path multiplies a difference in any last bit."""
    import math
    import random

    draw = random.Random(7)
    place, speed = 1.0, 0.0
    for _ in range(count):
        x = draw.gauss(0, 1)
        speed = math.fmod(speed + 5 * math.sin(place) + math.exp(-x * x) + abs(x) ** 1.1, 100)
        place = (place + speed) % math.tau
    return place


def opened(path):
    """Open a file."""
    with open(path) as file:
        return file.read()


def seen():
    """All folders and files that can be reached from the root."""
    import os

    found = []
    for folder in ("/task", "/slot", "/in", "/lib"):
        found += [folder + "/" + name for name in sorted(os.listdir(folder))]
    return found


def linked(target):
    """Make a link and read through it."""
    import os

    os.symlink(target, "link")
    return open("link").read()


def connected():
    """Open a connection."""
    import socket

    return socket.create_connection(("127.0.0.1", 1))


def downloaded():
    """Use a package that puts the runtime's exception into its own."""
    import urllib.request

    return urllib.request.urlopen("https://127.0.0.1:1/").read()


def wrapped():
    """Import what is missing as some packages do."""
    try:
        import mmap
    except ImportError:
        raise ImportError("please install more") from None
    return mmap


def forked():
    """Start a process as the operating system does it."""
    import os

    return os.fork()


def started():
    """Start a program."""
    import subprocess

    return subprocess.run(["/bin/true"]).returncode


def threaded():
    """Start a thread."""
    import threading

    thread = threading.Thread(target=print)
    thread.start()
    thread.join()


def greedy():
    """Take memory without end."""
    taken = []
    while True:
        taken.append(bytearray(10**7))


def large():
    """Take more than half of the promised memory in one block."""
    return len(bytes(540_000_000))


def drawn():
    """Draw without a seed."""
    import random
    import uuid

    return random.random(), str(uuid.uuid4())


def found():
    """Return facts that differ between computers, if a program can see them."""
    import os
    import sys
    import time

    return sys.platform, sys.maxsize, time.time(), os.getcwd(), sorted(os.environ.items())


def spin():
    """Never end, and never call the host."""
    while True:
        pass


def written(size):
    """Write a file of this size."""
    with open("large", "wb") as file:
        file.truncate(size)
