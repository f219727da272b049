"""Defines the packager's errors. Each message is one sentence: what failed, why, and what to do.

    PackagerError
    ├── UsageError          an option's value makes no sense
    ├── MissingToolError    a program or library must be installed first
    ├── FetchError          a download failed, or returned something else than was requested
    │   ├── NetworkError    the server was not reached, or has failed: a later attempt may succeed
    │   ├── NotOfferedError the server has answered, but does not give us this file
    │   └── NoWheelError    the package index answered, but has no suitable wheel
    ├── IncompleteError     no platform can get all packages of a task
    ├── PostponedError      the packages of a task cannot be prepared now, but probably later
    ├── InterpreterError    no source has this Python, or it is for another platform
    ├── ImmutableError      BOINC already knows another file by this name
    ├── StorageError        a folder or file cannot be read or written, or the disk is full
    └── FormatError         a file does not have the format that its name promises, or is damaged

`pymw-package` prints the message on stderr and exits with 2. Any other exception is a bug in the packager.
"""


class PackagerError(Exception):
    """The message is one sentence for the user.

    Attributes:
        can_pass: whether the same request may succeed later, because the network or the disk is back.
        concerns_all: whether the cause is no platform's, so that builds for others would meet it too.
    """

    can_pass = False
    concerns_all = False


class UsageError(PackagerError):
    """An option's value makes no sense."""


class MissingToolError(PackagerError):
    """A program or library must be installed first."""


class FetchError(PackagerError):
    """A download failed, or returned something else than was requested."""

    can_pass = True


class NetworkError(FetchError):
    """The server was not reached, or has failed: a later attempt may succeed."""


class NotOfferedError(FetchError):
    """The server has answered, but does not give us this file."""


class NoWheelError(FetchError):
    """The package index answered, but has no suitable wheel.

    Attributes:
        package: the name of the one that pip did not find, if it says so.
    """

    can_pass = False
    package = ""


class IncompleteError(PackagerError):
    """No platform can get all packages of a task."""


class PostponedError(PackagerError):
    """The packages of a task cannot be prepared now, but probably later."""


class InterpreterError(PackagerError):
    """No source has this Python, or it is for another platform."""


class ImmutableError(PackagerError):
    """BOINC already knows another file by this name."""


class StorageError(PackagerError):
    """A folder or file cannot be read or written, or the disk is full."""

    can_pass = True


class FormatError(PackagerError):
    """A file does not have the format that its name promises, or is damaged."""
