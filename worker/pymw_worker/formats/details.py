"""The details of a failure: codes for what its message says in English, separated by spaces.

They are a fact of the result and of the log. A project keeps only the stderr of a failed attempt, so they are
also a line there.
"""

import re

FACT = "details"
LINE = "pymw details: "

FUNCTION = "function"  # the function itself cannot be loaded, so other arguments would not help
RUNTIME = "runtime"  # the wasi runtime lacks something, on every computer
EMPTY_LINK = "empty-link"  # a link in the slot is empty, as after a power failure

_LINE = re.compile("^%s([ -~]{1,200})\r?$" % LINE, re.MULTILINE)
_CALL = re.compile("(?:^| )call=([0-9]{1,9})(?: |$)")


def of_call(number):
    """Return the detail that a process has died in one of a job's calls, from 1; "" for 0."""
    return number and "call=%d" % number or ""


def call_in(details):
    """Return the number that `of_call` has stated; 0 if there is none."""
    match = _CALL.search(details)
    return match and int(match.group(1)) or 0


def in_stderr(stderr):
    """Return the last details that are stated in stderr; "" if there are none."""
    return "".join(_LINE.findall(stderr)[-1:])
