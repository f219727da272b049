"""Gives pytest's process the signals of a program that was started from a terminal."""

import signal


def reset() -> None:
    """Remove handlers, and ignore no signal that tests use."""
    signal.signal(signal.SIGINT, signal.default_int_handler)
    for name in ("SIGCHLD", "SIGHUP", "SIGTERM"):
        if hasattr(signal, name):
            signal.signal(getattr(signal, name), signal.SIG_DFL)
