"""obspy: records of earthquakes, whose headers are dictionaries with names as attributes."""

from typing import Any

from pymw.results.untrusted.classes import set_attributes


def _time(made: Any, state: Any) -> None:
    if type(state) is not tuple or not {int}.issuperset(map(type, state)):
        raise TypeError("a time that does not consist of numbers")
    made.__setstate__(state)


def _header(made: Any, state: Any) -> None:
    """Set the header of a trace, and what it computes from the sampling rate: when the trace ends."""
    set_attributes(made, state)
    made["sampling_rate"] = float(state["sampling_rate"])


DATA = {"obspy.core.util.attribdict.AttribDict"}
STATES = {"obspy.core.utcdatetime.UTCDateTime": _time, "obspy.core.trace.Stats": _header}
