"""In a web page: the client is the page, and its shared memory is a file."""

import os

from pymw_worker.boinc.channels import MEMORY_FILE


def attach(folder, init_data):
    """Return the memory that the page has created. Raises EnvironmentError."""
    return _Memory(os.path.join(folder, MEMORY_FILE))


class _Memory(object):
    """A file that is read and written by slices. Only one of page and worker runs at a time."""

    def __init__(self, path):
        self._path = path

    def __len__(self):
        return os.path.getsize(self._path)

    def __getitem__(self, part):
        stream = open(self._path, "rb")
        try:
            stream.seek(part.start)
            return stream.read(part.stop - part.start)
        finally:
            stream.close()

    def __setitem__(self, part, data):
        stream = open(self._path, "r+b")
        try:
            stream.seek(part.start)
            stream.write(data)
        finally:
            stream.close()


class Lock(object):
    """A slot belongs to one page: there is nothing to lock."""

    def __init__(self, path):
        pass

    def acquire(self):
        """Return True."""
        return True

    def release(self):
        """Do nothing."""


class ClientProcess(object):
    """The page, without which this worker does not run either."""

    def __init__(self, pid):
        pass

    def alive(self):
        """Return True."""
        return True
