"""The signals that ask this process to end."""

import signal


class Interrupted(Exception):
    """A signal has asked this process to end."""


class Interruption(object):
    """Records the signals that ask this process to end, so that it can end the task first.

    Attributes:
        signal: number of the first that came, or None.
        at_once: set it during a wait that nothing else ends; a signal then raises Interrupted at once.
    """

    def __init__(self):
        self.signal = None
        self.at_once = False
        self._before = {}

    def listen(self):
        """Handle the signals, except those that the parent has set to be ignored (nohup)."""
        if hasattr(signal, "SIGCHLD") and signal.getsignal(signal.SIGCHLD) == signal.SIG_IGN:
            signal.signal(signal.SIGCHLD, signal.SIG_DFL)  # otherwise the task's exit status would be lost
        for name in ("SIGINT", "SIGTERM", "SIGHUP", "SIGBREAK"):
            number = getattr(signal, name, None)
            if number is None or number in self._before or signal.getsignal(number) == signal.SIG_IGN:
                continue
            self._before[number] = signal.signal(number, self._note)

    def forget(self):
        """Restore the previous handlers."""
        for number, handler in self._before.items():
            signal.signal(number, handler)
        self._before = {}

    def _note(self, number, frame):
        if self.signal is None:
            self.signal = number
        if self.at_once:
            raise Interrupted()
