"""Gives pytest's process the signals of a program that was started from a terminal."""

import signal

_USUAL = {signal.SIGINT: signal.default_int_handler} | {
    getattr(signal, name): signal.SIG_DFL
    for name in ("SIGCHLD", "SIGHUP", "SIGTERM")
    if hasattr(signal, name)
}


def reset() -> list[str]:
    """Remove handlers, and ignore no signal that tests use; return the names of those that were changed."""
    changed = [number.name for number, handler in _USUAL.items() if signal.getsignal(number) != handler]
    for number, handler in _USUAL.items():
        signal.signal(number, handler)
    return changed
