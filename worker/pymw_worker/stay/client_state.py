"""Reads client_state.xml, in which each project is followed by its app versions and its tasks."""

import re

from pymw_worker.stay.client_fields import number

ALWAYS, BY_PREFERENCES, NEVER = 1, 2, 3  # the network's modes in the Manager's menu

_NO_NEW_TASKS, _SUSPENDED = "<dont_request_more_work/>", "<suspended_via_gui/>"
_UNFINISHED = ("0", "1", "2")  # the states of a task that is new, is being downloaded, or can run


class Project(object):
    """An attached project.

    Args:
        text: from its element up to that of the next project.

    Attributes:
        url: its master URL.
        wants_tasks: whether the volunteer allows new tasks of it.
        has_work: whether it has a task that could use a processor.
    """

    def __init__(self, text):
        own, _, rest = text.partition("\n</project>")
        self.url = _first(own, "master_url")
        self.wants_tasks = _NO_NEW_TASKS not in own and _SUSPENDED not in own
        versions = _blocks(rest, "app_version")
        for_cards = [_first(version, "plan_class") for version in versions if "<coproc>" in version]
        tasks = [task for task in _blocks(rest, "result") if _first(task, "plan_class") not in for_cards]
        runnable = [task for task in tasks if _first(task, "state") in _UNFINISHED and _SUSPENDED not in task]
        self.has_work = bool(runnable) and _SUSPENDED not in own


def projects(state):
    """Return each Project in the file's text."""
    return [Project(text) for text in state.split("\n<project>")[1:]]


def network_mode(state):
    """Return the network's mode. It follows the projects, which have servers' texts. Raises Forbidden."""
    start = state.rfind("<user_network_request>")
    if start < 0:
        return BY_PREFERENCES
    return int(number(state[start:], "user_network_request"))


def _blocks(text, tag):
    """Return the contents of the elements that begin a line."""
    return [part.partition("\n</%s>" % tag)[0] for part in text.split("\n<%s>" % tag)[1:]]


def _first(text, tag):
    """Return the first field with this tag, because a task's stderr may follow; "" if there is none."""
    match = re.search("<%s>([^<]*)</" % tag, text)
    return match.group(1).strip() if match else ""
