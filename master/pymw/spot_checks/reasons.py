"""Why a value stays unchecked. Each reason is a clause for the summary."""

NO_SANDBOX = "this computer has no sandbox that would protect your files"
STOPPED = "no check has finished"
WRITES = "it writes files"
LOCKS = "it locks a file"
CONNECTS = "it connects to a service"
CHANGED = "its input files have changed"
UNSENT = "a direct call would see {name}, which was not sent"
UNWATCHED = "this computer cannot tell which files it uses"
UNSTEADY = "it returns different values for the same call"
UNSEEDED = "it draws random numbers without a seed"
NO_VALUE = "it returns nothing to compare"
UNCONFIRMED = "a difference is unconfirmed"


class UncheckedError(Exception):
    """A call cannot be checked. The message is the reason."""
