"""Reads single fields of the client's files, and refuses what is doubtful.

The client copies a server's texts into these files without escaping them, and a task can rewrite the one in
its slot. So a field that occurs twice is not believed.
"""

import re


class Forbidden(Exception):
    """The worker must not contact the project, or not any more. The message says why."""


def field(text, tag):
    """Return a field; "" if it is absent. Raises Forbidden if it occurs twice."""
    values = re.findall("<%s>([^<]*)</%s>" % (tag, tag), text)
    if len(values) > 1:
        raise Forbidden("the client's setting %s cannot be read" % tag)
    return "".join(values).strip()


def number(text, tag):
    """Return a field as a number; 0 if it is absent. Raises Forbidden."""
    value = field(text, tag) or "0"
    if not re.match("-?[0-9]{1,20}(\\.[0-9]*)?\\Z", value):
        raise Forbidden("the client's setting %s cannot be read" % tag)
    return float(value)
