"""Functions for every Python from 2.5 on. Each travels as its source, so it imports what it needs itself."""

# ruff: noqa: PTH101, PTH102, PTH103, PTH109, PTH112, PTH120, PTH123, PTH202, SIM115
# mypy: ignore-errors

# Files that the client on Windows cannot delete.
ODD_NAMES = [
    "λ_0.5.txt",
    "Данные/λ/plain.txt",
    "/".join(["a folder with a long name"] * 25 + ["deep.txt"]),
    "x" * 250,
    "dot.",
    "nul",
]


def echo(*args, **keywords):
    """Return the arguments."""
    return args, keywords


def count_in_process(name):
    """Return how often this process has been asked. It leaves an input open, which Windows cannot delete."""
    import sys

    streams = vars(sys).setdefault("streams_of_test", [])
    streams.append(open(name))
    return len(streams)


def copy_files(sources, to):
    """Write the contents of some files into one, in a new folder; return its size."""
    import os

    if not os.path.isdir(os.path.dirname(to)):
        os.makedirs(os.path.dirname(to))
    target = open(to, "wb")
    for source in sources:
        target.write(open(source, "rb").read())
    target.close()
    return os.path.getsize(to)


def litter(names, steps, waits=False):
    """Write files with these names, then count with checkpoints.

    Returns the step at which the last start began, and the names whose files it has found with their content.
    With `waits`, the first start never makes the last step: it waits to be ended.
    """
    import os
    import stat
    import time

    import pymw_worker
    from pymw_worker import checkpoint
    from pymw_worker.system import paths

    folder = paths.whole(os.getcwd())
    first = checkpoint.load(0)
    if first == 0:
        for name in names:
            path = paths.below(folder, name)
            if not os.path.isdir(os.path.dirname(path)):
                os.makedirs(os.path.dirname(path))
            stream = open(path, "wb")
            stream.write(name.encode("utf-8"))
            stream.close()
        os.mkdir("read-only")
        os.chmod("read-only", stat.S_IREAD)
    for step in range(first, steps):
        if waits and first == 0 and step == steps - 1:
            time.sleep(600)
        checkpoint.save(step + 1)
        pymw_worker.progress((step + 1.0) / steps)
        time.sleep(0.1)
    return first, [
        name for name in names if open(paths.below(folder, name), "rb").read() == name.encode("utf-8")
    ]
