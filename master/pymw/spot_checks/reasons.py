"""Why a value stays unchecked. Each reason is a clause for the summary."""

NO_SANDBOX = "this computer has no sandbox that would protect your files"
GPU = "it uses a GPU"
WASI = "it runs in the wasi runtime"
EFFECTS = "its calls may have effects"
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
TOO_LONG = "it takes too long here"
NO_MEMORY = "this computer has too little memory for it"

# Why a function is not compared with the program.
STATELESS = "its tasks get none of the program's state"
NO_FORK = "the program could not be forked"
MOVED_ON = "the program changed its data while it was submitted"
HANGS = "in a fork, it waits for the program's other threads"
INHERITED = "it uses a file or connection that the program has open"
SHARED_MEMORY = "it uses shared memory or a writable memmap"
SEED_OR_THREADS = "its value depends on the order of a set or on the number of threads"
UNDECIDED = "small numbers differ, perhaps by rounding: set agreement= to decide"


class UncheckedError(Exception):
    """A call cannot be checked. The message is the reason."""
