"""The things that a task in the wasi runtime cannot use, and the exceptions that say so in one sentence.

Each is also the type that Python raises elsewhere when such a thing fails: programs may be prepared for it.
"""

_REASONS = {
    "network": "has no network",
    "processes": "cannot start processes",
    "threads": "has no threads",
    "libraries": "cannot load libraries of the computer",
}


class Absent(ModuleNotFoundError):
    """The task uses a module that this runtime does not have."""


class AbsentNetwork(OSError):
    """The task uses the network."""


class AbsentLibrary(OSError):
    """The task loads a library."""


class AbsentThreads(RuntimeError):
    """The task starts a thread, or waits for one."""


def absent(what, name):
    """Return the exception for a name that the task uses. what: a key of _REASONS."""
    if what == "processes":
        from subprocess import CalledProcessError  # noqa: PLC0415 - which imports this module

        names = {"__module__": __name__, "returncode": 127, "output": "", "stderr": "", "cmd": name}
        kind = type("AbsentProcesses", (FileNotFoundError, CalledProcessError), names)
    else:
        kinds = {"network": AbsentNetwork, "threads": AbsentThreads, "libraries": AbsentLibrary}
        kind = kinds[what]
    return kind(f"the wasi runtime {_REASONS[what]}, so the task cannot use {name}")


def absent_module(what, name):
    """Return the exception for a module that cannot be imported. what: a key of _REASONS."""
    return Absent(f"the wasi runtime {_REASONS[what]}, so the task cannot use {name}")


def start_thread(*args, **keywords):
    """Take the place of _thread.start_joinable_thread."""
    raise absent("threads", "threading")


def wait_forever():
    """Raise the error for a lock that would never be released."""
    raise AbsentThreads(
        "the wasi runtime has no threads, so the task would wait forever for a lock or a queue"
    )
