"""Reads the volunteer's settings that concern a stay from the client's files.

A task can rewrite the file in its slot, so a stay ends when its proxy seems to have changed.
"""

import errno
import os
import sys
import time

from pymw_worker.boinc import init_data
from pymw_worker.stay import client_state, project_url, proxies
from pymw_worker.stay.client_fields import Forbidden, number
from pymw_worker.stay.transfer_hours import TransferHours
from pymw_worker.system import durable

_STATE = "client_state.xml"
_MOST_STATE = 64 << 20  # bytes
_STATE_PERIOD = 1.0  # seconds; the client writes its state no more often

# Not network_wifi_only: only Android obeys it, and others set it whenever a web site has sent preferences.
_LIMITS = ("max_bytes_sec_up", "max_bytes_sec_down", "daily_xfer_limit_mb")
_LOADS = ("suspend_cpu_usage", "niu_suspend_cpu_usage")  # percent; with 0, the client never pauses
_THROTTLES = ("cpu_usage_limit", "niu_cpu_usage_limit")  # percent; the second holds while the user is away
_THROTTLE_LAG = 2.0  # seconds by which a client's request to resume may be late


class Preferences(object):
    """The preferences in an init_data.xml. Creating them raises Forbidden if they rule a stay out.

    Args:
        data: the file's bytes.
        project: the ProjectUrl.

    Attributes:
        proxy: the name and port of the HTTP proxy for that project; None for none.
        transfer_hours: the TransferHours.
        throttled_for: the most seconds for which the client suspends tasks to limit their processor time.
        yields_to_programs: whether the client pauses while other programs compute.
        shares: whether another project had tasks to run when the file was written.
    """

    def __init__(self, data, project):
        text = data.decode("latin-1")
        # What a server may have written comes before this tag, or repeats it.
        if text.count("</host_info>") != 1:
            raise Forbidden("the client's preferences cannot be read")
        job, _, settings = text.partition("</host_info>")
        if [tag for tag in _LIMITS if number(settings, tag)]:
            raise Forbidden("the volunteer has limited transfers")
        if number(settings, "network_wifi_only") and "<os_name>Android" in job:
            raise Forbidden("the volunteer has limited transfers to WiFi")
        self.proxy = proxies.of_client(settings, project, os.environ)
        self.transfer_hours = TransferHours(settings)
        percents = [number(settings, tag) for tag in _THROTTLES]
        least = min([percent for percent in percents if percent > 0] + [100.0])
        self.throttled_for = 100.0 / max(1.0, least) + _THROTTLE_LAG if least < 100.0 else 0.0
        self.yields_to_programs = max([number(settings, tag) for tag in _LOADS]) > 0
        self.shares = 0.0 < number(job, "resource_share_fraction") < 1.0


class VolunteerSettings(object):
    """The volunteer's settings, as they change. Creating them raises Forbidden.

    Args:
        folder: of the slot.
        invitation: the Invitation.

    Attributes:
        project: the ProjectUrl.
        preferences: the current Preferences.
        wants_tasks: whether the volunteer allows new tasks of this project. If the client's state is hidden
            from tasks, it is true: the client tells the project, which then ends the stay.
        others_have_work: whether another project could use the processor.
        is_state_hidden: whether tasks run under a separate user, and cannot read the client's state.
    """

    def __init__(self, folder, invitation, clock):
        self._slot = folder
        self._home = os.path.dirname(os.path.dirname(folder))
        self._clock = clock
        self.project = project_url.find(self._home, invitation.project, invitation.stated_url)
        self.preferences = Preferences(invitation.init_data, self.project)
        self.wants_tasks = True
        self.others_have_work = self.preferences.shares
        self.is_state_hidden = False
        self._network_mode = client_state.BY_PREFERENCES
        self._preferences_stamp = self._state_stamp = None
        self._next_look = clock.now()
        self.refresh()

    def certificates(self):
        """Return the path of the certificate authorities that the client brings, if it has any."""
        return os.path.join(self._home, "ca-bundle.crt")

    def allows_transfers(self):
        """Return whether the volunteer's network mode and hours allow transfers now."""
        if self._network_mode == client_state.ALWAYS:
            return True
        if self._network_mode == client_state.NEVER:
            return False
        return self.preferences.transfer_hours.include(time.localtime())

    def refresh(self):
        """Read the files that have changed. Raises Forbidden."""
        try:
            self._refresh_preferences()
            if self._clock.now() >= self._next_look:
                self._next_look = self._clock.now() + _STATE_PERIOD
                self._refresh_projects()
        except EnvironmentError:  # the client is replacing the file, and the next look will find the new one
            if sys.exc_info()[1].errno == errno.EACCES and self._state_stamp is None:
                self.is_state_hidden = True
            elif self._state_stamp is None:
                raise Forbidden("the client's settings cannot be read")

    def _refresh_preferences(self):
        stamp = init_data.stamp(self._slot)
        if stamp == self._preferences_stamp:
            return
        data = durable.read_plain(os.path.join(self._slot, init_data.NAME), init_data.MAX_SIZE)
        if "</app_init_data>" not in data.decode("latin-1"):  # the client is writing it
            return
        preferences = Preferences(data, self.project)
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
        projects = client_state.projects(state)
        own = [project for project in projects if project.url == self.project.url]
        self.wants_tasks = bool([project for project in own if project.wants_tasks])
        self.others_have_work = bool(
            [project for project in projects if project.has_work and project not in own]
        )
        self._network_mode = client_state.network_mode(state)
        self._state_stamp = stamp
