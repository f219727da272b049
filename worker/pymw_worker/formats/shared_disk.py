"""Writes and reads the member of an arguments file by which a task asks to run on its program's disk."""

from pymw_worker.errors import FormatError

MEMBER = "shared_disk"  # not a fact, because a worker refuses a member that it does not know

_STRINGS = ("python", "version", "directory", "checkpoints")
_LISTS = ("path", "calls", "data")


class Wish(object):
    """How a task with the option shared_disk must run.

    Attributes:
        python, version, path, directory: the program's sys.executable, its version such as "3.11", its
            sys.path, and its current directory.
        checkpoints: the directory for the calls' checkpoints; "" if they stay in the slot.
        calls: the identifier of each of the job's calls.
        data: the names of the job's data files.
        is_in_place: whether the task runs in `directory`, and not in a folder with its own files.
        has_run: whether a run saves the values, so that calls must report what they read.
    """

    def __init__(
        self, python, version, path, directory, checkpoints, calls, data, is_in_place, has_run=False
    ):
        self.python = python
        self.version = version
        self.path = path
        self.directory = directory
        self.checkpoints = checkpoints
        self.calls = calls
        self.data = data
        self.is_in_place = is_in_place
        self.has_run = has_run


def write(wish):
    """Return the member's bytes."""
    import json  # novm

    return json.dumps(vars(wish), sort_keys=True).encode("ascii")


def read(box):
    """Return the Wish in the Container of an arguments file. Raises FormatError."""
    import json  # novm: only a Python that runs PyMW's master, or one of `pymw project`, gets here

    try:
        fields = json.loads(box.read(MEMBER).decode("ascii"))
        strings = [fields[name] for name in _STRINGS]
        for name in _LISTS:
            strings = strings + fields[name]
        wish = Wish(**fields)
        is_valid = "\0" not in "".join(strings) and bool(wish.calls)
    except (KeyError, TypeError, ValueError, RuntimeError):  # the last one for deep nesting
        is_valid = False
    if not is_valid:
        raise FormatError("the arguments file does not say how to use the shared disk")
    return wish
