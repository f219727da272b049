"""Runs the worker in a Python that the launcher has unpacked, and checks that Python for damage."""

import os
import sys
import time

from pymw_worker.system.clock import Deadline

_DAMAGED = 1  # the launcher's exit status
_TIMEOUT = 60.0  # seconds; some hundred MB are read


def main():
    """Run the worker as its __main__ does. The first two arguments are those of EmbeddedPython."""
    python = EmbeddedPython(sys.argv.pop(1), sys.argv.pop(1))
    _be_independent()
    loaded = None
    has_runtime = sys.argv[1:2] == ["--runtime"]  # then tasks are not forks
    if hasattr(os, "fork") and not has_runtime:  # with a task's environment, and without -E
        from pymw_worker.task_process import function, task  # noqa: F401

        loaded = list(sys.modules)
    import pymw_worker.__main__ as worker

    worker.main(python, loaded)


def _be_independent():
    """Add packages' commands to PATH, and make OpenSSL ignore the computer's settings: a task inherits both.

    This must be done before anything loads OpenSSL, which reads its settings once.
    """
    scripts = os.path.join(sys.prefix, "Scripts" if os.name == "nt" else "bin")
    folders = [os.path.dirname(sys.executable), scripts, os.environ.get("PATH") or os.defpath]
    os.environ["PATH"] = os.pathsep.join(folders)
    os.environ["OPENSSL_CONF"] = os.devnull


class EmbeddedPython(object):
    """An embedded Python that has started successfully.

    Args:
        doubt: the path of the launcher's marker for a failed start, which is now removed.
        launcher: the path of the launcher.
    """

    def __init__(self, doubt, launcher):
        self._folder = os.path.dirname(doubt)
        self._launcher = launcher
        self._identity = _identity(self._folder)
        try:
            os.remove(doubt)
        except OSError:
            pass  # another worker has removed it, or the folder is read-only and never had one

    def is_damaged(self):
        """Return whether any file differs from what was unpacked, or is missing. This reads all files.

        If the launcher cannot be started, return False.
        """
        if _identity(self._folder) != self._identity:
            return True  # a later start has found the damage, and replaced the folder
        import subprocess

        try:
            process = subprocess.Popen([self._launcher, "--verify", self._folder], close_fds=os.name != "nt")
        except EnvironmentError:
            return False
        deadline = Deadline(_TIMEOUT)
        while process.poll() is None and not deadline.has_passed():
            time.sleep(0.01)
        if process.poll() is None:
            os.kill(process.pid, 9)
            process.wait()
        return process.returncode == _DAMAGED


def _identity(folder):
    """Return the identity of a folder, which differs from that of a replacement; None if it is missing."""
    try:
        stat = os.stat(folder)
    except EnvironmentError:
        return None
    return stat.st_dev, stat.st_ino
