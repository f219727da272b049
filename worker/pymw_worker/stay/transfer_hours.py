"""The hours in which the volunteer lets BOINC transfer files (lib/prefs.cpp).

The client's heartbeat does not always tell them: for five minutes after a command such as *Update*, it says
that the network may be used, although it transfers no file itself.
"""

import re

from pymw_worker.stay.client_fields import field, number

_DAY = re.compile("<day_prefs>(.*?)</day_prefs>", re.DOTALL)


class TransferHours(object):
    """The hours of each day. Creating them raises Forbidden.

    Args:
        settings: the text of init_data.xml after the computer's description.
    """

    def __init__(self, settings):
        self._usual = _span(_DAY.sub("", settings))
        self._of_days = {}  # by the day of the week, with 0 for Sunday
        for day in _DAY.findall(settings):
            if field(day, "net_start_hour"):
                self._of_days[int(number(day, "day_of_week"))] = _span(day)

    def include(self, local_time):
        """Return whether transfers are allowed at this time.struct_time."""
        start, end = self._of_days.get((local_time.tm_wday + 1) % 7, self._usual)
        hour = local_time.tm_hour + local_time.tm_min / 60.0 + local_time.tm_sec / 3600.0
        if start == end:
            return True
        if start < end:
            return start <= hour <= end
        return not end <= hour < start


def _span(text):
    return number(text, "net_start_hour"), number(text, "net_end_hour")
