"""Reads the volunteer's settings that concern a stay from the client's files.

The client copies a server's texts into these files without escaping them, and a task can rewrite the one in
its slot. So a field that occurs twice is not believed, and a stay ends when its proxy seems to have changed.
"""

import os
import re

from pymw_worker.boinc import init_data
from pymw_worker.system import durable

_STATE = "client_state.xml"
_MOST_STATE = 64 << 20  # bytes
_MOST_ACCOUNT = 4096  # bytes at the beginning of an account's file
_STATE_PERIOD = 1.0  # seconds; the client writes its state no more often

_ATTACHED = re.compile("\\s*(https?://[!-.0-;=-~][!-;=-~]*?)/?\\s*</master_url>")
_LIMITS = ("max_bytes_sec_up", "max_bytes_sec_down", "daily_xfer_limit_mb", "network_wifi_only")
_PROXIES = ("<use_http_proxy/>", "<use_socks_proxy/>", "<autodetect_server_name>")
_THROTTLES = ("cpu_usage_limit", "niu_cpu_usage_limit")  # percent; the second holds while the user is away
_NO_NEW_TASKS, _SUSPENDED = "<dont_request_more_work/>", "<suspended_via_gui/>"


class Forbidden(Exception):
    """The worker must not contact the project, or not any more. The message says why."""


def attached_url(folder, project):
    """Return the URL that the volunteer has attached to. Raises Forbidden.

    Args:
        folder: the client's.
        project: the name of the project's folder, which the client derives from that URL (lib/url.cpp).
    """
    try:
        data = durable.read_bytes(os.path.join(folder, "account_%s.xml" % project), _MOST_ACCOUNT)
    except EnvironmentError:
        raise Forbidden("the project's URL cannot be read from the client's files")
    attached = _ATTACHED.match(data.decode("latin-1").partition("<master_url>")[2])  # a server's texts follow
    if not attached or _folder_of(attached.group(1)) != project:
        raise Forbidden("the client's files have no URL for the project")
    return attached.group(1) + "/"


def _folder_of(url):
    return re.sub("[^A-Za-z0-9._-]", "_", url.partition("://")[2])


class Preferences(object):
    """The preferences in an init_data.xml. Creating them raises Forbidden if they rule a stay out.

    Args:
        data: the file's bytes.
        host: the name of the project's server.

    Attributes:
        proxy: the name and port of the HTTP proxy for that server; None for none.
        throttled_for: the most seconds for which the client suspends tasks to limit their processor time.
        shares: whether another project had tasks to run when the file was written.
    """

    def __init__(self, data, host):
        text = data.decode("latin-1")
        # What a server may have written comes before this tag, or repeats it.
        if text.count("</host_info>") != 1:
            raise Forbidden("the client's preferences cannot be read")
        job, _, settings = text.partition("</host_info>")
        if [tag for tag in _LIMITS if _number(settings, tag)]:
            raise Forbidden("the volunteer has limited transfers")
        self.proxy = _proxy(settings, host)
        percents = [_number(settings, tag) for tag in _THROTTLES]
        self.throttled_for = 100.0 / max(1.0, min([percent for percent in percents if percent > 0] + [100.0]))
        self.shares = 0.0 < _number(job, "resource_share_fraction") < 1.0


def _proxy(settings, host):
    """Return the name and port of the client's HTTP proxy for a host, or None. Raises Forbidden."""
    if not settings.lstrip().startswith("<proxy_info>"):
        return None
    proxy = settings.partition("</proxy_info>")[0]
    if not [tag for tag in _PROXIES if tag in proxy]:  # older clients write the element even so
        return None
    exempt = [entry.strip().split("://")[-1] for entry in _field(proxy, "no_proxy").split(",")]
    if host in [re.split("[:/]", entry)[0] for entry in exempt]:
        return None
    if "<use_http_proxy/>" not in proxy:
        raise Forbidden("the client uses a proxy that is not for HTTP")
    if "<use_http_auth/>" in proxy:  # only the client knows how to send the password safely
        raise Forbidden("the client's proxy needs a password")
    return _field(proxy, "http_server_name").split("://")[-1], int(_number(proxy, "http_server_port"))


def _field(text, tag):
    """Return a field; "" if it is absent. Raises Forbidden if it occurs twice."""
    values = re.findall("<%s>([^<]*)</%s>" % (tag, tag), text)
    if len(values) > 1:
        raise Forbidden("the client's setting %s cannot be read" % tag)
    return "".join(values).strip()


def _number(text, tag):
    """Return a field as a number; 0 if it is absent. Raises Forbidden."""
    value = _field(text, tag) or "0"
    if not re.match("-?[0-9]{1,20}(\\.[0-9]*)?\\Z", value):
        raise Forbidden("the client's setting %s cannot be read" % tag)
    return float(value)


class VolunteerSettings(object):
    """The volunteer's settings, as they change. Creating them raises Forbidden.

    Args:
        folder: of the slot.
        invitation: the Invitation.

    Attributes:
        url: of the project.
        preferences: the current Preferences.
        wants_tasks: whether the volunteer allows new tasks of this project.
        has_other_projects: whether another project could use the processor.
    """

    def __init__(self, folder, invitation, clock):
        from urllib.parse import urlsplit  # novm

        self._slot = folder
        self._home = os.path.dirname(os.path.dirname(folder))
        self._clock = clock
        self.url = attached_url(self._home, invitation.project)
        self._host = urlsplit(self.url).hostname
        self.preferences = Preferences(invitation.init_data, self._host)
        self.wants_tasks, self.has_other_projects = True, True
        self._preferences_stamp = self._state_stamp = None
        self._next_look = clock.now()
        self.refresh()

    def certificates(self):
        """Return the path of the certificate authorities that the client brings, if it has any."""
        return os.path.join(self._home, "ca-bundle.crt")

    def refresh(self):
        """Read the files that have changed. Raises Forbidden."""
        try:
            self._refresh_preferences()
            if self._clock.now() >= self._next_look:
                self._next_look = self._clock.now() + _STATE_PERIOD
                self._refresh_projects()
        except EnvironmentError:  # the client is replacing the file, and the next look will find the new one
            if self._state_stamp is None:
                raise Forbidden("the client's settings cannot be read")

    def _refresh_preferences(self):
        stamp = init_data.stamp(self._slot)
        if stamp == self._preferences_stamp:
            return
        data = durable.read_plain(os.path.join(self._slot, init_data.NAME), init_data.MAX_SIZE)
        if "</app_init_data>" not in data.decode("latin-1"):  # the client is writing it
            return
        preferences = Preferences(data, self._host)
        if preferences.proxy != self.preferences.proxy:
            raise Forbidden("the client's proxy has changed")
        self.preferences, self._preferences_stamp = preferences, stamp

    def _refresh_projects(self):
        path = os.path.join(self._home, _STATE)
        stat = os.stat(path)
        stamp = (stat.st_ino, stat.st_mtime, stat.st_size)
        if stamp == self._state_stamp:
            return
        state = durable.read_bytes(path, _MOST_STATE).decode("latin-1")
        own = "<master_url>%s</master_url>" % self.url
        projects = [part.partition("\n</project>")[0] for part in state.split("\n<project>")[1:]]
        willing = [
            project for project in projects if _NO_NEW_TASKS not in project and _SUSPENDED not in project
        ]
        others = [project for project in willing if own not in project]
        self.wants_tasks = len(others) < len(willing)
        self.has_other_projects = bool(others) or self.preferences.shares
        self._state_stamp = stamp
