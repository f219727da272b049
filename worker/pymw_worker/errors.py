"""The worker's exceptions. Each message is one sentence.

Exception
    ValueError
        FormatError     a file cannot be used
            Unreadable  the system does not let us read it, so it may be intact
    ImportError
        ModuleMissing   the task uses a module that this computer lacks
    RuntimeError
        Withheld        the task looks for a variable or a file that its program has not sent
    Unloadable          the function cannot be loaded on this computer
        Untrusted       the job is not signed by a trusted key
        NoCard          the task's graphics card is missing, or its driver fails
    Unreturnable        what the function returned cannot be sent back
"""


class FormatError(ValueError):
    """A file cannot be used: another kind, a newer version, truncated, damaged or too large."""


class Unreadable(FormatError):
    """The system does not let us read a file. `error` is its EnvironmentError."""

    def __init__(self, message, error=None):
        FormatError.__init__(self, message)
        self.error = error


class Unloadable(Exception):
    """The function or its arguments cannot be loaded on this computer. Another computer may succeed.

    Its `kind` is one of:
        PYTHON: another version of Python is needed.
        MODULE: a module is missing.
        UNTRUSTED: see Untrusted.
        PROGRAM: the program's own code raises an exception, as it would everywhere.
        DAMAGED: this computer's copy of a file is damaged; a new download would help.
        INSTALLATION: a file of the app version is missing or damaged; only the launcher says so.
        BUSY: the computer has lacked memory, disk space or the like at several starts.
        UNSHARED: the computer cannot run this program's tasks with the option shared_disk.
        OTHER: any other reason.

    Its `details` are those of formats/details.py.
    """

    PYTHON, MODULE, UNTRUSTED, PROGRAM, OTHER = "python", "module", "untrusted", "program", ""
    DAMAGED, INSTALLATION, BUSY, UNSHARED = "damaged", "installation", "busy", "unshared"

    def __init__(self, message, kind=OTHER, details=""):
        Exception.__init__(self, message)
        self.kind = kind
        self.details = details


class Untrusted(Unloadable):
    """The job is not signed by a key that this computer trusts."""

    def __init__(self, message):
        Unloadable.__init__(self, message, Unloadable.UNTRUSTED)


class NoCard(Unloadable):
    """The task's graphics card is missing, or its driver fails. A project then tries another computer."""


class ModuleMissing(ImportError):
    """The task uses a module that cannot be imported on this computer."""


class Withheld(RuntimeError):
    """The task looks for a variable or a file that its program has not sent. It becomes a DoubtError."""


class Unreturnable(Exception):
    """The value cannot be pickled; the message names its type and the reason."""
